//! Adapters: programs that receive a workload's requests as JSON lines, and pass them to a server.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_machines::Stream;
use squall_node::Refusal;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, ReadHalf};
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_local;

use crate::long_integers::LongIntegers;
use crate::{
    Capabilities, Pending, SendOutcome, Session, indeterminate_error, refusal, request_type,
    to_plain_text, unavailable_error,
};

/// Maximum length of a line. A longer one is a protocol violation.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// Maximum number of requests that wait for an adapter to read them. Further requests fail.
const QUEUE_MAX: usize = 1_024;
/// The name of the client that sends `init`.
const SETUP_CLIENT: &str = "c0";

/// The running adapter of one node.
#[derive(Debug)]
pub struct Adapter {
    node: String,
    request_tx: mpsc::Sender<String>,
    last_id: Cell<u64>,
    pending: RefCell<SortedMap<u64, oneshot::Sender<Value>>>,
    /// The reason why the adapter is unusable.
    failure: RefCell<Option<String>>,
    long_integers: LongIntegers,
}

impl Adapter {
    /// Starts to talk to an adapter process. `on_failure` is called if it exits or violates the
    /// protocol.
    pub fn new(node: &str, stream: Stream, on_failure: Box<dyn FnOnce(&str)>) -> Rc<Self> {
        Self::with_assertions(node, stream, on_failure, Box::new(|_| false))
    }

    /// Like [`Adapter::new`], but offers every message that is not a response to `on_message`,
    /// which returns whether it was an assertion.
    pub fn with_assertions(
        node: &str,
        stream: Stream,
        on_failure: Box<dyn FnOnce(&str)>,
        on_message: Box<dyn Fn(&Value) -> bool>,
    ) -> Rc<Self> {
        let (reader, mut writer) = tokio::io::split(stream);
        let (request_tx, mut outbox) = mpsc::channel::<String>(QUEUE_MAX);
        let (last_id, pending, failure, long_integers) = Default::default();
        let adapter = Rc::new(Self {
            node: node.to_owned(),
            request_tx,
            last_id,
            pending,
            failure,
            long_integers,
        });
        spawn_local(async move {
            while let Some(line) = outbox.recv().await {
                writer.write_all(line.as_bytes()).await.ok();
            }
        });
        let this = Rc::clone(&adapter);
        spawn_local(async move {
            let why = this.read_responses(reader, &on_message).await;
            on_failure(&why);
            this.failure.replace(Some(why));
            this.pending.take();
        });
        adapter
    }

    /// Dispatches responses until the adapter fails, and returns the reason.
    async fn read_responses(
        &self,
        reader: ReadHalf<Stream>,
        on_message: &dyn Fn(&Value) -> bool,
    ) -> String {
        let mut reader = BufReader::new(reader);
        loop {
            let mut line = Vec::new();
            if !matches!(
                (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await,
                Ok(1..)
            ) {
                return "the adapter exited".to_owned();
            }
            if line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n") {
                let limit = LINE_BYTES_MAX >> 20;
                return format!(
                    "the adapter printed a line that exceeds squall's limit of {limit} MiB"
                );
            }

            let message = match self.long_integers.parse(&line) {
                Ok(message) => message.unwrap_or_default(),
                Err(error) => return error.text,
            };
            match message["body"]["in_reply_to"].as_u64() {
                Some(id) => {
                    let request = self.pending.borrow_mut().remove(&id);
                    request.map(|request| request.send(message["body"].clone()));
                }
                None if line.trim_ascii().is_empty() || on_message(&message) => {}
                None => {
                    let excerpt = indeterminate_error(String::from_utf8_lossy(&line)).text;
                    return format!("the adapter printed a line that is not a response: {excerpt}");
                }
            }
        }
    }

    async fn call(&self, client: &str, request: &Value) -> Result<Value, Refusal> {
        let failure = || self.failure.borrow().clone();
        if let Some(why) = failure() {
            return Err(unavailable_error(why));
        }
        let (id, mut body) = (self.last_id.get() + 1, request.clone());
        self.last_id.set(id);
        body["msg_id"] = id.into();
        let message = json!({ "src": client, "dest": self.node, "body": body });
        let line = format!("{}\n", self.long_integers.format(&message));
        self.request_tx
            .try_send(line)
            .map_err(|_| unavailable_error("the adapter is not reading its input"))?;
        let (sender, response) = oneshot::channel();
        self.pending.borrow_mut().retain(|_, request| !request.is_closed());
        self.pending.borrow_mut().insert(id, sender);
        let response =
            response.await.map_err(|_| indeterminate_error(failure().unwrap_or_default()))?;
        if request_type(&response) == "error" {
            let text = response.get("text").map(to_plain_text).unwrap_or_default();
            return Err(refusal(response["code"].as_u64().unwrap_or(0), text));
        }
        Ok(response)
    }

    /// Sends `init`, and returns the abilities that the adapter declares.
    ///
    /// # Errors
    /// Fails if the adapter does not respond with `init_ok`.
    pub async fn init(&self, request: &Value) -> Result<Capabilities, Refusal> {
        let response = self.call(SETUP_CLIENT, request).await?;
        if request_type(&response) != "init_ok" {
            return Err(indeterminate_error(format!("the adapter answered init with {response}")));
        }
        let list =
            |name: &str| Some(response[name].as_array()?.iter().map(to_plain_text).collect());
        // An adapter that lists no optional fields probably does not know about them.
        Ok(Capabilities {
            functions: list("functions"),
            fields: list("fields").or(Some(Vec::new())),
        })
    }

    /// Creates the session of one of the workload's clients.
    #[must_use]
    pub fn new_session(self: &Rc<Self>, client: &str) -> Box<dyn Session> {
        Box::new(AdapterSession { adapter: Rc::clone(self), client: client.to_owned() })
    }
}

struct AdapterSession {
    adapter: Rc<Adapter>,
    client: String,
}

impl Session for AdapterSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { self.adapter.call(&self.client, request).await.map(SendOutcome::Done) })
    }
}

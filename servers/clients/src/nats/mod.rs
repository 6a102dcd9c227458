//! NATS JetStream. Each element of a set is a message on its own subject of one stream, so the
//! stream's list of subjects is the set.

mod connection;

use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_node::Refusal;

use self::connection::Connection;
use crate::{
    Client, Pending, Protocol, SendOutcome, Session, Target, indeterminate_error,
    parse_stored_value, request_type, run_key_prefix, to_plain_text, unavailable_error,
    unsupported_error,
};

pub(crate) static NATS: Client = Client {
    name: "nats",
    port: 4222,
    workloads: &["g-set"],
    options: &["replicas", "user", "password"],
    configure,
};

/// The most replicas that JetStream allows.
const REPLICAS_MAX: u16 = 5;

#[derive(Clone)]
struct NatsProtocol {
    /// The number of copies of the stream. The default is one on each node.
    replicas: Option<u16>,
    /// The argument of `CONNECT`.
    options: Value,
    /// The name of the stream, and the first token of its subjects.
    stream: String,
}

fn configure(entry: &Entry) -> Result<Box<dyn Protocol>, Error> {
    let replicas = entry.get("replicas").map(|it| it.number(1, REPLICAS_MAX)).transpose()?;
    let (user, password) = (entry.text_or("user", "")?, entry.text_or("password", "")?);
    let options = json!({
        "verbose": false, "headers": true, "no_responders": true, "user": user, "pass": password,
    });
    Ok(Box::new(NatsProtocol { replicas, options, stream: run_key_prefix() }))
}

impl Protocol for NatsProtocol {
    fn can_find_leader(&self) -> bool {
        true
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(Publisher { nats: self.clone(), target, idle_connection: None })
    }
}

struct Publisher {
    nats: NatsProtocol,
    target: Target,
    idle_connection: Option<Connection>,
}

impl Publisher {
    async fn request(&mut self, subject: &str, payload: &Value) -> Result<Value, Refusal> {
        let mut connection = match self.idle_connection.take() {
            Some(idle) => idle,
            None => {
                let stream = self.target.connect(self.target.node_address()).await?;
                let inbox = format!("_INBOX.{}-{}", self.nats.stream, self.target.next_token());
                Connection::open(stream, &self.nats.options, inbox).await?
            }
        };
        let response = connection.request(subject, &payload.to_string()).await?;
        self.idle_connection = Some(connection);
        match response.get("error") {
            Some(error) => {
                Err(indeterminate_error(to_plain_text(error.get("description").unwrap_or(error))))
            }
            None => Ok(response),
        }
    }

    async fn call_api(&mut self, operation: &str, payload: Value) -> Result<Value, Refusal> {
        self.request(&format!("$JS.API.STREAM.{operation}.{}", self.nats.stream), &payload).await
    }

    /// Returns the stream's state according to its leader. Without one, any replica may respond.
    async fn stream_info(&mut self, filter: Value) -> Result<Value, Refusal> {
        let info = self.call_api("INFO", filter).await?;
        let cluster = &info["cluster"];
        if cluster["replicas"].is_array() && cluster["leader"].is_null() {
            return Err(unavailable_error("the stream has no leader"));
        }
        Ok(info)
    }

    async fn execute(&mut self, request: &Value) -> Result<Value, Refusal> {
        let prefix = format!("{}.", self.nats.stream);
        match request_type(request) {
            "add" => {
                let element = &request["element"];
                let ack = self.request(&format!("{prefix}{element}"), element).await?;
                ack["seq"]
                    .as_u64()
                    .map(|_| Value::Null)
                    .ok_or_else(|| indeterminate_error(to_plain_text(&ack)))
            }
            "read" => {
                let info = self.stream_info(json!({ "subjects_filter": ">" })).await?;
                let subjects = info["state"]["subjects"].as_object().into_iter().flatten();
                let elements = subjects.filter_map(|(subject, _)| subject.strip_prefix(&prefix));
                let elements: Vec<_> =
                    elements.map(|it| parse_stored_value(it.as_bytes())).collect();
                if info["total"].as_u64() > Some(elements.len() as u64) {
                    return Err(unavailable_error("the set is too large for one response"));
                }
                Ok(json!({ "value": elements }))
            }
            _ => Err(unsupported_error(request)),
        }
    }
}

impl Session for Publisher {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { self.execute(request).await.map(SendOutcome::Done) })
    }

    /// Creates the stream. Doing so again with the same settings has no effect.
    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async {
            let nodes = self.target.machines.nodes().iter().filter(|it| it.machine.port.is_some());
            let all = nodes.count().min(REPLICAS_MAX.into());
            let NatsProtocol { replicas, stream, .. } = &self.nats;
            let config = json!({
                "name": stream, "subjects": [format!("{stream}.*")], "storage": "file",
                "num_replicas": replicas.map_or(all, usize::from),
            });
            self.call_api("CREATE", config).await.map(drop)
        })
    }

    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async {
            let info = self.stream_info(json!({})).await?;
            let (leader, own) = (&info["cluster"]["leader"], self.idle_connection.as_ref());
            Ok(leader.is_null() || own.is_some_and(|own| own.info["server_name"] == *leader))
        })
    }
}

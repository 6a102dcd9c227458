//! beanstalkd.
//!
//! A reservation belongs to its connection and has no token, so the client numbers reservations
//! itself. It ends when the connection closes, so no lease time is promised.

use serde_json::{Value, json};
use squall_machines::Stream;
use squall_node::{Refusal, code};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use crate::limits::{read_bytes, read_line};
use crate::{
    Capabilities, Client, Pending, Protocol, SendOutcome, Session, Target, indeterminate_error,
    parse_stored_value, refusal, request_type, to_owned_names, unavailable_error,
    unsupported_error,
};

pub(crate) static BEANSTALKD: Client = Client {
    name: "beanstalkd",
    port: 11300,
    workloads: &["queue"],
    options: &[],
    configure: |_| Ok(Box::new(BeanstalkdProtocol)),
};

/// The time to run of every job, in seconds. It must never expire, because beanstalkd lets any
/// client delete a job that is no longer reserved.
const TIME_TO_RUN: u64 = 86_400;

struct BeanstalkdProtocol;

impl Protocol for BeanstalkdProtocol {
    fn capabilities(&self) -> Capabilities {
        let functions = to_owned_names(&["enqueue", "dequeue", "complete", "fail", "heartbeat"]);
        Capabilities { functions, fields: to_owned_names(&["priority"]) }
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(BeanstalkdSession { target, idle_connection: None, reserved: None })
    }
}

struct BeanstalkdSession {
    target: Target,
    idle_connection: Option<BufReader<Stream>>,
    /// The token and priority of the job that `idle_connection` has reserved.
    reserved: Option<(u64, u64)>,
}

impl BeanstalkdSession {
    /// Sends a command. Returns the words of the response, and the job if it has one.
    async fn call(&mut self, command: &str) -> Result<(Vec<String>, Value), Refusal> {
        let reserved = self.reserved.take();
        let mut stream = match self.idle_connection.take() {
            Some(stream) => stream,
            None => BufReader::new(self.target.connect(self.target.node_address()).await?),
        };
        stream.write_all(format!("{command}\r\n").as_bytes()).await.map_err(indeterminate_error)?;

        let line = read_line(&mut stream).await?;
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        let job = match &words[..] {
            [status, _, size] if status == "RESERVED" => {
                // A line ending follows the job.
                let size = size.parse::<usize>().map_err(indeterminate_error)?;
                read_bytes(&mut stream, size.saturating_add(2)).await?
            }
            _ => Vec::new(),
        };
        (self.idle_connection, self.reserved) = (Some(stream), reserved);
        Ok((words, parse_stored_value(&job)))
    }

    async fn execute(&mut self, request: &Value) -> Result<Value, Refusal> {
        let id = request["id"].as_u64().unwrap_or(0);
        let held = self.reserved.filter(|(token, _)| request["token"] == *token);
        let command = match (request_type(request), held) {
            ("enqueue", _) => {
                // The priority travels with the job, because `release` has to repeat it.
                let priority = request["priority"].as_u64().unwrap_or(0);
                let body = json!([request["job"], priority]).to_string();
                format!("put {priority} 0 {TIME_TO_RUN} {}\r\n{body}", body.len())
            }
            ("dequeue", _) => {
                // A worker that has given up on its job releases it by disconnecting.
                if self.reserved.take().is_some() {
                    self.idle_connection = None;
                }
                "reserve-with-timeout 0".to_owned()
            }
            ("complete", Some(_)) => format!("delete {id}"),
            ("fail", Some((_, priority))) => format!("release {id} {priority} 0"),
            ("heartbeat", Some(_)) => format!("touch {id}"),
            ("complete" | "fail" | "heartbeat", None) => return Err(not_reserved_error()),
            _ => return Err(unsupported_error(request)),
        };
        let (words, job) = self.call(&command).await?;
        let id = words.get(1).map(|id| parse_stored_value(id.as_bytes()));
        match words.first().map_or("", String::as_str) {
            "INSERTED" => Ok(json!({ "id": id })),
            "RESERVED" => {
                let token = self.target.next_token();
                self.reserved = Some((token, job[1].as_u64().unwrap_or(0)));
                Ok(json!({ "id": id, "job": job[0], "token": token }))
            }
            "DELETED" | "RELEASED" => {
                self.reserved = None;
                Ok(Value::Null)
            }
            "TOUCHED" => Ok(Value::Null),
            "TIMED_OUT" => Err(refusal(code::NOT_YET, "no job is ready")),
            "NOT_FOUND" => Err(not_reserved_error()),
            "DRAINING" | "JOB_TOO_BIG" => Err(unavailable_error(words.join(" "))),
            _ => Err(indeterminate_error(words.join(" "))),
        }
    }

    /// Forgets a connection that the server has closed, so that no request is sent on it.
    async fn drop_closed_connection(&mut self) {
        let Some(stream) = &mut self.idle_connection else { return };
        let poll = |cx: &mut std::task::Context<'_>| {
            let is_readable = std::pin::pin!(stream.fill_buf()).poll(cx).is_ready();
            std::task::Poll::Ready(is_readable)
        };
        if std::future::poll_fn(poll).await {
            (self.idle_connection, self.reserved) = (None, None);
        }
    }
}

fn not_reserved_error() -> Refusal {
    refusal(code::PRECONDITION_FAILED, "the job is no longer reserved by this worker")
}

impl Session for BeanstalkdSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            self.drop_closed_connection().await;
            self.execute(request).await.map(SendOutcome::Done)
        })
    }
}

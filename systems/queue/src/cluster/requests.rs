//! Queue requests: enqueuing a task, and looking up its status.

use std::net::SocketAddr;
use std::time::Duration;

use crate::client::Client;
use crate::http::SAMPLES_PATH;
use serde_json::{Value, json};

use squall_cluster::{Request, RequestOutcome, WebRequest};

/// A request to a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TaskRequest {
    /// Adds a task that the user has typed, for the user's own workers.
    Enqueue {
        kind: String,
        payload: Value,
    },
    /// Adds a task for the demo workers.
    EnqueueSample {
        kind: String,
        payload: Value,
        key: Option<String>,
    },
    Inspect {
        id: String,
    },
}

impl TaskRequest {
    /// Parses `enqueue` or `look` and its arguments.
    pub(super) fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        match (f, args) {
            ("enqueue", [kind, payload @ ..]) => {
                let text = payload.join(" ");
                let payload = serde_json::from_str(&text).unwrap_or_else(|_| text.into());
                Ok(Box::new(Self::Enqueue { kind: kind.clone(), payload }))
            }
            ("enqueue", _) => {
                Err("expected a type, a payload and a node, as in: enqueue email you at n1".into())
            }
            (_, [id]) => {
                let number = id.trim_start_matches("task-");
                Ok(Box::new(Self::Inspect { id: format!("task-{number}") }))
            }
            _ => Err("expected a task and a node, as in: look task-1 at n2".to_owned()),
        }
    }
}

impl WebRequest for TaskRequest {
    fn ask_by(&self, client: &mut Client, timeout: Duration) -> RequestOutcome {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        match self {
            Self::Enqueue { kind, payload } => {
                let task = json!({ "type": kind, "payload": payload });
                let reply = client.request("/task", Some(&task), timeout);
                RequestOutcome::from_reply(reply, true, |body| text(&body["taskId"]))
            }
            Self::EnqueueSample { kind, payload, key } => {
                let task = json!({ "type": kind, "payload": payload, "idempotencyKey": key });
                let reply = client.request(&format!("{SAMPLES_PATH}/task"), Some(&task), timeout);
                RequestOutcome::from_reply(reply, true, |body| text(&body["taskId"]))
            }
            Self::Inspect { id } => {
                let reply = client.request(&format!("/task/{id}"), None, timeout);
                RequestOutcome::from_reply(reply, false, |body| text(&body["status"]))
            }
        }
    }
}

impl Request for TaskRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        self.ask_by(&mut Client::new(vec![format!("http://{at}")]), timeout)
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        match self {
            Self::Enqueue { kind, .. } | Self::EnqueueSample { kind, .. } => {
                ("enqueue", json!([found, kind]))
            }
            Self::Inspect { id } => ("look", json!([id, found])),
        }
    }
}

//! The HTTP endpoint of `squall run --bin`, which passes any workload's requests to a node.

use hyper::Request;
use serde_json::Value;

use crate::http::Http;
use crate::{Client, Pending, Protocol, Sent, Session, Target, kind, plain, refusal, unknown};

pub(crate) static NODE: Client = Client {
    name: "node",
    port: 8001,
    workloads: &[],
    options: &[],
    configure: |_| Ok(Box::new(Hosted)),
};

struct Hosted;

impl Protocol for Hosted {
    fn session(&self, target: Target) -> Box<dyn Session> {
        Box::new(Caller(Http::new(target)))
    }
}

struct Caller(Http);

impl Session for Caller {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, Sent> {
        Box::pin(async {
            let head = Request::post(format!("/{}", kind(request)));
            let (status, body) = self.0.send(head, request.to_string()).await?;
            match (kind(&body), body["code"].as_u64()) {
                ("", _) => Err(unknown(format!("HTTP {status} {}", plain(&body)))),
                ("error", Some(code)) => {
                    Err(refusal(code, body["text"].as_str().unwrap_or_default()))
                }
                _ => Ok(Sent::Done(body)),
            }
        })
    }
}

//! The HTTP endpoint of `squall run --bin`, which passes any workload's requests to a node.

use hyper::Request;
use serde_json::Value;

use crate::http::HttpClient;
use crate::{
    Client, Pending, Protocol, SendOutcome, Session, Target, indeterminate_error, refusal,
    request_type, to_plain_text,
};

pub(crate) static NODE: Client = Client {
    name: "node",
    port: 8001,
    workloads: &[],
    options: &[],
    configure: |_| Ok(Box::new(HostedNodeProtocol)),
};

struct HostedNodeProtocol;

impl Protocol for HostedNodeProtocol {
    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(HostedNodeSession(HttpClient::new(target)))
    }
}

struct HostedNodeSession(HttpClient);

impl Session for HostedNodeSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            let head = Request::post(format!("/{}", request_type(request)));
            let (status, body) = self.0.send(head, request.to_string()).await?;
            match (request_type(&body), body["code"].as_u64()) {
                ("", _) => {
                    Err(indeterminate_error(format!("HTTP {status} {}", to_plain_text(&body))))
                }
                ("error", Some(code)) => {
                    Err(refusal(code, body["text"].as_str().unwrap_or_default()))
                }
                _ => Ok(SendOutcome::Done(body)),
            }
        })
    }
}

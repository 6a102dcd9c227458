//! HTTP connections to a node.

pub(crate) mod mapping;
mod session;

use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http1::SendRequest;
use hyper::header::HOST;
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use squall_node::{Refusal, code};

use crate::{Target, parsed, refusal, unavailable, unknown};

/// Maximum size of a response body. A larger one makes the outcome unknown.
const BODY_BYTES_MAX: usize = 64 << 20;

/// A keep-alive connection to a session's node.
pub(crate) struct Http {
    pub(crate) target: Target,
    idle: Option<SendRequest<String>>,
}

impl Http {
    pub(crate) const fn new(target: Target) -> Self {
        Self { target, idle: None }
    }

    /// Sends a request once. Returns the status, and the body as JSON or else as a string.
    pub(crate) async fn send(
        &mut self,
        head: Builder,
        body: String,
    ) -> Result<(u16, Value), Refusal> {
        let (node, port) = self.target.own();
        let has_host = head.headers_ref().is_some_and(|headers| headers.contains_key(HOST));
        let host = format!("{}:{port}", self.target.machines.nodes()[node].ip);
        let head = if has_host { head } else { head.header(HOST, host) };
        let request = head.body(body).map_err(|error| refusal(code::MALFORMED_REQUEST, error))?;
        let mut sender = self.sender().await?;
        let response = sender.send_request(request).await.map_err(unknown)?;
        let status = response.status().as_u16();
        let body = Limited::new(response.into_body(), BODY_BYTES_MAX).collect().await;
        let body = body.map_err(unknown)?.to_bytes();
        self.idle = Some(sender);
        Ok((status, parsed(&body)))
    }

    async fn sender(&mut self) -> Result<SendRequest<String>, Refusal> {
        if let Some(mut idle) = self.idle.take()
            && idle.ready().await.is_ok()
        {
            return Ok(idle);
        }
        let stream = self.target.connect(self.target.own()).await?;
        let mut builder = hyper::client::conn::http1::Builder::new();
        // Some small servers look for `Content-Length` in exactly that spelling.
        let opened = builder.title_case_headers(true).handshake(TokioIo::new(stream)).await;
        let (sender, connection) = opened.map_err(unavailable)?;
        tokio::task::spawn_local(connection);
        Ok(sender)
    }
}

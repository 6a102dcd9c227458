//! A WebSocket connection to a chat server.

use futures_util::{FutureExt, SinkExt, StreamExt};
use serde_json::{Value, json};
use squall_machines::Stream;
use squall_node::Refusal;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::limits::too_large_error;
use crate::{Target, parse_stored_value, request_type, to_plain_text, unavailable_error};

/// The token with which every client claims its name, so that it can reconnect.
const TOKEN: &str = "squall-test";
/// Maximum size of a message. A larger one fails the request. It is lower than the limit of other
/// responses, because tungstenite's buffers are outside their shared budget.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// An open connection. Frames are read, and pings answered, only while a request is in progress.
///
/// Every error is `unavailable`. A caller that has sent a message must change it to `unknown`.
pub(super) struct Connection {
    socket: WebSocketStream<Stream>,
    /// The name that the server has confirmed, if any.
    user: Option<String>,
}

impl Connection {
    pub(super) async fn open(target: &Target) -> Result<Self, Refusal> {
        let (node, port) = target.node_address();
        let url = format!("ws://{}:{port}/ws", target.machines.nodes()[node].ip);
        let mut request = url.into_client_request().map_err(unavailable_error)?;
        // With a random key, no two runs would share a snapshot of the servers.
        request
            .headers_mut()
            .insert("sec-websocket-key", HeaderValue::from_static("c3F1YWxsIHRlc3Qga2V5IQ=="));
        let stream = target.connect((node, port)).await?;
        let config = WebSocketConfig::default()
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        let opened =
            tokio_tungstenite::client_async_with_config(request, stream, Some(config)).await;
        let (socket, _) =
            opened.map_err(|error| unavailable_error(format!("no WebSocket at /ws: {error}")))?;
        Ok(Self { socket, user: None })
    }

    pub(super) async fn send(&mut self, frame: Value) -> Result<(), Refusal> {
        self.socket.send(Message::text(frame.to_string())).await.map_err(unavailable_error)
    }

    /// Waits for the next frame. An `error` frame is returned as an error.
    pub(super) async fn receive(&mut self) -> Result<Value, Refusal> {
        loop {
            let message = self.socket.next().await.transpose().map_err(|error| match error {
                Error::Capacity(_) => unavailable_error(too_large_error(MESSAGE_BYTES_MAX).text),
                other => unavailable_error(other),
            })?;
            let frame = match message {
                Some(Message::Text(text)) => parse_stored_value(text.as_bytes()),
                Some(Message::Close(_)) | None => {
                    return Err(unavailable_error("the server closed the connection"));
                }
                Some(_) => continue,
            };
            return match request_type(&frame) {
                "error" => Err(unavailable_error(to_plain_text(&frame["data"]))),
                _ => Ok(frame),
            };
        }
    }

    /// Passes the frames that have already arrived to `each`. Fails if the connection has ended.
    pub(super) fn drain(&mut self, each: &mut dyn FnMut(&Value)) -> Result<(), Refusal> {
        // Without `unconstrained`, Tokio would interrupt a long backlog.
        while let Some(frame) = tokio::task::unconstrained(self.receive()).now_or_never() {
            each(&frame?);
        }
        Ok(())
    }

    /// Sends a frame, and returns the `data` of the first frame of type `response` that `accept`
    /// returns true for. All other frames go to `other`.
    pub(super) async fn call(
        &mut self,
        frame: Value,
        (response, accept): (&str, &dyn Fn(&Value) -> bool),
        other: &mut dyn FnMut(&Value),
    ) -> Result<Value, Refusal> {
        self.send(frame).await?;
        loop {
            let frame = self.receive().await?;
            if request_type(&frame) == response && accept(&frame["data"]) {
                return Ok(frame["data"].clone());
            }
            other(&frame);
        }
    }

    /// Takes the name `user`, unless the connection already has it.
    pub(super) async fn send_hello(
        &mut self,
        user: &str,
        other: &mut dyn FnMut(&Value),
    ) -> Result<(), Refusal> {
        if self.user.as_deref() != Some(user) {
            let hello = json!({ "type": "hello", "user": user, "token": TOKEN });
            self.call(hello, ("connected", &|data| data["user"] == user), other).await?;
            self.user = Some(user.to_owned());
        }
        Ok(())
    }
}

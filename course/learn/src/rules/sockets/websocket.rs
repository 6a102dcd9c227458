//! A scripted WebSocket client, which exchanges JSON text frames with a service under test.

use std::time::Duration;

use axum::BoxError;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use squall_machines::Stream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use super::network::Network;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens a connection, and returns the sender for its frames. Dropping that closes the connection.
/// Each received frame becomes an event, and so does the end of the connection.
pub(super) fn connect(
    network: &Network,
    name: &str,
    path: &str,
    events: UnboundedSender<Value>,
) -> Result<UnboundedSender<String>, BoxError> {
    let url = format!("ws://{}{path}", network.service.address);
    network.name_next_client(name);
    let handshake = async { client_async(url, network.service.connect().await?).await };
    let (socket, _) = network.wait(HANDSHAKE_TIMEOUT, handshake).ok_or("no response")??;
    let (sender, frames) = unbounded_channel();
    let name = name.to_owned();
    network.spawn(async move {
        let receive = |body| drop(events.send(json!({ "dest": name, "body": body })));
        if relay_frames(socket, frames, &receive).await.is_err() {
            events.send(json!({ "dest": name, "closed": true })).ok();
        }
    });
    Ok(sender)
}

/// Passes frames both ways until the sender is dropped, or the connection fails or ends.
async fn relay_frames(
    mut socket: WebSocketStream<Stream>,
    mut frames: UnboundedReceiver<String>,
    receive: &dyn Fn(Value),
) -> Result<(), Error> {
    loop {
        tokio::select! {
            // A random order would keep a simulation from repeating.
            biased;
            frame = frames.recv() => match frame {
                Some(frame) => socket.send(Message::text(frame)).await?,
                None => return Ok(()),
            },
            message = socket.next() => match message.transpose()? {
                Some(Message::Text(text)) => {
                    receive(serde_json::from_str(&text).unwrap_or_else(|_| text.as_str().into()));
                }
                Some(Message::Close(_)) | None => return Err(Error::ConnectionClosed),
                Some(_) => {}
            },
        }
    }
}

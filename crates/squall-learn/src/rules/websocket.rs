//! A scripted WebSocket client, which exchanges JSON text frames with a service under test.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tungstenite::{Error, Message, WebSocket};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the client waits for a frame before it looks for frames to send.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Opens a connection, and returns the sender for its frames. Dropping that closes the connection.
/// Each received frame becomes an event, and so does the end of the connection.
pub(super) fn connect(
    name: &str,
    (address, path): (SocketAddr, &str),
    events: Sender<Value>,
) -> io::Result<Sender<Value>> {
    let stream = TcpStream::connect(address)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(HANDSHAKE_TIMEOUT))?;
    let (socket, _) = tungstenite::client(format!("ws://{address}{path}"), stream)
        .map_err(|error| io::Error::other(error.to_string()))?;
    socket.get_ref().set_read_timeout(Some(POLL_INTERVAL))?;
    let ((sender, frames), name) = (channel(), name.to_owned());
    thread::spawn(move || {
        let receive = |body| drop(events.send(json!({ "dest": name, "body": body })));
        if relay_frames(socket, &frames, &receive).is_err() {
            events.send(json!({ "dest": name, "closed": true })).ok();
        }
    });
    Ok(sender)
}

/// Passes frames both ways until the sender is dropped, or the connection fails or ends.
fn relay_frames(
    mut socket: WebSocket<TcpStream>,
    frames: &Receiver<Value>,
    receive: &dyn Fn(Value),
) -> Result<(), Error> {
    let is_timeout = |kind| matches!(kind, ErrorKind::WouldBlock | ErrorKind::TimedOut);
    loop {
        match frames.try_recv() {
            Ok(frame) => socket.send(Message::text(frame.to_string()))?,
            Err(TryRecvError::Disconnected) => return Ok(()),
            Err(TryRecvError::Empty) => match socket.read() {
                Ok(Message::Text(text)) => {
                    receive(serde_json::from_str(&text).unwrap_or_else(|_| text.as_str().into()));
                }
                Ok(Message::Close(_)) => return Err(Error::ConnectionClosed),
                Ok(_) => {}
                Err(Error::Io(error)) if is_timeout(error.kind()) => {}
                Err(error) => return Err(error),
            },
        }
    }
}

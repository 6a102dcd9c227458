//! Relays streams between squall and sockets on the holder's machine.
//!
//! Each stream has its own writer thread, so that a paused server cannot block the holder.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use squall_collections::SortedMap;
use squall_world::with_spawn_lock;

use super::send_frame;
use crate::protocol::{CHUNK_BYTES, ControlMessage, Frame, Status};

/// How long a server with a full backlog may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of chunks that wait for a server to read them. Beyond that, the stream is closed.
const BACKLOG_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct Streams(SortedMap<u32, SyncSender<Vec<u8>>>);

impl Streams {
    fn add(&mut self, id: u32) -> Receiver<Vec<u8>> {
        let (sender, chunks) = sync_channel(BACKLOG_MAX);
        self.0.insert(id, sender);
        chunks
    }

    pub(super) fn connect(&mut self, id: u32, address: SocketAddr) {
        let chunks = self.add(id);
        thread::spawn(move || {
            let socket = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT);
            let result = socket.as_ref().map(|_| serde_json::Value::Null);
            let result = result.map_err(|error| Status::Failed(error.kind().to_string()));
            send_frame(&Frame::Control(ControlMessage::Done { id, result }));
            if let Ok(socket) = socket {
                socket.set_nodelay(true).ok();
                relay::<TcpStream>(id, socket, &chunks).shutdown(Shutdown::Both).ok();
            }
        });
    }

    /// Opens a stream, and returns its other end.
    pub(super) fn open_socket_pair(&mut self, id: u32) -> io::Result<UnixStream> {
        let (ours, theirs) = with_spawn_lock(UnixStream::pair)?;
        let chunks = self.add(id);
        thread::spawn(move || relay::<UnixStream>(id, ours, &chunks).shutdown(Shutdown::Both));
        Ok(theirs)
    }

    pub(super) fn write(&mut self, id: u32, data: Vec<u8>) {
        if self.0.get(&id).is_some_and(|stream| stream.try_send(data).is_err()) {
            self.close(id);
        }
    }

    pub(super) fn close(&mut self, id: u32) {
        self.0.remove(&id);
    }
}

/// Copies both ways until squall closes the stream. Returns the socket, to be shut down.
fn relay<S>(id: u32, socket: S, chunks: &Receiver<Vec<u8>>) -> Arc<S>
where
    S: Send + Sync + 'static,
    for<'s> &'s S: Read + Write,
{
    let socket = Arc::new(socket);
    let reader = Arc::clone(&socket);
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(count @ 1..) = (&*reader).read(&mut buffer) {
            send_frame(&Frame::Data(id, buffer[..count].to_vec()));
        }
        send_frame(&Frame::Control(ControlMessage::Close { id }));
    });
    for chunk in chunks {
        // The reader reports a broken connection.
        (&*socket).write_all(&chunk).ok();
    }
    socket
}

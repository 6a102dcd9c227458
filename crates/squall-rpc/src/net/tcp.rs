//! JSON-RPC over TCP. Each message follows its length, a big-endian 32-bit number. Many calls share
//! a connection, and their responses may arrive in any order.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::{timeout, timeout_at};

use super::{
    MESSAGE_BYTES_MAX, READ_TIMEOUT, no_response_error, send_timeout_error, timeout_error,
};
use crate::message::build_response;
use crate::{
    BoxFuture, Duration, Encoding, Error, Instant, Server, Transport, TransportError, lock,
};

/// Maximum number of calls that run or wait to be written on one connection. The server then stops
/// reading from it, and the client waits.
const IN_FLIGHT_MAX: usize = 1_024;
const LENGTH_BYTES: usize = 4;
/// Frames are combined into one write up to this size.
const WRITE_BATCH_BYTES: usize = 64 << 10;

/// Encodes a message with its length. Returns `None` if it is too large.
fn encode_frame(encoding: Encoding, message: &Value) -> Option<Vec<u8>> {
    let mut frame = Vec::with_capacity(128);
    frame.extend([0; LENGTH_BYTES]);
    encoding.encode(message, &mut frame);
    let length = Some(frame.len() - LENGTH_BYTES).filter(|it| *it <= MESSAGE_BYTES_MAX)?;
    frame[..LENGTH_BYTES].copy_from_slice(&u32::try_from(length).ok()?.to_be_bytes());
    Some(frame)
}

/// Reads one message. Fails with `InvalidData` if it is too large.
async fn read_frame(input: &mut BufReader<OwnedReadHalf>) -> io::Result<Vec<u8>> {
    let length = input.read_u32().await? as usize;
    if length > MESSAGE_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    if let Some(message) = input.buffer().get(..length).map(<[u8]>::to_vec) {
        tokio::io::AsyncBufReadExt::consume(input, length);
        return Ok(message);
    }
    // The buffer grows with the data, so a false length allocates nothing.
    let mut message = Vec::new();
    timeout(READ_TIMEOUT, input.take(length as u64).read_to_end(&mut message)).await??;
    if message.len() < length { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(message) }
}

async fn write_frames(
    mut output: OwnedWriteHalf,
    mut frames: mpsc::Receiver<Vec<u8>>,
) -> io::Result<()> {
    while let Some(mut bytes) = frames.recv().await {
        while bytes.len() < WRITE_BATCH_BYTES
            && let Ok(next) = frames.try_recv()
        {
            bytes.extend(next);
        }
        output.write_all(&bytes).await?;
    }
    Ok(())
}

/// Serves framed TCP forever. Each response has the encoding of its request.
pub async fn serve_tcp(listener: TcpListener, server: Server) {
    super::accept_loop(listener, |stream| serve_connection(stream, server.clone())).await;
}

async fn serve_connection(stream: TcpStream, server: Server) {
    let ((input, output), (responses, frames)) =
        (stream.into_split(), mpsc::channel(IN_FLIGHT_MAX));
    tokio::spawn(write_frames(output, frames));
    let mut input = BufReader::new(input);
    while let Ok(slot) = responses.clone().reserve_owned().await {
        let message = match read_frame(&mut input).await {
            Ok(message) => message,
            Err(error) => {
                let is_too_large = error.kind() == io::ErrorKind::InvalidData;
                let last = encode_frame(Encoding::Json, &super::too_large_response())
                    .filter(|_| is_too_large);
                last.map(|frame| slot.send(frame));
                return;
            }
        };
        let server = server.clone();
        tokio::spawn(async move {
            let encoding = Encoding::detect(&message);
            let reply = super::handle_encoded_message(&server, encoding, &message).await?;
            let too_large = || {
                let error = Error::new(Error::INTERNAL_ERROR, "The response is too large");
                encode_frame(encoding, &build_response(reply["id"].clone(), Err(error)))
            };
            encode_frame(encoding, &reply).or_else(too_large).map(|frame| slot.send(frame))
        });
    }
}

/// A transport over framed TCP. It connects on first use, and again after a failure.
#[derive(Debug)]
pub struct Tcp {
    address: String,
    encoding: Encoding,
    connection: tokio::sync::Mutex<Option<Arc<Connection>>>,
}

/// After this long without any response, the peer may be gone without a trace. New requests then
/// use a new connection, while the old one remains open for its callers.
const LIVENESS_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(1_500);

/// The callers that wait for a response, by request id, or `None` once the connection has ended.
type PendingCalls = Arc<Mutex<Option<BTreeMap<u64, oneshot::Sender<Value>>>>>;

#[derive(Debug)]
struct Connection {
    requests: mpsc::Sender<Vec<u8>>,
    waiting: PendingCalls,
    /// When the first request since the last response was sent.
    silent_since: Arc<Mutex<Option<tokio::time::Instant>>>,
    tasks: [AbortHandle; 2],
}

impl Connection {
    fn new(stream: TcpStream) -> Self {
        let ((input, output), (requests, frames)) =
            (stream.into_split(), mpsc::channel(IN_FLIGHT_MAX));
        let waiting: PendingCalls = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let (mut input, callers) = (BufReader::new(input), Arc::clone(&waiting));
        let silent_since = Arc::new(Mutex::new(None));
        let silence = Arc::clone(&silent_since);
        let reader = tokio::spawn(async move {
            while let Ok(message) = read_frame(&mut input).await
                && let Ok(response) = Encoding::detect(&message).decode(&message)
            {
                *lock(&silence) = None;
                let id = response["id"].as_u64();
                let caller = id.and_then(|id| lock(&callers).as_mut()?.remove(&id));
                caller.map(|caller| caller.send(response));
            }
            *lock(&callers) = None;
        });
        let tasks =
            [reader.abort_handle(), tokio::spawn(write_frames(output, frames)).abort_handle()];
        Self { requests, waiting, silent_since, tasks }
    }

    fn is_usable(&self) -> bool {
        let is_silent = lock(&self.silent_since).is_some_and(|at| at.elapsed() >= LIVENESS_TIMEOUT);
        !self.requests.is_closed() && lock(&self.waiting).is_some() && !is_silent
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.tasks.iter().for_each(AbortHandle::abort);
    }
}

/// Removes a caller from the waiting list, even if its future is dropped.
struct PendingCallGuard<'a>(&'a PendingCalls, u64);

impl Drop for PendingCallGuard<'_> {
    fn drop(&mut self) {
        lock(self.0).as_mut().map(|waiting| waiting.remove(&self.1));
    }
}

impl Tcp {
    /// Creates a transport for the server at `address`, which is `HOST:PORT`.
    pub fn new(address: impl Into<String>, encoding: Encoding) -> Self {
        Self { address: address.into(), encoding, connection: tokio::sync::Mutex::default() }
    }

    async fn get_or_connect(&self) -> Result<Arc<Connection>, TransportError> {
        let mut current = self.connection.lock().await;
        if let Some(open) = current.as_ref().filter(|connection| connection.is_usable()) {
            return Ok(Arc::clone(open));
        }
        let connection = Connection::new(super::connect(&self.address).await?);
        Ok(Arc::clone(current.insert(Arc::new(connection))))
    }

    async fn send(&self, request: Value, limit: Duration) -> Result<Value, TransportError> {
        let deadline = tokio::time::Instant::now() + super::to_std_duration(limit);
        let not_sent = |why: &str| TransportError::NotSent(why.to_owned());
        let id = request["id"].as_u64().ok_or_else(|| not_sent("The request has no numeric id"))?;
        let Some(frame) = encode_frame(self.encoding, &request) else {
            return Ok(super::too_large_response());
        };
        let connection =
            timeout_at(deadline, self.get_or_connect()).await.map_err(send_timeout_error)??;
        let (caller, response) = oneshot::channel();
        let registered =
            lock(&connection.waiting).as_mut().map(|waiting| waiting.insert(id, caller));
        registered.ok_or_else(|| not_sent("The server closed the connection"))?;
        let _registration = PendingCallGuard(&connection.waiting, id);
        lock(&connection.silent_since).get_or_insert_with(tokio::time::Instant::now);
        let queued = timeout_at(deadline, connection.requests.send(frame)).await;
        queued
            .map_err(send_timeout_error)?
            .map_err(|_| not_sent("The server closed the connection"))?;
        let response = timeout_at(deadline, response).await;
        if response.is_err() && lock(&connection.waiting).as_ref().is_some_and(|it| it.len() == 1) {
            // The peer may be gone without a trace. No other call is affected by a new connection.
            *lock(&connection.waiting) = None;
        }
        response
            .map_err(timeout_error)?
            .map_err(|_| no_response_error("The server closed the connection"))
    }
}

impl Transport for Tcp {
    fn exchange(
        &self,
        request: Value,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Value, TransportError>> {
        Box::pin(self.send(request, timeout))
    }

    fn now(&self) -> Instant {
        super::now()
    }

    fn sleep_up_to(&self, limit: Duration) -> BoxFuture<'_, ()> {
        super::sleep_with_jitter(limit)
    }

    fn sleep(&self, time: Duration) -> Option<BoxFuture<'_, ()>> {
        Some(Box::pin(tokio::time::sleep(super::to_std_duration(time))))
    }
}

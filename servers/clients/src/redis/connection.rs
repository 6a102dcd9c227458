//! A pipelined connection to a Redis server.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use redis_protocol::resp2::types::{OwnedFrame, Resp2Frame};
use redis_protocol::resp2::{decode, encode};
use serde_json::Value;
use squall_machines::Stream;
use squall_node::Refusal;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, spawn_local};

use crate::limits::Reservation;
use crate::{Pending, indeterminate_error, unavailable_error};

/// The errors with which Redis refuses a command before executing it.
const DEFINITE_ERRORS: &[&str] = &[
    "ASK",
    "CLUSTERDOWN",
    "DENIED",
    "LOADING",
    "MASTERDOWN",
    "MISCONF",
    "MOVED",
    "NOAUTH",
    "NOREPLICAS",
    "OOM",
    "READONLY",
    "TRYAGAIN",
];

type ReplySender = oneshot::Sender<Result<OwnedFrame, Refusal>>;
/// The commands that await their replies, in order, or `None` once the connection has closed.
type PendingReplies = Rc<RefCell<Option<VecDeque<ReplySender>>>>;

pub(super) struct Connection {
    writer: WriteHalf<Stream>,
    reader: JoinHandle<()>,
    pending: PendingReplies,
}

impl Connection {
    pub(super) fn new(stream: Stream) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        let pending = Rc::new(RefCell::new(Some(VecDeque::new())));
        let shared = Rc::clone(&pending);
        let reader = spawn_local(async move {
            read_replies(reader, &shared).await;
            shared.take();
        });
        Self { writer, reader, pending }
    }

    /// Returns whether the connection is open, and no caller has given up on a reply.
    pub(super) fn is_healthy(&self) -> bool {
        let waiting = self.pending.borrow();
        waiting.as_ref().is_some_and(|all| !all.front().is_some_and(oneshot::Sender::is_closed))
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.borrow().as_ref().is_none_or(VecDeque::is_empty)
    }

    /// Sends a command, and returns its future reply. Strings in the reply stay strings.
    pub(super) async fn send(&mut self, command: &[impl AsRef<str>]) -> Pending<'static, Value> {
        let reply = self.send_for_frame(command).await;
        Box::pin(async { frame_to_value(reply.await?) })
    }

    /// Sends a command, and returns its future reply. That fails only if the connection closes.
    pub(super) async fn send_for_frame(
        &mut self,
        command: &[impl AsRef<str>],
    ) -> Pending<'static, OwnedFrame> {
        let parts = command.iter().map(|part| OwnedFrame::BulkString(part.as_ref().into()));
        let frame = OwnedFrame::Array(parts.collect());
        let mut bytes = vec![0; frame.encode_len(false)];
        let (sender, reply) = oneshot::channel();
        if let Some(waiting) = self.pending.borrow_mut().as_mut() {
            waiting.push_back(sender);
        }
        if encode::encode(&mut bytes, &frame, false).is_err()
            || self.writer.write_all(&bytes).await.is_err()
        {
            self.pending.take();
        }
        Box::pin(async {
            reply.await.map_err(|_| indeterminate_error("the connection was closed"))?
        })
    }

    pub(super) async fn call(&mut self, command: &[&str]) -> Result<Value, Refusal> {
        self.send(command).await.await
    }
}

impl Drop for Connection {
    /// Makes the outcome of all pending commands unknown. If one were acknowledged later, it could
    /// be overtaken by a command on the next connection.
    fn drop(&mut self) {
        self.reader.abort();
        self.pending.take();
    }
}

/// Dispatches replies until the connection closes, or one of them is invalid or too large.
async fn read_replies(mut reader: ReadHalf<Stream>, waiting: &PendingReplies) -> Option<()> {
    let next_waiting = || waiting.borrow_mut().as_mut()?.pop_front();
    let mut buffer = Vec::new();
    let mut reservation = Reservation::default();
    loop {
        while let Some((frame, used)) = decode::decode(&buffer).ok()? {
            buffer.drain(..used);
            next_waiting()?.send(Ok(frame)).ok();
        }

        // The remaining bytes are the start of one reply.
        if let Err(error) = reservation.resize(buffer.len()) {
            next_waiting()?.send(Err(error)).ok();
            return None;
        }
        buffer.reserve(64 << 10);
        reader.read_buf(&mut buffer).await.ok().filter(|count| *count > 0)?;
    }
}

pub(super) fn frame_to_value(frame: OwnedFrame) -> Result<Value, Refusal> {
    match frame {
        OwnedFrame::SimpleString(bytes) | OwnedFrame::BulkString(bytes) => {
            Ok(String::from_utf8_lossy(&bytes).into())
        }
        OwnedFrame::Integer(number) => Ok(number.into()),
        OwnedFrame::Array(frames) => frames.into_iter().map(frame_to_value).collect(),
        OwnedFrame::Null => Ok(Value::Null),
        OwnedFrame::Error(text)
            if DEFINITE_ERRORS.contains(&text.split(' ').next().unwrap_or_default()) =>
        {
            Err(unavailable_error(text))
        }
        OwnedFrame::Error(text) => Err(indeterminate_error(text)),
    }
}

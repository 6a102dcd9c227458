//! One copy of a body, which any number of clients read, even while it arrives.
//!
//! If it turns out too large to keep, the clients that are already reading still get all of it: the
//! chunks become a window that moves with the slowest of them.

use std::collections::{HashMap, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::{Body as HttpBody, Bytes, Frame, SizeHint};
use squall_cluster::lock;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::budget::{CHUNK_OVERHEAD, MemoryBudget};
use crate::body::{Body, BoxError, NextFrame};

/// How long a client that reads nothing may hold back the others in a window.
const LAG_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct SharedBody {
    state: Mutex<State>,
    /// Signals that a reader has left, or has advanced in a window.
    readers_changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    chunks: VecDeque<Bytes>,
    /// The position of the first of `chunks` in the body.
    first: usize,
    /// The memory that `chunks` need.
    bytes: usize,
    length: Option<u64>,
    is_complete: bool,
    has_failed: bool,
    is_window: bool,
    readers: HashMap<u64, Cursor>,
    readers_opened: u64,
}

#[derive(Debug, Default)]
struct Cursor {
    position: usize,
    waker: Option<Waker>,
}

impl State {
    fn wake_readers(&mut self) {
        self.readers.values_mut().filter_map(|cursor| cursor.waker.take()).for_each(Waker::wake);
    }

    fn discard_before(&mut self, position: usize) {
        while self.first < position
            && let Some(chunk) = self.chunks.pop_front()
        {
            self.first += 1;
            self.bytes -= chunk.len() + CHUNK_OVERHEAD;
        }
    }

    /// Returns the positions of the readers that have not been cut off.
    fn reader_positions(&self) -> impl Iterator<Item = usize> {
        self.readers.values().map(|cursor| cursor.position).filter(|at| *at >= self.first)
    }
}

impl SharedBody {
    pub(super) fn new(length: Option<u64>) -> Self {
        let state = Mutex::new(State { length, ..State::default() });
        Self { state, readers_changed: Notify::new() }
    }

    pub(super) fn size_bytes(&self) -> usize {
        lock(&self.state).bytes
    }

    pub(super) fn is_complete(&self) -> bool {
        let state = lock(&self.state);
        state.is_complete && !state.is_window
    }

    /// Returns the body for one more client, unless its beginning is gone or its end never came.
    pub(super) fn open_reader(self: &Arc<Self>) -> Option<Body> {
        let mut state = lock(&self.state);
        if state.is_window || state.has_failed {
            return None;
        }
        state.readers_opened += 1;
        let (id, length) = (state.readers_opened, state.length);
        state.readers.insert(id, Cursor::default());
        Some(Body::from_stream(Reader { content: Arc::clone(self), id, remaining: length }))
    }

    /// Receives the body, and returns true if it is complete, or false if it broke off or lost all
    /// its readers. Calls `on_overflow` if it outgrows `bytes_max` or the budget.
    pub(super) async fn fill_from(
        &self,
        mut source: Body,
        (budget, bytes_max): (&MemoryBudget, usize),
        on_overflow: impl Fn(),
    ) -> bool {
        let (mut received, length) = (0, source.size_hint().exact());
        loop {
            let frame = tokio::select! {
                frame = source.frame() => frame,
                () = self.wait_until_abandoned() => return false,
            };
            let chunk = match frame.map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => Some(budget.copy_charged(&data)),
                Some(Ok(Err(_trailers))) => continue,
                Some(Err(_)) => {
                    let mut state = lock(&self.state);
                    state.has_failed = true;
                    state.wake_readers();
                    return false;
                }
                None => None,
            };
            received += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
            let is_last = chunk.is_none() || length == Some(received);
            let (was_window, bytes) = self.push(chunk, is_last.then_some(received));
            // A known length is within the limit, whatever the overhead of its chunks.
            let fits = bytes <= if length.is_some() { 2 * bytes_max } else { bytes_max };
            if is_last {
                return !was_window;
            } else if was_window || !fits || !budget.has_room() {
                if !was_window {
                    lock(&self.state).is_window = true;
                    on_overflow();
                }
                self.wait_for_capacity(budget, bytes_max).await;
            }
        }
    }

    /// Appends a chunk, and ends the body if its `length` is given. Returns whether this is a
    /// window, and its size.
    fn push(&self, chunk: Option<Bytes>, length: Option<u64>) -> (bool, usize) {
        let mut state = lock(&self.state);
        state.bytes += chunk.as_ref().map_or(0, |chunk| chunk.len() + CHUNK_OVERHEAD);
        state.chunks.extend(chunk);
        (state.is_complete, state.length) = (length.is_some(), length.or(state.length));
        state.wake_readers();
        (state.is_window, state.bytes)
    }

    /// Completes when no reader is left, and admits no further ones.
    async fn wait_until_abandoned(&self) {
        loop {
            {
                let mut state = lock(&self.state);
                if state.reader_positions().next().is_none() {
                    state.has_failed = true;
                    return;
                }
            }
            self.readers_changed.notified().await;
        }
    }

    /// Waits until the window may grow. It reads ahead only for a reader that has caught up.
    async fn wait_for_capacity(&self, budget: &MemoryBudget, bytes_max: usize) {
        loop {
            let (slowest, is_awaited) = {
                let mut state = lock(&self.state);
                let end = state.first + state.chunks.len();
                let slowest = state.reader_positions().min().unwrap_or(end);
                state.discard_before(slowest);
                let is_awaited = state.reader_positions().any(|position| position == end);
                if slowest == end || is_awaited && state.bytes < bytes_max && budget.has_room() {
                    return;
                }
                (slowest, is_awaited)
            };
            if timeout(LAG_TIME_MAX, self.readers_changed.notified()).await.is_err() && is_awaited {
                lock(&self.state).discard_before(slowest + 1);
            }
        }
    }
}

struct Reader {
    content: Arc<SharedBody>,
    id: u64,
    remaining: Option<u64>,
}

impl HttpBody for Reader {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<NextFrame> {
        let Self { content, id, remaining } = self.get_mut();
        let state = &mut *lock(&content.state);
        let cursor = state.readers.entry(*id).or_default();
        let Some(at) = cursor.position.checked_sub(state.first) else {
            return Poll::Ready(Some(Err("the client fell too far behind".into())));
        };
        if let Some(chunk) = state.chunks.get(at) {
            cursor.position += 1;
            *remaining = remaining.map(|bytes| bytes.saturating_sub(chunk.len() as u64));
            if state.is_window {
                content.readers_changed.notify_one();
            }
            Poll::Ready(Some(Ok(Frame::data(chunk.clone()))))
        } else if state.is_complete {
            Poll::Ready(None)
        } else if state.has_failed {
            Poll::Ready(Some(Err("the response is incomplete".into())))
        } else {
            cursor.waker = Some(cx.waker().clone());
            Poll::Pending
        }
    }

    fn size_hint(&self) -> SizeHint {
        self.remaining.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut state = lock(&self.content.state);
        state.readers.remove(&self.id);
        if state.readers.is_empty() {
            state.readers.shrink_to_fit();
        }
        self.content.readers_changed.notify_one();
    }
}

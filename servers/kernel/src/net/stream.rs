//! One end of a pipe or a connection: its buffer, its flow control, and reading and writing.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::messages::Received;
use super::rights::Rights;
use super::socket::Socket;
use crate::abi::{
    EBADF, EBUSY, EINVAL, ENOTCONN, EPERM, EPIPE, MSG_PEEK, MSG_TRUNC, MSG_WAITALL, O_NONBLOCK,
    O_WRONLY, POLLERR, POLLHUP, POLLRDHUP, READABLE, WRITABLE,
};
use crate::calls::{Caller, Outcome, Stop, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::{Buffers, integers};
use crate::readiness::when;
use crate::{Args, Frame, Segment};

/// How many unread bytes a stream holds before its writer waits. They are at least Linux's, so that
/// no program deadlocks only here.
pub(crate) const PIPE_BYTES: u64 = 64 << 10;
const UNIX_BYTES: u64 = 256 << 10;
const TCP_BYTES: u64 = 4 << 20;
/// A write to a pipe is atomic up to this size.
pub(crate) const PIPE_BUF: u64 = 4_096;
/// Linux's limit on the size of an unprivileged user's pipe.
const PIPE_BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    PipeReader,
    PipeWriter,
    Unix,
    /// A Unix socket that keeps the boundaries of messages.
    Packets,
    #[default]
    Tcp,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Idle,
    Connecting,
    Connected,
    /// It was refused or reset.
    Closed,
}

#[derive(Default)]
pub(crate) struct Stream {
    pub(crate) kind: Kind,
    pub(super) state: State,
    pub(crate) end: u64,
    /// Whether the other end is on this machine.
    pub(super) is_local: bool,
    pub(crate) received: VecDeque<u8>,
    /// For [`Kind::Packets`], the length of each message in `received`.
    pub(super) lengths: VecDeque<usize>,
    pub(super) rights: VecDeque<Rights>,
    /// The number of bytes, or for [`Kind::Packets`] of messages, that have been read.
    pub(super) read_position: u64,
    /// The limit on the unread bytes.
    capacity: u64,
    /// The number of bytes that may be sent before the peer reads any.
    pub(super) credit: u64,
    /// The number of bytes that have been read since the peer was last told.
    consumed: u64,
    pub(super) is_read_shut: bool,
    pub(super) is_write_shut: bool,
    /// Whether no `connect` has reported the outcome of the attempt yet.
    pub(super) is_unreported: bool,
    /// Whether the peer has sent [`Segment::Finish`].
    pub(super) has_finished: bool,
    /// Whether closing it resets the connection, as it does before it has been accepted.
    pub(super) must_abort: bool,
}

impl Stream {
    pub(super) fn new(kind: Kind, state: State, end: u64, is_local: bool) -> Self {
        let credit = match kind {
            // squall reads a program's output without delay.
            Kind::PipeWriter if !is_local => u64::MAX / 2,
            Kind::PipeReader | Kind::PipeWriter => PIPE_BYTES,
            Kind::Unix | Kind::Packets => UNIX_BYTES,
            Kind::Tcp => TCP_BYTES,
        };
        let is_unreported = state == State::Connecting;
        Self {
            kind,
            state,
            end,
            is_local,
            credit,
            capacity: credit,
            is_unreported,
            ..Self::default()
        }
    }

    /// Returns how far a transfer of `length` bytes advances the position.
    pub(super) fn positions_for(&self, length: usize) -> u64 {
        if self.kind == Kind::Packets { 1 } else { length as u64 }
    }

    /// Returns the position of the next data to arrive.
    pub(super) fn write_position(&self) -> u64 {
        let unread =
            if self.kind == Kind::Packets { self.lengths.len() } else { self.received.len() };
        self.read_position + unread as u64
    }

    pub(super) fn has_data(&self) -> bool {
        !self.received.is_empty() || !self.lengths.is_empty()
    }

    pub(super) const fn has_room(&self) -> bool {
        self.credit >= PIPE_BUF
    }

    pub(crate) fn readiness(&self) -> u32 {
        let (data, room) = (when(self.has_data(), READABLE), when(self.has_room(), WRITABLE));
        match (self.kind, self.state) {
            (Kind::PipeReader, _) => data | when(self.is_read_shut, POLLHUP),
            (Kind::PipeWriter, _) => room | when(self.is_write_shut, POLLERR),
            (_, State::Idle) => WRITABLE | POLLHUP,
            (_, State::Connecting) => 0,
            _ => {
                data | room
                    | when(self.is_read_shut, READABLE | POLLRDHUP)
                    | when(self.is_write_shut, WRITABLE)
                    | when(self.is_read_shut && self.is_write_shut, POLLHUP)
            }
        }
    }
}

impl Kernel {
    pub(super) fn stream(&mut self, id: FileId) -> Outcome<&mut Stream> {
        match &mut self.file(id).object {
            Object::Stream(stream) => Ok(stream),
            _ => fail(ENOTCONN),
        }
    }

    pub(super) fn create_stream(
        &mut self,
        stream: Stream,
        socket: Option<Socket>,
        flags: u64,
    ) -> FileId {
        let end = stream.end;
        let id = self.create_file(Object::Stream(stream), flags);
        self.file(id).socket = socket;
        self.network.ends.insert(end, id);
        id
    }

    /// Creates one end of a pipe whose other end is squall's.
    pub(crate) fn attach_pipe(&mut self, end: u64, reads: bool) -> FileId {
        let (kind, flags) =
            if reads { (Kind::PipeReader, 0) } else { (Kind::PipeWriter, O_WRONLY) };
        self.create_stream(Stream::new(kind, State::Connected, end, false), None, flags)
    }

    /// Sends a segment from the end `from` to its peer.
    pub(super) fn transmit(&mut self, (from, is_local): (u64, bool), segment: Segment) {
        let end = from ^ 1;
        if !is_local {
            self.effects.add_segment(end, &segment);
        }
        match (self.outbox.last_mut(), segment) {
            (_, segment) if is_local => self.deliver((end, true), segment),
            (
                Some(Frame::Segment { end: last, segment: Segment::Data { bytes } }),
                Segment::Data { bytes: new },
            ) if *last == end => bytes.extend(new),
            (_, segment) => self.outbox.push(Frame::Segment { end, segment }),
        }
    }

    pub(crate) fn send_bytes(&mut self, id: FileId, mut bytes: Vec<u8>) {
        let Ok(stream) = self.stream(id) else { return };
        if !bytes.is_empty() || stream.kind == Kind::Packets {
            stream.credit = stream.credit.saturating_sub(bytes.len() as u64);
            let route = (stream.end, stream.is_local);
            let is_remote = stream.kind == Kind::Tcp && !stream.is_local;
            if stream.kind == Kind::Tcp {
                self.note_socket_use(id, route.0, false);
            }
            if is_remote && let Some(count) = self.variations.draw_split(bytes.len()) {
                self.transmit(route, Segment::Data { bytes: bytes.drain(..count).collect() });
                self.transmit(route, Segment::Gap);
            }
            self.transmit(route, Segment::Data { bytes });
        }
    }

    /// Removes bytes that have been read, and lets the peer send more.
    fn consume(&mut self, id: FileId, count: usize) -> Outcome<()> {
        let stream = self.stream(id)?;
        let count = stream.lengths.pop_front().unwrap_or(count);
        stream.received.drain(..count);
        stream.read_position += stream.positions_for(count);
        stream.consumed += count as u64;
        let is_due =
            stream.is_local || stream.kind == Kind::Tcp && stream.consumed >= TCP_BYTES / 2;
        if is_due && stream.state == State::Connected {
            let (route, bytes) =
                ((stream.end, stream.is_local), core::mem::take(&mut stream.consumed));
            self.transmit(route, Segment::Window { bytes });
        }
        Ok(())
    }
}

impl Caller<'_> {
    pub(crate) fn pipe2(&mut self, [out, flags, ..]: Args) -> Outcome {
        let end = self.kernel.new_end();
        let files = [(Kind::PipeReader, 0), (Kind::PipeWriter, O_WRONLY)].map(|(kind, mode)| {
            let stream = Stream::new(kind, State::Connected, end + mode, true);
            self.kernel.create_stream(stream, None, mode | flags & O_NONBLOCK)
        });
        self.install_pair(files, flags, out)
    }

    /// Returns the capacity of a pipe, after changing it if a size is given.
    pub(crate) fn resize_pipe(&mut self, id: FileId, size: Option<u32>) -> Outcome {
        let (end, old) = match &self.kernel.file(id).object {
            Object::Stream(it)
                if matches!(it.kind, Kind::PipeReader | Kind::PipeWriter) && it.is_local =>
            {
                (it.end, it.capacity)
            }
            Object::Stream(Stream { kind: Kind::PipeReader | Kind::PipeWriter, .. })
            | Object::Fifo(_) => {
                return require(u64::from(size.unwrap_or(0)) <= PIPE_BYTES, EPERM)
                    .map(|()| PIPE_BYTES);
            }
            _ => return fail(EBADF),
        };
        let Some(new) = size.map(|size| u64::from(size).next_power_of_two().max(PIPE_BUF)) else {
            return Ok(old);
        };
        require(new <= PIPE_BYTES_MAX, EPERM)?;
        // The writer's end comes first, because its credit shows whether the unread bytes fit.
        for end in [end | 1, end & !1] {
            let Some(&file) = self.kernel.network.ends.get(&end) else { continue };
            let stream = self.kernel.stream(file)?;
            stream.credit = (stream.credit + new).checked_sub(old).ok_or(EBUSY)?;
            stream.capacity = new;
            self.kernel.notify(file, WRITABLE);
        }
        Ok(new)
    }

    pub(super) fn install_pair(&mut self, [a, b]: [FileId; 2], flags: u64, out: u64) -> Outcome {
        if let Err(error) = self.free_descriptor(0).and_then(|fd| self.free_descriptor(fd + 1)) {
            self.kernel.destroy(a);
            self.kernel.destroy(b);
            return Err(error);
        }
        let fds = [self.install(a, flags)?, self.install(b, flags)?];
        self.store(out, &integers(&fds.map(|fd| fd as u32)))
    }

    /// Returns what a transfer has achieved so far, if it cannot go on and that is anything.
    pub(crate) fn settle(&mut self, outcome: Outcome) -> Outcome {
        let thread = self.thread();
        let waits = outcome == Err(Stop::Block) && !thread.signals.has_deliverable();
        if thread.attempt.progress > 0 && !waits { Ok(thread.attempt.progress) } else { outcome }
    }

    pub(crate) fn read_stream(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: u64,
    ) -> Outcome<Received> {
        let (done, wanted) = (self.thread().attempt.progress, buffers.len());
        let stream = self.kernel.stream(id)?;
        let (kind, state, is_shut) = (stream.kind, stream.state, stream.is_read_shut);
        let end = stream.end;
        if stream.has_data() {
            let available = stream.lengths.front().copied().unwrap_or(stream.received.len());
            let mut count = available.min((wanted - done) as usize);
            let files = self.kernel.take_rights(id, &mut count, flags)?;
            let bytes = self.kernel.stream(id)?.received.make_contiguous()[..count].to_vec();
            self.scatter(buffers, done, &bytes).inspect_err(|_| self.kernel.release_all(&files))?;
            if flags & MSG_PEEK == 0 {
                if kind == Kind::Tcp {
                    self.kernel.note_socket_use(id, end, true);
                }
                self.kernel.consume(id, count)?;
            }
            self.thread().attempt.progress += count as u64;
            let wants_all =
                flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL && kind != Kind::Packets;
            if !wants_all || is_shut || done + count as u64 == wanted || !files.is_empty() {
                let is_truncated = kind == Kind::Packets && count < available;
                let count = if is_truncated && flags & MSG_TRUNC != 0 { available } else { count };
                return Ok(Received {
                    files,
                    is_truncated,
                    ..Received::from_count(done + count as u64)
                });
            }
        }
        // A reset that follows the end of the data is an error only for writes.
        let socket = self.kernel.file(id).socket.as_mut().filter(|it| it.error != EPIPE);
        let outcome = match socket.filter(|_| done == 0).map_or(Ok(()), Socket::take_error) {
            Err(error) => Err(error),
            Ok(()) if is_shut => Ok(0),
            Ok(()) if state == State::Idle => {
                fail(if kind == Kind::Tcp { ENOTCONN } else { EINVAL })
            }
            Ok(()) => self.wait_for_file(id, READABLE, flags),
        };
        self.settle(outcome).map(Received::from_count)
    }

    /// Waits until `needed` bytes can be written, and returns how many can.
    pub(crate) fn wait_for_room(&mut self, id: FileId, needed: u64, flags: u64) -> Outcome {
        let stream = self.kernel.stream(id)?;
        let (kind, state, credit) = (stream.kind, stream.state, stream.credit);
        let is_broken = stream.is_write_shut || state == State::Idle;
        let socket = self.kernel.file(id).socket.as_mut().filter(|_| kind == Kind::Tcp);
        match socket.map_or(Ok(()), Socket::take_error) {
            Err(Stop::Error(error)) => self.fail_write(error, flags),
            _ if state == State::Idle && kind != Kind::Tcp => fail(ENOTCONN),
            _ if is_broken => self.fail_write(EPIPE, flags),
            _ if state == State::Connecting || credit < needed => {
                self.wait_for_file(id, WRITABLE, flags)
            }
            _ => Ok(credit),
        }
    }

    pub(crate) fn write_stream(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: u64,
        files: &[FileId],
    ) -> Outcome {
        let (length, kind) = (buffers.len(), self.kernel.stream(id)?.kind);
        if length == 0 && kind == Kind::PipeWriter {
            return Ok(0);
        }
        let needed = if length <= PIPE_BUF { length } else { 1 };
        let may_be_short = kind == Kind::Tcp && !self.kernel.file(id).is_blocking();
        let accepted = may_be_short.then(|| self.kernel.variations.draw_short_write(length));
        let accepted = accepted.flatten().unwrap_or(length);
        loop {
            let done = self.thread().attempt.progress;
            let room = match self.wait_for_room(id, needed, flags) {
                Ok(room) if kind != Kind::Packets => room.min(accepted.saturating_sub(done)),
                Ok(_) => length,
                stopped => return self.settle(stopped),
            };
            let bytes = self.gather(buffers, done, room)?;
            self.thread().attempt.progress += bytes.len() as u64;
            if done == 0 && !files.is_empty() {
                self.kernel.attach_rights(id, files, bytes.len())?;
            }
            self.kernel.send_bytes(id, bytes);
            let done = self.thread().attempt.progress;
            if done >= accepted {
                self.kernel.socket_use.is_whole_write = done == length;
                // After a short write, an edge-triggered program waits for this event.
                if done < length {
                    self.kernel.notify(id, WRITABLE);
                }
                return Ok(done);
            }
        }
    }
}

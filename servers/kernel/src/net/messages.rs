//! `send` and `recv` and their relatives.

use alloc::vec::Vec;

use super::socket::Address;
use crate::Args;
use crate::abi::{
    AF_UNIX, EAGAIN, ENOTCONN, EOPNOTSUPP, EPIPE, MSG_DONTWAIT, MSG_ERRQUEUE, MSG_OOB, MSG_TRUNC,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::memory::{Buffers, integers, words};
use crate::readiness::when;

const MSG_CTRUNC: u32 = 8;
const MSG_WAITFORONE: u64 = 0x10000;
const MSG_FASTOPEN: u64 = 0x2000_0000;
/// The size of `struct mmsghdr`, and the offsets of its fields that a call updates.
const HEADER_BYTES: u64 = 64;
const NAME_LENGTH: u64 = 8;
const CONTROL_LENGTH: u64 = 40;
const FLAGS: u64 = 48;
const MESSAGE_LENGTH: u64 = 56;

pub(crate) struct Received {
    pub(crate) count: u64,
    pub(super) src: Address,
    pub(super) is_truncated: bool,
    /// The files that came with the data. The receiver must release them.
    pub(crate) files: Vec<FileId>,
}

impl Received {
    pub(super) const fn from_count(count: u64) -> Self {
        Self { count, src: Address::Unspecified, is_truncated: false, files: Vec::new() }
    }
}

impl Caller<'_> {
    fn send(
        &mut self,
        fd: u64,
        buffers: &Buffers,
        flags: u64,
        to: [u64; 2],
        files: &[FileId],
    ) -> Outcome {
        let (id, to) = (self.lookup_socket(fd)?, Some(to).filter(|[address, _]| *address != 0));
        if flags & MSG_OOB != 0 {
            return unsupported("sent urgent data");
        }
        require(flags & MSG_FASTOPEN == 0, EOPNOTSUPP)?;
        let is_unix = self.kernel.socket(id).family == AF_UNIX;
        match &self.kernel.file(id).object {
            Object::Datagrams(_) if !files.is_empty() => {
                unsupported("passed descriptors to a named datagram socket")
            }
            Object::Datagrams(_) if is_unix => self.write_unix_datagram(id, buffers, flags, to),
            Object::Datagrams(_) => self.write_datagram(id, buffers, to),
            Object::Stream(_) => self.write_stream(id, buffers, flags, files),
            _ => self.fail_write(EPIPE, flags),
        }
    }

    fn receive(&mut self, fd: u64, buffers: &Buffers, flags: u64) -> Outcome<Received> {
        let id = self.lookup_socket(fd)?;
        require(flags & (MSG_OOB | MSG_ERRQUEUE) == 0, EAGAIN)?;
        match self.kernel.file(id).object {
            Object::Datagrams(_) => self.read_datagram(id, buffers, flags),
            Object::Stream(_) => self.read_stream(id, buffers, flags),
            _ => fail(ENOTCONN),
        }
    }

    pub(crate) fn sendto(&mut self, [fd, start, count, flags, address, length]: Args) -> Outcome {
        self.send(fd, &Buffers::one(start, count), flags, [address, length], &[])
    }

    pub(crate) fn recvfrom(&mut self, [fd, start, count, flags, address, length]: Args) -> Outcome {
        let Received { count, src, files, .. } =
            self.receive(fd, &Buffers::one(start, count), flags)?;
        self.kernel.release_all(&files);
        self.store_address(fd, &src, address, length).map(|_| count)
    }

    pub(crate) fn sendmsg(&mut self, [fd, header, flags, ..]: Args) -> Outcome {
        let [address, length, vector, count, control, control_length] = self.load_words(header)?;
        let id = self.lookup_socket(fd)?;
        let is_unix = self.kernel.socket(id).family == AF_UNIX;
        let files = self.load_rights(control, control_length, is_unix)?;
        let buffers = self.load_buffers(vector, count)?;
        self.send(fd, &buffers, flags, [address, length], &files)
    }

    pub(crate) fn recvmsg(&mut self, [fd, header, flags, ..]: Args) -> Outcome {
        let [address, _, vector, count, control, room] = self.load_words(header)?;
        let buffers = self.load_buffers(vector, count)?;
        let Received { count, src, is_truncated, files } = self.receive(fd, &buffers, flags)?;
        let stored = self.store_rights(&files, [control, room], flags);
        self.kernel.release_all(&files);
        let (control_length, has_lost_files) = stored?;
        self.store_address(fd, &src, address, header + NAME_LENGTH)?;
        self.store(header + CONTROL_LENGTH, &words(&[control_length]))?;
        let flags = when(is_truncated, MSG_TRUNC as u32) | when(has_lost_files, MSG_CTRUNC);
        self.store(header + FLAGS, &integers(&[flags])).map(|_| count)
    }

    pub(crate) fn sendmmsg(&mut self, args: Args) -> Outcome {
        self.for_each_message(args, Self::sendmsg)
    }

    pub(crate) fn recvmmsg(&mut self, args: Args) -> Outcome {
        self.for_each_message(args, Self::recvmsg)
    }

    /// Only the first message may wait.
    fn for_each_message(
        &mut self,
        [fd, headers, count, flags, ..]: Args,
        transfer: fn(&mut Self, Args) -> Outcome,
    ) -> Outcome {
        for index in 0..u64::from(count as u32) {
            let header = headers + index * HEADER_BYTES;
            let flags = flags & !MSG_WAITFORONE | if index == 0 { 0 } else { MSG_DONTWAIT };
            match transfer(self, [fd, header, flags, 0, 0, 0]) {
                Ok(length) => self.store(header + MESSAGE_LENGTH, &integers(&[length as u32]))?,
                Err(_) if index > 0 => return Ok(index),
                stopped => return stopped,
            };
            self.thread().attempt.progress = 0;
        }
        Ok((count as u32).into())
    }
}

//! `send` and `recv` and their relatives.

use super::socket::Address;
use super::stream::State;
use crate::Args;
use crate::abi::{
    EAGAIN, ECONNREFUSED, ENOTCONN, EOPNOTSUPP, EPIPE, MSG_DONTWAIT, MSG_ERRQUEUE, MSG_OOB,
    MSG_TRUNC, SOCK_DGRAM,
};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::Object;
use crate::memory::{Buffers, integers, words};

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
}

impl Caller<'_> {
    fn send(&mut self, fd: u64, buffers: &Buffers, flags: u64, to: [u64; 2]) -> Outcome {
        let (id, to) = (self.lookup_socket(fd)?, Some(to).filter(|[address, _]| *address != 0));
        if flags & MSG_OOB != 0 {
            return unsupported("sent urgent data");
        }
        require(flags & MSG_FASTOPEN == 0, EOPNOTSUPP)?;
        let is_datagram = self.kernel.socket(id).kind == SOCK_DGRAM;
        match &self.kernel.file(id).object {
            Object::Datagrams(_) => self.write_datagram(id, buffers, to),
            // No daemon such as syslog runs on the machine.
            Object::Stream(it) if is_datagram && it.state == State::Idle => fail(ECONNREFUSED),
            Object::Stream(_) => self.write_stream(id, buffers, flags),
            _ => self.fail_write(EPIPE, flags),
        }
    }

    fn receive(&mut self, fd: u64, buffers: &Buffers, flags: u64) -> Outcome<Received> {
        let id = self.lookup_socket(fd)?;
        require(flags & (MSG_OOB | MSG_ERRQUEUE) == 0, EAGAIN)?;
        match self.kernel.file(id).object {
            Object::Datagrams(_) => self.read_datagram(id, buffers, flags),
            Object::Stream(_) => {
                let count = self.read_stream(id, buffers, flags)?;
                Ok(Received { count, src: Address::Unspecified, is_truncated: false })
            }
            _ => fail(ENOTCONN),
        }
    }

    pub(crate) fn sendto(&mut self, [fd, start, count, flags, address, length]: Args) -> Outcome {
        self.send(fd, &Buffers::one(start, count), flags, [address, length])
    }

    pub(crate) fn recvfrom(&mut self, [fd, start, count, flags, address, length]: Args) -> Outcome {
        let Received { count, src, .. } = self.receive(fd, &Buffers::one(start, count), flags)?;
        self.store_address(&src, address, length).map(|_| count)
    }

    pub(crate) fn sendmsg(&mut self, [fd, header, flags, ..]: Args) -> Outcome {
        let [address, length, vector, count, _, control_length] = self.load_words(header)?;
        if control_length != 0 {
            return unsupported("sent ancillary data, such as a descriptor, over a socket");
        }
        let buffers = self.load_buffers(vector, count)?;
        self.send(fd, &buffers, flags, [address, length])
    }

    pub(crate) fn recvmsg(&mut self, [fd, header, flags, ..]: Args) -> Outcome {
        let [address, _, vector, count] = self.load_words(header)?;
        let buffers = self.load_buffers(vector, count)?;
        let Received { count, src, is_truncated } = self.receive(fd, &buffers, flags)?;
        self.store_address(&src, address, header + NAME_LENGTH)?;
        self.store(header + CONTROL_LENGTH, &words(&[0]))?;
        let flags = if is_truncated { MSG_TRUNC as u32 } else { 0 };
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

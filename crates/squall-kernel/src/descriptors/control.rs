//! `fcntl` and `ioctl`.

use alloc::format;

use super::{DESCRIPTORS_MAX, Object};
use crate::abi::{EINVAL, ENOTTY, O_APPEND, O_CLOEXEC, O_NONBLOCK};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::memory::integers;
use crate::net::stream::PIPE_BYTES;
use crate::{Args, Call};

const F_DUPFD: u32 = 0;
const F_GETFD: u32 = 1;
const F_SETFD: u32 = 2;
const F_GETFL: u32 = 3;
const F_SETFL: u32 = 4;
const F_DUPFD_CLOEXEC: u32 = 1_030;
const F_SETPIPE_SZ: u32 = 1_031;
const F_GETPIPE_SZ: u32 = 1_032;
/// The commands that test or take a lock without waiting, and those that handle seals.
const FORWARDED: [u32; 6] = [5, 6, 36, 37, 1_033, 1_034];
/// The commands that wait for a lock. Each is one more than the one that does not wait.
const WAITING_LOCKS: [u32; 2] = [7, 38];
const O_ASYNC: u64 = 0o20000;

const TIOCOUTQ: u32 = 0x5411;
const FIONREAD: u32 = 0x541b;
const FIONBIO: u32 = 0x5421;
const FIONCLEX: u32 = 0x5450;
const FIOCLEX: u32 = 0x5451;
/// The high byte of the requests for sockets and network interfaces.
const SOCKET_REQUESTS: u32 = 0x89;

impl Caller<'_> {
    pub(crate) fn fcntl(&mut self, [fd, command, argument, ..]: Args) -> Outcome {
        let id = self.lookup(fd)?;
        let real = self.real_fd(fd).ok();
        match (command as u32, real) {
            (command @ (F_DUPFD | F_DUPFD_CLOEXEC), _) => {
                require((argument as u32) < DESCRIPTORS_MAX, EINVAL)?;
                let flags = if command == F_DUPFD { 0 } else { O_CLOEXEC };
                self.install_from(argument as u32, id, flags)
            }
            (F_GETFD, _) => Ok(self.process().descriptors[&(fd as u32)].closes_on_exec.into()),
            (F_SETFD, _) => Ok(self.set_closes_on_exec(fd, argument & 1 != 0)),
            (F_GETFL | F_SETFL, Some(real)) => self.forward(Call::Fcntl, [real, command, argument]),
            (F_GETFL, _) => Ok(self.kernel.file(id).flags),
            (F_SETFL, _) if argument & O_ASYNC != 0 => unsupported("asked for SIGIO"),
            (F_SETFL, _) => Ok(self.set_flags(id, O_NONBLOCK | O_APPEND, argument)),
            (F_SETPIPE_SZ | F_GETPIPE_SZ, None) => Ok(PIPE_BYTES),
            (known, Some(real)) if FORWARDED.contains(&known) => {
                self.forward(Call::Fcntl, [real, command, argument])
            }
            (known, Some(real)) if WAITING_LOCKS.contains(&known) => {
                self.wait_for_lock(Call::Fcntl, [real, command - 1, argument])
            }
            (known, None) if FORWARDED.contains(&known) || WAITING_LOCKS.contains(&known) => Ok(0),
            (other, _) => unsupported(format!("used fcntl command {other}")),
        }
    }

    pub(crate) fn ioctl(&mut self, [fd, request, argument, ..]: Args) -> Outcome {
        let id = self.lookup(fd)?;
        let real = self.real_fd(fd).ok();
        match (request as u32, real) {
            (request @ (FIOCLEX | FIONCLEX), _) => {
                Ok(self.set_closes_on_exec(fd, request == FIOCLEX))
            }
            (FIONREAD | FIONBIO, Some(real)) => {
                self.forward(Call::Ioctl, [real, request, argument])
            }
            (FIONBIO, _) => {
                let flags = if self.load_u32(argument)? == 0 { 0 } else { O_NONBLOCK };
                Ok(self.set_flags(id, O_NONBLOCK, flags))
            }
            (FIONREAD, _) => {
                let count = match &self.kernel.file(id).object {
                    Object::Stream(stream) => stream.received.len(),
                    Object::Datagrams(datagrams) => datagrams.next_length(),
                    Object::Listener(_) => return fail(EINVAL),
                    _ => return fail(ENOTTY),
                };
                self.store(argument, &integers(&[count as u32]))
            }
            _ if self.kernel.file(id).socket.is_none() => fail(ENOTTY),
            (TIOCOUTQ, _) => self.store(argument, &integers(&[0])),
            (request, _) if request >> 8 == SOCKET_REQUESTS => {
                self.describe_interface(request, argument)
            }
            _ => fail(ENOTTY),
        }
    }

    fn set_closes_on_exec(&mut self, fd: u64, closes: bool) -> u64 {
        self.process().descriptors.entry(fd as u32).and_modify(|it| it.closes_on_exec = closes);
        0
    }

    fn set_flags(&mut self, id: u64, mask: u64, flags: u64) -> u64 {
        let file = self.kernel.file(id);
        file.flags = file.flags & !mask | flags & mask;
        0
    }
}

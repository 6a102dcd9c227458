//! `fcntl` and `ioctl`.

use super::Object;
use crate::abi::{EINVAL, ENOTTY, O_APPEND, O_ASYNC, O_CLOEXEC, O_DIRECT, O_NONBLOCK};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::disk::MODELED_FLAGS;
use crate::disk::locks::{LockCommand, LockOwner};
use crate::memory::integers;
use crate::{Args, Call};

const F_DUPFD: u32 = 0;
const F_GETFD: u32 = 1;
const F_SETFD: u32 = 2;
const F_GETFL: u32 = 3;
const F_SETFL: u32 = 4;
const F_DUPFD_CLOEXEC: u32 = 1_030;
const F_SETPIPE_SZ: u32 = 1_031;
const F_GETPIPE_SZ: u32 = 1_032;
const F_GETLK: u32 = 5;
const F_SETLKW: u32 = 7;
const F_SETOWN: u32 = 8;
const F_GETOWN: u32 = 9;
const F_SETSIG: u32 = 10;
const F_SETOWN_EX: u32 = 15;
const F_GETOWN_EX: u32 = 16;
const F_OFD_GETLK: u32 = 36;
const F_OFD_SETLKW: u32 = 38;
const F_SETLEASE: u32 = 1_024;
const F_NOTIFY: u32 = 1_026;
const F_ADD_SEALS: u32 = 1_033;
const F_GET_SEALS: u32 = 1_034;
const F_OWNER_PID: u32 = 1;
const F_OWNER_PGRP: u32 = 2;
/// The commands for locks, in the order of their numbers.
const LOCK_COMMANDS: [LockCommand; 3] = [LockCommand::Test, LockCommand::Try, LockCommand::Wait];

const TIOCOUTQ: u32 = 0x5411;
const FIONREAD: u32 = 0x541b;
const FIONBIO: u32 = 0x5421;
const FIONCLEX: u32 = 0x5450;
const FIOCLEX: u32 = 0x5451;
const FIOASYNC: u32 = 0x5452;
/// The high byte of the requests for sockets and network interfaces.
const SOCKET_REQUESTS: u32 = 0x89;

impl Caller<'_> {
    pub(crate) fn fcntl(&mut self, [fd, command, argument, ..]: Args) -> Outcome {
        let id = self.lookup(fd)?;
        let real = self.real_fd(fd).ok();
        match (command as u32, real) {
            (command @ (F_DUPFD | F_DUPFD_CLOEXEC), _) => {
                require((argument as u32) < self.process().limits.descriptors(), EINVAL)?;
                let flags = if command == F_DUPFD { 0 } else { O_CLOEXEC };
                self.install_from(argument as u32, id, flags)
            }
            (F_GETFD, _) => Ok(self.process().descriptors[&(fd as u32)].closes_on_exec.into()),
            (F_SETFD, _) => Ok(self.set_closes_on_exec(fd, argument & 1 != 0)),
            (F_GETFL, Some(real)) => {
                let modeled = self.kernel.file(id).flags & MODELED_FLAGS;
                Ok(self.forward(Call::Fcntl, [real, command])? | modeled)
            }
            (F_GETFL, None) => Ok(self.kernel.file(id).flags),
            (F_SETFL, Some(real)) => {
                self.forward(Call::Fcntl, [real, command, argument & !MODELED_FLAGS])?;
                Ok(self.set_flags(id, O_APPEND | O_DIRECT, argument))
            }
            (F_SETFL, None) => Ok(self.set_flags(id, O_NONBLOCK | O_APPEND | O_ASYNC, argument)),
            (F_SETOWN, _) => {
                self.kernel.file(id).owner = argument as i32;
                Ok(0)
            }
            (F_GETOWN, _) => Ok(self.kernel.file(id).owner as u64),
            (F_GETOWN_EX, _) => {
                let owner = self.kernel.file(id).owner;
                let kind = if owner < 0 { F_OWNER_PGRP } else { F_OWNER_PID };
                self.store(argument, &integers(&[kind, owner.unsigned_abs()]))
            }
            (F_GETPIPE_SZ, _) => self.resize_pipe(id, None),
            (F_SETPIPE_SZ, _) => self.resize_pipe(id, Some(argument as u32)),
            (F_ADD_SEALS | F_GET_SEALS, Some(real)) => {
                self.forward(Call::Fcntl, [real, command, argument])
            }
            (command @ F_GETLK..=F_SETLKW, Some(_)) => {
                let command = LOCK_COMMANDS[(command - F_GETLK) as usize];
                self.lock_records(fd, LockOwner::Process(self.pid), command, argument)
            }
            (command @ F_OFD_GETLK..=F_OFD_SETLKW, Some(_)) => {
                let command = LOCK_COMMANDS[(command - F_OFD_GETLK) as usize];
                self.lock_records(fd, LockOwner::File(id), command, argument)
            }
            // Programs lock their output to keep lines together, but each write is atomic here.
            (F_GETLK..=F_SETLKW | F_OFD_GETLK..=F_OFD_SETLKW, None) => Ok(0),
            (F_SETSIG, _) => unsupported("used fcntl with F_SETSIG"),
            (F_SETOWN_EX, _) => unsupported("used fcntl with F_SETOWN_EX"),
            (F_SETLEASE, _) => unsupported("used fcntl with F_SETLEASE"),
            (F_NOTIFY, _) => unsupported("used fcntl with F_NOTIFY"),
            _ => fail(EINVAL),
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
            (request @ (FIONBIO | FIOASYNC), None) => {
                let flag = if request == FIONBIO { O_NONBLOCK } else { O_ASYNC };
                let flags = if self.load_u32(argument)? == 0 { 0 } else { flag };
                Ok(self.set_flags(id, flag, flags))
            }
            (FIONREAD, _) => {
                let count = match &self.kernel.files.open[&id].object {
                    Object::Fifo(end) => self.kernel.fifo_length(end),
                    Object::Inotify(inotify) => {
                        inotify.events.iter().map(|event| event.len()).sum()
                    }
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

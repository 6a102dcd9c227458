//! The real process, as the model sees it.

use alloc::vec::Vec;

use squall_kernel::{Arg, Call, CallEffect, Frame, Host, Program, Stat};

use super::arch::{self, SignalFrame};
use super::state::{Local, Machine};
use super::{address_space, breakpoints, processes, program, system, transport, traps};

const EFAULT: i64 = -14;
const ENOSYS: i64 = -38;

/// The device that holds the files of `memfd_create`.
static MEMORY_DEVICE: Local = Local::new(0);

pub(super) fn find_memory_device() {
    let fd = system::create_memory_file(c"probe") as u64;
    MEMORY_DEVICE.set(stat_of(fd).0.device);
    arch::plain_call(arch::CLOSE, [fd]);
}

/// The model identifies a private file by its inode number alone, which a file in memory could
/// otherwise share with one on disk.
fn distinguish_memory_file(mut stat: Stat) -> Stat {
    stat.inode |= u64::from(stat.device == MEMORY_DEVICE.get()) << 63;
    stat
}

/// Returns a real descriptor's attributes as the model sees them, and its real inode number.
pub(super) fn stat_of(fd: u64) -> (Stat, u64) {
    let stat = arch::decode_stat(&system::stat(fd));
    (distinguish_memory_file(stat), stat.inode)
}

pub(super) struct RealProcess<'a> {
    pub(super) machine: &'a mut Machine,
    /// The registers of the thread that was running.
    pub(super) frame: &'a mut SignalFrame,
}

impl Host for RealProcess<'_> {
    fn read(&mut self, address: u64, buffer: &mut [u8]) -> bool {
        arch::read_memory(address, buffer)
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> bool {
        arch::write_memory(address, bytes)
    }

    fn call(&mut self, call: Call, args: &mut [Arg<'_>]) -> i64 {
        let is_reserved_buffer = matches!(
            args,
            [_, Arg::Value(address), Arg::Value(length), ..]
                if address_space::is_reserved(*address, *length)
        );
        let mut values = [0; 6];
        for (value, arg) in values.iter_mut().zip(args) {
            *value = match arg {
                Arg::Value(value) => *value,
                Arg::In(bytes) => bytes.as_ptr() as u64,
                Arg::Out(buffer) => buffer.as_mut_ptr() as u64,
                _ => 0,
            };
        }
        match call {
            Call::Mmap => address_space::map(values),
            Call::Mremap => address_space::remap(values),
            Call::Munmap | Call::Mprotect if address_space::is_reserved(values[0], values[1]) => {
                address_space::refuse_reserved()
            }
            Call::Read | Call::Pread if is_reserved_buffer => EFAULT,
            _ => match arch::number_of(call) {
                // SAFETY: the model passes its own buffers with their lengths. Other addresses are
                // the program's, which could overwrite the loader without a call.
                Some(number) => unsafe { arch::call(number, values) },
                None => ENOSYS,
            },
        }
    }

    fn decode_stat(&self, bytes: &[u8]) -> Stat {
        distinguish_memory_file(arch::decode_stat(bytes))
    }

    fn encode_stat(&self, stat: &Stat) -> Vec<u8> {
        arch::encode_stat(stat)
    }

    fn epoll_event_bytes(&self) -> usize {
        arch::EPOLL_EVENT_BYTES
    }

    fn architecture(&self) -> &'static str {
        arch::NAME
    }

    fn copy_context(&mut self, stack: Option<u64>, tls: Option<u64>) -> Vec<u8> {
        self.frame.copy_context(stack, tls)
    }

    fn load(&mut self, program: &Program) -> Result<Vec<u8>, &'static str> {
        let (entry, stack) = program::load(program, self.machine)?;
        traps::forget_running_thread();
        Ok(self.frame.first_context(entry, stack))
    }

    fn dynamic_linker(&mut self, fd: u64) -> Option<Vec<u8>> {
        program::dynamic_linker(fd)
    }

    fn credentials(&self) -> [u32; 2] {
        arch::credentials()
    }

    fn set_breakpoints(&mut self, allowed: Option<&[u64]>) {
        breakpoints::set_all(allowed);
    }

    fn restore_breakpoint(&mut self, address: u64) {
        arch::atomics::set_breakpoint(address);
    }

    fn pointers(&mut self, thread: u32, context: &[u8]) -> [u64; 4] {
        let saved = (!traps::is_running(thread) && !context.is_empty()).then_some(context);
        let own @ [instruction, stack, ..] = self.frame.pointers(saved);
        let is_reading_clock = address_space::LOADER.contains(&instruction);
        arch::clock_caller(stack).filter(|_| is_reading_clock).unwrap_or(own)
    }

    fn await_inspection(&mut self, thread: u32, context: &[u8], mut effect: CallEffect) {
        // On both architectures, a context begins with the thread pointer.
        let running = traps::is_running(thread).then(|| self.frame.copy_context(None, None));
        let start = running.as_deref().unwrap_or(context).first_chunk();
        effect.thread_pointer = start.copied().map_or(0, u64::from_le_bytes);
        effect.real_process = arch::plain_call(arch::GETPID, []) as u32;
        transport::interrupt_turn(Frame::Effect { effect });
    }

    fn memory_map(&mut self) -> Vec<u8> {
        breakpoints::memory_map()
    }

    fn reap(&mut self, process: u32) {
        processes::reap(self.machine, process);
    }
}

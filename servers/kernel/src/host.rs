//! What the model needs from the process in which it runs.

use alloc::vec::Vec;

use crate::disk::InodeKey;
use crate::{Call, CallEffect};

/// The real process of the thread that is making a call.
pub trait Host {
    /// Copies from the program's memory. Returns `false` if a part of it is not readable.
    fn read(&mut self, address: u64, buffer: &mut [u8]) -> bool;

    /// Copies to the program's memory. Returns `false` if a part of it is not writable.
    fn write(&mut self, address: u64, bytes: &[u8]) -> bool;

    /// Makes a real system call, and returns its result or a negated error number. `Fstat` and
    /// `Statat` fill their buffer as [`Host::decode_stat`] expects.
    fn call(&mut self, call: Call, args: &mut [Arg<'_>]) -> i64;

    /// Decodes the architecture's `struct stat`.
    fn decode_stat(&self, bytes: &[u8]) -> Stat;

    /// Encodes the architecture's `struct stat`.
    fn encode_stat(&self, stat: &Stat) -> Vec<u8>;

    /// Returns the size of `struct epoll_event`, whose last eight bytes are its data.
    fn epoll_event_bytes(&self) -> usize;

    /// Returns the architecture's name in `uname`.
    fn architecture(&self) -> &'static str;

    /// Returns the calling thread's context, with another stack or thread pointer if one is given.
    fn copy_context(&mut self, stack: Option<u64>, tls: Option<u64>) -> Vec<u8>;

    /// Replaces the process's memory with a program, and returns the context of its thread.
    ///
    /// # Errors
    /// Describes why the program cannot be loaded.
    fn load(&mut self, program: &Program) -> Result<Vec<u8>, &'static str>;

    /// Returns the path of the dynamic linker that the ELF file with a real descriptor asks for.
    fn dynamic_linker(&mut self, _fd: u64) -> Option<Vec<u8>> {
        None
    }

    /// Kills a process and waits until it is gone. Called only in the [`INIT`](crate::INIT)
    /// process.
    fn reap(&mut self, process: u32);

    /// Returns the user and the group that programs see as their own.
    fn credentials(&self) -> [u32; 2] {
        [0; 2]
    }

    /// Sets breakpoints at the atomic instructions that have none, or only at the `allowed` ones.
    fn set_breakpoints(&mut self, _allowed: Option<&[u64]>) {}

    /// Sets a breakpoint again, if the atomic instruction is still at that address.
    fn restore_breakpoint(&mut self, _address: u64) {}

    /// Returns the instruction, stack and frame pointers, and the link register, of a thread with
    /// this saved context.
    fn pointers(&mut self, _thread: u32, _context: &[u8]) -> [u64; 4] {
        [0; 4]
    }

    /// Adds the real process and the thread pointer to an effect, sends it to squall, and waits
    /// until squall has read the process's memory.
    fn await_inspection(&mut self, _thread: u32, _context: &[u8], _effect: CallEffect) {}

    /// Returns the text of the real `/proc/self/maps`.
    fn memory_map(&mut self) -> Vec<u8> {
        Vec::new()
    }
}

/// An argument of a real system call.
#[derive(Debug)]
#[non_exhaustive]
pub enum Arg<'a> {
    /// A number, or an address in the program's memory.
    Value(u64),
    /// Bytes that the call reads.
    In(&'a [u8]),
    /// A buffer that the call fills.
    Out(&'a mut [u8]),
}

/// The attributes of a file.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Stat {
    /// The device that holds the file.
    pub device: u64,
    /// The inode number.
    pub inode: u64,
    /// The number of hard links.
    pub links: u64,
    /// The type and the permissions.
    pub mode: u32,
    /// The owner's user and group.
    pub owner: [u32; 2],
    /// The device that the file stands for.
    pub represented_device: u64,
    /// The length in bytes.
    pub size: u64,
    /// The time of the last change, in ns since 1970.
    pub modified: u64,
    /// The time of the last access, if a program has set it. Reading a file does not.
    pub accessed: Option<u64>,
    /// The bytes that a real file occupies. Programs do not see them.
    pub allocated: u64,
    /// Whether the owner comes from the model, so that programs see it unchanged.
    pub has_modeled_owner: bool,
    /// The time of the last change to the attributes, if that came after the last modification.
    pub changed: Option<u64>,
}

impl Stat {
    pub(crate) const fn key(&self) -> InodeKey {
        [self.device, self.inode]
    }
}

/// An executable file, and what its first stack holds.
#[derive(Debug)]
#[non_exhaustive]
pub struct Program {
    /// A real descriptor of the ELF file.
    pub fd: u64,
    /// Its path.
    pub path: Vec<u8>,
    /// The arguments, starting with the program's name.
    pub args: Vec<Vec<u8>>,
    /// The environment.
    pub env: Vec<Vec<u8>>,
    /// The bytes behind `AT_RANDOM`.
    pub random: [u8; 16],
    /// The random bits that move its stack, heap and mappings. With 0, none of them moves.
    pub layout: u64,
    /// A real descriptor of the file that [`Host::dynamic_linker`] has named.
    pub linker_fd: Option<u64>,
}

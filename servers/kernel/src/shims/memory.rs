//! A stand-in for a program's memory, which holds the arguments and the results of one call.

use alloc::vec::Vec;

use crate::abi::ENOSYS;
use crate::{Arg, Call, Host, Program, Stat};

/// The address of the length of `ARGUMENT`.
pub(super) const LENGTH: u64 = 8;
/// The address of a socket address, an option's value or a pair of descriptors.
pub(super) const ARGUMENT: u64 = 16;
/// The size of `ARGUMENT`.
pub(super) const ARGUMENT_BYTES: u32 = 128;
/// The address of the bytes that are sent or received.
pub(super) const DATA: u64 = ARGUMENT + ARGUMENT_BYTES as u64;

pub(super) struct CallMemory<'a> {
    header: [u8; DATA as usize],
    sent: &'a [u8],
    pub(super) received: Vec<u8>,
}

impl<'a> CallMemory<'a> {
    pub(super) fn new(sent: &'a [u8]) -> Self {
        let mut memory = Self { header: [0; DATA as usize], sent, received: Vec::new() };
        memory.write(LENGTH, &ARGUMENT_BYTES.to_le_bytes());
        memory
    }

    /// Returns as much of `ARGUMENT` as `LENGTH` gives.
    pub(super) fn argument(&self) -> &[u8] {
        let length = usize::from(self.header[LENGTH as usize]).min(ARGUMENT_BYTES as usize);
        &self.header[ARGUMENT as usize..][..length]
    }
}

impl Host for CallMemory<'_> {
    fn read(&mut self, address: u64, buffer: &mut [u8]) -> bool {
        let (area, start) = match address.checked_sub(DATA) {
            Some(offset) => (self.sent, offset as usize),
            None => (&self.header[..], address as usize),
        };
        area.get(start..start + buffer.len()).map(|bytes| buffer.copy_from_slice(bytes)).is_some()
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> bool {
        if let Some(offset) = address.checked_sub(DATA) {
            assert_eq!(offset, self.received.len() as u64, "a buffer is filled in order");
            self.received.extend_from_slice(bytes);
            return true;
        }
        let area = self.header.get_mut(address as usize..address as usize + bytes.len());
        area.map(|area| area.copy_from_slice(bytes)).is_some()
    }

    // Calls on sockets need none of the following.

    fn call(&mut self, _: Call, _: &mut [Arg<'_>]) -> i64 {
        -i64::from(ENOSYS)
    }

    fn decode_stat(&self, _: &[u8]) -> Stat {
        Stat::default()
    }

    fn encode_stat(&self, _: &Stat) -> Vec<u8> {
        Vec::new()
    }

    fn epoll_event_bytes(&self) -> usize {
        0
    }

    fn architecture(&self) -> &'static str {
        ""
    }

    fn copy_context(&mut self, _: Option<u64>, _: Option<u64>) -> Vec<u8> {
        Vec::new()
    }

    fn load(&mut self, _: &Program) -> Result<Vec<u8>, &'static str> {
        Err("has no memory of its own")
    }

    fn reap(&mut self, _: u32) {}
}

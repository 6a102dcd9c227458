//! Access to a program's memory, and to the real kernel.

use alloc::vec;
use alloc::vec::Vec;

use crate::abi::{EFAULT, EINVAL, ENAMETOOLONG, SECOND};
use crate::calls::{Caller, Outcome, fail, require};
use crate::{Arg, Call};

pub(crate) const PAGE_BYTES: u64 = 4_096;
/// Maximum length of a string, which is Linux's for an argument.
const STRING_BYTES_MAX: usize = 128 << 10;
/// Linux's limits on the buffers of one call, and on the bytes that it transfers.
const BUFFERS_MAX: u64 = 1_024;
const TRANSFER_BYTES_MAX: u64 = 0x7fff_f000;

/// The address and the length of each buffer of a call.
pub(crate) struct Buffers(pub(crate) Vec<[u64; 2]>);

impl Buffers {
    pub(crate) fn one(address: u64, length: u64) -> Self {
        Self(vec![[address, length.min(TRANSFER_BYTES_MAX)]])
    }

    pub(crate) fn len(&self) -> u64 {
        self.0.iter().map(|[_, length]| length).sum()
    }

    /// Returns the pieces of a range of the buffers, as if they were one.
    fn pieces(&self, mut skip: u64, mut count: u64) -> impl Iterator<Item = (u64, usize)> {
        self.0.iter().filter_map(move |&[address, length]| {
            let start = skip.min(length);
            let taken = count.min(length - start);
            (skip, count) = (skip - start, count - taken);
            (taken > 0).then_some((address.wrapping_add(start), taken as usize))
        })
    }
}

/// Returns the bytes of a struct of 64-bit fields.
pub(crate) fn words(values: &[u64]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes()).collect()
}

/// Returns the bytes of a struct of 32-bit fields.
pub(crate) fn integers(values: &[u32]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes()).collect()
}

/// Returns the number at the start of `bytes`. Missing bytes count as zero.
pub(crate) fn number(bytes: &[u8]) -> u64 {
    bytes.iter().take(8).rev().fold(0, |value, byte| value << 8 | u64::from(*byte))
}

/// Returns `bytes`, cut or padded with zeros to `length`.
pub(crate) fn padded(bytes: &[u8], length: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes.resize(length, 0);
    bytes
}

pub(crate) fn c_string(text: &[u8]) -> Vec<u8> {
    padded(text, text.len() + 1)
}

impl Caller<'_> {
    pub(crate) fn load_bytes(&mut self, address: u64, length: usize) -> Outcome<Vec<u8>> {
        let mut bytes = vec![0; length];
        require(self.host.read(address, &mut bytes), EFAULT).map(|()| bytes)
    }

    pub(crate) fn load_u32(&mut self, address: u64) -> Outcome<u32> {
        let mut bytes = [0; 4];
        require(self.host.read(address, &mut bytes), EFAULT).map(|()| u32::from_le_bytes(bytes))
    }

    pub(crate) fn load_words<const N: usize>(&mut self, address: u64) -> Outcome<[u64; N]> {
        let mut bytes = [[0; 8]; N];
        require(self.host.read(address, bytes.as_flattened_mut()), EFAULT)?;
        Ok(bytes.map(u64::from_le_bytes))
    }

    pub(crate) fn load_string(&mut self, start: u64) -> Outcome<Vec<u8>> {
        let mut address = start;
        let (mut text, mut buffer) = (Vec::new(), [0; 256]);
        while text.len() < STRING_BYTES_MAX {
            // The next page may not exist.
            let chunk = &mut buffer[..(PAGE_BYTES - address % PAGE_BYTES).min(256) as usize];
            require(self.host.read(address, chunk), EFAULT)?;
            let end = chunk.iter().position(|byte| *byte == 0);
            text.extend_from_slice(&chunk[..end.unwrap_or(chunk.len())]);
            if end.is_some() {
                if self.kernel.config.logs_calls {
                    self.kernel.logged_strings.push((start, text.clone()));
                }
                return Ok(text);
            }
            address += chunk.len() as u64;
        }
        fail(ENAMETOOLONG)
    }

    /// Reads a `timespec` or a `timeval`, whose fraction is in this `unit`, as ns.
    pub(crate) fn load_duration(&mut self, address: u64, unit: u64) -> Outcome<Option<u64>> {
        if address == 0 {
            return Ok(None);
        }
        let [seconds, fraction] = self.load_words(address)?;
        require(seconds.cast_signed() >= 0 && fraction < SECOND / unit, EINVAL)?;
        Ok(Some(seconds.saturating_mul(SECOND).saturating_add(fraction * unit)))
    }

    pub(crate) fn load_buffers(&mut self, address: u64, count: u64) -> Outcome<Buffers> {
        require(count <= BUFFERS_MAX, EINVAL)?;
        let (mut buffers, mut room) = (Vec::new(), TRANSFER_BYTES_MAX);
        for index in 0..count {
            let [start, length] = self.load_words(address.wrapping_add(16 * index))?;
            buffers.push([start, length.min(room)]);
            room -= length.min(room);
        }
        Ok(Buffers(buffers))
    }

    pub(crate) fn store(&mut self, address: u64, bytes: &[u8]) -> Outcome {
        require(self.host.write(address, bytes), EFAULT).map(|()| 0)
    }

    /// Stores a result that the caller may omit by passing a null pointer.
    pub(crate) fn store_optional(&mut self, address: u64, bytes: &[u8]) -> Outcome {
        if address == 0 { Ok(0) } else { self.store(address, bytes) }
    }

    pub(crate) fn store_duration(&mut self, address: u64, ns: u64, unit: u64) -> Outcome {
        self.store_optional(address, &words(&[ns / SECOND, ns % SECOND / unit]))
    }

    /// Reads at most `count` bytes from the buffers, after the first `skip`.
    pub(crate) fn gather(&mut self, from: &Buffers, skip: u64, count: u64) -> Outcome<Vec<u8>> {
        let mut bytes = Vec::new();
        for (address, length) in from.pieces(skip, count) {
            let start = bytes.len();
            bytes.resize(start + length, 0);
            require(self.host.read(address, &mut bytes[start..]), EFAULT)?;
        }
        Ok(bytes)
    }

    /// Fills the buffers after the first `skip` bytes, and returns how many bytes they took.
    pub(crate) fn scatter(&mut self, to: &Buffers, skip: u64, bytes: &[u8]) -> Outcome {
        let mut done = 0;
        for (address, length) in to.pieces(skip, bytes.len() as u64) {
            self.store(address, &bytes[done..done + length])?;
            done += length;
        }
        Ok(done as u64)
    }

    /// Makes a call to the real kernel.
    pub(crate) fn real(&mut self, call: Call, args: &mut [Arg<'_>]) -> Outcome {
        match self.host.call(call, args) {
            error @ -4_095..0 => fail(-error as i32),
            result => Ok(result as u64),
        }
    }

    /// Makes a call to the real kernel with plain numbers.
    pub(crate) fn forward<const N: usize>(&mut self, call: Call, args: [u64; N]) -> Outcome {
        self.real(call, &mut args.map(Arg::Value))
    }
}

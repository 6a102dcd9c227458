//! Encoding of binary bodies and records: fixed-width little-endian integers and length-prefixed
//! byte strings.
//!
//! Decoding never panics: any input yields a value or an error, and nothing is allocated for a
//! length that exceeds the input.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

use crate::WireError;

/// Appends a 4-byte integer.
#[inline]
pub fn put_u32(out: &mut Vec<u8>, n: u32) {
    out.extend_from_slice(&n.to_le_bytes());
}

/// Appends an 8-byte integer.
#[inline]
pub fn put_u64(out: &mut Vec<u8>, n: u64) {
    out.extend_from_slice(&n.to_le_bytes());
}

/// Appends a length-prefixed byte string.
///
/// # Panics
/// Panics if `bytes` is 4 GiB or longer, which exceeds every limit on messages and records.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_u32(out, u32::try_from(bytes.len()).expect("fewer than 4 GiB"));
    out.extend_from_slice(bytes);
}

/// A cursor over the bytes that remain to be read.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'b>(&'b [u8]);

impl<'b> Reader<'b> {
    /// Creates a reader at the start of `bytes`.
    #[must_use]
    pub const fn new(bytes: &'b [u8]) -> Self {
        Self(bytes)
    }

    /// Reads one byte.
    ///
    /// # Errors
    /// Fails if no bytes remain.
    #[inline]
    pub fn u8(&mut self) -> Result<u8, WireError> {
        Ok(self.take_array::<1>()?[0])
    }

    /// Reads a 4-byte integer.
    ///
    /// # Errors
    /// Fails if fewer than 4 bytes remain.
    #[inline]
    pub fn u32(&mut self) -> Result<u32, WireError> {
        self.take_array().map(u32::from_le_bytes)
    }

    /// Reads an 8-byte integer.
    ///
    /// # Errors
    /// Fails if fewer than 8 bytes remain.
    #[inline]
    pub fn u64(&mut self) -> Result<u64, WireError> {
        self.take_array().map(u64::from_le_bytes)
    }

    /// Reads a length-prefixed byte string.
    ///
    /// # Errors
    /// Fails if the input is truncated.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'b [u8], WireError> {
        let length = usize::try_from(self.u32()?).unwrap_or(usize::MAX);
        let (bytes, rest) = self.0.split_at_checked(length).ok_or_else(truncated_error)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// Reads a length-prefixed string.
    ///
    /// # Errors
    /// Fails if the input is truncated or the string is not valid UTF-8.
    pub fn text(&mut self) -> Result<String, WireError> {
        let text = core::str::from_utf8(self.bytes()?);
        text.map(str::to_owned).map_err(|_| WireError::Malformed("no UTF-8".into()))
    }

    /// Returns all remaining bytes.
    #[must_use]
    pub const fn rest(self) -> &'b [u8] {
        self.0
    }

    /// Checks that the whole input has been consumed.
    ///
    /// # Errors
    /// Fails if any bytes remain.
    #[inline]
    pub fn end(self) -> Result<(), WireError> {
        match self.0.len() {
            0 => Ok(()),
            more => Err(WireError::Malformed(alloc::format!("{more} bytes too many"))),
        }
    }

    fn take_array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or_else(truncated_error)?;
        self.0 = rest;
        Ok(*taken)
    }
}

#[cold]
fn truncated_error() -> WireError {
    WireError::Malformed("the bytes end too early".into())
}

//! Binary bodies and records: fixed little-endian numbers, and bytes behind their length.
//!
//! Reading is total: any bytes give a value or an error, and nothing is allocated for a length
//! that the bytes do not have.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

use crate::WireError;

/// Appends a number of 4 bytes.
#[inline]
pub fn put_u32(out: &mut Vec<u8>, n: u32) {
    out.extend_from_slice(&n.to_le_bytes());
}

/// Appends a number of 8 bytes.
#[inline]
pub fn put_u64(out: &mut Vec<u8>, n: u64) {
    out.extend_from_slice(&n.to_le_bytes());
}

/// Appends bytes behind their length.
///
/// # Panics
/// If there are 4 GiB or more, which no bound on a message or a record allows.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_u32(out, u32::try_from(bytes.len()).expect("fewer than 4 GiB"));
    out.extend_from_slice(bytes);
}

/// What is left of the bytes that are being read.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'b>(&'b [u8]);

impl<'b> Reader<'b> {
    /// Reads from the beginning of `bytes`.
    #[must_use]
    pub const fn new(bytes: &'b [u8]) -> Self {
        Self(bytes)
    }

    /// The next byte.
    ///
    /// # Errors
    /// If there is none.
    #[inline]
    pub fn u8(&mut self) -> Result<u8, WireError> {
        Ok(self.take::<1>()?[0])
    }

    /// The next number of 4 bytes.
    ///
    /// # Errors
    /// If there are fewer.
    #[inline]
    pub fn u32(&mut self) -> Result<u32, WireError> {
        self.take().map(u32::from_le_bytes)
    }

    /// The next number of 8 bytes.
    ///
    /// # Errors
    /// If there are fewer.
    #[inline]
    pub fn u64(&mut self) -> Result<u64, WireError> {
        self.take().map(u64::from_le_bytes)
    }

    /// The next bytes, as many as the length before them says.
    ///
    /// # Errors
    /// If there are fewer.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'b [u8], WireError> {
        let length = usize::try_from(self.u32()?).unwrap_or(usize::MAX);
        let (bytes, rest) = self.0.split_at_checked(length).ok_or_else(ends_early)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// The next text, behind its length.
    ///
    /// # Errors
    /// If there are fewer bytes, or they are not UTF-8.
    pub fn text(&mut self) -> Result<String, WireError> {
        let text = core::str::from_utf8(self.bytes()?);
        text.map(str::to_owned).map_err(|_| WireError::Malformed("no UTF-8".into()))
    }

    /// Everything that is left.
    #[must_use]
    pub const fn rest(self) -> &'b [u8] {
        self.0
    }

    /// Says that nothing may be left.
    ///
    /// # Errors
    /// If there is more.
    #[inline]
    pub fn end(self) -> Result<(), WireError> {
        match self.0.len() {
            0 => Ok(()),
            more => Err(WireError::Malformed(alloc::format!("{more} bytes too many"))),
        }
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or_else(ends_early)?;
        self.0 = rest;
        Ok(*taken)
    }
}

#[cold]
fn ends_early() -> WireError {
    WireError::Malformed("the bytes end too early".into())
}

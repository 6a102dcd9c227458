//! Immutable byte strings that let messages be passed on without copying.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Deref;

/// Immutable bytes, either owned or a range of a shared buffer. Cloning a shared range copies only
/// a pointer; cloning owned bytes copies them into a shareable buffer.
pub struct Bytes(Repr);

enum Repr {
    Owned(Vec<u8>),
    Shared { buffer: Arc<[u8]>, start: u32, end: u32 },
}

impl Bytes {
    /// Creates an empty byte string.
    #[must_use]
    pub const fn new() -> Self {
        Self(Repr::Owned(Vec::new()))
    }

    /// Returns the range `start..end`, without copying if the buffer is shared.
    ///
    /// # Panics
    /// Panics if the range is out of bounds.
    #[must_use]
    #[inline]
    pub fn slice(&self, start: usize, end: usize) -> Self {
        assert!(start <= end && end <= self.len(), "range out of bounds");
        match &self.0 {
            Repr::Owned(bytes) => Self::from(&bytes[start..end]),
            Repr::Shared { buffer, start: first, .. } => {
                let at = |n: usize| first + u32::try_from(n).expect("checked against the length");
                let buffer = Arc::clone(buffer);
                Self(Repr::Shared { buffer, start: at(start), end: at(end) })
            }
        }
    }

    /// Returns the buffer, unless it may be shared.
    #[inline]
    pub(crate) fn buffer_mut(&mut self) -> Option<&mut Vec<u8>> {
        match &mut self.0 {
            Repr::Owned(bytes) => Some(bytes),
            Repr::Shared { .. } => None,
        }
    }
}

impl From<Vec<u8>> for Bytes {
    #[inline]
    fn from(bytes: Vec<u8>) -> Self {
        Self(Repr::Owned(bytes))
    }
}

impl From<&[u8]> for Bytes {
    /// # Panics
    /// Panics if `bytes` is 4 GiB or longer, which exceeds every message size limit.
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        let end = u32::try_from(bytes.len()).expect("messages are smaller than 4 GiB");
        Self(Repr::Shared { buffer: Arc::from(bytes), start: 0, end })
    }
}

impl Clone for Bytes {
    #[inline]
    fn clone(&self) -> Self {
        match &self.0 {
            Repr::Owned(bytes) => Self::from(&bytes[..]),
            Repr::Shared { buffer, start, end } => {
                Self(Repr::Shared { buffer: Arc::clone(buffer), start: *start, end: *end })
            }
        }
    }
}

impl Default for Bytes {
    fn default() -> Self {
        Self::new()
    }
}

impl Deref for Bytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Repr::Owned(bytes) => bytes,
            Repr::Shared { buffer, start, end } => &buffer[*start as usize..*end as usize],
        }
    }
}

impl PartialEq for Bytes {
    fn eq(&self, other: &Self) -> bool {
        self[..] == other[..]
    }
}

impl Eq for Bytes {}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match core::str::from_utf8(self) {
            Ok(text) => write!(f, "{text:?}"),
            Err(_) => write!(f, "{:?}", &self[..]),
        }
    }
}

//! The former names of public methods, which released programs still use.

use crate::{Head, Id, LineError};

#[doc(hidden)]
impl LineError {
    #[deprecated = "use `suggested_key`"]
    pub fn nearest(&self) -> Option<&'static str> {
        self.suggested_key()
    }
}

#[doc(hidden)]
impl Id {
    #[deprecated = "use `is_invalid`"]
    pub const fn is_odd(self) -> bool {
        self.is_invalid()
    }
}

#[doc(hidden)]
impl<'a> Head<'a> {
    #[deprecated = "use `parse`"]
    pub fn of(body: &'a [u8]) -> Self {
        Self::parse(body)
    }
}

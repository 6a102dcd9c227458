//! The former names of public methods, which released programs still use.

use squall_node::Instant;

use crate::{Context, Encoding};

#[doc(hidden)]
impl Encoding {
    #[deprecated = "use `detect`"]
    pub fn of(message: &[u8]) -> Self {
        Self::detect(message)
    }
}

#[doc(hidden)]
impl Context {
    #[deprecated = "use `with_deadline`"]
    pub fn until(self, deadline: Instant) -> Self {
        self.with_deadline(deadline)
    }
}

//! The former names of public methods, which released programs still use.

use crate::{HarnessClock, ProcessIo};

#[doc(hidden)]
impl<O: ProcessIo> HarnessClock<O> {
    #[deprecated = "use `with_turn_reports`"]
    pub fn saying_turns(self) -> Self {
        self.with_turn_reports()
    }
}

//! squall sets no breakpoints from outside the process on this architecture.

use alloc::vec::Vec;

use super::super::SignalFrame;

pub(crate) const fn registers(_frame: &mut SignalFrame) -> Option<Vec<u64>> {
    None
}

pub(crate) const fn rewind_if_removed(_frame: &mut SignalFrame) -> bool {
    false
}

//! Many plans are run to find a violation, and to shrink it.

pub mod hunt;
pub(crate) mod minimize;
pub(crate) mod needed_messages;
pub(crate) mod pool;
pub mod servers;
pub(crate) mod sweep;

//! The second layer: the searches for linearizability and transactional isolation.

pub mod consistency;
pub mod isolation;
pub mod linear;
pub(crate) mod ties;

//! The second layer: the searches for linearizability and transactional isolation.

pub mod consistency;
pub(crate) mod dependencies;
pub mod isolation;
pub mod linear;

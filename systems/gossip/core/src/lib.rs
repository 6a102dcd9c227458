//! Group membership and failure detection: SWIM (Das, Gupta and Motivala, 2002) with Lifeguard
//! (Dadgar, Phillips and Currey, 2018).
//!
//! **Internal to squall.**
//!
//! [`Swim`] is one member. It does no I/O and reads no clock. Its host passes it packets, calls
//! [`Swim::tick`] at [`Swim::next_tick`], and carries out its [`Output`]. Packets may be lost,
//! repeated and reordered. The host encodes and authenticates them.
//!
//! ```
//! use squall_node::Instant;
//! use squall_swim::{Config, Identity, Output, Swim};
//!
//! let now = Instant(0);
//! let mut members = ["a", "b"].map(|name| {
//!     Swim::new(Identity::new(name, name).unwrap(), Config::default(), 1, now)
//! });
//! members[1].join("a");
//! members[1].tick(now);
//! for (from, to) in [(1, 0), (0, 1)] {
//!     for output in members[from].take_output() {
//!         if let Output::Send(_, packet) = output {
//!             members[to].receive(packet, now);
//!         }
//!     }
//! }
//! assert!(members.iter().all(|member| member.members().count() == 2));
//! ```
#![no_std]

extern crate alloc;

mod config;
mod gossip;
mod packet;
mod probe;
mod suspicion;
mod swim;
mod sync;
mod table;

pub use self::config::Config;
pub use self::packet::{Body, Claim, Identity, Packet, State};
pub use self::swim::{Output, Swim};

/// Maximum number of members in a view, dead ones included. Claims about further ones are ignored.
pub const MEMBERS_MAX: usize = 10_000;
/// Maximum length of a name or an address, in bytes.
pub const TEXT_BYTES_MAX: usize = 64;

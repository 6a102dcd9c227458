//! Web servers in the process of a member, for programs and browsers.
//!
//! A system writes its routes with `axum`; [`start`] serves them on a thread of its own, which asks
//! the node through `squall_tcp::MemberHandle`. Here is what all of them have in common:
//!
//! - every connection, header and body has a limit in size and time;
//! - errors are JSON: `{"error":"Not found"}`. One that leaves open whether something has happened
//!   says so: `"outcome":"unknown"`;
//! - browsers get in only by pages of the same server, since any page of the web can make them ask
//!   an address of this machine.

mod browsers;

mod error;

mod body;
mod query;
mod warnings;

mod entry;

mod server;

pub use body::{Json, Limits};
pub use browsers::{is_from_us, misdirected, names_us, restrict};
pub use entry::{Entry, Knows, Pages, Tls};
pub use error::Error;
pub use query::Query;
pub use server::{Running, start, start_api, start_tunnel};
pub use warnings::Warnings;

//! HTTP servers that run in a member's process, for programs and browsers.
//!
//! **Internal to squall.**
//!
//! A system defines its routes with `axum`. [`start`] serves them on a dedicated thread, which
//! reaches the node through `squall_tcp::MemberHandle`. All such servers share these properties:
//!
//! - connections, headers and bodies have size and time limits;
//! - errors are JSON, such as `{"error":"Not found"}`, and include `"outcome":"unknown"` if the
//!   request may have taken effect;
//! - cross-origin requests are rejected, since any web page can make a browser contact this
//!   machine.
//!
//! This crate does not depend on any system, member or node; it only maps the text of a refusal to
//! an HTTP status. Limits apply before a request reaches its route. The `Json` extractor turns
//! unknown fields into warnings in the response, so routes need not check for them.

pub mod client;
mod cross_site;

mod error;

mod body;
mod index;
mod query;
mod warnings;

mod access;

mod activity;
mod keep_alive;
mod linger;
mod retirement;
mod server;
mod unread_body;

pub use access::{AccessControl, OriginFilter, PasswordValidator, Tls};
pub use activity::{drain, statistics};
pub use body::{Json, Limits};
pub use cross_site::{add_security_headers, is_allowed_host, is_same_origin, misdirected_response};
pub use error::Error;
pub use index::route_index;
pub use keep_alive::enable_keep_alive;
pub use query::Query;
pub use server::{
    ServerHandle, start, start_api, start_api_with_public, start_monitoring, start_raw,
    start_tunnel,
};
pub use warnings::Warnings;

//! Typed JSON-RPC 2.0 with deadlines, retry budgets and at-most-once calls.
//!
//! **For users** who write RPC services in Rust. Only the `net` module does I/O, and the `squall`
//! binary does not use that module.
//!
//! [`service!`] declares a service, and generates its trait, dispatcher and client stub. The same
//! code runs on sockets ([`net`]) and in the simulator ([`sim`]). The crate's README describes the
//! wire format and the limits.
//!
//! ```
//! use squall_rpc::{Client, Context, Encoding, Error, Server, net, service};
//!
//! service! {
//!     /// Greets people.
//!     pub trait Greeter, stub GreeterClient {
//!         /// Returns a greeting.
//!         idempotent fn greet(name: String) -> String;
//!     }
//! }
//!
//! struct Polite;
//!
//! impl Greeter for Polite {
//!     async fn greet(&self, _: Context, name: String) -> Result<String, Error> {
//!         Ok(format!("Hello, {name}"))
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! let transport = net::Tcp::new(listener.local_addr()?.to_string(), Encoding::Json);
//! tokio::spawn(net::serve_tcp(listener, Server::new(Polite.dispatcher(), net::random_epoch())));
//!
//! let greeter = GreeterClient(Client::new(transport));
//! assert_eq!(greeter.greet(Context::default(), "Ada".into()).await?, "Hello, Ada");
//! # Ok(())
//! # }
//! ```

#[cfg(feature = "net")]
pub mod net;
pub mod sim;

mod client;
mod encoding;
mod error;
mod message;
mod server;
mod service;
mod tokens;

use std::pin::Pin;

pub use serde_json::Value;
pub use squall_node::{Duration, Instant};

pub use self::client::{Client, Policy, RetrySemantics, Transport, TransportError};
pub use self::encoding::Encoding;
pub use self::error::{Error, Outcome};
pub use self::server::Server;
pub use self::service::{Dispatcher, Params, from_value, to_value};

/// A future that can move between threads.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The state that travels along a chain of calls. A handler passes its own to the calls it makes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Context {
    /// The time, on the transport's clock, after which the caller no longer waits.
    pub deadline: Option<Instant>,
}

impl Context {
    /// Returns a context that ends at `deadline`, or at this one's deadline if that is earlier.
    #[must_use]
    pub fn with_deadline(self, deadline: Instant) -> Self {
        Self { deadline: Some(self.deadline.map_or(deadline, |own| own.min(deadline))) }
    }
}

/// Locks a mutex whose data stays consistent even if a holder panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

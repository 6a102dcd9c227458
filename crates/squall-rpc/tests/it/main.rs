//! Tests of `squall-rpc`. The simulator's tests are those of the built-in node `rpc-counter`.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]

mod calls;
mod interop;
mod slow_handlers;
mod sockets;
mod specification;
mod thresholds;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use squall_rpc::{Context, Error, Server, Value, net, service};
use tokio::net::TcpListener;

service! {
    /// The methods in the specification's examples, and a few others.
    trait Demo, stub DemoClient {
        idempotent fn subtract(minuend: i64, subtrahend: i64) -> i64;
        idempotent fn sum(a: i64, b: i64, c: i64) -> i64;
        idempotent fn get_data() -> (String, i64);
        idempotent fn echo(value: Value) -> Value;
        idempotent fn deadline() -> Option<u64>;
        once fn add(delta: i64) -> i64;
    }
}

#[derive(Clone, Default)]
struct Counter(Arc<AtomicI64>);

impl Demo for Counter {
    async fn subtract(&self, _: Context, minuend: i64, subtrahend: i64) -> Result<i64, Error> {
        Ok(minuend.checked_sub(subtrahend).expect("no overflow"))
    }

    async fn sum(&self, _: Context, a: i64, b: i64, c: i64) -> Result<i64, Error> {
        Ok(a + b + c)
    }

    async fn get_data(&self, _: Context) -> Result<(String, i64), Error> {
        Ok(("hello".to_owned(), 5))
    }

    async fn echo(&self, _: Context, value: Value) -> Result<Value, Error> {
        Ok(value)
    }

    async fn deadline(&self, context: Context) -> Result<Option<u64>, Error> {
        Ok(context.deadline.map(|at| at.0))
    }

    async fn add(&self, _: Context, delta: i64) -> Result<i64, Error> {
        if delta == 0 {
            return Err(Error::new(7, "Nothing to add"));
        }
        Ok(self.0.fetch_add(delta, Relaxed) + delta)
    }
}

/// Serves a new counter. Returns its HTTP and TCP addresses.
async fn serve() -> (String, String) {
    let server = Server::new(Counter::default().dispatcher(), net::random_epoch());
    let http = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = (http.local_addr().unwrap().to_string(), tcp.local_addr().unwrap().to_string());
    tokio::spawn(net::serve_http(http, server.clone()));
    tokio::spawn(net::serve_tcp(tcp, server));
    addresses
}

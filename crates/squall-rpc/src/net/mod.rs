//! Servers and transports on real sockets. They need a Tokio runtime with I/O and timers.

mod http;
mod tcp;

use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, LazyLock};
use std::time;

use serde_json::Value;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

pub use self::http::{Http, serve_http};
pub use self::tcp::{Tcp, serve_tcp};
use crate::message::build_response;
use crate::{BoxFuture, Duration, Encoding, Instant, Server, TransportError};

/// Maximum size of a request or a response. A larger request is rejected.
pub const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// Maximum number of connections to one listener. Further ones wait in its backlog.
const CONNECTIONS_MAX: usize = 10_000;
/// How long a server waits for the rest of a message. It then closes the connection.
const READ_TIMEOUT: time::Duration = time::Duration::from_secs(30);
/// The pause after a failure to accept, which usually means that no file descriptor is free.
const ACCEPT_DELAY: time::Duration = time::Duration::from_millis(50);
const KEEP_ALIVE_IDLE: time::Duration = time::Duration::from_secs(60);
const KEEP_ALIVE_INTERVAL: time::Duration = time::Duration::from_secs(10);

/// Returns a random epoch for [`Server::new`].
#[must_use]
#[expect(clippy::disallowed_methods, reason = "real sockets use the real clock")]
pub fn random_epoch() -> u64 {
    RandomState::new().hash_one(time::SystemTime::now())
}

/// Returns the time on the clock that all transports and servers in this process share.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "real sockets use the real clock")]
pub fn now() -> Instant {
    static START: LazyLock<time::Instant> = LazyLock::new(time::Instant::now);
    Instant(u64::try_from(START.elapsed().as_nanos()).unwrap_or(u64::MAX))
}

const fn to_std_duration(duration: Duration) -> time::Duration {
    time::Duration::from_nanos(duration.0)
}

fn sleep_with_jitter(limit: Duration) -> BoxFuture<'static, ()> {
    Box::pin(tokio::time::sleep(to_std_duration(Duration(random_epoch() % limit.0.max(1)))))
}

/// Accepts connections forever, and runs each as a task.
async fn accept_loop<F>(listener: TcpListener, serve: impl Fn(TcpStream) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_DELAY).await;
            continue;
        };
        stream.set_nodelay(true).ok();
        // A client whose machine has vanished must not keep its slot.
        let keep_alive =
            TcpKeepalive::new().with_time(KEEP_ALIVE_IDLE).with_interval(KEEP_ALIVE_INTERVAL);
        SockRef::from(&stream).set_tcp_keepalive(&keep_alive.with_retries(3)).ok();
        let connection = serve(stream);
        tokio::spawn(async move {
            connection.await;
            drop(slot);
        });
    }
}

async fn connect(address: &str) -> Result<TcpStream, TransportError> {
    let failed = |error| TransportError::NotSent(format!("Cannot connect to {address}: {error}"));
    let stream = TcpStream::connect(address).await.map_err(failed)?;
    stream.set_nodelay(true).map_err(failed)?;
    Ok(stream)
}

/// Handles an encoded message, and returns the response if there is one.
async fn handle_encoded_message(
    server: &Server,
    encoding: Encoding,
    message: &[u8],
) -> Option<Value> {
    match encoding.decode(message) {
        Ok(message) => server.handle(message, now()).await,
        Err(error) => Some(build_response(Value::Null, Err(error))),
    }
}

fn too_large_response() -> Value {
    let why = format!("a message can have at most {MESSAGE_BYTES_MAX} bytes");
    build_response(Value::Null, Err(crate::message::invalid_request(&why)))
}

fn no_response_error(why: impl ToString) -> TransportError {
    TransportError::NoResponse(why.to_string())
}

fn send_timeout_error<E>(_: E) -> TransportError {
    TransportError::NotSent("No connection became available in time".to_owned())
}

fn timeout_error<E>(_: E) -> TransportError {
    no_response_error("The server did not respond in time")
}

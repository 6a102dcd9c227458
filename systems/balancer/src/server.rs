//! Accepts clients' connections, and drains them at shutdown.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hyper::StatusCode;
use hyper::header::HeaderValue;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use squall_cluster::{lock, stop};
use squall_web::Tls;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{sleep, timeout};

use crate::certificate::Certificate;
use crate::headers::is_event_stream;
use crate::proxy::Proxy;
use crate::socket::{Socket, TrafficKind};
use crate::timer::ConnectionTimer;
use crate::transport::Transport;

/// Maximum size of a connection's buffer, and of a head. A larger request gets a 431.
pub(crate) const BUFFER_BYTES_MAX: usize = 128 << 10;
/// Maximum number of clients' connections. Further ones wait in the listener's backlog.
const CONNECTIONS_MAX: u32 = 10_000;
/// Timeout for receiving a complete head, which also applies between requests.
const HEAD_TIMEOUT: Duration = Duration::from_secs(75);
/// How long the requests in flight may take to finish at shutdown.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(10);
/// The pause after a failure to accept, which usually means that no file descriptor is free.
const ACCEPT_DELAY: Duration = Duration::from_millis(50);

/// A client's connection.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) ip: HeaderValue,
    pub(crate) is_tls: bool,
    /// Its share of the connection limit, which a WebSocket keeps after the handshake.
    pub(crate) permit: Arc<OwnedSemaphorePermit>,
    /// Whether it has closed its sending side. Setting this wakes the connection's task.
    pub(crate) has_closed: Arc<AtomicBool>,
    pub(crate) timer: ConnectionTimer,
}

/// Serves until a stop is requested and the requests in flight have finished.
pub(crate) async fn serve(
    listener: std::net::TcpListener,
    certificate: Option<Certificate>,
    proxy: Arc<Proxy>,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let (stopping, mut stopped) = watch::channel(());
    stop::set_callback(move || stopping.send_replace(()));
    let (slots, unchanged) = (Arc::new(Semaphore::new(CONNECTIONS_MAX as usize)), stopped.clone());
    loop {
        let next = async { (Arc::clone(&slots).acquire_owned().await, listener.accept().await) };
        let (Ok(slot), Ok((stream, address))) = (tokio::select! {
            _ = stopped.changed() => break,
            next = next => next,
        }) else {
            sleep(ACCEPT_DELAY).await;
            continue;
        };
        let ip = address.ip().to_canonical().to_string().parse().map_err(io::Error::other)?;
        let tls = certificate.as_ref().map(|latest| latest.borrow().clone());
        let (permit, has_closed) = (Arc::new(slot), Arc::default());
        let timer = ConnectionTimer::new();
        let client = Client { ip, is_tls: tls.is_some(), permit, has_closed, timer };
        tokio::spawn(serve_connection(stream, tls, client, Arc::clone(&proxy), unchanged.clone()));
    }
    drop(listener);
    timeout(DRAIN_TIME_MAX, slots.acquire_many(CONNECTIONS_MAX)).await.ok();
    Ok(())
}

async fn serve_connection(
    stream: TcpStream,
    tls: Option<Tls>,
    client: Client,
    proxy: Arc<Proxy>,
    mut stopped: watch::Receiver<()>,
) {
    // The handshake runs in the connection's own task, so that it delays no other client.
    let Ok(stream) = (tokio::select! {
        biased;
        stream = Transport::accept(stream, tls.as_ref()) => stream,
        _ = stopped.changed() => return,
    }) else {
        return;
    };
    let traffic = Arc::new(Mutex::default());
    let socket =
        Socket::new(stream, Arc::clone(&traffic), Arc::clone(&client.has_closed), proxy.timeout);
    let (proxy, client, traffic) = (&proxy, &client, &traffic);
    let service = service_fn(|request| async move {
        *lock(traffic) = TrafficKind::Request;
        let received_at = Instant::now();
        let response = proxy.handle(request, client).await;
        proxy.record_response(received_at, response.status());
        *lock(traffic) = if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            TrafficKind::WebSocket
        } else if is_event_stream(response.headers()) && response.body().rest.is_some() {
            TrafficKind::EventStream
        } else {
            TrafficKind::Response
        };
        Ok::<_, Infallible>(response)
    });
    let connection = http1::Builder::new()
        .timer(client.timer.clone())
        .header_read_timeout(HEAD_TIMEOUT)
        .max_buf_size(BUFFER_BYTES_MAX)
        // One read can exceed the buffer's limit, which applies only to incomplete heads.
        .max_header_size(BUFFER_BYTES_MAX)
        .half_close(true)
        // Otherwise, each connection would copy the bodies that the cache shares.
        .writev(true)
        .serve_connection(TokioIo::new(socket), service);
    let mut connection = pin!(connection.with_upgrades());
    tokio::select! {
        biased;
        _ = &mut connection => return,
        _ = stopped.changed() => connection.as_mut().graceful_shutdown(),
    }
    connection.await.ok();
}

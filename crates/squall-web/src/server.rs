//! The server thread and its connections.

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, Request};
use axum::{Extension, Router, middleware};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use squall_disk::{has_critical_descriptor, has_reserved_descriptor};
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{sleep, timeout};

use crate::access::require_password;
use crate::activity::{Unfinished, wait_for_drain};
use crate::cross_site::require_allowed_origin;
use crate::linger::LingeringStream;
use crate::retirement::Retirement;
use crate::unread_body::BodyProgress;
use crate::{AccessControl, Error, Limits, Tls};

/// Maximum number of connections; at the limit, new ones wait until one closes.
const CONNECTIONS_MAX: u32 = 4_096;
/// Timeout for receiving a complete header, which also applies between requests.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Grace period for in-flight requests at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Delay before retrying after `accept` fails.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The response to a client that is turned away for lack of file descriptors.
const TOO_MANY_CONNECTIONS: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\
    retry-after: 1\r\ncontent-length: 0\r\n\r\n";

/// A running server, which shuts down when this value is dropped.
#[derive(Debug)]
pub struct ServerHandle {
    address: SocketAddr,
    shutdown: Option<watch::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl ServerHandle {
    /// Returns the address on which the server listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Keeps the server running until the process exits.
    pub fn detach(mut self) {
        std::mem::forget(self.shutdown.take());
        self.thread = None;
    }
}

impl Drop for ServerHandle {
    /// Stops accepting connections, and briefly waits for in-flight requests.
    fn drop(&mut self) {
        drop(self.shutdown.take());
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, it has already printed the message.
            thread.join().ok();
        }
    }
}

/// Serves an API, with JSON errors and cross-origin requests rejected.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start_api(
    listener: TcpListener,
    router: Router,
    limits: Limits,
    entry: AccessControl,
) -> io::Result<ServerHandle> {
    start_api_with_public(listener, (router, Router::new()), limits, entry)
}

/// Like [`start_api`], but also serves `public` routes, which require no password and accept any
/// host name. They must neither change nor reveal any data.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start_api_with_public(
    listener: TcpListener,
    routers: (Router, Router),
    limits: Limits,
    entry: AccessControl,
) -> io::Result<ServerHandle> {
    spawn_api(listener, routers, limits, entry, ServeMode::Http)
}

/// Like [`start_api_with_public`], for health checks and metrics. The server still accepts
/// connections when others turn clients away for lack of file descriptors.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start_monitoring(
    listener: TcpListener,
    routers: (Router, Router),
    entry: AccessControl,
) -> io::Result<ServerHandle> {
    spawn_api(listener, routers, Limits::default(), entry, ServeMode::Monitoring)
}

fn spawn_api(
    listener: TcpListener,
    (router, public): (Router, Router),
    limits: Limits,
    entry: AccessControl,
    serve_mode: fn(Router) -> ServeMode,
) -> io::Result<ServerHandle> {
    let is_local = listener.local_addr()?.ip().is_loopback();
    let mut router = router
        .fallback(|| async { Error::not_found() })
        .method_not_allowed_fallback(Error::method_not_allowed);
    if let Some(knows) = entry.knows {
        router = router.layer(middleware::from_fn_with_state(knows, require_password));
    }
    let router = router
        .layer(middleware::from_fn_with_state((is_local, entry.pages), require_allowed_origin))
        .layer(middleware::from_fn(crate::warnings::attach_warnings))
        .layer(Extension(limits));
    // Layers run after routing, so the path is changed in an outer router.
    let router =
        public.fallback_service(router).layer(middleware::map_request(trim_trailing_slash));
    spawn_server(listener, serve_mode(router), entry.tls)
}

/// Treats `/task/` as `/task`. A longer path keeps its slash, which may be part of a key.
async fn trim_trailing_slash(mut request: Request) -> Request {
    let uri = request.uri();
    let path = uri.path().strip_suffix('/').filter(|path| path.rfind('/') == Some(0));
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    if let Some(uri) = path.and_then(|path| format!("{path}{query}").parse().ok()) {
        *request.uri_mut() = uri;
    }
    request
}

/// Terminates TLS and forwards each connection to the local address `to`. This adds TLS to servers
/// for other protocols.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start_tunnel(listener: TcpListener, tls: Tls, to: SocketAddr) -> io::Result<ServerHandle> {
    spawn_server(listener, ServeMode::Tunnel(to), Some(tls))
}

/// Serves the routes without access control.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start(listener: TcpListener, router: Router, limits: Limits) -> io::Result<ServerHandle> {
    spawn_server(
        listener,
        ServeMode::Http(router.layer(DefaultBodyLimit::max(limits.body_bytes))),
        None,
    )
}

/// Serves routes that authenticate their requests and limit their bodies themselves.
///
/// # Errors
/// Fails if the listener, runtime or thread cannot be set up.
pub fn start_raw(
    listener: TcpListener,
    router: Router,
    tls: Option<Tls>,
) -> io::Result<ServerHandle> {
    spawn_server(listener, ServeMode::Raw(router), tls)
}

/// The way in which connections are served.
#[derive(Clone)]
enum ServeMode {
    Http(Router),
    Monitoring(Router),
    /// HTTP with routes that may respond without reading the body.
    Raw(Router),
    Tunnel(SocketAddr),
}

fn spawn_server(
    listener: TcpListener,
    serve_mode: ServeMode,
    tls: Option<Tls>,
) -> io::Result<ServerHandle> {
    let address = listener.local_addr()?;
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let listener = {
        let _inside = runtime.enter();
        tokio::net::TcpListener::from_std(listener)?
    };
    let (end, ends) = watch::channel(());
    let thread = thread::Builder::new().name("web".to_owned()).spawn(move || {
        runtime.block_on(serve(listener, serve_mode, tls, ends));
        runtime.shutdown_background();
    })?;
    Ok(ServerHandle { address, shutdown: Some(end), thread: Some(thread) })
}

async fn serve(
    listener: tokio::net::TcpListener,
    serve_mode: ServeMode,
    tls: Option<Tls>,
    mut ends: watch::Receiver<()>,
) {
    let is_for_clients = !matches!(serve_mode, ServeMode::Monitoring(_));
    let listening = is_for_clients.then(Unfinished::begin);
    let (draining, is_draining) = watch::channel(false);
    let acceptor = Acceptor { serve_mode, tls, ends: ends.clone(), is_draining };

    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX as usize));
    loop {
        let next = async {
            let place = Arc::clone(&places).acquire_owned().await.ok()?;
            Some((listener.accept().await.ok()?.0, place))
        };
        tokio::select! {
            _ = ends.changed() => break,
            () = wait_for_drain(), if is_for_clients => break,
            next = next => match next {
                Some((stream, place)) => acceptor.admit(stream, place),
                None => sleep(ACCEPT_RETRY_DELAY).await,
            },
        }
    }

    // The listener closes first, so that the clients that are told to reconnect are refused.
    acceptor.admit_backlog(listener, &places).ok();
    draining.send_replace(true);
    drop(listening);

    ends.changed().await.ok();
    timeout(SHUTDOWN_TIMEOUT, places.acquire_many(CONNECTIONS_MAX)).await.ok();
}

/// Starts the tasks of a server's connections.
#[derive(Clone)]
struct Acceptor {
    serve_mode: ServeMode,
    tls: Option<Tls>,
    ends: watch::Receiver<()>,
    is_draining: watch::Receiver<bool>,
}

impl Acceptor {
    /// Admits the connections that the kernel has completed, and closes the listener. That would
    /// reset them, although their clients may have sent a request.
    fn admit_backlog(
        &self,
        listener: tokio::net::TcpListener,
        places: &Arc<Semaphore>,
    ) -> io::Result<()> {
        // Tokio's own `accept` would miss the connections since its last poll for events.
        let listener = listener.into_std()?;
        for stream in listener.incoming().map_while(Result::ok).take(CONNECTIONS_MAX as usize) {
            let Ok(place) = Arc::clone(places).try_acquire_owned() else { break };
            stream.set_nonblocking(true)?;
            self.admit(TcpStream::from_std(stream)?, place);
        }
        Ok(())
    }

    fn admit(&self, stream: TcpStream, place: OwnedSemaphorePermit) {
        if !self.serve_mode.has_descriptor_for(&stream) {
            if let (None, Ok(mut stream)) = (&self.tls, stream.into_std()) {
                stream.write_all(TOO_MANY_CONNECTIONS).ok();
            }
            return;
        }

        // A stopping member waits for as long as a request may still arrive.
        let takes_requests = matches!(self.serve_mode, ServeMode::Http(_) | ServeMode::Raw(_));
        let unfinished = takes_requests.then(Unfinished::begin);
        let retirement = Retirement::new(self.is_draining.clone());
        let mut connection = Box::pin(self.clone().serve_stream(stream, retirement.clone()));
        tokio::spawn(async move {
            let _place = place;
            tokio::select! {
                biased;
                () = &mut connection => return,
                () = retirement.wait_until_due() => drop(unfinished),
            }
            connection.await;
        });
    }

    async fn serve_stream(self, stream: TcpStream, retirement: Retirement) {
        // Nagle's algorithm can delay small responses by 40 ms. If the connection is already
        // broken, a later call reports it.
        stream.set_nodelay(true).ok();
        crate::enable_keep_alive(&stream);

        let Self { serve_mode, tls, ends, .. } = self;
        match tls {
            None => serve_mode.serve_connection(stream, ends, retirement).await,
            // Drop clients that stay silent or fail the TLS handshake.
            Some(tls) => {
                if let Ok(stream) = tls.accept(stream).await {
                    serve_mode.serve_connection(stream, ends, retirement).await;
                }
            }
        }
    }
}

impl ServeMode {
    fn has_descriptor_for(&self, stream: &TcpStream) -> bool {
        match self {
            Self::Monitoring(_) => !has_critical_descriptor(stream),
            _ => !has_reserved_descriptor(stream),
        }
    }

    /// Serves one connection until it closes or the server shuts down.
    async fn serve_connection(
        self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        mut ends: watch::Receiver<()>,
        retirement: Retirement,
    ) {
        match self {
            Self::Http(router) => serve_http(stream, router, ends, retirement, true).await,
            Self::Monitoring(router) => serve_http(stream, router, ends, retirement, false).await,
            Self::Raw(router) => {
                serve_http(LingeringStream::new(stream), router, ends, retirement, true).await;
            }
            Self::Tunnel(to) => {
                let Ok(mut inside) = TcpStream::connect(to).await else { return };
                inside.set_nodelay(true).ok();
                tokio::select! {
                    // An error on either side simply ends the tunnel.
                    _ = copy_bidirectional(&mut stream, &mut inside) => {}
                    _ = ends.changed() => {}
                }
            }
        }
    }
}

async fn serve_http(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    router: Router,
    mut ends: watch::Receiver<()>,
    retirement: Retirement,
    is_for_clients: bool,
) {
    let retired = retirement.clone().wait_until_due();
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |request: Request<hyper::body::Incoming>| {
        let exchange = is_for_clients.then(|| retirement.begin_exchange());
        let (request, progress) = BodyProgress::track(request);
        let response = router.call(request);
        async move {
            let response = response.await.map(|response| progress.announce_close(response));
            response.map(|response| match exchange {
                Some(exchange) => exchange.finish(response),
                None => response,
            })
        }
    });

    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = pin!(connection);
    tokio::select! {
        biased;
        _ = &mut connection => return,
        _ = ends.changed() => connection.as_mut().graceful_shutdown(),
        () = retired => connection.as_mut().graceful_shutdown(),
    }
    connection.await.ok();
}

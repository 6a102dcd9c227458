//! `squall run balancer`: an HTTP/1.1 reverse proxy. `docs/balancer.md` is the manual.
//!
//! **Internal to squall.**
//!
//! A request passes through `server` (connections), `cache` (if enabled), `proxy` (choice of back
//! end, retries) and `upstream` (one connection to a back end).

mod admin;
mod args;
mod backend;
mod body;
mod cache;
mod certificate;
mod demo;
mod discovery;
mod headers;
mod health;
mod monitoring;
mod pool;
mod proxy;
mod server;
mod socket;
mod stall;
mod timer;
mod transport;
mod upload;
mod upstream;
mod upstream_socket;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};

use squall_cluster::out::print_stdout;
use squall_cluster::{Failure, resolve_address, stop};
use tokio::runtime::Builder;

pub use self::args::{BalancerArgs, EXAMPLES};
use self::backend::ErrorLog;
use self::cache::Cache;
use self::health::HealthRequest;
use self::pool::Pool;
use self::proxy::Proxy;

/// The offset from the port for clients to the default port of the admin API.
const ADMIN_PORT_OFFSET: u16 = 10_000;

/// Runs the balancer, or its demonstration if there are no back ends, and returns the exit code.
///
/// # Errors
/// Fails if the flags are invalid or a port is in use.
pub fn run(args: &BalancerArgs) -> Result<u8, Failure> {
    let listen = match &args.listen {
        Some(text) => resolve_address(text)?,
        None => (Ipv4Addr::LOCALHOST, args.port).into(),
    };
    if let Some(name) = &args.demo_backend {
        return demo::backend::run(name, bind(listen)?, &args.child);
    } else if args.to.is_empty() && args.members_from.is_none() {
        return demo::run(args, listen);
    }
    let tls = args.certificate_files().map(certificate::load_and_watch).transpose()?;
    let (clients, admin) = (bind(listen)?, bind(admin_address(args, listen)?)?);
    let metrics = metrics_address(args)?.map(bind).transpose()?;
    let (listen, admin_at) = (clients.local_addr()?, admin.local_addr()?);
    if args.to.iter().any(|target| resolve_address(&target.address).is_ok_and(|to| to == listen)) {
        return Err(Failure::usage(format!("--to {listen} is this balancer's own address")));
    }
    // Every client can need two descriptors. If the limit stays low, connections wait.
    rlimit::increase_nofile_limit(u64::MAX).ok();
    let proxy = Arc::new(Proxy {
        pool: Pool::new(args.policy.into()),
        cache: args.cache.map(|bytes| Arc::new(Cache::new(bytes))),
        hash_on: args.hash_key()?,
        timeout: args.timeout,
        log: ErrorLog::default(),
        statistics: Mutex::default(),
    });
    let runtime = match args.threads {
        Some(1) => Builder::new_current_thread().enable_all().build()?,
        Some(count) => {
            Builder::new_multi_thread().worker_threads(count.into()).enable_all().build()?
        }
        None => Builder::new_multi_thread().enable_all().build()?,
    };
    stop::install_handler();
    discovery::start(Arc::clone(&proxy), args);
    let _admin = admin::start(admin, Arc::clone(&proxy))?;
    let _metrics = metrics.map(|listener| monitoring::start(listener, &proxy)).transpose()?;
    let check =
        args.health.clone().map(|path| HealthRequest { path, host: args.health_host.clone() });
    runtime.spawn(health::run_health_checks(Arc::clone(&proxy), check));
    args.child.attach(Box::new(demo::BalancerChild(Arc::clone(&proxy))));
    if !args.child.with_parent {
        let scheme = if tls.is_some() { "https" } else { "http" };
        print_stdout(&format!(
            "Balancing {scheme}://{listen}; the status is at http://{admin_at}/status"
        ))?;
    }
    runtime.block_on(server::serve(clients, tls, proxy))?;
    runtime.shutdown_background();
    Ok(0)
}

fn bind(address: SocketAddr) -> Result<TcpListener, Failure> {
    TcpListener::bind(address)
        .map_err(|error| Failure::environment(format!("cannot listen on {address}: {error}")))
}

fn admin_address(args: &BalancerArgs, listen: SocketAddr) -> Result<SocketAddr, Failure> {
    let Some(text) = &args.admin else {
        let port = listen.port().checked_add(ADMIN_PORT_OFFSET).filter(|_| listen.port() > 0);
        return Ok((Ipv4Addr::LOCALHOST, port.unwrap_or(0)).into());
    };
    let admin = resolve_address(text)?;
    if !admin.ip().is_loopback() && !args.insecure {
        return Err(Failure::configuration(format!(
            "--admin {admin} would let other machines drain the back ends; pass --insecure to \
             allow that"
        )));
    }
    Ok(admin)
}

fn metrics_address(args: &BalancerArgs) -> Result<Option<SocketAddr>, Failure> {
    let Some(text) = &args.metrics else { return Ok(None) };
    let metrics = resolve_address(text)?;
    if !metrics.ip().is_loopback() && !args.insecure {
        return Err(Failure::configuration(format!(
            "--metrics {metrics} would let other machines list the back ends; pass --insecure to \
             allow that"
        )));
    }
    Ok(Some(metrics))
}

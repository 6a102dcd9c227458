//! Runs a queue member on real sockets and files, with its protocol adapters.

use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;

use squall_node::Node;
use squall_replica::Replicated;
use squall_system::serve_web_with_public_routes;
use squall_tcp::{Handle, Member, NoProtocol, Options, Protocol, ServeError};
use squall_web::AccessControl;

use crate::beanstalk::{self, Beanstalk};
use crate::http::{Settings, routes};
use crate::node::node;
use crate::service::QueueService;

/// Configuration of a member's HTTP server.
#[derive(Clone, Debug)]
pub struct Http {
    /// The address to listen on.
    pub address: SocketAddr,
    /// The operator's settings.
    pub settings: Settings,
    /// Access control.
    pub entry: AccessControl,
}

/// Serves HTTP until `stop` is set. If `limits` is given, also serves the beanstalk protocol at the
/// address in `options`. `ready` receives a handle to the member after its files and sockets are
/// open, and before it accepts any input.
///
/// # Errors
/// Returns [`ServeError`] if the member fails to start or stops because of an error.
pub(crate) fn serve_with(
    options: Options,
    limits: Option<beanstalk::Limits>,
    http: Http,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    let mut ready = Some(ready);
    serve(options, limits, http, stop, &mut |handle| {
        if let Some(ready) = ready.take() {
            ready(handle);
        }
    })
}

/// Non-generic body of [`serve_with`], so that the member is compiled once here rather than in
/// every program that starts it.
fn serve(
    options: Options,
    limits: Option<beanstalk::Limits>,
    http: Http,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle),
) -> Result<(), ServeError> {
    let make = |recovers| node::<QueueService>(squall_replica::Options::local(recovers));
    match limits {
        Some(limits) => {
            let protocol = Beanstalk::new(limits);
            run(Member::open_as(SYSTEM_NAME, options, make, protocol)?, http, stop, ready)
        }
        None => run(
            Member::open_as(SYSTEM_NAME, options, make, NoProtocol::default())?,
            http,
            stop,
            ready,
        ),
    }
}

/// The system name recorded in the member's data files.
const SYSTEM_NAME: &str = "queue";

fn run<D: Protocol<Message = <Replicated<QueueService> as Node>::Message>>(
    member: Member<Replicated<QueueService>, D>,
    http: Http,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle),
) -> Result<(), ServeError> {
    let routes = routes(member.requests(), http.settings)
        .merge(squall_web::route_index(crate::http::ROUTE_LIST));
    let routers = (routes, squall_cluster::health_routes(member.handle()));
    serve_web_with_public_routes(member, http.address, routers, http.entry, stop, ready)
}

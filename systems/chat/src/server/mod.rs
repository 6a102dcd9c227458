//! Runs a chat member on real sockets and files, and serves WebSockets, HTTP routes and the web
//! page.

mod hub;

mod frames;

mod connection;

mod access;
mod administrators;
mod routes;
mod tokens;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread;
use std::time::Duration;

use squall_cluster::health_routes;
use squall_node::code;
use squall_replica::Replicated;
use squall_system::serve_web_with_public_routes;
use squall_tcp::{Handle, Member, MemberList, MembershipState, NoProtocol, Options, ServeError};
use squall_web::AccessControl;

use self::access::Authenticator;
pub(crate) use self::administrators::Administrators;
use self::hub::ChatHub;
use crate::service::ChatService;
use crate::state::GROUP_SIZE_SHIFT;
use crate::{ChatResponse, Command, EDITION};

/// The system name recorded in the member's data files.
const SYSTEM_NAME: &str = "chat";
/// Interval between a member's heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(4);
/// Delay before retrying a failed heartbeat.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A member's client-facing addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientAddresses {
    /// The address on which the member listens for clients.
    pub address: SocketAddr,
    /// The `HOST:PORT` address advertised to clients. In a container, it differs from the listening
    /// address.
    pub announced: String,
}

/// Serves clients on `address` until `stop` is set. `ready` receives a handle to the member after
/// its files and sockets are open, and before it accepts any input.
///
/// # Errors
/// Returns [`ServeError`] if the member fails to start or stops because of an error.
pub fn serve(
    options: Options,
    address: SocketAddr,
    entry: AccessControl,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    serve_at(
        options,
        ClientAddresses { address, announced: address.to_string() },
        entry,
        stop,
        ready,
    )
}

/// Like [`serve`], but advertises an address other than the one the member listens on.
///
/// # Errors
/// Fails in the same cases as [`serve`].
pub(crate) fn serve_at(
    options: Options,
    place: ClientAddresses,
    entry: AccessControl,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    let mut ready = Some(ready);
    run(options, place, (entry, &[]), Administrators::Nobody, stop, &mut |handle| {
        if let Some(ready) = ready.take() {
            ready(handle);
        }
    })
}

/// Non-generic body of [`serve_at`], so that the member is compiled once here rather than in every
/// program that starts it.
pub(crate) fn run(
    options: Options,
    place: ClientAddresses,
    (mut entry, jwt_secrets): (AccessControl, &[String]),
    administrators: Administrators,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle),
) -> Result<(), ServeError> {
    let active = |list: MemberList| {
        list.members.iter().filter(|it| it.standing == MembershipState::Active).count()
    };
    let count = MemberList::load(&options.data)?.map_or(options.members.len(), active);
    let name = options.members[options.me].name.clone();
    let node = |recovers| Replicated::<ChatService>::new(squall_replica::Options::local(recovers));
    let member = Member::open_as(SYSTEM_NAME, options, node, NoProtocol::default())?;
    let hub = Arc::new(ChatHub::new(name, member.requests(), count));
    let known = Arc::clone(&hub);
    // A page fails over to another member when its own member dies.
    let own = entry.pages.take();
    let is_own = move |origin: &str| own.as_ref().is_some_and(|own| own(origin));
    entry.pages = Some(Arc::new(move |origin| known.is_member_origin(origin) || is_own(origin)));
    spawn_address_announcer(Arc::clone(&hub), place.announced);
    let administrators =
        if entry.knows.is_some() { Administrators::AllAdmitted } else { administrators };
    let gate =
        (!jwt_secrets.is_empty()).then(|| Authenticator::new(entry.knows.take(), jwt_secrets));
    let routers = (routes::routes(hub, gate, administrators), health_routes(member.handle()));
    serve_web_with_public_routes(member, place.address, routers, entry, stop, ready)
}

/// Periodically announces this member's address to the group, and tracks the other members'
/// addresses.
fn spawn_address_announcer(hub: Arc<ChatHub>, address: String) {
    thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let Ok(runtime) = runtime else { return };
        runtime.block_on(async {
            tokio::spawn(Arc::clone(&hub).watch_deletions());
            let mut is_new = true;
            loop {
                let (server, address) = (hub.name.clone(), address.clone());
                let edition = EDITION | (hub.members_count as u64) << GROUP_SIZE_SHIFT;
                let serve = Command::Serve { server, address, is_new, edition };
                match hub.execute(serve).await {
                    Ok(answer) => {
                        is_new = false;
                        if answer == ChatResponse::Forgotten {
                            hub.report_all_presence();
                        }
                        hub.report_missed_presence();
                        tokio::time::timeout(HEARTBEAT_INTERVAL, hub.watch_servers()).await.ok();
                    }
                    // The member has stopped.
                    Err(refusal) if refusal.code == code::CRASH => return,
                    Err(_) => tokio::time::sleep(RETRY_DELAY).await,
                }
            }
        });
    });
}

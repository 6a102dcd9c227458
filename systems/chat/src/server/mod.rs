//! A member on sockets and files, with the WebSockets, routes and page of its clients.

mod hub;

mod frames;

mod connection;

mod routes;
mod tokens;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread;
use std::time::Duration;

use squall_node::code;
use squall_replica::Replicated;
use squall_system::serve_web;
use squall_tcp::{Closed, Handle, Member, Options, ServeError};
use squall_web::Entry;

use self::hub::Hub;
use crate::door::Doors;
use crate::state::GROUP_SIZE_SHIFT;
use crate::{Answer, Command, EDITION};

/// The system whose files these are.
const NAME: &str = "chat";
/// So often a member says that it is there.
const ANNOUNCED_EVERY: Duration = Duration::from_secs(4);
/// Before it says so again if nobody has heard it.
const REST: Duration = Duration::from_millis(200);

/// Where a member is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// Where it listens to clients.
    pub address: SocketAddr,
    /// What clients are told, as `HOST:PORT`: in a container, they reach it by another address.
    pub announced: String,
}

/// Serves until `stop` is set. `address` is where clients reach this member. `ready` gets the way
/// to it, once it has its files and addresses and before it hears anybody.
///
/// # Errors
/// [`ServeError`]: it could not start, or had to stop.
pub fn serve(
    options: Options,
    address: SocketAddr,
    entry: Entry,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    serve_at(options, Place { address, announced: address.to_string() }, entry, stop, ready)
}

/// As [`serve`], for a member that its clients reach by another address than its own.
///
/// # Errors
/// As those of [`serve`].
pub fn serve_at(
    options: Options,
    place: Place,
    entry: Entry,
    stop: &AtomicBool,
    ready: impl FnOnce(Handle),
) -> Result<(), ServeError> {
    let mut ready = Some(ready);
    run(options, place, entry, stop, &mut |handle| {
        if let Some(ready) = ready.take() {
            ready(handle);
        }
    })
}

/// The same without type parameters, so that the member is compiled here and not once more by each
/// program that starts it.
fn run(
    options: Options,
    place: Place,
    mut entry: Entry,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle),
) -> Result<(), ServeError> {
    let (name, count) = (options.members[options.me].name.clone(), options.members.len());
    let node = |recovers| Replicated::<Doors>::new(squall_replica::Options::local(recovers));
    let member = Member::open_as(NAME, options, node, Closed::default())?;
    let hub = Arc::new(Hub::new(name, member.requests(), count));
    let known = Arc::clone(&hub);
    // A page goes on at another member when its own has died.
    let own = entry.pages.take();
    let is_own = move |origin: &str| own.as_ref().is_some_and(|own| own(origin));
    entry.pages = Some(Arc::new(move |origin| known.is_server(origin) || is_own(origin)));
    announce(Arc::clone(&hub), place.announced);
    serve_web(member, place.address, routes::routes(hub), entry, stop, ready)
}

/// Tells the group that this member serves clients, and learns who else does.
fn announce(hub: Arc<Hub>, address: String) {
    thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let Ok(runtime) = runtime else { return };
        runtime.block_on(async {
            let mut is_new = true;
            loop {
                let (server, address) = (hub.name.clone(), address.clone());
                let edition = EDITION | (hub.members_count as u64) << GROUP_SIZE_SHIFT;
                let serve = Command::Serve { server, address, is_new, edition };
                match hub.change(serve).await {
                    Ok(answer) => {
                        is_new = false;
                        if answer == Answer::Forgotten {
                            hub.tell_all();
                        }
                        hub.tell_untold();
                        tokio::time::timeout(ANNOUNCED_EVERY, hub.follow_servers()).await.ok();
                    }
                    // The member has ended.
                    Err(refusal) if refusal.code == code::CRASH => return,
                    Err(_) => tokio::time::sleep(REST).await,
                }
            }
        });
    });
}

//! A member on sockets and files.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_raft_kv::message::{Dialect, Guarded, Knows, Redis, Word};
use squall_replica::Options as Replication;
use squall_replica::groups::Layout;
pub use squall_replica::groups::{Level, Levels};
use squall_tcp::{Door, Handle, Member, Options, ServeError};

use crate::door::Spread;
use crate::node::Node;

/// The system whose files these are.
const NAME: &str = "store";

/// What a member is told of its cluster beside the [`Options`].
#[derive(Clone, Debug)]
pub struct Cluster {
    /// So many members begin it, the first ones.
    pub founders: usize,
    /// Where clients are told that they reach this member.
    pub address: String,
    /// How requests are served that name no level.
    pub levels: Levels,
}

/// Serves until `stop` is set. Clients say a password if it `knows` any. `ready` gets the way to
/// the member before it hears anybody, and where clients are served.
///
/// # Errors
/// [`ServeError`]: it could not start, or had to stop.
pub fn serve(
    options: Options,
    cluster: Cluster,
    knows: Option<Arc<Knows>>,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    let address = cluster.address.clone();
    match knows {
        Some(knows) => {
            run((options, cluster), Spread { door: Guarded { knows }, address }, stop, ready)
        }
        None => run((options, cluster), Spread { door: Redis, address }, stop, ready),
    }
}

fn run<D: Door<Message = squall_replica::Message<Word>, Client = Dialect>>(
    (options, Cluster { founders, address, levels }): (Options, Cluster),
    door: Spread<D>,
    stop: &AtomicBool,
    ready: &mut dyn FnMut(Handle, SocketAddr),
) -> Result<(), ServeError> {
    let node = |recovers| {
        let node = Node::new(Replication::local(recovers), Layout::usual(), address);
        node.founded_by(founders).with_levels(levels)
    };
    let member = Member::open_with_seats(NAME, options, founders, node, door)?;
    ready(member.handle(), member.clients_address()?);
    member.run(stop)
}

//! Opens a member's data directory and listeners.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant as StdInstant;
use std::{fmt, io};

use mio::net::TcpListener;
use mio::{Poll, Token, Waker};
use squall_disk::{DirectoryLock, FileDevice, Store};
use squall_node::clock::Hybrid;
use squall_node::{
    ActorId, DiskError, Drive, Driver, Effects, Identity, Instant, Lineage, Node, Roster, Rules,
    Timers, Wire, draw_key, hash_text,
};

use super::callers::Callers;
use super::door::{AnyDoor, Sessions};
use super::reports::Reported;
use super::{CLIENTS, Connections, DiskState, LINKS, MEMBERS, Peers, Runtime, Time, WAKER};
use crate::connection::READ_BYTES;
use crate::directory::{Directory, take};
use crate::door::Door;
use crate::handle::{Handle, Handles};
use crate::links::Link;
use crate::names::Names;
use crate::options::{Options, Peer, ServeError};
use crate::recorder::Recorder;
use crate::requests::{Mailbox, MemberHandle};
use crate::syncing::Syncer;
use crate::system::{clients_max, listen, wall_ns};

const DOMAIN_TCP: u64 = 0x7463_705f_6e6f_6465;

/// A node together with its sockets and data files.
pub struct Member<N: Node, D: Door> {
    resources: Resources,
    driver: Driver<N>,
    door: Sessions<D>,
}

/// Everything whose acquisition can fail.
struct Resources {
    options: Options,
    founders: usize,
    lock: DirectoryLock,
    store: Store<FileDevice>,
    directory: Directory,
    recorder: Option<Recorder>,
    poll: Poll,
    waker: Arc<Waker>,
    members: TcpListener,
    clients: Option<TcpListener>,
    handles: Handles,
    callers: Callers,
}

impl<N: Node, D: Door<Message = N::Message>> Member<N, D> {
    /// Locks the data directory, binds the addresses and starts a new incarnation. `node` creates
    /// the node. Its argument is `true` if the directory replaces a lost one, regardless of the
    /// current options; a node that has already recovered must ignore it.
    ///
    /// # Errors
    /// Returns a [`ServeError`], having changed nothing except the incarnation count.
    pub fn open(
        options: Options,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_system(options, None, founders, node, door)
    }

    /// Like [`Member::open`], but rejects a data directory that does not belong to `system`.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_as(
        system: &str,
        options: Options,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_system(options, Some(system), founders, node, door)
    }

    /// Like [`Member::open_as`], but only the first `founders` members are needed to found the
    /// cluster; the others may join at any time. `founders` must be the same on all members and
    /// never change. Members can be appended to the list at any restart.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_with_seats(
        system: &str,
        options: Options,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        Self::open_system(options, Some(system), founders, node, door)
    }

    fn open_system(
        options: Options,
        system: Option<&str>,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let resources = Resources::open(options, system, founders, door.is_open())?;
        let node = node(resources.directory.recovers);
        let driver = Driver::new(node, resources.identity(), Rules::default());
        Ok(Self { resources, driver, door: Sessions::new(door) })
    }

    /// Returns the address of the client listener, including the port if the OS chose it.
    ///
    /// # Errors
    /// Fails if there is no client listener or its address cannot be determined.
    pub fn clients_address(&self) -> io::Result<SocketAddr> {
        self.resources.clients.as_ref().ok_or(io::ErrorKind::AddrNotAvailable)?.local_addr()
    }

    /// Returns a handle through which other threads can control the running member.
    #[must_use]
    pub fn handle(&self) -> Handle {
        self.resources.handles.first.clone()
    }

    /// Returns a handle through which other threads can send requests to the node. `M` is the
    /// node's message type, or a client-facing subset with the same encoding.
    #[must_use]
    pub fn requests<M: Wire>(&self) -> MemberHandle<M> {
        self.resources.handles.first.requests()
    }

    /// Serves until `stop` is set.
    ///
    /// # Errors
    /// If the node has to stop, for example because its disk failed.
    pub fn run(mut self, stop: &AtomicBool) -> Result<(), ServeError> {
        self.resources.run(&mut self.driver, &mut self.door, stop)
    }
}

impl Resources {
    fn open(
        options: Options,
        system: Option<&str>,
        founders: usize,
        has_door: bool,
    ) -> Result<Self, ServeError> {
        let data = options.data.clone();
        Self::acquire(options, system, founders, has_door).map_err(|error| match error {
            ServeError::Disk(DiskError::Full) => ServeError::Full(data),
            ServeError::Disk(DiskError::Corrupt(what)) => {
                ServeError::Damaged(data, DiskError::Corrupt(what).to_string())
            }
            error => error,
        })
    }

    fn acquire(
        options: Options,
        system: Option<&str>,
        founders: usize,
        has_door: bool,
    ) -> Result<Self, ServeError> {
        let lock = take(&options)?;
        let poll = Poll::new()?;
        let names = names(&options);
        let (store, directory) = begin_life(&options, system, founders)?;
        let recorder = |at| Recorder::create(at, &names, options.me, directory.incarnation);
        let recorder = options.trace.as_deref().map(recorder).transpose()?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);
        let mailbox = Arc::new(Mailbox::new(Arc::clone(&waker)));
        let clients = || listen(&poll, &options.clients.to_string(), CLIENTS);
        Ok(Self {
            members: listen(&poll, &options.members[options.me].address, MEMBERS)?,
            clients: has_door.then(clients).transpose()?,
            handles: Handles::new(Arc::clone(&waker), Arc::clone(&mailbox), names.len()),
            callers: Callers::new(mailbox),
            options,
            founders,
            lock,
            store,
            directory,
            recorder,
            poll,
            waker,
        })
    }

    fn identity(&self) -> Identity {
        let mut roster = Roster::new();
        let members: Arc<[ActorId]> =
            names(&self.options).iter().map(|name| roster.add(name)).collect();
        let (me, incarnation) = (members[self.options.me], self.directory.incarnation);
        Identity { me, roster: Arc::new(roster), members, incarnation }
    }

    fn run(
        self,
        driver: &mut dyn Drive,
        door: &mut dyn AnyDoor,
        stop: &AtomicBool,
    ) -> Result<(), ServeError> {
        let (peers, time) = (self.peers(), self.time());
        let disk = DiskState {
            store: self.store,
            _lock: self.lock,
            syncer: Syncer::new(self.waker),
            syncing: None,
            synced: None,
            needs_sync_record: false,
            written: None,
            remembered: Instant(0),
        };
        let runtime = Runtime {
            driver,
            door,
            disk,
            time,
            peers,
            inbound: Connections::new(self.options.members.len()),
            fx: Effects { observing: self.recorder.is_some(), ..Effects::default() },
            options: self.options,
            poll: self.poll,
            recorder: self.recorder,
            members: self.members,
            clients: self.clients,
            handles: self.handles,
            callers: self.callers,
            directory: self.directory,
            last_logged: BTreeMap::new(),
            reported: Reported::default(),
            has_started: false,
            operator_error: None,
            halted: None,
        };
        runtime.run(stop)
    }

    fn peers(&self) -> Peers {
        let Options { members, me, .. } = &self.options;
        let cluster = hash_text(&names(&self.options)[..self.founders].join(","));
        let link = |(at, peer): (usize, &Peer)| {
            let hello = self.directory.hello(cluster, at);
            (at != *me).then(|| Link::new(peer.address.clone(), Token(LINKS + at), hello))
        };
        Peers {
            links: members.iter().enumerate().map(link).collect(),
            names: Names::new(Arc::clone(&self.waker)),
            unreached: BTreeSet::new(),
            lives: vec![0; members.len()],
            cluster,
        }
    }

    #[allow(clippy::disallowed_methods, reason = "a real member uses the machine's clock")]
    fn time(&self) -> Time {
        let (me, incarnation) = (self.options.me as u64, self.directory.incarnation.into());
        Time {
            timers: Timers::default(),
            started: StdInstant::now(),
            key: Lineage(draw_key(wall_ns(), DOMAIN_TCP, me, incarnation)),
            events: 0,
            clock: Hybrid::default(),
        }
    }
}

impl Connections {
    fn new(members: usize) -> Self {
        Self {
            guests: BTreeMap::new(),
            clients_max: clients_max(),
            next_token: LINKS + members,
            by_actor: BTreeMap::new(),
            instead: Vec::new(),
            free: Vec::new(),
            ready_listeners: Vec::new(),
            unheard: BTreeSet::new(),
            unread: BTreeSet::new(),
            served: CLIENTS,
            open_bytes: 0,
            held: BTreeSet::new(),
            buffer: vec![0; READ_BYTES],
            told: BTreeSet::new(),
            stalls: BTreeMap::new(),
        }
    }
}

fn names(options: &Options) -> Vec<&str> {
    options.members.iter().map(|peer| peer.name.as_str()).collect()
}

/// Opens a member's files and increments its incarnation count.
fn begin_life(
    options: &Options,
    system: Option<&str>,
    founders: usize,
) -> Result<(Store<FileDevice>, Directory), ServeError> {
    let (mut store, mut directory) = Directory::open(options, system, founders)?;
    directory.incarnation = store.count_life()?;
    if let Some(number) = options.fail_sync {
        // Do not count the syncs performed during startup.
        store.device_mut().fail_sync(number + STARTING_SYNCS);
    }
    Ok((store, directory))
}

/// Number of syncs before the node's first one; see [`Store::count_life`].
const STARTING_SYNCS: u64 = 1;

impl<N: Node, D: Door> fmt::Debug for Member<N, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("driver", &self.driver).finish_non_exhaustive()
    }
}

//! Opens a member's data directory and listeners.

use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant as StdInstant;
use std::{fmt, io};

use mio::net::TcpListener;
use mio::{Poll, Waker};
use squall_collections::{SortedMap, SortedSet};
use squall_disk::{DirectoryLock, FileDevice, Store};
use squall_node::clock::Hybrid;
use squall_node::{
    ActorId, DiskError, Driver, Effects, Identity, Instant, Lineage, Node, Roster, Rules, Timers,
    Wire, draw_key, hash_text,
};

use super::callers::Callers;
use super::cluster::FeatureLevels;
use super::direct::{AnyDriver, DirectDriver};
use super::protocol::{AnyProtocol, Sessions};
use super::reports::ReportedState;
use super::{
    CLIENT_LISTENER, Connections, DiskState, FIRST_LINK, MEMBER_LISTENER, Peers, Runtime,
    SECOND_CLIENT_LISTENER, TimeState, WAKER,
};
use crate::clocks::KnownClocks;
use crate::connection::READ_BYTES;
use crate::directory::{DirectoryIdentity, lock_directory};
use crate::handle::{Handle, HandleReceiver};
use crate::member_list::{MEMBERS_MAX, MemberList, MemberListFile};
use crate::options::{Options, ServeError};
use crate::os::{listen, raise_open_file_limit, wall_ns};
use crate::protocol::Protocol;
use crate::recorder::Recorder;
use crate::requests::{Mailbox, MemberHandle};
use crate::resolver::Resolver;
use crate::syncer::Syncer;

const DOMAIN_TCP: u64 = 0x7463_705f_6e6f_6465;

/// A node together with its sockets and data files.
pub struct Member<N: Node, D: Protocol> {
    resources: Resources,
    driver: Driver<N>,
    protocol: D,
}

/// Everything whose acquisition can fail.
struct Resources {
    options: Options,
    list: MemberList,
    levels: FeatureLevels,
    lock: DirectoryLock,
    store: Store<FileDevice>,
    directory: DirectoryIdentity,
    recorder: Option<Recorder>,
    poll: Poll,
    waker: Arc<Waker>,
    member_listener: TcpListener,
    client_listener: Option<TcpListener>,
    second_client_listener: Option<TcpListener>,
    handles: HandleReceiver,
    callers: Callers,
}

impl<N: Node, D: Protocol<Message = N::Message>> Member<N, D> {
    /// Locks the data directory, binds the addresses and starts a new incarnation. `node` creates
    /// the node. Its argument is `true` if the directory replaces a lost one, regardless of the
    /// current options; a node that has already recovered must ignore it.
    ///
    /// # Errors
    /// Returns a [`ServeError`], having changed nothing except the incarnation count.
    pub fn open(
        options: Options,
        node: impl FnOnce(bool) -> N,
        protocol: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_inner(options, None, founders, node, protocol)
    }

    /// Like [`Member::open`], but rejects a data directory that does not belong to `system`.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_as(
        system: &str,
        options: Options,
        node: impl FnOnce(bool) -> N,
        protocol: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_inner(options, Some(system), founders, node, protocol)
    }

    /// Like [`Member::open_as`], but only the first `founders` members are needed to found the
    /// cluster; the others may join at any time. `founders` must be the same on all members and
    /// never change. Members can be appended to the list at any restart.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_with_founders(
        system: &str,
        options: Options,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        protocol: D,
    ) -> Result<Self, ServeError> {
        Self::open_inner(options, Some(system), founders, node, protocol)
    }

    fn open_inner(
        options: Options,
        system: Option<&str>,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        protocol: D,
    ) -> Result<Self, ServeError> {
        let resources = Resources::open(options, system, founders, protocol.is_open())?;
        let node = node(resources.directory.is_replacement);
        let driver =
            Driver::new(node, resources.identity(), Rules::default()).without_message_lineage();
        Ok(Self { resources, driver, protocol })
    }

    /// Returns the address of the client listener, including the port if the OS chose it.
    ///
    /// # Errors
    /// Fails if there is no client listener or its address cannot be determined.
    pub fn clients_address(&self) -> io::Result<SocketAddr> {
        self.resources.client_listener.as_ref().ok_or(io::ErrorKind::AddrNotAvailable)?.local_addr()
    }

    /// Serves clients on a second listener, whose connections the protocol can
    /// [tell apart](Protocol::accepted_on_second_listener).
    ///
    /// # Errors
    /// Fails if the listener cannot be registered.
    pub fn add_client_listener(&mut self, listener: std::net::TcpListener) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        let mut listener = TcpListener::from_std(listener);
        let registry = self.resources.poll.registry();
        registry.register(&mut listener, SECOND_CLIENT_LISTENER, mio::Interest::READABLE)?;

        let replaced = self.resources.second_client_listener.replace(listener);
        assert!(replaced.is_none(), "a member has at most two client listeners");
        Ok(())
    }

    /// Returns a handle through which other threads can control the running member.
    #[must_use]
    pub fn handle(&self) -> Handle {
        self.resources.handles.handle.clone()
    }

    /// Returns a handle through which other threads can send requests to the node. `M` is the
    /// node's message type, or a client-facing subset with the same encoding.
    #[must_use]
    pub fn requests<M: Wire>(&self) -> MemberHandle<M> {
        self.resources.handles.handle.requests()
    }

    /// Serves until `stop` is set.
    ///
    /// # Errors
    /// If the node has to stop, for example because its disk failed.
    pub fn run(self, stop: &AtomicBool) -> Result<(), ServeError> {
        let slot = &Cell::new(None);
        // A trace needs every request in its encoded form.
        let mut sessions =
            Sessions::new(self.protocol, self.resources.recorder.is_none().then_some(slot));
        self.resources.run(
            &mut DirectDriver { driver: self.driver, slot, batch: Vec::new() },
            &mut sessions,
            stop,
        )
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
        mut options: Options,
        system: Option<&str>,
        founders: usize,
        has_door: bool,
    ) -> Result<Self, ServeError> {
        let lock = lock_directory(&options.data)?;
        let mut stored = MemberListFile::read(&options.data)?;
        let list = match &stored.list {
            Some(list) => apply_member_list(list, &mut options).map(|()| list.clone())?,
            None => MemberList::initial(&options.members, founders),
        };
        let poll = Poll::new()?;
        let names = member_names(&options);
        let (store, directory, levels) =
            begin_incarnation(&options, system, (list.founders, &stored))?;
        stored.persist_addresses(&options.members, &options.data);
        let recorder = |at| Recorder::create(at, &names, options.me, directory.incarnation);
        let recorder = options.trace.as_deref().map(recorder).transpose()?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);
        let mailbox = Arc::new(Mailbox::new(Arc::clone(&waker)));
        let clients = || listen(&poll, &options.clients.to_string(), CLIENT_LISTENER);
        Ok(Self {
            member_listener: listen(&poll, &options.members[options.me].address, MEMBER_LISTENER)?,
            client_listener: has_door.then(clients).transpose()?,
            second_client_listener: None,
            handles: HandleReceiver::new(Arc::clone(&waker), Arc::clone(&mailbox), names.len()),
            callers: Callers::new(mailbox),
            options,
            list,
            levels,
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
            member_names(&self.options).iter().map(|name| roster.add(name)).collect();
        // Reserve the IDs of future members, which must be the same on all members.
        (members.len()..MEMBERS_MAX).for_each(|at| _ = roster.add(&format!(" {at}")));
        let (me, incarnation) = (members[self.options.me], self.directory.incarnation);
        Identity { me, roster: Arc::new(roster), members, incarnation }
    }

    fn run(
        self,
        driver: &mut dyn AnyDriver,
        protocol: &mut dyn AnyProtocol,
        stop: &AtomicBool,
    ) -> Result<(), ServeError> {
        let time = self.new_time_state();
        let peers = Peers {
            links: Vec::new(),
            resolver: Resolver::new(Arc::clone(&self.waker)),
            unreached: SortedSet::new(),
            incarnations: Vec::new(),
            cluster: hash_text(&member_names(&self.options)[..self.list.founders].join(",")),
            list: self.list,
            levels: self.levels,
            sharing: super::sharing::SharedDataState::default(),
            heartbeats: super::heartbeats::Heartbeats::default(),
            keepalive: super::keepalive::Keepalive::start()?,
        };
        let disk = DiskState {
            store: self.store,
            _lock: self.lock,
            syncer: Syncer::new(self.waker),
            syncing: None,
            synced: None,
            needs_sync_record: false,
            unrecorded_write_at: None,
            last_recorded_at: Instant(0),
            sync_started_at: Instant(0),
            last_checkpoint_at: Instant(0),
            unsynced_checkpoint: None,
        };
        let runtime = Runtime {
            driver,
            protocol,
            disk,
            time,
            peers,
            inbound: Connections::new(self.options.members.len().max(MEMBERS_MAX)),
            effects: Effects { observing: self.recorder.is_some(), ..Effects::default() },
            options: self.options,
            poll: self.poll,
            recorder: self.recorder,
            member_listener: self.member_listener,
            client_listener: self.client_listener,
            second_client_listener: self.second_client_listener,
            handles: self.handles,
            callers: self.callers,
            directory: self.directory,
            protection: None,
            last_logged: SortedMap::new(),
            reported: ReportedState::default(),
            has_started: false,
            stopping: None,
            operator_error: None,
            halted: None,
        };
        runtime.run(stop)
    }

    #[allow(clippy::disallowed_methods, reason = "a real member uses the machine's clock")]
    fn new_time_state(&self) -> TimeState {
        let (me, incarnation) = (self.options.me as u64, self.directory.incarnation.into());
        TimeState {
            timers: Timers::default(),
            started: StdInstant::now(),
            turn_started_at: Instant(0),
            key: Lineage(draw_key(wall_ns(), DOMAIN_TCP, me, incarnation)),
            events: 0,
            last_event: 0,
            clock: Hybrid::default(),
            machines: KnownClocks::default(),
        }
    }
}

impl Connections {
    fn new(members: usize) -> Self {
        Self {
            connections: SortedMap::new(),
            max_clients: raise_open_file_limit(),
            next_token: FIRST_LINK + members,
            by_actor: SortedMap::new(),
            follow_ups: Vec::new(),
            free_client_ids: Vec::new(),
            ready_listeners: Vec::new(),
            readable_peers: SortedSet::new(),
            readable_clients: SortedSet::new(),
            last_served: CLIENT_LISTENER,
            batched: 0,
            outstanding_bytes: 0,
            paused: SortedSet::new(),
            buffer: vec![0; READ_BYTES],
            needs_flush: SortedSet::new(),
            stalls: SortedMap::new(),
            backlog_limit: usize::MAX,
        }
    }
}

fn member_names(options: &Options) -> Vec<&str> {
    options.members.iter().map(|peer| peer.name.as_str()).collect()
}

/// Replaces the members in `options` with those of a stored list.
fn apply_member_list(list: &MemberList, options: &mut Options) -> Result<(), ServeError> {
    let name = options.members[options.me].name.clone();
    options.members = list.peers(&options.members)?;
    match list.position(&name).filter(|at| !list.is_removed(*at)) {
        Some(me) => options.me = me,
        None => return Err(ServeError::Foreign(format!("{name} was removed from the cluster"))),
    }
    Ok(())
}

/// Opens a member's files and increments its incarnation count.
fn begin_incarnation(
    options: &Options,
    system: Option<&str>,
    list: (usize, &MemberListFile),
) -> Result<(Store<FileDevice>, DirectoryIdentity, FeatureLevels), ServeError> {
    let (mut store, mut directory) = DirectoryIdentity::open(options, system, list)?;
    let levels = FeatureLevels::load(&mut store, directory.group == 0)?;
    directory.incarnation = store.next_incarnation()?;
    if let Some(number) = options.fail_sync {
        // Do not count the syncs performed during startup.
        store.device_mut().fail_sync(number + STARTUP_SYNCS);
    }
    Ok((store, directory, levels))
}

/// Number of syncs before the node's first one; see [`Store::next_incarnation`].
const STARTUP_SYNCS: u64 = 1;

impl<N: Node, D: Protocol> fmt::Debug for Member<N, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("driver", &self.driver).finish_non_exhaustive()
    }
}

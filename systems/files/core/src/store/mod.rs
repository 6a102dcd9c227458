//! One member's access to the files: it writes and reads shards on all members, and looks after its
//! own.

mod download;
mod garbage;
mod maintenance;
mod redundancy;
mod removal;
mod reports;
mod settings;
mod upload;

use std::fmt;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use futures_util::future::{Either, select};
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Duration, Instant};

pub use self::download::Download;
pub use self::redundancy::Redundancy;
use self::reports::{Inventory, MemberReport};
pub use self::upload::{Upload, WrittenBlob};
use crate::index::{Command, Query, Rejection, Request, Response, Writer};
use crate::{ExtentId, Host, Membership, Scheme, ShardError, ShardRequest, WriteId};

/// How often a waiting request checks whether its member is considered down.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A member's settings.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// This member's position among all members.
    pub me: u8,
    /// The number of members when this one started.
    pub members: u8,
    /// The size of an extent.
    pub extent_bytes: u32,
    /// Extents below this size are stored as copies, so that a read needs only one disk.
    pub small_bytes: usize,
    /// How long a member that responds to pings may take for a shard.
    pub shard_timeout: Duration,
    /// The time between two pings, and half their timeout.
    pub ping_interval: Duration,
    /// The time between two passes of repair and garbage collection.
    pub pass_interval: Duration,
    /// The time between two passes that also verify every checksum.
    pub scrub_interval: Duration,
    /// How long garbage is kept for the downloads that are still reading it.
    pub grace: Duration,
    /// The limit on the bytes per second that repair and scrubbing process.
    pub background_rate: u64,
    /// The number of extents that a pass works on at once.
    pub repairs_max: usize,
}

impl Config {
    /// Returns the code for an extent of this size on this many members.
    pub(crate) fn scheme(&self, members: usize, size: usize) -> Scheme {
        let coded = Scheme::for_members(u8::try_from(members).unwrap_or(u8::MAX));
        if size < self.small_bytes { Scheme { data: 1, ..coded } } else { coded }
    }
}

/// The reason why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The index rejected it.
    Rejected(Rejection),
    /// Too few members responded. It had no effect.
    Unavailable(String),
    /// The index did not respond. It may have taken effect.
    Unknown(String),
    /// Too few disks have space, or the index has reached its memory limit. It had no effect.
    Full,
    /// An extent has lost more shards than it has parity.
    Damaged,
}

/// The results of a member's background work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Health {
    /// The number of complete passes since the member started.
    pub passes: u64,
    /// The shards that it has rebuilt since it started.
    pub repaired: u64,
    /// The extents that it has encoded anew since it started.
    pub reencoded: u64,
    /// The shards that it has removed since it started.
    pub collected: u64,
    /// The extents that the last pass left without their full redundancy.
    pub degraded: u64,
    /// Those of them that cannot be read.
    pub lost: u64,
}

/// A member's access to the files.
pub struct Store {
    host: Box<dyn Host>,
    config: Config,
    state: Mutex<StoreState>,
    epoch_lock: futures_util::lock::Mutex<()>,
}

#[derive(Debug, Default)]
struct StoreState {
    /// This member's writes, once it has an epoch.
    writer: Option<Writer>,
    /// The members that did not respond to the last request.
    down: SortedSet<u8>,
    /// The members whose disks take no more shards.
    full: SortedSet<u8>,
    /// The latest report of each member that is up, including this one.
    reports: SortedMap<u8, MemberReport>,
    /// Counts the reports of members that may have lost shards since their previous report.
    restarts: u64,
    inventory: Option<Inventory>,
    /// [`Host::latest_corruption`] at the start of the pass that produced the inventory.
    assessed_corruption: u64,
    /// The number of backups in progress on this member.
    pins: usize,
    /// This member's open writes, each with the number of retired members when it began.
    open_writes: SortedMap<WriteId, usize>,
    /// The time of each member's latest response.
    last_response: SortedMap<u8, Instant>,
    /// The extents in which reads have found damage.
    damaged: SortedSet<ExtentId>,
    /// Whether the next pass is due at once, and whether it is a scrub that keeps no garbage.
    is_pass_due: bool,
    is_scrub_requested: bool,
    health: Health,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Store {
    /// Creates a store. The host must also run [`Store::run_maintenance`].
    pub fn new(host: impl Host, config: Config) -> Arc<Self> {
        Arc::new(Self {
            host: Box::new(host),
            config,
            state: Mutex::default(),
            epoch_lock: Default::default(),
        })
    }

    /// Returns the settings.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }

    /// Changes the index.
    ///
    /// # Errors
    /// Fails if the index rejects the command or is unavailable.
    pub async fn execute(&self, command: Command) -> Result<Response, Error> {
        let result = self.call_index(Request::Change(command)).await;
        if result == Err(Error::Rejected(Rejection::Closed)) {
            // A late request of an earlier incarnation has ended this epoch.
            self.lock_state().writer = None;
        }
        result
    }

    /// Reads the index.
    ///
    /// # Errors
    /// Fails if the index rejects the query or is unavailable.
    pub async fn query(&self, query: Query) -> Result<Response, Error> {
        self.call_index(Request::Read(query)).await.map_err(Error::into_definite)
    }

    async fn call_index(&self, request: Request) -> Result<Response, Error> {
        match self.host.index(request).await {
            Ok(Response::Rejected(why)) => Err(Error::Rejected(why)),
            Ok(response) => Ok(response),
            Err(why) if !why.is_definite() => Err(Error::Unknown(why.text)),
            Err(why) if squall_replica::is_disk_full(&why) => Err(Error::Full),
            Err(why) => Err(Error::Unavailable(why.text)),
        }
    }

    /// Sends a request to a member's disk. It is given up once a ping to that member has failed.
    ///
    /// # Errors
    /// Fails if the disk does, or if the member does not respond.
    pub async fn call_shard(
        &self,
        member: u8,
        request: ShardRequest,
        bytes: Bytes,
    ) -> Result<Bytes, ShardError> {
        let (is_ping, sent) = (request == ShardRequest::Ping, self.host.now());
        let limit = if is_ping {
            self.config.ping_interval.saturating_mul(2)
        } else {
            self.config.shard_timeout
        };
        let timeout = pin!(async {
            for _ in 0..limit.0.div_ceil(POLL_INTERVAL.0) {
                self.host.sleep(POLL_INTERVAL).await;
                if !is_ping && self.is_down(member) {
                    break;
                }
            }
        });
        let result = match select(self.host.shard(member, request, bytes), timeout).await {
            Either::Left((result, _)) => result,
            Either::Right(_) => Err(ShardError::Unreachable),
        };
        let own_report = (is_ping && member == self.config.me).then(|| self.encode_report());
        let mut state = self.lock_state();
        match &result {
            Ok(report) if is_ping => {
                state.record_report(member, own_report.as_ref().unwrap_or(report));
            }
            Err(ShardError::Full) => drop(state.full.insert(member)),
            _ => {}
        }
        if result != Err(ShardError::Unreachable) {
            state.last_response.insert(member, self.host.now());
            // Extents that were written in its absence can now be encoded.
            state.is_pass_due |= state.down.remove(&member);
        } else if !is_ping || state.last_response.get(&member).is_none_or(|&heard| heard <= sent) {
            // A lost ping proves nothing if the member has responded since.
            state.down.insert(member);
            state.reports.remove(&member);
        }
        result
    }

    /// Waits before another attempt.
    pub(crate) async fn wait_before_retry(&self) {
        self.host.sleep(self.config.ping_interval).await;
    }

    fn is_down(&self, member: u8) -> bool {
        self.lock_state().down.contains(&member)
    }

    /// Returns whether a member is expected to store a new shard.
    fn is_writable(&self, member: u8) -> bool {
        let state = self.lock_state();
        !state.down.contains(&member) && !state.full.contains(&member)
    }

    fn membership(&self) -> Membership {
        let fixed =
            || Membership { active: (0..self.config.members).collect(), retired: Vec::new() };
        self.host.membership().unwrap_or_else(fixed)
    }

    /// Returns the code for an extent of this size while all members are up.
    fn scheme(&self, size: usize) -> Scheme {
        self.config.scheme(self.membership().active.len(), size)
    }

    /// Returns whether any extent has a shard on this member.
    ///
    /// # Errors
    /// Fails if the index is unavailable.
    pub async fn depends_on(&self, member: u8) -> Result<bool, Error> {
        let mut first = ExtentId::default();
        loop {
            let Response::Layouts(page) = self.query(Query::Extents(first)).await? else {
                return Err(Error::unexpected());
            };
            match page.last() {
                _ if page.iter().any(|(_, layout)| layout.homes.contains(&member)) => {
                    return Ok(true);
                }
                Some((ExtentId(write, number), _)) => first = ExtentId(*write, number + 1),
                None => return Ok(false),
            }
        }
    }

    fn lock_state(&self) -> MutexGuard<'_, StoreState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Error {
    /// Converts the error of a request that changes no file.
    fn into_definite(self) -> Self {
        match self {
            Self::Unknown(why) => Self::Unavailable(why),
            other => other,
        }
    }

    /// Returns the error for a response of the wrong kind, which only another version could send.
    #[must_use]
    pub fn unexpected() -> Self {
        Self::Unknown("the index sent an unexpected response".to_owned())
    }
}

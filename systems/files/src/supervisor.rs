//! The thread that follows the member list, inspects the disk, and checks that the shards belong to
//! the index before anything relies on that. It also schedules the expiry of multipart uploads.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use squall_cluster::{lock, stop};
use squall_node::Field;
use squall_shards::index::Query;
use squall_shards::{Membership, Store};
use squall_tcp::{Handle, MemberEntry, MemberList, MembershipState};
use tokio::runtime;

use crate::disk::{Disk, DiskOwner};
use crate::expiry::abort_expired_uploads;
use crate::node::snapshot_index;

const INTERVAL: Duration = Duration::from_millis(250);
/// The interval until the member has joined its cluster.
const STARTUP_INTERVAL: Duration = Duration::from_millis(20);
/// The time between two searches for expired multipart uploads.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

/// The facts that the supervisor keeps current.
#[derive(Debug)]
pub(crate) struct MemberStatus {
    pub(crate) membership: Mutex<Membership>,
    pub(crate) is_removal_pending: AtomicBool,
    /// Whether the shards may belong to another cluster, in which case they must not be served.
    pub(crate) may_be_foreign: AtomicBool,
    /// Whether the index is known to be at least as new as the shards.
    pub(crate) may_collect: AtomicBool,
    /// The reason why the member must stop.
    pub(crate) failure: OnceLock<String>,
}

/// Returns the members that store shards. A new member counts once it has joined.
pub(crate) fn shard_membership(list: &MemberList) -> Membership {
    let positions = |is_meant: fn(&MemberEntry) -> bool| {
        let members = (0..=u8::MAX).zip(&list.members);
        members.filter(|(_, member)| is_meant(member)).map(|(at, _)| at).collect()
    };
    Membership {
        active: positions(|member| member.standing == MembershipState::Active && member.disk != 0),
        retired: positions(|member| member.standing != MembershipState::Active),
    }
}

impl MemberStatus {
    pub(crate) fn new(membership: Membership, disk: &Disk) -> Self {
        Self {
            membership: Mutex::new(membership),
            is_removal_pending: false.into(),
            may_be_foreign: disk.owner().is_some().into(),
            may_collect: false.into(),
            failure: OnceLock::new(),
        }
    }
}

pub(crate) struct Supervisor {
    pub(crate) handle: Handle,
    pub(crate) status: Arc<MemberStatus>,
    pub(crate) disk: Arc<Disk>,
    pub(crate) store: Arc<Store>,
    pub(crate) runtime: runtime::Handle,
    pub(crate) data: PathBuf,
}

impl Supervisor {
    /// Runs until the member stops. The disk has its own thread, because it may hang.
    pub(crate) fn start(self) {
        let (handle, facts) = (self.handle.clone(), Arc::clone(&self.status));
        thread::spawn(move || watch_members(&handle, &facts));
        let supervisor = Arc::new(self);
        let for_expiry = Arc::clone(&supervisor);
        thread::spawn(move || for_expiry.expire_uploads());
        thread::spawn(move || supervisor.watch_disk());
    }

    /// Only the leader aborts uploads. A pass that fails is repeated at the next interval.
    fn expire_uploads(&self) -> Option<()> {
        let mut due = Instant::now();
        loop {
            thread::sleep(INTERVAL);
            if Instant::now() >= due && self.is_leader()? {
                self.runtime.block_on(abort_expired_uploads(&self.store)).ok();
                due = Instant::now() + EXPIRY_INTERVAL;
            }
        }
    }

    fn watch_disk(&self) -> Option<()> {
        let mut owner = self.verify_disk_owner()?;
        self.disk.set_owner(owner);
        self.status.may_collect.store(true, Relaxed);
        loop {
            thread::sleep(INTERVAL);
            self.disk.check_health();
            let applied = snapshot_index(&self.handle)?.map_or(0, |index| index.last_applied());
            if applied > owner.applied && !self.disk.has_failed() {
                owner.applied = applied;
                self.disk.set_owner(owner);
            }
        }
    }

    /// Waits until the index is known to match the shards. Stops the member if it does not.
    fn verify_disk_owner(&self) -> Option<DiskOwner> {
        let recorded = self.disk.owner();
        let cluster = loop {
            match self.handle.cluster_health()?.cluster {
                0 => thread::sleep(STARTUP_INTERVAL),
                cluster => break cluster,
            }
        };
        if recorded.is_some_and(|owner| owner.cluster != cluster) {
            return self.record_index_mismatch("belong to another cluster than its index");
        }
        self.status.may_be_foreign.store(false, Relaxed);
        let applied = loop {
            // A follower's replica may trail the leader that answers its query, and so proves
            // nothing.
            let leads = self.is_leader()?;
            let response = self.runtime.block_on(self.store.query(Query::Layouts(Vec::new())));
            match snapshot_index(&self.handle)?
                .filter(|_| response.is_ok())
                .map(|it| it.last_applied())
            {
                Some(applied) if recorded.is_none_or(|it| it.applied <= applied) => break applied,
                Some(_) if leads && self.is_leader()? => {
                    return self.record_index_mismatch(
                        "are newer than its index, which must be an old copy",
                    );
                }
                _ => thread::sleep(INTERVAL),
            }
        };
        Some(DiskOwner { cluster, applied })
    }

    fn is_leader(&self) -> Option<bool> {
        let fields = self.handle.status()?.node.fields;
        let leader = Field::Text("leader".to_owned());
        Some(fields.iter().any(|(name, field)| name == "role" && *field == leader))
    }

    fn record_index_mismatch(&self, problem: &str) -> Option<DiskOwner> {
        self.status.failure.get_or_init(|| {
            format!(
                "the shards in {} {problem}. None were deleted. Put the matching index back, or \
                 move the directory shards aside",
                self.data.display()
            )
        });
        stop::flag().store(true, Relaxed);
        None
    }
}

fn watch_members(handle: &Handle, facts: &MemberStatus) {
    while let Some(overview) = handle.overview() {
        if overview.list.version > 0 {
            *lock(&facts.membership) = shard_membership(&overview.list);
        }
        let is_leaving =
            overview.list.members.iter().any(|it| it.standing == MembershipState::Leaving);
        facts.is_removal_pending.store(is_leaving, Relaxed);
        thread::sleep(INTERVAL);
    }
}

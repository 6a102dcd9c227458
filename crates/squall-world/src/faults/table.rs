//! The table of all faults.

use std::cmp::Ordering;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{
    Fault, clock, disk, kill, network, partition, partition_one_way, partition_shapes, pause,
    servers, torn_write,
};

/// Identifies a [`Fault`]. Plans store it by its name, which also defines its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each fault has a help text")]
pub enum FaultKind {
    Partition,
    PartitionOneWay,
    PartitionRing,
    PartitionBridge,
    Kill,
    Pause,
    Drop,
    Dup,
    Delay,
    Reorder,
    ClockSkew,
    Disk,
    DiskLatent,
    DiskRot,
    DiskMisdirect,
    DiskMeta,
    TornWrite,
    PartitionLink,
    KillBetweenWrites,
    ServiceDelay,
    ServiceDrop,
    BitFlip,
    Truncate,
    LoseResponse,
    Reset,
    Stall,
    StallSync,
    DiskError,
    DiskFull,
    Redeploy,
    Command,
}

/// Every fault, in the order of [`FaultKind`]. The faults that only real servers have come last.
/// Hunts draw from a part of this list, so the order of the default faults affects their runs.
const TABLE: &[Fault] = &[
    partition::PARTITION,
    partition_one_way::PARTITION_ONE_WAY,
    partition_shapes::PARTITION_RING,
    partition_shapes::PARTITION_BRIDGE,
    kill::KILL,
    pause::PAUSE,
    network::DROP,
    network::DUP,
    network::DELAY,
    network::REORDER,
    clock::CLOCK_SKEW,
    disk::DISK,
    disk::DISK_LATENT,
    disk::DISK_ROT,
    disk::DISK_MISDIRECT,
    disk::DISK_META,
    torn_write::TORN_WRITE,
    partition_shapes::PARTITION_LINK,
    torn_write::KILL_BETWEEN_WRITES,
    network::SERVICE_DELAY,
    network::SERVICE_DROP,
    servers::BIT_FLIP,
    servers::TRUNCATE,
    servers::LOSE_RESPONSE,
    servers::RESET,
    servers::STALL,
    servers::STALL_SYNC,
    servers::DISK_ERROR,
    servers::DISK_FULL,
    servers::REDEPLOY,
    servers::COMMAND,
];

// A fault that takes its other fields from a similar one must have its own kind.
const _: () = {
    let mut index = 0;
    while index < TABLE.len() {
        assert!(TABLE[index].kind as usize == index, "the table must be in the order of the kinds");
        index += 1;
    }
};

/// The faults for nodes.
pub const FAULTS: &[Fault] = TABLE.split_at(FaultKind::BitFlip as usize).0;

/// Returns every fault, including those that only real servers have.
pub fn all() -> impl Iterator<Item = &'static Fault> {
    TABLE.iter()
}

/// Looks up a fault by name, including those that only real servers have.
#[must_use]
pub fn find(name: &str) -> Option<&'static Fault> {
    all().find(|fault| fault.name == name)
}

impl FaultKind {
    /// Returns the fault's definition.
    #[must_use]
    pub const fn fault(self) -> &'static Fault {
        &TABLE[self as usize]
    }

    /// Returns the fault's name on the command line and in plans.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.fault().name
    }

    /// Returns whether only real servers have the fault.
    #[must_use]
    pub(crate) const fn needs_servers(self) -> bool {
        self as usize >= FAULTS.len()
    }
}

impl Ord for FaultKind {
    fn cmp(&self, other: &Self) -> Ordering {
        self.name().cmp(other.name())
    }
}

impl PartialOrd for FaultKind {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for FaultKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for FaultKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let fault =
            find(&name).ok_or_else(|| de::Error::custom(format!("unknown fault {name}")))?;
        Ok(fault.kind)
    }
}

//! The table of all faults, with the properties on which other code bases its decisions.
//!
//! Code that treats some faults differently should test a [`Family`] or a [`Property`], not a name.

use self::HuntedOn::{
    AnyNode, BuiltInNodes, DurableNodes, DurablePrograms, Request, ServiceClients,
};
use self::OnServers::{Duration, Link, Nodes, Offset, Percent, RandomOnly, Sides, Unsupported};
use self::Property::{
    AffectsServices, HasOneTarget, HasOwnEffect, NeedsDataDirectory, NeedsFileHooks,
    NeedsPowerLoss, NeedsVirtualTime, ReplacesContainer, TearsWrites,
};
use super::{
    Fault, clock, disk, kill, network, partition, partition_one_way, partition_shapes, pause,
    servers, torn_write,
};

/// Faults with the same kind of effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Family {
    /// Links between nodes are cut.
    Partition,
    /// Nodes are killed and restarted.
    Crash,
    /// Nodes are suspended.
    Pause,
    /// Some messages are lost.
    Loss,
    /// Some messages arrive twice.
    Duplication,
    /// Some or all messages arrive late.
    Delay,
    /// Clocks jump or drift.
    ClockSkew,
    /// Simulated disks fail.
    Disk,
    /// A real server's files are damaged, so that it may never start again.
    Corruption,
    /// A command from a cluster file runs.
    Command,
    /// Responses from real servers do not reach their clients.
    LostResponse,
    /// The connections between servers are reset.
    Reset,
    /// Some threads of a server stop, while the others run.
    Stall,
    /// Calls on a server's files fail, and it is then restarted.
    DiskFailure,
}

/// The nodes on which a hunt injects a fault by default. A hunt lists its faults in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum HuntedOn {
    /// All nodes: the fault is part of any asynchronous network.
    AnyNode,
    /// Nodes that store data.
    DurableNodes,
    /// Programs that store data. Other nodes have a simulated disk, which `kill` already tears.
    DurablePrograms,
    /// The built-in nodes, which are designed for it.
    BuiltInNodes,
    /// None, unless the user asks for the fault.
    Request,
    /// A user's nodes that call a service.
    ServiceClients,
}

/// How a fault is applied to real servers, and what it needs in a cluster file's schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnServers {
    /// It cannot be applied.
    Unsupported,
    /// Only `--nemesis` can draw it.
    RandomOnly,
    /// It needs only its nodes.
    Nodes,
    /// It separates its nodes from others.
    Sides,
    /// It needs exactly two nodes.
    Link,
    /// It also needs a percentage of the messages.
    Percent,
    /// It also needs a delay.
    Duration,
    /// It also needs a positive or negative offset.
    Offset,
}

/// A behavior or a requirement that only some faults have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Property {
    /// It affects the messages of services, and none between nodes.
    AffectsServices,
    /// It waits for a write, and leaves it incomplete.
    TearsWrites,
    /// It needs programs to report their file operations.
    NeedsFileHooks,
    /// Its [`FaultAction`](super::FaultAction) may do nothing, because other code applies its
    /// effect. It still counts as in force.
    HasOwnEffect,
    /// On servers, each random event has a single target.
    HasOneTarget,
    /// Servers must run in virtual time.
    NeedsVirtualTime,
    /// The servers' disks must be able to lose unsynced writes.
    NeedsPowerLoss,
    /// It tests nothing unless a server has a data directory.
    NeedsDataDirectory,
    /// It replaces the container of a Compose service, after a grace period.
    ReplacesContainer,
}

struct Row {
    fault: Fault,
    family: Family,
    hunted_on: HuntedOn,
    on_servers: OnServers,
    properties: &'static [Property],
}

const fn row(fault: Fault, family: Family, hunted_on: HuntedOn, on_servers: OnServers) -> Row {
    Row { fault, family, hunted_on, on_servers, properties: &[] }
}

impl Row {
    const fn with(self, properties: &'static [Property]) -> Self {
        Self { properties, ..self }
    }
}

/// The faults for nodes. Seeds and released programs depend on the order, so add a row at the end.
/// Any [`HuntedOn`] but `Request` changes the runs of existing hunts, including the lessons'.
#[rustfmt::skip]
const NODE_ROWS: &[Row] = &[
    row(partition::PARTITION, Family::Partition, AnyNode, Sides),
    row(partition_one_way::PARTITION_ONE_WAY, Family::Partition, AnyNode, Sides),
    row(partition_shapes::PARTITION_RING, Family::Partition, AnyNode, RandomOnly),
    row(partition_shapes::PARTITION_BRIDGE, Family::Partition, AnyNode, RandomOnly),
    row(kill::KILL, Family::Crash, DurableNodes, Nodes),
    row(pause::PAUSE, Family::Pause, AnyNode, Nodes),
    row(network::DROP, Family::Loss, AnyNode, Percent),
    row(network::DUP, Family::Duplication, AnyNode, RandomOnly),
    row(network::DELAY, Family::Delay, AnyNode, Duration),
    row(network::REORDER, Family::Delay, AnyNode, RandomOnly),
    row(clock::CLOCK_SKEW, Family::ClockSkew, BuiltInNodes, Offset),
    row(disk::DISK, Family::Disk, BuiltInNodes, Unsupported),
    row(disk::DISK_LATENT, Family::Disk, Request, Unsupported),
    row(disk::DISK_ROT, Family::Disk, Request, Unsupported),
    row(disk::DISK_MISDIRECT, Family::Disk, Request, Unsupported),
    row(disk::DISK_META, Family::Disk, Request, Unsupported),
    row(torn_write::TORN_WRITE, Family::Crash, DurablePrograms, Nodes)
        .with(&[TearsWrites, HasOneTarget, NeedsPowerLoss, NeedsDataDirectory]),
    row(partition_shapes::PARTITION_LINK, Family::Partition, AnyNode, Link),
    row(torn_write::KILL_BETWEEN_WRITES, Family::Crash, DurablePrograms, Nodes)
        .with(&[NeedsFileHooks, HasOneTarget, NeedsVirtualTime, NeedsDataDirectory]),
    row(network::SERVICE_DELAY, Family::Delay, ServiceClients, Unsupported)
        .with(&[AffectsServices]),
    row(network::SERVICE_DROP, Family::Loss, Request, Unsupported).with(&[AffectsServices]),
];

/// The faults that only real servers have.
#[rustfmt::skip]
const SERVER_ROWS: &[Row] = &[
    row(servers::BIT_FLIP, Family::Corruption, Request, Nodes).with(&[HasOneTarget]),
    row(servers::TRUNCATE, Family::Corruption, Request, Nodes).with(&[HasOneTarget]),
    row(servers::LOSE_RESPONSE, Family::LostResponse, Request, Nodes).with(&[HasOwnEffect]),
    row(servers::RESET, Family::Reset, Request, Nodes)
        .with(&[HasOwnEffect, HasOneTarget, NeedsVirtualTime]),
    row(servers::STALL, Family::Stall, Request, Nodes)
        .with(&[HasOwnEffect, HasOneTarget, NeedsVirtualTime]),
    row(servers::STALL_SYNC, Family::Stall, Request, Nodes)
        .with(&[HasOwnEffect, HasOneTarget, NeedsVirtualTime, NeedsDataDirectory]),
    row(servers::DISK_ERROR, Family::DiskFailure, Request, Nodes)
        .with(&[HasOneTarget, NeedsVirtualTime, NeedsPowerLoss, NeedsDataDirectory]),
    row(servers::DISK_FULL, Family::DiskFailure, Request, Nodes)
        .with(&[HasOneTarget, NeedsVirtualTime, NeedsDataDirectory]),
    row(servers::REDEPLOY, Family::Crash, Request, Nodes).with(&[HasOneTarget, ReplacesContainer]),
    COMMAND_ROW,
];
const COMMAND_ROW: Row =
    row(servers::COMMAND, Family::Command, Request, Nodes).with(&[HasOwnEffect]);

/// Every kind of fault that can be simulated.
pub const FAULTS: &[Fault] = &{
    let mut faults = [NODE_ROWS[0].fault; NODE_ROWS.len()];
    let mut index = 0;
    while index < faults.len() {
        faults[index] = NODE_ROWS[index].fault;
        index += 1;
    }
    faults
};

/// Returns every kind of fault, including those that only real servers have.
pub fn all() -> impl Iterator<Item = &'static Fault> {
    rows().map(|row| &row.fault)
}

fn rows() -> impl Iterator<Item = &'static Row> {
    NODE_ROWS.iter().chain(SERVER_ROWS)
}

impl Fault {
    /// Returns the fault's row. A fault that is not in the table counts as a command.
    fn row(&self) -> &'static Row {
        rows().find(|row| row.fault.name == self.name).unwrap_or(&COMMAND_ROW)
    }

    /// Returns the fault's kind of effect.
    #[must_use]
    pub fn family(&self) -> Family {
        self.row().family
    }

    /// Returns the nodes on which a hunt injects the fault by default.
    #[must_use]
    pub fn hunted_on(&self) -> HuntedOn {
        self.row().hunted_on
    }

    /// Returns how the fault is applied to real servers.
    #[must_use]
    pub fn on_servers(&self) -> OnServers {
        self.row().on_servers
    }

    /// Returns `true` if the fault's row lists this property.
    #[must_use]
    pub fn has(&self, property: Property) -> bool {
        self.row().properties.contains(&property)
    }

    /// Returns `true` if the fault affects the messages of services, and none between nodes.
    #[must_use]
    pub fn affects_services(&self) -> bool {
        self.has(AffectsServices)
    }

    /// Returns `true` if events of this fault wait for a write and leave it incomplete.
    #[must_use]
    pub fn tears_writes(&self) -> bool {
        self.has(TearsWrites)
    }

    /// Returns `true` if the fault needs programs to report their file operations.
    #[must_use]
    pub fn needs_file_hooks(&self) -> bool {
        self.has(NeedsFileHooks)
    }

    /// Returns `true` if events of this fault wait until their node writes.
    #[must_use]
    pub fn waits_for_write(&self) -> bool {
        self.tears_writes() || self.needs_file_hooks()
    }

    /// Returns `true` if the fault reorders or repeats messages, which TCP never does.
    #[must_use]
    pub fn breaks_message_order(&self) -> bool {
        matches!(self.family(), Family::Duplication | Family::Delay)
    }

    /// Returns `true` if the fault affects simulated disks, which external programs lack.
    #[must_use]
    pub fn needs_simulated_disk(&self) -> bool {
        self.family() == Family::Disk
    }
}

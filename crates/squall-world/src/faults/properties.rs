//! The properties of faults, on which other code bases its decisions.
//!
//! Code that treats several faults alike should test a [`Family`] or a [`Property`], so that a new
//! fault gets the right treatment too.

use self::Property::{AffectsServices, NeedsFileHooks, TearsWrites};
use super::Fault;

/// Faults with the same kind of effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
pub enum Property {
    /// It affects the messages of services, and none between nodes.
    AffectsServices,
    /// It waits for a write, and leaves it incomplete.
    TearsWrites,
    /// It needs programs to report their file operations.
    NeedsFileHooks,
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

impl Fault {
    /// Returns `true` if the fault has this property.
    #[must_use]
    pub fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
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
        matches!(self.family, Family::Duplication | Family::Delay)
    }

    /// Returns `true` if the fault affects simulated disks, which external programs lack.
    #[must_use]
    pub fn needs_simulated_disk(&self) -> bool {
        self.family == Family::Disk
    }
}

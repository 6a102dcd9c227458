//! Gives a program on the system-call layer a disk that can lose power.

use std::io;
use std::path::Path;
use std::sync::OnceLock;

use squall_node::{ActorId, Instant, Moment};
use squall_world::faults::Skew;
use squall_world::{
    Finding, Host, HostInput, LifecycleChange, Line, OWN_TIME, Output, Outputs, Plan, Progress,
};

use crate::plan::RunError;
use crate::plan::knobs::Knobs;

/// Follows the changes to a data directory, and discards the unsynced ones if it is passed `true`.
pub type ProgramDisk = Box<dyn FnMut(bool) -> io::Result<()>>;

static DISK_FACTORY: OnceLock<fn(&Path) -> io::Result<ProgramDisk>> = OnceLock::new();

/// Sets the function that creates the disks for plans with the knob `power`. They share their rules
/// with those of servers, whose dependencies this crate avoids.
pub fn set_disk_factory(create: fn(&Path) -> io::Result<ProgramDisk>) {
    DISK_FACTORY.set(create).ok();
}

struct HostWithDisk {
    inner: Box<dyn Host>,
    disk: ProgramDisk,
    actor: ActorId,
    name: String,
}

/// Adds a disk to a program's host, if the plan asks for that.
pub(super) fn add_disk(
    inner: Box<dyn Host>,
    plan: &Plan,
    actor: ActorId,
    data: &Path,
) -> Result<Box<dyn Host>, RunError> {
    if !Knobs::of(plan).power {
        return Ok(inner);
    }
    let missing = || RunError::Environment("power loss needs the squall binary".to_owned());
    let disk = DISK_FACTORY.get().ok_or_else(missing)?(data);
    let disk = disk.map_err(|error| RunError::Environment(error.to_string()))?;
    Ok(Box::new(HostWithDisk { inner, disk, actor, name: plan.nodes[actor.index()].clone() }))
}

impl HostWithDisk {
    fn update_disk(&mut self, loses_power: bool, out: &mut Outputs) {
        let Err(error) = (self.disk)(loses_power) else { return };
        let what = format!("the node has data that a power loss cannot follow: {error}");
        let finding = Finding {
            code: OWN_TIME,
            node: self.name.clone(),
            line_no: None,
            column: None,
            raw: String::new(),
            what: what.clone(),
            help: "use kill instead of power".to_owned(),
        };
        out.list.push(Output::Line(Line { actor: self.actor, text: what, finding: Some(finding) }));
        out.list.push(Output::Done);
    }
}

impl Host for HostWithDisk {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        self.update_disk(false, out);
        self.inner.step(at, input, out)
    }

    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        let progress = self.inner.life(at, actor, change, out);
        if let LifecycleChange::Kill { power } = change {
            self.update_disk(power.is_some(), out);
        }
        progress
    }

    fn has_disk(&self) -> bool {
        true
    }

    fn collect(&mut self, at: Moment, out: &mut Outputs) -> Progress {
        self.inner.collect(at, out)
    }

    fn flush(&mut self) {
        self.inner.flush();
    }

    fn has_unread_input(&self) -> bool {
        self.inner.has_unread_input()
    }

    fn has_clock(&self) -> bool {
        self.inner.has_clock()
    }

    fn skew(&mut self, now: Instant, skew: Skew) {
        self.inner.skew(now, skew);
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

//! Gives a program a disk that can lose power. The system-call layer reports its syncs, or else
//! hooks write them to a [log](sync_log).

use std::path::{self, Path, PathBuf};
use std::sync::OnceLock;
use std::{io, mem};

use squall_node::{ActorId, Instant, Moment};
use squall_world::faults::Skew;
use squall_world::{
    Finding, Host, HostInput, Interruption, LifecycleChange, Line, OWN_TIME, Output, Outputs, Plan,
    ProcessSpec, Progress, WriteFaults,
};

use super::shim::{LaunchMode, course_hooks};
use super::sync_log::{self, PowerLoss};
use crate::plan::RunError;

/// Follows the changes to a data directory, and then applies a power loss if it is passed one.
pub type ProgramDisk = Box<dyn FnMut(Option<DataLoss>) -> io::Result<()>>;

/// The unsynced changes that a power loss discards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataLoss {
    /// All of them.
    Total,
    /// Some of them.
    Partial {
        /// The key for the random draws that select them.
        key: u64,
    },
}

static DISK_FACTORY: OnceLock<fn(&Path) -> io::Result<ProgramDisk>> = OnceLock::new();

/// Sets the function that creates the disks for plans with the knob `power`. They share their rules
/// with those of servers, whose dependencies this crate avoids.
pub fn set_disk_factory(create: fn(&Path) -> io::Result<ProgramDisk>) {
    DISK_FACTORY.set(create).ok();
}

enum Disk {
    Layer(ProgramDisk),
    /// The disk of a program that logs its syncs.
    Logged {
        data: PathBuf,
    },
}

impl Disk {
    fn follow_changes(&mut self) -> io::Result<()> {
        match self {
            Self::Layer(disk) => disk(None),
            Self::Logged { .. } => Ok(()),
        }
    }

    /// `loss` is `None` unless the crash is a power loss.
    fn crash(&mut self, loss: Option<DataLoss>) -> io::Result<()> {
        match self {
            Self::Layer(disk) => disk(loss),
            Self::Logged { data } => {
                if let Some(loss) = loss {
                    match loss {
                        DataLoss::Partial { key } => PowerLoss::apply_partly(data, key)?,
                        DataLoss::Total => PowerLoss::apply(data)?,
                    };
                }
                // The surviving data counts as durable from now on.
                sync_log::clear(data)
            }
        }
    }
}

struct HostWithDisk {
    inner: Box<dyn Host>,
    disk: Disk,
    actor: ActorId,
    name: String,
    /// The knob `partial_loss`.
    is_loss_partial: bool,
    /// Whether the log of syncs describes files that have since been replaced.
    is_log_stale: bool,
}

/// Makes a program report its syncs, if the plan asks for that.
pub(super) fn report_syncs(spec: &mut ProcessSpec, plan: &Plan) -> Result<(), RunError> {
    let knobs = &plan.knobs;
    let environment = |error: io::Error| RunError::Environment(error.to_string());
    if knobs.nodes.sync_log {
        let log = path::absolute(sync_log::log_path(&spec.data)).map_err(environment)?;
        spec.env.push((sync_log::VARIABLE.into(), log.into()));
        course_hooks::add_to_script(spec).map_err(environment)?;
    } else if knobs.nodes.power && LaunchMode::from_plan(plan) == LaunchMode::Layer {
        spec.env.push(("SQUALL_POWER".into(), "1".into()));
    } else if knobs.nodes.power {
        let why = "the knob power needs the knobs shim and layer, or sync_log";
        return Err(RunError::Plan(why.to_owned()));
    }
    Ok(())
}

/// Adds a disk to a program's host, if the plan asks for that.
pub(crate) fn add_disk(
    inner: Box<dyn Host>,
    plan: &Plan,
    actor: ActorId,
    data: &Path,
) -> Result<Box<dyn Host>, RunError> {
    let knobs = &plan.knobs;
    let environment = |error: io::Error| RunError::Environment(error.to_string());
    if knobs.nodes.sync_log {
        // The runs of a pool share their directory.
        sync_log::clear(data).map_err(environment)?;
    }
    if !knobs.nodes.power {
        return Ok(inner);
    }

    let missing = || RunError::Environment("power loss needs the squall binary".to_owned());
    let disk = match knobs.nodes.sync_log {
        true => Disk::Logged { data: data.to_owned() },
        false => Disk::Layer(DISK_FACTORY.get().ok_or_else(missing)?(data).map_err(environment)?),
    };
    let name = plan.nodes[actor.index()].clone();
    let is_loss_partial = knobs.nodes.partial_loss;
    Ok(Box::new(HostWithDisk { inner, disk, actor, name, is_loss_partial, is_log_stale: false }))
}

impl HostWithDisk {
    /// Returns the host if it may revert its files. The layer's disk would not notice that.
    fn revertible(&mut self) -> Option<&mut Box<dyn Host>> {
        matches!(self.disk, Disk::Logged { .. }).then_some(&mut self.inner)
    }

    fn end_run(&self, error: &io::Error, out: &mut Outputs) {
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
        if let Err(error) = self.disk.follow_changes() {
            self.end_run(&error, out);
        }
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
            let power = if mem::take(&mut self.is_log_stale) { None } else { power };
            let loss = power.map(|key| match self.is_loss_partial {
                true => DataLoss::Partial { key },
                false => DataLoss::Total,
            });
            if let Err(error) = self.disk.crash(loss) {
                self.end_run(&error, out);
            }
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

    fn watch_files(&mut self) {
        if let Some(host) = self.revertible() {
            host.watch_files();
        }
    }

    fn start_checkpoints(&mut self) {
        if let Some(host) = self.revertible() {
            host.start_checkpoints();
        }
    }

    fn interrupt_step(
        &mut self,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        let interruption = self.revertible()?.interrupt_step(faults, outputs)?;
        if let Disk::Logged { data } = &self.disk
            && interruption.replaced_files()
        {
            // With a log of other inodes, the power loss might discard synced data.
            self.is_log_stale = sync_log::rewind(data, interruption.later_checkpoints).is_err();
        }
        Some(interruption)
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

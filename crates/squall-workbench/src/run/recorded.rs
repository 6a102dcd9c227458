//! Replays a plan with a recorder in each program, and passes their turns to a listener.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use serde_json::{Value, json};
use squall_node::{ActorId, Instant, Moment};
use squall_terminal::stop;
use squall_world::faults::Skew;
use squall_world::{
    Bounds, Host, HostInput, Interruption, LifecycleChange, Output, Outputs, Plan, ProcessSpec,
    Progress, TurnListener, WriteFaults,
};

use super::builder::WorldBuilder;
use super::determinism::SharedBuffer;
use super::programs::process_spec_with_env;
use super::shim::{self, recorder};
use super::{sandbox, trace_header};
use crate::plan::RunError;

/// Returns the listener for a new incarnation of a node, given its data directory.
pub type ListenerFactory = Rc<dyn Fn(&str, &Path) -> Box<dyn TurnListener>>;

/// Replays a plan with recorders, which also evaluate `prints`. Returns its hash and its trace.
///
/// # Errors
/// If a program cannot be built or started.
pub fn run_recorded(
    plan: &Arc<Plan>,
    prints: &Value,
    listen: &ListenerFactory,
) -> Result<(u64, String), RunError> {
    let build = WorldBuilder::new(plan, Bounds::WORKBENCH)?;
    let mut world =
        sandbox::attach_program_nodes(build, plan, &[settings(plan, prints)], Some(listen))?;

    let trace = SharedBuffer::default();
    world.record(Box::new(trace.clone()), &trace_header(plan));
    Ok((world.run().hash, trace.text()))
}

/// Like [`process_spec`](super::programs::process_spec), with a recorder that evaluates `prints`.
///
/// # Errors
/// If the node's program cannot be built.
pub fn recorded_process_spec(
    plan: &Plan,
    node: &str,
    data: &Path,
    prints: &Value,
) -> Result<Option<ProcessSpec>, RunError> {
    process_spec_with_env(plan, node, data, &[settings(plan, prints)])
}

fn settings(plan: &Plan, prints: &Value) -> (OsString, OsString) {
    let settings = json!({ "root": source_root(plan).to_string_lossy(), "prints": prints });
    (recorder::VARIABLE.into(), settings.to_string().into())
}

/// Returns the directory of the program, or of the script that it interprets. The paths in a
/// recording are relative to it.
#[must_use]
pub fn source_root(plan: &Plan) -> PathBuf {
    let knobs = &plan.knobs;
    let cwd = std::env::current_dir()
        .unwrap_or_default()
        .join(knobs.nodes.node_cwd.clone().unwrap_or_default());
    let program = plan
        .nodes
        .iter()
        .find_map(|it| knobs.program(it))
        .map(|it| cwd.join(it))
        .unwrap_or_default();

    let root = if shim::is_interpreter(&program) {
        let script = knobs.nodes.args.iter().map(|it| cwd.join(it)).find(|it| it.is_file());
        script.as_deref().and_then(Path::parent).map_or(cwd, Path::to_owned)
    } else if program.is_dir() {
        program
    } else {
        program.parent().map_or(cwd, Path::to_owned)
    };
    root.canonicalize().unwrap_or(root)
}

/// Shows a program's turns to a listener, and hides the recorder's messages from the World.
pub(crate) struct RecordedHost {
    pub(crate) inner: Box<dyn Host>,
    pub(crate) node: String,
    pub(crate) data: PathBuf,
    pub(crate) listen: ListenerFactory,
    pub(crate) listener: Option<Box<dyn TurnListener>>,
}

impl RecordedHost {
    fn take_events(&mut self, first: usize, out: &mut Outputs) {
        let Some(listener) = &mut self.listener else { return };
        let mut outputs = out.list.split_off(first);
        outputs.retain(|output| match output {
            Output::Spoken(it) => !listener.take_output(&it.dest, &it.name, &it.body),
            _ => true,
        });
        out.list.append(&mut outputs);

        if listener.has_given_up() || stop::is_requested() {
            out.list.push(Output::Done);
        }
    }
}

impl Host for RecordedHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        if let (HostInput::Message { envelope, src, .. }, Some(listener)) =
            (input, &mut self.listener)
        {
            listener.begin_turn(at.now.0 / 1_000, Some(at.event.0), src, &envelope.body);
        }

        let first = out.list.len();
        let progress = self.inner.step(at, input, out);
        self.take_events(first, out);
        progress
    }

    fn collect(&mut self, at: Moment, out: &mut Outputs) -> Progress {
        let first = out.list.len();
        let progress = self.inner.collect(at, out);
        self.take_events(first, out);
        progress
    }

    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        if let LifecycleChange::Start { .. } = change {
            self.listener = Some((self.listen)(&self.node, &self.data));
        }

        let first = out.list.len();
        let progress = self.inner.life(at, actor, change, out);
        self.take_events(first, out);
        progress
    }

    fn flush(&mut self) {
        self.inner.flush();
    }

    fn watch_files(&mut self) {
        self.inner.watch_files();
    }

    fn start_checkpoints(&mut self) {
        self.inner.start_checkpoints();
    }

    fn interrupt_step(
        &mut self,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        self.inner.interrupt_step(faults, outputs)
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

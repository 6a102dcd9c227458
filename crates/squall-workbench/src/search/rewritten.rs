//! Replays a plan whose source files have been rewritten, for `runtimes/experiments.md`.
//!
//! The rewritten files are in a *mirror*: a temporary directory that has each one under its
//! absolute path. The directories on those paths have links to all their other entries, so a
//! program finds its libraries and its configuration where it expects them.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{env, fs};

use squall_world::{Bounds, Guard, Plan, ProcessPool, TurnListener};

use super::hunt::outcomes_by_function;
use crate::plan::RunError;
use crate::run::builder::WorldBuilder;
use crate::run::power::add_disk;
use crate::run::programs::process_spec_with_env;
use crate::run::recorded::{ListenerFactory, RecordedHost, source_root};
use crate::run::sandbox::{self, TempDir};
use crate::run::shim;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};

const SETTING_VARIABLE: &str = "SQUALL_EXPERIMENT";
/// Python would save its compiled files through the first, and Go would query the second.
const UNLINKED_NAMES: [&str; 2] = ["__pycache__", ".git"];

/// A plan whose programs are in a mirror, and the processes for its replays.
#[derive(Debug)]
pub struct RewrittenPlan {
    plan: Arc<Plan>,
    pool: (ProcessPool, TempDir),
    _mirror: (TempDir, Option<Guard>),
}

/// The result of a replay.
#[derive(Debug)]
pub struct RewrittenRun {
    /// The verdict.
    pub checked: CheckedRun,
    /// The number of events, which is a measure of its cost.
    pub events: u64,
    /// The number of requests that got a result, rather than an error or no response.
    pub results: u64,
    /// The turns of all nodes, in order.
    pub turns: Vec<TurnLog>,
}

/// A node's stderr output at one instant of virtual time, which may span several turns.
#[derive(Debug)]
pub struct TurnLog {
    /// The node's name.
    pub node: String,
    /// Its incarnation, from 0.
    pub life: u32,
    /// The time in µs. `None` if the incarnation has never got any input.
    pub t: Option<u64>,
    /// The output.
    pub stderr: Vec<u8>,
}

/// Collects one node's turns in a list that all nodes share.
#[derive(Clone, Debug)]
struct TurnCollector {
    node: String,
    turns: Arc<Mutex<Vec<TurnLog>>>,
}

impl RewrittenPlan {
    /// `files` has the new contents of each file, by its canonical path.
    ///
    /// # Errors
    /// If the temporary directories cannot be written.
    pub fn new(plan: &Plan, files: &BTreeMap<PathBuf, String>) -> Result<Self, RunError> {
        // The pool's directory is in memory, where programs may not be executable.
        let mirror = sandbox::create_guarded_dir(&env::temp_dir())?;
        let failed = |error| RunError::Environment(format!("cannot copy the program: {error}"));
        fill_mirror(mirror.0.path(), files).map_err(failed)?;

        let plan = Arc::new(relocate(plan, mirror.0.path()));
        Ok(Self { plan, pool: sandbox::create_pool(true)?, _mirror: mirror })
    }

    /// Returns whether the run ends without its final requests.
    #[must_use]
    pub fn is_safety_only(&self) -> bool {
        self.plan.knobs.clients.safety_only
    }

    /// Makes every later incarnation a new process.
    ///
    /// # Errors
    /// If a temporary directory cannot be created.
    pub fn stop_using_launchers(&mut self) -> Result<(), RunError> {
        self.pool = sandbox::create_pool(false)?;
        Ok(())
    }

    /// Replays the plan with a setting for each node, for at most `events_max` events. Returns
    /// `None` if a node exits or hangs.
    ///
    /// # Errors
    /// If a program cannot be built.
    pub fn run(
        &self,
        setting: &dyn Fn(&str) -> String,
        events_max: u64,
    ) -> Result<Option<RewrittenRun>, RunError> {
        let (plan, (pool, dir)) = (&self.plan, &self.pool);
        let mut build = WorldBuilder::new(plan, Bounds { events_max, ..Bounds::WORKBENCH })?;
        let (turns, data) = (Arc::default(), dir.path().join("data"));

        for (at, node) in plan.nodes.iter().enumerate() {
            let env = [(SETTING_VARIABLE.into(), setting(node).into())];
            let Some(spec) = process_spec_with_env(plan, node, &data, &env)? else {
                build.add_built_in_node(at)?;
                continue;
            };
            let collector = TurnCollector { node: node.clone(), turns: Arc::clone(&turns) };
            let (place, data) = (build.next_host_identity(at), spec.data.clone());
            let log = Box::new(collector.clone());
            let host = RecordedHost {
                inner: pool.create_recorded_host(spec, &place, log, Box::new(io::sink())),
                node: node.clone(),
                data: data.clone(),
                listen: collector.into_factory(),
                listener: None,
            };
            let host = add_disk(Box::new(host), plan, place.actor, &data)?;
            build.world.assign_host(place.actor, host);
        }

        let report = build.world.run();
        if pool.take_abandoned_flag() {
            return Ok(None);
        }
        let events = report.events;
        let checked = check_run_without_minimizing(plan, report);
        let results = outcomes_by_function(plan, &checked).values().map(|it| it.served).sum();
        Ok(Some(RewrittenRun {
            checked,
            events,
            results,
            turns: std::mem::take(&mut lock(&turns)),
        }))
    }
}

fn in_mirror(mirror: &Path, path: &Path) -> PathBuf {
    mirror.join(path.strip_prefix("/").unwrap_or(path))
}

fn fill_mirror(mirror: &Path, files: &BTreeMap<PathBuf, String>) -> io::Result<()> {
    let mut directories = Vec::new();
    for (path, text) in files {
        let copy = in_mirror(mirror, path);
        fs::create_dir_all(copy.parent().unwrap_or(mirror))?;
        fs::write(&copy, text)?;
        fs::set_permissions(&copy, fs::metadata(path)?.permissions())?;
        directories.extend(path.ancestors().skip(1));
    }
    directories.sort_unstable();
    directories.dedup();

    // The program cannot need the entries of a directory that the user may not list.
    for entry in directories.into_iter().flat_map(fs::read_dir).flatten().flatten() {
        let link = in_mirror(mirror, &entry.path());
        let is_unlinked = UNLINKED_NAMES.iter().any(|name| entry.file_name() == *name);
        if !is_unlinked && !link.exists() {
            symlink(entry.path(), link)?;
        }
    }
    Ok(())
}

/// Returns the plan that runs the programs in a mirror.
fn relocate(original: &Plan, mirror: &Path) -> Plan {
    let (mut plan, root) = (original.clone(), source_root(original));
    let nodes = &mut plan.knobs.nodes;
    let cwd =
        env::current_dir().unwrap_or_default().join(nodes.node_cwd.clone().unwrap_or_default());
    let locate = |path: &Path| {
        let canonical = cwd.join(path).canonicalize().ok()?;
        canonical.starts_with(&root).then(|| in_mirror(mirror, &canonical))
    };

    for program in nodes.bin.iter_mut().chain(nodes.bins.values_mut()) {
        let path = cwd.join(&*program);
        if shim::is_go_binary(&path) {
            *program = in_mirror(mirror, &shim::find_go_source(&path, Some(&root)).unwrap_or(path));
        } else if let Some(copy) = locate(program).filter(|_| !shim::is_interpreter(&path)) {
            *program = copy;
        }
    }
    for argument in &mut nodes.args {
        if let Some(copy) = locate(argument.as_ref()).filter(|it| it.is_file()) {
            *argument = copy.to_string_lossy().into_owned();
        }
    }
    if let Some(directory) = &mut nodes.node_cwd {
        *directory = in_mirror(mirror, &cwd.canonicalize().unwrap_or(cwd));
    }
    plan
}

impl TurnCollector {
    fn into_factory(self) -> ListenerFactory {
        Rc::new(move |_, _| {
            let life = self.with_last_turn(|turn| turn.life + 1).unwrap_or(0);
            self.add_turn(life, None);
            Box::new(self.clone())
        })
    }

    fn add_turn(&self, life: u32, t: Option<u64>) {
        let turn = TurnLog { node: self.node.clone(), life, t, stderr: Vec::new() };
        lock(&self.turns).push(turn);
    }

    fn with_last_turn<T>(&self, action: impl FnOnce(&mut TurnLog) -> T) -> Option<T> {
        lock(&self.turns).iter_mut().rfind(|turn| turn.node == self.node).map(action)
    }
}

impl TurnListener for TurnCollector {
    fn begin_turn(&mut self, t: u64, _: Option<u64>, _: &str, _: &[u8]) {
        // Output written during startup belongs to the first turn.
        let last = self.with_last_turn(|turn| (turn.life, *turn.t.get_or_insert(t)));
        if let Some((life, _)) = last.filter(|(_, begun)| *begun != t) {
            self.add_turn(life, Some(t));
        }
    }

    fn take_output(&mut self, _: &str, _: &str, _: &[u8]) -> bool {
        false
    }

    fn has_given_up(&self) -> bool {
        false
    }
}

impl Write for TurnCollector {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.with_last_turn(|turn| turn.stderr.extend_from_slice(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn lock(turns: &Mutex<Vec<TurnLog>>) -> MutexGuard<'_, Vec<TurnLog>> {
    turns.lock().unwrap_or_else(PoisonError::into_inner)
}

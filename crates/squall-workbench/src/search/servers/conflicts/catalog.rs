//! Collects the distinct windows of all surveys, and the data that each operation uses.

use squall_collections::{SortedSet, sort};
use squall_history::Kind;
use squall_view::accesses::{Attempt, Footprint, Survey, Window};
use squall_world::Plan;
use squall_world::operations::{ArgumentSpec, OperationSpec};

use super::super::ServerRun;
use super::super::episode::MS;
use super::requests::{Request, Scene};

/// The limits on distinct windows, and on the ways to reach each. Further ones are ignored.
const TARGETS_MAX: usize = 256;
const PATHS_MAX: usize = 6;
/// A trial waits for a request or for a worker for at most this long.
const WAIT_MS_MAX: u64 = 5_500;
const NS_PER_MS: u64 = 1_000_000;

pub(super) struct Catalog {
    pub(super) nodes: Vec<String>,
    pub(super) operations: Vec<Operation>,
    pub(super) targets: Vec<Target>,
    pub(super) client_timeout_ms: u64,
    /// The names of the arguments that select data.
    key_arguments: SortedSet<String>,
}

pub(super) struct Operation {
    pub(super) spec: OperationSpec,
    pub(super) is_retried: bool,
    /// The data of its requests, and of the background work that they cause.
    pub(super) footprint: Footprint,
    /// The longest time until its response, and the longest time of its background work.
    pub(super) latency_ms: u64,
    pub(super) background_ms: u64,
}

/// A window, merged over all its occurrences.
pub(super) struct Target {
    /// Its `at_ms` is that of the first occurrence, and counts from the start of the load.
    pub(super) window: Window,
    /// The operation whose requests reach it, unless they cannot be chosen.
    pub(super) operation: Option<usize>,
    /// The nodes that make its call. A driver is not among them.
    pub(super) callers: Vec<String>,
    /// The series of requests whose last one has reached it, with the shortest first.
    pub(super) paths: Vec<Vec<Request>>,
}

impl Catalog {
    pub(super) fn new(plan: &Plan) -> Self {
        let knobs = &plan.knobs;
        let operation = |spec: &OperationSpec| Operation {
            spec: spec.clone(),
            is_retried: spec.max_retries(knobs.clients.retries) > 0,
            footprint: Footprint::default(),
            latency_ms: 0,
            background_ms: 0,
        };
        Self {
            nodes: plan.nodes.clone(),
            operations: knobs
                .workload
                .operations
                .iter()
                .filter(|it| it.weight > 0)
                .map(operation)
                .collect(),
            targets: Vec::new(),
            client_timeout_ms: knobs.clients.rpc_timeout_ms.unwrap_or(0),
            key_arguments: SortedSet::new(),
        }
    }

    /// Returns whether an argument names an entity, as opposed to an amount or a payload.
    pub(super) fn is_key(&self, name: &str, spec: &ArgumentSpec) -> bool {
        matches!(spec, ArgumentSpec::HotKey { .. }) || self.key_arguments.contains(name)
    }

    pub(super) fn add_run(&mut self, scenes: &[Scene], run: &ServerRun) {
        let origin_ms = run.load_started_ns / NS_PER_MS;
        let attempts = attempts_of(run);
        let path_of = |request: u64| {
            let start_ms = attempts.get(usize::try_from(request).ok()?)?.start_ms.cast_unsigned();
            let scene = scenes.iter().rfind(|it| origin_ms + it.at_us / MS <= start_ms + 1)?;
            Some(&scene.requests[..])
        };

        // Drivers may outlast the load.
        let end_ms = match attempts.is_empty() {
            true => i64::MAX,
            false => (origin_ms + run.plan.phases.main_ms).cast_signed(),
        };
        let windows = Survey::new(&run.activity, &attempts, end_ms).windows;

        let mut requests = Vec::new();
        for attempt in &attempts {
            let Some([.., request]) = path_of(attempt.request) else { continue };
            let own = windows.iter().filter(|it| it.request == Some(attempt.request));
            requests.push((request, self.operations[request.operation].add(attempt, own)));
        }
        self.find_key_arguments(&requests);

        for mut window in windows {
            window.at_ms = window.at_ms.saturating_sub(origin_ms);
            window.delay_ms = window.delay_ms.min(WAIT_MS_MAX);
            window.rest_ms = window.rest_ms.min(WAIT_MS_MAX);
            let path = window.request.and_then(path_of).unwrap_or_default();
            if path.is_empty() == scenes.is_empty() {
                self.add_window(window, path);
            }
        }
    }

    /// Small numbers coincide, so an argument must be in the keys of most of its requests.
    fn find_key_arguments(&mut self, requests: &[(&Request, Footprint)]) {
        for (index, operation) in self.operations.iter().enumerate() {
            let own = || requests.iter().filter(|(request, _)| request.operation == index);
            for name in operation.spec.args.keys() {
                let matches = own().filter(|(request, footprint)| {
                    let text = request.args.get(name).map(ToString::to_string).unwrap_or_default();
                    footprint.keys.contains(text.trim_matches('"'))
                });
                if 3 * matches.count() > 2 * own().count() {
                    self.key_arguments.insert(name.clone());
                }
            }
        }
    }

    fn add_window(&mut self, window: Window, path: &[Request]) {
        let operation = path.last().map(|request| request.operation);
        let shape =
            |it: &Window| (it.repetition, it.is_background, it.is_routine, it.precedes_commit);
        let is_same = |known: &Target| {
            known.window.site == window.site
                && shape(&known.window) == shape(&window)
                && (known.operation == operation || window.is_routine)
        };
        if !self.targets.iter().any(is_same) && self.targets.len() < TARGETS_MAX {
            let window = window.clone();
            self.targets.push(Target { window, operation, callers: Vec::new(), paths: Vec::new() });
        }
        let Some(target) = self.targets.iter_mut().find(|it| is_same(it)) else { return };

        target.window.delay_ms = target.window.delay_ms.max(window.delay_ms);
        target.window.rest_ms = target.window.rest_ms.max(window.rest_ms);
        target.window.task.merge(&window.task);
        if self.nodes.contains(&window.node) && !target.callers.contains(&window.node) {
            target.callers.push(window.node);
        }

        target.paths.push(path.to_vec());
        sort::by_key(&mut target.paths, Vec::len);
        target.paths.truncate(PATHS_MAX);
    }
}

impl Operation {
    /// Adds a request with its windows, and returns their data.
    fn add<'w>(
        &mut self,
        attempt: &Attempt,
        windows: impl Iterator<Item = &'w Window>,
    ) -> Footprint {
        let latency_ms = attempt.end_ms.map_or(0, |end_ms| end_ms.abs_diff(attempt.start_ms));
        self.latency_ms = self.latency_ms.max(latency_ms).min(WAIT_MS_MAX);

        let mut footprint = Footprint::default();
        for window in windows.filter(|window| !window.is_routine) {
            footprint.merge(&window.task);
            if window.is_background {
                let length_ms = window.delay_ms + window.rest_ms;
                self.background_ms = self.background_ms.max(length_ms).min(WAIT_MS_MAX);
            }
        }
        self.footprint.merge(&footprint);
        footprint
    }
}

/// Returns the requests of the load, numbered from 0.
fn attempts_of(run: &ServerRun) -> Vec<Attempt> {
    let to_ms = |ns: u64| (ns / NS_PER_MS).cast_signed();
    let mut attempts = Vec::new();
    for operation in &run.checked.history.operations().list {
        let (Some(node), false) = (&operation.invocation.node, operation.is_final()) else {
            continue;
        };
        let mut attempt = Attempt::default();
        attempt.request = attempts.len() as u64;
        attempt.node = node.to_string();
        attempt.arguments = format!("{:?}", operation.invocation.value);
        attempt.start_ms = to_ms(operation.invocation.time);
        attempt.end_ms = operation.completion.map(|event| to_ms(event.time));
        attempt.may_continue = operation.outcome() == Kind::Info;
        attempts.push(attempt);
    }
    attempts
}

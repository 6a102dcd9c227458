//! The clients of `operations`, which draw each request's name and arguments from the seed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use serde_json::{Map, Value};
use squall_node::Random;
use squall_workload::{Body, Machine, ProbeRequests, Request, Turn, Workload, slot_random};
use squall_world::Plan;
use squall_world::operations::{
    ArgumentSpec, ChosenRequest, OPERATIONS, OperationSpec, RESULT_KEY,
};

/// The errors by which a server declines a request in the course of its business.
pub(super) const REFUSALS: [&str; 6] = [
    "precondition-failed",
    "key-does-not-exist",
    "key-already-exists",
    "txn-conflict",
    "not-yet",
    "abort",
];
/// The number of each operation's latest successes from which later arguments are drawn.
const RECENT_MAX: usize = 8;
/// With the knob `old_keys`, one in this many requests has the keys of an earlier one.
const OLD_KEY_ONE_IN: u64 = 4;

pub(super) static WORKLOAD: Workload = Workload {
    name: OPERATIONS,
    help: "the operations of a cluster file, judged by its own check",
    functions: &[],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(OperationClients::new(plan)),
    check: super::check::check,
    figures: &[],
    options: &[],
    promise: "every operation succeeds at least once",
    rpcs: "NAME {ARGUMENTS} -> NAME_ok with any fields, or error 22 for a regular refusal",
};

#[derive(Clone)]
struct OperationClients {
    specs: Vec<(&'static str, OperationSpec)>,
    /// The nodes that have clients.
    targets: Vec<String>,
    seed: u64,
    /// The number of slots in the main phase.
    slots: u64,
    revisits_keys: bool,
    chosen: Vec<ChosenRequest>,
    /// The values of each operation's latest successes.
    recent: BTreeMap<&'static str, VecDeque<Value>>,
}

/// Returns a name that lives as long as a request's must. Each is allocated only once.
fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names.get(name).copied().unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}

impl OperationClients {
    fn new(plan: &Plan) -> Self {
        let specs = plan.knobs.workload.operations.iter();
        Self {
            specs: specs.map(|spec| (intern(&spec.name), spec.clone())).collect(),
            targets: plan.nodes.iter().filter(|it| plan.is_target(it)).cloned().collect(),
            seed: plan.seed,
            slots: plan.ops.to,
            revisits_keys: plan.knobs.workload.old_keys,
            chosen: plan.knobs.workload.chosen_requests.clone(),
            recent: BTreeMap::new(),
        }
    }

    fn is_sent_by(&self, spec: &OperationSpec, worker: usize) -> bool {
        let node = worker.checked_rem(self.targets.len());
        node.is_some_and(|node| spec.is_sent_to(&self.targets[node]))
    }

    /// Draws the remaining arguments. Returns `None` if no earlier request has provided one.
    fn complete(&self, chosen: &ChosenRequest, random: &mut Random) -> Option<Request> {
        let (f, spec) = self.specs.iter().find(|(name, _)| *name == chosen.operation)?;
        let latest = |name: &str| self.recent.get(name)?.front();

        let mut args = Map::new();
        for (name, argument) in &spec.args {
            let value = match chosen.args.get(name) {
                Some(value) => value.clone(),
                None => argument.draw((name, chosen.slot + 1), random, &latest)?,
            };
            args.insert(name.clone(), value);
        }
        Some(Request::from_map(f, &args.into()))
    }

    /// Draws one of the operations that are wanted and whose arguments exist.
    fn draw(
        &self,
        (number, random): (u64, &mut Random),
        is_wanted: impl Fn(&OperationSpec) -> bool,
    ) -> Option<Request> {
        let is_possible = |spec: &OperationSpec| {
            is_wanted(spec) && spec.prerequisites().all(|it| self.recent.contains_key(it))
        };
        let mut choices = self.specs.iter().filter(|(_, spec)| is_possible(spec));
        let total: u64 = choices.clone().map(|(_, spec)| u64::from(spec.weight)).sum();
        let (ticket, mut passed) = (random.below(total.max(1)), 0);
        let (f, spec) = choices.find(|(_, spec)| {
            passed += u64::from(spec.weight);
            ticket < passed
        })?;
        // Arguments that come from one operation come from the same request.
        let age = usize::try_from(random.below(RECENT_MAX as u64)).ok()?;
        let earlier = |name: &str| self.recent.get(name).map(|all| &all[age % all.len()]);
        let revisits = self.revisits_keys
            && (1..=self.slots).contains(&number)
            && random.below(OLD_KEY_ONE_IN) == 0;
        let old_number = revisits.then(|| random.below(number));
        let args = spec.args.iter().map(|(name, argument)| {
            let is_key = matches!(argument, ArgumentSpec::HotKey { .. });
            let number = old_number.filter(|_| is_key).unwrap_or(number);
            Some((name.clone(), argument.draw((name, number), random, &earlier)?))
        });
        Some(Request::from_map(f, &args.collect::<Option<Map<_, _>>>()?.into()))
    }
}

impl Machine for OperationClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if let Some(chosen) = self.chosen.iter().find(|it| it.slot == at.slot) {
            return self.complete(chosen, random);
        }
        self.draw((at.slot + 1, random), |spec| self.is_sent_by(spec, at.worker))
    }

    /// A final write could still be in progress when the check runs, so only reads are sent.
    fn last(&mut self, at: Turn) -> Option<Request> {
        let is_wanted = |it: &OperationSpec| it.read_only && self.is_sent_by(it, at.worker);
        self.draw((at.slot + 1, &mut slot_random(self.seed, at.slot)), is_wanted)
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let field =
            |key| Some((str::to_owned(key), serde_json::from_str(reply.field(key)?.get()).ok()?));
        let result: Map<_, _> = reply.unknown_keys(&[]).filter_map(field).collect();
        Ok(request.value_with(RESULT_KEY, result.into()))
    }

    fn more(&mut self, _: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let value = serde_json::from_str(&self.reply(request, reply).ok()?).ok()?;
        let recent = self.recent.entry(request.f).or_default();
        recent.truncate(RECENT_MAX - 1);
        recent.push_front(value);
        None
    }

    fn is_idempotent(&self, f: &str) -> bool {
        self.specs.iter().any(|(name, spec)| *name == f && spec.read_only)
    }

    fn is_result(&self, _: &str, error: &str) -> bool {
        REFUSALS.contains(&error)
    }

    fn probes(&self) -> Option<ProbeRequests> {
        const WRITES: u64 = 4;
        // These numbers follow those of the final requests, which have one for each worker.
        let numbers = (0..WRITES).map(|it| self.slots + 10_000 + it);
        let write = |it| self.draw((it, &mut slot_random(self.seed, it)), |spec| !spec.read_only);
        let mut probes = ProbeRequests::new([], |_| false, |_| Request::without_fields(""));
        probes.writes = numbers.filter_map(write).collect();
        Some(probes)
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

//! The plan, which is the complete input of a run: `seed → generator → plan → run`.
//!
//! A run reads only its plan. Plans can be edited, compared and shrunk, and remain valid when the
//! generator changes. All numbers are integers, and unknown fields are errors.

mod check;
mod duplicate_keys;

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use squall_node::ActorId;
use xxhash_rust::xxh3::xxh3_64;

use crate::edit::Edit;
use crate::faults::{Fault, FaultAction, FaultKind};
use crate::knobs::Knobs;
use crate::latency::Shape;
use crate::trigger::Trigger;

pub use self::check::check_node_name;
pub(crate) use self::check::{TIME_MAX_US, check_actor_name};

/// The version of the functions that generate a plan from a seed.
///
/// | version | new |
/// |---|---|
/// | 1 | |
/// | 2 | a fault schedule for runs without an interval; built-in nodes that recover faster |
/// | 3 | clients that can pipeline; the systems' production nodes as built-in nodes |
/// | 4 | a closer model of Linux; plans of simulated servers record their environment |
/// | 5 | a crash within a step keeps the messages that preceded it |
///
/// Plans from earlier versions still run, but only the [build](Plan::build) that made a plan is
/// sure to repeat its hash.
pub const GENERATOR: u32 = 5;

/// The complete description of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// Always `squall-plan`.
    pub format: String,
    /// The version of the plan format.
    pub v: u32,
    /// The [`GENERATOR`] version of the program that created the plan.
    pub generator: u32,
    /// The [build](crate::build_id) of squall that made the plan, or last saved it with a run. The
    /// plans of 8911823 and earlier have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// The workload.
    pub workload: String,
    /// The seed for all random draws, written as `0x…`.
    #[serde(with = "hex")]
    pub seed: u64,
    /// `virtual` or `wall`.
    pub clock: ClockKind,
    /// Names of the server nodes, in order.
    pub nodes: Vec<String>,
    /// The settings for the nodes, the clients, the checkers and the workload.
    #[serde(default)]
    pub knobs: Knobs,
    /// The network latency.
    pub network: NetworkPlan,
    /// The latency of disk syncs and reads.
    pub disk: DiskPlan,
    /// The durations of the phases.
    pub phases: PhasesPlan,
    /// The clients' operations.
    pub ops: OpsPlan,
    /// The faults, ordered by start time.
    #[serde(default)]
    pub events: Vec<EventPlan>,
    /// Changes to individual messages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<Edit>,
    /// A guarantee of the World that this run deliberately violates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub law_breaker: Option<String>,
    /// The expected outcome, if the plan was saved to reproduce one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<Expectation>,
}

/// The expected outcome of a saved plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// The expected verdict.
    pub verdict: String,
    /// The promise that is expected to be violated, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promise: Option<String>,
}

/// The clock that a run uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClockKind {
    /// Virtual time, which jumps to the next event.
    Virtual,
    /// Real time.
    Wall,
}

/// One-way delays between servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkPlan {
    /// The mean delay in µs.
    pub latency_us: u64,
    /// The shape of the distribution.
    pub dist: Shape,
}

/// The disks of in-process nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskPlan {
    /// The minimum and maximum duration of a sync in µs. Durations are uniformly distributed.
    pub sync_us: [u64; 2],
    /// The minimum and maximum duration of a read in µs. Durations are uniformly distributed. A
    /// step lasts until its reads complete: its messages are sent then, and inputs for the node
    /// queue up in the meantime.
    #[serde(default, skip_serializing_if = "is_zero_range")]
    pub read_us: [u64; 2],
}

fn is_zero_range(range_us: &[u64; 2]) -> bool {
    range_us == &[0, 0]
}

/// The durations of a run's phases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PhasesPlan {
    /// The duration of the main phase (operations and faults) in ms, counted from the first
    /// operation.
    pub main_ms: u64,
    /// The time allowed for recovery after the faults end, in ms.
    pub recovery_ms: u64,
}

/// One global stream of operation slots. Each slot's operation is drawn from its number, so
/// removing a slot leaves the others unchanged. A removed slot still takes up its gap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpsPlan {
    /// First slot.
    pub from: u64,
    /// One past the last slot.
    pub to: u64,
    /// The maximum gap between slots in ns. Gaps are uniformly distributed from 0.
    pub gap_max_ns: u64,
    /// Slots that are skipped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<u64>,
    /// If not empty, only these slots are used.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<u64>,
}

impl OpsPlan {
    /// Maximum number of operation slots in a run.
    pub const SLOTS_MAX: u64 = 20_000_000;

    /// Returns `true` if the slot is used.
    #[must_use]
    pub fn has_slot(&self, slot: u64) -> bool {
        (self.from..self.to).contains(&slot)
            && !self.without.contains(&slot)
            && (self.only.is_empty() || self.only.contains(&slot))
    }
}

/// A fault in a plan. It starts either at a fixed time or on a trigger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventPlan {
    /// An identifier that stays the same across edits.
    pub id: u64,
    /// The start time, in µs after the start of the main phase. For a triggered fault, the time at
    /// which the trigger is armed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_us: Option<u64>,
    /// The trigger that starts the fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<Trigger>,
    /// The delay from the trigger to the start of the fault, in µs. With 0, the fault starts before
    /// any other event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_us: Option<u64>,
    /// The kind of fault.
    #[serde(rename = "do")]
    pub kind: FaultKind,
    /// The duration in µs.
    pub for_us: u64,
    /// The parameters specific to this kind of fault.
    #[serde(flatten)]
    pub parameters: Map<String, Value>,
}

/// The reason that a plan cannot be run. It results in exit code 65.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanError(pub String);

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for PlanError {}

impl Plan {
    /// Parses and validates a plan.
    ///
    /// # Errors
    /// Fails if the text is not a plan, is from a newer version, or has an unknown field or fault.
    pub fn parse(text: &str) -> Result<Self, PlanError> {
        let plan: Self = serde_json::from_str(text)
            .map_err(|error| PlanError(format!("cannot parse the plan: {error}")))?;
        if plan.format != "squall-plan" || plan.v != 1 {
            let (format, v) = (&plan.format, plan.v);
            return Err(PlanError(format!(
                "expected a squall-plan of version 1, got {format} {v}"
            )));
        }
        if !(1..=GENERATOR).contains(&plan.generator) {
            return Err(PlanError(format!(
                "the plan was created by generator {}, but this version supports only 1 to \
                 {GENERATOR}: use a newer version of squall",
                plan.generator
            )));
        }
        duplicate_keys::reject_duplicate_keys(text)?;
        plan.check()?;
        Ok(plan)
    }

    /// Returns the plan as pretty-printed JSON.
    ///
    /// # Panics
    /// Never panics, because a plan consists only of strings, integers and maps of them.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut text = serde_json::to_string_pretty(self).expect("a plan is plain data");
        text.push('\n');
        text
    }

    /// Returns a hash of the whole plan, apart from its build.
    ///
    /// # Panics
    /// Never panics, because a plan consists only of strings, integers and maps of them.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let plan = Self { build: None, ..self.clone() };
        xxh3_64(&serde_json::to_vec(&plan).expect("a plan is plain data"))
    }

    /// Returns the kind of each event, in order.
    pub fn faults(&self) -> impl Iterator<Item = &'static Fault> {
        self.events.iter().map(EventPlan::fault)
    }

    /// Returns a digest of what the plan does, which is the same in every checkout and shell.
    #[must_use]
    pub fn portable_digest(&self) -> u64 {
        let mut plan = Self { expect: None, ..self.clone() };
        let servers = &mut plan.knobs.servers;
        servers.recording = None;
        servers.environment = None;
        if let Some(cluster) = &mut servers.cluster {
            cluster.file.clear();
        }
        plan.digest()
    }

    /// Returns whether any node is an external program or a real server.
    #[must_use]
    pub fn has_program(&self) -> bool {
        self.knobs.nodes.bin.is_some() || !self.knobs.nodes.bins.is_empty() || self.has_servers()
    }

    /// Returns `true` if programs mark the place of each file operation among their messages, so
    /// that a crash within a step keeps the earlier messages. Older plans lose all of them.
    #[must_use]
    pub const fn marks_checkpoints(&self) -> bool {
        self.generator >= 5
    }
}

/// The start condition of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StartCondition<'a> {
    /// At this many ns after the start of the main phase.
    At(u64),
    /// At a delay after a trigger fires.
    After {
        /// The trigger to wait for.
        trigger: &'a Trigger,
        /// The time at which the trigger is armed, in ns after the start of the main phase; `None`
        /// arms it immediately. If set, the fault's duration counts from this time, and the fault
        /// starts no later than halfway through it.
        from_ns: Option<u64>,
        /// The delay after the trigger fires.
        after_ns: u64,
    },
}

impl EventPlan {
    /// Returns whether the fault waits for its trigger without a limit, and lasts from then on.
    pub(crate) fn waits(&self) -> bool {
        self.parameters.get("waits") == Some(&Value::Bool(true))
    }

    /// Creates an event with this start time and duration in µs, and without parameters.
    #[must_use]
    pub fn at(kind: FaultKind, at_us: u64, for_us: u64) -> Self {
        let parameters = Map::new();
        Self { id: 0, at_us: Some(at_us), when: None, after_us: None, kind, for_us, parameters }
    }

    /// Returns the definition of the event's fault.
    #[must_use]
    pub const fn fault(&self) -> &'static Fault {
        self.kind.fault()
    }

    /// Returns the event's start condition.
    pub(crate) fn start_condition(&self) -> Result<StartCondition<'_>, PlanError> {
        let ns = |us: u64| us.saturating_mul(1_000);
        let wrong = |why: &str| Err(PlanError(format!("event {} of the plan: {why}", self.id)));
        match (self.at_us, &self.when, self.after_us) {
            (Some(at_us), None, None) => Ok(StartCondition::At(ns(at_us))),
            (from_us, Some(trigger), after_us) => Ok(StartCondition::After {
                trigger,
                from_ns: from_us.map(ns),
                after_ns: ns(after_us.unwrap_or(0)),
            }),
            (None, None, None) => wrong("it has neither \"at_us\" nor \"when\""),
            (_, None, Some(_)) => wrong("\"after_us\" is relative to \"when\", which is missing"),
        }
    }

    /// Returns `true` if the event is triggered by a write.
    pub(crate) fn waits_for_write(&self) -> bool {
        self.when.as_ref().is_some_and(|when| when.write.is_some())
    }

    /// Translates the event into an [`FaultAction`] for the engine.
    ///
    /// # Errors
    /// Fails if a key or a node is unknown.
    pub fn to_action(
        &self,
        of: &dyn Fn(&str) -> Option<ActorId>,
    ) -> Result<FaultAction, PlanError> {
        let id = self.id;
        let fault = self.fault();
        if let Some(key) = self.parameters.keys().find(|key| !fault.keys.contains(&key.as_str())) {
            let known = fault.keys.join(", ");
            return Err(PlanError(format!(
                "event {id} of the plan: {} has no key {key:?}; its keys are {known}",
                self.kind
            )));
        }
        (fault.load)(&Value::Object(self.parameters.clone()), of)
            .map_err(|why| PlanError(format!("event {id} of the plan: {why}")))
    }
}

/// Serializes a seed as a `0x…` string, because other languages would lose digits of a JSON number.
mod hex {
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(seed: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&format!("0x{seed:x}"))
    }

    pub(super) fn deserialize<'d, D: Deserializer<'d>>(from: D) -> Result<u64, D::Error> {
        let text = String::deserialize(from)?;
        crate::parse_seed(&text).ok_or_else(|| {
            serde::de::Error::custom(format!(
                "{text:?} is not a seed: expected a decimal or 0x… hexadecimal number"
            ))
        })
    }
}

/// Returns the id of a node, which is its index among the plan's nodes.
#[must_use]
pub fn node_id(nodes: &[String], name: &str) -> Option<ActorId> {
    let at = nodes.iter().position(|node| node == name)?;
    u32::try_from(at).ok().map(ActorId)
}

/// Parses a decimal or hexadecimal seed, ignoring underscores.
#[must_use]
pub fn parse_seed(text: &str) -> Option<u64> {
    let digits: String = text.chars().filter(|&c| c != '_').collect();
    match digits.strip_prefix("0x") {
        Some(hex) => u64::from_str_radix(hex, 16).ok(),
        None => digits.parse().ok(),
    }
}

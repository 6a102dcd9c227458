//! Transaction isolation: determines which consistency models a history rules out (following Adya
//! 1999 and *Elle*, Kingsbury and Alvaro 2020).
//!
//! A transaction is a list of micro-operations on keys. There are two families of them:
//!
//! | family | micro-operations | module |
//! |---|---|---|
//! | [`list_append`] | `["append", key, value]`, `["r", key, list]` | `list_append/` |
//! | [`rw_register`] | `["w", key, value]`, `["r", key, value]` | `rw_register/` |
//!
//! Usually no value is written to a key twice, so a read identifies the writer of the value it
//! returned. A list also reveals the order of its writes; for a register, that order is only partly
//! known (`versions.rs`). No search is needed in this case: dependencies are inferred from the
//! reads, and a dependency cycle refutes a model. The checker searches for a serial order
//! (`serial_search.rs`) only if a value was written twice, or if the reads of a small history leave
//! the write order undetermined.
//!
//! | edge | from → to |
//! |---|---|
//! | ww | the writer of a version → the writer of a later version |
//! | wr | the writer of a version → a reader of that version |
//! | rw | a reader of a version → the writer of a later version |
//! | process | a committed transaction → its successors in its process, up to the next commit |
//! | realtime | a transaction → one that began after it had ended |
//!
//! List elements that were never read are ordered after all those that were. Realtime edges are
//! used if any model requires them; otherwise, process edges are used if any model requires those.
//! If the history has no real-time order, or contains only completions, a model that requires real
//! time can be *broken* but never *held*.
//!
//! Besides cycles (`cycles.rs`), some anomalies are detectable without a graph
//! (`direct_anomalies.rs`). [`consistency`] defines the models that each anomaly rules out. A model
//! that prohibits no anomaly itself, such as *causal*, holds only if a stronger model that does
//! prohibit some is not ruled out. Some models prohibit anomalies that are not checked for, such as
//! fractured reads under *read-atomic*; they hold only if no detected anomaly could be one of
//! those.
//!
//! The search always determines whether a class of cycle exists, except for `G-single-item` when
//! the budget runs out. Every cycle is therefore reported with its transactions, and there is no
//! need for `<model>-cycle-exists`, which reports a cycle without identifying it.
//!
//! **Soundness**: a history that the requested models allow is never *broken*. The check is
//! complete only for cycles among the inferred edges; `:coverage` reports how much of the history
//! they cover. A cycle is **tainted** if it needs an edge from a key whose reads contradict each
//! other or contain a duplicate element. Tainted cycles are reported, but do not violate a
//! guarantee on their own.
//!
//! The reads of transactions that did not succeed are never used. Their writes are used once
//! another transaction has read them.
//!
//! The result contains `:models`; `:anomaly-types` and `:anomalies` (at most eight cases per type),
//! limited to anomalies that the requested models prohibit; `:not` and `:also-not`, the weakest
//! models that any detected anomaly rules out and all stronger ones; `:not-ruled-out`, up to three
//! of the strongest remaining models, and `:not-ruled-out-others`, the number of other remaining
//! models; `:coverage`; and `:note`, if the order of most writes is unknown. For registers it also
//! contains `:version-sources`, the sources of the version order, and `:assumed`, the sources that
//! rely on a guarantee that the models do not provide.

mod transactions;

mod direct_anomalies;

mod evidence;

mod list_append;

mod rw_register;

pub(crate) mod graph;

mod components;

pub(crate) mod cycles;

mod report;

mod outcome;

mod serial_search;

use std::collections::BTreeSet;

use squall_history::{History, Kind, Operation, Operations, Value};

use crate::base::anomaly::{Anomalies, OpRef};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::consistency::{self, Model};
use evidence::DependencyEvidence;
use graph::TimeOrder;
use list_append::ListAppend;
use outcome::{Requirements, unknown_outcome};
use rw_register::{KeyOrder, RwRegister};
use transactions::{DataModel, DuplicateWrite, Transactions};
pub(crate) use transactions::{NO_ID, TxnOutcome, to_u32};

/// See [`Options::steps_max`].
const STEPS_DEFAULT: u64 = 50_000_000;
/// See [`Options::edges_max`].
const EDGES_DEFAULT: usize = 50_000_000;

/// The consistency models to check, and the budget for checking them.
#[derive(Clone, Debug)]
pub struct Options {
    /// The models to check. Default: strict serializability. If empty, the verdict is *not
    /// exercised*, or *broken* if there is an anomaly that no model allows.
    pub models: Vec<Model>,
    /// Whether the events are in real-time order. If not, only the order within each process is
    /// meaningful.
    pub has_real_time: bool,
    /// Maximum number of edges traversed per graph component in the search for the shortest cycles.
    /// Default: 50,000,000, about one second. Beyond this limit, reported cycles may not be the
    /// shortest, and a `G-single-item` may be reported only as a class that it implies.
    pub steps_max: u64,
    /// Maximum number of edges in the graph. Default: 50,000,000, which take 0.4 GB, plus 1 GB
    /// during cycle detection if they are all in one component. A history of a correct database has
    /// about seven edges per transaction.
    pub edges_max: usize,
}

impl Options {
    /// Returns options for strict serializability with the default budget.
    #[must_use]
    pub fn strict_serializable() -> Self {
        Self::models([Model::STRICT_SERIALIZABLE])
    }

    /// Returns options for the given models with the default budget, assuming real-time order.
    #[must_use]
    pub fn models(models: impl IntoIterator<Item = Model>) -> Self {
        Self {
            models: models.into_iter().collect(),
            has_real_time: true,
            steps_max: STEPS_DEFAULT,
            edges_max: EDGES_DEFAULT,
        }
    }

    /// Returns the transaction order that the models require. A model without rules of its own is
    /// decided through stronger models, so it requires the strongest order available.
    fn required_time_order(&self, prohibited: &BTreeSet<&str>) -> TimeOrder {
        let has = |form: &str| prohibited.iter().any(|name| name.ends_with(form));
        let is_open = self.models.iter().any(|model| !consistency::has_rules(*model));
        match has("-realtime") || is_open {
            true if self.has_real_time => TimeOrder::Realtime,
            true => TimeOrder::Process,
            false if has("-process") => TimeOrder::Process,
            false => TimeOrder::None,
        }
    }
}

/// How to treat a read of a value that was never written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThinAir {
    /// Report it as an anomaly.
    Broken,
    /// Accept it as a possible initial value of the register.
    Initial,
}

/// Facts and assumptions about registers, from which their version order is inferred.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registers {
    /// Writes follow reads: a version that a transaction writes comes after the one it read. This
    /// holds from read-committed up, and is used only if all requested models are at least that
    /// strong. Default: on.
    pub wfr_keys: bool,
    /// Assume that each key is sequentially consistent: a process never goes back to an older
    /// version. Default: off. Strong session snapshot isolation implies this, so a history checked
    /// against such a model is also checked under this assumption.
    pub sequential_keys: bool,
    /// Assume that each key is linearizable. Ignored if the history has no real-time order.
    /// Default: off. Strict serializability implies this, so if that model is requested, an
    /// otherwise valid history is also checked under this assumption.
    pub linearizable_keys: bool,
    /// Externally known order of each key's values, oldest first. Values may be omitted. Default:
    /// empty.
    pub version_order: Vec<(Value, Vec<Value>)>,
    /// Initial values of keys, in addition to nil.
    pub initial: Vec<(Value, Value)>,
    /// Default: [`ThinAir::Broken`].
    pub thin_air: ThinAir,
}

impl Registers {
    /// Returns the defaults: writes follow reads, with no further assumptions.
    #[must_use]
    pub fn standard() -> Self {
        Self {
            wfr_keys: true,
            sequential_keys: false,
            linearizable_keys: false,
            version_order: Vec::new(),
            initial: Vec::new(),
            thin_air: ThinAir::Broken,
        }
    }

    fn initial_value(&self, key: &Value) -> Option<&Value> {
        self.initial.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }
}

/// Checks transactions that read and append to lists.
#[must_use]
pub fn list_append(history: &History, options: &Options) -> Outcome {
    check_transactions(history, options, DataModel::ListAppend, |txns, judgement| {
        if let Some(twice) = &txns.twice {
            let found = serial_search::check_by_search(history, txns, judgement, None);
            return found.unwrap_or_else(|| unknown_outcome(duplicate_write_reason(txns, twice)));
        }
        let lists = ListAppend::new(txns);
        let mut found = Anomalies::default();
        lists.find_direct_anomalies(&mut found);
        judgement.evaluate(&lists, found, None)
    })
}

/// Checks transactions that read and write registers.
///
/// ```
/// use squall_check::isolation::{Options, Registers, rw_register};
/// use squall_check::{Verdict, consistency::Model};
/// use squall_history::formats::plume;
///
/// // Session 1 saw one of the two writes of a transaction.
/// let text = b"w(1,7,0,0)\nw(2,7,0,0)\nr(1,7,1,1)\nr(2,0,1,1)\n";
/// let history = plume::read(text).expect("a history").history;
/// let options = Options::models(Model::from_name("snapshot-isolation"));
/// let outcome = rw_register(&history, &options, &Registers::standard());
/// assert_eq!(outcome.verdict, Verdict::Broken);
/// assert_eq!(outcome.anomalies[0].class.name, "G-single-item");
/// assert_eq!(outcome.anomalies[0].edges[1].why, "T2 read key 2 without T1's 7");
/// ```
#[must_use]
pub fn rw_register(history: &History, options: &Options, registers: &Registers) -> Outcome {
    check_transactions(history, options, DataModel::RwRegister(registers), |txns, judgement| {
        let evidence = |order| RwRegister::new(txns, judgement.options, registers, order);
        let judged_by = |known: &RwRegister<'_, '_>| {
            let mut found = Anomalies::default();
            known.find_direct_anomalies(&mut found);
            let doubt = txns.twice.as_ref().map(|twice| duplicate_write_reason(txns, twice));
            judgement.evaluate(known, found, doubt)
        };
        let known = evidence(KeyOrder::Assumed);
        let outcome = judged_by(&known);
        if outcome.verdict == Verdict::Unknown && txns.twice.is_some() {
            let found = serial_search::check_by_search(history, txns, judgement, Some(registers));
            return found.unwrap_or(outcome);
        }
        if outcome.verdict != Verdict::Held {
            return outcome;
        }
        let implies = |name: &str| {
            let weaker = Model::from_name(name).expect("the name is in `MODELS`");
            judgement.options.models.iter().any(|model| model.implies(weaker))
        };
        // Snapshots in real-time order make each key linearizable; snapshots in session order make
        // it sequentially consistent.
        if !implies("strong-snapshot-isolation") {
            let follows = implies("strong-session-snapshot-isolation");
            let stricter = (follows && !registers.sequential_keys)
                .then(|| judged_by(&evidence(KeyOrder::Sessions)));
            return stricter.filter(|it| it.verdict != Verdict::Unknown).unwrap_or(outcome);
        }
        let (known, outcome) = if registers.linearizable_keys {
            (known, outcome)
        } else {
            let strict = evidence(KeyOrder::RealTime);
            let stricter = judged_by(&strict);
            if stricter.verdict == Verdict::Unknown { (known, outcome) } else { (strict, stricter) }
        };
        if outcome.verdict != Verdict::Held || known.blind_write_count() == 0 {
            return outcome;
        }
        match serial_search::check_ambiguous_order(history, txns, judgement, registers) {
            None => outcome,
            Some(Ok(())) => judged_by(&known.with_serial_order()),
            Some(Err(other)) => other,
        }
    })
}

fn check_transactions<'h>(
    history: &'h History,
    options: &Options,
    family: DataModel<'h>,
    decide: impl FnOnce(&Transactions<'h>, &Requirements<'_>) -> Outcome,
) -> Outcome {
    let is_timed = has_invocations(history);
    let options = &Options { has_real_time: options.has_real_time && is_timed, ..options.clone() };
    let Operations { list, mut problems, .. } =
        if is_timed { history.operations() } else { completion_only_operations(history) };
    let mut txns = Transactions::new(list, family);
    problems.append(&mut txns.problems);
    let prohibited = consistency::prohibited_anomalies(&options.models);
    let clock = options.required_time_order(&prohibited);
    let judgement = Requirements { options, prohibited, clock };
    let outcome = if txns.fates.contains(&TxnOutcome::Ok) {
        decide(&txns, &judgement)
    } else {
        let how = Remedy::FewerFaults;
        let reason = Reason::new(ReasonCode::Empty, "no transaction succeeded", how);
        outcome::not_exercised_outcome(reason, Vec::new())
    };
    outcome.with_problems(problems)
}

/// Returns whether the history records when operations began. Elle's examples contain only
/// completions, so only the order within each process is known.
pub(crate) fn has_invocations(history: &History) -> bool {
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    clients.any(|event| event.kind == Kind::Invoke)
}

/// Returns the operations of a history that contains only completions.
fn completion_only_operations(history: &History) -> Operations<'_> {
    let clients = history.events.iter().enumerate().filter(|(_, event)| event.process.is_client());
    let operation = |(place, event)| Operation {
        invocation: event,
        completion: Some(event),
        start: place,
        end: (event.kind != Kind::Info).then_some(place),
    };
    Operations { list: clients.map(operation).collect(), ..Operations::default() }
}

fn duplicate_write_reason(txns: &Transactions<'_>, twice: &DuplicateWrite) -> Reason {
    let element = &txns.elements[twice.element as usize];
    let index = |txn: u32| OpRef::from_operation(&txns.ops[txn as usize]).index;
    let (value, key) = (element.value.to_edn(), txns.key_name(element.key).to_edn());
    let second = index(twice.second);
    let (text, first) = match twice.first {
        NO_ID => {
            let text = format!(
                "operation {second} wrote {value} to key {key}, which already had that initial \
                 value, so reads of it are ambiguous"
            );
            (text, None)
        }
        first => {
            let first = index(first);
            let text = format!(
                "operations {first} and {second} both wrote {value} to key {key}, so reads of \
                 that value are ambiguous"
            );
            (text, Some(("first", first)))
        }
    };
    let how = "write each value to a key at most once";
    let mut reason = Reason::new(ReasonCode::ValuesNotUnique, text, how);
    reason.numbers = first.into_iter().chain([("second", second)]).collect();
    reason
}

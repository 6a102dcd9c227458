//! Turns the detected anomalies into a verdict and a result.

use std::collections::BTreeSet;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::Value;

use super::Options;
use super::cycles::{self, Cycle};
use super::evidence::DependencyEvidence;
use super::graph::{self, Graph, TimeOrder};
use super::report::{CycleReporter, GraphCoverage};
use crate::base::anomaly::{Anomalies, Anomaly};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::consistency::{self, Model};

/// Anomalies that violate every model, because no execution can explain the response.
const ALWAYS_REPORTED: &[&str] = &["thin-air-read", "request-mismatch"];

/// The requirements that a history is checked against.
pub(super) struct Requirements<'o> {
    pub options: &'o Options,
    /// Names of the anomalies that the models prohibit.
    pub prohibited: BTreeSet<&'static str>,
    pub clock: TimeOrder,
}

impl Requirements<'_> {
    /// Computes the outcome of the check. `alone` holds the anomalies found without the graph, and
    /// `doubt` is a reason, if any, why the verdict cannot be *held*.
    pub(super) fn evaluate<'h>(
        &self,
        evidence: &impl DependencyEvidence<'h>,
        alone: Anomalies,
        doubt: Option<Reason>,
    ) -> Outcome {
        let mut found =
            DetectedAnomalies { anomalies: alone.into_vec(), ..DetectedAnomalies::default() };
        found.certain_classes = found.anomalies.iter().map(|anomaly| anomaly.class.name).collect();
        let graph = graph::build_dependency_graph(evidence, self.clock, self.options.edges_max);
        if let Some(graph) = &graph {
            found.search_cycles(evidence, graph, self.clock, self.options.steps_max);
        }
        found.refuting_classes =
            found.certain_classes.iter().map(|name| evidence.refuting_class(name)).collect();
        let Some(graph) = graph else { return self.outcome_without_graph(found) };
        let counts = graph.counts;
        found.has_edges = counts.ww + counts.wr + counts.rw > 0;
        let coverage = GraphCoverage::compute(evidence, &graph);
        self.build_outcome(found, coverage, doubt, evidence.extra_fields())
    }

    fn build_outcome(
        &self,
        mut found: DetectedAnomalies,
        coverage: GraphCoverage,
        doubt: Option<Reason>,
        more: Vec<(&'static str, Value)>,
    ) -> Outcome {
        found.anomalies.retain(|anomaly| self.is_reported(anomaly.class.name));
        let (verdict, reason) = self.decide_verdict(&found, doubt);
        if !found.has_edges
            && verdict == Verdict::NotExercised
            && let Some(reason) = reason
        {
            return not_exercised_outcome(reason, vec![("coverage", coverage.into_value())]);
        }
        let mut pairs = found.result_fields(self.options);
        pairs.extend(more);
        if let Some(note) = coverage.caveat().filter(|_| verdict == Verdict::Held) {
            pairs.push(("note", note.into()));
        }
        pairs.push(("coverage", coverage.into_value()));
        let mut outcome = Outcome::new(verdict, pairs);
        outcome.anomalies = found.anomalies;
        outcome.reason = reason;
        outcome
    }

    /// Computes the outcome when the graph would be too large. Anomalies found without the graph
    /// still make the verdict *broken*.
    fn outcome_without_graph(&self, mut found: DetectedAnomalies) -> Outcome {
        found.anomalies.retain(|anomaly| self.is_reported(anomaly.class.name));
        if found.anomalies.is_empty() {
            return unknown_outcome(too_many_edges_reason(self.options));
        }
        let mut outcome = Outcome::new(Verdict::Broken, found.result_fields(self.options));
        outcome.anomalies = found.anomalies;
        outcome
    }

    fn is_reported(&self, name: &str) -> bool {
        self.prohibited.contains(name) || ALWAYS_REPORTED.contains(&name)
    }

    fn decide_verdict(
        &self,
        found: &DetectedAnomalies,
        doubt: Option<Reason>,
    ) -> (Verdict, Option<Reason>) {
        if found.certain_classes.iter().any(|name| self.is_reported(name)) {
            return (Verdict::Broken, None);
        }
        if self.options.models.is_empty() {
            let text = "no consistency model was specified";
            let how = "specify the models to check, such as serializable";
            let reason = Reason::new(ReasonCode::Empty, text, how);
            return (Verdict::NotExercised, Some(reason));
        }
        if found.is_exhausted {
            return (Verdict::Unknown, Some(budget_exhausted_reason(self.options)));
        }
        if !found.anomalies.is_empty() {
            return (Verdict::Unknown, Some(tainted_keys_reason()));
        }
        if doubt.is_some() {
            return (Verdict::Unknown, doubt);
        }
        if !found.has_edges {
            return (Verdict::NotExercised, Some(no_dependencies_reason()));
        }
        let has_real_time = self.options.has_real_time;
        let mut models = self.options.models.iter().copied();
        if let Some(model) = models.find(|model| !has_real_time && model.needs_real_time()) {
            return (Verdict::NotExercised, Some(no_real_time_reason(model)));
        }
        let is_open = |model: &Model| {
            let refuting = found.refuting_classes.iter().copied();
            !consistency::has_evidence_for(*model, refuting, has_real_time)
        };
        if let Some(model) = self.options.models.iter().copied().find(is_open) {
            return (Verdict::Unknown, Some(no_witness_reason(model, &found.refuting_classes)));
        }
        (Verdict::Held, None)
    }
}

/// All detected anomalies, whether or not the models prohibit them.
#[derive(Default)]
struct DetectedAnomalies {
    anomalies: Vec<Anomaly>,
    /// Names of the classes that were found with certainty.
    certain_classes: SortedSet<&'static str>,
    /// The classes in `certain_classes`, mapped to the names that determine which models they rule
    /// out.
    refuting_classes: SortedSet<&'static str>,
    is_exhausted: bool,
    has_edges: bool,
}

impl DetectedAnomalies {
    /// Adds the cycles, untainted ones first and then by length. If time order reduces a long cycle
    /// to a short one, the short one is reported first because it is easier to follow.
    fn search_cycles<'h>(
        &mut self,
        evidence: &impl DependencyEvidence<'h>,
        graph: &Graph,
        clock: TimeOrder,
        steps_max: u64,
    ) {
        let txns = evidence.txns();
        let mut cycles = cycles::find_cycles(graph, txns.count(), steps_max);
        self.is_exhausted = cycles.is_exhausted;
        let time = |a: u32, b: u32| graph::time_edge_kind(&txns.ops, &txns.fates, clock, [a, b]);
        let mut long = SortedSet::new();
        let mut shortcuts = Vec::new();
        for cycle in cycles.list.iter().filter(|cycle| cycle.steps.len() > Cycle::SHORT_LEN_MAX) {
            if let Some(shortcut) = cycle.shorten_by_time_order(time) {
                long.insert(evidence.reported_class(cycle.class).name);
                shortcuts.push(shortcut);
            }
        }
        cycles.list.extend(shortcuts);
        sort::by(&mut cycles.list[..], |a, b| {
            let key = |cycle: &Cycle| (cycle.is_tainted, cycle.steps.len());
            key(a).cmp(&key(b)).then_with(|| a.steps.cmp(&b.steps))
        });
        let reporter = CycleReporter { evidence };
        let mut all = Anomalies::default();
        for cycle in &cycles.list {
            let class = evidence.reported_class(cycle.class);
            all.add(class, || Anomaly { class, ..reporter.report_cycle(cycle) });
            if !cycle.is_tainted {
                self.certain_classes.insert(class.name);
            }
        }
        self.anomalies.extend(all.into_vec());
        sort::by_key(&mut self.anomalies[..], |Anomaly { class, ops, .. }| {
            let is_long = ops.len() > Cycle::SHORT_LEN_MAX && long.contains(class.name);
            (is_long, u8::MAX - class.severity, class.name)
        });
    }

    fn result_fields(&self, options: &Options) -> Vec<(&'static str, Value)> {
        let names = |models: &[Model]| -> Vec<Value> {
            models.iter().map(|model| Value::keyword(model.friendly())).collect()
        };
        let mut pairs = vec![("models", Value::from(names(&options.models)))];
        if !self.anomalies.is_empty() {
            let mut by_type: SortedMap<&str, Vec<Value>> = SortedMap::new();
            for anomaly in &self.anomalies {
                by_type.entry(anomaly.class.name).or_default().push(anomaly.details.clone());
            }
            pairs.push((
                "anomaly-types",
                by_type.keys().map(|name| Value::keyword(*name)).collect(),
            ));
            let cases = by_type.into_iter().map(|(name, cases)| (name, Value::from(cases)));
            pairs.push(("anomalies", Value::record(cases)));
        }
        if !self.refuting_classes.is_empty() {
            let ruled_out = consistency::ruled_out(self.refuting_classes.iter().copied());
            let (left, others) = consistency::not_ruled_out(self.refuting_classes.iter().copied());
            pairs.push(("not", Value::set(names(&ruled_out.weakest))));
            pairs.push(("also-not", Value::set(names(&ruled_out.others))));
            pairs.push(("not-ruled-out", Value::from(names(&left))));
            pairs.push(("not-ruled-out-others", Value::uint(others as u64)));
        }
        pairs
    }
}

/// Returns the outcome for transactions that have a valid serial order.
pub(super) fn serializable_outcome(options: &Options) -> Outcome {
    Outcome::new(Verdict::Held, DetectedAnomalies::default().result_fields(options))
}

/// Returns the outcome for transactions that have no valid serial order.
pub(super) fn unserializable_outcome(options: &Options, anomalies: Vec<Anomaly>) -> Outcome {
    // Only strict serializability prohibits this anomaly.
    let refuting_classes = SortedSet::from(["PL-SS-cycle-exists"]);
    let found = DetectedAnomalies { anomalies, refuting_classes, ..DetectedAnomalies::default() };
    let mut outcome = Outcome::new(Verdict::Broken, found.result_fields(options));
    outcome.anomalies = found.anomalies;
    outcome
}

pub(super) fn not_exercised_outcome(reason: Reason, more: Vec<(&'static str, Value)>) -> Outcome {
    let empty = "empty-transaction-graph";
    let pairs = [
        ("anomaly-types", Value::list([Value::keyword(empty)])),
        ("anomalies", Value::record([(empty, Value::list([]))])),
    ];
    let mut outcome = Outcome::new(Verdict::NotExercised, pairs.into_iter().chain(more));
    outcome.reason = Some(reason);
    outcome
}

pub(super) fn unknown_outcome(reason: Reason) -> Outcome {
    let mut outcome = Outcome::new(Verdict::Unknown, [("reason", reason.to_value())]);
    outcome.reason = Some(reason);
    outcome
}

/// Returns the reason used when no transaction read another's write.
pub(super) fn no_dependencies_reason() -> Reason {
    let text = "no transaction depends on another";
    Reason::new(ReasonCode::Empty, text, Remedy::FewerKeys)
}

fn too_many_edges_reason(options: &Options) -> Reason {
    let text = "the dependency graph exceeds the edge limit";
    let how = "check a shorter run, use more keys, or raise the edge limit";
    let mut reason = Reason::new(ReasonCode::BudgetMemory, text, how);
    reason.numbers = vec![("edges-max", options.edges_max as u64)];
    reason
}

fn budget_exhausted_reason(options: &Options) -> Reason {
    let text = "the history has cycles, but the step budget ran out before the checker could \
         determine whether these models allow them";
    let how = "check a shorter run, or raise the step budget";
    let mut reason = Reason::new(ReasonCode::BudgetSteps, text, how);
    reason.numbers = vec![("steps-max", options.steps_max)];
    reason
}

fn tainted_keys_reason() -> Reason {
    let text = "the history has cycles, but only on keys whose reads contradict each other or \
         contain duplicate elements";
    let how = "check the history against read-committed to see the other anomalies";
    Reason::new(ReasonCode::Undecided, text, how)
}

fn no_real_time_reason(model: Model) -> Reason {
    let text = format!(
        "{} requires real-time order, but this history format records only the order within each \
         session",
        model.friendly()
    );
    let weaker = ["strong-session-serializable", "strong-session-snapshot-isolation"];
    let weaker = weaker.iter().filter_map(|name| Model::from_name(name));
    let decided = Model::all().filter(|other| other.is_decidable() && !other.needs_real_time());
    let weaker = weaker.chain(decided);
    let advice = weaker.into_iter().find(|other| model.implies(*other));
    let how = match advice {
        Some(other) => {
            format!("check against {}, or record when operations begin and end", other.friendly())
        }
        None => "record when operations begin and end".to_owned(),
    };
    Reason::new(ReasonCode::NoRealTime, text, how)
}

/// Explains why a model that is not ruled out still cannot be shown to hold.
fn no_witness_reason(model: Model, found: &SortedSet<&'static str>) -> Reason {
    let name = model.friendly();
    let Some((what, found)) =
        consistency::possible_unchecked_phenomenon(model, found.iter().copied())
    else {
        let text = format!(
            "the checker detects no anomalies that violate {name} directly, and the stronger \
             models that would imply it are ruled out"
        );
        let how = "check against a model that can be tested directly, such as serializable or \
             read-committed";
        return Reason::new(ReasonCode::Undecided, text, how);
    };
    let text = format!(
        "{name} forbids {what}, which the checker does not detect directly, and the {found} that \
         it found may be one of them"
    );
    let (stronger, weaker) = consistency::nearest_decidable_models(model);
    let advice = [(stronger, "stronger"), (weaker, "weaker")]
        .into_iter()
        .filter_map(|(other, is)| Some(format!("against {}, which is {is}", other?.friendly())));
    let how = format!("check {}", advice.collect::<Vec<_>>().join(", or "));
    Reason::new(ReasonCode::Undecided, text, how)
}

//! Checks the consistency models that constrain each client's order of operations, its *session*,
//! but ignore real time. All keys are checked together.
//!
//! The operations are `read` and `write`, as in [`store`](super::store). Every key starts as nil,
//! and each value must be written at most once per key, so that a read identifies its write. A
//! write with an unknown outcome counts if and only if it was read.
//!
//! [`Guarantee::Sequential`] holds if one order of all operations contains every session and
//! explains every read (Lamport 1979). Each of the others holds if every session can order the
//! writes so that each of its reads returns a write that is no older than those it must see:
//!
//! | guarantee | a read must see | the order must put a write after |
//! |---|---|---|
//! | causal | the writes that causally precede it | the writes that causally precede it |
//! | read-your-writes | its session's writes | the values of the key that the writer had read or written |
//! | monotonic reads | the values that its session has read | the same |
//!
//! Sessions may disagree on the order of concurrent writes. `causal` therefore accepts both causal
//! memory (Ahamad et al. 1995) and causal convergence (Bouajjani et al. 2017), and implies the two
//! session guarantees (Terry et al. 1994).
//!
//! All four checks are sound and complete, and take time proportional to operations times sessions.
//! Sequential consistency is NP-complete, so it may then need a search, which can run out of steps.

mod accesses;
mod graph;
mod proof;
mod sequential;

use squall_collections::SortedMap;
use squall_history::{History, Value};

use self::accesses::Sessions;
use self::graph::{Graph, GraphArc, OrderReason};
use crate::base::anomaly::Anomaly;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::linear;

/// A consistency model for keys that does not depend on real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Guarantee {
    /// All clients see the same order of all operations.
    Sequential,
    /// No client sees an effect without its causes.
    Causal,
    /// A client sees its own writes.
    ReadYourWrites,
    /// A client's reads never go back in time.
    MonotonicReads,
}

impl Guarantee {
    /// All guarantees. The first two imply all that follow them.
    pub const ALL: &[Self] =
        &[Self::Sequential, Self::Causal, Self::ReadYourWrites, Self::MonotonicReads];

    /// Returns the guarantee with this name, ignoring case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.name().eq_ignore_ascii_case(name.trim()))
    }

    /// Returns its name on the command line, which is also the name of its checker.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sequential => "sequential",
            Self::Causal => "causal",
            Self::ReadYourWrites => "read-your-writes",
            Self::MonotonicReads => "monotonic-reads",
        }
    }

    /// Returns a one-sentence description.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Sequential => "one order of all operations keeps each client's order",
            Self::Causal => "every read sees the writes that causally precede it",
            Self::ReadYourWrites => "every read sees its client's earlier writes",
            Self::MonotonicReads => {
                "no read returns an older value than its client has read before"
            }
        }
    }
}

/// Checks a history. `options` limits the search and specifies whether values have keys.
#[must_use]
pub fn check(history: &History, guarantee: Guarantee, options: &linear::Options) -> Outcome {
    let operations = history.operations();
    let mut problems = operations.problems.clone();
    let checked = Sessions::from_operations(&operations.list, options.is_keyed, &mut problems)
        .and_then(|sessions| {
            check_guarantee(&sessions, guarantee, options.steps_max).map(|()| sessions)
        });
    let outcome = match checked {
        Ok(sessions) if sessions.accesses.iter().any(|access| access.source.is_some()) => {
            Outcome::new(Verdict::Held, [])
                .with_metric("session-count", sessions.members.len() as u64)
        }
        // A store that discards every write would otherwise satisfy monotonic reads.
        Ok(_) => {
            let text = "no read returned a written value";
            let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreReads);
            Outcome { reason: Some(reason), ..Outcome::new(Verdict::NotExercised, []) }
        }
        Err(Failure::Violation(anomaly)) => Outcome::from_anomaly(Some(*anomaly), 0),
        Err(Failure::Unknown(reason)) => {
            Outcome { reason: Some(reason), ..Outcome::new(Verdict::Unknown, []) }
        }
    };
    outcome.with_problems(problems)
}

/// The reason that a guarantee was not found to hold.
enum Failure {
    Violation(Box<Anomaly>),
    Unknown(Reason),
}

impl Failure {
    fn non_unique_write(key: &Value, value: &Value) -> Self {
        let what = if value.is_nil() {
            "deleted".into()
        } else {
            format!("set to {} twice", value.to_edn())
        };
        let text =
            format!("{} is {what}, so a read does not identify its write", proof::format_key(key));
        let how = "write each value only once per key, and delete nothing";
        Self::Unknown(Reason::new(ReasonCode::ValuesNotUnique, text, how))
    }
}

fn check_guarantee(
    sessions: &Sessions<'_>,
    guarantee: Guarantee,
    steps_max: u64,
) -> Result<(), Failure> {
    let violation = |cycle: Vec<GraphArc>| {
        Failure::Violation(Box::new(proof::cycle_anomaly(sessions, guarantee, &cycle)))
    };
    let (mut graph, constraints) = match guarantee {
        Guarantee::Sequential => return sequential::check(sessions, steps_max),
        Guarantee::Causal => {
            let graph = sessions.causal_order();
            let order = graph.topological_sort().map_err(violation)?;
            let constraints = (0..sessions.members.len())
                .flat_map(|writer| sessions.infer_write_order_arcs(&graph, &order, writer))
                .collect();
            (graph, constraints)
        }
        Guarantee::ReadYourWrites | Guarantee::MonotonicReads => {
            per_key_constraints(sessions, guarantee)
        }
    };
    // Usually all sessions agree on one order, which a single pass confirms.
    if graph.topological_sort_with(&constraints).is_ok() {
        return Ok(());
    }
    let mut by_session = vec![Vec::new(); sessions.members.len()];
    for arc in constraints {
        let reader = arc.cause.source_read().unwrap_or(arc.to);
        by_session[sessions.accesses[reader].session].push(arc);
    }
    graph.topological_sort().map_err(violation)?;
    let mut constrained = by_session.iter().filter(|arcs| !arcs.is_empty());
    constrained.try_for_each(|arcs| graph.topological_sort_with(arcs).map(drop)).map_err(violation)
}

/// Returns the order of each key's writes that all sessions must respect, and the constraints that
/// the reads add under a session guarantee.
fn per_key_constraints(sessions: &Sessions<'_>, guarantee: Guarantee) -> (Graph, Vec<GraphArc>) {
    let (mut graph, mut constraints) = (Graph::new(sessions.accesses.len()), Vec::new());
    for members in &sessions.members {
        // For each key: the accesses since the last write, and the access that reads must see.
        let mut keys = SortedMap::<usize, (Vec<usize>, Option<usize>)>::new();
        for &at in members {
            let access = &sessions.accesses[at];
            let (recent, visible) = keys.entry(access.key).or_default();
            if access.is_write {
                recent.drain(..).for_each(|from| {
                    graph.add(GraphArc { from, to: at, cause: OrderReason::Session });
                });
            } else if let Some(source) = access.source {
                graph.add(GraphArc { from: source, to: at, cause: OrderReason::ReadsFrom });
            }
            if let Some(before) = visible.filter(|_| !access.is_write) {
                let seen = sessions.accesses[before].source.unwrap_or(before);
                match access.source {
                    Some(source) if source == seen => {}
                    Some(to) => {
                        constraints.push(GraphArc {
                            from: seen,
                            to,
                            cause: OrderReason::Overwrites(at),
                        });
                    }
                    None => constraints.extend([
                        GraphArc { from: before, to: at, cause: OrderReason::Session },
                        GraphArc { from: at, to: seen, cause: OrderReason::Misses(at) },
                    ]),
                }
            }
            let is_visible = match guarantee {
                Guarantee::ReadYourWrites => access.is_write,
                _ => access.source.is_some(),
            };
            *visible = if is_visible { Some(at) } else { *visible };
            recent.push(at);
        }
    }
    (graph, constraints)
}

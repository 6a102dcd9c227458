//! Checks leader election: each term has at most one leader, and all nodes eventually agree on it.
//!
//! | operation | `ok` value |
//! |---|---|
//! | `leader` | `term`, and `leader`: the name of that term's leader, or nil if the queried node knows of none |
//!
//! An event's `node` field names the queried node. Without it, each client is assumed to have its
//! own node.
//!
//! | class | rule |
//! |---|---|
//! | `two-leaders` | two responses name different leaders for the same term |
//! | `term-went-back` | a node's term decreased |
//! | `no-leader` | in the final phase, a node knows of no leader or disagrees with the others |
//!
//! Sound; takes `n log n` steps. Result: `:leader-count` (terms with a leader), `:answer-count`.

use squall_collections::{SortedMap, sort};
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{Anomalies, Anomaly, NO_LEADER, OpRef, TERM_WENT_BACK, TWO_LEADERS};
use crate::base::describe;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::models::clocks::{format_name, placeholder_node, target_node};

const FORMAT_HINT: &str =
    "expected {\"term\":3,\"leader\":\"n2\"}, with nil as the leader if it is unknown";

/// A node's response to a `leader` request.
#[derive(Clone, Copy)]
struct LeaderResponse<'h> {
    op: &'h Operation<'h>,
    node: &'h Value,
    term: i64,
    leader: Option<&'h Value>,
}

/// Checks a history of `leader` requests.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let mut outcome = find_anomalies(history);
    describe::shorten_descriptions(&mut outcome, history, DISPLAY_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const DISPLAY_FIELDS: describe::DisplayFields = &[("leader", &["leader", "term"])];

fn find_anomalies(history: &History) -> Outcome {
    let operations = history.operations();
    let clients: Vec<Value> = operations.list.iter().map(placeholder_node).collect();
    let (mut answers, mut problems) = (Vec::new(), Vec::new());
    let calls = operations.list.iter().zip(&clients);
    for (op, client) in calls.filter(|(op, _)| op.f() == "leader" && op.outcome() == Kind::Ok) {
        let term = op.value().get("term").and_then(Value::as_int);
        let leader = op.value().get("leader").filter(|leader| !leader.is_nil());
        match term {
            Some(term) => {
                let node = target_node(op).unwrap_or(client);
                answers.push(LeaderResponse { op, node, term, leader });
            }
            None => problems.push(op.malformed_value_problem(FORMAT_HINT)),
        }
    }
    let mut found = Anomalies::default();
    let leader_count = check_one_leader_per_term(&answers, &mut found);
    check_monotonic_terms(&answers, &mut found);
    check_final_agreement(&answers, &mut found);
    let (verdict, reason) = if !found.is_empty() {
        (Verdict::Broken, None)
    } else if leader_count == 0 {
        let text = "no node reported a leader";
        let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else {
        (Verdict::Held, None)
    };
    let counts = [("leader-count", leader_count), ("answer-count", answers.len() as u64)];
    let mut outcome = Outcome::new(verdict, counts.map(|(name, count)| (name, Value::uint(count))));
    outcome.anomalies = found.into_vec();
    outcome.reason = reason;
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems);
    outcome.with_problems(problems)
}

/// Finds terms with two leaders. Returns the number of terms that have a leader.
fn check_one_leader_per_term(answers: &[LeaderResponse<'_>], found: &mut Anomalies) -> u64 {
    let mut first: SortedMap<i64, LeaderResponse<'_>> = SortedMap::new();
    for answer in answers {
        let Some(leader) = answer.leader else { continue };
        let other = first.entry(answer.term).or_insert(*answer);
        let Some(known) = other.leader.filter(|known| *known != leader) else { continue };
        found.add(&TWO_LEADERS, || {
            let title = format!(
                "term {} has two leaders: {} according to {}, and {} according to {}",
                answer.term,
                format_name(known),
                format_name(other.node),
                format_name(leader),
                format_name(answer.node)
            );
            build_anomaly(&TWO_LEADERS, title, [other, answer])
        });
    }
    first.len() as u64
}

/// Finds nodes that went back to an earlier term.
fn check_monotonic_terms(answers: &[LeaderResponse<'_>], found: &mut Anomalies) {
    let mut moments: Vec<(usize, usize)> = Vec::new();
    for (at, answer) in answers.iter().enumerate() {
        moments.push((answer.op.start, at));
        moments.extend(answer.op.end.map(|end| (end, at)));
    }
    sort::ascending(&mut moments);
    // Each node's completed response with the highest term so far.
    let mut highest: SortedMap<&Value, &LeaderResponse<'_>> = SortedMap::new();
    for (moment, at) in moments {
        let answer = &answers[at];
        let before = highest.get(answer.node).filter(|before| before.term > answer.term);
        if moment != answer.op.start {
            if before.is_none() {
                highest.insert(answer.node, answer);
            }
        } else if let Some(before) = before {
            found.add(&TERM_WENT_BACK, || {
                let (node, terms) = (format_name(answer.node), (before.term, answer.term));
                let title = format!("after term {}, {node} went back to term {}", terms.0, terms.1);
                build_anomaly(&TERM_WENT_BACK, title, [before, answer])
            });
        }
    }
}

/// Finds nodes that know of no leader in the final phase, or disagree with the others.
fn check_final_agreement(answers: &[LeaderResponse<'_>], found: &mut Anomalies) {
    let last = answers.iter().filter(|answer| answer.op.is_final());
    let last: SortedMap<&Value, &LeaderResponse<'_>> =
        last.map(|answer| (answer.node, answer)).collect();
    let highest = last.values().filter(|answer| answer.leader.is_some());
    let Some(highest) = highest.max_by_key(|answer| answer.term) else {
        if let Some(answer) = last.values().next() {
            let title = "at the end of the run, no node knows of a leader".to_owned();
            found.add(&NO_LEADER, || build_anomaly(&NO_LEADER, title, [*answer]));
        }
        return;
    };
    let leads = |answer: &LeaderResponse<'_>| match answer.leader {
        Some(leader) => format!("{} is the leader of term {}", format_name(leader), answer.term),
        None => format!("there is no leader in term {}", answer.term),
    };
    for answer in last.values() {
        if (answer.term, answer.leader) != (highest.term, highest.leader) {
            found.add(&NO_LEADER, || {
                let (one, other) = (format_name(highest.node), format_name(answer.node));
                let title = format!(
                    "at the end of the run, {} according to {one}, but {} according to {other}",
                    leads(highest),
                    leads(answer)
                );
                build_anomaly(&NO_LEADER, title, [*highest, *answer])
            });
        }
    }
}

fn build_anomaly<'h, const N: usize>(
    class: &'static crate::base::anomaly::Class,
    title: String,
    answers: [&LeaderResponse<'h>; N],
) -> Anomaly {
    let mut ops = answers.map(|answer| answer.op);
    sort::by_key(&mut ops[..], |op| op.start);
    Anomaly::new(class, title, ops.into_iter().map(OpRef::from_operation).collect())
}

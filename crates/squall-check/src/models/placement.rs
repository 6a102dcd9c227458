//! Checks key placement: the assignment of keys to servers.
//!
//! | operation | value | `ok` value |
//! |---|---|---|
//! | `place` | `key`, and `servers`: a list of names | the same fields, plus the chosen `server` |
//!
//! | class | rule |
//! |---|---|
//! | `two-places` | every node returns the same server for the same key and server list |
//! | `too-many-moved` | adding one server to N moves at most 1.5 / N of the keys |
//! | `unbalanced` | no server has more than 1.5 times its share of the keys, or less than a third of it |
//!
//! The last two rules apply to the whole key space, of which a history is only a sample. A limit
//! therefore counts as exceeded only by a margin of three standard deviations for a sample of that
//! size: 1.5 √n keys. Result: `:moved-percent` and `:fullest-percent`, the maximum of each.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{Anomalies, Anomaly, TOO_MANY_MOVED, TWO_PLACES, UNBALANCED};
use crate::base::describe;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::dependencies::{DataFlow, DependencyOptions};
use crate::models::clocks::format_name;

const FORMAT_HINT: &str =
    "expected {\"key\":K,\"servers\":[…],\"server\":S}, where S is one of the servers";

/// The first response for each key, for one set of servers.
type Placements<'h> = SortedMap<&'h Value, (&'h Value, &'h Operation<'h>)>;

/// Checks a history of `place` requests.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let mut outcome = find_anomalies(history);
    describe::shorten_descriptions(&mut outcome, history, REPORT_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const REPORT_FIELDS: describe::DisplayFields =
    &[("place", &["key", "servers", "server"])];

fn find_anomalies(history: &History) -> Outcome {
    let operations = history.operations();
    let mut all: SortedMap<SortedSet<&Value>, Placements<'_>> = SortedMap::new();
    let (mut found, mut problems, mut compared) = (Anomalies::default(), Vec::new(), 0_usize);
    for op in operations.list.iter().filter(|op| op.f() == "place" && op.outcome() == Kind::Ok) {
        let Some((key, servers, server)) = parse_placement(op) else {
            problems.push(op.malformed_value_problem(FORMAT_HINT));
            continue;
        };
        let (first, before) = *all.entry(servers).or_default().entry(key).or_insert((server, op));
        compared += usize::from(before.start != op.start);
        if first != server {
            found.add(&TWO_PLACES, || {
                let [key_name, first, second] = [key, first, server].map(format_name);
                let title = format!("{key_name} was placed on {first}, and then on {second}");
                Anomaly::with_subject(&TWO_PLACES, title, ("key", key), [before, op])
            });
        }
    }
    let (mut fullest, mut moved) = (0, 0);
    for (servers, answers) in &all {
        fullest = fullest.max(check_balance(servers, answers, &mut found));
        let has_one_more =
            |more: &SortedSet<&Value>| more.len() == servers.len() + 1 && servers.is_subset(more);
        for (_, after) in all.iter().filter(|(more, _)| has_one_more(more)) {
            moved = moved.max(check_key_movement(servers.len(), [answers, after], &mut found));
        }
    }
    let verdict = match (found.is_empty(), compared) {
        (false, _) => Verdict::Broken,
        (true, 0) => Verdict::NotExercised,
        (true, _) => Verdict::Held,
    };
    let figures = [("moved-percent", moved), ("fullest-percent", fullest)];
    let mut outcome = Outcome::new(verdict, figures.map(|(it, n)| (it, Value::uint(n as u64))));
    outcome.anomalies = found.into_vec();
    if verdict == Verdict::NotExercised {
        let text = "no key was placed twice with the same server list";
        outcome.reason = Some(Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses));
    }
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems.iter().cloned());
    outcome.with_problems(problems)
}

/// Returns the key, the set of servers and the chosen server.
fn parse_placement<'h>(
    op: &'h Operation<'h>,
) -> Option<(&'h Value, SortedSet<&'h Value>, &'h Value)> {
    let request = &op.invocation.value;
    let servers: SortedSet<_> = request.get("servers")?.as_list()?.iter().collect();
    let server = op.value().get("server").filter(|server| servers.contains(server))?;
    Some((request.get("key")?, servers, server))
}

/// Returns whether `count` exceeds 1.5 times one server's share of `keys` by more than chance would
/// explain.
fn is_overloaded(count: usize, keys: usize, servers: usize) -> bool {
    2 * count * servers > 3 * keys + 3 * (keys.isqrt() + 1) * servers
}

/// Returns whether `count` is more than three standard deviations below a third of a server's
/// share.
fn is_underloaded(count: usize, keys: usize, servers: usize) -> bool {
    let minimum = keys / (3 * servers);
    count + 3 * minimum.isqrt() < minimum
}

/// Checks the balance of keys, and returns the percentage of keys on the fullest server.
fn check_balance(
    names: &SortedSet<&Value>,
    answers: &Placements<'_>,
    found: &mut Anomalies,
) -> usize {
    let mut counts: SortedMap<&Value, usize> = names.iter().map(|name| (*name, 0)).collect();
    answers.values().for_each(|(server, _)| *counts.entry(server).or_default() += 1);
    let counts = || counts.iter().map(|(server, count)| (*server, *count));
    let Some(fullest) = counts().max_by_key(|(_, count)| *count) else { return 0 };
    let (keys, servers) = (answers.len(), names.len());
    let overloaded = Some(fullest).filter(|(_, count)| is_overloaded(*count, keys, servers));
    let starved = || counts().find(|(_, count)| is_underloaded(*count, keys, servers));
    if let Some((server, count)) = overloaded.or_else(starved) {
        found.add(&UNBALANCED, || {
            let (which, share) = (format_name(server), keys / servers);
            let title = format!(
                "server {which} has {count} of {keys} keys; with {servers} servers, its fair \
                 share is {share}"
            );
            let examples = answers.values().filter(|(it, _)| *it == fullest.0).map(|(_, op)| *op);
            Anomaly::with_subject(&UNBALANCED, title, ("server", server), examples.take(2))
        });
    }
    100 * fullest.1 / keys
}

/// Checks how many keys move when the number of servers grows from `servers` by one, and returns
/// the percentage.
fn check_key_movement(
    servers: usize,
    [before, after]: [&Placements<'_>; 2],
    found: &mut Anomalies,
) -> usize {
    let both = || before.iter().filter_map(|(key, old)| Some((*key, *old, *after.get(key)?)));
    let moves = || both().filter(|(_, (old, _), (new, _))| old != new);
    let (keys, count) = (both().count(), moves().count());
    if is_overloaded(count, keys, servers)
        && let Some((key, (_, old), (_, new))) = moves().next()
    {
        found.add(&TOO_MANY_MOVED, || {
            let needed = keys / (servers + 1);
            let title = format!(
                "{count} of {keys} keys moved when a server joined the other {servers}; only \
                 {needed} had to"
            );
            Anomaly::with_subject(&TOO_MANY_MOVED, title, ("key", key), [old, new])
        });
    }
    100 * count / keys.max(1)
}

/// Ties all operations together so that minimization removes none: a selected subset of keys would
/// not be a random sample.
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let traffic = |_| {
        let mut traffic = DataFlow::default();
        traffic.link_by_value(&Value::Nil, &Value::Nil);
        traffic
    };
    operations.iter().map(traffic).collect()
}

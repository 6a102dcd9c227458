//! Checks logical clocks: a cause has a smaller timestamp than its effect.
//!
//! | operation | value |
//! |---|---|
//! | `post` | `to`, `letter`: the target node sends this letter |
//! | `diary` | in the `ok`: the letters that the node sent and received, in order |
//!
//! A diary entry is `["sent", letter, stamp]` or `["got", letter, stamp]`. An event's `node` field
//! names the target node; without it, each client is assumed to have its own node. A stamp is a
//! number (Lamport 1978) or a vector (Fidge and Mattern 1988), which maps nodes to numbers and
//! defaults to 0. One event *happened before* another if it came earlier on the same node, if it
//! sent the letter that the other received, or by a chain of such steps. Only letters may carry
//! clock values between nodes.
//!
//! | class | rule |
//! |---|---|
//! | `effect-before-cause` | an event's stamp is not greater than that of an event that happened before it |
//! | `false-order` | a vector is greater than that of an event that did not happen before it |
//! | `lost` | an acknowledged letter is missing from its sender's diary |
//! | `phantom` | a node received a letter that was never sent to it |
//!
//! Sound, and complete if every node's diary was read; the last diary of each node is used. Takes
//! time proportional to the number of events times the number of nodes. Result: `:event-count`,
//! `:letter-count` (delivered letters), `:concurrent-count` (pairs of concurrent events; 0 for
//! Lamport clocks, which cannot detect them), `:concurrent` (up to eight pairs of concurrent
//! letters).

use std::cmp::Ordering;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{Event, History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{
    Anomalies, Anomaly, EFFECT_BEFORE_CAUSE, FALSE_ORDER, LOST, OpRef, PHANTOM,
};
use crate::base::describe;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::dependencies::{DataFlow, DependencyOptions};

const FORMAT_HINT: &str = "expected {\"to\":\"n2\",\"letter\":7} for post and \
     [[\"sent\",7,3],[\"got\",9,5]] for diary, where each timestamp is a number or a map such as \
     {\"n1\":3}";
const CONCURRENT_SAMPLES_MAX: usize = 8;

/// The logical timestamp that a node assigned to an event.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Timestamp<'h> {
    Number(i64),
    Vector(SortedMap<&'h Value, i64>),
}

impl<'h> Timestamp<'h> {
    fn parse(value: &'h Value) -> Option<Self> {
        if let Some(number) = value.as_int() {
            return Some(Self::Number(number));
        }
        let pairs =
            value.as_pairs()?.into_iter().map(|(node, count)| Some((node, count.as_int()?)));
        let pairs = pairs.filter(|pair| pair.is_none_or(|(_, count)| count != 0));
        pairs.collect::<Option<_>>().map(Self::Vector)
    }

    /// Compares two stamps. Returns `None` if they are concurrent or of different kinds.
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let (mine, theirs) = match (self, other) {
            (Self::Number(mine), Self::Number(theirs)) => return Some(mine.cmp(theirs)),
            (Self::Vector(mine), Self::Vector(theirs)) => (mine, theirs),
            _ => return None,
        };
        let nodes = mine.keys().chain(theirs.keys());
        let count = |of: &SortedMap<_, i64>, node| of.get(node).copied().unwrap_or(0);
        let mut all = nodes.map(|node| count(mine, node).cmp(&count(theirs, node)));
        all.try_fold(Ordering::Equal, |so_far, next| match (so_far, next) {
            (Ordering::Equal, next) => Some(next),
            (so_far, Ordering::Equal) => Some(so_far),
            (so_far, next) => (so_far == next).then_some(so_far),
        })
    }

    fn is_less(&self, other: &Self) -> bool {
        self.compare(other) == Some(Ordering::Less)
    }
}

/// An entry in a diary.
struct LogEntry<'h> {
    is_sent: bool,
    letter: &'h Value,
    stamp: Timestamp<'h>,
    raw_stamp: &'h Value,
}

struct EventLog<'h> {
    op: &'h Operation<'h>,
    entries: Vec<LogEntry<'h>>,
}

/// A client's request to send a letter.
struct SendRequest<'h> {
    op: &'h Operation<'h>,
    from: &'h Value,
    to: &'h Value,
}

/// The requests for each letter. A client may retry a request whose outcome is unknown.
type SendRequests<'h> = SortedMap<&'h Value, Vec<SendRequest<'h>>>;

/// The position of an event: the index of its diary, and its index in that diary.
type EventId = (usize, usize);

struct Execution<'h> {
    nodes: Vec<&'h Value>,
    logs: Vec<EventLog<'h>>,
    requests: SendRequests<'h>,
    /// The first send event of each letter, or `None` if several nodes sent it.
    sent: SortedMap<&'h Value, Option<EventId>>,
}

/// Checks a history in which nodes exchange letters and record their timestamps.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let mut outcome = find_anomalies(history);
    describe::shorten_descriptions(&mut outcome, history, DISPLAY_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const DISPLAY_FIELDS: describe::DisplayFields =
    &[("post", &["letter", "to"]), ("diary", &["events"])];

fn find_anomalies(history: &History) -> Outcome {
    let operations = history.operations();
    // Fallback node names, for events without a `node` field.
    let clients: Vec<Value> = operations.list.iter().map(placeholder_node).collect();
    let (mut logs, mut requests) = (SortedMap::new(), SendRequests::new());
    let mut problems = Vec::new();
    for (op, client) in operations.list.iter().zip(&clients) {
        let node = target_node(op).unwrap_or(client);
        let is_read = match op.f() {
            "post" => record_send_request(op, node, &mut requests),
            "diary" if op.outcome() == Kind::Ok => parse_entries(op)
                .map(|entries| logs.insert(node, EventLog { op, entries }))
                .is_some(),
            _ => true,
        };
        if !is_read {
            problems.push(op.malformed_value_problem(FORMAT_HINT));
        }
    }
    let (nodes, logs): (Vec<_>, Vec<_>) = logs.into_iter().unzip();
    let mut world = Execution { nodes, logs, requests, sent: SortedMap::new() };
    for place in world.event_ids() {
        let entry = world.entry(place);
        if entry.is_sent {
            let letter = entry.letter;
            let first = world.sent.entry(letter).or_insert(Some(place));
            *first = first.filter(|first| first.0 == place.0);
        }
    }
    let mut found = Anomalies::default();
    let undecided = world.check_delivery(&mut found);
    let letter_count = world.check_causality(&mut found);
    let causal_pasts = world.causal_pasts();
    // Otherwise there may be a causal path that the diaries do not show.
    if undecided == 0 {
        world.check_vector_clocks(&causal_pasts, &mut found);
    }
    let (concurrent_count, concurrent) = world.count_concurrent(&causal_pasts);

    let (verdict, reason) = if !found.is_empty() {
        (Verdict::Broken, None)
    } else if letter_count == 0 {
        let text = "no letter was delivered";
        let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else if undecided > 0 {
        let text =
            format!("no diary that was read shows when {undecided} of the letters were sent");
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, Remedy::MoreRecovery)))
    } else {
        (Verdict::Held, None)
    };
    let event_count = world.logs.iter().map(|diary| diary.entries.len() as u64).sum();
    let mut outcome = Outcome::new(
        verdict,
        [
            ("event-count", Value::uint(event_count)),
            ("letter-count", Value::uint(letter_count)),
            ("concurrent-count", Value::uint(concurrent_count)),
            ("concurrent", Value::list(concurrent)),
        ],
    );
    outcome.anomalies = found.into_vec();
    outcome.reason = reason;
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems);
    outcome.with_problems(problems)
}

/// Adds a check for fault-free runs to `outcome`: most acknowledged letters must have been
/// delivered.
#[must_use]
pub fn require_delivery(history: &History, outcome: Outcome) -> Outcome {
    const POSTS_MIN: usize = 10;
    let operations = history.operations();
    let done = |f| operations.list.iter().filter(move |op| op.f() == f && op.outcome() == Kind::Ok);
    let events = done("diary").filter_map(parse_entries).flatten();
    let arrived: SortedSet<_> = events.filter(|it| !it.is_sent).map(|it| it.letter).collect();
    let read: SortedSet<_> =
        done("diary").filter(|op| op.is_final()).filter_map(target_node).collect();
    let field = |op: &Operation<'_>, name| op.invocation.value.get(name).cloned();
    let posts = done("post").filter(|op| field(op, "to").is_some_and(|to| read.contains(&to)));
    let (delivered, lost): (Vec<_>, Vec<_>) =
        posts.partition(|op| field(op, "letter").is_some_and(|it| arrived.contains(&it)));
    let (mut found, count) = (Anomalies::default(), delivered.len() + lost.len());
    if count >= POSTS_MIN && lost.len() > delivered.len() {
        let title = format!(
            "{} of {count} letters were never delivered, although no fault was active",
            lost.len()
        );
        found.add(&LOST, || Anomaly::new(&LOST, title, vec![OpRef::from_operation(lost[0])]));
    }
    outcome.with_anomalies(found)
}

/// Returns the operation's target node, if one of its events records it.
pub(crate) fn target_node<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    let of = |event: &'h Event| event.other.iter().find(|(name, _)| name == "node");
    of(op.last_event()).or_else(|| of(op.invocation)).map(|(_, node)| node)
}

/// Returns a placeholder name for the node of a client, for events that name no node.
pub(crate) fn placeholder_node(op: &Operation<'_>) -> Value {
    Value::from(format!("the node of {}", crate::base::anomaly::format_client(op)))
}

/// Formats a name for use in a sentence, without quotes.
pub(crate) fn format_name(value: &Value) -> String {
    value.as_text().map_or_else(|| value.to_edn(), str::to_owned)
}

/// Records a `post` operation. Returns `false` if it is malformed.
fn record_send_request<'h>(
    op: &'h Operation<'h>,
    from: &'h Value,
    posts: &mut SendRequests<'h>,
) -> bool {
    let request = &op.invocation.value;
    let (Some(to), Some(letter)) = (request.get("to"), request.get("letter")) else { return false };
    posts.entry(letter).or_default().push(SendRequest { op, from, to });
    true
}

fn parse_entries<'h>(op: &Operation<'h>) -> Option<Vec<LogEntry<'h>>> {
    let entry = |entry: &'h Value| {
        let [what, letter, raw_stamp] = entry.as_list()? else { return None };
        let is_sent = match what.as_text()? {
            "sent" => true,
            "got" => false,
            _ => return None,
        };
        Some(LogEntry { is_sent, letter, stamp: Timestamp::parse(raw_stamp)?, raw_stamp })
    };
    op.value().as_list()?.iter().map(entry).collect()
}

impl<'h> Execution<'h> {
    fn entry(&self, (node, at): EventId) -> &LogEntry<'h> {
        &self.logs[node].entries[at]
    }

    fn event_ids(&self) -> Vec<EventId> {
        let all = self.logs.iter().enumerate();
        all.flat_map(|(node, diary)| (0..diary.entries.len()).map(move |at| (node, at))).collect()
    }

    /// Returns an event's immediate causal predecessors.
    fn direct_causes(&self, place: EventId) -> impl Iterator<Item = EventId> {
        let (node, at) = place;
        let entry = self.entry(place);
        let letter = self.sent.get(entry.letter).filter(|_| !entry.is_sent).copied().flatten();
        at.checked_sub(1).map(|before| (node, before)).into_iter().chain(letter)
    }

    /// Describes an event, such as `letter 7 left n2 at 5`.
    fn describe_event(&self, place: EventId) -> String {
        let LogEntry { is_sent, letter, raw_stamp, .. } = self.entry(place);
        let what = if *is_sent { "left" } else { "reached" };
        let node = format_name(self.nodes[place.0]);
        format!("letter {} {what} {node} at {}", letter.to_edn(), raw_stamp.to_json())
    }

    /// Describes a cause and its effect in one sentence.
    fn describe_pair(&self, cause: EventId, effect: EventId) -> String {
        let before = self.describe_event(cause);
        if cause.0 == effect.0 {
            return format!("{before}, and then {}", self.describe_event(effect));
        }
        let (node, stamp) = (format_name(self.nodes[effect.0]), self.entry(effect).raw_stamp);
        format!("{before}, but reached {node} at {}", stamp.to_json())
    }

    /// Creates an anomaly about these events, with the `post` and `diary` operations that involve
    /// them.
    fn build_anomaly(
        &self,
        class: &'static crate::base::anomaly::Class,
        title: String,
        places: &[EventId],
    ) -> Anomaly {
        let mut ops: Vec<&Operation<'_>> = Vec::new();
        for &place in places {
            let posts = self.requests.get(self.entry(place).letter);
            ops.extend(posts.into_iter().flatten().map(|post| post.op));
            ops.push(self.logs[place.0].op);
        }
        sort::by_key(&mut ops[..], |op| op.start);
        ops.dedup_by_key(|op| op.start);
        Anomaly::new(class, title, ops.into_iter().map(OpRef::from_operation).collect())
    }

    /// Finds lost and phantom letters. Returns the number of letters whose send event was never
    /// read.
    fn check_delivery(&self, found: &mut Anomalies) -> u64 {
        let mut undecided = 0;
        let posts =
            self.requests.iter().flat_map(|(letter, all)| all.iter().map(move |it| (letter, it)));
        for (letter, SendRequest { op, from, .. }) in posts {
            if op.outcome() != Kind::Ok || self.sent.contains_key(letter) {
                continue;
            }
            let diary = self.nodes.iter().position(|node| node == from);
            let diary = diary.map(|node| &self.logs[node]);
            let Some(diary) = diary.filter(|diary| op.end < Some(diary.op.start)) else {
                undecided += 1;
                continue;
            };
            found.add(&LOST, || {
                let (node, letter) = (format_name(from), letter.to_edn());
                let title = format!(
                    "{node} acknowledged sending letter {letter}, but its diary does not list it"
                );
                Anomaly::new(
                    &LOST,
                    title,
                    vec![OpRef::from_operation(op), OpRef::from_operation(diary.op)],
                )
            });
        }
        for place in self.event_ids() {
            let entry = self.entry(place);
            let sends = self.requests.get(entry.letter).map(Vec::as_slice).unwrap_or_default();
            let me = self.nodes[place.0];
            // Without a `node` field, the recipient's name cannot be matched to a diary.
            let is_known = |post: &SendRequest<'_>| {
                entry.is_sent || post.to == me || target_node(post.op).is_none()
            };
            let sent = self.sent.get(entry.letter).copied().flatten();
            undecided += u64::from(!entry.is_sent && sent.is_none());
            if !sends.iter().any(is_known) {
                found.add(&PHANTOM, || {
                    let title = format!("{}, but was never sent there", self.describe_event(place));
                    self.build_anomaly(&PHANTOM, title, &[place])
                });
            }
        }
        undecided
    }

    /// Finds stamps that are not greater than those of their causes. Returns the number of
    /// delivered letters whose send event is known.
    fn check_causality(&self, found: &mut Anomalies) -> u64 {
        let mut letter_count = 0;
        for place in self.event_ids() {
            let is_known = self.sent.get(self.entry(place).letter).is_some_and(Option::is_some);
            letter_count += u64::from(!self.entry(place).is_sent && is_known);
            for cause in self.direct_causes(place) {
                if self.entry(cause).stamp.is_less(&self.entry(place).stamp) {
                    continue;
                }
                found.add(&EFFECT_BEFORE_CAUSE, || {
                    let title = self.describe_pair(cause, place);
                    self.build_anomaly(&EFFECT_BEFORE_CAUSE, title, &[cause, place])
                });
            }
        }
        letter_count
    }

    /// Returns each event's causal past: how many events of each node happened before it, counting
    /// the event itself. Empty if the diaries contradict each other, in which case some stamp is
    /// wrong anyway.
    fn causal_pasts(&self) -> Vec<Vec<Vec<usize>>> {
        let count = self.nodes.len();
        let mut causal_pasts: Vec<Vec<Vec<usize>>> = vec![Vec::new(); count];
        let mut waiting: SortedMap<EventId, Vec<usize>> = SortedMap::new();
        let mut ready: SortedSet<usize> = (0..count).collect();
        while let Some(node) = ready.pop_first() {
            while causal_pasts[node].len() < self.logs[node].entries.len() {
                let place = (node, causal_pasts[node].len());
                let is_open = |cause: &EventId| causal_pasts[cause.0].len() <= cause.1;
                if let Some(cause) = self.direct_causes(place).find(is_open) {
                    waiting.entry(cause).or_default().push(node);
                    break;
                }
                let mut past = vec![0; count];
                for (of, at) in self.direct_causes(place) {
                    past.iter_mut()
                        .zip(&causal_pasts[of][at])
                        .for_each(|(mine, it)| *mine = *it.max(mine));
                }
                past[node] = place.1 + 1;
                causal_pasts[node].push(past);
                ready.extend(waiting.remove(&place).unwrap_or_default());
            }
        }
        let is_done = |(past, diary): (&Vec<_>, &EventLog<'_>)| past.len() == diary.entries.len();
        if causal_pasts.iter().zip(&self.logs).all(is_done) { causal_pasts } else { Vec::new() }
    }

    fn has_vector_clocks(&self) -> bool {
        let mut entries = self.logs.iter().flat_map(|diary| &diary.entries);
        entries.all(|entry| matches!(entry.stamp, Timestamp::Vector(_)))
    }

    /// Returns the first event of each node that is not in the causal `past`.
    fn first_events_outside_past<'p>(
        &'p self,
        past: &'p [usize],
    ) -> impl Iterator<Item = EventId> + 'p {
        let is_there = |&(node, at): &EventId| at < self.logs[node].entries.len();
        past.iter().copied().enumerate().filter(is_there)
    }

    /// Finds vectors that imply a nonexistent causal order. A node's stamps increase, so it
    /// suffices to check each node's first event outside the causal past.
    fn check_vector_clocks(&self, causal_pasts: &[Vec<Vec<usize>>], found: &mut Anomalies) {
        if !self.has_vector_clocks() {
            return;
        }
        for place in self.event_ids() {
            let Some(past) = causal_pasts.get(place.0).map(|all| &all[place.1]) else { return };
            let is_before = |stranger: &EventId| {
                stranger.0 != place.0
                    && self.entry(*stranger).stamp.is_less(&self.entry(place).stamp)
            };
            for stranger in self.first_events_outside_past(past).filter(is_before) {
                found.add(&FALSE_ORDER, || {
                    let (one, other) = (self.describe_event(stranger), self.describe_event(place));
                    let title = format!(
                        "{one}, and {other}: the timestamps imply a causal order that does \
                             not exist"
                    );
                    self.build_anomaly(&FALSE_ORDER, title, &[stranger, place])
                });
            }
        }
    }

    /// Returns the number of pairs of concurrent events, and a sample of letters that were sent
    /// concurrently.
    fn count_concurrent(&self, causal_pasts: &[Vec<Vec<usize>>]) -> (u64, Vec<Value>) {
        if !self.has_vector_clocks() || causal_pasts.is_empty() {
            return (0, Vec::new());
        }
        let all: Vec<&Vec<usize>> = causal_pasts.iter().flatten().collect();
        let ordered: usize = all.iter().map(|past| past.iter().sum::<usize>() - 1).sum();
        let pairs = all.len() * all.len().saturating_sub(1) / 2;
        let mut samples = Vec::new();
        for place in self.event_ids().into_iter().filter(|place| self.entry(*place).is_sent) {
            for other in self.first_events_outside_past(&causal_pasts[place.0][place.1]) {
                let knows = causal_pasts[other.0][other.1][place.0] > place.1;
                if samples.len() < CONCURRENT_SAMPLES_MAX && place.0 < other.0 && !knows {
                    let entry = self.entry(other);
                    let letters = [self.entry(place).letter, entry.letter].map(Clone::clone);
                    samples.extend(entry.is_sent.then(|| Value::list(letters)));
                }
            }
        }
        ((pairs - ordered) as u64, samples)
    }
}

/// Returns the dependencies for minimization: a diary depends on the posts of all its letters.
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let traffic = |op: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        if let Some(letter) = op.invocation.value.get("letter") {
            traffic.add_produced_value(&Value::Nil, letter);
        }
        for entry in op.value().as_list().unwrap_or_default() {
            if let Some([_, letter, _]) = entry.as_list() {
                traffic.add_observed_value(&Value::Nil, letter);
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

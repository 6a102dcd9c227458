//! Logical clocks: whatever led to an event has a smaller stamp.
//!
//! | operation | value |
//! |---|---|
//! | `post` | `to`, `letter`: the node that is asked sends this letter |
//! | `diary` | of its `ok`: what the node sent and got, in its order |
//!
//! An event of a diary is `["sent", letter, stamp]` or `["got", letter, stamp]`.
//! The field `node` of an event names the node that was asked; without it each client has its own.
//! A stamp is a number (Lamport 1978) or a vector, a map from nodes to numbers (Fidge and Mattern
//! 1988), in which a missing number is 0. One event led to another if it came before it on one
//! node, if it sent the letter that the other one got, or by several such steps. Nothing but
//! letters may carry a clock from node to node.
//!
//! | class | rule |
//! |---|---|
//! | `effect-before-cause` | an event has no greater stamp than one that led to it |
//! | `false-order` | a vector is greater than another one, whose event did not lead there |
//! | `lost` | a letter was acknowledged, and is not in the diary of the node that sent it |
//! | `phantom` | a node got a letter that nobody had sent there |
//!
//! Sound, and complete where the diaries of all nodes were read; of each node the last one counts.
//! It takes as many steps as there are events, times the number of nodes. Result: `:event-count`,
//! `:letter-count` (letters that arrived), `:concurrent-count` (pairs of events of which neither
//! led to the other, if the stamps tell them: 0 for numbers), `:concurrent` (eight such pairs of
//! letters).

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Event, History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::anomaly::{Anomalies, Anomaly, EFFECT_BEFORE_CAUSE, FALSE_ORDER, LOST, OpRef, PHANTOM};
use crate::minimal::ties::{Rules, Traffic};
use crate::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

const EXPECTED: &str = "expected {\"to\":\"n2\",\"letter\":7} for post, and for diary \
                        [[\"sent\",7,3],[\"got\",9,5]], with numbers or maps like {\"n1\":3} as \
                        stamps";
const CONCURRENT_MAX: usize = 8;

/// When an event happened, as its node says.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stamp<'h> {
    Number(i64),
    Vector(BTreeMap<&'h Value, i64>),
}

impl<'h> Stamp<'h> {
    fn read(value: &'h Value) -> Option<Self> {
        if let Some(number) = value.as_int() {
            return Some(Self::Number(number));
        }
        let pairs =
            value.as_pairs()?.into_iter().map(|(node, count)| Some((node, count.as_int()?)));
        let pairs = pairs.filter(|pair| pair.is_none_or(|(_, count)| count != 0));
        pairs.collect::<Option<_>>().map(Self::Vector)
    }

    /// `None`: neither is greater, or they are of different kinds.
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let (mine, theirs) = match (self, other) {
            (Self::Number(mine), Self::Number(theirs)) => return Some(mine.cmp(theirs)),
            (Self::Vector(mine), Self::Vector(theirs)) => (mine, theirs),
            _ => return None,
        };
        let nodes = mine.keys().chain(theirs.keys());
        let count = |of: &BTreeMap<_, i64>, node| of.get(node).copied().unwrap_or(0);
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

/// A line of a diary.
struct Entry<'h> {
    is_sent: bool,
    letter: &'h Value,
    stamp: Stamp<'h>,
    shown: &'h Value,
}

struct Diary<'h> {
    op: &'h Operation<'h>,
    entries: Vec<Entry<'h>>,
}

/// A letter that clients asked for.
struct Post<'h> {
    op: &'h Operation<'h>,
    from: &'h Value,
    to: &'h Value,
}

/// By letter. Who does not know whether it was sent may ask again.
type Posts<'h> = BTreeMap<&'h Value, Vec<Post<'h>>>;

/// An event: the number of its diary, and its place there.
type Place = (usize, usize);

struct World<'h> {
    nodes: Vec<&'h Value>,
    diaries: Vec<Diary<'h>>,
    posts: Posts<'h>,
    /// Where each letter was sent, first if a node did so twice. `None`: by several nodes.
    sent: BTreeMap<&'h Value, Option<Place>>,
}

/// Judges a history of nodes that send each other letters and write down when.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let operations = history.operations();
    // Names for nodes whose events do not say them.
    let clients: Vec<Value> = operations.list.iter().map(client).collect();
    let (mut diaries, mut posts) = (BTreeMap::new(), Posts::new());
    let mut problems = Vec::new();
    for (op, client) in operations.list.iter().zip(&clients) {
        let node = node(op).unwrap_or(client);
        let is_read = match op.f() {
            "post" => post(op, node, &mut posts),
            "diary" if op.outcome() == Kind::Ok => {
                entries(op).map(|entries| diaries.insert(node, Diary { op, entries })).is_some()
            }
            _ => true,
        };
        if !is_read {
            problems.push(op.misfit(EXPECTED));
        }
    }
    let (nodes, diaries): (Vec<_>, Vec<_>) = diaries.into_iter().unzip();
    let mut world = World { nodes, diaries, posts, sent: BTreeMap::new() };
    for place in world.places() {
        let entry = world.entry(place);
        if entry.is_sent {
            let letter = entry.letter;
            let first = world.sent.entry(letter).or_insert(Some(place));
            *first = first.filter(|first| first.0 == place.0);
        }
    }
    let mut found = Anomalies::default();
    let undecided = world.letters(&mut found);
    let letter_count = world.causes(&mut found);
    let pasts = world.pasts();
    // Else there may be a way from event to event that nobody knows.
    if undecided == 0 {
        world.vectors(&pasts, &mut found);
    }
    let (concurrent_count, concurrent) = world.concurrent(&pasts);

    let (verdict, reason) = if !found.is_empty() {
        (Verdict::Broken, None)
    } else if letter_count == 0 {
        let text = "no letter arrived";
        let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else if undecided > 0 {
        let text = format!("of {undecided} letters nobody has read when they were sent");
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, Remedy::MoreRecovery)))
    } else {
        (Verdict::Held, None)
    };
    let event_count = world.diaries.iter().map(|diary| diary.entries.len() as u64).sum();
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
    outcome.capped_by(problems)
}

/// Adds to the outcome of a run without faults: most acknowledged letters must have arrived.
#[must_use]
pub fn require_delivery(history: &History, outcome: Outcome) -> Outcome {
    const POSTS_MIN: usize = 10;
    let operations = history.operations();
    let done = |f| operations.list.iter().filter(move |op| op.f() == f && op.outcome() == Kind::Ok);
    let events = done("diary").filter_map(entries).flatten();
    let arrived: BTreeSet<_> = events.filter(|it| !it.is_sent).map(|it| it.letter).collect();
    let read: BTreeSet<_> = done("diary").filter(|op| op.is_final()).filter_map(node).collect();
    let field = |op: &Operation<'_>, name| op.invocation.value.get(name).cloned();
    let posts = done("post").filter(|op| field(op, "to").is_some_and(|to| read.contains(&to)));
    let (delivered, lost): (Vec<_>, Vec<_>) =
        posts.partition(|op| field(op, "letter").is_some_and(|it| arrived.contains(&it)));
    let (mut found, count) = (Anomalies::default(), delivered.len() + lost.len());
    if count >= POSTS_MIN && lost.len() > delivered.len() {
        let title = format!(
            "{} of {count} letters never arrived although no fault was in force",
            lost.len()
        );
        found.add(&LOST, || Anomaly::new(&LOST, title, vec![OpRef::of(lost[0])]));
    }
    outcome.broken_by(found)
}

/// The node that was asked, if an event says so.
pub(crate) fn node<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    let of = |event: &'h Event| event.other.iter().find(|(name, _)| name == "node");
    of(op.last_event()).or_else(|| of(op.invocation)).map(|(_, node)| node)
}

/// A name for the node of a client that has one of its own.
pub(crate) fn client(op: &Operation<'_>) -> Value {
    Value::from(format!("the node of {}", crate::anomaly::client(op)))
}

/// A name in a sentence.
pub(crate) fn name(value: &Value) -> String {
    value.as_text().map_or_else(|| value.to_edn(), str::to_owned)
}

/// Whether it could be read.
fn post<'h>(op: &'h Operation<'h>, from: &'h Value, posts: &mut Posts<'h>) -> bool {
    let asked = &op.invocation.value;
    let (Some(to), Some(letter)) = (asked.get("to"), asked.get("letter")) else { return false };
    posts.entry(letter).or_default().push(Post { op, from, to });
    true
}

fn entries<'h>(op: &Operation<'h>) -> Option<Vec<Entry<'h>>> {
    let entry = |entry: &'h Value| {
        let [what, letter, shown] = entry.as_list()? else { return None };
        let is_sent = match what.as_text()? {
            "sent" => true,
            "got" => false,
            _ => return None,
        };
        Some(Entry { is_sent, letter, stamp: Stamp::read(shown)?, shown })
    };
    op.value().as_list()?.iter().map(entry).collect()
}

impl<'h> World<'h> {
    fn entry(&self, (node, at): Place) -> &Entry<'h> {
        &self.diaries[node].entries[at]
    }

    fn places(&self) -> Vec<Place> {
        let all = self.diaries.iter().enumerate();
        all.flat_map(|(node, diary)| (0..diary.entries.len()).map(move |at| (node, at))).collect()
    }

    /// The events that led to one without any between.
    fn direct(&self, place: Place) -> impl Iterator<Item = Place> {
        let (node, at) = place;
        let entry = self.entry(place);
        let letter = self.sent.get(entry.letter).filter(|_| !entry.is_sent).copied().flatten();
        at.checked_sub(1).map(|before| (node, before)).into_iter().chain(letter)
    }

    /// An event in a sentence: `letter 7 left n2 at 5`.
    fn told(&self, place: Place) -> String {
        let Entry { is_sent, letter, shown, .. } = self.entry(place);
        let what = if *is_sent { "left" } else { "reached" };
        let node = name(self.nodes[place.0]);
        format!("letter {} {what} {node} at {}", letter.to_edn(), shown.to_json())
    }

    /// Two events of which the first led to the second.
    fn told_in_order(&self, cause: Place, effect: Place) -> String {
        let before = self.told(cause);
        if cause.0 == effect.0 {
            return format!("{before}, and after that {}", self.told(effect));
        }
        let (node, shown) = (name(self.nodes[effect.0]), self.entry(effect).shown);
        format!("{before}, but reached {node} at {}", shown.to_json())
    }

    /// An anomaly of some events, with those who had them sent or read them.
    fn about(&self, class: &'static crate::Class, title: String, places: &[Place]) -> Anomaly {
        let mut ops: Vec<&Operation<'_>> = Vec::new();
        for &place in places {
            let posts = self.posts.get(self.entry(place).letter);
            ops.extend(posts.into_iter().flatten().map(|post| post.op));
            ops.push(self.diaries[place.0].op);
        }
        ops.sort_by_key(|op| op.start);
        ops.dedup_by_key(|op| op.start);
        Anomaly::new(class, title, ops.into_iter().map(OpRef::of).collect())
    }

    /// Letters that are missing, and those that came from nowhere. Returns of how many nobody has
    /// read when they were sent.
    fn letters(&self, found: &mut Anomalies) -> u64 {
        let mut undecided = 0;
        let posts =
            self.posts.iter().flat_map(|(letter, all)| all.iter().map(move |it| (letter, it)));
        for (letter, Post { op, from, .. }) in posts {
            if op.outcome() != Kind::Ok || self.sent.contains_key(letter) {
                continue;
            }
            let diary = self.nodes.iter().position(|node| node == from);
            let diary = diary.map(|node| &self.diaries[node]);
            let Some(diary) = diary.filter(|diary| op.end < Some(diary.op.start)) else {
                undecided += 1;
                continue;
            };
            found.add(&LOST, || {
                let (node, letter) = (name(from), letter.to_edn());
                let title = format!(
                    "letter {letter} was sent by {node}, as it said, but is not in its diary"
                );
                Anomaly::new(&LOST, title, vec![OpRef::of(op), OpRef::of(diary.op)])
            });
        }
        for place in self.places() {
            let entry = self.entry(place);
            let asked = self.posts.get(entry.letter).map(Vec::as_slice).unwrap_or_default();
            let me = self.nodes[place.0];
            // A client that does not say which node it asks does not say either who that is.
            let is_known =
                |post: &Post<'_>| entry.is_sent || post.to == me || node(post.op).is_none();
            let sent = self.sent.get(entry.letter).copied().flatten();
            undecided += u64::from(!entry.is_sent && sent.is_none());
            if !asked.iter().any(is_known) {
                found.add(&PHANTOM, || {
                    let title = format!("{}, and nobody had sent it there", self.told(place));
                    self.about(&PHANTOM, title, &[place])
                });
            }
        }
        undecided
    }

    /// Stamps that are not greater than those of what led to them. Returns of how many letters that
    /// arrived it is known where they were sent.
    fn causes(&self, found: &mut Anomalies) -> u64 {
        let mut letter_count = 0;
        for place in self.places() {
            let is_known = self.sent.get(self.entry(place).letter).is_some_and(Option::is_some);
            letter_count += u64::from(!self.entry(place).is_sent && is_known);
            for cause in self.direct(place) {
                if self.entry(cause).stamp.is_less(&self.entry(place).stamp) {
                    continue;
                }
                found.add(&EFFECT_BEFORE_CAUSE, || {
                    let title = self.told_in_order(cause, place);
                    self.about(&EFFECT_BEFORE_CAUSE, title, &[cause, place])
                });
            }
        }
        letter_count
    }

    /// For each event how many events of each node led to it, or are itself. Empty if diaries
    /// contradict each other: then some stamp is wrong anyway.
    fn pasts(&self) -> Vec<Vec<Vec<usize>>> {
        let count = self.nodes.len();
        let mut pasts: Vec<Vec<Vec<usize>>> = vec![Vec::new(); count];
        let mut waiting: BTreeMap<Place, Vec<usize>> = BTreeMap::new();
        let mut ready: BTreeSet<usize> = (0..count).collect();
        while let Some(node) = ready.pop_first() {
            while pasts[node].len() < self.diaries[node].entries.len() {
                let place = (node, pasts[node].len());
                let is_open = |cause: &Place| pasts[cause.0].len() <= cause.1;
                if let Some(cause) = self.direct(place).find(is_open) {
                    waiting.entry(cause).or_default().push(node);
                    break;
                }
                let mut past = vec![0; count];
                for (of, at) in self.direct(place) {
                    past.iter_mut()
                        .zip(&pasts[of][at])
                        .for_each(|(mine, it)| *mine = *it.max(mine));
                }
                past[node] = place.1 + 1;
                pasts[node].push(past);
                ready.extend(waiting.remove(&place).unwrap_or_default());
            }
        }
        let is_whole = |(past, diary): (&Vec<_>, &Diary<'_>)| past.len() == diary.entries.len();
        if pasts.iter().zip(&self.diaries).all(is_whole) { pasts } else { Vec::new() }
    }

    fn are_vectors(&self) -> bool {
        let mut entries = self.diaries.iter().flat_map(|diary| &diary.entries);
        entries.all(|entry| matches!(entry.stamp, Stamp::Vector(_)))
    }

    /// The first event of each other node that did not lead to this one.
    fn first_strangers<'p>(&'p self, past: &'p [usize]) -> impl Iterator<Item = Place> + 'p {
        let is_there = |&(node, at): &Place| at < self.diaries[node].entries.len();
        past.iter().copied().enumerate().filter(is_there)
    }

    /// Vectors that name a cause which is none. The stamps of a node grow, so it is enough to look
    /// at the first event of each node that did not lead to this one.
    fn vectors(&self, pasts: &[Vec<Vec<usize>>], found: &mut Anomalies) {
        if !self.are_vectors() {
            return;
        }
        for place in self.places() {
            let Some(past) = pasts.get(place.0).map(|all| &all[place.1]) else { return };
            let is_before = |stranger: &Place| {
                stranger.0 != place.0
                    && self.entry(*stranger).stamp.is_less(&self.entry(place).stamp)
            };
            for stranger in self.first_strangers(past).filter(is_before) {
                found.add(&FALSE_ORDER, || {
                    let (one, other) = (self.told(stranger), self.told(place));
                    let title =
                        format!("{one}, and {other}: this looks like cause and effect, and is not");
                    self.about(&FALSE_ORDER, title, &[stranger, place])
                });
            }
        }
    }

    /// How many pairs of events have nothing to do with each other, and some of them: letters that
    /// were sent without knowing of each other.
    fn concurrent(&self, pasts: &[Vec<Vec<usize>>]) -> (u64, Vec<Value>) {
        if !self.are_vectors() || pasts.is_empty() {
            return (0, Vec::new());
        }
        let all: Vec<&Vec<usize>> = pasts.iter().flatten().collect();
        let ordered: usize = all.iter().map(|past| past.iter().sum::<usize>() - 1).sum();
        let pairs = all.len() * all.len().saturating_sub(1) / 2;
        let mut shown = Vec::new();
        for place in self.places().into_iter().filter(|place| self.entry(*place).is_sent) {
            for other in self.first_strangers(&pasts[place.0][place.1]) {
                let knows = pasts[other.0][other.1][place.0] > place.1;
                if shown.len() < CONCURRENT_MAX && place.0 < other.0 && !knows {
                    let entry = self.entry(other);
                    let letters = [self.entry(place).letter, entry.letter].map(Clone::clone);
                    shown.extend(entry.is_sent.then(|| Value::list(letters)));
                }
            }
        }
        ((pairs - ordered) as u64, shown)
    }
}

/// A letter comes and goes with all diaries that have it.
pub(crate) fn traffic(operations: &[Operation<'_>], _: Rules) -> Vec<Traffic> {
    let traffic = |op: &Operation<'_>| {
        let mut traffic = Traffic::default();
        if let Some(letter) = op.invocation.value.get("letter") {
            traffic.put(&Value::Nil, letter);
        }
        for entry in op.value().as_list().unwrap_or_default() {
            if let Some([_, letter, _]) = entry.as_list() {
                traffic.meet(&Value::Nil, letter);
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

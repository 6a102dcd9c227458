//! Statistics on a history: operation outcomes, availability and client exceptions.

use std::cmp::Reverse;

use squall_collections::{SortedMap, sort};
use squall_history::{Event, History, Kind, Name, Value};

use crate::base::anomaly::{Anomaly, OpRef, UNAVAILABLE};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

/// Functions that are not required to succeed.
pub(crate) const EXEMPT_FUNCTIONS: &[&str] = &["crash", "debug-topic-partitions"];

/// Counts of completions, by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    ok: u64,
    fail: u64,
    info: u64,
}

impl Counts {
    fn add(&mut self, kind: Kind) {
        match kind {
            Kind::Ok => self.ok += 1,
            Kind::Fail => self.fail += 1,
            Kind::Info => self.info += 1,
            Kind::Invoke => {}
        }
    }

    fn total(self) -> u64 {
        self.ok + self.fail + self.info
    }

    fn result_fields(self) -> [(&'static str, Value); 4] {
        [
            ("count", Value::uint(self.total())),
            ("ok-count", Value::uint(self.ok)),
            ("fail-count", Value::uint(self.fail)),
            ("info-count", Value::uint(self.info)),
        ]
    }
}

/// Computes `:stats`: counts of client completions, overall and per function. The verdict is *not
/// exercised* if some function has no `ok`; for functions in `refusals_count` (such as
/// compare-and-set), a `fail` suffices. Result: `:count`, `:ok-count`, `:fail-count`,
/// `:info-count`, and `:by-f` with the same keys plus `:valid?`.
///
/// [`crate::answers`] decides whether a function that never got a response is a violation.
#[must_use]
pub fn check(history: &History, refusals_count: &[Name]) -> Outcome {
    let mut all = Counts::default();
    let mut by_f: SortedMap<&Name, Counts> = SortedMap::new();
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        all.add(event.kind);
        by_f.entry(&event.f).or_default().add(event.kind);
    }
    let mut verdict = Verdict::Held;
    let mut without = Vec::new();
    let mut rows = Vec::new();
    for (&f, counts) in &by_f {
        let is_exempt = EXEMPT_FUNCTIONS.contains(&f.as_ref());
        let is_refused = refusals_count.contains(f) && counts.fail > 0;
        let of_f = if counts.ok > 0 || is_exempt || is_refused {
            Verdict::Held
        } else {
            without.push(f.as_ref());
            Verdict::NotExercised
        };
        verdict = verdict.merge(of_f);
        let pairs = [("valid?", of_f.valid())].into_iter().chain(counts.result_fields());
        rows.push((f.as_ref(), Value::record(pairs)));
    }
    let pairs = all.result_fields().into_iter().chain([("by-f", Value::record(rows))]);
    let mut outcome = Outcome::new(verdict, pairs);
    if verdict != Verdict::Held {
        let text = format!("no successful calls of {}", without.join(", "));
        let how = Remedy::MoreSuccesses;
        outcome.reason = Some(Reason::new(ReasonCode::Empty, text, how));
    }
    outcome
}

/// The fraction of operations that must succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// No operation needs to succeed.
    None,
    /// Every operation must succeed.
    Total,
    /// At least this many operations per million must succeed.
    Millionths(u32),
}

/// Computes `:availability`: the fraction of invoked operations that are `ok`, or 1 if none were
/// invoked. Definite failures also count as unavailable. Result: `:ok-fraction`, rounded down to
/// eight decimal places.
#[must_use]
pub fn availability(history: &History, target: Target) -> Outcome {
    let clients = || history.events.iter().filter(|event| event.process.is_client());
    let count = |kind| clients().filter(|event| event.kind == kind).count() as u64;
    let (ok, invoked) = (count(Kind::Ok), count(Kind::Invoke));
    let is_met = match target {
        Target::None => true,
        Target::Total => ok >= invoked,
        Target::Millionths(minimum) => {
            u128::from(ok) * 1_000_000 >= u128::from(invoked) * u128::from(minimum)
        }
    };
    let verdict = if is_met { Verdict::Held } else { Verdict::Broken };
    let mut outcome = Outcome::new(verdict, [("ok-fraction", fraction(ok, invoked))]);
    if !is_met {
        outcome.anomalies.push(unavailable_anomaly(history, ok, invoked));
    }
    outcome
}

fn unavailable_anomaly(history: &History, ok: u64, invoked: u64) -> Anomaly {
    const SHOWN_MAX: usize = 4;
    let operations = history.operations();
    let others = operations.list.iter().filter(|operation| operation.outcome() != Kind::Ok);
    let title = format!("{ok} of {invoked} operations succeeded");
    Anomaly::new(&UNAVAILABLE, title, others.take(SHOWN_MAX).map(OpRef::from_operation).collect())
}

fn fraction(part: u64, whole: u64) -> Value {
    let (part, whole) = if whole == 0 { (1, 1) } else { (u128::from(part), u128::from(whole)) };
    let hundred_millionths = part * 100_000_000 / whole;
    let text =
        format!("{}.{:08}", hundred_millionths / 100_000_000, hundred_millionths % 100_000_000);
    Value::number(&text).unwrap_or_default()
}

/// Computes `:exceptions`: the client exceptions in `info` operations, grouped by class, most
/// frequent first. The verdict is always *held*. Result: `:exceptions`, a list of `{:count :class
/// :example}`, omitted if empty.
#[must_use]
pub fn exceptions(history: &History) -> Outcome {
    let mut by_class: SortedMap<&Value, (u64, &Event)> = SortedMap::new();
    for event in history.events.iter().filter(|event| event.kind == Kind::Info) {
        if let Some(exception) = &event.exception {
            let class = exception.get("class").unwrap_or(exception);
            by_class.entry(class).or_insert((0, event)).0 += 1;
        }
    }
    let mut groups: Vec<_> = by_class.into_iter().collect();
    sort::by_key(&mut groups[..], |&(_, (count, _))| Reverse(count));
    let list: Vec<Value> = groups
        .into_iter()
        .map(|(class, (count, example))| {
            Value::record([
                ("count", Value::uint(count)),
                ("class", class.clone()),
                ("example", example.to_value()),
            ])
        })
        .collect();
    let pairs = if list.is_empty() { None } else { Some(("exceptions", Value::from(list))) };
    Outcome::new(Verdict::Held, pairs)
}

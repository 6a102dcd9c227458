//! Compares the log checker with a literal implementation of its rules, and checks that injected
//! anomalies are reported.

use std::collections::{BTreeMap, BTreeSet};

use squall_check::kafka::{Options, check};
use squall_check::{Outcome, Verdict};
use squall_history::Kind;
use squall_history::formats::edn;

use crate::generate::{MutationStats, requested_history_count, seeds};
use crate::logs::{
    Call, ClientAction, HistoryParams, MessageOp, build_history, generate_valid_calls,
};
use crate::simulated_objects::SplitMix64;

/// A message: key and value.
type Message = (i64, i64);

/// A slow but obviously correct reference checker.
struct Oracle<'c> {
    calls: &'c [Call],
}

impl Oracle<'_> {
    fn is_read(&self, m: Message) -> bool {
        let mut ok = self.calls.iter().filter(|call| call.kind == Kind::Ok);
        ok.any(|call| call.polls().any(|step| (step.key, step.value) == m))
    }

    fn is_known_committed(&self, call: &Call) -> bool {
        let is_seen = |step: &MessageOp| self.is_read((step.key, step.value));
        call.kind == Kind::Ok || call.kind == Kind::Info && call.sends().any(is_seen)
    }

    fn writers(&self, m: Message) -> Vec<&Call> {
        let sent = |call: &&Call| call.sends().any(|step| (step.key, step.value) == m);
        self.calls.iter().filter(sent).collect()
    }

    /// Returns the values observed at each offset of a key.
    fn values_by_offset(&self, key: i64) -> BTreeMap<i64, BTreeSet<i64>> {
        let mut log: BTreeMap<i64, BTreeSet<i64>> = BTreeMap::new();
        for call in self.calls {
            for step in call.message_ops().filter(|step| step.key == key) {
                if let Some(offset) =
                    step.offset.filter(|_| !step.is_send || self.is_known_committed(call))
                {
                    log.entry(offset).or_default().insert(step.value);
                }
            }
        }
        log
    }

    fn log_indices(&self, (key, value): Message) -> Vec<i64> {
        let log = self.values_by_offset(key);
        let places = (0..).zip(&log).filter(|(_, (_, values))| values.contains(&value));
        places.map(|(index, _)| index).collect()
    }

    fn index_delta(&self, a: &MessageOp, b: &MessageOp) -> i64 {
        let last = |step: &MessageOp| self.log_indices((step.key, step.value)).last().copied();
        match (last(a), last(b)) {
            (Some(a), Some(b)) => b - a,
            _ => 1,
        }
    }

    /// Returns all messages that were sent or polled.
    fn messages(&self) -> BTreeSet<Message> {
        self.calls.iter().flat_map(Call::message_ops).map(|step| (step.key, step.value)).collect()
    }

    fn keys(&self) -> BTreeSet<i64> {
        self.messages().into_iter().map(|(key, _)| key).collect()
    }

    /// Counts the anomalies of each class.
    fn count_anomalies(&self) -> BTreeMap<&'static str, usize> {
        let mut counts: BTreeMap<&'static str, usize> = BTreeMap::new();
        let mut add = |class, count| {
            if count > 0 {
                *counts.entry(class).or_default() += count;
            }
        };
        let (keys, messages) = (self.keys(), self.messages());
        let of_log = |key: &i64| {
            self.values_by_offset(*key).values().filter(|values| values.len() > 1).count()
        };
        add("inconsistent-offsets", keys.iter().map(of_log).sum());
        add("duplicate", messages.iter().filter(|m| self.log_indices(**m).len() > 1).count());
        let has_failed = |m: Message| {
            let writers = self.writers(m);
            !writers.is_empty() && writers.iter().all(|call| call.kind == Kind::Fail)
        };
        add("G1a", messages.iter().filter(|m| has_failed(**m) && self.is_read(**m)).count());
        add("phantom", messages.iter().filter(|m| self.writers(**m).is_empty()).count());
        let own = |call: &Call| {
            let is_it = |a: &MessageOp, b: &MessageOp| (a.key, a.value) == (b.key, b.value);
            let read: BTreeSet<Message> = call
                .polls()
                .filter(|poll| call.sends().any(|send| is_it(send, poll)))
                .map(|poll| (poll.key, poll.value))
                .collect();
            read.len()
        };
        add("precommitted-read", self.calls.iter().map(own).sum());
        add("lost-write", messages.iter().filter(|m| self.is_lost(**m)).count());
        let unseen = |key: &&i64| {
            let of_key = messages.iter().filter(|(of, _)| of == *key);
            let is_ok = |m: Message| self.writers(m).iter().any(|call| call.kind == Kind::Ok);
            of_key.copied().any(|m| is_ok(m) && !self.is_read(m))
        };
        add("unseen", keys.iter().filter(unseen).count());
        for is_send in [false, true] {
            self.count_order_anomalies(is_send, &mut add);
        }
        counts
    }

    fn is_lost(&self, m: Message) -> bool {
        let read =
            self.messages().into_iter().filter(|other| other.0 == m.0 && self.is_read(*other));
        let bound = read.filter_map(|other| self.log_indices(other).first().copied()).max();
        let last = self.log_indices(m).last().copied();
        let must_be_read = last.is_some() && last <= bound;
        let is_proven = self.writers(m).iter().any(|call| self.is_known_committed(call));
        must_be_read && !self.is_read(m) && is_proven
    }

    fn count_order_anomalies(&self, is_send: bool, add: &mut impl FnMut(&'static str, usize)) {
        let names = match is_send {
            false => ["int-poll-skip", "int-nonmonotonic-poll", "poll-skip", "nonmonotonic-poll"],
            true => ["int-send-skip", "int-nonmonotonic-send", "", "nonmonotonic-send"],
        };
        let of = |call: &Call, key: i64| -> Vec<MessageOp> {
            call.message_ops().filter(|s| s.is_send == is_send && s.key == key).cloned().collect()
        };
        for key in self.keys() {
            for (at, call) in self.calls.iter().enumerate() {
                let steps = of(call, key);
                for pair in steps.windows(2) {
                    let delta = self.index_delta(&pair[0], &pair[1]);
                    add(names[0], usize::from(delta > 1));
                    add(names[1], usize::from(delta < 1));
                }
                if is_send && call.kind == Kind::Fail {
                    continue;
                }
                // Find the last operation that advanced this process's position, unless the key was
                // unassigned since.
                let mut before = None;
                for earlier in self.calls[..at].iter().rev() {
                    let moves = earlier.kind == Kind::Ok || is_send && earlier.kind == Kind::Info;
                    if earlier.process != call.process {
                        continue;
                    }
                    match &earlier.act {
                        ClientAction::Assign(keys)
                            if earlier.kind != Kind::Fail && !keys.contains(&key) =>
                        {
                            break;
                        }
                        ClientAction::MicroOps(_) if moves && !of(earlier, key).is_empty() => {
                            before = of(earlier, key).pop();
                            break;
                        }
                        ClientAction::Assign(_)
                        | ClientAction::MicroOps(_)
                        | ClientAction::Crash => {}
                    }
                }
                if let (Some(before), Some(first)) = (before, steps.first()) {
                    let delta = self.index_delta(&before, first);
                    add(names[2], usize::from(delta > 1 && !is_send));
                    add(names[3], usize::from(delta < 1));
                }
            }
        }
    }

    /// Returns whether sends and polls form a cycle, without and with real-time edges.
    fn detect_cycles(&self) -> (bool, bool) {
        let count = self.calls.len();
        let is_polled_by = |a: &Call, b: &Call| {
            let is_read = |send: &MessageOp| {
                b.polls().any(|poll| (poll.key, poll.value) == (send.key, send.value))
            };
            a.kind != Kind::Fail && b.kind == Kind::Ok && a.sends().any(is_read)
        };
        let is_before =
            |a: &Call, b: &Call| a.kind == Kind::Ok && b.kind != Kind::Fail && a.end < b.start;
        let has_cycle = |with_time: bool| {
            let mut reaches = vec![vec![false; count]; count];
            for (a, from) in self.calls.iter().enumerate() {
                for (b, to) in self.calls.iter().enumerate() {
                    let is_edge = is_polled_by(from, to) || with_time && is_before(from, to);
                    reaches[a][b] = a != b && is_edge;
                }
            }
            for via in 0..count {
                for a in 0..count {
                    for b in 0..count {
                        reaches[a][b] |= reaches[a][via] && reaches[via][b];
                    }
                }
            }
            (0..count).any(|a| reaches[a][a])
        };
        (has_cycle(false), has_cycle(true))
    }
}

fn anomaly_counts(outcome: &Outcome) -> BTreeMap<&'static str, usize> {
    let count = |count: u64| usize::try_from(count).expect("few");
    outcome.anomalies.iter().map(|anomaly| (anomaly.class.name, count(anomaly.count))).collect()
}

/// Asserts that the checker agrees with the rules on `calls`. Returns whether the history is
/// broken.
fn assert_matches_oracle(calls: &[Call], seed: u64) -> bool {
    let history = build_history(calls);
    let outcome = check(&history, &Options::default());
    let text = || format!("seed {seed}: {outcome:#?}\n{}", edn::write(&history));
    let oracle = Oracle { calls };
    let expected = oracle.count_anomalies();
    let mut found = anomaly_counts(&outcome);
    let (plain, timed) = oracle.detect_cycles();
    assert_eq!(found.remove("G1c").is_some(), plain, "{}", text());
    let has_timed = found.remove("G1c-realtime").is_some();
    assert!(timed || !has_timed, "{}", text());
    assert!(!timed || has_timed || plain, "{}", text());
    assert_eq!(found, expected, "{}", text());
    let has_end = calls.iter().any(|call| call.is_final);
    let is_bad = |class: &str| class != "int-send-skip" && (class != "unseen" || has_end);
    let is_broken = timed || expected.keys().any(|class| is_bad(class));
    let has = |is_send: bool| {
        let mut ok = calls.iter().filter(|call| call.kind == Kind::Ok);
        ok.any(|call| call.message_ops().any(|step| step.is_send == is_send))
    };
    let verdict = match (is_broken, has(true) && has(false), expected.contains_key("unseen")) {
        (true, ..) => Verdict::Broken,
        (_, false, _) => Verdict::NotExercised,
        (_, _, true) => Verdict::Unknown,
        (_, _, false) => Verdict::Held,
    };
    assert_eq!(outcome.verdict, verdict, "{}", text());
    is_broken
}

/// Applies a random mutation to a random operation.
fn mutate_random_call(calls: &mut [Call], chance: &mut SplitMix64) {
    let at = chance.random_below(calls.len());
    let call = &mut calls[at];
    let values = chance.random_below(4);
    if let ClientAction::MicroOps(mops) = &mut call.act {
        let polled: Vec<usize> = (0..mops.len())
            .filter(|&mop| mops[mop].first().is_some_and(|step| !step.is_send))
            .collect();
        if let Some(&mop) = polled.first() {
            let mop = &mut mops[mop];
            let step = chance.random_below(mop.len());
            match chance.random_below(4) {
                0 => drop(mop.remove(step)),
                1 => mop.insert(0, mop[step].clone()),
                2 => {
                    let other = chance.random_below(mop.len());
                    mop.swap(step, other);
                }
                _ => mop[step].value = i64::try_from(values).expect("small") * 7 % 5 + 1,
            }
        }
    }
    let mut moves = call.message_ops_mut();
    let count = moves.len();
    match chance.random_below(5) {
        0 if count > 0 => {
            let step = chance.random_below(count);
            moves[step].offset = match chance.random_below(6) {
                0 => None,
                offset => Some(i64::try_from(offset).expect("small")),
            };
        }
        1 => call.kind = Kind::Fail,
        2 => call.kind = Kind::Ok,
        _ => {}
    }
}

const SMALL: HistoryParams = HistoryParams { keys: 2, ops: 9, has_faults: true, has_end: false };

#[test]
fn every_class_agrees_with_its_rule() {
    let mut broken_count = 0;
    let mut seen = BTreeSet::new();
    for seed in seeds(800) {
        let chance = &mut SplitMix64(seed);
        let shape = HistoryParams { has_end: seed % 4 < 2, ..SMALL };
        let mut calls = generate_valid_calls(chance, shape);
        let is_right = seed % 2 == 0;
        if !is_right {
            (0..4 + chance.random_below(12)).for_each(|_| mutate_random_call(&mut calls, chance));
        }
        let is_broken = assert_matches_oracle(&calls, seed);
        assert!(!is_broken || !is_right, "seed {seed}: a right log");
        broken_count += u64::from(is_broken);
        seen.extend(
            anomaly_counts(&check(&build_history(&calls), &Options::default())).into_keys(),
        );
    }
    let share = broken_count * 100 / seeds(800).end;
    assert!((20..50).contains(&share), "{share} % are broken");
    let all = "G1a G1c G1c-realtime duplicate inconsistent-offsets int-nonmonotonic-poll \
               int-nonmonotonic-send int-poll-skip int-send-skip lost-write nonmonotonic-poll \
               nonmonotonic-send phantom poll-skip precommitted-read unseen";
    let missing: Vec<&str> = all.split(' ').filter(|class| !seen.contains(class)).collect();
    // G1c occurs only in very large samples of histories.
    let is_complete = requested_history_count().is_some() && missing.is_empty();
    assert!(is_complete || missing == ["G1c"], "G1c has a test of its own, {missing:?} have none");
}

const LARGE: HistoryParams = HistoryParams { keys: 2, ops: 30, has_faults: true, has_end: true };

/// Picks a random message that a successful poll returned.
fn pick_polled_message(calls: &[Call], chance: &mut SplitMix64) -> Option<MessageOp> {
    let all: Vec<&MessageOp> =
        calls.iter().filter(|c| c.kind == Kind::Ok).flat_map(Call::polls).collect();
    (!all.is_empty()).then(|| all[chance.random_below(all.len())].clone())
}

/// Applies a mutation to many valid histories. It must apply to more than 70% of them, and `class`
/// must be reported in at least 95% of those.
fn assert_mutation_detected(
    class: &str,
    change: impl Fn(&mut Vec<Call>, &mut SplitMix64) -> Option<()>,
) {
    let mut changed = MutationStats::default();
    for seed in 0..400 {
        let chance = &mut SplitMix64(seed);
        let mut calls = generate_valid_calls(chance, LARGE);
        let before = check(&build_history(&calls), &Options::default());
        assert_eq!(before.verdict, Verdict::Held, "seed {seed}: {before:?}");
        changed.tried += 1;
        if change(&mut calls, chance).is_none() {
            changed.discarded += 1;
            continue;
        }
        let outcome = check(&build_history(&calls), &Options::default());
        let is_there =
            outcome.verdict == Verdict::Broken && anomaly_counts(&outcome).contains_key(class);
        changed.named += u64::from(is_there);
    }
    changed.assert_detection_rate(class);
}

fn is_same_message(step: &MessageOp, other: &MessageOp) -> bool {
    (step.key, step.value) == (other.key, other.value)
}

fn polls_mut(calls: &mut [Call]) -> impl Iterator<Item = &mut Vec<MessageOp>> {
    let mops = calls.iter_mut().filter_map(|call| match &mut call.act {
        ClientAction::MicroOps(mops) if call.kind == Kind::Ok => Some(mops),
        ClientAction::MicroOps(_) | ClientAction::Assign(_) | ClientAction::Crash => None,
    });
    mops.flatten().filter(|mop| mop.first().is_some_and(|step| !step.is_send))
}

#[test]
fn message_missing_from_all_polls_is_a_lost_write() {
    assert_mutation_detected("lost-write", |calls, chance| {
        // Avoid the key's last message, whose loss would be undetectable.
        let last = |key: i64| {
            calls.iter().flat_map(Call::polls).filter(|s| s.key == key).map(|s| s.offset).max()
        };
        let message = (0..20).find_map(|_| {
            pick_polled_message(calls, chance).filter(|step| Some(step.offset) < last(step.key))
        })?;
        polls_mut(calls).for_each(|mop| mop.retain(|step| !is_same_message(step, &message)));
        for call in calls.iter_mut().filter(|call| call.kind != Kind::Ok) {
            if let ClientAction::MicroOps(mops) = &mut call.act {
                mops.iter_mut()
                    .for_each(|mop| mop.retain(|s| s.is_send || !is_same_message(s, &message)));
            }
        }
        let writer =
            calls.iter().find(|call| call.sends().any(|step| is_same_message(step, &message)))?;
        (writer.kind == Kind::Ok).then_some(())
    });
}

#[test]
fn changed_offset_is_a_duplicate() {
    assert_mutation_detected("duplicate", |calls, chance| {
        let message = pick_polled_message(calls, chance)?;
        let mop =
            polls_mut(calls).find(|mop| mop.iter().any(|step| is_same_message(step, &message)))?;
        let step = mop.iter_mut().find(|step| is_same_message(step, &message))?;
        step.offset = step.offset.map(|offset| offset + 1_000);
        Some(())
    });
}

#[test]
fn reused_offset_is_inconsistent() {
    assert_mutation_detected("inconsistent-offsets", |calls, chance| {
        let (one, other) = (0..20).find_map(|_| {
            let (one, other) =
                (pick_polled_message(calls, chance)?, pick_polled_message(calls, chance)?);
            (one.key == other.key && one.value != other.value).then_some((one, other))
        })?;
        let sends = calls.iter_mut().flat_map(Call::message_ops_mut);
        let all: Vec<_> = sends.filter(|step| is_same_message(step, &one)).collect();
        all.into_iter().for_each(|step| step.offset = other.offset);
        Some(())
    });
}

#[test]
fn repeated_poll_is_nonmonotonic() {
    assert_mutation_detected("nonmonotonic-poll", |calls, chance| {
        // Repeat a polled message in the process's next poll of the same key.
        let polls: Vec<(usize, MessageOp)> = (0..calls.len())
            .filter(|&at| calls[at].kind == Kind::Ok)
            .flat_map(|at| calls[at].polls().last().cloned().map(|step| (at, step)))
            .collect();
        let (at, step) = polls.get(chance.random_below(polls.len().max(1)))?.clone();
        let process = calls[at].process;
        let place = calls.iter().map(|call| call.end).filter(|end| *end != usize::MAX).max()?;
        // The key must stay assigned to the process, which polls it again at the end.
        let keeps = |call: &Call| match &call.act {
            ClientAction::Assign(keys) => call.process != process || keys.contains(&step.key),
            ClientAction::MicroOps(_) | ClientAction::Crash => true,
        };
        let goes_on = calls[at + 1..].iter().all(|c| c.process != process || c.kind != Kind::Info);
        if !goes_on || !calls[at + 1..].iter().all(keeps) {
            return None;
        }
        let act = ClientAction::MicroOps(vec![vec![step]]);
        let (start, end) = (place + 1, place + 2);
        calls.push(Call { process, act, kind: Kind::Ok, start, end, is_final: false });
        Some(())
    });
}

#[test]
fn reordered_poll_is_internally_nonmonotonic() {
    assert_mutation_detected("int-nonmonotonic-poll", |calls, chance| {
        let pairs = |mop: &Vec<MessageOp>| mop.windows(2).any(|pair| pair[0].key == pair[1].key);
        let mut mops: Vec<_> = polls_mut(calls).filter(|mop| pairs(mop)).collect();
        let count = mops.len();
        let mop = mops.get_mut(chance.random_below(count.max(1)))?;
        let at = mop.windows(2).position(|pair| pair[0].key == pair[1].key)?;
        mop.swap(at, at + 1);
        Some(())
    });
}

#[test]
fn polling_a_failed_send_is_g1a() {
    assert_mutation_detected("G1a", |calls, chance| {
        let message = pick_polled_message(calls, chance)?;
        let writer = calls
            .iter_mut()
            .find(|call| call.sends().any(|step| is_same_message(step, &message)))?;
        writer.kind = Kind::Fail;
        Some(())
    });
}

#[test]
fn reversed_sends_are_nonmonotonic() {
    assert_mutation_detected("nonmonotonic-send", |calls, _| {
        let is_send = |at: &usize| calls[*at].kind == Kind::Ok && calls[*at].sends().count() == 1;
        let sends: Vec<usize> = (0..calls.len()).filter(is_send).collect();
        let step = |at: usize| calls[at].sends().next().cloned().expect("a send");
        let follows = |one: usize, other: usize| {
            let is_between = |call: &&Call| call.process == calls[one].process;
            let mut between = calls[one + 1..other].iter().filter(is_between);
            let key = step(one).key;
            let keeps = |call: &Call| match &call.act {
                ClientAction::Assign(keys) => keys.contains(&key),
                _ => true,
            };
            calls[one].process == calls[other].process
                && key == step(other).key
                && between.all(keeps)
        };
        let pairs = sends.iter().enumerate().find_map(|(at, &one)| {
            let other = sends[at + 1..].iter().find(|&&other| follows(one, other))?;
            Some((step(one), step(*other)))
        });
        let (one, other) = pairs?;
        for step in calls.iter_mut().flat_map(Call::message_ops_mut) {
            if is_same_message(step, &one) {
                step.offset = other.offset;
            } else if is_same_message(step, &other) {
                step.offset = one.offset;
            }
        }
        Some(())
    });
}

//! Compares squall with porcupine-rs 0.3 and todc-utils 0.1 on random histories of a
//! compare-and-set register. All three use the same specification.

use porcupine_rs::{Model, Operation};
use squall_check::Verdict;
use squall_check::linear::{self, Options};
use squall_history::{Event, History, Kind, Process, Value};
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History as Actions};
use todc_utils::specifications::Specification;

use crate::tally::Tally;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Op {
    /// The value read, or `None` until the read completes.
    Read(Option<i64>),
    Write(i64),
    /// The expected value, the new value, and whether the comparison succeeded, if known.
    Cas(i64, i64, Option<bool>),
}

/// Returns whether the operation is legal, and the resulting state.
fn step(state: i64, op: Op) -> (bool, i64) {
    match op {
        Op::Read(value) => (value == Some(state), state),
        Op::Write(value) => (true, value),
        Op::Cas(expected, new, succeeded) => {
            let is_match = state == expected;
            (
                succeeded.is_none_or(|succeeded| succeeded == is_match),
                if is_match { new } else { state },
            )
        }
    }
}

#[derive(Clone)]
pub(crate) struct RegisterModel;

impl Model for RegisterModel {
    type State = i64;
    type Op = Op;
    type Metadata = ();

    fn init() -> i64 {
        0
    }

    fn step(state: &i64, op: &Op) -> (bool, i64) {
        step(*state, *op)
    }
}

impl Specification for RegisterModel {
    type State = i64;
    type Operation = Op;

    fn init() -> i64 {
        0
    }

    fn apply(op: &Op, state: &i64) -> (bool, i64) {
        step(*state, *op)
    }
}

/// An operation with its start and end times.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedOp {
    pub(crate) process: usize,
    pub(crate) begin: usize,
    pub(crate) end: usize,
    pub(crate) op: Op,
}

pub(crate) fn run(histories: u64) -> Tally {
    let mut tally = Tally::default();
    for seed in 0..histories {
        let ops = random(seed);
        tally.histories += 1;
        let verdict = linear::check(&history(&ops), &options()).verdict;
        let peer_results = [
            ("porcupine-rs", porcupine_rs::check_operations(&operations(&ops))),
            ("todc-utils", WGLChecker::<RegisterModel>::is_linearizable(actions(&ops))),
        ];
        for (peer, is_linearizable) in peer_results {
            let verdicts_agree = match verdict {
                Verdict::Held | Verdict::NotExercised => is_linearizable,
                Verdict::Broken => !is_linearizable,
                Verdict::Unknown => false,
            };
            if verdicts_agree {
                tally.record_agreement(!is_linearizable);
            } else {
                let description = format!("squall {}, {peer} {is_linearizable}", verdict.as_str());
                tally.record_disagreement(description, format!("seed {seed}: {ops:?}"), None);
            }
        }
    }
    tally
}

fn options() -> Options {
    Options { failed_cas: linear::FailedCas::Observe, ..Options::register() }
}

/// A SplitMix64 generator, so that histories are the same on every machine.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        usize::try_from((z ^ (z >> 31)) % bound as u64).unwrap_or(0)
    }

    fn value(&mut self) -> i64 {
        i64::try_from(self.below(3)).unwrap_or(0)
    }
}

/// Generates operations that each take effect at a random point during their execution. For odd
/// seeds, one operation is then corrupted.
fn random(seed: u64) -> Vec<TimedOp> {
    let random = &mut Random(seed);
    let count = 4 + random.below(16);
    let processes = 2 + random.below(4);
    let mut pending: Vec<Option<(usize, Op, bool)>> = vec![None; processes];
    let (mut completed, mut state, mut time, mut started) = (Vec::new(), 0, 0, 0);
    while completed.len() < count {
        let process = random.below(processes);
        time += 1;
        match pending[process] {
            None if started < count => {
                started += 1;
                let op = match random.below(4) {
                    0 => Op::Write(random.value()),
                    1 => Op::Cas(random.value(), random.value(), None),
                    _ => Op::Read(None),
                };
                pending[process] = Some((time, op, false));
            }
            Some((begin, op, false)) => {
                let op = match op {
                    Op::Read(_) => Op::Read(Some(state)),
                    Op::Cas(expected, new, _) => Op::Cas(expected, new, Some(state == expected)),
                    write @ Op::Write(_) => write,
                };
                state = step(state, op).1;
                pending[process] = Some((begin, op, true));
            }
            Some((begin, op, true)) => {
                pending[process] = None;
                completed.push(TimedOp { process, begin, end: time, op });
            }
            None => {}
        }
    }
    if seed % 2 == 1 {
        let at = random.below(completed.len());
        let other = random.value();
        completed[at].op = match completed[at].op {
            Op::Read(_) => Op::Read(Some(other)),
            Op::Write(_) => Op::Write(other),
            Op::Cas(expected, new, succeeded) => {
                Op::Cas(expected, new, succeeded.map(|succeeded| !succeeded))
            }
        };
    }
    completed
}

pub(crate) fn operations(ops: &[TimedOp]) -> Vec<Operation<RegisterModel>> {
    let operation = |op: &TimedOp| Operation {
        client_id: u32::try_from(op.process).ok(),
        call_time: i64::try_from(op.begin).unwrap_or(0),
        return_time: i64::try_from(op.end).unwrap_or(0),
        op: op.op,
        metadata: None,
    };
    ops.iter().map(operation).collect()
}

/// Returns the invocations and completions in chronological order.
fn sorted_events(ops: &[TimedOp]) -> Vec<(usize, &TimedOp, bool)> {
    let ends = |op| [(op, false), (op, true)];
    let mut events: Vec<(usize, &TimedOp, bool)> = Vec::new();
    for (op, is_end) in ops.iter().flat_map(ends) {
        events.push((if is_end { op.end } else { op.begin }, op, is_end));
    }
    events.sort_by_key(|&(time, ..)| time);
    events
}

pub(crate) fn actions(ops: &[TimedOp]) -> Actions<Op> {
    let action = |(_, op, is_end): (usize, &TimedOp, bool)| {
        let action = if is_end { Action::Response(op.op) } else { Action::Call(op.op) };
        (op.process, action)
    };
    Actions::from_actions(sorted_events(ops).into_iter().map(action).collect())
}

/// Converts operations to a squall history. It starts with a write of 0, because squall's register
/// is initially nil while the peers' is 0.
fn history(ops: &[TimedOp]) -> History {
    let mut history = History::default();
    let mut push = |kind, process: usize, f: &'static str, value: Value| {
        let process = Process::Client(i64::try_from(process).unwrap_or(0));
        history.push(Event::new(kind, process, f, value));
    };
    push(Kind::Invoke, 99, "write", 0.into());
    push(Kind::Ok, 99, "write", 0.into());
    for (_, op, is_end) in sorted_events(ops) {
        let (f, input, kind, output) = match op.op {
            Op::Read(value) => ("read", Value::Nil, Kind::Ok, value.map_or(Value::Nil, Value::Int)),
            Op::Write(value) => ("write", value.into(), Kind::Ok, value.into()),
            Op::Cas(expected, new, succeeded) => {
                let pair = Value::list([expected.into(), new.into()]);
                let kind = if succeeded == Some(true) { Kind::Ok } else { Kind::Fail };
                ("cas", pair.clone(), kind, pair)
            }
        };
        if is_end {
            push(kind, op.process, f, output);
        } else {
            push(Kind::Invoke, op.process, f, input);
        }
    }
    history
}

//! Builds small histories from a list of choices, so that failing cases can shrink.

use proptest::prelude::*;
use squall_history::{Event, History, Kind, Process, Value};

/// Returns the number of histories that `cargo xtask oracles` requested, if any.
pub(crate) fn requested_history_count() -> Option<u64> {
    std::env::var("SQUALL_ORACLE_HISTORIES").ok()?.parse().ok()
}

/// Returns one seed per requested history, or `usual` seeds by default.
pub(crate) fn seeds(usual: u64) -> std::ops::Range<u64> {
    0..requested_history_count().unwrap_or(usual)
}

/// Returns a configuration with the requested number of cases, or `usual` by default. Failures are
/// not saved to disk.
pub(crate) fn config_with_cases(usual: u32) -> ProptestConfig {
    let usual = ProptestConfig { cases: usual, failure_persistence: None, ..Default::default() };
    let Some(asked) = requested_history_count() else { return usual };
    let cases = u32::try_from(asked).unwrap_or(u32::MAX);
    // Some tests discard invalid histories, so more cases also produce more rejects.
    let max_global_rejects = usual.max_global_rejects.max(cases);
    ProptestConfig { cases, max_global_rejects, ..usual }
}

/// Counts of mutated histories, and of those in which the injected anomaly was reported.
#[derive(Default)]
pub(crate) struct MutationStats {
    pub tried: u64,
    /// Histories to which the mutation did not apply, or that remained valid after it.
    pub discarded: u64,
    pub named: u64,
}

impl MutationStats {
    /// Prints the counts, and asserts that at least 95% of the anomalies were reported and fewer
    /// than 30% of the histories were discarded.
    #[expect(clippy::print_stdout, reason = "the shares are figures that somebody may ask for")]
    pub(crate) fn assert_detection_rate(&self, change: &str) {
        let Self { tried, discarded, named } = *self;
        let changed = tried - discarded;
        println!("changed: {change}: {named} of {changed} named, {discarded} of {tried} discarded");
        assert!(discarded * 100 < tried * 30, "{change}: {discarded} of {tried} are discarded");
        assert!(named * 100 >= changed * 95, "{change}: {named} of {changed}");
    }
}

/// A random choice of the next process to run and its action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub process: usize,
    pub f: usize,
    pub a: i64,
    pub b: i64,
    /// In 0..10. Selects the outcome: `fail` (0), `info` (1 and 2) or `ok`.
    pub outcome: u8,
    /// In 0..8. Small values falsify the result. The operation takes effect at its invocation if
    /// the value is odd, and at its completion otherwise.
    pub luck: u8,
}

/// Returns a strategy that generates steps for up to `processes` clients.
pub(crate) fn arb_steps(processes: usize, count: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..processes, 0..3_usize, 0..3_i64, 0..3_i64, 0..10_u8, 0..8_u8)
        .prop_map(|(process, f, a, b, outcome, luck)| Step { process, f, a, b, outcome, luck });
    prop::collection::vec(step, 2..count)
}

/// Parameters of a generated register history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HistoryParams {
    /// Whether every write uses a distinct value.
    pub unique: bool,
    /// Number of keys; with more than one, values are pairs.
    pub keys: i64,
    /// Maximum number of operations.
    pub ops_max: usize,
    /// Whether results may be wrong.
    pub lies: bool,
}

struct PendingOp {
    f: &'static str,
    key: i64,
    argument: Value,
    invoked_effect: Option<Option<Value>>,
    roll: u8,
    wrong_value: i64,
}

/// Builds the history of a correct register, with some wrong results if `shape.lies` is set.
pub(crate) fn register_history(steps: &[Step], shape: HistoryParams) -> History {
    let mut history = History::default();
    let mut state = vec![Value::Nil; 8];
    let mut pending: Vec<Option<PendingOp>> = (0..8).map(|_| None).collect();
    let mut ids: Vec<i64> = (0..8).collect();
    let mut written = 10;
    let mut ops_count = 0;
    let keyed = |key: i64, value: Value| match shape.keys {
        1 => value,
        _ => Value::list([Value::Int(key), value]),
    };
    for step in steps {
        let process = Process::Client(ids[step.process]);
        let Some(op) = pending[step.process].take() else {
            if ops_count == shape.ops_max {
                continue;
            }
            ops_count += 1;
            let key = (step.a + step.b + i64::from(step.luck)) % shape.keys;
            let mut value = step.a;
            if shape.unique {
                written += 1;
                value = written;
            }
            let current = state[usize::try_from(key).expect("small")].as_int().unwrap_or(step.b);
            let from = if shape.unique { current } else { step.b };
            let (f, argument) = match step.f {
                0 => ("read", Value::Nil),
                1 => ("write", Value::Int(value)),
                _ => ("cas", Value::from(vec![from, value])),
            };
            let mut op = PendingOp {
                f,
                key,
                argument,
                invoked_effect: None,
                roll: step.luck,
                wrong_value: step.b,
            };
            if step.luck % 2 == 1 {
                op.invoked_effect = Some(apply_register_op(&mut state, &op));
            }
            let invoked = keyed(key, op.argument.clone());
            history.push(Event::new(Kind::Invoke, process, f, invoked));
            pending[step.process] = Some(op);
            continue;
        };
        let effect = match op.invoked_effect.clone() {
            Some(effect) => effect,
            // Half of the operations with an unknown outcome never take effect.
            None if step.outcome == 1 && step.luck < 4 => None,
            None => apply_register_op(&mut state, &op),
        };
        let lies = shape.lies && op.roll < 3 && step.luck < 5;
        let (kind, value) = match (step.outcome, effect) {
            (1 | 2, _) => (Kind::Info, op.argument.clone()),
            // Reporting a failure for an operation that took effect is also a wrong result.
            (0, None) => (Kind::Fail, op.argument.clone()),
            (0, Some(_)) if shape.lies || op.f == "read" => (Kind::Fail, op.argument.clone()),
            (_, None) if lies => (Kind::Ok, op.argument.clone()),
            (_, None) => (Kind::Fail, op.argument.clone()),
            (_, Some(_)) if lies && op.f == "read" => (Kind::Ok, Value::Int(op.wrong_value)),
            (_, Some(result)) => (Kind::Ok, result),
        };
        if kind == Kind::Info {
            ids[step.process] += 10;
        }
        history.push(Event::new(kind, process, op.f, keyed(op.key, value)));
    }
    history
}

/// Returns a correct register's response, or `None` if a compare-and-set finds a different value.
fn apply_register_op(state: &mut [Value], op: &PendingOp) -> Option<Value> {
    let state = &mut state[usize::try_from(op.key).expect("small")];
    match op.f {
        "read" => Some(state.clone()),
        "write" => {
            *state = op.argument.clone();
            Some(op.argument.clone())
        }
        _ => {
            let (from, to) = op.argument.as_pair().expect("a pair");
            if state != from {
                return None;
            }
            *state = to.clone();
            Some(op.argument.clone())
        }
    }
}

//! Checks histories in which a value was written to a key more than once. Reads then do not
//! identify their writers, so the dependencies are unknown. Instead, this module searches for a
//! serial order in which each transaction takes effect atomically.
//!
//! | search result | conclusion |
//! |---|---|
//! | an order exists | the history is strictly serializable, so every model holds |
//! | no order exists | strict serializability is violated; weaker models are undecided |
//! | budget exhausted | none |
//!
//! The search also handles small register histories with unique values, if their reads leave the
//! order of some writes undetermined: see [`check_ambiguous_order`].

use squall_history::{History, Value};

use super::outcome::{self, Requirements};
use super::transactions::Transactions;
use super::{Options, Registers, ThinAir};
use crate::base::micro_operation::{MicroOpKind, MicroOperation};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Verdict};
use crate::engines::consistency::Model;
use crate::engines::linear::specs::TxnMap;
use crate::engines::linear::{self, Call, OpParseError, Spec, check_spec};

/// Maximum number of configurations that the search visits. Each holds the values of all keys.
const STEPS_MAX: u64 = 400_000;

/// Maximum number of transactions for a search that resolves a partly known write order. Larger
/// histories are checked by their dependencies alone, with a note on the undetermined writes.
const AMBIGUOUS_TXNS_MAX: usize = 256;

/// Searches for a serial order of all transactions. Returns `None` if the search is inconclusive.
pub(super) fn check_by_search(
    history: &History,
    txns: &Transactions<'_>,
    judgement: &Requirements<'_>,
    registers: Option<&Registers>,
) -> Option<Outcome> {
    let options = judgement.options;
    let found = search_serial_order(history, judgement, registers)?;
    match found.verdict {
        Verdict::Held if txns.has_read_result() => Some(outcome::serializable_outcome(options)),
        Verdict::Held => {
            Some(outcome::not_exercised_outcome(outcome::no_dependencies_reason(), Vec::new()))
        }
        Verdict::Broken if is_strict(options) => {
            Some(outcome::unserializable_outcome(options, found.anomalies))
        }
        Verdict::Broken | Verdict::Unknown | Verdict::NotExercised => None,
    }
}

/// Searches for a serial order when the dependencies are consistent but leave the order of some
/// writes undetermined. If none is found, the error holds the outcome. Returns `None` if strict
/// serializability was not requested or there are too many transactions.
pub(super) fn check_ambiguous_order(
    history: &History,
    txns: &Transactions<'_>,
    judgement: &Requirements<'_>,
    registers: &Registers,
) -> Option<Result<(), Outcome>> {
    let options = judgement.options;
    if txns.count() > AMBIGUOUS_TXNS_MAX || !is_strict(options) {
        return None;
    }
    let found = search_serial_order(history, judgement, Some(registers))?;
    let spent = [ReasonCode::BudgetSteps, ReasonCode::BudgetMemory];
    match found.verdict {
        Verdict::Held => Some(Ok(())),
        Verdict::Broken => Some(Err(outcome::unserializable_outcome(options, found.anomalies))),
        Verdict::Unknown if found.reason.is_some_and(|why| spent.contains(&why.code)) => {
            Some(Err(outcome::unknown_outcome(too_many_orders_reason())))
        }
        Verdict::Unknown | Verdict::NotExercised => None,
    }
}

fn is_strict(options: &Options) -> bool {
    options.has_real_time && options.models.contains(&Model::STRICT_SERIALIZABLE)
}

fn too_many_orders_reason() -> Reason {
    let text = "the reads do not determine the order of some writes, and there are too many \
         possible orders to try";
    let how = "have transactions read each key before they write it, or check a shorter run";
    Reason::new(ReasonCode::Undecided, text, how)
}

/// Runs the search. Returns `None` if it does not apply to this history and these models.
fn search_serial_order(
    history: &History,
    judgement: &Requirements<'_>,
    registers: Option<&Registers>,
) -> Option<Outcome> {
    let is_requested = |registers: &Registers| {
        registers.thin_air == ThinAir::Broken && registers.version_order.is_empty()
    };
    let options = judgement.options;
    let is_beyond = |model: &Model| !options.has_real_time && model.needs_real_time();
    if !super::has_invocations(history)
        || registers.is_some_and(|known| !is_requested(known))
        || options.models.is_empty()
        || options.models.iter().any(is_beyond)
    {
        return None;
    }
    let initial = registers.map_or(&[][..], |registers| &registers.initial);
    let budget = linear::Options { steps_max: STEPS_MAX, ..linear::Options::register() };
    Some(check_spec(&StoreSpec { initial }, history, &budget))
}

/// A map on which transactions execute atomically, with the initial values of its keys. As with all
/// registers, nil also denotes the initial value.
struct StoreSpec<'r> {
    initial: &'r [(Value, Value)],
}

impl StoreSpec<'_> {
    fn initial_value(&self, key: &Value) -> Option<&Value> {
        self.initial.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Replaces each nil in a transaction with the key's initial value.
    fn substitute_initial_values(&self, txn: &Value) -> Value {
        let step = |step: &Value| match MicroOperation::parse(step) {
            Some(MicroOperation { function, key, value: Value::Nil, is_open: false }) => {
                let name = if function == MicroOpKind::Read { "r" } else { "w" };
                let initial = self.initial_value(key).cloned().unwrap_or_default();
                Value::list([name.into(), key.clone(), initial])
            }
            _ => step.clone(),
        };
        match txn.as_list() {
            Some(steps) if !self.initial.is_empty() => steps.iter().map(step).collect(),
            _ => txn.clone(),
        }
    }
}

impl Spec for StoreSpec<'_> {
    type State = <TxnMap as Spec>::State;
    type Op = <TxnMap as Spec>::Op;

    fn initial(&self) -> Self::State {
        // If a key is listed twice, the first value wins.
        self.initial.iter().rev().cloned().collect()
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Self::Op>, OpParseError> {
        let argument = self.substitute_initial_values(call.argument);
        let result = call.result.map(|result| self.substitute_initial_values(result));
        TxnMap.read(&Call { argument: &argument, result: result.as_ref(), ..*call })
    }

    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State> {
        TxnMap.step(state, op)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        TxnMap.describe_state(state)
    }

    fn is_observer(&self, op: &Self::Op) -> bool {
        TxnMap.is_observer(op)
    }

    fn partition(&self, op: &Self::Op) -> Option<Vec<Value>> {
        TxnMap.partition(op)
    }

    fn state_size(&self, state: &Self::State) -> usize {
        TxnMap.state_size(state)
    }
}

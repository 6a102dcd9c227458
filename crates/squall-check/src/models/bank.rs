//! Checks a bank: transfers move money, and every read of all accounts returns the same total.
//!
//! Operations are `transfer` (value: `{from, to, amount}`) and `read` (`ok` value: a map from
//! account to balance). Only successful reads are checked; the effects of transfers are not
//! modeled.
//!
//! | class | rule |
//! |---|---|
//! | `unexpected-key` | a read contains an unknown account |
//! | `nil-balance` | an account has no balance |
//! | `wrong-total` | the balances do not add up to the total |
//! | `negative-value` | a balance is negative, unless that is allowed |
//! | `request-mismatch` | the response to a transfer describes a different transfer |
//!
//! Sound, and complete for these rules. Runs in linear time. Result: `:read-count`, `:error-count`,
//! `:total`, `:first-error` (the first invalid read, or nil).

use squall_collections::SortedSet;
use squall_history::{History, Kind, Operation, Value};

use crate::base::anomaly::{
    Anomalies, Anomaly, Class, NEGATIVE_VALUE, NIL_BALANCE, OpRef, UNEXPECTED_KEY, WRONG_TOTAL,
};
use crate::base::requests;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

/// The configuration of the bank.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The valid accounts. If empty, they are inferred from the first read and the transfers.
    pub accounts: Vec<Value>,
    /// The expected sum of all balances; `None` uses the sum in the first read.
    pub total: Option<i64>,
    /// Whether balances may be negative.
    pub may_be_negative: bool,
}

/// Checks a history of transfers and reads.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let mut problems = Vec::new();
    let mut anomalies = Anomalies::default();
    let mut accounts: Option<SortedSet<&Value>> =
        (!options.accounts.is_empty()).then(|| options.accounts.iter().collect());
    let mut total = options.total.map(i128::from);
    let (mut read_count, mut error_count, mut first_error) = (0_u64, 0_u64, Value::Nil);
    for operation in &operations.list {
        if operation.f() != "read" || operation.outcome() != Kind::Ok {
            continue;
        }
        let Some(balances) = operation.value().as_pairs() else {
            problems.push(
                operation
                    .malformed_value_problem("a read must return a map from account to balance"),
            );
            continue;
        };
        let is_odd =
            |(_, balance): &(&Value, &Value)| !balance.is_nil() && balance.as_int().is_none();
        if balances.iter().any(is_odd) {
            problems.push(operation.malformed_value_problem("a balance must be a 64-bit integer"));
            continue;
        }
        read_count += 1;
        let known = accounts.get_or_insert_with(|| {
            let read = balances.iter().map(|(key, _)| *key);
            read.chain(accounts_in_transfers(&operations.list)).collect()
        });
        let sum = balances.iter().filter_map(|(_, value)| value.as_int()).map(i128::from).sum();
        let total = *total.get_or_insert(sum);
        if let Some((class, what)) = find_violation(&balances, known, (sum, total), options) {
            error_count += 1;
            if first_error.is_nil() {
                first_error = operation.last_event().to_value();
            }
            anomalies.add(class, || build_anomaly(class, operation, &what));
        }
    }
    problems.truncate(squall_history::PROBLEMS_MAX);
    let (verdict, reason) = if !anomalies.is_empty() {
        (Verdict::Broken, None)
    } else if read_count == 0 {
        let (text, how) = ("no read succeeded", Remedy::MoreReads);
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else if read_count == 1 && options.total.is_none() {
        let text = "only one read succeeded, so there is nothing to compare it with";
        let how = Remedy::MoreReads;
        (Verdict::NotExercised, Some(Reason::new(ReasonCode::Empty, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let total = total.and_then(|total| Value::number(&total.to_string()));
    let pairs = [
        ("read-count", Value::uint(read_count)),
        ("error-count", Value::uint(error_count)),
        ("total", total.unwrap_or_default()),
        ("first-error", first_error),
    ];
    let mut outcome = Outcome::new(verdict, pairs);
    outcome.anomalies = anomalies.into_vec();
    outcome.reason = reason;
    let mismatches = requests::find_request_mismatches(&operations.list, &["transfer"]);
    problems.extend(operations.problems);
    outcome.with_anomalies(mismatches).with_problems(problems)
}

/// Returns the accounts that transfers mention, since a transfer may create an account.
fn accounts_in_transfers<'h>(operations: &[Operation<'h>]) -> impl Iterator<Item = &'h Value> {
    let transfers = operations.iter().filter(|operation| operation.f() == "transfer");
    let requests = transfers.map(|operation| &operation.invocation.value);
    requests.flat_map(|value| ["from", "to"].into_iter().filter_map(|side| value.get(side)))
}

/// Returns the first rule that a read violates, with a description.
fn find_violation(
    balances: &[(&Value, &Value)],
    accounts: &SortedSet<&Value>,
    (sum, total): (i128, i128),
    options: &Options,
) -> Option<(&'static Class, String)> {
    let stranger = balances.iter().find(|(account, _)| !accounts.contains(account));
    if let Some((account, _)) = stranger {
        return Some((
            &UNEXPECTED_KEY,
            format!("account {}, which does not exist", account.to_edn()),
        ));
    }
    let empty = balances.iter().find(|(_, balance)| balance.as_int().is_none());
    if let Some((account, balance)) = empty {
        let (account, balance) = (account.to_edn(), balance.to_edn());
        return Some((&NIL_BALANCE, format!("balance {balance} in account {account}")));
    }
    if sum != total {
        return Some((&WRONG_TOTAL, format!("balances that sum to {sum} instead of {total}")));
    }
    let is_debt = |balance: &Value| balance.as_int().is_some_and(|balance| balance < 0);
    let debt = balances.iter().find(|(_, balance)| !options.may_be_negative && is_debt(balance));
    debt.map(|(account, balance)| {
        let (account, balance) = (account.to_edn(), balance.to_edn());
        (&NEGATIVE_VALUE, format!("balance {balance} in account {account}"))
    })
}

fn build_anomaly(class: &'static Class, operation: &Operation<'_>, what: &str) -> Anomaly {
    let client = operation.invocation.process.to_value().to_edn();
    Anomaly::new(
        class,
        format!("client {client} read {what}"),
        vec![OpRef::from_operation(operation)],
    )
}

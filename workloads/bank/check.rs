//! Checks the total of every read, and each balance of the final reads. The total alone would not
//! reveal a lost transfer, or a bank that has lost everything.

use squall_check::{Anomaly, OpRef, Outcome, Verdict, bank};
use squall_history::{History, Kind, Value};
use squall_workload::CheckerInput;

use super::{ACCOUNTS, OPENING_BALANCE};
use crate::txn_list_append::durability::{self, LOST_COMMIT};

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let accounts = (0..ACCOUNTS).map(|account| Value::str(account.to_string())).collect();
    let total = Some(i64::from(ACCOUNTS) * OPENING_BALANCE);
    let options = bank::Options { accounts, total, may_be_negative: false };
    let mut outcome = bank::check(seen.history, &options);
    if let Some(anomaly) =
        find_wrong_balance(seen.history).filter(|_| outcome.verdict != Verdict::Broken)
    {
        durability::report_anomaly(anomaly, &mut outcome);
    }
    outcome
}

/// Finds a final balance that the committed transfers, and any of the unknown ones, cannot explain.
fn find_wrong_balance(history: &History) -> Option<Anomaly> {
    let operations = history.operations();
    let mut bounds = [[OPENING_BALANCE; 2]; ACCOUNTS as usize];
    for op in operations.list.iter().filter(|op| op.f() == "transfer" && op.outcome() != Kind::Fail)
    {
        let field = |name| op.invocation.value.get(name)?.as_int();
        for (account, change) in
            [(field("from")?, -field("amount")?), (field("to")?, field("amount")?)]
        {
            let [least, most] = bounds.get_mut(usize::try_from(account).ok()?)?;
            let is_certain = op.outcome() == Kind::Ok;
            *least += if is_certain { change } else { change.min(0) };
            *most += if is_certain { change } else { change.max(0) };
        }
    }
    let mut reads = operations.list.iter().filter(|op| op.is_final() && op.outcome() == Kind::Ok);
    reads.find_map(|read| {
        bounds.iter().enumerate().find_map(|(account, &[least, most])| {
            let balance = read.value().get(&account.to_string())?.as_int()?;
            let expected =
                if least == most { least.to_string() } else { format!("{least} to {most}") };
            let title = format!(
                "after recovery, account {account} held {balance}, but its transfers leave \
                 {expected}"
            );
            let anomaly = || Anomaly::new(&LOST_COMMIT, title, vec![OpRef::from_operation(read)]);
            (!(least..=most).contains(&balance)).then(anomaly)
        })
    })
}

#[cfg(test)]
mod tests {
    use squall_history::{Event, Process};

    use super::*;

    /// Checks a transfer of 5 from account 0 to account 1, followed by a final read.
    fn has_anomaly(outcome: Kind, balances: &str) -> bool {
        let mut history = History::default();
        let transfer = r#"{"from":0,"to":1,"amount":5}"#;
        let events = [(Kind::Invoke, transfer), (outcome, transfer)].map(|it| (0, "transfer", it));
        let read = [(Kind::Invoke, "null"), (Kind::Ok, balances)].map(|it| (1, "read", it));
        for (process, f, (kind, value)) in events.into_iter().chain(read) {
            let event =
                Event::new(kind, Process::Client(process), f, Value::from_json(value).unwrap());
            history.push(Event { is_final: f == "read", ..event });
        }
        find_wrong_balance(&history).is_some()
    }

    #[test]
    fn final_balances_reflect_committed_transfers_and_may_reflect_unknown_ones() {
        let (before, after) = (r#"{"0":100,"1":100}"#, r#"{"0":95,"1":105}"#);
        assert!(has_anomaly(Kind::Ok, before) && !has_anomaly(Kind::Ok, after));
        assert!(!has_anomaly(Kind::Fail, before) && has_anomaly(Kind::Fail, after));
        assert!(!has_anomaly(Kind::Info, before) && !has_anomaly(Kind::Info, after));
    }
}

//! Checks the total and each balance of every read. The total alone would not reveal a transfer
//! that was lost or repeated, or a bank that has lost everything.

use squall_check::{Anomaly, Class, OpRef, Outcome, Verdict, bank};
use squall_collections::SortedSet;
use squall_history::{History, Kind, Operation, Value};
use squall_workload::CheckerInput;

use super::ledger::{ACCOUNTS, Balances, Ledger, OPENING_BALANCE, is_explained_by_lag};
use crate::txn_list_append::durability::{self, LOST_COMMIT};

static WRONG_BALANCE: Class = Class::new(
    "wrong-balance",
    5,
    "A read returned balances that the accounts never had.",
    "look for a transfer that took effect twice, not at all, or although it was refused",
);

/// A successful read and its balances.
type Read<'h> = (&'h Operation<'h>, Balances);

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

/// Finds a balance that the committed transfers, and any of the unknown ones, cannot explain. Only
/// the final reads must be up to date.
fn find_wrong_balance(history: &History) -> Option<Anomaly> {
    let operations = history.operations().list;
    let mut ledger = Ledger::new(history.events.len(), &operations)?;
    let reads = operations.iter().filter(|op| op.f() == "read" && op.outcome() == Kind::Ok);
    let reads: Vec<Read<'_>> = reads.filter_map(|op| Some((op, balances(op)?))).collect();
    let describe = |ledger: &Ledger, (read, balances): &Read<'_>, class, when: &str| {
        let bounds = ledger.bounds_during(read);
        let is_wrong = |at: &usize| !(bounds[*at].0..=bounds[*at].1).contains(&balances[*at]);
        let account = (0..balances.len()).find(is_wrong)?;
        let (balance, (least, most)) = (balances[account], bounds[account]);
        let expected = if least == most { least.to_string() } else { format!("{least} to {most}") };
        let title =
            format!("{when}account {account} held {balance}, but its transfers leave {expected}");
        Some(Anomaly::new(class, title, vec![OpRef::from_operation(read)]))
    };
    let mut last = reads.iter().filter(|(read, _)| read.is_final());
    last.find_map(|read| describe(&ledger, read, &LOST_COMMIT, "after recovery, ")).or_else(|| {
        let nodes: SortedSet<_> = operations.iter().map(|op| &op.invocation.node).collect();
        let read = match nodes.len() {
            1 => reads.iter().find(|(read, balances)| !ledger.has_snapshot(read, balances)),
            count => {
                let ledger_of = |node: &&_| {
                    let own = operations.iter().filter(|op| op.invocation.node == **node);
                    Ledger::new(history.events.len(), &own.copied().collect::<Vec<_>>())
                };
                let by_node: Vec<_> = nodes.iter().map(ledger_of).collect::<Option<_>>()?;
                // Among many unknown outcomes, the nodes' different lags can resemble one error.
                (0..ACCOUNTS.into())
                    .filter_map(|account| find_lasting_error(&mut ledger, &reads, (account, count)))
                    .flat_map(sample_reads)
                    .find(|(read, balances)| !is_explained_by_lag(&by_node, read, balances))
            }
        };
        describe(&ledger, read?, &WRONG_BALANCE, "")
    })
}

/// Returns the first, second, fourth, eighth and so on, because the search for lags is costly.
fn sample_reads<T>(reads: Vec<T>) -> impl Iterator<Item = T> {
    (1_usize..).zip(reads).filter(|(number, _)| number.is_power_of_two()).map(|(_, read)| read)
}

fn balances(read: &Operation<'_>) -> Option<Balances> {
    let balance = |account: u8| read.value().get(&account.to_string())?.as_int();
    (0..ACCOUNTS).map(balance).collect::<Option<Vec<_>>>()?.try_into().ok()
}

/// Finds an error in an account that is not replication lag. Several nodes may each apply their own
/// transfers first, so the same error must show on all of them, and no later read may refute it.
/// Returns the reads that show it.
fn find_lasting_error<'r, 'h>(
    ledger: &mut Ledger,
    reads: &'r [Read<'h>],
    (account, node_count): (usize, usize),
) -> Option<Vec<&'r Read<'h>>> {
    const PERIOD_NS_MIN: u64 = 1_000_000_000;
    // The errors that agree with every read since the last contradiction, and the wrong reads.
    let (mut errors, mut wrong) = ((i64::MIN, i64::MAX), Vec::<&Read<'_>>::new());
    for entry @ (read, balances) in reads {
        let ((least, most), balance) = (ledger.bounds_during(read)[account], balances[account]);
        let (low, high) = (balance.saturating_sub(most), balance.saturating_sub(least));
        errors = (errors.0.max(low), errors.1.min(high));
        if errors.0 > errors.1 {
            (errors, wrong) = ((low, high), Vec::new());
        }
        wrong.extend((low > 0 || high < 0).then_some(entry));
    }
    wrong.retain(|(read, balances)| !ledger.has_snapshot(read, balances));
    let nodes: SortedSet<_> = wrong.iter().map(|(read, _)| &read.invocation.node).collect();
    let period_ns = wrong.last()?.0.invocation.time - wrong[0].0.invocation.time;
    (nodes.len() == node_count && period_ns >= PERIOD_NS_MIN).then_some(wrong)
}

#[cfg(test)]
mod tests {
    use squall_history::{Event, Process};
    use squall_node::Random;

    use super::*;

    /// A bank whose operations do not overlap, at 50 per second.
    struct Simulation {
        nodes: u64,
        /// The number of transfers by which reads lag behind, if they came through another node.
        lag: usize,
        /// Whether reads also lag behind the transfers that came through their own node.
        lags_behind_itself: bool,
        /// How often the fifth transfer takes effect.
        copies: i64,
    }

    const CORRECT: Simulation =
        Simulation { nodes: 1, lag: 0, lags_behind_itself: false, copies: 1 };

    impl Simulation {
        /// Returns the anomaly's class. The last 100 transfers have unknown outcomes.
        fn anomaly(&self, seed: u64) -> Option<&'static str> {
            let (mut random, mut history) = (Random::new(seed), History::default());
            let mut applied: Vec<(u64, usize, usize, i64)> = Vec::new();
            for step in 0..400 {
                let (node, is_final) = (random.below(self.nodes), step == 399);
                let (f, kind, value) = if step % 2 == 0 {
                    let from = usize::try_from(random.below(8)).unwrap();
                    let (to, amount) = ((from + 3) % 8, random.range(1..9).cast_signed());
                    applied.push((
                        node,
                        from,
                        to,
                        amount * if step == 8 { self.copies } else { 1 },
                    ));
                    let value = format!(r#"{{"from":{from},"to":{to},"amount":{amount}}}"#);
                    ("transfer", if step < 200 { Kind::Ok } else { Kind::Info }, value)
                } else {
                    let mut balances = [OPENING_BALANCE; 8];
                    for (age, &(origin, from, to, amount)) in applied.iter().rev().enumerate() {
                        if is_final || age >= self.lag || origin == node && !self.lags_behind_itself
                        {
                            balances[from] -= amount;
                            balances[to] += amount;
                        }
                    }
                    let pairs = (0..8).map(|at| format!(r#""{at}":{}"#, balances[at]));
                    ("read", Kind::Ok, format!("{{{}}}", pairs.collect::<Vec<_>>().join(",")))
                };
                for kind in [Kind::Invoke, kind] {
                    let (process, value) = (Process::Client(step), Value::from_json(&value));
                    let mut event = Event::new(kind, process, f, value.unwrap());
                    event.time = step.cast_unsigned() * 20_000_000;
                    event.node = Some(format!("n{node}").into());
                    history.push(Event { is_final, ..event });
                }
            }
            find_wrong_balance(&history).map(|anomaly| anomaly.class.name)
        }
    }

    #[test]
    fn stale_reads_and_lagging_leaders_are_correct() {
        for seed in 0..60 {
            for (nodes, lag, lags_behind_itself) in
                [(1, 0, false), (1, 7, true), (3, 60, true), (2, 3, false), (3, 60, false)]
            {
                let bank = Simulation { nodes, lag, lags_behind_itself, copies: 1 };
                assert_eq!(bank.anomaly(seed), None, "seed {seed}, {nodes} nodes, lag {lag}");
            }
        }
    }

    #[test]
    fn later_unknown_outcomes_do_not_excuse_a_lost_or_repeated_transfer() {
        for seed in 0..20 {
            for (nodes, copies) in [(1, 0), (1, 2), (3, 0), (3, 2)] {
                let anomaly = Simulation { nodes, copies, ..CORRECT }.anomaly(seed);
                assert!(anomaly.is_some(), "seed {seed}, {nodes} nodes, {copies} copies");
            }
        }
    }

    /// Checks a transfer of 5 from account 0 to account 1, followed by a final read.
    fn has_anomaly(outcome: Kind, first: i64) -> bool {
        let mut history = History::default();
        let transfer = r#"{"from":0,"to":1,"amount":5}"#;
        let others = (2..8).map(|at| format!(r#","{at}":100"#)).collect::<String>();
        let balances = format!(r#"{{"0":{first},"1":{}{others}}}"#, 200 - first);
        let events = [(Kind::Invoke, transfer), (outcome, transfer)].map(|it| (0, "transfer", it));
        let read = [(Kind::Invoke, "null"), (Kind::Ok, &*balances)].map(|it| (1, "read", it));
        for (process, f, (kind, value)) in events.into_iter().chain(read) {
            let event =
                Event::new(kind, Process::Client(process), f, Value::from_json(value).unwrap());
            history.push(Event { is_final: f == "read", ..event });
        }
        find_wrong_balance(&history).is_some()
    }

    #[test]
    fn final_balances_reflect_committed_transfers_and_may_reflect_unknown_ones() {
        assert!(has_anomaly(Kind::Ok, 100) && !has_anomaly(Kind::Ok, 95));
        assert!(!has_anomaly(Kind::Fail, 100) && has_anomaly(Kind::Fail, 95));
        assert!(!has_anomaly(Kind::Info, 100) && !has_anomaly(Kind::Info, 95));
    }
}

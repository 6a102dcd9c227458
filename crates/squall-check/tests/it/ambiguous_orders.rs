//! Register transactions whose reads do not determine the order of some writes.

use proptest::prelude::*;
use squall_check::isolation::{Options, Registers, rw_register};
use squall_check::{Outcome, Verdict};
use squall_history::History;

use crate::external_histories;
use crate::generate::config_with_cases;
use crate::transactions::{
    Family, generate_history, is_strictly_serializable, snapshot_isolation_history, steps_strategy,
};

fn check_history(history: &History) -> Outcome {
    rw_register(history, &Options::strict_serializable(), &Registers::standard())
}

#[test]
fn three_concurrent_transactions_can_conflict() {
    let judge = |last: &str| {
        let lines = [
            "0 invoke txn [[:r :x nil] [:w :x 4]]",
            "1 invoke txn [[:w :y 1] [:w :x 6]]",
            "2 invoke txn [[:r :y nil] [:r :x nil]]",
            "0 ok txn [[:r :x nil] [:w :x 4]]",
            "1 ok txn [[:w :y 1] [:w :x 6]]",
            last,
        ];
        check_history(&external_histories::parse_history(&lines))
    };
    let wrong = judge("2 ok txn [[:r :y 1] [:r :x 4]]");
    assert_eq!(wrong.verdict, Verdict::Broken);
    assert_eq!(wrong.anomalies[0].class.name, "not-linearizable");
    assert_eq!(judge("2 ok txn [[:r :y 1] [:r :x 6]]").verdict, Verdict::Held);
    let right = judge("2 ok txn [[:r :y nil] [:r :x 4]]");
    assert_eq!((right.verdict, right.result.get("note")), (Verdict::Held, None));
}

proptest! {
    #![proptest_config(config_with_cases(400))]

    #[test]
    fn small_histories_agree_with_brute_force(steps in steps_strategy(18), kind in 0..3_u8) {
        let history = match kind {
            0 => snapshot_isolation_history(Family::RwRegister, &steps[..steps.len().min(14)]),
            kind => generate_history(Family::RwRegister, &steps, 7, kind == 1),
        };
        let outcome = check_history(&history);
        let is_right = is_strictly_serializable(Family::RwRegister, &history);
        let is_broken = outcome.verdict == Verdict::Broken;
        prop_assert_eq!(is_broken, !is_right, "{:?}\n{}", outcome, to_jsonl(&history));
        prop_assert!(outcome.verdict != Verdict::Unknown, "{:?}", outcome);
    }
}

fn to_jsonl(history: &History) -> String {
    squall_history::jsonl::write(history)
}

//! One plan for each Raft rule that the client guarantees depend on. With the rule disabled the
//! plan violates a guarantee, and with it enabled the same plan passes. Most plans were found by
//! sweeps and saved unchanged; those for `keep-vote`, `own-term-commits`, `vote-for-complete` and
//! `change-after-first` use triggers to hit the critical moment. `tests/raft` covers the
//! other effects of each rule.

use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};
use squall_workbench::{RunVerdict, check_run, run};
use squall_world::Plan;

/// The disabled rule, its id in the list of seeded bugs, and the symptom: either an invariant that
/// the nodes check or an anomaly that clients observe.
const WITNESSES: &[(&str, &str, &str)] = &[
    ("keep-vote", "B-R01", "a term has one leader"),
    ("keep-term", "B-R02", "a term has one leader"),
    ("durable-first", "B-R03", "what is committed stays"),
    ("own-term-commits", "B-R04", "all apply the same entry at an index"),
    ("vote-for-complete", "B-R05", "all apply the same entry at an index"),
    ("vote-once", "B-R06", "a term has one leader"),
    ("confirm-reads", "B-R07", "not-linearizable"),
    ("read-after-first", "B-R08", "not-linearizable"),
    ("sessions", "B-R09", "not-linearizable"),
    ("match-previous", "B-R11", "all apply the same entry at an index"),
    ("drop-old-answers", "B-R13", "what is committed stays"),
    ("snapshot-forward", "B-R16", "a state never goes back"),
    ("snapshot-sessions", "B-R17", "not-linearizable"),
    (NO_CHECKSUMS, "B-R20", "all apply the same entry at an index"),
    ("change-after-first", "B-R24", "all apply the same entry at an index"),
    ("stand-until-removed", "a group without a leader", "no-progress"),
    ("count-own-durable", "a leader that forgets its vote", "all apply the same entry at an index"),
];

/// A rule that belongs to the disk rather than the node.
const NO_CHECKSUMS: &str = "no-checksums";

fn load_witness_plan(rule: &str, is_kept: bool) -> Arc<Plan> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/plans");
    let text = std::fs::read_to_string(dir.join(format!("raft_{rule}.json"))).unwrap();
    let mut plan: Value = serde_json::from_str(&text).unwrap();
    if rule == NO_CHECKSUMS {
        assert_eq!(plan["law_breaker"], json!(NO_CHECKSUMS));
        if is_kept {
            plan["law_breaker"] = Value::Null;
        }
        return Arc::new(Plan::parse(&plan.to_string()).unwrap());
    }
    let args = plan["knobs"]["args"].as_array_mut().unwrap();
    assert_eq!(args[args.len() - 2..], [json!("--without"), json!(rule)]);
    if is_kept {
        args.truncate(args.len() - 2);
    }
    Arc::new(Plan::parse(&plan.to_string()).unwrap())
}

#[test]
fn each_rule_is_needed() {
    for (rule, bug, shown) in WITNESSES {
        let seen = |is_kept: bool| {
            let plan = load_witness_plan(rule, is_kept);
            check_run(&plan, run(&plan, None).unwrap())
        };
        let broken = seen(false);
        let classes = broken.promises.iter().flat_map(|(_, it)| &it.anomalies);
        let classes = classes.map(|anomaly| anomaly.class.name.to_owned());
        let findings = broken.findings.iter().map(|(finding, _)| finding.what.clone());
        let all: Vec<String> = classes.chain(findings).collect();
        assert_eq!(broken.verdict, RunVerdict::Broken, "{bug} without {rule}: {all:?}");
        assert!(all.iter().any(|it| it.contains(shown)), "{bug} without {rule}: {all:?}");
        assert_eq!(seen(true).verdict, RunVerdict::Held, "{bug}: with {rule} the same plan holds");
    }
}

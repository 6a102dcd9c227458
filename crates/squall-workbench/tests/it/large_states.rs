//! Snapshots that are split into many chunks of a few bytes each. Between chunks, members crash,
//! leaders change, disks fill up, and the existing snapshot is sent to other members.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use squall_workbench::{RunVerdict, Settings, Summary, sweep};

use crate::fixture::{settings, with_faults, with_nodes};

#[test]
#[ignore = "slow: runs with large states"]
fn chunked_snapshots_lose_no_data() {
    let args = ["--snapshot-entries", "20", "--append-bytes", "10", "--election-ms", "150"];
    let settings = Settings {
        args: args.map(str::to_owned).to_vec(),
        rate_millionths: 100_000_000,
        fault_interval_ms: 700,
        ..with_nodes(3, settings("raft"))
    };
    let mut goals = BTreeMap::new();
    for faults in [&["kill", "partition"][..], &["kill", "disk"]] {
        let mut summary = Summary::default();
        sweep(&with_faults(faults, settings.clone()), 0..30, 2, &AtomicBool::new(false), |row| {
            summary.add(&row);
            for (name, count) in row.goals {
                *goals.entry(name).or_insert(0) += count;
            }
        })
        .unwrap();
        assert_eq!(summary.verdict(), RunVerdict::Held, "{faults:?}: {:?}", summary.verdicts);
    }
    for goal in [
        "replica: a snapshot takes several chunks",
        "replica: a snapshot in progress is abandoned",
        "replica: a state is read in several chunks",
        "raft: no space for a snapshot",
    ] {
        assert!(goals.get(goal).is_some_and(|&count| count > 0), "{goal}: {goals:#?}");
    }
}

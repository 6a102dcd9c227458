//! An interrupted run reports no violation that the rest of the run might have refuted.

use squall_check::Verdict;
use squall_check::checkers::{self, CheckSettings};
use squall_workbench::nodes::NODES;
use squall_workbench::{RunVerdict, Settings, build, check_run};
use squall_world::End;

use crate::fixture::{generate_plan, settings, with_nodes};

#[test]
#[ignore = "slow: five runs of nine nodes for each built-in node"]
fn in_flight_operations_do_not_count_against_a_node() {
    for node in NODES {
        let settings = Settings {
            rate_millionths: 200_000_000,
            latency_ms: 100,
            ..with_nodes(9, settings(node.name))
        };
        let plan = generate_plan(&settings, 4);
        for stop_ms in [3, 50, 120, 500, 2_000] {
            let mut world = build(&plan).unwrap();
            world.boot();
            world.run_until(stop_ms * 1_000_000);
            world.doorbell().stop();
            let report = world.run_to_completion();
            assert_eq!(report.end, End::Interrupted);
            let checked = check_run(&plan, report);
            let broken = checked.promises.iter().find(|(_, it)| it.verdict == Verdict::Broken);
            assert!(broken.is_none(), "{} after {stop_ms} ms: {broken:#?}", node.name);
            assert_eq!(checked.verdict, RunVerdict::Unknown, "{} after {stop_ms} ms", node.name);
            // A checker that sees only the history must not report a violation either, provided the
            // node has the default consistency model.
            let checker = checkers::guess(&checked.history).filter(|_| node.model.is_none());
            let Some(checker) = checker else { continue };
            let alone = (checker.check)(&checked.history, &CheckSettings::standard());
            let verdict = alone.verdict;
            assert_ne!(verdict, Verdict::Broken, "{} after {stop_ms} ms: {alone:#?}", node.name);
        }
    }
}

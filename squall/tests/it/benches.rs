//! `squall bench`: comparing combinations of flag values.

use std::fs;

use crate::shell::Shell;

const BENCH: &str = "bench broadcast --vary node-count=3,5 --vary latency=10,100 --rate 20 \
    --time-limit 5 --recovery 2 --seed 7";

#[test]
fn every_combination_has_a_row_of_metrics() {
    let shell = Shell::new();
    let ended = shell.run(BENCH);
    ended.assert_code(0).assert_stdout_contains(
        "virtual time: latencies include messages and disks, but not CPU time",
    );
    let lines: Vec<Vec<_>> =
        ended.stdout.lines().map(|line| line.split_whitespace().collect()).collect();
    let of = |values: [&str; 2]| lines.iter().find(|it| it.starts_with(&values)).unwrap();
    for values in [["3", "10"], ["3", "100"], ["5", "10"], ["5", "100"]] {
        assert_eq!(of(values)[2], "held", "{ended:#?}");
    }
    // With a higher latency, a value takes longer to reach every node.
    let stable = |values| of(values)[9].parse::<u64>().unwrap();
    let (fast, slow) = (stable(["5", "10"]), stable(["5", "100"]));
    assert!(slow > fast + 100, "{fast} and {slow}: {ended:#?}");
    for file in ended.stdout.lines().filter_map(|line| line.trim().strip_prefix("plot")) {
        assert!(shell.path(file.trim()).is_file(), "{file}");
    }
}

/// The metrics in the comparison match those of the same test run on its own.
#[test]
fn combination_matches_the_equivalent_test_run() {
    let shell = Shell::new();
    let lines = shell.run(&format!("{BENCH} --json")).json_lines();
    let vary = serde_json::json!({ "latency": "100", "node-count": "3" });
    let line = lines.iter().find(|line| line["vary"] == vary).unwrap();
    let alone = "test broadcast --node-count 3 --latency 100 --rate 20 --time-limit 5 \
        --recovery 2 --seed 7 --json";
    let alone = shell.run(alone).verdict();
    let figure = |name: &str| line["figures"][name].clone();
    assert_eq!(figure("msgs-per-op"), alone["results"]["net"]["servers"]["msgs-per-op"]);
    assert_eq!(figure("latency-p50"), alone["results"]["perf"]["latencies"]["0.5"]);
    let dir = shell.path(line["run"].as_str().unwrap());
    let results = fs::read_to_string(dir.join("results.json")).unwrap();
    assert_eq!(alone["results"], serde_json::from_str::<serde_json::Value>(&results).unwrap());
}

#[test]
fn equal_seeds_give_equal_tables_and_plots() {
    let files = [Shell::new(), Shell::new()].map(|shell| {
        let verdict = shell.run(&format!("{BENCH} --json")).verdict();
        let paths = verdict["paths"].as_array().unwrap();
        assert_eq!(paths.len(), 3, "{verdict}");
        let read = |path: &serde_json::Value| fs::read(shell.path(path.as_str().unwrap())).unwrap();
        paths.iter().map(read).collect::<Vec<_>>()
    });
    assert!(files[0] == files[1], "the same command has written something else");
}

#[test]
fn broken_combination_is_listed_and_sets_the_exit_code() {
    let shell = Shell::new();
    let ended = shell.run("bench echo --vary assert=ok-count<1,ok-count>1 --time-limit 2 --seed 1");
    ended
        .assert_code(1)
        .assert_stdout_contains("ok-count<1  broken")
        .assert_stdout_contains("ok-count>1  held");
    ended
        .assert_stdout_contains("assertion ok-count<1 failed")
        .assert_stdout_contains("squall replay store/echo/");
}

/// In `--vary`, `+` separates the items of a list, and an empty value is an empty list.
#[test]
fn list_values_can_be_varied() {
    let shell = Shell::new();
    let line = "bench lin-kv --vary faults=,kill,partition+kill --time-limit 10 \
        --nemesis-interval 1 --latency 1 --seed 1 --json";
    let struck: Vec<_> = shell.run(line).json_lines()[1..4]
        .iter()
        .map(|line| {
            let results = shell.read(&format!("{}/results.json", line["run"].as_str().unwrap()));
            let results: serde_json::Value = serde_json::from_str(&results).unwrap();
            let struck = results["faults"]["struck"].as_object().unwrap();
            struck.keys().cloned().collect::<Vec<_>>()
        })
        .collect();
    assert_eq!(struck, [vec![], vec!["kill"], vec!["kill", "partition"]]);
}

#[test]
fn a_backlog_does_not_raise_throughput_above_capacity() {
    let line = "bench echo --service-time 10 --node-count 1 --concurrency 64 --time-limit 4 \
                --seed 1 --vary rate=1000,5000 --json";
    let lines = Shell::new().run(line).json_lines();
    let rate = lines.iter().find_map(|line| line["figures"]["ok-rate"].as_f64()).unwrap();
    assert!((99.0..=100.0).contains(&rate), "{rate}");
}

/// Queueing theory gives both figures: a node serves at most 1 / S requests per second, and at
/// half of that load, most requests find it idle or wait for less than one other request.
#[test]
fn a_service_time_limits_throughput_and_adds_latency() {
    let line = "bench echo --service-time 5 --concurrency 40 --time-limit 10 --recovery 0 --seed 1 \
                --vary node-count=1,4 --vary rate=100,4000 --json";
    let lines = Shell::new().run(line).json_lines();
    let figure = |nodes: &str, rate: &str, name: &str| {
        let vary = serde_json::json!({ "node-count": nodes, "rate": rate });
        lines.iter().find(|line| line["vary"] == vary).unwrap()["figures"][name].as_f64().unwrap()
    };
    assert!((190.0..210.0).contains(&figure("1", "4000", "ok-rate")));
    assert!((700.0..820.0).contains(&figure("4", "4000", "ok-rate")));
    assert!((5.0..10.0).contains(&figure("1", "100", "latency-p50")));
}

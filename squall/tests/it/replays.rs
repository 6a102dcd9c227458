//! `squall replay`: repeating a saved run.

use std::fs;

use crate::shell::{Shell, repo_path};

#[test]
fn replay_accepts_every_way_of_naming_a_run() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    shell.run("test -w broadcast --time-limit 30 --nemesis kill --seed 2").assert_code(0);
    for (name, workload) in [
        ("latest", "broadcast"),
        ("-1", "broadcast"),
        ("-2", "echo"),
        ("store/echo/latest", "echo"),
        ("store/latest/", "broadcast"),
    ] {
        let ended = shell.run(&format!("replay {name}"));
        ended
            .assert_code(0)
            .assert_stdout_contains(workload)
            .assert_stdout_contains("✓ identical run: hash ");
    }
    let ended = shell.run("replay latest --json");
    assert_eq!(ended.verdict()["same"], true);
    shell
        .run("replay store/latest/plan.json")
        .assert_code(0)
        .assert_stdout_contains("✓ identical run");
    fs::copy(shell.path("store/latest/plan.json"), shell.path("plan.json")).unwrap();
    let ended = shell.run("replay plan.json");
    ended
        .assert_code(0)
        .assert_stdout_contains("✓ this plan passes; it has no earlier run to compare with");
    // A plan replayed from a separate file is a new run, and is saved like any other.
    ended.assert_stdout_contains("  saved in   store/broadcast/");
    shell.run("replay -1").assert_code(0).assert_stdout_contains("✓ identical run");
    let json = shell.run("replay plan.json --json --store elsewhere").verdict();
    assert_eq!(json["same"], serde_json::Value::Null);
    assert!(shell.path("elsewhere/latest/trace.jsonl").is_file(), "{json}");
    shell.run("replay -4").assert_code(66);
}

#[test]
fn invalid_plan_leaves_no_files() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1 --store one").assert_code(0);
    let plan = shell.read("one/latest/plan.json");
    for (old, new) in [("\"echo\",\n", "\"../echo\",\n"), ("\"grid\"", "\"gird\"")] {
        assert!(plan.contains(old), "{old} is not in {plan}");
        fs::write(shell.path("plan.json"), plan.replacen(old, new, 1)).unwrap();
        shell.run("replay plan.json").assert_code(65);
        assert!(!shell.path("store").exists());
    }
}

#[test]
fn fault_waits_for_its_trigger_and_unmet_triggers_are_reported() {
    let shell = Shell::new();
    shell.run("test -w lin-kv --impl abd --time-limit 2 --rate 20 --seed 1").assert_code(0);
    let mut plan: serde_json::Value =
        serde_json::from_str(&shell.read("store/latest/plan.json")).expect("a plan is JSON");
    let kill = |id: u64, when: serde_json::Value| {
        serde_json::json!({ "id": id, "when": when, "do": "kill", "for_us": 300_000,
                            "kind": "one", "nodes": ["n1"], "power": true })
    };
    plan["events"] = serde_json::json!([
        kill(1, serde_json::json!({ "sent": "write_ok" })),
        kill(2, serde_json::json!({ "sent": "wriet_ok", "nth": 3 })),
    ]);
    let which = serde_json::json!({ "from": "n1", "to": "n2", "name": "none", "k": 0 });
    plan["edits"] = serde_json::json!([{ "drop": which }]);
    fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
    let ended = shell.run("replay plan.json");
    ended.assert_code(0).assert_stdout_contains("kill 1");
    let report = Vec::from_iter(ended.stdout.split_whitespace()).join(" ");
    for note in [
        "? event 2 was never triggered by {\"sent\":\"wriet_ok\",\"nth\":3}: saw 0 of 3 matches",
        "? edit 1 matched no message: {\"drop\":{",
    ] {
        assert!(report.contains(note), "{report}");
    }
    let results: serde_json::Value =
        serde_json::from_str(&shell.read("store/latest/results.json")).expect("results are JSON");
    assert_eq!(results["unmet"].as_array().map(Vec::len), Some(2));
}

#[test]
fn diverging_replay_is_reported() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let edit = |file: &str, old: &str, new: &str| {
        let path = format!("store/latest/{file}");
        let text = shell.read(&path);
        assert!(text.contains(old), "{old} is not in {file}");
        fs::write(shell.path(&path), text.replacen(old, new, 1)).unwrap();
    };
    let hash = shell.run("replay latest --json").verdict()["hash"].as_str().unwrap().to_owned();
    edit("results.json", &hash, "0123456789abcdef");
    edit("trace.jsonl", "\"name\":\"echo\"", "\"name\":\"ohce\"");
    let ended = shell.run("replay latest");
    ended.assert_code(65).assert_stdout_contains("✗ different run");
    for part in [
        "squall: the same plan produced a different run",
        "run 1",
        "send ohce",
        "differs in   name",
    ] {
        assert!(ended.stderr.contains(part), "{part}: {ended:#?}");
    }
    let json = shell.run("replay latest --json");
    json.assert_code(65);
    assert_eq!(json.verdict()["same"], false);
}

#[test]
fn edited_plan_is_a_new_run() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let plan = shell.read("store/latest/plan.json");
    fs::write(shell.path("store/latest/plan.json"), plan.replace("\"0x1\"", "\"0x2\"")).unwrap();
    let ended = shell.run("replay latest");
    ended.assert_code(0).assert_stdout_contains("? the plan has changed since it was run");
    // The plan's expected verdict is compared with the actual one.
    let expects = |verdict: &str| {
        let with = format!("{{\n  \"expect\": {{\"verdict\": \"{verdict}\"}},");
        fs::write(shell.path("plan.json"), plan.replacen('{', &with, 1)).unwrap();
        shell.run("replay plan.json")
    };
    expects("held").assert_code(0).assert_stdout_contains("✓ the plan expects held");
    expects("broken").assert_code(0).assert_stdout_contains("✗ the plan expects broken");
}

#[test]
fn invalid_plan_is_reported_with_the_field() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let plan = shell.read("store/latest/plan.json");
    for (old, new, word) in [
        ("\"seed\"", "\"sede\"", "unknown field `sede`"),
        ("\"v\": 1", "\"v\": 99", "99"),
        ("\"workload\": \"echo\"", "\"workload\": \"ecoh\"", "ecoh"),
        ("{", "", "plan"),
        ("\"grid\"", "\"gird\"", "topology is \"gird\", expected one of: grid"),
        ("\"topology\"", "\"topologie\"", "unknown knob topologie"),
        ("\"initial\"", "\"sometimes\"", "unknown variant `sometimes`"),
        ("\"concurrency\": 5", "\"concurrency\": 0", "concurrency must be between 1"),
        ("\"concurrency\": 5", "\"concurrency\": 4000000000", "concurrency must be between 1"),
        ("\"concurrency\": 5", "\"concurrency\": \"x\"", "invalid type"),
        ("\"n2\"", "\"n1\"", "n1 twice"),
        ("\"n2\"", "\"lin-kv\"", "cannot be called lin-kv"),
        ("\"n2\"", "\"../../x\"", "cannot be called"),
        ("\"from\": 0", "\"from\": 0, \"only\": [1], \"todo\": 1", "unknown field `todo`"),
    ] {
        assert!(plan.contains(old), "{old} is not in {plan}");
        fs::write(shell.path("plan.json"), plan.replacen(old, new, 1)).unwrap();
        let ended = shell.run("replay plan.json");
        ended.assert_code(65);
        assert!(ended.stderr.starts_with("squall: "), "{ended:#?}");
        assert_eq!(ended.stderr.lines().count(), 1, "{ended:#?}");
        assert!(ended.stderr.contains(word), "{word:?} is missing: {ended:#?}");
    }
}

#[test]
fn a_plan_with_too_many_nodes_is_refused() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let more: Vec<_> = (5..10_001).map(|n| format!("\"n{n}\"")).collect();
    let plan = shell.read("store/latest/plan.json");
    let plan = plan.replacen("\"n4\"", &format!("\"n4\",{}", more.join(",")), 1);
    fs::write(shell.path("plan.json"), plan).unwrap();
    let ended = shell.run("replay plan.json");
    assert!(ended.assert_code(65).stderr.replace(',', "").contains("10000"), "{ended:#?}");
}

/// This run was saved by commit ac70c69. The messages of `raft-txn` have changed since then.
#[test]
fn run_of_a_changed_built_in_node_replays_to_the_same_verdict() {
    let shell = Shell::new();
    fs::create_dir(shell.path("old")).unwrap();
    for file in fs::read_dir(repo_path("squall/tests/data/raft-txn-run")).unwrap().flatten() {
        fs::copy(file.path(), shell.path("old").join(file.file_name())).unwrap();
    }
    let ended = shell.run("replay old");
    ended
        .assert_code(0)
        .assert_stdout_contains("✓ held")
        .assert_stdout_contains("different events, but the same verdict");
}

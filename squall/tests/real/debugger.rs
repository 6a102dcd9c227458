//! `squall debug`, and the stories that follow a recording.

use std::fs;

use serde_json::{Value, json};

use crate::hunts::install_node;
use crate::process::run;
use crate::shell::{Shell, repo_path};

/// Replays client requests, each a node and a value to write, or else a read. They are 100 ms
/// apart.
fn replay(requests: &[(&str, Option<u64>)], faults: &Value) -> (Shell, String) {
    let shell = Shell::new();
    install_node(&shell, &fs::read_to_string(repo_path("tests/nodes/stale_cache.py")).unwrap());
    let ask = |(index, (node, value)): (u64, &(&str, Option<u64>))| {
        let args: Vec<_> = [Some(0), *value].iter().flatten().map(u64::to_string).collect();
        let function = if value.is_some() { "write" } else { "read" };
        json!({ "at_us": index * 100_000, "node": node, "f": function, "args": args })
    };
    let asks: Vec<_> = (1..).zip(requests).map(ask).collect();
    let plan = json!({
        "format": "squall-plan", "v": 1, "generator": 4, "workload": "lin-kv", "seed": "1",
        "clock": "virtual", "nodes": ["n0", "n1"], "events": faults, "edits": [],
        "knobs": {
            "bin": shell.path("node.py"), "asks": asks, "concurrency": 4, "hunt": true,
            "shim": true, "nil_read": "initial", "init_timeout_ms": 10_000,
            "rpc_timeout_ms": 5_000, "topology": "grid",
        },
        "network": { "latency_us": 1_000, "dist": "constant" },
        "disk": { "sync_us": [200, 1_000] },
        "phases": { "main_ms": 1_000, "recovery_ms": 0 },
        "ops": { "from": 0, "to": 0, "gap_max_ns": 0 },
    });

    fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
    let report = run(&shell, "replay plan.json").assert_code(1).stdout.clone();
    (shell, report)
}

fn stale_read() -> (Shell, String) {
    replay(&[("n0", Some(71)), ("n1", None), ("n0", Some(72)), ("n1", None)], &json!([]))
}

fn ask(shell: &Shell, flags: &str) -> Value {
    serde_json::from_str(&run(shell, &format!("debug --json {flags}")).assert_code(0).stdout)
        .unwrap()
}

/// Returns the causes of an answer that have a line, as in `n1:32`.
fn lines(answer: &Value) -> Vec<String> {
    let lines = answer["causes"].as_array().unwrap().iter().map(|it| &it["line"]);
    lines.filter_map(|it| Some(format!("{}:{}", it["node"].as_str()?, it["line"]))).collect()
}

#[test]
fn a_stale_read_leads_back_through_the_cache_to_the_older_write() {
    let (shell, report) = stale_read();
    for line in ["node.py:35 ", "node.py:32 ", "cache[0] = 71", "values[0]: 71 → 72"] {
        assert!(report.contains(line), "{line} is not in {report}");
    }
    assert!(!report.contains("node.py:11 ") && !report.contains("node.py:16 "), "{report}");

    let mut found = lines(&ask(&shell, "--why cache.0"));
    found.retain(|it| ["n1:32", "n0:30", "n0:27"].contains(&it.as_str()));
    assert_eq!(found, ["n1:32", "n0:30", "n0:27"]);
    assert_eq!(lines(&ask(&shell, "--why-ran 35"))[0], "n1:34");
    assert_eq!(lines(&ask(&shell, "--why-not cache.0=72"))[0], "n1:31");
    assert_eq!(lines(&ask(&shell, "--when node.py:27")), ["n0:27", "n0:27"]);
    assert_eq!(ask(&shell, "--node n0 --show values")["entries"][0]["text"], "72");

    for (flags, error) in [
        ("--step 99", "the story has steps 1 to"),
        ("--why cash", "cash not found"),
        ("--when other.py:3", "the files are node.py"),
        ("--why-ran 27", "did not run in step"),
        ("--node n7", "the nodes are n0, n1"),
    ] {
        let ended = run(&shell, &format!("debug {flags}"));
        assert!(ended.assert_code(64).stderr.contains(error), "{ended:?}");
    }
}

#[test]
fn a_value_that_a_restart_has_lost_leads_to_its_earlier_writer() {
    let kill = json!([{
        "id": 1, "at_us": 150_000, "for_us": 10_000, "do": "kill", "nodes": ["n0"], "power": false,
    }]);
    let (shell, report) = replay(&[("n0", Some(71)), ("n1", None)], &kill);
    assert!(
        report.contains("kill n0") && report.contains("restarts (values: {0: 71} → {}"),
        "{report}"
    );

    let answer = ask(&shell, "--node n0 --why values.0");
    assert_eq!(answer["causes"][0]["text"], "set values");
    assert_eq!(answer["causes"][1]["text"], "n0 restarted. Before that, values[0] was 71");
    assert_eq!(lines(&answer)[1], "n0:27");
}

#[test]
fn with_recording_turned_off_only_the_debugger_records() {
    let (shell, _) = stale_read();
    let mut replay = shell.command("replay plan.json --store other");
    let output = replay.env("SQUALL_NO_RECORDING", "1").output().unwrap();
    let report = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(1), "{report}");
    assert!(report.contains("SQUALL_NO_RECORDING is set"), "{report}");
    assert!(!report.contains("node.py:35"), "{report}");
    assert!(!shell.path("other/latest/recording.json").exists());

    let mut debug = shell.command("debug --store other");
    let output = debug.env("SQUALL_NO_RECORDING", "1").output().unwrap();
    assert!(String::from_utf8(output.stdout).unwrap().contains("node.py:35"));
}

#[test]
fn a_recording_repeats_and_is_refused_if_the_run_changes() {
    let (shell, _) = stale_read();
    let file = "store/latest/recording.json";
    let recording = shell.read(file);
    assert!(recording.contains("API_TOKEN") && !recording.contains("correct-horse"));

    let printed = ask(&shell, "--print node.py:35 cache[0]+1");
    assert_eq!(printed["causes"][0]["line"]["prints"], json!(["cache[0]+1 = 72"]));
    let harmful = run(&shell, "debug --print node.py:34 cache.clear()");
    assert!(harmful.assert_code(64).stderr.contains("did not repeat"), "{harmful:?}");

    // A run from an older version has no recording.
    fs::remove_file(shell.path(file)).unwrap();
    assert_eq!(ask(&shell, "")["notice"], Value::Null);
    assert_eq!(shell.read(file), recording);

    install_node(&shell, &shell.read("node.py").replace("in cache", "in {}"));
    assert_eq!(lines(&ask(&shell, "--when 35")), ["n1:35"]);
    fs::remove_file(shell.path(file)).unwrap();
    assert!(ask(&shell, "")["notice"].as_str().unwrap().contains("a replay differs from the run"));
    assert!(!shell.path(file).exists());
}

#[test]
fn a_recorded_replay_ends_soon_after_the_failure() {
    let stale = [("n0", Some(71)), ("n1", None), ("n0", Some(72)), ("n1", None)];
    let later = [("n0", Some(73)), ("n0", Some(74))];
    let (shell, _) = replay(&[&stale[..], &later].concat(), &json!([]));

    // Only the recorder sets a trace function.
    let write = "values[body[\"key\"]] = body[\"value\"]";
    let note = format!(
        "{write}; sys.gettrace() and print(body['value'], file=open({:?}, 'a'), flush=True)",
        shell.path("recorded-writes").to_str().unwrap()
    );
    install_node(&shell, &shell.read("node.py").replace(write, &note));
    fs::remove_file(shell.path("store/latest/recording.json")).unwrap();

    assert_eq!(lines(&ask(&shell, "--when 35")), ["n1:35"]);
    let recorded = shell.read("recorded-writes");
    assert!(recorded.starts_with("71\n72\n") && !recorded.contains("74"), "{recorded}");
}

#[test]
fn a_line_has_its_call_stack() {
    let (shell, _) = stale_read();
    let stack = ask(&shell, "--line 11")["stack"].take();
    let callers = stack.as_array().unwrap().iter();
    let places: Vec<_> =
        callers.map(|line| (line["function"].clone(), line["line"].clone())).collect();
    assert_eq!(json!(places)[0], json!(["send", 11]));
    assert_eq!(json!(places)[1], json!(["reply", 16]));
    assert_eq!(places[2].0, "main");

    let text = run(&shell, "debug --line 11").assert_code(0).stdout.clone();
    assert!(text.contains("Call stack") && text.contains("node.py:16 in reply  send("), "{text}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_story_without_code_gives_the_reason_and_spares_an_unchanged_program() {
    // This node is deterministic, but notices the recorder.
    let source = fs::read_to_string(repo_path("tests/nodes/stale_cache.py")).unwrap();
    let report_with = |effect: &str, flags: &str| {
        let shell = Shell::new();
        let check =
            format!("import os\nif 'squall_recorder' in sys.modules:\n    {effect}\nmain()\n");
        install_node(&shell, &source.replace("\nmain()\n", &check));
        let line = format!(
            "test lin-kv --bin ./node.py --node-count 2 --concurrency 4 --rate 100 --time-limit 1 \
             --recovery 0 --seed 1 {flags}"
        );
        let report = run(&shell, &line).assert_code(1).stdout.clone();
        report.split_whitespace().collect::<Vec<_>>().join(" ")
    };

    for (effect, flags, reason) in [
        (
            "send = lambda *_, real=send, **body: real(*_, **body, extra=1)",
            "--clock virtual",
            "the recorder disturbed the run",
        ),
        ("os._exit(3)", "--clock virtual", "only without the recorder, which caused SQ06 on n"),
        ("pass", "--clock wall", "The code was not recorded: the run used real time"),
    ] {
        let report = report_with(effect, flags);
        assert!(report.contains(reason) && !report.contains("has changed"), "{report}");
    }
}

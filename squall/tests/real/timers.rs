//! Tests the `timer` service with a node that has no library and no clock of its own.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use squall_harness::with_enough_time;

use crate::languages::{Language, test_each_language};
use crate::process::{latest_results, python_bin_flag, run};
use crate::shell::{HELD, SQUALL, Shell, repo_path};
use crate::starters::run_shell_command;

const NODE: &str = "tests/nodes/sleeper.py";
/// The message id of the node's 1.5 s `sleep` request.
const LONG_SLEEP_ID: u64 = 14;

fn read_trace(shell: &Shell) -> Vec<Value> {
    let trace = shell.read("store/latest/trace.jsonl");
    trace.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns the messages that the timer service sent to `node`, in order.
fn timer_messages<'t>(trace: &'t [Value], node: &'t str) -> impl Iterator<Item = &'t Value> {
    trace.iter().filter(move |it| it["k"] == "send" && it["a"] == "timer" && it["to"] == node)
}

fn time_ms(line: &Value) -> u64 {
    line["t"].as_u64().unwrap() / 1_000_000
}

#[test]
fn program_can_sleep_using_only_the_timer_service() {
    let node = python_bin_flag(NODE);
    let shell = Shell::new();
    // Timer messages have no latency and are excluded from the message counts.
    let load = "-w echo --node-count 1 --rate 20 --time-limit 1 --recovery 0 --latency 300";
    run(&shell, &format!("test {load} {node}"));
    let results = latest_results(&shell);
    assert_eq!(results["net"]["servers"]["send-count"], 0, "{results}");
    assert_eq!(results["stats"]["fail-count"], 0, "{results}");

    let trace = read_trace(&shell);
    let answers: BTreeMap<u64, Vec<Value>> =
        timer_messages(&trace, "n0").fold(BTreeMap::new(), |mut all, line| {
            let body = &line["body"];
            let id = body["in_reply_to"].as_u64().unwrap_or(u64::MAX);
            all.entry(id).or_default().push(body.clone());
            all
        });
    let answer = |id: u64| match &answers[&id][..] {
        [answer] => answer,
        others => panic!("{id} has {} answers", others.len()),
    };
    assert_eq!(answer(0), &json!({"type": "hello_ok", "in_reply_to": 0, "v": 1, "clock": "wall"}));
    assert!(answer(1)["wall_ms"].as_u64() > Some(1_700_000_000_000), "{}", answer(1));
    assert!(answer(2)["value"].as_u64() < Some(1 << 53), "{}", answer(2));
    assert_eq!(answer(3)["hex"].as_str().map(str::len), Some(8));
    assert_eq!(answer(4)["seed"], answer(5)["seed"], "one seed a life");
    assert!(answer(4)["seed"].as_str().unwrap().parse::<u64>().is_ok());
    assert!(!answers.contains_key(&6), "a cancelled timer is never heard of");
    assert_eq!((&answer(7)["cancelled"], &answer(8)["cancelled"]), (&json!(true), &json!(false)));
    assert!(answer(10)["now"].as_u64() < answer(9)["now"].as_u64(), "the shorter one first");
    for (id, code) in [(11, 12), (12, 12), (13, 10), (u64::MAX, 12)] {
        assert_eq!((&answer(id)["type"], &answer(id)["code"]), (&json!("error"), &json!(code)));
    }
}

/// `n0` is killed and `n1` is paused while each is in a 1.5 s sleep.
#[test]
#[ignore = "slow: several seconds"]
fn kill_cancels_timers_and_pause_delays_them() {
    let node = python_bin_flag(NODE);
    let shell = Shell::new();
    run(&shell, &format!("test -w echo --node-count 2 --rate 5 --time-limit 0.1 {node}"));
    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    plan["phases"] = json!({ "main_ms": 2_800, "recovery_ms": 0 });
    let fault = |id: u64, what: &str, node: &str, more: Value| {
        let mut event = json!({ "id": id, "do": what, "kind": "one", "nodes": [node] });
        event.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        event
    };
    plan["events"] = json!([
        fault(1, "kill", "n0", json!({ "at_us": 1_000, "for_us": 300_000, "power": false })),
        fault(2, "pause", "n1", json!({ "at_us": 1_000, "for_us": 2_700_000 })),
    ]);
    fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
    run(&shell, "replay plan.json");

    let trace = read_trace(&shell);
    let turn = |node: &str, what: &str| {
        let mut turns = trace.iter().filter(|it| it["a"] == node && it["do"] == what);
        time_ms(turns.next_back().unwrap_or_else(|| panic!("{node} has no {what}")))
    };
    let is_long = |line: &&Value| line["re"] == LONG_SLEEP_ID;
    let restart = turn("n0", "start");
    let answers: Vec<u64> = timer_messages(&trace, "n0").filter(is_long).map(time_ms).collect();
    assert!(answers.iter().all(|at| restart + 1_500 <= *at), "{restart}: {answers:?}");

    let pause = turn("n1", "pause")..turn("n1", "resume");
    let mut heard = trace.iter().filter(|it| it["k"] == "recv" && it["a"] == "n1").map(time_ms);
    assert!(
        timer_messages(&trace, "n1").filter(is_long).map(time_ms).any(|at| pause.contains(&at))
    );
    assert!(!heard.any(|at| pause.start < at && at < pause.end), "{pause:?}");
}

/// The clock of `n0` runs 50% fast.
#[test]
fn clock_skew_applies_to_the_timer_service() {
    let node = python_bin_flag(NODE);
    let shell = Shell::new();
    run(&shell, &format!("test -w echo --node-count 2 --rate 20 --time-limit 0.1 {node}"));
    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    let [fast, right] = with_enough_time("four requests per node", |factor| {
        plan["phases"] = json!({ "main_ms": 1_000 * factor, "recovery_ms": 0 });
        plan["ops"]["to"] = json!(20 * factor);
        plan["events"] = json!([{
            "id": 1, "do": "clock-skew", "at_us": 0, "for_us": 1_000_000 * factor,
            "kind": "jump-and-drift", "nodes": ["n0"], "offset_us": 3_600_000_000_u64,
            "rate_ppm": 500_000,
        }]);
        fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
        run(&shell, "replay plan.json").assert_stdout_contains("clock-skew 1");
        let trace = read_trace(&shell);
        let slept = |node: &'static str| {
            // On a busy machine, the last request may be handled after the skew has ended.
            let skewed = trace.iter().take_while(|it| it["k"] != "fault" || it["do"] != "end");
            let asked = skewed.filter(move |it| {
                it["k"] == "send" && it["a"] == node && it["body"]["msg_id"].as_u64() >= Some(100)
            });
            asked.map(|it| it["body"]["ms"].as_u64().unwrap()).collect::<Vec<_>>()
        };
        Some(["n0", "n1"].map(slept)).filter(|both| both.iter().all(|it| it.len() > 3))
    });
    assert!(fast.iter().all(|ms| *ms == 67), "{fast:?}");
    assert!(right.iter().all(|ms| *ms == 100), "{right:?}");
}

/// Returns the path of the `patience` program in a language, after building it if necessary.
fn timer_program(shell: &Shell, language: &Language) -> String {
    let nodes = repo_path("tests/nodes").canonicalize().unwrap();
    let nodes = nodes.display();
    if let Some((_, extension)) = language.program.split_once('.') {
        return format!("{nodes}/patience.{extension}");
    }
    shell.run("new go echo --dir go").assert_code(0);
    let build = format!("cp {nodes}/patience.go main.go && {}", language.build);
    assert!(run_shell_command(&build, &shell.path("go")), "{build}");
    "go/node".to_owned()
}

/// The node libraries for other languages use the timer service when it is advertised.
fn every_library_uses_the_timer_service(language: &Language) {
    let shell = &Shell::new();
    let program = &timer_program(shell, language);
    let load = "-w echo --node-count 1 --rate 20 --time-limit 1 --recovery 0";
    run(shell, &format!("test {load} --bin {program}")).assert_code(0).assert_last_line(HELD);
    let slept = read_trace(shell).iter().filter(|it| it["name"] == "sleep_ok").count();
    assert!(slept >= 10, "{program} slept {slept} times");
}
test_each_language!(every_library_uses_the_timer_service);

/// The program ticks every 50 ms, starting at time 0, and is woken 20 ms late.
fn a_late_tick_does_not_delay_the_next_one(language: &Language) {
    let shell = &Shell::new();
    let program = &timer_program(shell, language);
    let mut command = Command::new(shell.path(program));
    command.env("SQUALL_TIMER", "1").stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut tell = |src: &str, now: u64, body: Value| {
        let line = json!({ "src": src, "dest": "n1", "now": now, "body": body });
        writeln!(input, "{line}").unwrap();
    };
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let said = lines.map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    let mut sleeps = said.map(|it| it["body"].clone()).filter(|it| it["type"] == "sleep");
    tell("c1", 0, json!({ "type": "init", "node_id": "n1", "node_ids": ["n1"], "msg_id": 1 }));
    let first = sleeps.next().unwrap();
    tell("timer", 70, json!({ "type": "sleep_ok", "in_reply_to": first["msg_id"] }));
    let ms = sleeps.next().unwrap()["ms"].as_u64().unwrap();
    drop(input);
    child.wait().unwrap();
    assert!((30..=31).contains(&ms), "{program} sleeps for {ms} ms");
}
test_each_language!(a_late_tick_does_not_delay_the_next_one);

#[test]
fn built_in_node_uses_the_timer_service_as_a_process() {
    let shell = Shell::new();
    let load = "-w broadcast --node-count 3 --rate 20 --time-limit 1 --recovery 1";
    let ended = run(&shell, &format!("test {load} --bin {SQUALL} -- node broadcast"));
    ended.assert_code(0).assert_last_line(HELD);
    assert!(read_trace(&shell).iter().any(|it| it["name"] == "sleep_ok"));
}

//! The diagrams and reports that are generated for a saved run.

use std::fs;

use squall_check::isolation::{self, Options};
use squall_check::{Verdict, linear};
use squall_history::{formats::edn, jsonl};
use squall_workbench::{CheckedRun, SavedRunDir, Settings, Store, check_run, run};

use crate::fixture::{generate_plan, settings, with_faults};
use crate::store::fresh_dir;

/// Returns a saved run whose diagrams have not been drawn yet.
fn save_run(name: &str, node: &str) -> (SavedRunDir, CheckedRun) {
    save_run_without_rules(name, node, &[])
}

/// Like `kept`, but disables the given rules of the node.
fn save_run_without_rules(name: &str, node: &str, rule: &[&str]) -> (SavedRunDir, CheckedRun) {
    let args = rule.iter().flat_map(|rule| ["--without", rule]).map(String::from).collect();
    let settings = Settings { args, ..settings(node) };
    let plan = generate_plan(&with_faults(&["partition"], settings), 2);
    let kept = Store::new(fresh_dir(name)).create_run(&plan.workload, "one").unwrap();
    let checked = check_run(&plan, run(&plan, Some(kept.create_trace().unwrap())).unwrap());
    kept.finish(&checked).unwrap();
    (kept, checked)
}

#[test]
fn failed_diagram_does_not_affect_the_others() {
    let (kept, checked) = save_run("pictures-missing", "broadcast");
    fs::create_dir(kept.path.join("rate.svg")).unwrap();
    let missing = kept.write_diagrams(&checked).unwrap_err().to_string();
    assert!(missing.starts_with("cannot draw rate.svg: "), "{missing}");
    assert!(kept.path.join("messages.svg").is_file());
    // Without a trace nothing can be drawn, which is reported in a single error.
    fs::remove_file(kept.path.join("trace.jsonl")).unwrap();
    let missing = kept.write_diagrams(&checked).unwrap_err().to_string();
    assert!(missing.starts_with("cannot draw timeline.html, latency-raw.svg, "), "{missing}");
}

#[test]
fn each_key_of_a_register_has_its_own_history_and_timeline() {
    let (kept, checked) = save_run("pictures-keys", "lin-kv");
    kept.write_diagrams(&checked).unwrap();
    let dir = kept.path.join("independent/0");
    let part = edn::read(&fs::read(dir.join("history.edn")).unwrap()).unwrap().history;
    let of_key = |event: &&squall_history::Event| {
        event.process.is_client() && event.value.as_pair().unwrap().0.as_int() == Some(0)
    };
    let count = checked.history.events.iter().filter(of_key).count();
    assert!(count > 20, "{count} events are too few to tell");
    assert_eq!(part.events.iter().filter(|event| event.process.is_client()).count(), count);
    // The file holds the history of a single register, without keys.
    assert_eq!(linear::check(&part, &linear::Options::register()).verdict, Verdict::Held);
    assert!(fs::read_to_string(dir.join("results.edn")).unwrap().contains(":valid? true"));
    assert!(fs::read_to_string(dir.join("timeline.html")).unwrap().contains("partition"));
}

#[test]
fn register_anomalies_are_drawn() {
    let (kept, checked) = save_run_without_rules("pictures-linear", "lin-kv", &["compare"]);
    kept.write_diagrams(&checked).unwrap();
    let keys = fs::read_dir(kept.path.join("independent")).unwrap();
    let files = keys.map(|key| key.unwrap().path().join("linear.svg"));
    let texts: Vec<_> = files.filter_map(|file| fs::read_to_string(file).ok()).collect();
    assert!(
        !texts.is_empty() && texts.iter().all(|text| text.contains("future-read")),
        "{texts:?}"
    );
}

#[test]
fn logs_are_drawn_as_their_consumers_saw_them() {
    let (kept, checked) = save_run_without_rules("pictures-logs", "kafka", &["owner"]);
    kept.write_diagrams(&checked).unwrap();
    let lags = ["thread", "key", "thread-key"].map(|by| format!("realtime-lag-{by}.png"));
    for file in lags.iter().map(String::as_str).chain(["unseen.png"]) {
        assert!(fs::read(kept.path.join(file)).unwrap().starts_with(b"\x89PNG"), "{file}");
    }
    let counts = fs::read_to_string(kept.path.join("consume-counts.edn")).unwrap();
    assert!(counts.starts_with("{:distribution {1 "), "{counts}");
    // Each key with an anomaly gets a diagram.
    let count = fs::read_dir(kept.path.join("orders")).unwrap().count();
    assert!(count > 0, "no log is drawn");
}

/// The second transaction observes the first, but the third, which starts later, does not.
const STALE_READ: &str = r#"{"type":"invoke","process":0,"f":"txn","value":[["append","x",1]]}
{"type":"ok","process":0,"f":"txn","value":[["append","x",1]]}
{"type":"invoke","process":1,"f":"txn","value":[["r","x",null]]}
{"type":"ok","process":1,"f":"txn","value":[["r","x",[1]]]}
{"type":"invoke","process":2,"f":"txn","value":[["r","x",null]]}
{"type":"ok","process":2,"f":"txn","value":[["r","x",[]]]}"#;

#[test]
fn cycle_is_explained_in_elle_format() {
    let (kept, mut checked) = save_run("pictures-elle", "echo");
    let history = jsonl::read(STALE_READ.as_bytes()).unwrap().history;
    checked.promises[0].1 = isolation::list_append(&history, &Options::strict_serializable());
    kept.write_diagrams(&checked).unwrap();
    let file = kept.path.join("elle/G-single-item-realtime.txt");
    let expected = r#"Let:
  T1 = {:index 1, :time 0, :type :ok, :process 0, :f :txn, :value [["append" "x" 1]]}
  T2 = {:index 5, :time 0, :type :ok, :process 2, :f :txn, :value [["r" "x" []]]}

Then:
  - T1 < T2, because T1 finished before T2 began.
  - However, T2 < T1, because T2 read key "x" without T1's 1: a contradiction!
"#;
    assert_eq!(fs::read_to_string(file).unwrap(), expected);
    let picture = kept.path.join("elle/G-single-item-realtime/0.svg");
    assert!(fs::read_to_string(picture).unwrap().contains("T1 before T2"));
}

/// Two transactions that read the same list in different orders.
const INCOMPATIBLE_ORDER: &str = r#"
{"type":"invoke","process":0,"f":"txn","value":[["append","x",1],["append","x",2]]}
{"type":"ok","process":0,"f":"txn","value":[["append","x",1],["append","x",2]]}
{"type":"invoke","process":1,"f":"txn","value":[["r","x",null]]}
{"type":"ok","process":1,"f":"txn","value":[["r","x",[1,2]]]}
{"type":"invoke","process":2,"f":"txn","value":[["r","x",null]]}
{"type":"ok","process":2,"f":"txn","value":[["r","x",[2,1]]]}"#;

#[test]
fn incompatible_orders_are_drawn() {
    let (kept, mut checked) = save_run("pictures-orders", "echo");
    let history = jsonl::read(INCOMPATIBLE_ORDER.trim().as_bytes()).unwrap().history;
    checked.promises[0].1 = isolation::list_append(&history, &Options::strict_serializable());
    kept.write_diagrams(&checked).unwrap();
    let picture = fs::read_to_string(kept.path.join("elle/incompatible-order/x.svg")).unwrap();
    assert!(picture.contains("elements read, by position") && picture.contains("process 2"));
}

#[test]
fn raft_messages_are_drawn_with_name_and_term() {
    let (kept, checked) = save_run("pictures-raft", "raft");
    kept.write_diagrams(&checked).unwrap();
    let [trace, picture] = ["trace.jsonl", "messages.svg"]
        .map(|file| fs::read_to_string(kept.path.join(file)).unwrap());
    assert!(trace.contains(r#""text":"append, term 1, 1 entry"#), "a text beside the bytes");
    assert!(picture.contains("append, term 1, 1 entry") && !picture.contains("b64"));
    // Traces from older versions have no `text` fields, so the name and size are shown instead.
    let texts = trace.lines().map(|line| match line.split_once(",\"text\":\"") {
        Some((before, rest)) if line.contains("\"b64\"") => {
            format!("{before}{}\n", rest.split_once('"').unwrap().1)
        }
        _ => format!("{line}\n"),
    });
    fs::write(kept.path.join("trace.jsonl"), texts.collect::<String>()).unwrap();
    kept.write_diagrams(&checked).unwrap();
    let picture = fs::read_to_string(kept.path.join("messages.svg")).unwrap();
    assert!(picture.contains("append, ") && picture.contains(" bytes"), "its size is shown");
    assert!(!picture.contains("b64") && !picture.contains("term 1, 1 entry"));
}

//! `squall check`: checking histories from any tool on the command line.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use serde_json::json;
use squall_harness::sample_or_all;

use crate::shell::{CommandOutput, Shell};

const VALID_HISTORY: &str = r#"{"type":"invoke","process":0,"f":"write","value":3}
{"type":"ok","process":0,"f":"write","value":3}
{"type":"invoke","process":1,"f":"read"}
{"type":"ok","process":1,"f":"read","value":3}
"#;

/// Returns a shell whose directory contains sample histories.
fn shell_with_histories() -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("good.jsonl"), VALID_HISTORY).unwrap();
    // The read returns a different value from the one that was written.
    let bad = VALID_HISTORY.replacen("\"value\":3", "\"value\":4", 2);
    fs::write(shell.path("bad.jsonl"), bad).unwrap();
    fs::write(shell.path("empty.edn"), "\n").unwrap();
    fs::write(shell.path("page.html"), "<html>").unwrap();
    fs::write(shell.path("cut.jsonl"), "{\"type\":\"invoke\",\"process\":0\n{}\n").unwrap();
    fs::write(shell.path("dance.jsonl"), VALID_HISTORY.replace("read", "dance")).unwrap();
    let reads: String = VALID_HISTORY.split_inclusive('\n').skip(2).collect();
    fs::write(shell.path("reads.jsonl"), reads).unwrap();
    fs::write(shell.path("nothing.json"), "[]").unwrap();
    fs::write(shell.path("packed.gz"), [0x1f, 0x8b, 8, 0]).unwrap();
    shell
}

#[test]
fn file_is_detected_checked_and_explained() {
    let shell = shell_with_histories();
    let ended = shell.run("check good.jsonl");
    ended
        .assert_code(0)
        .assert_stdout_contains("✓ held  good.jsonl  each key is a linearizable register");
    ended.assert_stdout_contains(
        "squall's own history format (JSON lines), checked as register: 2 operations from 2",
    );
    let ended = shell.run("check bad.jsonl");
    ended.assert_code(1).assert_stdout_contains("✗ broken  bad.jsonl");
    ended.assert_stdout_contains("thin-air-read: client 1 read 3, but no client wrote it");
    // The worst verdict determines the exit code, and files are reported in argument order.
    let ended = shell.run("check bad.jsonl good.jsonl --jobs 2");
    ended.assert_code(1);
    assert!(ended.stdout.find("bad.jsonl") < ended.stdout.find("good.jsonl"), "{ended:#?}");
}

#[test]
fn reuse_processes_lets_a_process_continue_after_info() {
    let shell = shell_with_histories();
    let unclear =
        VALID_HISTORY.replacen("\"ok\"", "\"info\"", 1).replace("\"process\":1", "\"process\":0");
    fs::write(shell.path("reused.jsonl"), unclear).unwrap();
    shell.run("check reused.jsonl").assert_code(2).assert_stdout_contains("E07");
    let again = "squall check reused.jsonl --reuse-processes";
    shell.run("check reused.jsonl").assert_stdout_contains(again);
    shell
        .run("check reused.jsonl --reuse-processes")
        .assert_code(0)
        .assert_stdout_contains("from 2 clients");
    let wrong = fs::read_to_string(shell.path("reused.jsonl")).unwrap();
    let wrong = wrong.replace("\"f\":\"read\",\"value\":3", "\"f\":\"read\",\"value\":7");
    fs::write(shell.path("wrong.jsonl"), wrong).unwrap();
    let ended = shell.run("check wrong.jsonl --reuse-processes");
    ended.assert_code(1).assert_stdout_contains("client \"0/2\" read 7");
}

/// A core is checked as the whole was, though nothing of it says so any more.
#[test]
fn core_keeps_the_settings_of_its_history() {
    let shell = Shell::new();
    let line = |process: u8, what: &str| format!("INFO  jepsen.util - {process}\t{what}\n");
    let log = line(1, ":invoke :write 1") + &line(1, ":ok :write 1");
    let nothing = log.clone() + &line(2, ":invoke :read nil") + &line(2, ":ok :read nil");
    let refused = log + &line(2, ":invoke :cas [1 2]") + &line(2, ":fail :cas [1 2]");
    for (text, says) in [(nothing, "client 2 read nil, but"), (refused, "failure of cas [1 2]")] {
        fs::write(shell.path("etcd.log"), text).unwrap();
        shell.run("check etcd.log --core core.jsonl").assert_code(1).assert_stdout_contains(says);
        shell.run("check core.jsonl").assert_code(1).assert_stdout_contains(says);
        // Explicit flags override those settings.
        shell.run("check core.jsonl --nil-read any --failed-cas drop").assert_code(2);
    }
    // Reading a register's initial value is not a thin-air read.
    let txn = |process: u8, asked: &str, done: &str| {
        let event =
            |kind, value| format!("{{:process {process} :type {kind} :f :txn :value {value}}}\n");
        event(":invoke", asked) + &event(":ok", done)
    };
    let text = txn(0, "[[:w :x 1]]", "[[:w :x 1]]") + &txn(1, "[[:r :x nil]]", "[[:r :x 0]]");
    fs::write(shell.path("txn.edn"), text).unwrap();
    let says = "G-single-item-realtime";
    shell
        .run("check txn.edn --initial x=0 --core core.jsonl")
        .assert_code(1)
        .assert_stdout_contains(says);
    shell.run("check core.jsonl").assert_code(1).assert_stdout_contains(says);
    fs::write(shell.path("session.txt"), "w(1,1,0,1)\nw(1,2,0,2)\nr(1,1,0,3)\n").unwrap();
    shell.run("check session.txt").assert_code(1).assert_stdout_contains("cyclic-versions");
    let ended = shell.run("check session.txt --assume-sequential-keys --core core.jsonl");
    ended.assert_code(1).assert_stdout_contains("strong-session-serializable");
    shell
        .run("check core.jsonl")
        .assert_code(1)
        .assert_stdout_contains("strong-session-serializable");
}

#[test]
fn a_core_does_not_overwrite_its_history() {
    let shell = shell_with_histories();
    let before = shell.read("bad.jsonl");
    let ended = shell.run("check bad.jsonl --core ./bad.jsonl");
    assert!(ended.assert_code(64).stderr.contains("overwrite"), "{ended:#?}");
    assert_eq!(shell.read("bad.jsonl"), before);
}

/// A program that does not follow Jepsen's `[key value]` convention puts the key in a separate
/// field.
#[test]
fn key_can_be_a_separate_field() {
    let shell = Shell::new();
    let lines = |client: u8, f: &str, key: &str, value: u8| {
        let event = |kind: &str, value: Option<u8>| {
            let event =
                json!({ "type": kind, "process": client, "f": f, "key": key, "value": value });
            format!("{event}\n")
        };
        event("invoke", (f != "read").then_some(value)) + &event("ok", Some(value))
    };
    let written = lines(0, "write", "x", 1) + &lines(0, "write", "y", 2);
    fs::write(shell.path("right.jsonl"), written.clone() + &lines(1, "read", "x", 1)).unwrap();
    fs::write(shell.path("wrong.jsonl"), written + &lines(1, "read", "x", 2)).unwrap();
    shell.run("check right.jsonl").assert_code(0).assert_stdout_contains("each key separately");
    shell.run("check wrong.jsonl").assert_code(1).assert_stdout_contains("thin-air-read");
}

#[test]
fn suggested_commands_keep_the_original_flags() {
    let shell = shell_with_histories();
    let flags = "--model register --nil-read initial";
    let ended = shell.run(&format!("check bad.jsonl {flags}"));
    ended.assert_stdout_contains(&format!("squall check bad.jsonl {flags} --core core.jsonl"));
    let nil = VALID_HISTORY.replace("\"read\",\"value\":3", "\"read\"");
    fs::write(shell.path("nil.jsonl"), nil).unwrap();
    let ended = shell.run("check nil.jsonl");
    ended.assert_code(2).assert_stdout_contains("squall check nil.jsonl --nil-read initial");
    shell.run("check nil.jsonl --nil-read initial").assert_code(1);
    // The suggested flag replaces the one that the user passed. There is no hint about nil reads if
    // the history has no reads.
    let ended = shell.run("check nil.jsonl --nil-read any --model register");
    ended.assert_stdout_contains(
        "squall check nil.jsonl --model register --nil-read initial  if a nil read",
    );
    let writes: String = VALID_HISTORY.split_inclusive('\n').take(2).collect();
    fs::write(shell.path("writes.jsonl"), writes).unwrap();
    for flags in ["", " --nil-read initial"] {
        let ended = shell.run(&format!("check writes.jsonl{flags}"));
        ended.assert_code(2).assert_stdout_contains("1 operation from 1 client ");
        assert!(!ended.stdout.contains("squall check"), "{ended:#?}");
        assert!(!ended.stdout.contains("nil"), "{ended:#?}");
    }
    // The suggested command does not overwrite a file that is already a core.
    shell.run("check bad.jsonl --core core.jsonl").assert_code(1);
    shell
        .run("check core.jsonl")
        .assert_stdout_contains("squall check core.jsonl --core smaller.jsonl");
    let ended = shell.run("check good.jsonl --steps 1");
    ended.assert_code(0);
}

#[test]
fn inapplicable_flags_are_rejected() {
    let shell = shell_with_histories();
    let ended = shell.run("check good.jsonl --thin-air initial");
    assert!(ended.assert_code(64).stderr.contains("apply only to rw-register"), "{ended:#?}");
    let lock = VALID_HISTORY.replace("write", "acquire").replace("read", "acquire");
    fs::write(shell.path("lock.jsonl"), lock).unwrap();
    let ended = shell.run("check lock.jsonl --reuse-processes");
    assert!(ended.assert_code(64).stderr.contains("depends on client identities"), "{ended:#?}");
    let ended = shell.run("check lock.jsonl --initial 1");
    assert!(
        ended.assert_code(64).stderr.contains("--initial applies only to register"),
        "{ended:#?}"
    );
    let ended = shell.run("check --help");
    ended.assert_code(0).assert_stdout_contains("read -> VALUE, write VALUE, cas [EXPECTED NEW]");
}

#[test]
fn json_output_has_one_line_per_file_and_a_verdict() {
    let shell = shell_with_histories();
    let ended = shell.run("check good.jsonl bad.jsonl --json");
    ended.assert_code(1);
    let lines = ended.json_lines();
    assert_eq!(lines.len(), 3);
    assert_eq!((&lines[0]["file"], &lines[0]["verdict"]), (&"good.jsonl".into(), &"held".into()));
    assert_eq!(lines[0]["history"]["ops"], 2);
    assert!(lines[0]["stats"]["peak_bytes"].as_u64().is_some_and(|bytes| bytes > 1 << 20));
    assert_eq!(lines[1]["anomalies"][0]["class"], "thin-air-read");
    assert_eq!(ended.verdict()["verdict"], "broken");
    // An unreadable file gets an error in its own line, and does not mask a violation in another
    // file.
    let ended = shell.run("check cut.jsonl bad.jsonl --json");
    ended.assert_code(1);
    assert!(ended.json_lines()[0]["error"].as_str().unwrap().contains("E01"));
    assert_eq!(ended.json_lines()[1]["verdict"], "broken");
    assert_eq!(ended.verdict()["verdict"], "broken");
    let ended = shell.run("check cut.jsonl good.jsonl --json");
    ended.assert_code(65);
    assert_eq!(ended.verdict()["verdict"], "unknown");
}

#[test]
fn log_and_lock_histories_are_detected() {
    let shell = Shell::new();
    let line = |kind: &str, process: u8, f: &str, value: &str| {
        format!("{{:type :{kind}, :process {process}, :f :{f}, :value {value}}}\n")
    };
    let op = |process, f, asked: &str, answered: &str| {
        line("invoke", process, f, asked) + &line("ok", process, f, answered)
    };
    let log = op(0, "send", "[[:send :x 1]]", "[[:send :x [0 1]]]")
        + &op(0, "send", "[[:send :x 2]]", "[[:send :x [4 2]]]")
        + &op(1, "poll", "[[:poll]]", "[[:poll {:x [[4 2]]}]]");
    fs::write(shell.path("log.edn"), log).unwrap();
    let ended = shell.run("check log.edn");
    ended.assert_code(1).assert_stdout_contains("checked as kafka");
    ended.assert_stdout_contains(
        "lost-write: client 0 sent 1 to key :x, offset 0, but no client polled it",
    );
    let lock = op(0, "acquire", "nil", "1") + &op(1, "acquire", "nil", "2");
    fs::write(shell.path("lock.edn"), lock).unwrap();
    let ended = shell.run("check lock.edn");
    ended.assert_code(1).assert_stdout_contains("checked as fenced");
    ended.assert_stdout_contains(
        "mutual-exclusion: client 1 acquired the lock while client 0 held it",
    );
}

#[test]
fn history_can_be_read_from_stdin() {
    let shell = shell_with_histories();
    let check = |line: &str| {
        let mut command = shell.command(line);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        // The write may fail, because a command that exits early never reads its input.
        drop(child.stdin.take().unwrap().write_all(VALID_HISTORY.as_bytes()));
        CommandOutput::from_output(line, child.wait_with_output().unwrap())
    };
    check("check -").assert_code(0).assert_stdout_contains("✓ held  standard input");
    check("check - -").assert_code(64);
}

#[test]
fn uncheckable_input_is_reported_with_its_location() {
    let shell = shell_with_histories();
    for (line, code, words) in [
        ("check none.edn", 66, &["none.edn"][..]),
        ("check .", 66, &["."]),
        ("check empty.edn", 65, &["empty.edn is empty", "jsonl"]),
        ("check page.html", 65, &["page.html is not a history", "etcd-log"]),
        ("check cut.jsonl", 65, &["cut.jsonl", "JSON lines", "E01 at line 1", "column"]),
        ("check dance.jsonl", 65, &["no model supports the function dance", "squall check --help"]),
        ("check good.jsonl --format edn", 65, &["good.jsonl, read as an EDN history", "line 1"]),
        (
            "check good.jsonl --format edn",
            65,
            &["it looks like squall's own history format (JSON lines), so try --format jsonl"],
        ),
        (
            "check reads.jsonl",
            65,
            &[
                "several models support the functions read",
                "--model: register, store, store-fresh,",
            ],
        ),
        ("check nothing.json", 65, &["nothing.json has no client operations"]),
        (
            "check packed.gz",
            65,
            &["packed.gz is compressed", "gzip -dc packed.gz | squall check -"],
        ),
        ("chekc good.jsonl", 64, &["did you mean check?"]),
        ("check good.jsonl --jobs 99999999999999999999", 64, &["from 1 to 18446744073709551615"]),
        ("check good.jsonl --steps -1", 64, &["--steps must be a number from 1, got \"-1\""]),
        ("check good.jsonl --model regster", 64, &["regster", "register"]),
        ("check good.jsonl --format json-lines", 64, &["json-lines", "jsonl"]),
        ("check good.jsonl --nil-read maybe", 64, &["--nil-read", "any or initial"]),
        ("check good.jsonl --failed-cas maybe", 64, &["--failed-cas", "drop or observe"]),
        ("check good.jsonl --jobs 0", 64, &["--jobs"]),
        ("check", 64, &["FILE"]),
    ] {
        let ended = shell.run(line);
        ended.assert_code(code);
        assert!(ended.stdout.is_empty(), "{ended:#?}");
        for word in words {
            assert!(ended.stderr.contains(word), "{word:?} is missing: {ended:#?}");
        }
    }
}

#[test]
fn single_unreadable_file_gets_a_json_line() {
    let ended = shell_with_histories().run("check none.edn --json");
    ended.assert_code(66);
    assert_eq!(ended.json_lines()[0]["file"], "none.edn");
    assert_eq!(ended.json_lines()[1]["exit"], 66);
}

/// Session 1 sees only one of a transaction's two writes. This format has no real-time order.
const FRACTURED_READ: &str = "w(1,7,0,0)\nw(2,7,0,0)\nr(1,7,1,3)\nr(2,0,1,3)\n";

#[test]
fn transactions_are_checked_against_the_requested_models() {
    let shell = shell_with_histories();
    fs::write(shell.path("good.plume"), "w(1,7,0,0)\nr(1,7,1,3)\n").unwrap();
    fs::write(shell.path("fractured.plume"), FRACTURED_READ).unwrap();
    fs::write(shell.path("aborted.plume"), "w(1,7,0,-1)\nr(1,7,1,1)\n").unwrap();
    fs::write(shell.path("retried.plume"), "w(1,7,0,-1)\nr(1,0,0,1)\nw(1,8,0,1)\nr(1,8,1,2)\n")
        .unwrap();
    fs::write(shell.path("order.json"), "[[1, [7, null]]]").unwrap();
    let ends: String =
        VALID_HISTORY.split_inclusive('\n').filter(|line| line.contains("\"ok\"")).collect();
    fs::write(shell.path("ends.jsonl"), ends).unwrap();
    let ended = shell.run("check good.plume --model register");
    ended.assert_code(65);
    assert!(
        ended.stderr.contains("uses the functions txn, but the register model supports: read"),
        "{ended:#?}"
    );
    let held = "transactions on registers satisfy their consistency model: ";
    for (line, code, words) in [
        // Without real-time order, the strongest checkable model is a session guarantee.
        ("good.plume", 0, &[held, "strong-session-serializable", "checked as rw-register"][..]),
        (
            "good.plume --consistency-models strict-serializable",
            2,
            &["? not exercised", "strict-serializable requires real-time order", "strong-session"],
        ),
        ("aborted.plume", 1, &["G1a: T2 read 7 from key 1, which T1 wrote, but T1 failed"]),
        ("retried.plume", 0, &[held]),
        (
            "ends.jsonl --model register",
            2,
            &["linearizability depends on real-time order", "list-append"],
        ),
        (
            "fractured.plume --consistency PL-3,read-committed",
            1,
            &[
                "serializable, read-committed",
                "G-single-item: T2 did not see T1's write of 7 to key 2",
                "violates consistent-view, repeatable-read and every stronger model",
                "no violation of parallel-snapshot-isolation",
            ],
        ),
        ("fractured.plume --consistency read-committed", 0, &["held", ": read-committed"]),
        ("fractured.plume --consistency causal", 2, &["the stronger models", "to get a verdict"]),
        ("good.plume --assume-sequential-keys --initial :k=3", 0, &["held"]),
        ("good.plume --version-order order.json", 1, &["cyclic-versions", "given version order"]),
    ] {
        let ended = shell.run(&format!("check {line}"));
        ended.assert_code(code);
        for word in words {
            assert!(ended.stdout.contains(word), "{word:?} is missing: {ended:#?}");
        }
    }
    let ended = shell.run("check fractured.plume --json --consistency serializable");
    assert_eq!(ended.json_lines()[0]["model"], "serializable");
    assert_eq!(ended.json_lines()[0]["ruled_out"].as_array().map(Vec::len), Some(2));
    for (line, words) in [
        ("good.plume --consistency serial", &["consistency model", "serial", "serializable"][..]),
        ("good.jsonl --consistency serializable", &["applies only to transactions", "as register"]),
        ("good.plume --assume-linearizable-keys", &["needs real time", "Plume"]),
        ("good.plume --initial =", &["--initial", "KEY=VALUE"]),
        ("good.plume --thin-air maybe", &["--thin-air", "broken or initial"]),
    ] {
        let ended = shell.run(&format!("check {line}"));
        ended.assert_code(64);
        for word in words {
            assert!(ended.stderr.contains(word), "{word:?} is missing: {ended:#?}");
        }
    }
}

/// The format that elle-cli accepts: no invocations and no function names.
#[test]
fn transactions_without_invocations_are_checked() {
    let shell = shell_with_histories();
    let event = |index: u8, value: &str| {
        format!(r#"{{"index":{index},"type":"ok","process":{index},"value":[{value}]}}"#)
    };
    for (read, code, words) in [
        ("[1]", 0, ["✓ held", "strong-session-serializable"]),
        ("[2]", 1, ["✗ broken", "thin-air-read"]),
    ] {
        let read = format!(r#"["r",1,{read}]"#);
        let text = format!("[{},{}]", event(0, r#"["append",1,1]"#), event(1, &read));
        fs::write(shell.path("elle.json"), text).unwrap();
        let ended = shell.run("check elle.json");
        ended.assert_code(code);
        assert!(words.iter().all(|word| ended.stdout.contains(word)), "{ended:#?}");
    }
}

/// The order of three writes is unknown, and only one of them is read.
#[test]
fn coverage_is_reported() {
    let shell = shell_with_histories();
    let few = "w(1,7,0,0)\nw(1,8,1,1)\nw(1,9,2,2)\nr(1,7,3,3)\nr(2,0,3,3)\n";
    fs::write(shell.path("few.plume"), few).unwrap();
    let line = &shell.run("check few.plume --json").assert_code(0).json_lines()[0];
    assert_eq!(line["coverage"]["writes_placed"], 0.0, "{line}");
    assert_eq!(line["coverage"]["reads_with_writer"], 1.0, "{line}");
    assert_eq!(line["stats"]["edges"]["wr"], 1, "{line}");
    assert!(line["stats"]["ms"].is_u64(), "{line}");
    let note = line["note"].as_str().unwrap();
    assert!(note.starts_with("the order of most writes is unknown"), "{line}");
    // A history without transactions has neither coverage nor a note.
    let line = &shell.run("check good.jsonl --json").json_lines()[0];
    assert!(line["coverage"].is_null() && line["note"].is_null(), "{line}");
}

#[test]
fn history_of_a_saved_run_gets_a_consistent_verdict() {
    let shell = Shell::new();
    let workloads = [
        "broadcast",
        "chat",
        "clocks",
        "echo",
        "election",
        "g-counter",
        "g-set",
        "kafka",
        "lin-kv",
        "lock",
        "placement",
        "pn-counter",
        "presence",
        "queue",
        "store",
        "txn-list-append",
        "txn-rw-register",
        "unique-ids",
    ];
    let help = shell.run("test --help").stdout;
    for workload in workloads.into_iter().step_by(sample_or_all(3, 1)) {
        assert!(help.contains(workload), "{workload} is missing in {help}");
        // The `clocks` node keeps its log in memory, so it cannot survive a kill.
        let kill = if workload == "clocks" { "" } else { ",kill" };
        for faults in ["", &*format!("--nemesis partition{kill}")] {
            let options = format!("--node-count 3 --time-limit 20 --seed 1 {faults}");
            let code = shell.run(&format!("test -w {workload} {options}")).code;
            assert!([Some(0), Some(2)].contains(&code), "{workload} {faults}: {code:?}");
            let events = shell.run("check store/latest/history.edn");
            assert!(
                events.code == Some(0) || events.code == code,
                "{workload} {faults}: {events:#?}"
            );
            // The text format has no timestamps and does not mark the final reads.
            let text = shell.run("check store/latest/history.txt");
            assert!([Some(0), Some(2)].contains(&text.code), "{workload} {faults}: {text:#?}");
        }
    }
}

#[test]
#[cfg_attr(not(feature = "histories"), ignore = "needs $HISTORIES_DIR")]
fn real_histories_get_the_expected_verdicts() {
    let dir = std::env::var_os("HISTORIES_DIR").expect("HISTORIES_DIR is set");
    let dir = fs::canonicalize(dir).expect("HISTORIES_DIR holds the histories");
    let shell = Shell::new();
    let verdicts = fs::read_to_string(dir.join("etcd-register/VERDICTS.tsv")).unwrap();
    let mut expected = Vec::new();
    for line in verdicts.lines() {
        let Some((file, word)) = line.split_once('\t') else { continue };
        let verdict = match word {
            "linearizable" => "held",
            "not-linearizable" => "broken",
            _ => continue,
        };
        expected.push((dir.join("etcd-register").join(file), verdict));
    }
    for (inside, verdict) in [("cas-register/good", "held"), ("cas-register/bad", "broken")] {
        for entry in fs::read_dir(dir.join(inside)).unwrap() {
            expected.push((entry.unwrap().path(), verdict));
        }
    }
    for (file, verdict) in [("c01-ok", "held"), ("c10-ok", "held"), ("c01-bad", "broken")] {
        expected.push((dir.join(format!("kv/{file}.txt")), verdict));
    }
    expected.push((dir.join("kv/c10-bad.txt"), "broken"));
    expected.push((dir.join("elle/paper-example.edn"), "broken"));
    expected.push((dir.join("elle/rw-register.edn"), "broken"));
    assert_eq!(expected.len(), 73);
    let mut command = shell.command("check --json");
    let output = command.args(expected.iter().map(|(file, _)| file)).output().unwrap();
    let ended = CommandOutput::from_output("check --json …", output);
    let lines = ended.json_lines();
    assert_eq!(lines.len(), expected.len() + 1);
    for ((file, verdict), line) in expected.iter().zip(&lines) {
        assert_eq!(line["verdict"], *verdict, "{}: {line}", file.display());
    }
    ended.assert_code(1);
    let paper = &lines[71]["anomalies"][0];
    assert_eq!(paper["class"], "G-single-item");
    assert_eq!(paper["edges"].as_array().map(Vec::len), Some(3));
    let air = &lines[72]["anomalies"][0];
    assert_eq!((&air["class"], &air["count"]), (&"thin-air-read".into(), &1.into()));
    assert_eq!(air["title"], "T1 read 3 from key :x, but no transaction wrote that value");
}

/// Converts `process type function value` lines to JSON events, with a `key` field if one is given.
fn to_json_events(lines: &[&str], key: Option<u8>) -> String {
    let line = |line: &&str| {
        let [process, kind, f, value] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let key = key.map_or(String::new(), |key| format!("\"key\":{key},"));
        let about = format!("\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"");
        format!("{{{about},{key}\"value\":{value}}}\n")
    };
    lines.iter().map(line).collect()
}

/// The checker never guesses when the verdict depends on it. It asks the user, naming the flag that
/// resolves the ambiguity.
#[test]
fn ambiguous_history_asks_for_a_flag() {
    let shell = Shell::new();
    let swapped =
        ["0 invoke write [6,6]", "0 ok write [6,6]", "0 invoke cas [6,[6,7]]", "0 ok cas null"];
    fs::write(shell.path("pairs.jsonl"), to_json_events(&swapped, None)).unwrap();
    let freed = [
        "0 invoke acquire null",
        "0 ok acquire null",
        "1 invoke release null",
        "1 ok release null",
    ];
    fs::write(shell.path("lock.jsonl"), to_json_events(&freed, None)).unwrap();
    let rows = ["0 invoke write 3", "0 ok write 3", "1 invoke read null", "1 ok read [3,3]"];
    fs::write(shell.path("rows.jsonl"), to_json_events(&rows, None)).unwrap();
    for (file, words, answers) in [
        (
            "pairs.jsonl",
            "--independent if they are",
            [("--independent", 0), ("--no-independent", 1)],
        ),
        (
            "lock.jsonl",
            "choose one with --model",
            [("--model mutex", 0), ("--model owner-mutex", 1)],
        ),
        (
            "rows.jsonl",
            "reads return collections",
            [("--model set-full", 1), ("--model register", 1)],
        ),
    ] {
        let ended = shell.run(&format!("check {file}"));
        assert!(ended.assert_code(65).stderr.contains(words), "{ended:#?}");
        for (flag, code) in answers {
            shell.run(&format!("check {file} {flag}")).assert_code(code);
        }
    }
    let other = to_json_events(
        &["0 invoke write 1", "0 ok write 1", "0 invoke write 2", "0 ok write 2"],
        None,
    );
    let read = to_json_events(&["1 invoke read null", "1 ok read 1"], None);
    let names = ["x", "x", "y", "y", "x", "x"];
    let lines = other.lines().chain(read.lines()).zip(names);
    let lines = lines.map(|(line, var)| line.replace("\"f\"", &format!("\"var\":\"{var}\",\"f\"")));
    fs::write(shell.path("vars.jsonl"), lines.collect::<Vec<_>>().join("\n")).unwrap();
    let asked = shell.run("check vars.jsonl");
    assert!(asked.assert_code(65).stderr.contains("rename the field to `key`"), "{asked:#?}");
    shell.run("check vars.jsonl --no-independent").assert_code(1);
    // A `key` field removes the ambiguity, as does the header of a history that squall wrote.
    let field = ["0 invoke write 6", "0 ok write 6", "0 invoke cas [6,7]", "0 ok cas [6,7]"];
    fs::write(shell.path("field.jsonl"), to_json_events(&field, Some(6))).unwrap();
    shell.run("check field.jsonl").assert_code(0).assert_stdout_contains("each key separately");
    let falls = [
        "0 invoke add 2",
        "0 ok add 2",
        "0 invoke read null",
        "0 ok read 2",
        "0 invoke read null",
        "0 ok read 0",
    ];
    let last = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"final\":true}\n\
                {\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"final\":true,\"value\":2}\n";
    let run = |workload: &str| format!("{{\"type\":\"history\",\"workload\":\"{workload}\"}}\n");
    for (workload, code) in [("pn-counter", 0), ("g-counter", 1)] {
        let text = run(workload) + &to_json_events(&falls, None) + last;
        fs::write(shell.path("counter.jsonl"), text).unwrap();
        shell.run("check counter.jsonl").assert_code(code);
    }
}

#[test]
fn registers_can_have_an_initial_value() {
    let shell = Shell::new();
    for (value, shown) in [("0", "--initial 0"), ("\"\"", "--initial '\"\"'")] {
        let flag = &format!("--initial {value}");
        let read = format!("0 ok read {value}");
        let met = format!("1 invoke cas [{value},8]");
        let lines = [
            "0 invoke read null",
            &read,
            &met,
            "1 ok cas null",
            "0 invoke read null",
            "0 ok read 8",
        ];
        for key in [None, Some(8)] {
            fs::write(shell.path("register.jsonl"), to_json_events(&lines, key)).unwrap();
            let ended = shell.run("check register.jsonl");
            ended.assert_code(1).assert_stdout_contains(&format!("if they do, add {shown}"));
            ended.assert_stdout_contains(&format!("squall check register.jsonl {shown}"));
            shell.run(&format!("check register.jsonl {flag}")).assert_code(0);
            shell.run("check register.jsonl --initial 5").assert_code(1);
            let ended = shell.run("check register.jsonl --initial 5 --core core.jsonl");
            ended.assert_code(1);
            shell.run("check core.jsonl").assert_code(1);
        }
        shell.run(&format!("check register.jsonl --initial 8={value}")).assert_code(0);
        shell.run(&format!("check register.jsonl --initial 7={value}")).assert_code(1);
        let txn = format!("0 ok txn [[\"r\",\"x\",{value}]]");
        let lines = ["0 invoke txn [[\"r\",\"x\",null]]", &txn];
        fs::write(shell.path("txn.jsonl"), to_json_events(&lines, None)).unwrap();
        shell.run("check txn.jsonl --model txn-map").assert_code(1).assert_stdout_contains(shown);
        shell.run(&format!("check txn.jsonl --model txn-map {flag}")).assert_code(0);
    }
}

#[test]
fn numbers_compare_by_value_and_type_mismatches_are_noted() {
    let shell = Shell::new();
    let lines = |read: &str| {
        let read = format!("1 ok read {read}");
        let lines = ["0 invoke write 12", "0 ok write 12", "1 invoke read null", &read];
        fs::write(shell.path("number.jsonl"), to_json_events(&lines, None)).unwrap();
        shell.run("check number.jsonl")
    };
    lines("12.0").assert_code(0);
    lines("1.2e1").assert_code(0);
    lines("\"12\"")
        .assert_code(1)
        .assert_stdout_contains("12 was written as a number, but read as a string");
    assert!(!lines("13").assert_code(1).stdout.contains("was written as"));
}

/// This applies even if the write is still pending, so that only a read shows that the value
/// existed.
#[test]
fn nil_read_after_a_value_passes_only_with_a_flag() {
    let shell = Shell::new();
    let lines = [
        "0 invoke write 4",
        "1 invoke read null",
        "1 ok read 4",
        "1 invoke read null",
        "1 ok read null",
        "0 info write 4",
    ];
    fs::write(shell.path("gone.jsonl"), to_json_events(&lines, None)).unwrap();
    assert_asks_about_nil(&shell.run("check gone.jsonl"));
    shell
        .run("check gone.jsonl --nil-read any")
        .assert_code(0)
        .assert_stdout_contains("1 read returned nil although the register had a value");
    shell.run("check gone.jsonl --nil-read initial").assert_code(1);
}

#[track_caller]
fn assert_asks_about_nil(ended: &CommandOutput) {
    let words: Vec<_> = ended.assert_code(65).stderr.split_whitespace().collect();
    let message = words.join(" ");
    for part in ["depends on what a read of nil means", "--nil-read initial", "--nil-read any"] {
        assert!(message.contains(part), "{ended:#?}");
    }
}

#[test]
fn nil_reads_need_a_flag_only_if_they_decide_the_verdict() {
    let shell = Shell::new();
    let check = |operations: &[&[&str]], flags: &str| {
        fs::write(shell.path("nil.jsonl"), to_json_events(&operations.concat(), None)).unwrap();
        shell.run(&format!("check nil.jsonl {flags}"))
    };

    let write = ["0 invoke write 4", "0 ok write 4", "0 invoke read null", "0 ok read 4"];
    let read_nil = ["1 invoke read null", "1 ok read null"];
    let delete = ["0 invoke write null", "0 ok write null"];
    let failed_delete = ["0 invoke write null", "0 fail write null"];
    check(&[&read_nil, &write], "--model register").assert_code(0);
    check(&[&write, &delete, &read_nil], "--model register").assert_code(0);
    assert_asks_about_nil(&check(&[&write, &failed_delete, &read_nil], "--model register"));

    let flags = "--model register --independent";
    let write =
        ["0 invoke write [1,4]", "0 ok write [1,4]", "0 invoke read [1,null]", "0 ok read [1,4]"];
    check(&[&write, &["1 invoke read [2,null]", "1 ok read [2,null]"]], flags).assert_code(0);
    let lost = ["1 invoke read [1,null]", "1 ok read [1,null]"];
    assert_asks_about_nil(&check(&[&write, &lost], flags));

    // A read of several registers overlaps a write, and sees all or half of it.
    let flags = "--model multi-register";
    let begun = [r#"0 invoke write [["x",1],["y",1]]"#, r#"1 invoke read [["x",null],["y",null]]"#];
    let whole = [r#"1 ok read [["x",1],["y",1]]"#, r#"0 ok write [["x",1],["y",1]]"#];
    let torn = [r#"1 ok read [["x",1],["y",null]]"#, whole[1]];
    check(&[&begun, &whole], flags).assert_code(0);
    assert_asks_about_nil(&check(&[&begun, &torn], flags));
}

/// The compare-and-set cannot have taken effect, so it must not hide the register's value.
#[test]
fn a_pending_operation_does_not_make_the_reported_value_nil() {
    let shell = Shell::new();
    let lines = [
        "0 invoke write 5",
        "0 ok write 5",
        "1 invoke cas [6,7]",
        "1 info cas [6,7]",
        "2 invoke read null",
        "2 ok read 7",
    ];
    fs::write(shell.path("pending.jsonl"), to_json_events(&lines, None)).unwrap();

    let ended = shell.run("check pending.jsonl");
    ended.assert_code(1).assert_stdout_contains("client 2 read 7, but the value was 5");
}

//! A crash within a step keeps the messages that have left the process, and no others.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::hunt_findings::finding;
use crate::hunts::assert_no_failed_runs;
use crate::languages::{Language, test_each_language};
use crate::process::run;
use crate::shell::{CommandOutput, Shell};

/// Only the faults that strike within a step, so that each test shows what those can do.
const KILLS: &str = "--nemesis kill-between-writes";
const TEARS: &str = "--nemesis torn-write";

/// A set in one language, whose arguments are the steps of an `add`.
struct Set {
    shell: Shell,
    program: &'static str,
}

impl Set {
    fn new(language: &Language) -> Self {
        let (program, source) = match language.name {
            "python" => ("set.py", include_str!("set.py")),
            "javascript" => ("set.js", include_str!("set.js")),
            _ => ("set.go", include_str!("set.go")),
        };
        let set = Self { shell: Shell::new(), program };
        set.install(program, source);
        set
    }

    fn in_sqlite(language: &Language) -> Self {
        let (program, source) = match language.name {
            "python" => ("set.py", include_str!("sqlite_set.py")),
            _ => ("set.js", include_str!("sqlite_set.js")),
        };
        let set = Self { shell: Shell::new(), program };
        set.install(program, source);
        set
    }

    fn install(&self, name: &str, text: &str) {
        fs::write(self.shell.path(name), text).unwrap();
        fs::set_permissions(self.shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn edit(&self, old: &str, new: &str) {
        let source = self.shell.read(self.program);
        assert!(source.contains(old), "{source}");
        self.install(self.program, &source.replace(old, new));
    }

    fn hunt(&self, flags: &str, runs: u32, steps: &str) -> CommandOutput {
        let program = self.program;
        let flags = format!("--node-count 1 --seed 1 --runs {runs} --jobs 1 --json {flags}");
        run(&self.shell, &format!("hunt g-set --bin ./{program} {flags} -- {steps}"))
    }

    /// Returns the kinds of fault that the loss of an element needs.
    fn assert_loses_data(&self, flags: &str, steps: &str) -> Vec<String> {
        let found = finding(&self.hunt(flags, 60, steps));
        let replay = run(&self.shell, "replay latest");
        replay.assert_code(1).assert_stdout_contains("✓ identical run");
        replay.assert_stdout_contains("no later read contains");
        found["faults"].as_object().unwrap().keys().cloned().collect()
    }

    fn assert_holds(&self, flags: &str, steps: &str) -> Value {
        let ended = self.hunt(flags, 8, steps);
        assert_no_failed_runs(&ended);
        serde_json::from_str(ended.stdout.lines().last().unwrap()).unwrap()
    }
}

fn a_reply_before_its_write_loses_data(language: &Language) {
    let set = Set::new(language);
    assert_eq!(set.assert_loses_data(KILLS, "reply append"), ["kill-between-writes"]);
    let trace = set.shell.read("store/latest/trace.jsonl");
    assert!(trace.contains(r#""sent":"#) && !trace.contains(r#""after":"#), "{trace}");
    assert_eq!(set.assert_loses_data(TEARS, "reply append"), ["torn-write"]);

    set.assert_holds("", "append sync reply");
}
test_each_language!(a_reply_before_its_write_loses_data);

fn a_reply_before_its_sync_loses_data(language: &Language) {
    let set = Set::new(language);
    assert_eq!(set.assert_loses_data("", "append reply sync"), ["kill-between-writes"]);
    assert!(set.shell.read("store/latest/trace.jsonl").contains(r#""power":true"#));
}
test_each_language!(a_reply_before_its_sync_loses_data);

fn a_reply_that_has_not_left_the_process_is_safe(language: &Language) {
    let set = Set::new(language);
    for steps in ["buffer append flush", "begin-line append end-line"] {
        set.assert_holds("--nemesis kill-between-writes,torn-write", steps);
    }
}
test_each_language!(a_reply_that_has_not_left_the_process_is_safe);

fn kill_around_sqlite(language: &Language) {
    let set = Set::in_sqlite(language);
    let flags = format!("{KILLS} --no-shrink --time-limit 2 --rate 10");
    for steps in ["reply insert", "begin insert reply commit", "clear refill reply"] {
        assert_eq!(set.assert_loses_data(&flags, steps), ["kill-between-writes"], "{steps}");
    }

    let verdict = set.assert_holds(&flags, "begin clear refill commit reply");
    assert!(verdict["strategies"]["native-writes"].is_null(), "{verdict}");
}

#[test]
#[ignore = "slow: several hunts"]
fn a_kill_before_an_sqlite_commit_loses_data_in_python() {
    kill_around_sqlite(&crate::languages::PYTHON);
}

#[test]
#[ignore = "needs Node.js"]
fn a_kill_before_an_sqlite_commit_loses_data_in_javascript() {
    kill_around_sqlite(&crate::languages::JAVASCRIPT);
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: three hunts with runs on the layer"]
fn a_default_hunt_cuts_the_power_of_sqlite_unless_it_never_syncs() {
    let set = Set::in_sqlite(&crate::languages::PYTHON);
    let source = set.shell.read("set.py");
    let hunt = |synchronous: &str| {
        set.install("set.py", &source.replace("EXTRA", synchronous));
        set.hunt("--no-shrink --time-limit 2 --rate 10", 34, "insert reply")
    };

    // `FULL` does not sync the removal of the journal, which then undoes the latest commit.
    finding(&hunt("FULL"));
    assert!(set.shell.read("store/latest/trace.jsonl").contains(r#""power":true"#));

    for (synchronous, loses_power) in [("EXTRA", true), ("OFF", false)] {
        let verdict = hunt(synchronous).assert_code(0).verdict();
        assert_eq!(verdict["faults"]["power"].is_u64(), loses_power, "{verdict}");
    }
}

/// Without its environment, a script cannot load its shim, and so runs on the layer.
#[cfg(target_os = "linux")]
fn hunt_on_the_layer(language: &Language) {
    let mut set = Set::new(language);
    let command = match language.name {
        "go" => {
            let mut build = std::process::Command::new("go");
            build.args(["build", "-o", "set", "set.go"]).current_dir(set.shell.path(""));
            assert!(build.status().unwrap().success());
            "set"
        }
        _ => set.program,
    };
    let script = format!(
        "#!/bin/sh\nunset PYTHONPATH NODE_OPTIONS\nexec \"$(dirname \"$0\")/{command}\" \"$@\"\n"
    );
    set.install("run.sh", &script);
    set.program = "run.sh";

    // Each start of an interpreter is slow there.
    let flags = format!("{KILLS} --no-shrink --time-limit 1 --rate 20 --recovery 1");
    set.assert_loses_data(&flags, "reply append");
    set.assert_holds(&flags, "begin-line append end-line");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs Node.js and Go"]
fn the_layer_keeps_the_messages_before_a_crash() {
    use crate::languages::{GO, JAVASCRIPT, PYTHON};
    [PYTHON, JAVASCRIPT, GO].iter().for_each(hunt_on_the_layer);
}

#[test]
#[ignore = "needs Node.js"]
fn a_reply_can_overtake_a_write_that_is_not_awaited() {
    let set = Set::new(&crate::languages::JAVASCRIPT);
    set.assert_loses_data(KILLS, "start-append reply");
    set.assert_holds(KILLS, "await-append reply");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_synced_file_counts_as_data_although_it_is_named_like_a_debug_log() {
    let set = Set::new(&crate::languages::PYTHON);
    set.install("set.py", &set.shell.read("set.py").replace("\"log\"", "\"set.log\""));
    set.assert_loses_data("", "reply append sync");
}

#[test]
#[ignore = "slow: several seconds"]
fn plans_of_generator_4_still_lose_every_message_of_an_interrupted_step() {
    let set = Set::new(&crate::languages::PYTHON);
    set.assert_loses_data(TEARS, "reply append");

    let mut plan: Value = serde_json::from_str(&set.shell.read("store/latest/plan.json")).unwrap();
    plan["generator"] = 4.into();
    fs::write(set.shell.path("old.json"), plan.to_string()).unwrap();
    let replay = run(&set.shell, "replay old.json");
    assert!(!replay.stdout.contains("no later read contains"), "{replay:?}");
    assert!(!set.shell.read("store/latest/trace.jsonl").contains("add_ok"));
}

#[test]
fn a_pass_names_the_crashes_that_could_not_happen() {
    let set = Set::new(&crate::languages::PYTHON);
    let test = "test g-set --bin ./set.py --node-count 1 --seed 1 --rate 40 --nemesis kill";
    run(&set.shell, &format!("{test} --time-limit 3 --clock virtual -- reply append"))
        .assert_code(0)
        .assert_stdout_contains("no kill came within a handler");

    set.edit("log.seek(0)", "open(LOG + '.spare', 'wb').truncate(9 << 20)\nlog.seek(0)");
    let hunt = format!("hunt g-set --bin ./set.py --node-count 1 --seed 1 --runs 3 {KILLS}");
    let ended = run(&set.shell, &format!("{hunt} --time-limit 1 -- append reply"));
    let report = ended.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(report.contains("kills within a step (keep the data below 8 MiB)"), "{report}");
}

/// Few and short runs, none of them reactive.
const SHORT_KILLS: &str = "--nemesis kill-between-writes --no-shrink --time-limit 2 --rate 10";

#[test]
#[ignore = "slow: two hunts that copy megabytes"]
fn a_kill_interrupts_a_step_although_the_data_exceeds_a_mebibyte() {
    let set = Set::new(&crate::languages::PYTHON);
    set.edit("log.seek(0)", "open(LOG + '.spare', 'ab').truncate(2 << 20)\nlog.seek(0)");
    set.assert_loses_data(SHORT_KILLS, "reply append");
    assert!(set.shell.read("store/latest/plan.json").contains("large_data"));
    set.assert_holds(SHORT_KILLS, "append reply");
}

#[test]
#[ignore = "slow: three hunts with many restarts"]
fn a_kill_during_a_restart_loses_a_log_that_is_rewritten_in_place() {
    const REPAIR: &str = "log.truncate(log.tell() - len(torn))";
    const RECORDS: &str = "b''.join(line + b'\\n' for line in lines)";

    let set = Set::new(&crate::languages::PYTHON);
    let verdict = set.assert_holds(SHORT_KILLS, "append reply");
    assert!(verdict["strategies"]["restart"].is_null(), "{verdict}");

    set.edit(REPAIR, &format!("log.truncate(0)\nlog.write({RECORDS})"));
    assert_eq!(set.assert_loses_data(SHORT_KILLS, "append reply"), ["kill-between-writes"]);
    assert!(set.shell.read("store/latest/trace.jsonl").contains(r#""on_restart":true"#));

    let set = Set::new(&crate::languages::PYTHON);
    let new_log = "log = open(LOG + '.new', 'wb', buffering=0)";
    set.edit(REPAIR, &format!("{new_log}\nlog.write({RECORDS})\nos.replace(LOG + '.new', LOG)"));
    let verdict = set.assert_holds(SHORT_KILLS, "append reply");
    assert!(verdict["strategies"]["restart"].is_u64(), "{verdict}");
}

/// Returns the set in Go, with system calls that bypass the hooks. Its step `sync` rewrites the log
/// in place instead.
fn set_with_system_calls() -> Set {
    let set = Set::new(&crate::languages::GO);
    set.edit("\"strings\"", "\"strings\"\n\"syscall\"");
    set.edit("os.OpenFile(", "syscall.Open(");
    set.edit("log.Truncate(", "syscall.Ftruncate(log, ");
    set.edit(
        r#"fmt.Fprintf(log, "%.0f\n", request.Body["element"])"#,
        r#"syscall.Write(log, fmt.Appendf(nil, "%.0f\n", request.Body["element"]))"#,
    );
    let rewrite = "all, _ := os.ReadFile(path); syscall.Ftruncate(log, 0); syscall.Write(log, all)";
    set.edit("_ = log.Sync()", rewrite);
    set
}

#[test]
#[ignore = "needs Go"]
fn a_reply_before_a_native_write_loses_data_in_go() {
    let set = set_with_system_calls();
    set.assert_loses_data(SHORT_KILLS, "reply append");
    set.assert_holds(SHORT_KILLS, "append reply");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "needs Go"]
fn the_layer_kills_a_program_between_two_native_writes() {
    let set = set_with_system_calls();
    set.assert_loses_data(SHORT_KILLS, "sync append reply");
    let verdict = set.assert_holds(SHORT_KILLS, "append reply");
    assert!(verdict["strategies"]["native-writes"].is_u64(), "{verdict}");
}

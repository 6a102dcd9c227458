//! SQLite's statements, transactions and lost commits in the activity and the story of servers.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::hunts::hunt;
use crate::shell::Shell;

const APP: &str = "exec python3 -S app.py";
const FLAGS: &str = "--clock virtual --seed 1 --time-limit 1 --recovery 0";
const POWER_LOSS: &str = r#"faults = [{ do = "power", at = "600ms", for = "100ms" }]"#;

/// Returns a project whose node runs `command`, and whose clients call a function of `app.py`.
fn project(command: &str, function: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    let file = format!(
        r#"check = "python3 -S check.py {{app}}"
{settings}
nodes.app = {{ port = 8000, run = "{command}" }}
operations.run.args = {{ request = "unique", key = "hot-key" }}
http.run = {{ ask = "POST /{function}/{{key}}/{{request}}", 200 = {{}} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("app.py"), include_str!("sqlite/app.py")).unwrap();
    fs::write(shell.path("check.py"), include_str!("sqlite/check.py")).unwrap();
    shell
}

/// Runs a project that passes, and returns the activity of a replay with the same hash.
fn replayed_activity(shell: &Shell, flags: &str) -> Vec<Value> {
    shell.run(&format!("test --cluster test.toml {FLAGS} {flags}")).assert_code(0);
    shell.run("replay latest").assert_stdout_contains("identical run");
    let text = shell.read("store/latest/node-logs/activity.jsonl");
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn text_of(step: &Value) -> &str {
    step["text"].as_str().unwrap_or_default()
}

#[test]
#[ignore = "needs Python's sqlite3 with its symbols"]
fn statements_show_their_values_results_and_lines_without_secrets() {
    let shell = project(&format!("{APP} {{dir}}/app.db delete full"), "tour", "");
    let activity = replayed_activity(&shell, "--nemesis none --rate 2");

    let is_shown = |step: &&Value| step["kind"] == "call" && step["purpose"] != "housekeeping";
    let calls = activity.iter().filter(is_shown).skip_while(|step| step["ms"].as_i64() < Some(0));
    let calls = Vec::from_iter(calls.take(6));
    let request = text_of(calls[0]).split('\'').nth(1).unwrap();
    let describe = |call: &&Value| format!("{} ⇒ {}", text_of(call), text_of(&call["response"]));
    let insert = "INSERT INTO receipt (request, weight, password) VALUES ('R', 1.5, ***)";
    assert_eq!(
        Vec::from_iter(calls[..5].iter().map(describe).map(|text| text.replace(request, "R"))),
        [
            &format!("{insert} ⇒ 1 row"),
            &format!("{insert} ⇒ ERROR: UNIQUE constraint failed ***"),
            "SELECT * FROM receipt WHERE request = 'R' ⇒ ('R', NULL, 1.5, ***)",
            "UPDATE counter SET n = NULL WHERE id = -7 ⇒ no rows",
            "SELECT id FROM counter WHERE id > 1000 ⇒ (1001) (1002) (1003) …",
        ]
    );
    assert_eq!(text_of(&calls[5]["response"]), "(0, 'noon', (binary), (binary))");
    assert!(calls.iter().all(|call| call["to"] == "app.db"));
    assert_eq!(calls[0]["code"][0]["code"], "database.execute(insert, values)");
    assert!(activity.iter().all(|step| step["kind"] != "file"), "{activity:?}");
    assert!(!shell.read("store/latest/node-logs/activity.jsonl").contains("hunter2"));
}

#[test]
#[ignore = "needs Python's sqlite3 with its symbols"]
fn a_lost_update_between_threads_or_processes_has_its_conflict() {
    for arguments in ["{dir}/app.db delete full", "app.db wal normal", "app.db delete full fork"] {
        let shell = project(&format!("{APP} {arguments}"), "racy", "recovery = 0");
        let ended = hunt(&shell, "--seed 1 --runs 8 --nemesis none");
        let report = Vec::from_iter(ended.assert_code(1).stdout.split_whitespace()).join(" ");
        for part in ["SELECT n FROM counter WHERE id =", "conflict: request-", "at app.py:34"] {
            assert!(report.contains(part), "no {part:?} in {}", ended.stdout);
        }
    }
}

#[test]
#[ignore = "needs Python's sqlite3 with its symbols"]
fn two_nodes_on_one_database_lose_no_updates_even_if_they_are_killed() {
    for mode in ["delete", "wal"] {
        let kill = r#"faults = [{ do = "kill", at = "300ms", for = "100ms" }]"#;
        let shell = project(&format!("{APP} app.db {mode} full"), "atomic", kill);
        let file = shell.read("test.toml").replace("port =", "count = 2, port =");
        fs::write(shell.path("test.toml"), file.replace("{app}", "{app1}")).unwrap();

        // Both nodes call the database by one name, which conflicts depend on.
        let activity = replayed_activity(&shell, "--rate 100");
        let calls = Vec::from_iter(activity.iter().filter(|step| step["kind"] == "call"));
        assert!(calls.iter().all(|call| call["to"] == "app.db"));
        for node in ["app1", "app2"] {
            assert!(calls.iter().any(|call| call["node"] == node), "no statement of {node}");
        }
    }
}

#[test]
#[ignore = "needs Python's sqlite3 with its symbols"]
fn statements_under_one_exclusive_lock_neither_show_their_pages_nor_hide_the_shops_timeout() {
    let shell = Shell::new();
    shell.run("new cluster shop --dir .").assert_code(0);
    let file = shell.read("cluster.toml").replace("run = \"", "run = \"BUG=fresh-key ");
    fs::write(shell.path("test.toml"), file).unwrap();

    let ended = hunt(&shell, "--seed 1 --runs 12");
    ended.assert_code(1).assert_stdout_contains("log: will charge order");
    assert_eq!(ended.stdout.matches("→ payments.db").count(), 2, "{}", ended.stdout);
    assert!(!ended.stdout.contains(".db-wal"), "{}", ended.stdout);
}

/// Asserts that the activity lists as many lost commits as the application has lost receipts.
#[track_caller]
fn assert_losses_are_exact(activity: &[Value], is_commit: fn(&Value) -> bool) {
    let check = activity.iter().rposition(|step| text_of(step).starts_with("kept ")).unwrap();
    let kept: usize = text_of(&activity[check]).split(' ').nth(1).unwrap().parse().unwrap();
    let commits = activity[..check].iter().filter(|step| is_commit(step)).count();

    let loss = text_of(activity.iter().find(|step| step["kind"] == "loss").unwrap());
    let expected = match commits - kept {
        1 => "the commit to app.db at 0.".to_owned(),
        count => format!("{count} commits to app.db, from 0."),
    };
    assert!(loss.starts_with(&expected), "{loss:?} after {commits} commits, with {kept} kept");
}

#[test]
#[ignore = "needs Python's sqlite3 with its symbols"]
fn a_power_loss_names_the_commits_that_it_has_discarded() {
    let shell = project(&format!("{APP} {{dir}}/app.db wal normal"), "racy", POWER_LOSS);
    let activity = replayed_activity(&shell, "--rate 20 --concurrency 1");
    assert_losses_are_exact(&activity, |step| {
        step["boundary"] == "commit" && step["response"].is_object()
    });
}

#[test]
#[ignore = "needs a Python whose sqlite3 uses a shared library"]
fn without_symbols_the_journal_and_the_pages_are_folded_into_commits() {
    let modes = [("delete full", "synchronous = EXTRA"), ("wal normal", "of app.db-wal")];
    for (settings, expected_cause) in modes {
        let command = format!("LD_LIBRARY_PATH=. {APP} {{dir}}/app.db {settings}");
        let shell = project(&command, "racy", POWER_LOSS);
        let mut strip = Command::new("python3");
        strip.args(["-c", include_str!("sqlite/strip.py")]).current_dir(shell.path(""));
        assert!(strip.status().unwrap().success());

        let activity = replayed_activity(&shell, "--rate 20 --concurrency 1");
        assert!(activity.iter().all(|step| step["kind"] != "call"));
        for step in activity.iter().filter(|step| step["kind"] == "file") {
            assert_eq!(step["action"], "transaction", "{step}");
        }

        let is_commit = |step: &Value| text_of(step) == "commit a transaction to app.db";
        let first = activity.iter().find(|step| is_commit(step)).unwrap();
        assert_eq!(first["code"][0]["code"], r#"database.execute("COMMIT")"#);
        assert_losses_are_exact(&activity, is_commit);

        let cause = activity.iter().filter(|step| step["kind"] == "loss").nth(1).unwrap();
        assert!(text_of(cause).contains(expected_cause), "{cause}");
    }
}

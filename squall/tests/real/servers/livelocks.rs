//! Servers that keep running without getting anywhere: they never become ready, or never stop
//! exchanging messages.

use std::fs;

use crate::shell::{CommandOutput, Shell};

const CLUSTER: &str = r#"workload = "g-set"
[nodes.n1]
port = 8000
run = "RUN"
env = { NAME = "{name}", HOST = "{ip}", PORT = "{port}", PEER = "{n2}" }
[nodes.n2]
peer_port = 8000
run = "RUN"
env = { NAME = "{name}", HOST = "{ip}", PORT = "{peer_port}" }
[http.add]
ask = "POST /"
text = "{element}"
200 = {}
[http.read]
ask = "GET /"
200 = { value = "/set" }
503 = "unavailable"
"#;
const STAR: &str = r#"[[star]]
title = "A set"
starter = "held"
[[star.run]]
flags = "--time-limit 2 --recovery 0 --seed 1"
"#;
const SERVER: &str = include_str!("chatty_server.py");
const TEST: &str = "test --cluster test.toml --seed 1 --time-limit 2 --recovery 0";

fn cluster(behavior: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    let file = CLUSTER.replace("RUN", &format!("exec python3 -S server.py {behavior}"));
    fs::write(shell.path("test.toml"), format!("{settings}\n{file}")).unwrap();
    fs::write(shell.path("server.py"), SERVER).unwrap();
    shell
}

fn simulate(shell: &Shell) -> CommandOutput {
    shell.run(&format!("{TEST} --clock virtual"))
}

/// Returns a shell with a session whose project is in `my-set`.
fn session(behavior: &str) -> Shell {
    let shell = Shell::new();
    let dir = shell.path("projects/set/s1-peers");
    fs::create_dir_all(&dir).unwrap();
    let stars = STAR.repeat(3);
    let settings = "storm_limit = 200\ninit_timeout = '3s'\n";
    for (name, text) in [
        ("lesson.toml", format!("title = 'A set'\nminutes = 1\n{stars}")),
        ("lesson.md", "# A set\n".to_owned()),
        ("spec.md", String::new()),
        ("cluster.toml", settings.to_owned() + &CLUSTER.replace("RUN", "<<server>>")),
    ] {
        fs::write(dir.join(name), text).unwrap();
    }

    run_in(&shell, "", "learn start s1 --from-scratch --dir my-set").assert_code(0);
    fs::write(shell.path("my-set/set.py"), SERVER).unwrap();
    let run = format!("run = 'exec python3 set.py {behavior}'\n");
    fs::write(shell.path("my-set/squall-run.toml"), run).unwrap();
    shell
}

fn run_in(shell: &Shell, dir: &str, line: &str) -> CommandOutput {
    let mut command = shell.command(line);
    command.env("SQUALL_PROJECTS_DIR", shell.path("projects")).current_dir(shell.path(dir));
    CommandOutput::from_output(line, command.output().unwrap())
}

/// Undoes the wrapping of a report.
fn unwrap_lines(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
fn a_cluster_that_never_becomes_ready_is_an_error_with_a_story_and_a_saved_run() {
    let shell = cluster("polls", "init_timeout = '3s'");
    let error = unwrap_lines(&simulate(&shell).assert_code(69).stderr);
    for part in ["n1 served no read within 3 s", "n1 → n2 GET /vote", "the run is saved in"] {
        assert!(error.contains(part), "{part}: {error}");
    }

    let replayed = shell.run("replay latest");
    replayed.assert_code(76).assert_stdout_contains("SQ31").assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: several seconds"]
fn in_real_time_a_cluster_that_never_becomes_ready_keeps_its_logs() {
    // On a busy machine, Python needs seconds to open its port.
    let shell = cluster("polls", "init_timeout = '10s'");
    let ended = shell.run(&format!("{TEST} --network proxies"));
    let (_, rest) = ended.assert_code(69).stderr.split_once("logs are saved in ").unwrap();
    assert!(shell.path(rest.lines().next().unwrap()).join("node-logs/n1.log").is_file());
}

#[test]
#[ignore = "slow: several seconds"]
fn a_message_loop_under_load_ends_the_run_and_replays() {
    let shell = cluster("loops-after-a-write", "storm_limit = 200");
    let report = unwrap_lines(&simulate(&shell).assert_code(76).stdout);
    assert!(report.contains("SQ13 n1: message storm: n1 and n2 exchanged"), "{report}");
    assert!(report.contains("n1 → n2 GET /vote"), "{report}");

    shell.run("replay latest").assert_code(76).assert_stdout_contains("identical run");
}

#[test]
fn an_error_page_that_begins_with_its_status_does_not_repeat_it() {
    let error = simulate(&cluster("fails", "init_timeout = '1s'")).stderr;
    assert!(error.contains("last error was: HTTP 500 Internal Server Error"), "{error}");
}

#[test]
fn a_storm_limit_must_be_a_positive_number() {
    let ended = simulate(&cluster("polls", "storm_limit = 0"));
    assert!(ended.assert_code(65).stderr.contains("test.toml:1: "), "{ended:#?}");
}

#[test]
#[ignore = "slow: simulates tens of thousands of messages"]
fn by_default_a_start_up_may_send_many_messages_but_not_the_same_ones() {
    simulate(&cluster("loads", "")).assert_code(0);

    let ended = simulate(&cluster("loops", "init_timeout = '1h'"));
    assert!(ended.assert_code(69).stderr.contains("message storm"), "{ended:#?}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_check_shows_what_running_servers_did_instead_of_calling_them_not_started() {
    for (behavior, problem) in [("polls", "never became ready"), ("loops", "message storm")] {
        let shell = session(behavior);
        let report = unwrap_lines(&run_in(&shell, "my-set", "learn check").assert_code(76).stdout);
        for part in [problem, "simulated", "n1 → n2 GET /vote", "Hint: Your servers"] {
            assert!(report.contains(part), "{part}: {report}");
        }
        assert!(!report.contains("did not start"), "{report}");

        run_in(&shell, "my-set", "replay latest").assert_stdout_contains("identical run");
        let runs = fs::read_dir(shell.path("my-set/store/g-set")).unwrap().flatten();
        assert_eq!(runs.filter(|entry| entry.file_name() != "latest").count(), 1);
    }
}

#[test]
fn a_check_in_real_time_calls_running_servers_not_ready() {
    let ended = run_in(&session("polls"), "my-set", "learn check --network proxies");
    ended.assert_code(76).assert_stdout_contains("! not ready");
}

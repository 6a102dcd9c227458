//! The explanation of a finding on simulated servers, and the commands that examine it.

use std::fs::{self, File};

use super::hunts::{hunt, shell_with};
use crate::shell::{CommandOutput, Shell};

const CHECK: &str = r#"
import os, socket, sys
link = socket.create_connection((sys.argv[1], 8000))
link.sendall(b"GET /total HTTP/1.1\r\n\r\n")
total = int(link.recv(4096).split()[-1])
history = open(os.environ["SQUALL_HISTORY"]).read()
assert "noisy" not in sys.argv or not history, "request-1 is wrong"
assert total >= history.count('"ok"'), "a deposit is missing"
"#;

fn wallets(mode: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("wallets.py"), include_str!("wallets.py")).unwrap();
    fs::write(shell.path("check.py"), CHECK).unwrap();
    let file = format!(
        r#"check = "python3 -S check.py {{app.ip}} {mode}"
nodes.db = {{ peer_port = 8000, run = "exec python3 -S wallets.py" }}
nodes.app = {{ port = 8000, run = "exec python3 -S wallets.py {{db.ip}} {mode}" }}
operations.deposit.args = {{ request = "unique" }}
http.deposit = {{ ask = "POST /{{request}}", 200 = {{}} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    shell
}

fn story_steps(shell: &Shell) -> Vec<serde_json::Value> {
    let story = serde_json::from_str::<serde_json::Value>(&shell.read("store/latest/story.json"));
    story.unwrap()["steps"].as_array().unwrap().clone()
}

#[test]
#[ignore = "slow: shrinks a finding on simulated servers"]
fn a_race_is_shrunk_to_two_requests_and_shows_their_interleaved_calls() {
    let shell = wallets("");
    let ended = hunt(&shell, "--runs 1 --nemesis none");
    ended.assert_code(1).assert_stdout_contains("no faults; 2 operations");
    let mut calls = story_steps(&shell);
    calls.retain(|step| step["actors"] == "app → db");
    let texts = Vec::from_iter(calls.iter().map(|step| &step["text"].as_str().unwrap()[..6]));
    assert_eq!(texts, ["GET /b", "GET /b", "PUT /1", "PUT /1"]);
    assert_ne!(calls[0]["context"], calls[1]["context"]);
    assert!(calls.iter().all(|step| step["code"][0]["file"] == "wallets.py"));
    ended.assert_stdout_contains("at wallets.py:");
    assert!(!shell.read("store/latest/node-logs/activity.jsonl").contains("hunter2"));
    shell.run("replay latest").assert_stdout_contains("identical run");
}

#[test]
#[ignore = "slow: simulates huge responses"]
fn a_huge_response_garbage_and_markup_give_a_bounded_report() {
    let shell = wallets("noisy");
    let flags = "--clock virtual --seed 1 --time-limit 1 --rate 2 --rpc-timeout 9000 --recovery 0";
    let ended = shell.run(&format!("test --cluster test.toml {flags}"));
    ended.assert_code(1).assert_stdout_contains("100000000").assert_stdout_contains("onerror");
    assert!(ended.stdout.len() < 6_000 && !ended.stdout.contains(['\0', '\x1b']));
    let activity = shell.read("store/latest/node-logs/activity.jsonl");
    assert!(activity.len() < 20_000 && activity.contains("(25600 bytes)"), "{activity}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_power_loss_names_the_lost_bytes_and_can_be_inspected_and_dropped() {
    let shell = shell_with("ignores-full-disk", "rate = 10");
    hunt(&shell, "--runs 4 --nemesis power --variations none").assert_code(1);
    let steps = story_steps(&shell);
    let loss = steps.iter().find(|step| step["kind"] == "finding").unwrap();
    assert!(loss["text"].as_str().unwrap().contains("bytes of set; syncing the file"), "{loss}");

    let exec = |ms: u64, command: &str| {
        let line = format!("replay latest --node n --at {ms}ms --exec");
        CommandOutput::from_output(&line, shell.command(&line).arg(command).output().unwrap())
    };
    let lost_ms = loss["t"].as_u64().unwrap() / 1_000;
    let [before, after] = [lost_ms - 5, lost_ms + 5].map(|ms| exec(ms, "cat {dir}/set; exit 3"));
    assert!(before.assert_code(3).stdout.len() > after.assert_code(3).stdout.len());
    assert!(exec(0, "ls {dirr}").assert_code(64).stderr.contains("did you mean dir?"));

    fs::write(shell.path("commands"), "drop 1\nfinish\n").unwrap();
    let commands = File::open(shell.path("commands")).unwrap();
    let played = shell.command("play latest --no-page").stdin(commands).output().unwrap();
    CommandOutput::from_output("play", played).assert_code(0).assert_stdout_contains("held");
}

/// Logs its secrets, sends them to its peer, and returns them to clients.
const CARELESS_SERVER: &str = r#"
import os, socket, sys
secrets = " ".join([os.environ["API_KEY"], os.environ["DB"][9:-3], sys.argv[2]])
listener = socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as link:
        if not link.recv(4096):
            continue
        print("ERROR: rejected", secrets, "in", os.environ["QUEUE_KEY"], flush=True)
        body = f"Connection: close\r\nContent-Length: {len(secrets)}\r\n\r\n{secrets}".encode()
        for peer in sys.argv[3:]:
            with socket.create_connection((peer, 8000)) as other:
                other.sendall(b"POST /request-1 HTTP/1.1\r\n" + body)
                other.recv(4096)
        link.sendall(b"HTTP/1.1 200 OK\r\n" + body)
"#;
const CARELESS_CLUSTER: &str = r#"check = "echo request-1 has Zq7-first; test ! -s $SQUALL_HISTORY"
operations.deposit.args = { request = "unique" }
http.deposit = { ask = "POST /{request}", 200 = {} }
[nodes.db]
peer_port = 8000
run = "exec python3 -S server.py --password swordfish"
env = { API_KEY = "Zq7-first", DB = "pg://app:Zq7-second@db", QUEUE_KEY = "orders" }
[nodes.app]
port = 8000
run = "exec python3 -S server.py --password swordfish {db.ip}"
env = { API_KEY = 'Zq7"third', DB = "pg://app:Zq7-second@db", QUEUE_KEY = "orders" }
"#;

#[test]
#[ignore = "slow: several seconds"]
fn the_secrets_of_a_service_are_in_no_report_and_no_saved_file() {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), CARELESS_SERVER).unwrap();
    fs::write(shell.path("test.toml"), CARELESS_CLUSTER).unwrap();
    let ended = hunt(&shell, "--runs 1 --nemesis none --junit junit.xml");
    ended.assert_code(1).assert_stdout_contains("request-1 has ***");
    shell.run("replay latest").assert_stdout_contains("identical run");

    let mut texts = vec![ended.stdout.clone(), ended.stderr.clone(), shell.read("junit.xml")];
    for dir in ["store/latest", "store/latest/node-logs"] {
        let files = fs::read_dir(shell.path(dir)).unwrap();
        texts.extend(files.filter_map(|it| fs::read_to_string(it.unwrap().path()).ok()));
    }
    assert!(texts.concat().contains("rejected *** *** *** in orders"));
    for text in texts {
        assert!(!text.contains("Zq7") && !text.contains("swordfish"), "{text}");
    }
}

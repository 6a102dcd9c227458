//! `squall learn` on a service, with a small project whose server is `set_server.py`.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use squall_harness::{ChildGuard, wait_until};

use crate::process::signal;
use crate::shell::{CommandOutput, Shell};

const CLUSTER: &str = r#"workload = "g-set"
[nodes.n]
count = 1
port = 0
run = "<<server>>"
env = { NAME = "{name}", DATA = "{dir}", DATA_DIR = "{dir}", HOST = "{ip}", PORT = "{port}" }
[http.add]
ask = "POST /"
text = "{element}"
200 = {}
[http.read]
ask = "GET /"
200 = { value = "/set" }
"#;
const STAR: &str = r#"[[star]]
title = "A set"
starter = "held"
HUNT
[[star.run]]
flags = "--time-limit 0.5 --recovery 0 --seed 1"
"#;
const SERVE: &str =
    "ThreadingHTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()";
const HUNT: &str = r#"hunt = ["--runs 4 --time-limit 3 --rate 5 --recovery 1 --nemesis power"]"#;

/// Returns a shell in a project with two sessions, whose server stores its elements in this way.
/// Only the second star of the first session has a hunt.
fn project_shell(storage: &str) -> Shell {
    let shell = Shell::new();
    let free_port = squall_harness::free_port();
    for (session, hunt) in [("s1-disk", HUNT), ("s2-memory", "")] {
        let stars = ["", hunt, ""].map(|hunt| STAR.replace("HUNT", hunt)).concat();
        let dir = shell.path(&format!("projects/set/{session}"));
        fs::create_dir_all(&dir).unwrap();
        for (name, text) in [
            ("lesson.toml", format!("title = 'A set'\nminutes = 1\nstatus = '/'\n{stars}")),
            ("lesson.md", "# A set\n".to_owned()),
            ("spec.md", String::new()),
            ("cluster.toml", CLUSTER.replace("port = 0", &format!("port = {free_port}"))),
        ] {
            fs::write(dir.join(name), text).unwrap();
        }
    }
    learn(&shell, "start s1 --from-scratch --dir my-set").assert_code(0);
    let (server, _) = include_str!("set_server.py").rsplit_once("ThreadingHTTPServer(").unwrap();
    // The hooks do not trust their log of syncs if a program can call C.
    let server = format!("{server}{SERVE}").replace("import ctypes\n", "");
    fs::write(shell.path("my-set/set.py"), server).unwrap();
    let run = format!("run = 'exec python3 set.py {storage} plain'\n");
    fs::write(shell.path("my-set/squall-run.toml"), run).unwrap();
    shell
}

fn learn_command(shell: &Shell, args: &str) -> Command {
    let mut command = shell.command(&format!("learn {args}"));
    command.env("SQUALL_PROJECTS_DIR", shell.path("projects"));
    command
}

fn learn(shell: &Shell, args: &str) -> CommandOutput {
    CommandOutput::from_output(args, learn_command(shell, args).output().unwrap())
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: a session's search, and shrinking"]
fn the_search_of_a_session_finds_a_missing_sync_and_replays() {
    let shell = project_shell("unsynced");
    let ended = learn(&shell, "check s1 --star 2");
    ended.assert_code(1).assert_stdout_contains("squall replay latest");
    ended.assert_stdout_contains("Compare this run with the requirements in spec/s1-disk.md");
    let replay = shell.command("replay latest").current_dir(shell.path("my-set")).output();
    CommandOutput::from_output("replay", replay.unwrap()).assert_stdout_contains("identical run");
    let stars = learn(&project_shell("append"), "check s1 --star 2 --json").json_lines();
    assert_eq!((&stars[0]["verdict"], &stars[0]["clock"]), (&"held".into(), &"virtual".into()));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: grades two sessions"]
fn a_student_who_has_moved_on_completes_the_earlier_session() {
    let shell = project_shell("unsynced");
    learn(&shell, "start s2").assert_code(0);
    let ended = learn(&shell, "grade my-set --lesson s1 --seed 0");
    ended.assert_code(0).assert_stdout_contains("completes the later session s2");
}

#[test]
#[cfg(target_os = "linux")]
fn a_search_without_a_verdict_counts_as_skipped() {
    let (shell, dir) = (project_shell("append"), "projects/set/s1-disk");
    let check = "check = '[ ! -s \"$SQUALL_HISTORY\" ] || exit 3'\n";
    let cluster = check.to_owned() + &shell.read(&format!("{dir}/cluster.toml"));
    fs::write(shell.path(dir).join("crash.toml"), cluster).unwrap();
    let stars = shell.read(&format!("{dir}/lesson.toml"));
    let stars = stars.replace("--runs 4", "--cluster crash.toml --runs 1");
    fs::write(shell.path(dir).join("lesson.toml"), stars).unwrap();
    learn(&shell, "check s1 --star 2").assert_stdout_contains("no run gave a verdict");
}

#[test]
fn in_real_time_the_skipped_search_is_reported_and_remembered() {
    let shell = project_shell("append");
    let ended = learn(&shell, "check s1 --network proxies");
    ended.assert_code(2).assert_stdout_contains("Skipped the search");
    assert!(shell.read("squall-progress.txt").contains("s1-disk 3 partial\n"));
}

#[test]
#[ignore = "slow: several seconds"]
fn a_missing_sync_loses_data_without_the_layer_or_namespaces() {
    for (storage, is_lost) in [("unsynced", true), ("append", false)] {
        let (shell, file) = (project_shell(storage), "projects/set/s1-disk/lesson.toml");
        let run = "--time-limit 2 --rate 50 --recovery 1 --seed 1\"\n\
                   faults = '{ do = \"power\", at = \"1500ms\", for = \"100ms\" },'";
        let stars = shell.read(file).replace("--time-limit 0.5 --recovery 0 --seed 1\"", run);
        fs::write(shell.path(file), stars).unwrap();

        // On a busy machine, the verdict of a failed run is `unknown`.
        let star = &learn(&shell, "check s1 --star 1 --network proxies --json").json_lines()[0];
        assert_eq!(star["verdict"] != "held", is_lost, "{star}");
        assert_ne!(star["provisional"], true, "{star}");
        let log = shell.read("my-set/store/latest/node-logs/n1.log");
        assert!(!is_lost || log.contains("the power loss discards"), "{log}");
    }
}

#[test]
fn play_shows_the_learners_own_requests() {
    let shell = project_shell("append");
    let mut command = learn_command(&shell, "play s1 -- --page 0 --no-open");
    let file = |name| File::create(shell.path(name)).unwrap();
    let mut play =
        ChildGuard::spawn(command.stdin(Stdio::piped()).stdout(file("out")).stderr(file("err")));
    wait_until("the page", || shell.read("out").contains('\n'));
    let (out, err) = (shell.read("out"), shell.read("err"));
    let page = out.strip_prefix("http://").and_then(|url| url.split('/').next()).unwrap();
    let server = err.lines().find_map(|it| it.strip_prefix("n1 listens on ")).unwrap();
    let exchange = |address: &str, request: &str, body: &str| {
        let (mut stream, mut response) = (TcpStream::connect(address).unwrap(), String::new());
        let head =
            format!("{request} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    assert!(exchange(server, "POST /mine", "7").starts_with("HTTP/1.0 200"));
    wait_until("the request", || {
        exchange(page, "GET /rows", "").contains("You sent POST /mine to n1")
    });
    signal(&play, "INT");
    play.wait().unwrap();
}

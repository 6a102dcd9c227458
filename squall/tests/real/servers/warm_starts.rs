//! Python servers that are forked from a template, which must behave like those that are not.

use std::fs;

use serde_json::Value;

use crate::process::for_each_parallel;
use crate::shell::{CommandOutput, Shell};

const FILE: &str = r#"operations.read = {}
time_limit = "1s"
rate = 5
recovery = "0s"
faults = [{ do = "kill", nodes = "n1", at = "0.3s", for = "0.1s" }]
nodes.n.count = 2
nodes.n.port = 8000
nodes.n.run = "python3 -u server.py {name}"
nodes.n.env = { NAME = "{name}", PYTHONPATH = "site-packages" }
http.read = { ask = "GET /0", 200 = {} }
"#;
/// It logs what its library has computed, and then runs `unreplicated_server.py`.
const SERVER: &str = r#"
import sys
import library

print("forked" if "squall_template" in sys.modules else "cold")
print("computed", sys.argv[1], library.value(), "preloaded" * library.is_preloaded)
import store
"#;

fn create_cluster(first_statement: &str, library: &str) -> Shell {
    let shell = Shell::new();
    fs::create_dir(shell.path("site-packages")).unwrap();
    let library = format!(
        "import os, random, socket, sys, time\n{library}\n\
         is_preloaded = sys.modules['__main__'].__file__.endswith('server_template.py')\n"
    );
    fs::write(shell.path("site-packages/library.py"), library).unwrap();
    fs::write(shell.path("server.py"), format!("{first_statement}{SERVER}")).unwrap();
    fs::write(shell.path("store.py"), include_str!("unreplicated_server.py")).unwrap();
    fs::write(shell.path("test.toml"), FILE).unwrap();
    shell
}

fn run_test(shell: &Shell, launchers: &str) -> CommandOutput {
    let line = "test --cluster test.toml --engine shims --seed 1 --json";
    let output = shell.command(line).env("SQUALL_LAUNCHERS", launchers).output().unwrap();
    CommandOutput::from_output(line, output)
}

/// Returns the hash of a run, and the logs of its nodes.
fn observe(shell: &Shell, launchers: &str) -> (Value, String) {
    let hash = run_test(shell, launchers).verdict()["hash"].take();
    assert!(hash.is_string());
    let logs = ["n1", "n2"].map(|node| shell.read(&format!("store/latest/node-logs/{node}.log")));
    (hash, logs.concat())
}

fn computed_values(log: &str) -> Vec<&str> {
    let lines = log.lines().filter(|line| line.starts_with("computed"));
    lines.map(|line| line.trim_end_matches("preloaded")).collect()
}

/// Returns the log of the run with a template.
fn assert_same_as_cold(shell: &Shell) -> String {
    let ((warm_hash, warm), (cold_hash, cold)) = (observe(shell, "1"), observe(shell, "0"));
    assert_eq!(warm_hash, cold_hash);
    assert_eq!(computed_values(&warm), computed_values(&cold));
    assert_eq!(computed_values(&cold).len(), 3, "{cold}");
    assert!(!cold.contains("forked"), "{cold}");
    warm
}

#[test]
fn each_server_gets_the_preloaded_library_with_its_own_random_numbers() {
    let log = assert_same_as_cold(&create_cluster("", "value = random.Random().random"));
    assert_eq!(log.matches("preloaded").count(), 3, "{log}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_library_that_depends_on_its_server_is_not_shared() {
    let expressions = [
        "os.urandom(8)",
        "random.random()",
        "random.Random().random()",
        "os.getpid()",
        "time.time()",
        "socket.gethostname()",
        "os.environ['NAME']",
    ];
    for_each_parallel(&expressions, |expression| {
        let library = format!("kept = {expression}\nvalue = lambda: kept");
        assert!(assert_same_as_cold(&create_cluster("", &library)).contains("forked"));
    });
}

#[test]
#[ignore = "slow: several seconds"]
fn an_import_after_a_change_of_the_environment_sees_it() {
    let library = "kept = os.environ.get('MODE')\nvalue = lambda: kept";
    let log =
        assert_same_as_cold(&create_cluster("import os\nos.environ['MODE'] = 'set'", library));
    assert!(log.contains("computed n1 set") && !log.contains("preloaded"), "{log}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_forked_server_fails_with_its_own_status_and_traceback() {
    for (statement, sign) in [("raise SystemExit(3)", "status 3"), ("1 / 0", "ZeroDivisionError")] {
        let shell = create_cluster(statement, "");
        let (warm, cold) = (run_test(&shell, "1"), run_test(&shell, "0"));
        assert!(warm.stderr.contains(sign), "{warm:?}");
        assert_eq!(warm.stderr, cold.stderr);
    }
}

//! Runtimes that are newer than `runtimes/versions.txt`, which squall must test before use.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use crate::shell::{CommandOutput, Shell, repo_path};

const ECHO: &str = "test echo --node-count 1 --time-limit 1 --recovery 0 --seed 1 --clock virtual";

/// Runs squall with a cache of its own, and with `bin` first in its `PATH`.
fn run(shell: &Shell, line: &str) -> CommandOutput {
    let path = format!("{}:{}", shell.path("bin").display(), std::env::var("PATH").unwrap());
    let mut command = shell.command(line);
    command.env("XDG_CACHE_HOME", shell.path("cache")).env("PATH", path);
    command.env("GOCACHE", output_of("go env GOCACHE")).env("PYTHONUSERBASE", shell.path("user"));
    CommandOutput::from_output(line, command.output().unwrap())
}

fn output_of(script: &str) -> String {
    let output = Command::new("sh").args(["-c", script]).output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn install(shell: &Shell, name: &str, text: &str) {
    fs::create_dir_all(shell.path(name).parent().unwrap()).unwrap();
    fs::write(shell.path(name), text).unwrap();
    fs::set_permissions(shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

/// Returns the cached results. That of a test which has passed is empty.
fn results(shell: &Shell) -> Vec<String> {
    let files = fs::read_dir(shell.path("cache/squall/self-tests")).into_iter().flatten();
    let files = files.map(|file| file.unwrap().path()).filter(|path| path.extension().is_none());
    files.map(|path| fs::read_to_string(path).unwrap()).collect()
}

/// Returns the plan's knob that is set if a node has run on the system-call layer.
fn used_layer(shell: &Shell) -> bool {
    let plan = shell.read("store/latest/plan.json");
    serde_json::from_str::<serde_json::Value>(&plan).unwrap()["knobs"]["layer"] == true
}

/// Installs a `python3` that claims to be version 3.99, and runs `statement` at each start.
fn with_future_python(statement: &str) -> Shell {
    let shell = Shell::new();
    let environment = shell.path("environment");
    output_of(&format!("python3 -m venv --without-pip {}", environment.display()));
    let packages = output_of(&format!("echo {}/lib/*/site-packages", environment.display()));

    let hook = format!("import sys, time; sys.hexversion = 0x036300f0; {statement}\n");
    fs::write(format!("{packages}/future.pth"), hook).unwrap();
    let wrapper = format!("#!/bin/sh\nexec {}/bin/python3 \"$@\"\n", environment.display());
    install(&shell, "bin/python3", &wrapper);
    shell
}

fn test_program(name: &str) -> String {
    format!("{ECHO} --bin {} -- correct", repo_path("tests/shims").join(name).display())
}

#[test]
#[ignore = "slow: runs a self-test"]
fn a_future_python_is_tested_once_and_then_used() {
    let shell = with_future_python("pass");
    for _ in 0..2 {
        run(&shell, &test_program("threads.py")).assert_code(0);
        assert!(!used_layer(&shell));
        assert_eq!(results(&shell), [""]);
    }
}

#[test]
#[ignore = "slow: runs a self-test"]
fn a_future_python_with_a_clock_that_the_shim_misses_gets_no_shim() {
    // In this version, `time.gmtime` does not read the clock that the shim replaces.
    let shell = with_future_python("time.gmtime = lambda *_, real=time.gmtime: real()");
    let cluster = "check = 'true'\nnodes.n = { port = 8000, run = 'python3 -m http.server 8000' }\n\
                   operations.ping = { read_only = true }\n\
                   http.ping = { ask = 'GET /', 200 = {} }\n";
    fs::write(shell.path("cluster.toml"), cluster).unwrap();

    let ended = run(&shell, "test --cluster cluster.toml --clock virtual --engine shims");
    let message = ended.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        message.contains("failed its self-test: time.gmtime reads the real clock"),
        "{ended:#?}"
    );
    assert!(!ended.assert_code(69).stdout.contains("held"));
}

#[test]
#[ignore = "needs Node.js"]
fn a_future_node_js_is_tested_before_it_is_used() {
    let shell = Shell::new();
    let claim = "Object.defineProperty(process.versions, 'node', { value: '99.0.0' });";
    install(&shell, "future.cjs", claim);
    let options = format!("--require {} $NODE_OPTIONS", shell.path("future.cjs").display());
    let real = output_of("node -p process.execPath");
    install(
        &shell,
        "bin/node",
        &format!("#!/bin/sh\nNODE_OPTIONS=\"{options}\" exec {real} \"$@\"\n"),
    );

    run(&shell, &test_program("timers.mjs")).assert_code(0);
    assert!(!used_layer(&shell));
    assert_eq!(results(&shell), [""]);
}

#[test]
#[ignore = "needs Go 1.22"]
fn a_future_go_is_tested_before_it_is_used() {
    let shell = Shell::new();
    let real = output_of("command -v go");
    let claim = format!("{real} \"$@\" | sed -E 's/\"go1\\.[0-9.]+\"/\"go1.99.0\"/'");
    let wrapper =
        format!("#!/bin/sh\nif [ \"$1\" = env ]; then {claim}; else exec {real} \"$@\"; fi\n");
    install(&shell, "bin/go", &wrapper);

    run(&shell, &test_program("go")).assert_code(0);
    assert!(!used_layer(&shell));
    assert_eq!(results(&shell), [""]);
}

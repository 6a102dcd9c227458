//! Checks that the starters from `squall new` work unmodified in every language, using
//! the documented commands.

use std::fs;
use std::path::Path;
use std::process::Command;

use squall_workbench::workloads::{DESCRIPTORS, Workload};

use crate::languages::{Language, test_each_language};
use crate::process::{for_each_parallel, run};
use crate::shell::{HELD, SQUALL, Shell};

/// A shortened version of the load that the starters are designed for.
const LOAD: &str = "--node-count 1 --rate 200 --time-limit 0.6 --recovery 0.1";

/// Returns the load flags for a workload. `presence` needs longer to detect departures, which is
/// cheap in virtual time.
fn flags_for_workload(workload: &str) -> &'static str {
    let is_long = workload == "presence";
    if is_long { "--node-count 1 --concurrency 4 --rate 20 --time-limit 30" } else { LOAD }
}

/// Runs a shell command and returns whether it succeeded. Prints its output on failure.
pub(crate) fn run_shell_command(command: &str, dir: &Path) -> bool {
    let output = Command::new("sh")
        .args(["-c", command])
        .env("PATH", &*crate::shell::PATH)
        .current_dir(dir)
        .output()
        .unwrap();
    if !output.status.success() {
        println!("{command}: {}", String::from_utf8_lossy(&output.stdout));
        println!("{}", String::from_utf8_lossy(&output.stderr));
    }
    output.status.success()
}

fn workloads_with_starters() -> Vec<&'static Workload> {
    DESCRIPTORS.iter().filter(|it| it.starter.is_some()).map(|it| it.workload).collect()
}

fn every_starter_passes_unmodified(language: &Language) {
    for_each_parallel(&workloads_with_starters(), |Workload { name: workload, .. }| {
        let Language { name, build, program } = language;
        let shell = Shell::new();
        shell.run(&format!("new {name} {workload} --dir mine")).assert_code(0);
        assert!(
            build.is_empty() || run_shell_command(build, &shell.path("mine")),
            "{name} {workload}"
        );
        let load = flags_for_workload(workload);
        let ended =
            run(&shell, &format!("test -w {workload} --bin mine/{program} {load} --seed 1"));
        ended.assert_code(0).assert_last_line(HELD);
    });
}
test_each_language!(every_starter_passes_unmodified);

/// For a misspelled field in a handler, both the error response and the log give the line number.
fn missing_field_is_reported_with_its_source_line(language: &Language) {
    let Language { name, build, program } = language;
    let main = if *name == "go" { "main.go" } else { program };
    let shell = Shell::new();
    shell.run(&format!("new {name} broadcast --dir mine")).assert_code(0);
    let path = format!("mine/{main}");
    let node = shell.read(&path).replace("\"message\"", "\"mesage\"");
    fs::write(shell.path(&path), &node).unwrap();
    assert!(build.is_empty() || run_shell_command(build, &shell.path("mine")), "{name}");
    run(&shell, &format!("test -w broadcast --bin mine/{program} {LOAD}"));
    let line = node.lines().position(|line| line.contains("mesage")).unwrap() + 1;
    let place = format!(" ({main}, line {line})");
    let log = shell.read("store/latest/node-logs/n0.log");
    assert!(log.contains(&format!("missing field \"mesage\"{place}")), "{place}: {log}");
    let trace = shell.read("store/latest/trace.jsonl");
    assert!(trace.contains(&format!("missing field \\\"mesage\\\"{place}")), "{place}");
}
test_each_language!(missing_field_is_reported_with_its_source_line);

/// As documented, the starters keep their state in memory. After a kill, `lin-kv` reports a written
/// key as missing, and `lock` grants a lock that is already held.
#[test]
#[ignore = "slow: runs two starters until they fail"]
fn in_memory_starters_fail_under_kills() {
    let cases = [
        ("lin-kv", " does not exist, but the value was "),
        ("lock", " acquired the lock while client "),
    ];
    for_each_parallel(&cases, |(workload, says)| {
        let shell = Shell::new();
        shell.run(&format!("new python {workload} --dir mine")).assert_code(0);
        let load = "--node-count 1 --concurrency 4 --rate 100 --time-limit 12 --recovery 1";
        // In real time, the kill may happen while no client holds or requests the lock, so try
        // several seeds.
        let ended = (1..=5).map(|seed| {
            let faults = format!("--nemesis kill --nemesis-interval 1 --seed {seed}");
            run(&shell, &format!("test -w {workload} --bin mine/node.py {load} {faults}"))
        });
        let broken = { ended }.find(|ended| ended.code != Some(0));
        broken.expect("one of five runs shows it").assert_code(1).assert_stdout_contains(says);
    });
}

/// The TypeScript starters are the JavaScript ones with types. All of them are type-checked
/// together, and one is built with the documented commands.
#[test]
#[ignore = "needs npm"]
fn every_typescript_starter_compiles_and_runs() {
    let shell = Shell::new();
    for workload in workloads_with_starters() {
        shell.run(&format!("new typescript {}", workload.name)).assert_code(0);
    }
    let node = shell.read("kafka/node.ts");
    // Node's built-in modules must have type definitions too.
    let imports = "import { hostname } from \"node:os\";\nimport { Node, log }";
    let node = node.replace("import { Node }", imports) + "log(hostname());\n";
    fs::write(shell.path("kafka/node.ts"), node).unwrap();
    let install = "npm install --silent --fetch-retries=0 --fetch-timeout=10000";
    assert!(run_shell_command(install, &shell.path("kafka")));
    assert!(run_shell_command("npm run build", &shell.path("kafka")));
    let ended = run(&shell, &format!("test -w kafka --bin kafka/node.js {LOAD}"));
    ended.assert_code(0).assert_last_line(HELD);
    let flags = "--noEmit --strict --noImplicitAny false --target es2025 --module nodenext";
    let types = "--types node --typeRoots kafka/node_modules/@types";
    let all = format!("kafka/node_modules/.bin/tsc {flags} {types} */node.ts");
    assert!(run_shell_command(&all, &shell.path("")));
}

#[test]
#[ignore = "needs Node.js"]
fn typescript_runs_directly() {
    let shell = Shell::new();
    shell.run("new typescript echo").assert_code(0);
    for program in ["--bin echo/node.ts", "--bin node -- echo/node.ts"] {
        let (program, args) = program.split_once(" -- ").unwrap_or((program, ""));
        let ended = run(&shell, &format!("test -w echo {program} {LOAD} -- {args}"));
        ended.assert_code(0).assert_last_line(HELD);
    }
}

/// The Rust starters are compiled into an example of this package, so the test need not build them.
#[test]
#[ignore = "slow: several seconds"]
fn every_rust_starter_passes_unmodified() {
    let program = Path::new(SQUALL).with_file_name("examples/starter");
    assert!(program.exists(), "build the starters first: cargo build --example starter");
    for_each_parallel(&workloads_with_starters(), |workload| {
        let (name, program) = (workload.name, program.display());
        let line = format!("test -w {name} --bin {program} {} -- {name}", flags_for_workload(name));
        run(&Shell::new(), &line).assert_code(0).assert_last_line(HELD);
    });
}

#[test]
fn rust_starter_dependencies_resolve() {
    let shell = Shell::new();
    shell.run("new rust lock --dir mine").assert_code(0);
    assert!(!shell.read("mine/Cargo.toml").contains("squall-"), "it needs squall's checkout");

    // Reuse the workspace's lock file. Those versions are available offline, but newer ones and
    // dependencies for other platforms may not be.
    let lock = Path::new(env!("CARGO_MANIFEST_DIR")).join("../Cargo.lock");
    fs::copy(lock, shell.path("mine/Cargo.lock")).unwrap();
    let resolve = "cargo metadata --offline --format-version 1 \
                   --filter-platform \"$(rustc --print host-tuple)\" > /dev/null";
    assert!(run_shell_command(resolve, &shell.path("mine")));
}

//! Usage errors print one clear line, exit with the right code and leave no files behind.

use std::fs;

use crate::shell::{CommandOutput, Shell};

/// Each case is a command, its exit code and the fragments that its error must contain.
const USAGE_ERRORS: &[(&str, i32, &[&str])] = &[
    ("tset", 64, &["\"tset\"", "did you mean test?"]),
    ("new pyhton echo", 64, &["language \"pyhton\"", "did you mean python?", "rust"]),
    ("new python ecoh", 64, &["workload \"ecoh\"", "did you mean echo?", "lock"]),
    ("test -w ecoh", 64, &["workload \"ecoh\"", "did you mean echo?", "unique-ids"]),
    ("test brodcast", 64, &["workload \"brodcast\"", "did you mean broadcast?"]),
    ("test -w echo --rates 3", 64, &["flag --rates", "did you mean --rate?"]),
    (
        "test -w echo --compat-latency",
        64,
        &["flag --compat-latency: each message is delayed independently"],
    ),
    ("hunt --command python3 -m x --runs 5", 64, &["-m", "quotes", "--command 'python3 -m x'"]),
    ("test --command pytest -n 3", 64, &["--command 'pytest -n 3'"]),
    ("hunt --command cargo test --release", 64, &["--command 'cargo test --release'"]),
    ("hunt --command pytest --budgte 5", 64, &["flag --budgte", "did you mean --budget?"]),
    ("test -w echo --rate", 64, &["--rate"]),
    ("test -w echo --seed 1 --seeds 1..2", 64, &["--seed", "--seeds"]),
    ("test -w echo --double", 64, &["--seeds"]),
    ("test -w broadcast --topology tre", 64, &["topology \"tre\"", "did you mean tree?"]),
    ("test -w lin-kv --impl adb", 64, &["\"adb\"", "abd", "lin-kv"]),
    ("test -w echo --impl abd", 64, &["built-in echo node", "expected one of: echo"]),
    ("test -w echo --nemesis partitoin", 64, &["fault \"partitoin\"", "did you mean partition?"]),
    ("test -w echo --faults kil", 64, &["fault \"kil\"", "did you mean kill?"]),
    ("test -w echo --latency-dist exponentail", 64, &["did you mean exponential?", "uniform"]),
    ("test -w echo --law-breaker x", 64, &["\"x\"", "release-before-sync"]),
    ("test -w echo --nil-read x", 64, &["\"x\"", "initial"]),
    ("test -w echo --rate -1", 64, &["--rate -1"]),
    ("test -w echo --rate often", 64, &["--rate often", "number"]),
    ("test -w echo --node-count 0", 64, &["--node-count 0", "from 1"]),
    ("test -w echo --latency -1", 64, &["--latency -1"]),
    ("test -w echo --time-limit 0", 64, &["--time-limit 0"]),
    ("test -w echo --availability 2", 64, &["--availability 2", "total"]),
    ("test -w lin-kv --node-count 5 --concurrency 7", 64, &["--concurrency 7", "nearest: 10"]),
    ("test -w lin-kv --node-count 2 --concurrency 7", 64, &["--concurrency 7", "4 or 8"]),
    ("test -w echo --concurrency 0", 64, &["--concurrency 0", "Nn"]),
    ("test -w echo --seeds 5", 64, &["--seeds 5", "0..200"]),
    ("test -w echo --seeds 5..5", 64, &["--seeds 5..5", "range is empty"]),
    ("test -w echo --seeds a..b", 64, &["--seeds a..b", "0..200"]),
    ("test -w echo --seeds ..3", 64, &["--seeds ..3", "0..200"]),
    ("test -w echo --seed -1", 64, &["--seed -1"]),
    ("test -w echo --seed 3 --double", 64, &["--double", "--seeds"]),
    ("test -w echo --seeds 0..2 --double --assert ok-count>1", 64, &["--double", "--assert"]),
    ("test -w echo --seeds 0..2 --test-count 2", 64, &["--test-count", "--seeds"]),
    ("test -w echo --seed 1 --test-count 2", 64, &["--test-count", "same run"]),
    ("test -w echo --node-cwd folder", 64, &["--node-cwd", "programs"]),
    ("test -w echo --nodes ,", 64, &["--nodes"]),
    ("test -w echo --nodes ../../x", 64, &["\"../../x\"", "file name"]),
    ("test -w echo -n ..", 64, &["\"..\"", "dot"]),
    ("test -w echo -n c7", 64, &["c7", "client"]),
    ("test -w echo -n seq-kv", 64, &["seq-kv", "service"]),
    ("test -w echo --availability all", 64, &["--availability all", "total"]),
    ("test -w echo --rate 1e300", 64, &["--rate 1e300", "decimal"]),
    ("test -w echo --assert stable-p50<400ms", 64, &["echo has no metric", "msgs-per-op"]),
    ("node echo extra", 64, &["--without RULE (own-answer,", "got \"extra\""]),
    ("test -w echo --seeds 0..2 --jobs 0", 64, &["--jobs 0"]),
    ("test -w echo --seed x", 64, &["--seed x"]),
    ("test -w echo --assert msgs-per-oop<3", 64, &["metric \"msgs-per-oop\"", "msgs-per-op"]),
    ("test -w echo --assert msgs-per-op", 64, &["is not a comparison", "msgs-per-op<30"]),
    ("test -w broadcast --assert stable-p50<3%", 64, &["stable-p50", "%"]),
    ("test -w echo --nodes a,a", 64, &["two nodes are named a"]),
    ("test -w echo --bin n9=/bin/sh", 64, &["node \"n9\"", "n5"]),
    ("test -w echo --bin /bin/sh --impl echo", 64, &["--impl", "--bin"]),
    ("test -w echo --bin /bin/sh --seeds 0..2 --double", 64, &["--double", "--bin"]),
    ("test -w echo --rpc-timeout 1x", 64, &["--rpc-timeout 1x", "such as 0.5, 10s, 500ms or 2m"]),
    ("test -w echo --latency 1y", 64, &["--latency 1y"]),
    ("test plain.py", 64, &["is a file, not a workload", "-w echo --bin ./plain.py"]),
    ("test --bin python3 plain.py", 64, &["-w echo --bin python3 -- plain.py"]),
    ("doc erors", 64, &["topic \"erors\"", "did you mean errors?", "squall doc ./erors"]),
    ("node ecoh", 64, &["built-in node \"ecoh\"", "did you mean echo?"]),
    ("test -w echo --bin ./none.py", 69, &["SQ09", "./none.py does not exist", "try: "]),
    ("test -w echo --bin none-of-these", 69, &["SQ09", "here or in PATH", "try: "]),
    ("test -w echo --bin ./plain.py", 69, &["SQ09", "chmod +x ./plain.py"]),
    ("test -w echo --bin n2=plain.py", 69, &["SQ09", "chmod +x plain.py"]),
    ("test -w echo --bin ./folder", 69, &["SQ09", "is a directory", "--bin ./folder/node"]),
    ("test -w echo --bin ./lost", 69, &["SQ09", "no-such-interpreter"]),
    ("test -w echo --bin ./text", 69, &["SQ09", "n1", "perl -pi"]),
    ("test -w echo --bin /bin/sh --node-cwd ./no", 69, &["working directory ./no does not"]),
    ("test -w echo --bin /bin/sh --node-cwd ./no", 69, &["SQ09 n1: ", "; try: mkdir -p ./no\n"]),
    (
        "test -w echo --bin /bin/sh --node-cwd plain.py",
        69,
        &["plain.py is not a directory; try: ls"],
    ),
    ("test -w echo --bin ./short", 69, &["/short cannot be started: ", "; try: build it for"]),
    ("test -w echo --bin none-of-these", 69, &["--bin ./none-of-these, or install none-of-these"]),
    ("test -w echo --bin /dev/null", 69, &["SQ09", "/dev/null is a device", "try: --bin FILE"]),
    ("test -w echo --bin /tmp", 69, &["SQ09", "is a directory", "try: --bin /tmp/PROGRAM"]),
    ("test -w echo --bin ./empty", 69, &["SQ09", "./empty is empty", "try: write or build"]),
    ("test -w echo --store plain.py/store", 73, &["cannot create", "--store"]),
    ("bench echo --vary rats=1", 64, &["--vary flag \"rats\"", "did you mean rate?", "nemesis"]),
    ("bench echo --vary json=1", 64, &["--vary flag \"json\""]),
    ("bench echo --vary rate", 64, &["--vary rate", "FLAG=A,B", "rate=10,100"]),
    ("bench echo --vary rate=1,x", 64, &["--rate x", "decimal"]),
    ("bench echo --vary rate=1,2 --rate 3", 64, &["--rate", "multiple"]),
    ("bench echo --vary topology=grid,tre", 64, &["topology \"tre\"", "did you mean tree?"]),
    ("bench echo --seeds 0..3", 64, &["--seeds", "--vary seed=1,2,3"]),
    ("bench echo --junit out.xml", 64, &["--junit", "--json"]),
    ("replay none", 66, &["none", "latest"]),
    ("replay latest", 66, &["latest"]),
    ("replay -- -1", 66, &["-1", "store"]),
    ("replay plain.py", 65, &["plain.py"]),
    ("replay a b", 64, &["\"b\""]),
];

#[test]
#[ignore = "slow: several seconds"]
fn usage_errors_print_one_line_and_the_right_exit_code() {
    let shell = Shell::new();
    fs::write(shell.path("plain.py"), "print()\n").unwrap();
    fs::create_dir(shell.path("folder")).unwrap();
    write_program(&shell, "folder/node", "#!/bin/sh\n");
    write_program(&shell, "lost", "#!/usr/bin/env no-such-interpreter\n");
    write_program(&shell, "text", "a text without an interpreter\n");
    write_program(&shell, "empty", "");
    write_program(&shell, "short", "\x7fELF\0");
    let mut wrong = Vec::new();
    for (line, code, words) in USAGE_ERRORS {
        let ended = shell.run(line);
        ended.assert_code(*code);
        assert_eq!(ended.stdout, "", "{ended:#?}");
        assert_single_line_error(&ended);
        assert!(ended.stderr.matches("try").count() <= 1, "one hint: {ended:#?}");
        let missing = words.iter().filter(|word| !ended.stderr.contains(**word));
        wrong.extend(missing.map(|word| format!("{line}: {word:?} is not in {}", ended.stderr)));
        let is_left = shell.path("store/latest").exists();
        assert!(!is_left, "{line} left a run");
    }
    assert!(wrong.is_empty(), "{}", wrong.concat());
}

/// Each node's name is used for a directory that gets emptied, so names must not allow path
/// traversal.
#[test]
fn node_names_cannot_point_to_other_directories() {
    let shell = Shell::new();
    write_program(&shell, "node", "#!/bin/sh\n");
    fs::create_dir(shell.path("precious")).unwrap();
    fs::write(shell.path("precious/file"), "x").unwrap();
    let dir = shell.path("precious");
    let names = [dir.to_str().unwrap(), "../precious", ".", "a/b", "a\\b"];
    for name in names {
        let mut command = shell.command("test -w echo --bin ./node --time-limit 1 --recovery 0 -n");
        let ended = CommandOutput::from_output(name, command.arg(name).output().unwrap());
        ended.assert_code(64);
        assert_single_line_error(&ended);
    }
    let long = "n".repeat(300);
    for name in [long.as_str(), "n\n1", "n\u{1b}[2J"] {
        let mut command = shell.command("test -w echo -n");
        let ended = CommandOutput::from_output(name, command.arg(name).output().unwrap());
        ended.assert_code(64);
        assert!(!ended.stderr.contains('\x1b'), "{ended:#?}");
    }
    assert_eq!(shell.read("precious/file"), "x");
    let seed = shell.command("node echo").env("SQUALL_SEED", "zzz").output().unwrap();
    CommandOutput::from_output("node echo", seed).assert_code(78);
}

/// Asserts that standard error is a single line that starts with the program name.
#[track_caller]
fn assert_single_line_error(ended: &CommandOutput) {
    assert!(ended.stderr.starts_with("squall: "), "{ended:#?}");
    assert_eq!(ended.stderr.trim_end().lines().count(), 1, "{ended:#?}");
}

fn write_program(shell: &Shell, name: &str, text: &str) {
    use std::os::unix::fs::PermissionsExt;
    fs::write(shell.path(name), text).unwrap();
    fs::set_permissions(shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn bin_with_arguments_suggests_the_correct_syntax() {
    let shell = Shell::new();
    fs::write(shell.path("node.py"), "print()\n").unwrap();
    let mut command = shell.command("test -w echo --bin");
    let ended = CommandOutput::from_output(
        "--bin",
        command.arg("python3 node.py --fast").output().unwrap(),
    );
    ended.assert_code(69);
    assert_single_line_error(&ended);
    let right = "; try: squall test -w echo --bin python3 -- node.py --fast\n";
    assert!(ended.stderr.ends_with(right), "{ended:#?}");
}

#[test]
fn help_has_examples_and_exit_codes() {
    let shell = Shell::new();
    let help = shell.run("test --help");
    help.assert_code(0);
    help.assert_stdout_contains("Exit codes:\n  0    held: no guarantee was violated\n");
    shell.run("replay --help").assert_code(0).assert_stdout_contains("Examples:\n  squall replay ");
    shell
        .run("help test")
        .assert_code(0)
        .assert_stdout_contains("Examples:\n  squall test broadcast --nemesis");
    shell.run("--help").assert_code(0).assert_stdout_contains("squall test broadcast");
    let welcome = shell.run("");
    welcome.assert_code(0).assert_stdout_contains("squall test echo --bin echo/node.py");
    let version = shell.run("--version");
    version.assert_code(0).assert_stdout_contains(env!("CARGO_PKG_VERSION"));
    version.assert_stdout_contains(env!("FULL_VERSION"));
}

#[test]
fn pasted_en_dash_is_accepted_in_a_flag() {
    let shell = Shell::new();
    let ended =
        shell.run("test -w broadcast \u{2013}-nemesis partition --time-limit 30 --seed 1 --json");
    ended.assert_code(0);
    assert_single_line_error(&ended);
    assert!(ended.stderr.contains("--nemesis"), "{ended:#?}");
    assert!(ended.verdict()["faults"]["partition"].as_u64() > Some(0), "{ended:#?}");
}

#[test]
fn space_separated_faults_are_rejected() {
    let shell = Shell::new();
    let ended = shell.run("test echo --bin cat --nemesis partition kill --time-limit 1");
    ended.assert_code(64);
    assert_single_line_error(&ended);
    assert!(ended.stderr.contains("--nemesis partition,kill"), "{ended:#?}");
}

#[test]
fn spaces_around_list_commas_are_ignored() {
    let shell = Shell::new();
    for list in ["partition, kill", "partition ,kill", "partition , kill", "=partition, kill"] {
        let line = "test echo --time-limit 9 --nemesis-interval 1 --seed 1 --json --nemesis";
        let verdict = shell.run(&format!("{line} {list}").replace(" =", "=")).verdict();
        assert_eq!(verdict["exit"], 0, "{list}");
        assert!(verdict["faults"]["kill"].as_u64() > Some(0), "{list}: {verdict}");
        assert!(verdict["faults"]["partition"].as_u64() > Some(0), "{list}: {verdict}");
    }
    let mut command = shell.command("test echo --time-limit 1 --seed 1 --nodes");
    let ended = CommandOutput::from_output("--nodes", command.arg("x, y ,z").output().unwrap());
    ended.assert_code(0).assert_stdout_contains("3 nodes");
}

#[test]
fn durations_accept_units() {
    let shell = Shell::new();
    let plan = |flags: &str| {
        shell.run(&format!("test echo --seed 1 {flags}")).assert_code(0);
        shell.read("store/latest/plan.json")
    };
    let plain = plan("--time-limit 60 --recovery 0.5 --latency 20 --rpc-timeout 1.5");
    assert_eq!(plain, plan("--time-limit 1m --recovery 500ms --latency 0.02s --rpc-timeout 1.5s"));
}

#[test]
fn consistency_models_are_validated_and_can_be_combined() {
    let shell = Shell::new();
    let test = "test -w txn-list-append --time-limit 2 --rate 20 --seed 1 --consistency-models";
    let ended = shell.run(&format!("{test} serial"));
    ended.assert_code(64);
    assert_single_line_error(&ended);
    shell.run(&format!("{test} read-committed,serializable")).assert_code(0);
    assert!(shell.read("store/latest/plan.json").contains("read-committed,serializable"));
}

#[test]
fn alternative_spellings_are_accepted() {
    let shell = Shell::new();
    for line in [
        "test echo --time-limit 2 --seed 1",
        "test --workload echo --time-limit 2 --nodes a,b --concurrency 2n --seed 1",
        "test echo --time-limit 2 -n a -n b --rate 0.5e",
        "test -w unique-ids --time-limit 2 --availability total --nemesis partition --seed 1",
        "test lin-kv --time-limit 9 --rate 50 --node-count 2 --concurrency 4n --latency 5 --seed 1",
    ] {
        let ended = shell.run(line);
        let code = if line.ends_with('e') { 64 } else { 0 };
        ended.assert_code(code);
    }
}

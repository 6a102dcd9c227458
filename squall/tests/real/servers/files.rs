//! Cluster files with mistakes, and as editors save them.

use std::fs;

use super::{RUN_LINE, example_shell, run_cluster_test, write_cluster_file};

/// A part of `strong.toml`, its replacement, the exit code, and the expected message. The message
/// must name the line of the replacement.
const MISTAKES: &[(&str, &str, i32, &str)] = &[
    ("time_limit =", "timelimit =", 65, "unknown key \"timelimit\"; did you mean time_limit?"),
    ("time_limit = \"6s\"", "time_limit = \"soon\"", 65, "expected seconds"),
    ("time_limit = \"6s\"", "time_limit = 6s", 65, "invalid TOML"),
    ("time_limit = \"6s\"", "pipeline = 4", 65, "--pipeline applies to store"),
    ("count = 3", "count = 1000", 65, "count must be a whole number from 1 to 100"),
    ("port = 8000", "prot = 8000", 65, "did you mean port?"),
    ("port = 8000", "port = 80000", 65, "from 1 to 65535"),
    ("[nodes.n]", "[nodes.\"a b\"]", 65, "a node cannot be called"),
    ("{members}", "{membres}", 65, "unknown placeholder \"membres\"; did you mean members?"),
    ("do = \"partition\"", "do = \"partition-link\"", 65, "exactly two nodes"),
    ("do = \"partition\"", "do = \"partion\"", 65, "did you mean partition?"),
    ("[\"n2\"]", "[\"n7\"]", 65, "unknown node \"n7\""),
    ("GET /kv/{key}", "/kv/{key}", 65, "ask must be a method and a path"),
    ("GET /kv/{key}", "GET /kv/{id}", 65, "unknown placeholder \"id\""),
    ("\"/value\"", "\"value\"", 65, "is not a JSON pointer"),
    ("\"precondition-failed\"", "\"conflict!\"", 65, "unknown error"),
    ("[http.cas]", "[http.swap]", 65, "unknown key \"swap\""),
    (RUN_LINE, "run = \"no-such-server\"", 69, "no-such-server: not found"),
    (RUN_LINE, "run = \"true\"", 69, "must stay in the foreground"),
    ("count = 3", "first = \"echo no space; exit 2\"\ncount = 3", 69, "log ends with:\n  no space"),
    ("time_limit = \"6s\"", "setup = \"exit 4\"", 69, "setup failed with exit status 4"),
];

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_mistake_is_reported_with_its_line() {
    let shell = example_shell();
    let original = shell.read("strong.toml");
    for (old, new, code, message) in MISTAKES {
        write_cluster_file(&shell, &[(old, new)]);
        let line = original[..original.find(old).unwrap()].split('\n').count();
        let ended = run_cluster_test(&shell, "test.toml");
        let is_reported =
            ended.stderr.contains(&format!("test.toml:{line}: ")) && ended.stderr.contains(message);
        assert!(is_reported && ended.code == Some(*code), "{new}, line {line}: {ended:#?}");
    }
    assert!(!shell.path("store/latest").exists());
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_port_that_never_opens_is_reported_with_the_end_of_the_log() {
    let shell = example_shell();
    write_cluster_file(&shell, &[(RUN_LINE, "run = \"seq 100; echo still loading; sleep 600\"")]);
    let ended = run_cluster_test(&shell, "test.toml --init-timeout 3");
    let err = &ended.assert_code(69).stderr;
    assert!(err.contains("test.toml:9: n1 did not open port 8000 within 3 s"), "{err}");
    assert!(err.ends_with("  100\n  still loading\n") && !err.contains("  50\n"), "{err}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn a_byte_order_mark_crlf_and_utf16_are_accepted() {
    let shell = example_shell();
    write_cluster_file(&shell, &[(RUN_LINE, "run = '''\npython3 \\\n  server.py\n'''")]);
    let text = format!("\u{feff}{}", shell.read("test.toml").replace('\n', "\r\n"));
    fs::write(shell.path("test.toml"), &text).unwrap();
    run_cluster_test(&shell, "test.toml --nemesis none --time-limit 3").assert_code(0);
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(shell.path("test.toml"), &utf16).unwrap();
    run_cluster_test(&shell, "test.toml --nemesis none --time-limit 3").assert_code(0);

    fs::write(shell.path("test.toml"), &utf16[2..]).unwrap();
    assert!(
        run_cluster_test(&shell, "test.toml").assert_code(65).stderr.contains("save it as UTF-8")
    );
    assert!(
        run_cluster_test(&shell, "missing.toml").assert_code(66).stderr.contains("missing.toml")
    );
}

#[test]
fn proxies_refuse_a_server_with_a_fixed_port() {
    let shell = example_shell();
    write_cluster_file(&shell, &[("\"{port}\"", "8000")]);
    let ended = run_cluster_test(&shell, "test.toml --network proxies");
    assert!(ended.assert_code(69).stderr.contains("test.toml:9: with proxies"), "{ended:?}");
}

#[test]
#[ignore = "needs namespaces and FUSE"]
fn every_node_needs_a_client() {
    let shell = example_shell();
    fs::write(
        shell.path("test.toml"),
        "client = 'redis'\n[nodes.n]\ncount = 3\nport = 1\nrun = 'true'",
    )
    .unwrap();
    let ended = run_cluster_test(&shell, "test.toml --concurrency 2");
    assert!(ended.assert_code(64).stderr.contains("each of the 3 nodes"), "{ended:?}");
}

//! The stages of the database, without running a service. `cargo xtask sessions` tests the rest.

use std::fs;

use crate::shell::{CommandOutput, Shell, repo_path};

const FIRST_SPEC: &str = "specs/56-database-replication.md";

/// Returns a command's output as one line, since sentences are wrapped.
fn unwrapped(output: &CommandOutput) -> String {
    Vec::from_iter(output.stdout.split_whitespace()).join(" ")
}

fn start(shell: &Shell, args: &str) -> String {
    unwrapped(shell.run(&format!("learn start {args}")).assert_code(0))
}

#[test]
fn the_first_stage_copies_the_learners_library_and_replaces_nothing() {
    let shell = Shell::new();
    start(&shell, "key-value-server --lang python");
    start(&shell, "rpc-library --lang python");
    for name in ["my-rpc/frames.py", "my-rpc/backoff.py", "my-rpc/tokens.py", "my-kv/server.py"] {
        fs::write(shell.path(name), name).unwrap();
    }
    fs::write(shell.path("my-kv/tokens.py"), "mine").unwrap();

    let text = start(&shell, "database-replication");
    assert!(text.contains("Copied your RPC library from my-rpc"), "{text}");
    assert!(text.contains("are not replaced: tokens.py") && text.contains(FIRST_SPEC), "{text}");
    assert_eq!(shell.read("my-kv/frames.py"), "my-rpc/frames.py");
    assert_eq!(shell.read("my-kv/backoff.py"), "my-rpc/backoff.py");
    assert_eq!(shell.read("my-kv/server.py"), "my-kv/server.py");
    assert_eq!(shell.read("my-kv/tokens.py"), "mine");
    assert!(!shell.path("my-kv/counter.py").exists());
}

#[test]
fn a_library_in_another_language_is_not_used() {
    let shell = Shell::new();
    start(&shell, "key-value-server --lang go");
    start(&shell, "rpc-library --lang python");
    assert!(start(&shell, "database-replication").contains("which you need not use: rpc/"));
    assert!(!shell.read("my-kv/rpc/frames.go").contains(concat!("TO", "DO")));
}

#[test]
fn later_stages_add_only_their_specification() {
    let shell = Shell::new();
    start(&shell, "key-value-server --lang python");
    start(&shell, "database-replication");
    for name in ["my-kv/frames.py", "my-kv/log.py"] {
        fs::remove_file(shell.path(name)).unwrap();
    }

    for lesson in ["database-failover", "key-value-server", "database-replication"] {
        start(&shell, lesson);
        assert!(!shell.path("my-kv/frames.py").exists() && !shell.path("my-kv/log.py").exists());
    }
    assert!(shell.path("my-kv/specs/58-database-failover.md").is_file());
    assert!(!shell.path("my-kv/saved-data").exists());
}

#[test]
fn a_new_directory_starts_from_the_previous_sample_with_its_data() {
    let shell = Shell::new();
    start(&shell, "database-partitioning --lang go --dir again");
    let sample = repo_path("lessons/projects/kv/56-database-replication/solution/go");
    for name in ["server.go", "saved-data/database-replication.json"] {
        let expected = fs::read_to_string(sample.join(name)).unwrap();
        assert_eq!(shell.read(&format!("again/{name}")), expected);
    }
    assert!(sample.join("log.go.removed").is_file());
    assert!(!shell.path("again/log.go").exists() && !shell.path("again/log.go.removed").exists());

    let solution = shell.run("learn solution database-replication --lang go --anyway").stdout;
    assert!(solution.contains("==> server.go <==") && solution.contains("The solution removes"));
    assert!(!solution.contains("==> saved-data") && !solution.contains(".removed <=="));
}

#[test]
fn a_project_from_scratch_continues_and_is_told_which_program_it_lacks() {
    let shell = Shell::new();
    start(&shell, "key-value-server --from-scratch --lang python");
    assert!(start(&shell, "database-files").contains("spec/61-database-files.md"));
    assert!(!shell.path("my-kv/rpc_client.py").exists());

    let text = unwrapped(&shell.run("learn check database-files"));
    assert!(text.contains("squall-run.toml has no command for files under [programs]"), "{text}");
}

#[test]
fn the_path_has_no_background_and_skips_its_optional_stage() {
    let shell = Shell::new();
    let listing = shell.run("learn --path database").stdout;
    assert!(listing.contains("(optional)") && listing.contains("0 of 8 done"), "{listing}");
    assert!(!listing.contains("Background"), "{listing}");

    fs::write(shell.path("squall-progress.txt"), "path database\n59-database-long-life 2\n")
        .unwrap();
    shell.run("learn").assert_stdout_contains("next  squall learn database-files");
    shell.run("learn next").assert_stdout_contains("PUT /files/NAME");
}

//! `squall clean`, and the store's `.gitignore`.

use std::fs;
use std::path::PathBuf;

use crate::shell::Shell;

fn save_run(shell: &Shell) -> PathBuf {
    shell.run("test echo --time-limit 1 --seed 1").assert_code(0);
    shell.path("store/latest").canonicalize().unwrap()
}

#[test]
fn git_ignores_the_runs_in_any_store_but_no_file_of_the_user() {
    let shell = Shell::new();
    save_run(&shell);
    assert!(shell.read("store/.gitignore").ends_with("\n*\n"));

    for dir in ["mine", "ruled"] {
        fs::create_dir(shell.path(dir)).unwrap();
    }
    fs::write(shell.path("ruled/.gitignore"), "*.tmp\n").unwrap();
    for store in ["mine", "ruled", ".", "new/.."] {
        shell.run(&format!("test echo --time-limit 1 --seed 1 --store {store}")).assert_code(0);
        assert!(shell.read(&format!("{store}/latest/.gitignore")).ends_with("\n*\n"), "{store}");
    }

    // Beside the user's files, only squall's own names are listed.
    let rules = shell.read("mine/.gitignore");
    assert!(rules.contains("\n/latest\n") && !rules.contains("\n*"), "{rules}");
    assert_eq!(shell.read("ruled/.gitignore"), "*.tmp\n");
    assert!(!shell.path(".gitignore").exists());
    shell.run("clean --keep 0 --store mine").assert_stdout_contains("Removed 1 of 1");
}

#[test]
fn the_oldest_runs_are_removed() {
    let shell = Shell::new();
    let runs = [(); 3].map(|()| save_run(&shell));
    for flags in ["", "--keep 0 --dry-run", "--older-than 1"] {
        shell.run(&format!("clean {flags}")).assert_code(0);
        assert!(runs[0].exists(), "{flags}");
    }

    shell.run("clean --keep 2").assert_stdout_contains("Removed 1 of 3 runs");
    assert_eq!(runs.map(|run| run.exists()), [false, true, true]);
    shell.run("replay").assert_code(0);
}

#[test]
fn every_kind_of_run_is_recognized() {
    let shell = Shell::new();
    shell.run("hunt lin-kv --impl paxos --runs 200 -- --without adopt").assert_code(1);
    shell.run("test kafka --time-limit 2 --seed 1").assert_code(0);
    shell.run("test echo --time-limit 1 --seeds 0..4 --shard 0/1").assert_code(0);
    shell.run("bench echo --time-limit 1 --vary rate=5,10").assert_code(0);

    let output = shell.run("clean --keep 0");
    assert!(output.stdout.starts_with("Removed"), "{output:#?}");
    for workload in ["lin-kv", "kafka", "echo"] {
        assert_eq!(shell.path("store").join(workload).read_dir().unwrap().count(), 0, "{workload}");
    }
    assert!(!shell.path("store/latest").is_symlink());
}

#[test]
fn a_run_with_a_file_of_the_user_is_kept_whole() {
    let shell = Shell::new();
    let names = ["notes.txt", "node-logs/n0-old.log", "plan-mine.json", "replaced-files.zip"];
    for name in names {
        let file = save_run(&shell).join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "mine").unwrap();
    }
    let plan = save_run(&shell).join("plan.json");
    fs::write(&plan, fs::read_to_string(&plan).unwrap().replace("\"0x1\"", "\"0x2\"")).unwrap();
    std::os::unix::fs::symlink(shell.path(""), save_run(&shell).join("elle")).unwrap();
    fs::rename(save_run(&shell), shell.path("store/echo/my-bug")).unwrap();
    let of_maelstrom = shell.path("store/echo/20230101T120000.000+0100");
    fs::create_dir(&of_maelstrom).unwrap();
    fs::write(of_maelstrom.join("results.edn"), "{}").unwrap();

    let output = shell.run("clean --keep 0");
    output.assert_stdout_contains("Removed 0 of 6 runs").assert_stdout_contains("been edited");
    for name in names {
        output.assert_stdout_contains(name);
    }
    assert!(of_maelstrom.join("results.edn").exists());
}

#[test]
fn a_file_of_the_user_survives_under_a_name_that_squall_uses() {
    let shell = Shell::new();
    let names = ["plan-2.json", "needed.json", "node-logs/n1.log", "history.txt", "rate.svg"];
    let files = names.map(|name| save_run(&shell).join(name));
    for file in &files {
        // Where a file is replaced, even its length stays the same.
        let length = fs::read(file).map_or(4, |bytes| bytes.len());
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "x".repeat(length)).unwrap();
    }

    for flags in ["", "--unverified"] {
        shell.run(&format!("clean --keep 0 {flags}")).assert_stdout_contains("Removed 0 of 5");
        assert!(files.iter().all(|file| file.exists()));
    }
}

#[test]
fn a_run_of_an_older_version_is_removed_only_on_request() {
    let shell = Shell::new();
    let runs = [(); 2].map(|()| save_run(&shell));
    for run in &runs {
        fs::remove_file(run.join(".squall-manifest")).unwrap();
    }
    fs::write(runs[1].join("plan-2.json"), "{}").unwrap();

    let output = shell.run("clean --keep 0");
    output.assert_stdout_contains("Removed 0 of 2").assert_stdout_contains("--unverified");
    shell.run("clean --keep 0 --unverified").assert_stdout_contains("Removed 1 of 2");
    assert_eq!(runs.map(|run| run.exists()), [false, true]);
}

#[test]
fn files_that_squall_adds_later_do_not_keep_a_run() {
    let shell = Shell::new();
    shell.run("hunt lin-kv --impl paxos --runs 200 -- --without adopt").assert_code(1);
    shell.run("replay --shrink").assert_code(1);
    shell.run("analyze --write").assert_code(1);
    assert!(shell.path("store/latest/needed.json").exists());
    shell.run("clean --keep 0").assert_stdout_contains("Removed 1 of 1");
}

#[test]
fn shrinking_again_keeps_an_edited_plan() {
    let shell = Shell::new();
    shell.run("hunt lin-kv --impl paxos --runs 200 -- --without adopt").assert_code(1);
    fs::write(shell.path("store/latest/needed.json"), "mine").unwrap();

    let output = shell.run("replay --shrink");
    assert!(output.stderr.contains("needed.json: it has been edited"), "{output:#?}");
    assert_eq!(shell.read("store/latest/needed.json"), "mine");
}

#[test]
fn a_file_named_like_a_link_is_not_overwritten() {
    let shell = Shell::new();
    fs::write(shell.path("current"), "mine").unwrap();
    for _ in 0..2 {
        shell.run("test echo --time-limit 1 --seed 1 --store .").assert_code(0);
    }
    assert_eq!(shell.read("current.copy-1"), "mine");
    assert!(!shell.path("current.copy-2").exists());
}

#[test]
fn the_newest_remaining_run_becomes_the_latest() {
    let shell = Shell::new();
    fs::write(save_run(&shell).join("notes.txt"), "mine").unwrap();
    save_run(&shell);

    shell.run("clean --keep 0").assert_stdout_contains("Removed 1 of 2 runs");
    shell.run("replay").assert_code(0).assert_stdout_contains("identical run");
}

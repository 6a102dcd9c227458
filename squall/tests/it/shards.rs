//! `squall test --shard` and `squall merge`.

use std::fs;

use serde_json::Value;

use crate::shell::Shell;

/// A sweep in which more than ten seeds are broken, but not all.
const SWEEP: &str = "test stream --node-count 3 --rate 20 --time-limit 3 --recovery 2 \
    --nemesis kill --nemesis-interval 1 --assert ok-fraction>0.95 --seeds 7..68";
const BUG_FLAGS: &str = "-- --without save-offsets";
const SMALL_SWEEP: &str = "test echo --time-limit 1 --seeds 0..6";

/// Replaces the path of every run in a report, since it contains the time.
fn without_paths(report: &str) -> String {
    let parts = report.split_inclusive([' ', '"', '\n']);
    parts.map(|part| if part.contains("/stream/") { "PATH " } else { part }).collect()
}

fn shard_file(shell: &Shell, verdict: &Value) -> std::path::PathBuf {
    shell.path(verdict["paths"]["sweep"].as_str().expect("a path")).with_file_name("shard.jsonl")
}

#[test]
#[ignore = "slow: three sweeps of 61 seeds"]
fn eight_merged_shards_equal_the_unsharded_sweep() {
    let shell = Shell::new();
    for index in 0..8 {
        shell
            .run(&format!("{SWEEP} --shard {index}/8 --store shards/{index} --jobs 1 {BUG_FLAGS}"));
    }
    // The shards come from other machines.
    fs::rename(shell.path("shards"), shell.path("copied")).unwrap();

    let whole = shell.run(&format!("{SWEEP} {BUG_FLAGS}"));
    let merged = shell.run("merge copied");
    assert_eq!(
        without_paths(&merged.assert_code(1).stdout),
        without_paths(&whole.assert_code(1).stdout)
    );
    merged
        .assert_stdout_contains("61 seeds: held ")
        .assert_stdout_contains("more in sweep.jsonl")
        .assert_stdout_contains("needs ");

    let whole = shell.run(&format!("{SWEEP} --json --junit whole.xml {BUG_FLAGS}"));
    let merged = shell.run("merge copied/7 copied --json --junit merged.xml");
    assert_eq!(without_paths(&merged.stdout), without_paths(&whole.stdout));
    assert_eq!(shell.read("merged.xml"), shell.read("whole.xml"));
    let rows = |verdict: &Value| shell.read(verdict["paths"]["sweep"].as_str().unwrap());
    assert_eq!(rows(&merged.verdict()), rows(&whole.verdict()));
    fs::remove_dir_all(shell.path("copied")).unwrap();
    shell.run("replay latest").assert_code(1);
    for run in merged.verdict()["runs"].as_array().unwrap() {
        shell.run(&format!("replay {}", run.as_str().unwrap())).assert_code(1);
    }
}

#[test]
fn merge_refuses_missing_overlapping_mismatched_and_damaged_shards() {
    let shell = Shell::new();
    let shard =
        |flags: &str| shell.run(&format!("{SMALL_SWEEP} --json {flags}")).assert_code(0).verdict();
    let refusal = |dirs: &str, code: i32, text: &str| {
        let ended = shell.run(&format!("merge {dirs}"));
        assert!(ended.assert_code(code).stderr.contains(text), "{}", ended.stderr);
    };
    shard("--shard 0/2 --store a");
    let second = shard("--shard=1/2 --store=b");
    shard("--shard 1/2 --store again");
    shard("--shard 1/3 --store thirds");
    shard("--shard 1/2 --store faster --rate 9");
    shard("--store unsharded");
    shell.run("merge a b").assert_code(0).assert_stdout_contains("6 seeds: held 6");
    refusal("a", 65, "1 of 2 shards is missing or unfinished: 1/2");
    refusal("a b again", 65, "are both shard 1/2");
    refusal("a thirds", 65, "they are shards 0/2 and 1/3");
    refusal("a faster", 65, "--rate 9");
    refusal("a b unsharded", 66, "unsharded contains no finished shard");
    refusal("a nowhere", 66, "cannot read nowhere");

    let path = shard_file(&shell, &second);
    let text = fs::read_to_string(&path).unwrap();
    for (damaged, message) in [
        (text[..text.len() - 20].to_owned(), "line 4"),
        (text.replace("\"seed\":4", "\"seed\":3"), "expected seed 0x4"),
        (text.replace("\"programs\":[]", "\"programs\":[1]"), "different contents"),
        (text.replace("\"v\":1,\"w", "\"v\":2,\"w"), "needs a newer version"),
    ] {
        fs::write(&path, damaged).unwrap();
        refusal("a b", 65, message);
    }
}

#[test]
fn an_invalid_shard_is_a_usage_error() {
    let shell = Shell::new();
    for (flags, text) in [
        ("--shard 2/2", "numbered from 0 to 1"),
        ("--shard 0/7", "more shards than seeds"),
        ("--shard 3", "expected I/N"),
        ("--shard 0/0", "expected I/N"),
        ("--shard 0/2 --double", "--double"),
    ] {
        let ended = shell.run(&format!("{SMALL_SWEEP} {flags}"));
        assert!(ended.assert_code(64).stderr.contains(text), "{}", ended.stderr);
    }
    shell.run("test echo --shard 0/2").assert_code(64);
}

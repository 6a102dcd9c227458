//! Tests that run real programs: the measurement helpers, and Cargo.

mod features;

use std::path::Path;

use xtask::measure::{Program, ScratchDir, count_instructions, latest_results, median_wall_time};

fn shell(script: &str) -> Program {
    Program::new("sh").args(["-c", script])
}

#[test]
fn a_program_is_run_to_its_end() {
    let ran = shell("echo out; echo err >&2; exit 3").run().expect("sh starts");
    assert_eq!((ran.code, ran.stdout.as_str(), ran.stderr.as_str()), (Some(3), "out\n", "err\n"));
    let error =
        shell("echo one >&2; echo two >&2; exit 3").run_checked().expect_err("the exit code is 3");
    assert_eq!(error.to_string(), "sh ended with exit code 3: one | two");
    assert!(Program::new("there-is-no-such-program").run().is_err());
}

/// The output exceeds the capacity of both pipes, and neither may block the other.
#[test]
fn a_program_may_say_much() {
    let ran = shell("head -c 300000 /dev/zero >&2; head -c 300000 /dev/zero").run_checked();
    let ran = ran.expect("the script succeeds");
    assert_eq!((ran.stdout.len(), ran.stderr.len()), (300_000, 300_000));
}

#[test]
fn nothing_is_on_standard_input() {
    let ran = shell("cat; echo end").run_checked().expect("the script terminates");
    assert_eq!(ran.stdout, "end\n");
}

#[test]
fn folder_and_environment_are_as_asked() {
    let scratch = ScratchDir::new("folder").expect("the scratch directory can be created");
    let ran = shell("pwd; echo $WORD").current_dir(scratch.path()).env("WORD", "said");
    let ran = ran.run_checked().expect("the script succeeds");
    let lines = ran.stdout.lines().collect::<Vec<_>>();
    assert_eq!(Path::new(lines[0]).canonicalize().ok(), scratch.path().canonicalize().ok());
    assert_eq!(lines[1], "said");
    let path = scratch.path().to_path_buf();
    drop(scratch);
    assert!(!path.exists(), "the scratch directory is removed on drop");
}

#[test]
fn wall_time_is_that_of_the_program() {
    let median = median_wall_time(3, || shell("sleep 0.05")).expect("sleep succeeds");
    assert_eq!(median.all.len(), 3);
    assert!(median.value >= 0.05, "{median:?}");
}

/// `awk` builds a 32 MiB string. It replaces the shell via `exec`, so it is the process that is
/// sampled.
#[test]
#[cfg(target_os = "linux")]
fn memory_is_that_of_the_program() {
    let bytes = squall_harness::with_enough_time("a sample of at least 32 MiB", |factor| {
        let script = format!(
            "exec awk 'BEGIN {{ s = \"x\"; for (i = 0; i < 25; i++) s = s s; \
             system(\"sleep \" {factor} / 10); print length(s) }}'"
        );
        let ran = shell(&script).run_checked().expect("awk is installed");
        assert_eq!(ran.stdout, "33554432\n");
        ran.resident_bytes_max.filter(|bytes| *bytes >= 32 << 20)
    });
    assert!(bytes < 512 << 20, "{bytes} bytes");
}

#[test]
fn json_lines_are_read() {
    let ran =
        shell("echo '{\"a\":1}'; echo; echo '[2]'").run_checked().expect("the script succeeds");
    let lines = ran.json_lines().expect("the output is JSON");
    assert_eq!(lines, [serde_json::json!({"a": 1}), serde_json::json!([2])]);
    let ran = shell("echo no").run_checked().expect("the script succeeds");
    assert!(ran.json_lines().is_err());
}

#[test]
fn results_of_the_newest_run_are_read() {
    let scratch = ScratchDir::new("results").expect("the scratch directory can be created");
    assert!(latest_results(scratch.path()).is_err());
    let make = "mkdir -p store/latest; echo '{\"verdict\":\"held\"}' > store/latest/results.json";
    shell(make).current_dir(scratch.path()).run_checked().expect("the script succeeds");
    let results = latest_results(scratch.path()).expect("the results exist");
    assert_eq!(results["verdict"], "held");
}

/// Two runs of a program have the same instruction count to within 0.1%.
#[test]
#[ignore = "needs valgrind"]
fn instructions_are_counted() {
    let first =
        count_instructions(Path::new("/usr/bin/true"), &[]).expect("/usr/bin/true succeeds");
    let first = first.expect("valgrind is installed");
    let again =
        count_instructions(Path::new("/usr/bin/true"), &[]).expect("/usr/bin/true succeeds");
    let again = again.expect("valgrind is still installed");
    assert!(first > 1_000, "{first}");
    assert!(first.abs_diff(again) * 1_000 <= first, "{first} and {again}");
}

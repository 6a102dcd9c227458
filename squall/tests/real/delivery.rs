//! `squall test --command` delivers its reports, and its other changes whole or not at all.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::process::{Command, Stdio};

use crate::flaky_tests::run;
use crate::shell::Shell;

pub(crate) fn natively(shell: &Shell, script: &str) {
    let status = Command::new("sh").args(["-ec", script]).current_dir(shell.path("")).status();
    assert!(status.unwrap().success(), "{script}");
}

fn project(script: &str) -> Shell {
    let shell = Shell::new();
    natively(&shell, script);
    shell
}

/// Asserts that `script` keeps unrelated changes from arriving, but not a report.
#[track_caller]
fn assert_withheld(shell: &Shell, script: &str, reason: &str) {
    natively(shell, "echo old > state; echo old > junit.xml");
    let script = format!("set -e; {script}; echo new | tee state added junit.xml");
    let output = run(shell, "test --json", &script);
    output
        .assert_code(0)
        .assert_stdout_contains(reason)
        .assert_stdout_contains("changed-files.zip");

    assert_eq!([shell.read("state"), shell.read("junit.xml")], ["old\n", "new\n"]);
    assert!(!shell.path("added").exists());
}

#[test]
fn an_open_database_gets_no_journal_from_a_test() {
    let shell = project("echo old > app.db");
    let _server = File::open(shell.path("app.db")).unwrap();
    assert_withheld(&shell, "echo new > app.db-wal", "has app.db open");
    assert!(!shell.path("app.db-wal").exists());
}

#[test]
fn a_file_that_is_only_mapped_is_not_replaced() {
    const SERVER: &str = "import mmap, os
view = mmap.mmap(os.open('table', os.O_RDWR), 0)
os.closerange(3, 64)
os.write(1, b'.')
os.read(0, 1)";

    let shell = project("echo old > table");
    let mut command = Command::new("python3");
    command.args(["-c", SERVER]).current_dir(shell.path(""));
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    server.stdout.take().unwrap().read_exact(&mut [0]).unwrap();

    assert_withheld(&shell, "echo new > table", "has table open");
    server.wait().unwrap();
}

#[test]
fn a_change_that_cannot_be_delivered_withholds_the_others() {
    for (before, script, reason, after) in [
        ("mkdir old; : > old/a", "mv old new; : > new/report.xml", "renamed old", "! -e new"),
        ("echo 1 > cov.csv; : > a", "rm a; mv cov.csv b; : > cov.csv", "renamed a", "-s cov.csv"),
        (": > a", "mv a b", "removed or renamed a", "! -e b"),
        (": > db; : > db-journal", "echo > db; rm db-journal", "renamed db-journal", "! -s db"),
        ("mkdir .git", ": > .git/HEAD", "belongs to Git", "! -e .git/HEAD"),
        (": > a; ln a b", "echo >> a", "other hard links", "a -ef b"),
        (": > a", "ln a b", "other hard links", "! -e b"),
        ("ln -s a b", "rm b; : > b", "changed the type of b", "-L b"),
        ("mkdir reports; : > a", "rm a; : > reports/view.py", "renamed a", "! -e reports/view.py"),
    ] {
        let shell = project(before);
        assert_withheld(&shell, script, reason);
        natively(&shell, &format!("test {after}"));
    }
}

#[test]
fn modes_and_links_arrive_as_the_command_left_them() {
    let shell = project("mkdir -m 755 shared; : > notes; chmod 644 notes; ln -s notes link");
    let script = "mkdir -m 700 keys; echo key > keys/a; ln keys/a b; ln -sf b link; \
                  chmod 750 shared; chmod 444 notes; mkfifo pipe";
    run(&shell, "test", script).assert_code(0);

    let mode = |name: &str| shell.path(name).metadata().unwrap().mode() & 0o777;
    assert_eq!(["keys", "shared", "notes"].map(mode), [0o700, 0o750, 0o444]);
    natively(&shell, "test keys/a -ef link; test -p pipe; test ! -e .squall-delivery-*");
}

#[test]
fn a_report_replaces_an_earlier_one_that_is_open_in_a_viewer() {
    let shell = project("mkdir htmlcov; echo old > htmlcov/index.html; : > htmlcov/gone.html");
    let _viewer = File::open(shell.path("htmlcov/index.html")).unwrap();
    let script = "rm -r htmlcov; mkdir htmlcov; echo new > htmlcov/index.html";
    run(&shell, "test", script).assert_code(0).assert_stdout_contains("replaced-files.zip");

    assert_eq!(shell.read("htmlcov/index.html"), "new\n");
    assert!(!shell.path("htmlcov/gone.html").exists());
}

#[test]
fn a_report_with_any_name_is_recognized_by_its_format() {
    let shell = project(": > stale");
    assert_withheld(
        &shell,
        "rm stale; mkdir out; echo '<testsuite/>' > out/a.xml",
        "renamed stale",
    );
    assert_eq!(shell.read("out/a.xml"), "<testsuite/>\n");
}

#[test]
fn a_pruned_cache_and_a_refreshed_git_index_withhold_nothing() {
    let shell = project("mkdir .cache .git; : > .cache/a; : > .git/index");
    run(&shell, "test", "rm .cache/a; echo > .git/index; echo new > state").assert_code(0);
    assert_eq!([shell.read("state"), shell.read(".git/index")], ["new\n", ""]);
}

#[test]
fn the_file_that_receives_the_verdict_is_not_replaced() {
    let shell = Shell::new();
    let mut command = shell.command("test --json --command");
    command.arg("echo new > report.txt").stdout(File::create(shell.path("report.txt")).unwrap());
    assert!(command.status().unwrap().success());
    assert!(shell.read("report.txt").contains("has report.txt open"));
}

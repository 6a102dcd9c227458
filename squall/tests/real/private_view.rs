//! Simulated runs change only their own view of the files.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use squall_harness::{ChildGuard, wait_until};

use crate::flaky_tests::run;
use crate::shell::Shell;

/// It never undoes anything, and fails unless it finds the original files.
const VANDAL: &str = r#"set -e
for dir in . "$HOME"; do
    test "$(cat "$dir/notes.txt")" = original
    echo changed > "$dir/notes.txt"
    mv "$dir/docs" "$dir/moved"
    rm "$dir/moved/guide.txt"
    mkdir "$dir/new"
done
"#;

fn add_files(dir: &Path) {
    fs::create_dir_all(dir.join("docs")).unwrap();
    for name in ["notes.txt", "docs/guide.txt", "docs/index.txt"] {
        fs::write(dir.join(name), "original").unwrap();
    }
}

fn read_tree(dir: &Path, files: &mut BTreeMap<PathBuf, Option<Vec<u8>>>) {
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        files.insert(path.clone(), fs::read(&path).ok());
        if path.is_dir() {
            read_tree(&path, files);
        }
    }
}

fn read_from_archive(archive: &Path, file: &Path) -> String {
    let mut archive = zip::ZipArchive::new(fs::File::open(archive).unwrap()).unwrap();
    let name = file.canonicalize().unwrap().to_str().unwrap()[1..].to_owned();
    let mut text = String::new();
    archive.by_name(&name).unwrap().read_to_string(&mut text).unwrap();
    text
}

#[test]
fn a_hunt_leaves_the_project_and_the_home_directory_intact_however_it_ends() {
    let endings: [(&str, Option<Signal>, &[i32]); 4] = [
        ("--runs 4", None, &[0]),
        // The verdict is unknown if the budget ends during the first run.
        ("--budget 0.3", None, &[0, 2]),
        ("--runs 1000000", Some(Signal::SIGINT), &[]),
        ("--runs 1000000", Some(Signal::SIGKILL), &[]),
    ];
    for (extent, signal, codes) in endings {
        let (shell, others) = (Shell::new(), Shell::new());
        let [home, scratch] = ["home", "scratch"].map(|name| others.path(name));
        let dirs = [shell.path(""), home.clone()];
        dirs.iter().for_each(|dir| add_files(dir));
        fs::create_dir(&scratch).unwrap();
        let snapshot = || {
            let mut files = BTreeMap::new();
            dirs.iter().for_each(|dir| read_tree(dir, &mut files));
            files
        };
        let before = snapshot();

        let mut command = shell.command(&format!("hunt --jobs 2 {extent}"));
        command.args(["--command", VANDAL, "--store"]).arg(others.path("store"));
        command.env("HOME", &home).env("TMPDIR", &scratch).stdout(Stdio::null());
        let mut squall = ChildGuard::spawn(&mut command);
        if let Some(signal) = signal {
            wait_until("a run to change a file", || has_file_named(&scratch, "new"));
            kill(Pid::from_raw(squall.id().cast_signed()), signal).unwrap();
        }

        let status = squall.wait().unwrap();
        assert!(signal.is_some() || codes.contains(&status.code().unwrap()), "{extent}: {status}");
        wait_until("the views to be removed", || fs::read_dir(&scratch).unwrap().next().is_none());
        assert_eq!(snapshot(), before, "{extent}, {signal:?}");
    }
}

/// The directories may vanish while they are read.
pub(crate) fn has_file_named(dir: &Path, name: &str) -> bool {
    fs::read_dir(dir).into_iter().flatten().flatten().any(|entry| {
        entry.file_name() == name
            || entry.file_type().is_ok_and(|it| it.is_dir()) && has_file_named(&entry.path(), name)
    })
}

#[test]
fn a_command_that_stops_early_only_in_the_simulation_changes_nothing_outside_it() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    run(&shell, "hunt", "test ! -d /squall-data && rm notes.txt").assert_code(1);
    assert_eq!(shell.read("notes.txt"), "original");
}

#[test]
fn a_finding_keeps_the_files_that_it_changed() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    let script = "echo changed > notes.txt; mv docs moved; rm moved/index.txt; false";
    run(&shell, "hunt --runs 1", script).assert_code(1).assert_stdout_contains("notes.txt");

    let list = shell.read("store/latest/changed-files.txt");
    let verbs = Vec::from_iter(list.lines().map(|line| line.split(' ').next().unwrap()));
    assert_eq!(verbs, ["removed", "renamed", "modified"], "{list}");
    let archive = shell.path("store/latest/changed-files.zip");
    assert_eq!(read_from_archive(&archive, &shell.path("notes.txt")), "changed\n");
    assert_eq!(shell.read("notes.txt"), "original");
}

#[test]
fn one_test_delivers_its_report_but_removes_and_loses_nothing() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    let script = "mkdir out; echo report > out/junit.xml; echo changed > notes.txt; rm -r docs";
    run(&shell, "test", script).assert_code(0).assert_stdout_contains("out/junit.xml");
    assert_eq!([shell.read("out/junit.xml"), shell.read("notes.txt")], ["report\n", "original"]);
    assert_eq!(shell.read("docs/guide.txt"), "original");

    run(&shell, "test", "mkdir -p out; echo changed > notes.txt").assert_code(0);
    assert_eq!(shell.read("notes.txt"), "changed\n");
    let archive = shell.path("store/latest/replaced-files.zip");
    assert_eq!(read_from_archive(&archive, &shell.path("notes.txt")), "original");

    // Neither a replay nor a run that is cut short delivers anything.
    fs::remove_dir_all(shell.path("out")).unwrap();
    shell.run("replay").assert_code(0);
    run(&shell, "test --time-limit 1", "mkdir out; : > out/partial; sleep 9").assert_code(1);
    assert!(!shell.path("out").exists());
}

#[test]
fn a_delivery_never_writes_through_a_link_that_the_run_has_replaced() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    std::os::unix::fs::symlink("docs", shell.path("link")).unwrap();
    run(&shell, "test", "rm link; mkdir link; echo changed > link/guide.txt").assert_code(0);
    assert_eq!(shell.read("docs/guide.txt"), "original");
}

#[test]
fn a_delivery_spares_other_links_and_what_a_killed_command_has_changed() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    fs::hard_link(shell.path("notes.txt"), shell.path("work.txt")).unwrap();
    run(&shell, "test", "sed -i s/original/changed/ work.txt").assert_code(0);
    assert_eq!(shell.read("work.txt"), "original");
    fs::remove_file(shell.path("work.txt")).unwrap();
    run(&shell, "test", "echo changed > notes.txt; kill -9 $$").assert_code(1);
    run(&shell, "test", "mv docs old; mkdir docs; : > docs/guide.txt").assert_code(0);
    let texts = ["notes.txt", "docs/guide.txt"].map(|name| shell.read(name));
    assert_eq!(texts, ["original"; 2]);

    fs::write(shell.path("notes.txt-wal"), "").unwrap();
    run(&shell, "test", ": > notes.txt; rm notes.txt-wal; mkdir .git; : > .git/index")
        .assert_code(0);
    assert!(shell.read("notes.txt") == "original" && !shell.path(".git").exists());

    run(&shell, "test --store out", "echo report > out/junit.xml").assert_code(0);
    assert_eq!(shell.read("out/junit.xml"), "report\n");
}

#[test]
fn a_shared_mapping_shows_a_later_change() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    let script = "import mmap, os
view = mmap.mmap(os.open('notes.txt', os.O_RDONLY), 0, access=mmap.ACCESS_READ)
os.write(os.open('notes.txt', os.O_WRONLY), b'O')
assert view[:2] == b'Or'";
    fs::write(shell.path("test.py"), script).unwrap();
    run(&shell, "hunt --runs 1", "python3 -S test.py").assert_code(0);
    assert_eq!(shell.read("notes.txt"), "original");
}

#[test]
fn files_of_the_project_age_on_the_simulated_clock() {
    let script = ": > lock; sleep 100; age=$(($(date +%s) - $(stat -c %Y lock))); \
                  test $age -ge 99 -a $age -le 101";
    run(&Shell::new(), "hunt --runs 5", script).assert_code(0);
}

#[test]
fn a_test_that_depends_on_the_order_of_a_directory_is_found() {
    let shell = Shell::new();
    add_files(&shell.path(""));
    run(&shell, "hunt --runs 40", "ls -U docs | sort -c")
        .assert_code(1)
        .assert_stdout_contains("needs      directory-order");
}

#[test]
fn a_run_that_writes_too_much_gets_an_error_that_names_the_limit() {
    let shell = Shell::new();
    // The second write is refused before it begins, so the test needs no 2 GiB.
    let script = "import mmap, os
fd = os.open('huge', os.O_CREAT | os.O_WRONLY)
os.write(fd, b'x' * 65536)
os.write(fd, mmap.mmap(-1, (2 << 30) - 4096, mmap.MAP_PRIVATE, mmap.PROT_READ))";
    fs::write(shell.path("test.py"), script).unwrap();
    let ended = run(&shell, "hunt --runs 2", "python3 -S test.py");
    assert!(ended.assert_code(69).stderr.contains("more than 2 GiB"), "{}", ended.stderr);
    assert!(!ended.stderr.contains("real time") && !shell.path("huge").exists());
}

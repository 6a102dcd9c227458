//! Backups and restores that overlap, are interrupted, or have unusual inputs and destinations.
//! `tests/operations/interruptions.py` interrupts them at every file operation.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Stdio;

use squall_harness::{ChildGuard, wait_until};
use squall_raft_kv::client::RedisReply;

use crate::members::Cluster;
use crate::shell::{CommandOutput, Shell};

/// Returns a running member with one key, and with the backups `snapshot` and `export` of it.
fn backed_up_member() -> Cluster {
    let cluster = Cluster::new_started(1);
    cluster.call(0, &[b"SET", b"key", b"precious"]);
    let member = &cluster.members[0];
    cluster.shell.run(&format!("backup snapshot --at {}", member.peers)).assert_code(0);
    cluster.shell.run(&format!("backup export --at {}", member.clients)).assert_code(0);
    cluster
}

#[track_caller]
fn assert_serves_key(cluster: &mut Cluster, flags: &str) {
    cluster.kill(0);
    cluster.start(0, flags);
    assert_eq!(cluster.call(0, &[b"GET", b"key"]), RedisReply::Value(Some(b"precious".to_vec())));
}

#[track_caller]
fn assert_fails(output: &CommandOutput, code: i32, reason: &str) {
    assert!(output.assert_code(code).stderr.contains(reason), "{output:#?}");
}

fn hidden_files(directory: &Path) -> Vec<String> {
    let names = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name());
    names.map(|name| name.into_string().unwrap()).filter(|name| name.starts_with('.')).collect()
}

fn run_with_input(shell: &Shell, line: &str, input: &[u8]) -> CommandOutput {
    let mut command = shell.command(line);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    CommandOutput::from_output(line, child.wait_with_output().unwrap())
}

/// Starts a restore into `new`, which waits for the last byte of its backup until it is dropped.
fn start_stalled_restore(shell: &Shell, members: &str) -> ChildGuard {
    let mut command = shell.command(&format!("restore /dev/stdin --data new --members {members}"));
    let mut restore = ChildGuard::spawn(command.stdin(Stdio::piped()));
    let whole = fs::read(shell.path("snapshot")).unwrap();
    restore.stdin.as_mut().unwrap().write_all(&whole[..whole.len() - 1]).unwrap();

    // The directories are marked in order, so the first is locked once the last has its marker.
    let marker = shell.path(&format!("new/{}/RESTORING", members.rsplit(',').next().unwrap()));
    wait_until("the last directory is marked", || marker.exists());
    restore
}

#[test]
fn overlapping_backups_leave_an_intact_file() {
    let cluster = backed_up_member();
    let (shell, member) = (&cluster.shell, &cluster.members[0]);
    for (flag, successes) in [("", 1), ("--replace", 4)] {
        let start = |at| shell.command(&format!("backup nightly --at {at} {flag}"));
        let sources = [member.peers, member.clients, member.peers, member.clients];
        let backups = sources.map(|at| ChildGuard::spawn_quietly(&mut start(at)));
        let statuses = backups.map(|mut backup| backup.wait().unwrap());

        assert_eq!(statuses.iter().filter(|status| status.success()).count(), successes);
        shell.run("backup nightly --verify").assert_code(0);
        assert_eq!(hidden_files(&shell.path("")), [""; 0]);
    }
}

#[test]
fn a_backup_removes_only_abandoned_temporary_files() {
    let cluster = backed_up_member();
    let shell = &cluster.shell;
    let active = ".squall-backup-000000active.part";
    let lock = File::create(shell.path(active)).unwrap();
    lock.lock().unwrap();
    fs::write(shell.path(".squall-backup-000abandoned.part"), "half").unwrap();
    fs::write(shell.path("nightly.part"), "notes").unwrap();

    shell.run(&format!("backup nightly --at {}", cluster.members[0].peers)).assert_code(0);
    assert_eq!(hidden_files(&shell.path("")), [active]);
    assert_eq!(shell.read("nightly.part"), "notes");
}

#[test]
fn a_backup_replaces_only_a_backup_and_only_if_it_succeeds() {
    let cluster = backed_up_member();
    let (shell, at) = (&cluster.shell, cluster.members[0].clients);
    fs::write(shell.path("secret"), "a-long-password\n").unwrap();
    let refused = shell.run(&format!("backup secret --replace --passwords secret --at {at}"));
    assert_fails(&refused, 73, "not recognizable as a backup");
    assert_eq!(shell.read("secret"), "a-long-password\n");

    let older = shell.read("export");
    cluster.call(0, &[b"SET", b"later", b"value"]);
    assert_fails(&shell.run(&format!("backup export --at {at}")), 73, "--replace");
    assert_fails(&shell.run("backup export --replace --data absent"), 78, "does not exist");
    assert_eq!(shell.read("export"), older);
    shell.run(&format!("backup export --replace --at {at}")).assert_stdout_contains("2 keys");
}

#[test]
fn a_backup_does_not_replace_that_of_another_cluster() {
    let cluster = backed_up_member();
    let (shell, other) = (&cluster.shell, Cluster::new_started(1));
    other.call(0, &[b"SET", b"key", b"other"]);

    for file in ["snapshot", "export"] {
        let before = fs::read(shell.path(file)).unwrap();
        for at in [other.members[0].peers, other.members[0].clients] {
            let refused = shell.run(&format!("backup {file} --replace --at {at}"));
            assert_fails(&refused, 73, "is a backup of another cluster");
        }
        assert_eq!(fs::read(shell.path(file)).unwrap(), before);
    }
    assert_eq!(hidden_files(&shell.path("")), [""; 0]);
}

#[test]
fn a_backup_of_stopped_members_replaces_one_of_their_cluster() {
    let mut cluster = backed_up_member();
    cluster.kill(0);
    cluster.shell.run("backup snapshot --replace --data raft-kv/n0").assert_code(0);
}

#[test]
fn verification_detects_a_change_to_any_byte() {
    let cluster = backed_up_member();
    let shell = &cluster.shell;
    for name in ["snapshot", "export"] {
        shell.run(&format!("backup {name} --verify")).assert_stdout_contains("is intact");
        let whole = fs::read(shell.path(name)).unwrap();
        let verify = |bytes: &[u8]| run_with_input(shell, "backup /dev/stdin --verify", bytes);
        verify(&whole).assert_code(0);
        verify(&whole[..whole.len() - 1]).assert_code(65);

        // Position 14 is the version of a snapshot. An export's checksum follows its key count.
        let count = whole.windows(6).position(|bytes| bytes == b", sha1").map(|at| at - 1);
        let value = whole.windows(8).position(|bytes| bytes == b"precious").unwrap();
        let step = squall_harness::sample_or_all(40, 1);
        for at in (0..whole.len()).step_by(step).chain([14, value]).chain(count) {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            assert!(!verify(&damaged).assert_code(65).stderr.contains("newer"), "byte {at}");
        }
    }
}

#[test]
fn a_backup_is_restored_from_a_pipe() {
    let mut cluster = backed_up_member();
    let [snapshot, export] = ["snapshot", "export"].map(|name| fs::read(cluster.shell.path(name)));
    let line = "restore /dev/stdin --data new --members n0";
    run_with_input(&cluster.shell, line, &snapshot.unwrap()).assert_code(0);
    assert_serves_key(&mut cluster, "--data new");

    cluster.call(0, &[b"FLUSHALL"]);
    let line = format!("restore /dev/stdin --at {}", cluster.members[0].clients);
    run_with_input(&cluster.shell, &line, &export.unwrap()).assert_code(0);
    assert_serves_key(&mut cluster, "--data new");
}

#[test]
fn no_member_starts_after_an_interrupted_restore() {
    let cluster = backed_up_member();
    let shell = &cluster.shell;
    let repeat = "restore snapshot --data new --members n1,n2";
    let restore = start_stalled_restore(shell, "n1,n2");
    assert_fails(&shell.run(repeat), 74, "another restore is using it");
    drop(restore);

    // n0 has no directory, and would found an empty cluster.
    assert_fails(&shell.run(&cluster.command_line(0, "--data new")), 78, "is incomplete");
    for system in ["raft-kv", "store", "queue", "chat", "files", "poll"] {
        let refused = shell.run(&format!("run {system} --data new --port 0 --no-page"));
        assert_fails(&refused, 78, "is incomplete");
    }
    assert_fails(&shell.run("backup rescue --data new/n1"), 78, "is incomplete");

    // A file that the restore did not write is never deleted.
    fs::write(shell.path("new/n2/notes"), "mine").unwrap();
    assert_fails(&shell.run(repeat), 73, "it contains notes");
    fs::remove_file(shell.path("new/n2/notes")).unwrap();
    shell.run(repeat).assert_code(0);
    shell.run("backup rescue --data new/n1").assert_code(0);
}

#[test]
fn a_restore_fills_a_linked_disk_and_can_be_repeated_until_it_is_used() {
    let mut cluster = backed_up_member();
    let (disk, link) = (cluster.shell.path("disk"), cluster.shell.path("new/n0"));
    let restore = "restore snapshot --data new --members n0";
    fs::create_dir(cluster.shell.path("new")).unwrap();
    symlink(&disk, &link).unwrap();
    assert_fails(&cluster.shell.run(restore), 73, "a link to a path that does not exist");

    fs::create_dir_all(disk.join("lost+found")).unwrap();
    cluster.shell.run(restore).assert_code(0);
    cluster.shell.run(restore).assert_code(0).assert_stdout_contains("Already restored");
    assert!(link.is_symlink() && disk.join("lost+found").is_dir());
    assert_fails(&cluster.shell.run(&format!("{restore},n1")), 73, "not empty");

    // A repeat still reads the whole backup.
    let whole = fs::read(cluster.shell.path("snapshot")).unwrap();
    fs::write(cluster.shell.path("short"), &whole[..whole.len() - 1]).unwrap();
    cluster.shell.run("restore short --data new --members n0").assert_code(65);

    fs::create_dir_all(cluster.shell.path("twice/a")).unwrap();
    symlink("a", cluster.shell.path("twice/b")).unwrap();
    let twice = cluster.shell.run("restore snapshot --data twice --members a,b");
    assert_fails(&twice, 73, "are the same directory");

    assert_serves_key(&mut cluster, "--data new");
    cluster.kill(0);
    assert_fails(&cluster.shell.run(restore), 73, "not empty");
}

#[test]
fn data_is_still_used_after_the_program_beside_it_is_moved() {
    let mut cluster = Cluster::new(1);
    let program = cluster.shell.path("raft-kv");
    fs::create_dir(&program).unwrap();
    fs::write(program.join("node.py"), "").unwrap();
    cluster.start(0, "");
    cluster.call(0, &[b"SET", b"key", b"precious"]);
    fs::rename(&program, cluster.shell.path("renamed")).unwrap();
    assert_serves_key(&mut cluster, "");

    // Earlier versions went on to create a second cluster.
    cluster.kill(0);
    cluster.start(0, "--data raft-kv --new-cluster");
    cluster.wait_until_all_serve();
    cluster.kill(0);
    assert_fails(&cluster.start_expecting_failure(0, ""), 78, "pass --data raft-kv-data");
}

//! A member touches only its own files, keeps those private, and names the file of a disk error.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use squall_harness::wait_until;

use crate::members::Cluster;
use crate::robustness::assert_refused;

/// Files whose names resemble those of a member's own.
const STRAY_FILES: [&str; 11] = [
    "core",
    "member.log",
    "raft.1.log",
    "raft.20270108.log",
    "squall.20270108.log",
    "g0-raft.00000001.log.bak",
    "vote.012.cell",
    "notes.renewed",
    "shards/new/notes",
    "shards/00/notes",
    "shards/00/01-1-0-0-1-1-0-1-0",
];
const TEXT: &str = "a file of the operator's";

/// Starts the only member, and waits until it leads, by which time it has synced all its files.
fn start_leader(cluster: &mut Cluster) {
    cluster.start(0, "");
    let list = format!("member list --at {}", cluster.members[0].peers);
    wait_until("a leader", || {
        let listing = cluster.shell.run(&list).stdout;
        listing.contains("leader") || listing.contains("leads") && !listing.contains("leads 0")
    });
}

#[test]
fn a_member_leaves_stray_files_alone() {
    for (system, data) in [("raft-kv", "raft-kv"), ("store", "store-data"), ("files", "files")] {
        let mut cluster = Cluster::for_system(system, 1);
        start_leader(&mut cluster);
        cluster.kill(0);
        let paths = STRAY_FILES.map(|name| cluster.shell.path(&format!("{data}/n0/{name}")));
        for path in &paths {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, TEXT).unwrap();
            fs::set_permissions(path, Permissions::from_mode(0o444)).unwrap();
        }

        start_leader(&mut cluster);
        for path in &paths {
            assert_eq!(fs::read_to_string(path).ok().as_deref(), Some(TEXT), "{path:?}");
            assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o777, 0o444);
        }

        // An open file would keep its space after the operator has deleted it.
        #[cfg(target_os = "linux")]
        {
            let process = cluster.members[0].child.as_ref().unwrap().id();
            let descriptors = fs::read_dir(format!("/proc/{process}/fd")).unwrap().flatten();
            let open: Vec<_> = descriptors.flat_map(|entry| fs::read_link(entry.path())).collect();
            assert!(open.iter().any(|path| path.ends_with("LOCK")), "{open:?}");
            assert!(
                !paths.iter().any(|path| open.contains(&path.canonicalize().unwrap())),
                "{open:?}"
            );
        }
    }
}

#[test]
fn readable_files_of_an_earlier_version_become_private() {
    let mut cluster = Cluster::new_started(1);
    cluster.wait_until_all_serve();
    cluster.kill(0);
    let log = cluster.data_dir(0).join("raft.00000001.log");
    fs::set_permissions(&log, Permissions::from_mode(0o644)).unwrap();

    cluster.start(0, "");
    cluster.wait_until_all_serve();
    assert_eq!(fs::metadata(&log).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_disk_error_names_its_file() {
    let mut cluster = Cluster::new_started(1);
    cluster.wait_until_all_serve();
    cluster.kill(0);

    // Not even root can read a directory as a file.
    for name in ["MEMBERS", "FENCED", "JOURNAL", "LOCK"] {
        let path = cluster.data_dir(0).join(name);
        fs::remove_file(&path).ok();
        fs::create_dir(&path).unwrap();
        assert_refused(&cluster.start_expecting_failure(0, ""), 74, &format!("{name}: "));
        fs::remove_dir(&path).unwrap();
    }
}

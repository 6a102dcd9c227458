//! Members that restart from an outdated copy of their files.

use std::fs;

use squall_raft_kv::client::Answer;

use crate::group::{Group, copy};

fn value(text: &str) -> Answer {
    Answer::Value(Some(text.into()))
}

#[test]
fn restoring_an_old_copy_loses_no_writes() {
    let mut group = Group::start("copies");
    group.ask(0, &["SET", "a", "old"]);
    group.stop(0);
    let kept = group.folder.join("copy");
    copy(&group.data(0), &kept);
    // With the second member down, the third must take part, so it sees an incarnation that is
    // newer than the copy.
    group.go(0);
    group.stop(1);
    group.ask(0, &["SET", "b", "1"]);
    group.go(1);
    assert_eq!(group.ask(1, &["GET", "b"]), value("1"));
    group.stop(2);
    group.ask(0, &["SET", "a", "new"]);
    group.stop(0);
    group.stop(1);

    fs::remove_dir_all(group.data(0)).unwrap();
    copy(&kept, &group.data(0));
    group.go(0);
    group.go(2);
    let why = group.reason(0);
    assert!(why.contains("n0 has an old copy of its data"), "{why}");
    group.go(1);
    assert_eq!(group.ask(2, &["GET", "a"]), value("new"));
}

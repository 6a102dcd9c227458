//! Members that restart from an outdated copy of their files.

use std::fs;

use squall_raft_kv::client::RedisReply;

use crate::group::{Group, copy_dir};

fn value_reply(text: &str) -> RedisReply {
    RedisReply::Value(Some(text.into()))
}

#[test]
fn restoring_an_old_copy_loses_no_writes() {
    let mut group = Group::start("copies");
    // A member can join a new group only while all the others are up.
    for at in 0..3 {
        group.request_with_retry(at, &["SET", "a", "old"]);
    }
    group.stop_member(0);
    let kept = group.dir.join("copy");
    copy_dir(&group.data_dir(0), &kept);
    // With the second member down, the third must take part, so it sees an incarnation that is
    // newer than the copy.
    group.start_member(0);
    group.stop_member(1);
    group.request_with_retry(0, &["SET", "b", "1"]);
    group.start_member(1);
    assert_eq!(group.request_with_retry(1, &["GET", "b"]), value_reply("1"));
    group.stop_member(2);
    group.request_with_retry(0, &["SET", "a", "new"]);
    group.stop_member(0);
    group.stop_member(1);

    fs::remove_dir_all(group.data_dir(0)).unwrap();
    copy_dir(&kept, &group.data_dir(0));
    group.start_member(0);
    group.start_member(2);
    let why = group.wait_for_error(0);
    assert!(why.contains("n0 has an old copy of its data"), "{why}");
    group.start_member(1);
    assert_eq!(group.request_with_retry(2, &["GET", "a"]), value_reply("new"));
}

//! Data files written by the earliest versions must open without data loss.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use squall_raft_kv::client::RedisReply;

use crate::group::Group;

/// Creates the files described by a textual hex dump.
fn unpack_hex_dump(text: &str, dir: &Path) {
    fs::create_dir_all(dir).unwrap();
    let mut file = None;
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (first, second) = line.trim_start().split_once(' ').unwrap();
        if line.starts_with(' ') {
            let byte = |at: usize| u8::from_str_radix(&second[at..at + 2], 16).unwrap();
            let bytes: Vec<u8> = (0..second.len()).step_by(2).map(byte).collect();
            let offset = u64::from_str_radix(first, 16).unwrap();
            let file: &File = file.as_ref().unwrap();
            file.write_all_at(&bytes, offset).unwrap();
        } else {
            let new = File::create(dir.join(first)).unwrap();
            new.set_len(second.parse().unwrap()).unwrap();
            file = Some(new);
        }
    }
}

#[test]
fn files_from_before_key_expiry_open_intact() {
    let mut group = Group::new("first-files", &["n1"]);
    unpack_hex_dump(include_str!("../data/first-files.txt"), &group.data_dir(0));
    for _ in 0..2 {
        group.start_member(0);
        let mut known = vec!["greeting", "hello", "n", "2", "empty", ""];
        while let [key, value, ..] = known[..] {
            assert_eq!(
                group.request_with_retry(0, &["GET", key]),
                RedisReply::Value(Some(value.into())),
                "{key}"
            );
            known.drain(..2);
        }
        assert_eq!(group.request_with_retry(0, &["DBSIZE"]), RedisReply::Number(3));
        // Data in the new format must coexist with the old data.
        group.request_with_retry(0, &["EXPIRE", "n", "1000"]);
        group.stop_member(0);
    }
    group.start_member(0);
    assert_ne!(group.request_with_retry(0, &["TTL", "n"]), RedisReply::Number(-1));
}

#[test]
fn a_log_with_an_entry_that_crashed_an_older_version_opens() {
    let mut group = Group::new("crashing-entry", &["n1"]);
    unpack_hex_dump(include_str!("../data/crashing-entry.txt"), &group.data_dir(0));
    group.start_member(0);
    for key in ["precious", "x"] {
        assert_eq!(
            group.request_with_retry(0, &["GET", key]),
            RedisReply::Value(Some(b"1".to_vec())),
            "{key}"
        );
    }
}

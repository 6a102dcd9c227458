//! Multiple logs that are synced through one journal, and their contents after a power loss.

use std::fs;
use std::path::PathBuf;

use squall_disk::{FileDevice, ReadOnlyDevice, Store};
use squall_node::{Disk, DiskError};

use crate::files::{TestDir, sync};

const LOGS: [&str; 4] = ["a", "b", "c", "d"];

/// Appends a record of `bytes` bytes to each log, and syncs once.
fn append(store: &mut Store<FileDevice>, mark: u8, bytes: usize) {
    for log in LOGS {
        store.append(log, 1, 0, &vec![mark; bytes]).unwrap();
    }
    sync(store);
}

/// Returns the log files with their current contents.
fn read_log_files(directory: &TestDir) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = fs::read_dir(&directory.0).unwrap().map(|entry| entry.unwrap().path());
    let logs = paths.filter(|path| path.extension().is_some_and(|it| it == "log"));
    logs.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Simulates a power loss by reverting the log files to their last directly synced contents.
fn restore_log_files(logs: &[(PathBuf, Vec<u8>)]) {
    assert_eq!(logs.len(), LOGS.len());
    logs.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap());
}

/// Reopens the store and returns the marks of the records, which must be the same in every log.
fn recover_record_tags(directory: &TestDir) -> Vec<u8> {
    let mut store = directory.open_store();
    let found = LOGS.map(|log| {
        let mut marks = Vec::new();
        let (mut next, end) = (1, store.bounds(log).unwrap().next);
        while next < end {
            next = store.read(log, next, end, &mut |record| marks.push(record.payload[0])).unwrap();
        }
        marks
    });
    assert!(found.iter().all(|marks| *marks == found[0]), "{found:?}");
    found[0].clone()
}

#[test]
fn journal_is_replayed_up_to_a_torn_record() {
    for is_torn in [false, true] {
        let directory = TestDir::new("journal");
        let mut store = directory.open_store();
        append(&mut store, 1, 100);
        let synced = read_log_files(&directory);
        (2..=4).for_each(|mark| append(&mut store, mark, 100));
        drop(store);
        restore_log_files(&synced);
        let path = directory.0.join("JOURNAL");
        if is_torn {
            // The sync of a torn record never completed, so nothing marks it as durable.
            fs::remove_file(directory.0.join("DURABLE")).ok();
            let mut journal = fs::read(&path).unwrap();
            let last = journal.windows(50).rposition(|it| it == [4; 50]).unwrap();
            journal[last] = 0;
            fs::write(&path, journal).unwrap();
        }
        let whole: &[u8] = if is_torn { &[1, 2, 3] } else { &[1, 2, 3, 4] };
        assert_eq!(recover_record_tags(&directory), whole);
        assert!(!path.exists());
        assert_eq!(recover_record_tags(&directory), whole, "the logs have it themselves now");
    }
}

#[test]
fn damage_to_any_earlier_record_is_reported_and_the_journal_is_kept() {
    let directory = TestDir::new("damaged-journal");
    let mut store = directory.open_store();
    append(&mut store, 1, 10);
    let synced = read_log_files(&directory);
    (2..=4).for_each(|mark| append(&mut store, mark, 10));
    drop(store);
    restore_log_files(&synced);
    let path = directory.0.join("JOURNAL");
    let mut journal = fs::read(&path).unwrap();
    journal.truncate(1 << 16);
    let end = journal.windows(10).rposition(|it| it == [3; 10]).unwrap();
    for at in 0..end {
        journal[at] ^= 1;
        fs::write(&path, &journal).unwrap();
        assert!(matches!(FileDevice::open(&directory.0), Err(DiskError::Corrupt(_))), "{at}");
        assert!(fs::read(&path).unwrap() == journal, "{at}");
        journal[at] ^= 1;
    }
    fs::write(&path, &journal).unwrap();
    assert_eq!(recover_record_tags(&directory), [1, 2, 3, 4]);
}

#[test]
fn a_torn_first_record_of_a_new_lap_is_not_damage() {
    let directory = TestDir::new("torn-lap");
    let mut store = directory.open_store();
    (1..=12).for_each(|mark| append(&mut store, mark, 100_000));
    drop(store);
    let path = directory.0.join("JOURNAL");
    let mut journal = fs::read(&path).unwrap();
    journal[512..1_024].fill(0xee);
    fs::write(&path, journal).unwrap();
    assert_eq!(recover_record_tags(&directory), (1..=12).collect::<Vec<u8>>());
}

#[test]
fn full_journal_is_reused_after_a_checkpoint() {
    let directory = TestDir::new("laps");
    let mut store = directory.open_store();
    // The first sync creates the journal. Ten records fill it, so the next sync is a checkpoint.
    (1..=12).for_each(|mark| append(&mut store, mark, 100_000));
    let synced = read_log_files(&directory);
    (13..=14).for_each(|mark| append(&mut store, mark, 100_000));
    drop(store);
    restore_log_files(&synced);
    assert_eq!(recover_record_tags(&directory), (1..=14).collect::<Vec<u8>>());
}

#[test]
fn one_log_needs_no_journal() {
    let directory = TestDir::new("no-journal");
    let mut store = directory.open_store();
    for _ in 0..3 {
        store.append("log", 1, 0, b"entry").unwrap();
        store.put("vote", b"n1").unwrap();
        sync(&mut store);
    }
    assert!(!directory.0.join("JOURNAL").exists());
}

#[test]
fn a_read_only_device_sees_the_journal_without_replaying_it() {
    let directory = TestDir::new("read-only");
    let mut store = directory.open_store();
    (1..=5).for_each(|mark| append(&mut store, mark, 100));
    drop(store);
    let before = read_log_files(&directory);
    let mut store = Store::new(ReadOnlyDevice::open(&directory.0).unwrap());
    for log in LOGS {
        let mut marks = Vec::new();
        store.read(log, 1, 9, &mut |record| marks.push(record.payload[0])).unwrap();
        assert_eq!(marks, [1, 2, 3, 4, 5]);
    }
    store.put("cell", b"value").unwrap();
    store.sync().unwrap_err();
    assert!(read_log_files(&directory) == before && directory.0.join("JOURNAL").exists());
    assert_eq!(directory.open_store().get("cell"), Ok(None));
}

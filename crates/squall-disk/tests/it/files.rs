//! Tests of the store on real files.

use std::path::PathBuf;

use squall_disk::{Device, FileDevice, Store};
use squall_node::{Bounds, Disk};

/// An empty temporary directory that is removed on drop.
pub(crate) struct TestDir(
    pub(crate) PathBuf,
    #[expect(dead_code, reason = "removed on drop")] tempfile::TempDir,
);

impl TestDir {
    pub(crate) fn new(name: &str) -> Self {
        let scratch = tempfile::TempDir::with_prefix(name).unwrap();
        Self(scratch.path().join("files"), scratch)
    }

    pub(crate) fn open_store(&self) -> Store<FileDevice> {
        Store::new(FileDevice::open(&self.0).unwrap())
    }
}

pub(crate) fn sync(store: &mut Store<FileDevice>) {
    let mark = store.begin_sync();
    store.end_sync(mark).unwrap();
}

#[test]
fn data_survives_reopening() {
    let directory = TestDir::new("lives");
    let mut store = directory.open_store();
    assert!(!store.is_dirty());
    store.put("vote", b"n1").unwrap();
    store.append("log", 3, 7, b"hello").unwrap();
    assert!(store.is_dirty());
    sync(&mut store);
    assert!(!store.is_dirty());
    drop(store);

    let mut store = directory.open_store();
    assert!(store.is_dirty(), "nothing tells whether the former life has synced");
    assert_eq!(store.get("vote"), Ok(Some(b"n1".to_vec())));
    assert_eq!(store.append("log", 4, 8, b"world"), Ok(2));
    store.put("vote", b"n2").unwrap();
    sync(&mut store);
    assert!(!store.is_dirty());
    drop(store);

    let mut store = directory.open_store();
    let mut seen = Vec::new();
    let next =
        store.read("log", 1, 9, &mut |it| seen.push((it.term, it.kind, it.payload.to_vec())));
    assert_eq!(next, Ok(3));
    assert_eq!(seen, [(3, 7, b"hello".to_vec()), (4, 8, b"world".to_vec())]);
    assert_eq!(store.get("vote"), Ok(Some(b"n2".to_vec())));
}

#[test]
fn segments_are_created_and_deleted() {
    let directory = TestDir::new("segments");
    let mut store = directory.open_store();
    for _ in 0..40 {
        store.append("log", 1, 0, &[1; 800_000]).unwrap();
    }
    sync(&mut store);
    let mut device = FileDevice::open(&directory.0).unwrap();
    assert_eq!(device.names().unwrap().len(), 4);
    store.compact("log", 39).unwrap();
    sync(&mut store);
    // Each sync deletes some of the compacted segments, and dropping the store deletes the rest.
    drop(store);
    assert_eq!(device.names().unwrap().len(), 1);
    assert_eq!(directory.open_store().bounds("log"), Ok(Bounds { first: 40, next: 41 }));
}

#[test]
fn failure_to_create_the_directory_is_an_error() {
    let directory = TestDir::new("refused");
    std::fs::create_dir_all(&directory.0).unwrap();
    let file = directory.0.join("file");
    std::fs::write(&file, b"").unwrap();
    assert!(FileDevice::open(&file.join("below")).is_err());
}

#[test]
fn interrupted_rename_is_recovered() {
    let directory = TestDir::new("renewed");
    let mut store = directory.open_store();
    store.append("log", 1, 0, b"kept").unwrap();
    sync(&mut store);
    drop(store);
    let name = directory.0.join("log.00000001.log");
    std::fs::rename(&name, directory.0.join("log.00000001.log.renewed")).unwrap();
    let mut store = directory.open_store();
    assert_eq!(store.bounds("log"), Ok(Bounds { first: 1, next: 2 }));
    sync(&mut store);
    assert!(name.exists());
}

#[test]
fn cell_does_not_grow_with_each_restart() {
    let directory = TestDir::new("grown");
    for incarnation in 0..40 {
        let mut store = directory.open_store();
        assert_eq!(store.next_incarnation(), Ok(incarnation));
        store.persist_durability_marks().unwrap();
        sync(&mut store);
    }
    let cell = directory.0.join("incarnation.12.cell");
    assert!(std::fs::metadata(cell).unwrap().len() <= 4 * 2 * 4096);
}

#[test]
fn data_written_without_fsync_survives_the_process() {
    let directory = TestDir::new("only-written");
    let mut store = Store::new(FileDevice::open(&directory.0).unwrap().without_fsync());
    store.put("vote", b"n1").unwrap();
    sync(&mut store);
    drop(store);
    assert_eq!(directory.open_store().get("vote").unwrap().as_deref(), Some(&b"n1"[..]));
}

#[test]
fn headroom_makes_a_disk_nearly_full_until_it_is_withdrawn() {
    let directory = TestDir::new("headroom");
    let mut store = directory.open_store();
    store.set_headroom("snapshot", 1 << 60);
    assert!(store.is_nearly_full() && store.free_bytes() == Some(0));
    store.append("log", 1, 0, b"a removal still fits").unwrap();
    store.set_headroom("snapshot", 1);
    assert!(!store.is_nearly_full());
}

#[test]
fn a_prepared_compaction_frees_a_segment_that_is_not_full() {
    let directory = TestDir::new("prepared");
    let mut store = directory.open_store();
    store.append("log", 1, 0, &vec![1; 1 << 20]).unwrap();
    store.prepare_compaction("log");
    store.append("log", 1, 0, b"later").unwrap();
    store.compact("log", 1).unwrap();
    (0..2).for_each(|_| sync(&mut store));
    drop(store);
    assert!(!directory.0.join("log.00000001.log").exists());
    let bounds = directory.open_store().bounds("log").unwrap();
    assert_eq!((bounds.first, bounds.next), (2, 3));
}

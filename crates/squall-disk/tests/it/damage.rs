//! Corruption of durable data is reported, and never mistaken for the end of a log or an empty
//! cell.

use squall_disk::{Device, MemoryDevice, Store};
use squall_node::{Disk, DiskError};

fn sync(store: &mut Store<MemoryDevice>) {
    let mark = store.begin_sync();
    store.end_sync(mark).unwrap();
}

fn corrupted_copy(store: &Store<MemoryDevice>, name: &str, offset: usize) -> Store<MemoryDevice> {
    let mut store = store.clone();
    let byte = [0xA5];
    store.device_mut().damage(name, offset, &byte);
    store.restart();
    store
}

/// Returns a log of ten records, each synced before the next. The header takes 72 bytes, and each
/// record 56.
fn store_with_ten_records() -> Store<MemoryDevice> {
    let mut store = Store::new(MemoryDevice::new());
    for n in 0..10_u8 {
        store.append("log", 1, 0, &[n; 10]).unwrap();
        sync(&mut store);
    }
    store
}

#[test]
fn corruption_in_the_middle_of_a_log_identifies_the_record() {
    let store = store_with_ten_records();
    let record = |n: usize| 72 + (n - 1) * 56;
    // Skip the last record, because no later record proves that it was durable.
    for n in 1..10 {
        for offset in [0, 4, 10, 41, 46, 55] {
            let error =
                corrupted_copy(&store, "log.00000001.log", record(n) + offset).bounds("log");
            let Err(DiskError::Corrupt(text)) = error else { panic!("{n} {offset}: {error:?}") };
            assert_eq!(text, format!("log log: record {n}"));
        }
    }
    let mut cut = corrupted_copy(&store, "log.00000001.log", record(10));
    assert_eq!(cut.bounds("log").unwrap().next, 10);
    assert_eq!(cut.append("log", 1, 0, b"again"), Ok(10));
}

#[test]
fn a_damaged_segment_header_is_corrupt() {
    for offset in [0, 8, 12, 30, 64] {
        let error =
            corrupted_copy(&store_with_ten_records(), "log.00000001.log", offset).bounds("log");
        assert!(matches!(error, Err(DiskError::Corrupt(_))), "{offset} {error:?}");
    }
}

#[test]
fn a_missing_old_segment_is_corrupt() {
    let mut store = Store::new(MemoryDevice::new());
    for _ in 0..30 {
        store.append("log", 1, 0, &[1; 800_000]).unwrap();
        sync(&mut store);
    }
    let device = store.device_mut();
    let first = device.open("log.00000001.log").unwrap();
    device.remove(first).unwrap();
    store.restart();
    assert_eq!(store.bounds("log"), Err(DiskError::Corrupt("log log: record 1".to_owned())));
}

#[test]
fn corruption_after_opening_is_detected_on_read() {
    let mut store = store_with_ten_records();
    store.device_mut().damage("log.00000001.log", 72 + 4 * 56 + 50, &[9]);
    let mut seen = Vec::new();
    let error = store.read("log", 1, 11, &mut |record| seen.push(record.index));
    assert_eq!(error, Err(DiskError::Corrupt("log log: record 5".to_owned())));
    assert_eq!(seen, [1, 2, 3, 4]);
}

#[test]
fn cell_survives_one_damaged_copy_but_not_two() {
    for puts in 1..6_u8 {
        let mut store = Store::new(MemoryDevice::new());
        for n in 1..=puts {
            store.put("vote", &[n; 100]).unwrap();
            sync(&mut store);
        }
        let newest = usize::from((puts + 1) % 2) * 2 * 4096;
        for copy in [newest, newest + 4096] {
            for offset in [0, 4, 12, 20, 60] {
                let mut one = corrupted_copy(&store, "vote.12.cell", copy + offset);
                assert_eq!(one.get("vote"), Ok(Some(vec![puts; 100])));
            }
        }
        let one = corrupted_copy(&store, "vote.12.cell", newest + 50);
        let error = corrupted_copy(&one, "vote.12.cell", newest + 4096 + 50).get("vote");
        match puts {
            // Only one generation was ever written, so there is no older value to fall back to.
            1 => assert!(matches!(error, Err(DiskError::Corrupt(_))), "{error:?}"),
            // Damage to both copies of the newest value is indistinguishable from a torn write.
            _ => assert_eq!(error, Ok(Some(vec![puts - 1; 100]))),
        }
    }
}

#[test]
fn completely_damaged_cell_is_corrupt_rather_than_empty() {
    let mut store = Store::new(MemoryDevice::new());
    for n in 0..3_u8 {
        store.put("vote", &[n; 100]).unwrap();
        sync(&mut store);
    }
    for sector in 0..4 {
        store.device_mut().damage("vote.12.cell", sector * 4096 + 40, &[0xA5]);
    }
    store.restart();
    assert!(matches!(store.get("vote"), Err(DiskError::Corrupt(_))));
}

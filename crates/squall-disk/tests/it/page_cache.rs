//! A disk behind a page cache. After a failed sync, the cache still serves data that is missing
//! from the disk, even across restarts, and later syncs succeed without writing it. Only a power
//! loss reveals the missing data.

use std::collections::BTreeMap;

use squall_disk::{DiskFault, MemoryDevice, Store};
use squall_node::{Bounds, Disk, Random, draw_key};

/// The readable contents of a store.
#[derive(Clone, Debug, PartialEq)]
struct Contents {
    /// The first index and the payloads of each log.
    logs: BTreeMap<&'static str, (u64, Vec<Vec<u8>>)>,
    cells: BTreeMap<&'static str, Option<Vec<u8>>>,
}

const LOGS: [&str; 2] = ["raft", "snapshot"];
const CELLS: [&str; 2] = ["vote", "group"];

fn read_contents(store: &mut Store<MemoryDevice>) -> Contents {
    let log = |store: &mut Store<MemoryDevice>, name| {
        let Bounds { first, next } = store.bounds(name).unwrap();
        let (mut found, mut at) = (Vec::new(), first);
        while at < next {
            at = store.read(name, at, next, &mut |it| found.push(it.payload.to_vec())).unwrap();
        }
        (name, (first, found))
    };
    let logs = LOGS.into_iter().map(|name| log(store, name)).collect();
    let cells = CELLS.into_iter().map(|name| (name, store.get(name).unwrap())).collect();
    Contents { logs, cells }
}

/// Performs a random write to a random log or cell.
fn write_random(store: &mut Store<MemoryDevice>, random: &mut Random, number: u64) {
    let at = usize::try_from(random.below(2)).unwrap();
    let length = if random.below(20) == 0 { 9_000_000 } else { 10 << random.below(11) };
    let bytes = [&number.to_le_bytes()[..], &vec![7; length]].concat();
    let Bounds { first, next } = store.bounds(LOGS[at]).unwrap();
    match random.below(8) {
        0 if first < next => {
            store.truncate_from(LOGS[at], first + random.below(next - first)).unwrap();
        }
        1 if first < next => store.compact(LOGS[at], first + random.below(next - first)).unwrap(),
        2 | 3 => store.put(CELLS[at], &bytes[..bytes.len().min(20_000)]).unwrap(),
        _ => drop(store.append(LOGS[at], 1, 0, &bytes).unwrap()),
    }
}

/// Runs several incarnations whose syncs may fail, and which may be killed before or after a sync.
/// All data covered by the last successful sync must survive a power loss.
#[test]
#[ignore = "slow: several seconds"]
fn data_lost_by_a_failed_sync_is_rewritten_after_a_restart() {
    let mut failures = 0;
    for seed in 0..150 {
        let mut random = Random::new(draw_key(seed, 0, 0, 0));
        let mut device = MemoryDevice::new();
        device.enable_page_cache();
        let (mut store, mut number) = (Store::new(device), 0);
        for _ in 0..2 + random.below(4) {
            // Some incarnations sync before they read anything, and some are killed before their
            // first sync.
            if random.below(2) == 0 {
                store.sync().unwrap();
            }
            for _ in 0..random.below(4) {
                for _ in 0..random.below(6) {
                    number += 1;
                    write_random(&mut store, &mut random, number);
                }
                if random.below(3) == 0 {
                    store.device_mut().inject_fault(DiskFault::FailingSyncs, 0);
                    store.sync().unwrap_err();
                    store.device_mut().heal();
                    failures += 1;
                    break;
                }
                store.sync().unwrap();
            }
            let before = read_contents(&mut store);
            store.restart();
            assert!(read_contents(&mut store) == before, "a kill loses nothing, seed {seed}");
        }
        store.restart();
        store.sync().unwrap();
        let last = read_contents(&mut store);
        store.power_loss(seed);
        assert!(read_contents(&mut store) == last, "seed {seed}");
    }
    assert!(failures > 50, "{failures}");
}

/// After a clean shutdown the data is known to be durable, so it is not rewritten.
#[test]
fn restart_after_a_clean_shutdown_writes_almost_nothing() {
    let mut device = MemoryDevice::new();
    device.enable_page_cache();
    let mut store = Store::new(device);
    for _ in 0..20 {
        store.append("raft", 1, 0, &[1; 500_000]).unwrap();
        store.put("vote", &[1; 10_000]).unwrap();
        store.sync().unwrap();
    }
    store.persist_durability_marks().unwrap();
    store.sync().unwrap();
    store.restart();
    store.bounds("raft").unwrap();
    store.get("vote").unwrap();
    let pending = store.device().pending_bytes();
    assert!(pending < 10_000, "{pending}");
}

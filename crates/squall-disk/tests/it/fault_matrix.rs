//! Compares the effect of each kind of disk fault on a naive log and on ours.
//!
//! Both logs run the same workload: records arrive, and the log acknowledges the durable ones and
//! sends periodic heartbeats. `cargo test -p squall-disk matrix -- --nocapture` prints the table.

use std::collections::BTreeMap;

use squall_disk::{Device, DiskFault, FileId, MemoryDevice, Store, SyncMark};
use squall_node::{Bounds, Disk, DiskError};

/// The number, name and definition of each fault.
const FAULTS: &[(u32, &str, FaultScenario)] = &[
    (0, "none, a kill", FaultScenario { end: CrashKind::Kill, ..NO_FAULT }),
    (1, "disk-lost", FaultScenario { max_record_size: 9_000, ..NO_FAULT }),
    (2, "disk-torn", NO_FAULT),
    (3, "disk-sync-slow", FaultScenario { sync_ticks: 20, ..NO_FAULT }),
    (4, "disk-stall", FaultScenario { sync_ticks: STALLED, ..NO_FAULT }),
    (
        5,
        "disk-eio",
        FaultScenario {
            disk_fault: Some(DiskFault::FailingSyncs),
            end: CrashKind::Kill,
            ..NO_FAULT
        },
    ),
    (
        6,
        "disk-full",
        FaultScenario { disk_fault: Some(DiskFault::Full(50)), end: CrashKind::Kill, ..NO_FAULT },
    ),
    (7, "disk-lying", LYING_SYNCS),
    (8, "disk-misdirect", FaultScenario { disk_fault: Some(DiskFault::Misdirected), ..CORRUPTION }),
    (9, "disk-latent", FaultScenario { disk_fault: Some(DiskFault::Unreadable), ..CORRUPTION }),
    (10, "disk-rot", FaultScenario { disk_fault: Some(DiskFault::Rotten), ..CORRUPTION }),
    (11, "disk-meta", FaultScenario { disk_fault: Some(DiskFault::Headless), ..CORRUPTION }),
    (
        12,
        "disk-short-read",
        FaultScenario { disk_fault: Some(DiskFault::ShortReads), end: CrashKind::Kill, ..NO_FAULT },
    ),
    (13, "disk-rename", FaultScenario { compacts_at: 39, ..NO_FAULT }),
    (14, "disk-stale-file", FaultScenario { compacts_at: 36, ..NO_FAULT }),
];

/// A fault to inject into a log, and the way the run ends.
#[derive(Clone, Copy)]
struct FaultScenario {
    disk_fault: Option<DiskFault>,
    fault_at: u64,
    /// The duration of a sync, in ticks, from `fault_at` on.
    sync_ticks: u64,
    /// The tick at which the log is compacted, or 0 for never.
    compacts_at: u64,
    /// The maximum record size.
    max_record_size: usize,
    end: CrashKind,
    /// Whether the fault makes data loss unavoidable. Records that survive must still be intact.
    may_lose_data: bool,
    /// Whether the log may fail to restart, provided that it returns an error.
    may_refuse: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum CrashKind {
    Kill,
    PowerLoss,
}

const NO_FAULT: FaultScenario = FaultScenario {
    disk_fault: None,
    fault_at: 30,
    sync_ticks: 2,
    compacts_at: 0,
    max_record_size: 600,
    end: CrashKind::PowerLoss,
    may_lose_data: false,
    may_refuse: false,
};
const CORRUPTION: FaultScenario = FaultScenario {
    max_record_size: 9_000,
    fault_at: TICKS - 1,
    end: CrashKind::Kill,
    may_refuse: true,
    ..NO_FAULT
};
const LYING_SYNCS: FaultScenario = FaultScenario {
    disk_fault: Some(DiskFault::LyingSyncs),
    max_record_size: 9_000,
    may_lose_data: true,
    may_refuse: true,
    ..NO_FAULT
};

const TICKS: u64 = 40;
const STALLED: u64 = u64::MAX;
/// A server that is unresponsive for more ticks than this is presumed dead.
const SILENT_TICKS_MAX: u64 = 5;

/// A server that stores records in a log.
trait LogServer {
    /// Appends a record.
    fn append(&mut self, record: &[u8]);
    /// Advances one tick; a sync that starts now takes `sync_ticks`. Returns the number of
    /// acknowledged records, or `None` if the server is unresponsive.
    fn tick(&mut self, sync_ticks: u64) -> Option<usize>;
    /// Discards the first `count` records.
    fn compact(&mut self, count: usize);
    /// Injects a disk fault.
    fn inject_fault(&mut self, harm: DiskFault, key: u64);
    /// Crashes and restarts the server, and returns the recovered records.
    fn restart(&mut self, power: Option<u64>) -> Result<Vec<Vec<u8>>, DiskError>;
}

/// Our log, driven as a runtime would drive it: acknowledgments wait for the sync, but the server
/// never blocks.
struct StoreLog {
    store: Store<MemoryDevice>,
    now: u64,
    written: usize,
    syncing: Option<(SyncMark, u64, usize)>,
    durable: usize,
    is_stopped: bool,
}

impl LogServer for StoreLog {
    fn append(&mut self, record: &[u8]) {
        if self.is_stopped {
            return;
        }
        match self.store.append("log", 0, 0, record) {
            Ok(_) => self.written += 1,
            Err(DiskError::Full) => {}
            Err(_) => self.is_stopped = true,
        }
    }

    fn tick(&mut self, sync_ticks: u64) -> Option<usize> {
        self.now += 1;
        if let Some((mark, _, written)) = self.syncing.take_if(|(_, due, _)| *due <= self.now) {
            match self.store.end_sync(mark) {
                Ok(()) => self.durable = written,
                Err(_) => self.is_stopped = true,
            }
        }
        if self.syncing.is_none() && self.store.is_dirty() && !self.is_stopped {
            let due = self.now.saturating_add(sync_ticks);
            self.syncing = Some((self.store.begin_sync(), due, self.written));
        }
        // A node that stops gets replaced, so it does not count as unresponsive.
        Some(self.durable)
    }

    fn compact(&mut self, count: usize) {
        self.store.compact("log", count as u64).unwrap();
    }

    fn inject_fault(&mut self, harm: DiskFault, key: u64) {
        assert!(self.store.inject_fault(harm, key), "there is something to strike");
    }

    fn restart(&mut self, power: Option<u64>) -> Result<Vec<Vec<u8>>, DiskError> {
        match power {
            Some(key) => self.store.power_loss(key),
            None => self.store.restart(),
        }
        let Bounds { first, next } = self.store.bounds("log")?;
        let (mut found, mut at) = (Vec::new(), first);
        while at < next {
            at = self.store.read("log", at, next, &mut |it| found.push(it.payload.to_vec()))?;
        }
        Ok(found)
    }
}

/// A deliberately naive log of length-prefixed records. It waits for a sync only briefly, hangs if
/// the disk stalls, retries failed syncs, and trusts whatever it reads.
struct NaiveLog {
    device: MemoryDevice,
    file: FileId,
    number: u32,
    end: u64,
    durable: usize,
    written: usize,
    wait: u64,
    must_sync: bool,
    syncing: Option<SyncMark>,
}

const TIMEOUT_TICKS: u64 = 4;

impl NaiveLog {
    fn read_records(&mut self) -> Vec<Vec<u8>> {
        let mut found = Vec::new();
        for name in self.device.names().unwrap() {
            let file = self.device.open(&name).unwrap();
            let length = usize::try_from(self.device.len(file).unwrap()).unwrap();
            let mut bytes = vec![0; length];
            // Treat a read error as the end of the log.
            self.device.read_at(file, 0, &mut bytes).unwrap_or_default();
            let mut rest = &bytes[..];
            while let Some((head, tail)) = rest.split_first_chunk::<4>() {
                let size = u32::from_le_bytes(*head) as usize;
                if size == 0 {
                    break;
                }
                let (record, tail) = tail.split_at(size.min(tail.len()));
                found.push(record.to_vec());
                rest = tail;
            }
        }
        found
    }

    fn write_record(&mut self, record: &[u8]) {
        let size = u32::try_from(record.len()).unwrap().to_le_bytes();
        for part in [&size[..], record] {
            if self.device.write_at(self.file, self.end, part).is_ok() {
                self.end += part.len() as u64;
            }
        }
    }
}

impl LogServer for NaiveLog {
    fn append(&mut self, record: &[u8]) {
        self.write_record(record);
        self.written += 1;
        self.must_sync = true;
    }

    fn tick(&mut self, sync_ticks: u64) -> Option<usize> {
        if std::mem::take(&mut self.must_sync) {
            self.wait = if sync_ticks == STALLED { TICKS } else { sync_ticks.min(TIMEOUT_TICKS) };
            let mark = self.device.begin_sync();
            self.syncing = (sync_ticks <= TIMEOUT_TICKS).then_some(mark);
        }
        if self.wait > 0 {
            self.wait -= 1;
            return None;
        }
        if let Some(mark) = self.syncing.take()
            && self.device.end_sync(mark).is_err()
        {
            self.device.heal();
            let again = self.device.begin_sync();
            self.device.end_sync(again).unwrap();
        }
        self.durable = self.written;
        Some(self.durable)
    }

    fn compact(&mut self, count: usize) {
        let records = self.read_records();
        let old = self.file;
        self.number += 1;
        self.file = self.device.open(&format!("naive.{}", self.number)).unwrap();
        self.end = 0;
        records[count..].iter().for_each(|record| self.write_record(record));
        self.device.remove(old).unwrap();
    }

    fn inject_fault(&mut self, harm: DiskFault, key: u64) {
        self.device.inject_fault(harm, key);
    }

    fn restart(&mut self, power: Option<u64>) -> Result<Vec<Vec<u8>>, DiskError> {
        match power {
            Some(key) => self.device.power_loss(key),
            None => Device::restart(&mut self.device),
        }
        Ok(self.read_records())
    }
}

/// Returns record number `n`, every byte of which depends on `n`.
fn make_record(n: usize, size: usize) -> Vec<u8> {
    let size = 20 + n * 3_700 % size;
    let byte = u8::try_from(n % 251 + 1).unwrap();
    [&n.to_le_bytes()[..], &vec![byte; size]].concat()
}

/// Runs a log under a fault, and returns the guarantee that it violated, if any.
fn run_scenario(
    log: &mut impl LogServer,
    fault: FaultScenario,
    key: u64,
) -> Result<(), &'static str> {
    let (mut count, mut kept, mut silence) = (0, 0, 0);
    for tick in 0..TICKS {
        if tick % 7 == 4 {
            log.append(&make_record(count, fault.max_record_size));
            count += 1;
        }
        if tick == fault.fault_at
            && let Some(harm) = fault.disk_fault
        {
            log.inject_fault(harm, key);
        }
        if tick > 0 && tick == fault.compacts_at {
            log.compact(3);
        }
        match log.tick(if tick < fault.fault_at { 2 } else { fault.sync_ticks }) {
            Some(now) => (kept, silence) = (kept.max(now), 0),
            None => silence += 1,
        }
        if silence > SILENT_TICKS_MAX {
            return Err("is silent while its disk works");
        }
    }
    let found = match log.restart((fault.end == CrashKind::PowerLoss).then_some(key)) {
        Ok(found) => found,
        Err(_) if fault.may_refuse => return Ok(()),
        Err(_) => return Err("does not come back"),
    };
    let number = |found: &Vec<u8>| {
        let n = found.first_chunk().map(|n| usize::from_le_bytes(*n));
        n.filter(|&n| n < count && *found == make_record(n, fault.max_record_size))
    };
    let Some(numbers) = found.iter().map(number).collect::<Option<Vec<_>>>() else {
        return Err("has records that nobody wrote");
    };
    if numbers.windows(2).any(|pair| pair[0] + 1 != pair[1]) {
        return Err("has a hole, or records twice");
    }
    let oldest = if fault.compacts_at > 0 { 3 } else { 0 };
    let has_all = numbers.first().is_none_or(|&first| first <= oldest)
        && numbers.last().map_or(oldest, |&last| last + 1) >= kept;
    if has_all || fault.may_lose_data { Ok(()) } else { Err("has lost what it said to be kept") }
}

fn new_store_log() -> StoreLog {
    let store = Store::new(MemoryDevice::new());
    StoreLog { store, now: 0, written: 0, syncing: None, durable: 0, is_stopped: false }
}

fn new_naive_log() -> NaiveLog {
    let mut device = MemoryDevice::new();
    let file = device.open("naive.0").unwrap();
    NaiveLog {
        device,
        file,
        number: 0,
        end: 0,
        durable: 0,
        written: 0,
        wait: 0,
        must_sync: false,
        syncing: None,
    }
}

#[test]
fn fault_matrix() {
    let keys = 300;
    let mut wrong = Vec::new();
    println!(" #  {:<16} {:<44} this one", "fault", format!("a naive log (of {keys} runs)"));
    for (number, name, fault) in FAULTS {
        let mut naively: BTreeMap<&str, u32> = BTreeMap::new();
        for key in 0..keys {
            if let Err(why) = run_scenario(&mut new_naive_log(), *fault, key) {
                *naively.entry(why).or_default() += 1;
            }
            if let Err(why) = run_scenario(&mut new_store_log(), *fault, key) {
                wrong.push(format!("{name}, key {key}: ours {why}"));
            }
        }
        // If the naive log fails in several ways, show the most frequent.
        let usual = naively.iter().max_by_key(|(_, count)| **count);
        let broken: u32 = naively.values().sum();
        let share = usual.map_or("holds".to_owned(), |(why, _)| format!("{why} ({broken})"));
        println!("{number:>2}  {name:<16} {share:<44} holds");
        if (*number == 0) != naively.is_empty() {
            wrong.push(format!("{name}: the naive log {share}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

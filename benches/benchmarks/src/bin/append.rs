//! Compares a log that syncs its records in batches with plain `write` and `fdatasync` calls for
//! the same bytes. Prints a JSON object with the batches per second of each and their median ratio.
#![allow(clippy::disallowed_methods, reason = "a benchmark needs a clock")]
#![allow(clippy::print_stdout, reason = "the benchmark prints its results")]

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Instant;

use squall_disk::{FileDevice, Store};
use squall_node::Disk;

const PAIRS: usize = 15;
const BATCHES: u32 = 300;
const RECORDS_PER_BATCH: usize = 64;
const RECORD: [u8; 500] = [7; 500];

fn measure_batched_log(dir: &Path) -> f64 {
    let mut store = Store::new(FileDevice::open(dir).expect("the directory can be created"));
    let begin = Instant::now();
    for _ in 0..BATCHES {
        for _ in 0..RECORDS_PER_BATCH {
            store.append("log", 1, 0, &RECORD).expect("the disk has free space");
        }
        let mark = store.begin_sync();
        store.end_sync(mark).expect("the sync succeeds");
    }
    f64::from(BATCHES) / begin.elapsed().as_secs_f64()
}

fn measure_plain_files(dir: &Path) -> f64 {
    fs::create_dir_all(dir).expect("the directory can be created");
    let mut file = File::create(dir.join("plain")).expect("the file can be opened");
    let begin = Instant::now();
    for _ in 0..BATCHES {
        file.write_all(&RECORD.repeat(RECORDS_PER_BATCH)).expect("the disk has free space");
        file.sync_data().expect("the sync succeeds");
    }
    f64::from(BATCHES) / begin.elapsed().as_secs_f64()
}

fn median(mut all: Vec<f64>) -> f64 {
    all.sort_by(f64::total_cmp);
    all[all.len() / 2]
}

fn main() {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let dir = scratch.path().join("files");
    let pair = |n: usize| {
        let (ours, files) = (dir.join(format!("ours-{n}")), dir.join(format!("files-{n}")));
        // Alternate which side runs first.
        let late = (n % 2 == 1).then(|| measure_plain_files(&files));
        let of_ours = measure_batched_log(&ours);
        (of_ours, late.unwrap_or_else(|| measure_plain_files(&files)))
    };
    let pairs: Vec<_> = (0..PAIRS).map(pair).collect();
    let ratio = median(pairs.iter().map(|(ours, files)| ours / files).collect());
    let ours = median(pairs.iter().map(|(ours, _)| *ours).collect());
    let files = median(pairs.iter().map(|(_, files)| *files).collect());
    println!("{{\"ratio\":{ratio:.3},\"ours\":{ours:.0},\"files\":{files:.0}}}");
}

//! The logs of drivers. Each lane has one file per driver, with a marker before each run.

use std::fs;
use std::path::{Path, PathBuf};

use crate::logs::{MARKER_PREFIX, read_file_range};
use squall_collections::sort;

/// The number of bytes that are read from the end of a run's output.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

pub(super) fn log_path(logs: &Path, lane: u64, driver: &str) -> PathBuf {
    logs.join(format!("driver{lane}-{driver}.log"))
}

/// Returns the line that precedes the output of each run.
pub(super) fn start_marker() -> String {
    format!("{MARKER_PREFIX}: the command starts\n")
}

/// Returns the output of the last run in a log, or its end if it is too long.
pub(super) fn read_last_output(log: &Path) -> String {
    let length = log.metadata().map_or(0, |metadata| metadata.len());
    let start = length.saturating_sub(OUTPUT_BYTES_MAX);
    let bytes = read_file_range(log, start, OUTPUT_BYTES_MAX).unwrap_or_default();

    let text = String::from_utf8_lossy(&bytes);
    text.rsplit(&start_marker()).next().unwrap_or_default().to_owned()
}

/// Returns the output of a driver's last run in each lane. `logs` is a saved run's `node-logs`.
#[must_use]
pub fn last_driver_outputs(logs: &Path, driver: &str) -> Vec<String> {
    let mut lanes = Vec::new();
    for entry in fs::read_dir(logs).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let numbered = name.to_str().and_then(|name| name.strip_prefix("driver")?.split_once('-'));
        if let Some(lane) = numbered.and_then(|(number, _)| number.parse::<u64>().ok())
            && entry.path() == log_path(logs, lane, driver)
        {
            lanes.push(lane);
        }
    }

    sort::ascending(&mut lanes);
    lanes.into_iter().map(|lane| read_last_output(&log_path(logs, lane, driver))).collect()
}

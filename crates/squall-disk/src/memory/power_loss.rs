//! Selects the unsynced changes that survive a power loss.

use squall_node::{draw_key, hash_text, random_word};

use super::{Change, ChangeKind, FileImage, MemoryDevice};

/// A torn write ends at a multiple of this size.
const TEAR_BYTES: u64 = 512;
const DOMAIN_CRASH: u64 = 0x6372_6173_685f_6469;
/// Lanes of a file's random draws. The first three are drawn once per change.
const LANE_SURVIVAL: u64 = 0;
const LANE_TORN: u64 = 1;
const LANE_TEAR_OFFSET: u64 = 2;
const LANE_RATE: u64 = 3;

/// The pending changes that survive a power loss.
pub(super) struct SurvivingChanges {
    files: Vec<FileSurvivalState>,
    ordinals: Vec<(bool, u64)>,
    next: usize,
}

struct FileSurvivalState {
    key: u64,
    count: u64,
    /// The probability, in quarters, that a change to this file survives.
    survival_quarters: u64,
    last_surviving_write: Option<usize>,
}

impl SurvivingChanges {
    pub(super) fn new(key: u64, device: &MemoryDevice) -> Self {
        let draws = |file: &FileImage| {
            let key = draw_key(key, DOMAIN_CRASH, hash_text(&file.name), 0);
            FileSurvivalState {
                key,
                count: 0,
                survival_quarters: random_word(key, 0, LANE_RATE) % 5,
                last_surviving_write: None,
            }
        };
        Self { files: device.files.iter().map(draws).collect(), ordinals: Vec::new(), next: 0 }
    }

    pub(super) fn sample_survival(&mut self, change: &Change) {
        let file = &mut self.files[change.file.index()];
        file.count += 1;
        let survives =
            random_word(file.key, file.count, LANE_SURVIVAL) % 4 < file.survival_quarters;
        if survives && matches!(change.kind, ChangeKind::Write { .. }) {
            file.last_surviving_write = Some(self.next);
        }
        self.ordinals.push((survives, file.count));
        self.next += 1;
    }

    /// Returns the part of a change that survives, if any.
    pub(super) fn surviving_part(&self, at: usize, change: &Change) -> Option<Change> {
        let (survives, ordinal) = self.ordinals[at];
        if !survives {
            return None;
        }
        let file = &self.files[change.file.index()];
        let is_torn = file.last_surviving_write == Some(at)
            && random_word(file.key, ordinal, LANE_TORN) >> 63 == 0;
        let ChangeKind::Write { offset, start, length } = change.kind else { return Some(*change) };
        let first = offset / TEAR_BYTES + 1;
        let bounds = (offset + length as u64).div_ceil(TEAR_BYTES) - first;
        if !is_torn || bounds == 0 {
            return Some(*change);
        }
        let tear = (first + random_word(file.key, ordinal, LANE_TEAR_OFFSET) % bounds) * TEAR_BYTES;
        let length = usize::try_from(tear - offset).expect("the tear is within the write");
        Some(Change { kind: ChangeKind::Write { offset, start, length }, ..*change })
    }
}

//! Places SQLite's events among a machine's recorded activity.
//!
//! An event is seen in the middle of a turn, but the turn's activity is recorded only afterwards.

use std::collections::VecDeque;

use squall_kernel::EffectCounts;

/// A moment on one machine. A later moment has a higher number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark(usize);

#[derive(Clone, Copy)]
pub(super) struct Place {
    /// The number of recorded activities that precede it.
    pub(super) index: usize,
    pub(super) at_ms: u64,
}

#[derive(Default)]
pub(super) struct Timeline {
    /// The position of the current event in its turn.
    pub(super) now: EffectCounts,
    places: Vec<Place>,
    /// The positions of the marks that have no place yet.
    unplaced: VecDeque<EffectCounts>,
}

impl Timeline {
    pub(super) fn mark(&mut self) -> Mark {
        self.unplaced.push_back(self.now.clone());
        Mark(self.places.len() + self.unplaced.len() - 1)
    }

    /// Gives a place to the marks that precede the turn's output after `matched`.
    pub(super) fn place(&mut self, matched: &EffectCounts, place: Place) {
        while let Some(position) = self.unplaced.front()
            && position.request_bytes <= matched.request_bytes
            && position.file_operations <= matched.file_operations
        {
            self.unplaced.pop_front();
            self.places.push(place);
        }
    }

    /// Returns `None` if the mark's turn has not ended.
    pub(super) fn place_of(&self, mark: Mark) -> Option<Place> {
        self.places.get(mark.0).copied()
    }
}

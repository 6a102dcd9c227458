//! Resolves a path at every moment at which a statement may have read it.
//!
//! Reads are not recorded. In `g(f(), s.x)`, the recording does not tell whether `s.x` was read
//! before or after `f` changed it, so both values are candidates.

use serde_json::Value;

use super::expressions::{Candidate, Evaluator, Source, to_candidates};
use super::places::Place;
use crate::model::heap::{Key, ObjectId, WriteId, before};
use crate::model::{ExecutionId, Model};

/// Of a statement with more calls, only the ends of the last ones are examined.
const INTERRUPTIONS_MAX: usize = 6;

impl Evaluator<'_> {
    pub(super) fn read(self, path: &[Value], keys: &[Key]) -> Vec<Candidate> {
        self.find_places(path, keys).map_or_else(|| Source::Unknown.into(), to_candidates)
    }

    fn find_places(self, path: &[Value], keys: &[Key]) -> Option<Vec<Place>> {
        let model = self.model;
        let reader = model.first_part(self.execution?);
        let (frame, start) = self.moment()?;
        let mut places = model.places_at(frame, path, keys, start)?;

        for time in self.interruptions() {
            let later = model.places_at(frame, path, keys, time)?;
            model.add_changed(&mut places, later, reader);
        }

        // A loop sees the changes to its collection, unless it runs over a copy.
        if let Some(time) = self.item_time {
            let wholes = model.places_at(frame, path, &[], start)?;
            let resolved = wholes.iter().filter(|whole| whole.rest.is_empty());
            for object in resolved.filter_map(|whole| model.last_object(whole)) {
                let later = model.descend(Place::object(object, time), keys)?;
                model.add_changed(&mut places, later, reader);
            }
        }
        Some(places)
    }

    /// Returns the times at which the statement has continued after other code had run.
    pub(super) fn interruptions(self) -> Vec<WriteId> {
        let executions = &self.model.executions;
        let Some(first) = self.execution.map(|part| self.model.first_part(part)) else {
            return Vec::new();
        };
        if executions.get(first + 1).is_none_or(|next| next.time.start >= self.until) {
            return Vec::new();
        }

        let end_of =
            |callee: &ObjectId| Some(executions[self.model.frames[*callee].last?].time.end);
        let ends = executions[first].callees.iter().rev().filter_map(end_of);
        let mut times: Vec<_> =
            ends.filter(|end| *end < self.until).take(INTERRUPTIONS_MAX).collect();
        times.reverse();
        times.push(self.until);
        times
    }
}

impl Model {
    /// Adds those of the `later` places that differ from the known ones because of other code. The
    /// recorders account for the changes that the reader makes itself.
    fn add_changed(&self, known: &mut Vec<Place>, later: Vec<Place>, reader: ExecutionId) {
        let (Some(start), Some(end)) =
            (known.first().map(|place| place.time), later.first().map(|place| place.time))
        else {
            known.extend(later);
            return;
        };
        let is_own = |write: &WriteId| {
            self.heap.writes[*write].author.is_some_and(|author| self.first_part(author) == reader)
        };
        let has_own_write = |place: &Place| {
            let mut writes = place.trail.iter().filter_map(|slot| self.heap.last_write(slot, end));
            writes.any(|write| write >= start && is_own(&write))
        };
        if known.iter().any(has_own_write) {
            return;
        }

        // A place's version is the latest event that has changed anything along it.
        let version = |place: &Place, count: usize| {
            let slots = &place.trail[place.trail.len() - count..];
            let changes = slots.iter().flat_map(|slot| {
                let updates = before(&self.heap.objects[slot.object].updates, place.time);
                let update = updates.iter().rfind(|update| !is_own(update)).copied();
                [self.heap.last_write(slot, place.time), update]
            });
            changes.max().flatten()
        };
        let is_same = |old: &Place, new: &Place| {
            let count = new.trail.len();
            old.trail.ends_with(&new.trail)
                && old.rest == new.rest
                && version(old, count) == version(new, count)
        };

        // Both lists usually have the same order.
        let count = known.len();
        for (index, place) in later.into_iter().enumerate() {
            let (head, tail) = known[..count].split_at(index.min(count));
            if !tail.iter().chain(head).any(|old| is_same(old, &place)) && !has_own_write(&place) {
                known.push(place);
            }
        }
    }
}

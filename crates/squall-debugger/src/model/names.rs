//! Finds the state of each node, and the path by which a reader knows a part of it.

use std::collections::VecDeque;

use squall_collections::SortedSet;

use super::heap::{Datum, ObjectId, ObjectKind, Slot, WriteId, WriteKind};
use super::{Frame, Model};

/// The number of objects that the search for a path visits.
const VISITED_MAX: usize = 64;
/// Of the references to an object, this many of the first and of the latest are tried.
const HOLDERS_MAX: usize = 12;

impl Model {
    /// State lives in modules, and in the frames of the start that outlast it.
    pub(super) fn find_roots(&mut self) {
        let is_early = |id: ObjectId| self.is_from_start(id);
        let mut roots = SortedSet::new();
        for (id, frame) in self.frames.iter() {
            if frame.outer.is_none() || (is_early(id) && !frame.has_returned) {
                roots.insert(id);
            } else if !is_early(id) {
                let bound = frame.bindings.values().flatten().map(|(_, slot)| slot.object);
                let scopes = self.scopes(id).chain(bound);
                roots.extend(
                    scopes.filter(|scope| is_early(*scope) && self.frames.contains(*scope)),
                );
            }
        }
        roots.into_iter().for_each(|root| self.add_root(root));

        // Only a library may refer to the object whose methods are the handlers. Its constructor's
        // frame then gives it a name.
        for id in 0..self.heap.objects.len() {
            let object = &self.heap.objects[id];
            let Some(&last) = object.writes.last() else { continue };
            let write = &self.heap.writes[last];
            if self.is_from_start(id)
                && write.step > self.process_of(id).ready_step
                && write.kind == WriteKind::Assignment
                && !self.is_state(&write.slot, last)
            {
                let holder = |held: &ObjectId| {
                    Some(self.heap.writes[*self.heap.objects[*held].holders.first()?].slot.object)
                };
                let mut chain = std::iter::successors(holder(&id), holder).take(VISITED_MAX);
                if let Some(frame) = chain.find(|id| self.frames.contains(*id)) {
                    self.add_root(frame);
                }
            }
        }
    }

    fn add_root(&mut self, frame: ObjectId) {
        let process = self.processes.get_mut(&self.heap.objects[frame].process);
        process.expect("each object has a process").roots.insert(frame);
    }

    pub(crate) fn is_root(&self, object: ObjectId) -> bool {
        self.process_of(object).roots.contains(&object)
    }

    /// Returns a frame and those around it.
    pub(crate) fn scopes(&self, frame: ObjectId) -> impl Iterator<Item = ObjectId> {
        std::iter::successors(Some(frame), |inner| self.frames[*inner].outer)
    }

    /// Returns whether an object's keys appear as names in the source.
    pub(crate) fn is_named(&self, object: ObjectId) -> bool {
        matches!(self.heap.objects[object].kind, ObjectKind::Record | ObjectKind::Frame)
    }

    pub(crate) fn is_local(&self, slot: &Slot) -> bool {
        self.frames.contains(slot.object) && !self.is_root(slot.object)
    }

    pub(crate) fn is_state(&self, slot: &Slot, time: WriteId) -> bool {
        self.is_root(self.path(slot, time)[0].object)
    }

    /// Returns the shortest path to a slot from the node's state, or else from a local variable.
    pub(crate) fn path(&self, slot: &Slot, time: WriteId) -> Vec<Slot> {
        let mut queue = VecDeque::from([vec![slot.clone()]]);
        let mut seen = SortedSet::new();
        let mut local = None;

        while let Some(path) = queue.pop_front() {
            let Slot { object: id, key } = &path[0];
            let object = &self.heap.objects[*id];
            if self.is_root(*id) && *key != Datum::Result {
                return path;
            } else if object.kind == ObjectKind::Frame {
                if *key != Datum::Result {
                    local.get_or_insert(path);
                }
            } else if seen.len() < VISITED_MAX && seen.insert(*id) {
                let holders =
                    &object.holders[..object.holders.partition_point(|write| *write < time)];
                let (first, rest) = holders.split_at(holders.len().min(HOLDERS_MAX));
                for holder in first.iter().chain(rest.iter().rev().take(HOLDERS_MAX)) {
                    let outer = &self.heap.writes[*holder].slot;
                    if self.heap.value(outer, time) == Some(&Datum::Object(*id)) {
                        queue.push_back([std::slice::from_ref(outer), &path].concat());
                    }
                }
            }
        }
        local.unwrap_or_else(|| vec![slot.clone()])
    }

    /// Returns an expression for a slot, such as `me.log[3]`.
    pub(crate) fn name(&self, slot: &Slot, time: WriteId) -> String {
        self.path(slot, time).iter().fold(String::new(), |name, part| self.extend_name(&name, part))
    }

    /// Returns the expression for a slot of the object that `name` denotes.
    pub(crate) fn extend_name(&self, name: &str, slot: &Slot) -> String {
        let key = self.format_key(slot);
        let is_field = self.heap.objects[slot.object].kind == ObjectKind::Record
            && key.starts_with(|first: char| first.is_alphabetic() || "_#$".contains(first));
        match name {
            "" => key,
            _ if is_field => format!("{name}.{key}"),
            _ => format!("{name}[{key}]"),
        }
    }

    /// Returns the slot with the same path at the end of the node's previous incarnation.
    pub(crate) fn slot_before_restart(&self, slot: &Slot, time: WriteId) -> Option<Slot> {
        let path = self.path(slot, time);
        let mut object = self.root_before_restart(path[0].object)?;
        for Slot { key, .. } in &path[..path.len() - 1] {
            object = self.heap.value(&Slot { object, key: key.clone() }, time)?.as_object()?;
        }
        Some(Slot { object, key: slot.key.clone() })
    }

    pub(crate) fn root_before_restart(&self, root: ObjectId) -> Option<ObjectId> {
        let function = |frame: &Frame| (frame.source, frame.function);
        let wanted = function(self.frames.get(root)?);
        let earlier = &self.processes[&self.process_of(root).previous?].roots;
        earlier.iter().copied().find(|id| function(&self.frames[*id]) == wanted)
    }
}

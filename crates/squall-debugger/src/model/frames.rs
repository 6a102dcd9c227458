//! The frames of a recording, by the ids of their objects.

use std::ops::Index;

use super::Frame;
use super::heap::ObjectId;

/// A story looks up frames millions of times, and the ids are consecutive, so this is a table.
#[derive(Debug, Default)]
pub(crate) struct Frames(Vec<Option<Box<Frame>>>);

impl Frames {
    pub(super) fn insert(&mut self, id: ObjectId, frame: Frame) {
        self.0.resize_with(self.0.len().max(id + 1), || None);
        self.0[id] = Some(Box::new(frame));
    }

    pub(crate) fn get(&self, id: ObjectId) -> Option<&Frame> {
        self.0.get(id)?.as_deref()
    }

    pub(super) fn get_mut(&mut self, id: ObjectId) -> Option<&mut Frame> {
        self.0.get_mut(id)?.as_deref_mut()
    }

    pub(crate) fn contains(&self, id: ObjectId) -> bool {
        self.get(id).is_some()
    }

    /// Returns the frames in the order of their ids.
    pub(super) fn iter(&self) -> impl Iterator<Item = (ObjectId, &Frame)> {
        self.0.iter().enumerate().filter_map(|(id, frame)| Some((id, frame.as_deref()?)))
    }
}

impl Index<ObjectId> for Frames {
    type Output = Frame;

    fn index(&self, id: ObjectId) -> &Frame {
        self.get(id).expect("it is a frame")
    }
}

//! The event queue.
//!
//! - Events are ordered by time, then by a sequence number assigned when they are scheduled, so
//!   removing one event does not change the relative order of the others.
//! - Events are never removed from the middle: an obsolete event is recognized when it is popped.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

/// Events ordered by time. Only small keys are sorted; the events themselves stay in place in a
/// slab.
#[derive(Clone, Debug)]
pub(crate) struct EventQueue<E> {
    /// Keys that were pushed in sorted order. Many events are scheduled in the order in which they
    /// are due, and so can bypass the heap.
    sorted: VecDeque<EventKey>,
    /// Keys that were pushed out of order.
    heap: BinaryHeap<Reverse<EventKey>>,
    slab: Vec<Option<E>>,
    free: Vec<u32>,
    scheduled: u64,
    /// The next and the last of the sequence numbers reserved for events that are added to the plan
    /// during the run.
    reserved_sequences: Option<(u64, u64)>,
}

/// Number of reserved sequence numbers. Once they run out, further planned events with equal times
/// are ordered by slot.
const RESERVED_SEQUENCES: u64 = 1 << 20;

/// The slab index of an event that has been popped but not yet released. It is valid only in this
/// queue or a clone of it.
#[derive(Clone, Debug)]
pub(crate) struct Slot(u32);

impl<E> EventQueue<E> {
    pub(crate) const fn new() -> Self {
        Self {
            sorted: VecDeque::new(),
            heap: BinaryHeap::new(),
            slab: Vec::new(),
            free: Vec::new(),
            scheduled: 0,
            reserved_sequences: None,
        }
    }

    pub(crate) fn push(&mut self, time_ns: u64, event: E) {
        self.push_with(time_ns, || event);
    }

    /// Reserves sequence numbers after all of the plan's events have been scheduled. Events added
    /// to the plan later use them, so that ties are broken as if those events had been in the plan
    /// from the start.
    pub(crate) fn reserve_sequence_numbers(&mut self) {
        self.reserved_sequences = Some((self.scheduled, self.scheduled + RESERVED_SEQUENCES - 1));
        self.scheduled += RESERVED_SEQUENCES;
    }

    /// Schedules an event from the plan, either before or after
    /// [`EventQueue::reserve_sequence_numbers`].
    pub(crate) fn push_planned(&mut self, time_ns: u64, event: E) {
        let Some((next, last)) = self.reserved_sequences else { return self.push(time_ns, event) };
        self.reserved_sequences = Some(((next + 1).min(last), last));
        let scheduled = std::mem::replace(&mut self.scheduled, next);
        self.push(time_ns, event);
        self.scheduled = scheduled;
    }

    /// Like [`EventQueue::push`], but constructs the event in place.
    #[inline(always)]
    pub(crate) fn push_with(&mut self, time_ns: u64, event: impl FnOnce() -> E) {
        let slot = self.free.pop().unwrap_or_else(|| self.grow());
        let key = EventKey::new(time_ns, self.scheduled, slot);
        if self.sorted.back().is_none_or(|last| *last < key) {
            self.sorted.push_back(key);
        } else {
            self.heap.push(Reverse(key));
        }
        self.scheduled += 1;
        let vacant @ None = &mut self.slab[slot as usize] else {
            unreachable!("a free slot is vacant");
        };
        *vacant = Some(event());
    }

    #[cold]
    fn grow(&mut self) -> u32 {
        self.slab.push(None);
        u32::try_from(self.slab.len() - 1).expect("fewer than 2^32 slots")
    }

    pub(crate) fn next_time(&self) -> Option<u64> {
        let heap = self.heap.peek().map(|Reverse(key)| key);
        let key = match (self.sorted.front(), heap) {
            (Some(line), Some(heap)) => line.min(heap),
            (line, heap) => line.or(heap)?,
        };
        Some(key.time_ns())
    }

    /// Pops the next event. It stays in its slot until [`EventQueue::release`].
    #[inline(always)]
    pub(crate) fn pop(&mut self) -> Option<(u64, Slot)> {
        let heap = self.heap.peek().map(|Reverse(key)| key);
        let is_in_line =
            self.sorted.front().is_some_and(|line| heap.is_none_or(|heap| line < heap));
        let key = if is_in_line { self.sorted.pop_front()? } else { self.heap.pop()?.0 };
        Some((key.time_ns(), Slot(key.slot())))
    }

    /// Returns the event in a slot that has been popped but not released.
    #[inline(always)]
    pub(crate) fn event(&self, slot: &Slot) -> &E {
        self.slab[slot.0 as usize].as_ref().expect("a slot holds its event until it is released")
    }

    /// Returns a mutable reference to the event in a slot that has been popped but not released.
    #[inline(always)]
    pub(crate) fn event_mut(&mut self, slot: &Slot) -> &mut E {
        self.slab[slot.0 as usize].as_mut().expect("a slot holds its event until it is released")
    }

    /// Drops the event and frees its slot.
    #[allow(clippy::needless_pass_by_value, reason = "a slot is released once")]
    #[inline(always)]
    pub(crate) fn release(&mut self, slot: Slot) {
        self.slab[slot.0 as usize] = None;
        self.free.push(slot.0);
    }

    /// Returns the number of events that are scheduled, or popped but not yet released.
    pub(crate) fn len(&self) -> usize {
        self.slab.len() - self.free.len()
    }
}

/// The time (64 bits), sequence number (38 bits) and slot (26 bits), packed so that one comparison
/// orders two events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EventKey(u128);

const SLOT_BITS: u32 = 26;
/// Maximum number of events in a queue.
pub(crate) const SLOTS_MAX: usize = 1 << SLOT_BITS;
const SEQUENCE_BITS: u32 = 64 - SLOT_BITS;

impl EventKey {
    fn new(time_ns: u64, sequence: u64, slot: u32) -> Self {
        assert!(
            sequence >> SEQUENCE_BITS == 0 && slot >> SLOT_BITS == 0,
            "the sequence number or slot overflows the queue key"
        );
        Self(u128::from(time_ns) << 64 | u128::from(sequence << SLOT_BITS | u64::from(slot)))
    }

    #[allow(clippy::cast_possible_truncation, reason = "the high half")]
    const fn time_ns(self) -> u64 {
        (self.0 >> 64) as u64
    }

    #[allow(clippy::cast_possible_truncation, reason = "the low bits")]
    const fn slot(self) -> u32 {
        self.0 as u32 & ((1 << SLOT_BITS) - 1)
    }
}

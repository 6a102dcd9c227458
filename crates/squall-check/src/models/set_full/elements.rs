//! Interns elements as dense ids, in the order of their adds, and converts reads to lists of ids.

use std::ops::Range;

use squall_history::{Kind, Operation, PROBLEMS_MAX, Problem, Value};

use super::Options;
use crate::base::intern::Interner;

/// An element that an add may have inserted into the set.
pub(super) struct Element<'h> {
    /// The first add that did not fail.
    pub add: &'h Operation<'h>,
    /// The operation whose completion first proves that the element exists.
    pub known: Option<&'h Operation<'h>>,
    /// The position of `known`'s completion, or `usize::MAX` if there is none.
    known_end: usize,
    /// The last position at which an add of the element began or succeeded.
    added_until: usize,
}

impl Element<'_> {
    /// Returns the position of the event that first proves that the element exists.
    pub(super) fn known_position(&self) -> Option<usize> {
        Some(self.known_end).filter(|&end| end != usize::MAX)
    }

    /// Returns whether an add of the element began or completed at or after `place`.
    pub(super) fn is_added_after(&self, place: usize) -> bool {
        place <= self.added_until
    }
}

/// An `ok` read.
pub(super) struct Read<'h> {
    pub operation: &'h Operation<'h>,
    /// Number of elements whose add was invoked before this read completed. Ids are assigned in
    /// that order, so the read is evidence only about ids below this number.
    pub watermark: usize,
    /// The range of `Elements::contents` that holds the ids in this read, up to the watermark.
    contents: Range<usize>,
}

/// A value that a read should not contain.
pub(super) struct UnexpectedValue<'h> {
    pub value: &'h Value,
    pub read: &'h Operation<'h>,
    pub why: UnexpectedReason<'h>,
}

/// The reason why a read should not contain a value.
#[derive(Clone, Copy)]
pub(super) enum UnexpectedReason<'h> {
    /// The value was never added.
    NeverAdded,
    /// Every add of the value failed, including this one.
    OnlyFailed(&'h Operation<'h>),
    /// The value was added only after the read completed.
    AddedLater(&'h Operation<'h>),
}

/// All elements and reads of a history.
pub(super) struct Elements<'h> {
    /// The elements, indexed by id, which follows the invocation order of their adds.
    pub list: Vec<Element<'h>>,
    /// `ok` reads in order of invocation.
    pub reads: Vec<Read<'h>>,
    /// One add for each element whose adds all failed.
    pub only_failed: Vec<&'h Operation<'h>>,
    /// Values that no read should contain, each with the first read that does.
    pub intruders: Vec<UnexpectedValue<'h>>,
    /// Elements that some read contains more than once, with the highest multiplicity and that
    /// read.
    pub duplicated: Vec<(&'h Value, u64, &'h Operation<'h>)>,
    /// Number of final reads that were invoked.
    pub final_reads_count: u64,
    /// The position at which the final phase begins, or `usize::MAX` if there is none.
    pub final_start: usize,
    /// Reads whose result is not a list.
    pub problems: Vec<Problem>,
    /// The contents of all reads, as runs of consecutive ids. Most reads need only a few runs.
    contents: Vec<Range<u32>>,
}

impl<'h> Elements<'h> {
    pub(super) fn from_operations(operations: &'h [Operation<'h>], options: &Options) -> Self {
        let mut all = Self {
            list: Vec::new(),
            reads: Vec::new(),
            only_failed: Vec::new(),
            intruders: Vec::new(),
            duplicated: Vec::new(),
            final_reads_count: 0,
            final_start: usize::MAX,
            problems: Vec::new(),
            contents: Vec::new(),
        };
        let mut ids = Interner::default();
        all.collect_adds(operations, options, &mut ids);
        let mut values = ValueCounter::new(ids, all.list.len());
        for operation in operations.iter().filter(|operation| operation.f() == options.read) {
            if operation.is_final() {
                all.final_reads_count += 1;
                all.final_start = all.final_start.min(operation.start);
            }
            if operation.outcome() == Kind::Ok {
                all.collect_read(operation, &mut values);
            }
        }
        all.duplicated = values.duplicated.into_iter().flatten().collect();
        all
    }

    /// Returns the ids that a read contains.
    pub(super) fn contents(&self, read: &Read<'h>) -> impl Iterator<Item = usize> {
        self.contents[read.contents.clone()].iter().cloned().flatten().map(|id| id as usize)
    }

    /// Returns the number of elements that clients tried to add.
    pub(super) fn attempted_count(&self) -> usize {
        self.list.len() + self.only_failed.len()
    }

    /// Returns the number of elements that some completion proves to exist.
    pub(super) fn known_count(&self) -> usize {
        self.list.iter().filter(|element| element.known.is_some()).count()
    }

    /// Assigns ids in the order of each element's first add that did not fail. Elements whose adds
    /// all failed come last.
    fn collect_adds(
        &mut self,
        operations: &'h [Operation<'h>],
        options: &Options,
        ids: &mut Interner<'h>,
    ) {
        let is_add = |operation: &&'h Operation<'h>| operation.f() == options.add;
        let has_failed = |operation: &Operation<'h>| operation.outcome() == Kind::Fail;
        for add in operations.iter().filter(is_add).filter(|add| !has_failed(add)) {
            let id = ids.intern(&add.invocation.value) as usize;
            if id == self.list.len() {
                self.list.push(Element { add, known: None, known_end: usize::MAX, added_until: 0 });
            }
            let element = &mut self.list[id];
            element.added_until = element.added_until.max(add.end.unwrap_or(add.start));
            if add.outcome() == Kind::Ok {
                self.mark_known(id, add);
            }
        }
        for add in operations.iter().filter(is_add).filter(|add| has_failed(add)) {
            let id = ids.intern(&add.invocation.value) as usize;
            if id == self.list.len() + self.only_failed.len() {
                self.only_failed.push(add);
            }
        }
    }

    fn collect_read(&mut self, operation: &'h Operation<'h>, values: &mut ValueCounter<'h>) {
        let (Value::List(items) | Value::Set(items)) = operation.value() else {
            if self.problems.len() < PROBLEMS_MAX {
                self.problems.push(operation.malformed_value_problem("a read must return a list"));
            }
            return;
        };
        let start = self.contents.len();
        let end = operation.end.unwrap_or(usize::MAX);
        let watermark = self.list.partition_point(|element| element.add.start < end);
        values.begin_read();
        let mut guess = 0;
        for value in items.iter() {
            let id = values.ids.intern_with_hint(guess, value);
            guess = id.wrapping_add(1);
            let id = id as usize;
            if values.record_occurrence(id, value, operation) > 1 {
                continue;
            }
            if id < watermark {
                match self.contents[start..].last_mut() {
                    Some(run) if run.end as usize == id => run.end = guess,
                    _ => self.contents.push(guess - 1..guess),
                }
                self.mark_known(id, operation);
            } else if values.is_newly_unexpected(id) {
                let failed = id.checked_sub(self.list.len()).and_then(|i| self.only_failed.get(i));
                let why = match (self.list.get(id), failed) {
                    (Some(element), _) => UnexpectedReason::AddedLater(element.add),
                    (None, Some(add)) => UnexpectedReason::OnlyFailed(add),
                    (None, None) => UnexpectedReason::NeverAdded,
                };
                self.intruders.push(UnexpectedValue { value, read: operation, why });
            }
        }
        let contents = start..self.contents.len();
        self.reads.push(Read { operation, watermark, contents });
    }

    /// Records that the completion of `operation` proves that the element exists.
    fn mark_known(&mut self, id: usize, operation: &'h Operation<'h>) {
        let element = &mut self.list[id];
        let Some(end) = operation.end else { return };
        if end < element.known_end {
            (element.known, element.known_end) = (Some(operation), end);
        }
    }
}

/// Every value seen so far, with its multiplicity in the current read.
struct ValueCounter<'h> {
    ids: Interner<'h>,
    read: u32,
    /// For each id, the last read that contains it and its multiplicity there.
    stamps: Vec<(u32, u32)>,
    is_unexpected: Vec<bool>,
    duplicated: Vec<Option<(&'h Value, u64, &'h Operation<'h>)>>,
}

impl<'h> ValueCounter<'h> {
    fn new(ids: Interner<'h>, count: usize) -> Self {
        Self {
            ids,
            read: 0,
            stamps: vec![(0, 0); count],
            is_unexpected: Vec::new(),
            duplicated: Vec::new(),
        }
    }

    fn begin_read(&mut self) {
        self.read += 1;
    }

    /// Records an occurrence of the value, and returns its multiplicity in the current read so far.
    fn record_occurrence(
        &mut self,
        id: usize,
        value: &'h Value,
        operation: &'h Operation<'h>,
    ) -> u64 {
        if id >= self.stamps.len() {
            self.stamps.resize(id + 1, (0, 0));
        }
        let (read, count) = &mut self.stamps[id];
        *count = if *read == self.read { *count + 1 } else { 1 };
        *read = self.read;
        let count = u64::from(*count);
        if count > 1 {
            if id >= self.duplicated.len() {
                self.duplicated.resize(id + 1, None);
            }
            let worst = &mut self.duplicated[id];
            if worst.is_none_or(|(_, max, _)| max < count) {
                *worst = Some((value, count, operation));
            }
        }
        count
    }

    fn is_newly_unexpected(&mut self, id: usize) -> bool {
        if id >= self.is_unexpected.len() {
            self.is_unexpected.resize(id + 1, false);
        }
        !std::mem::replace(&mut self.is_unexpected[id], true)
    }
}

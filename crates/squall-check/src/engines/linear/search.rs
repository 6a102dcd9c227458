//! The linearizability search: linearize any operation that may come next, and backtrack when none
//! can.
//!
//! A doubly linked list holds the invocations and completions of the closed operations, in history
//! order. Linearizing an operation unlinks its two entries. Any invocation before the first
//! completion may come next. That completion belongs to the configuration's **blocking** operation:
//! the search cannot advance past it without linearizing it.
//!
//! Besides memoization ([`super::memo`]), four rules prune the search:
//!
//! 1. A legal observer is linearized immediately, without backtracking, because it changes no state
//!    and only removes constraints.
//! 2. A step is skipped if it overwrites a value that must still be observed and cannot be produced
//!    again.
//! 3. The operation with the earliest deadline is tried first. The deadline is its own completion,
//!    or that of an operation waiting for the value it sets. Open operations have only the latter,
//!    and are tried only if their value is still expected.
//! 4. Among candidates with the same effect, only the one that ends first is tried.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::Options;
use super::memo::{ConfigKey, Memo, OutOfMemory, counter_bit_offsets};
use super::model::Model;
use super::op::Op;
use super::prepare::PreparedOps;

/// Maximum number of configurations kept for the explanation.
const CONFIGS_MAX: usize = 10;
/// Number of extra steps spent collecting configurations once the blocking operation is reached.
const EXPLANATION_STEPS: u64 = 500;
/// Number of final steps kept of the path to each configuration.
const PATH_STEPS_MAX: usize = 1000;
/// Initial capacity for concurrent operations; rarely exceeded.
const PENDING_CAPACITY: usize = 16;
/// The sentinel entry of the circular list.
const HEAD: u32 = 0;

/// The budget and mode of a search.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub steps_max: u64,
    pub memo_bytes_max: usize,
    /// Whether to apply rule 2. Without it the search is slower, but follows each order as far as
    /// possible.
    pub looks_ahead: bool,
    /// The index in `closed` of the last operation to complete, if it is known that no order gets
    /// past it. The search then does not look ahead for it, and stops once it has collected enough
    /// configurations.
    pub blamed: Option<usize>,
}

impl Limits {
    /// Returns the limits for a search that only needs a verdict.
    pub(super) fn from_options(options: &Options) -> Self {
        Self {
            steps_max: options.steps_max,
            memo_bytes_max: options.memo_bytes_max,
            looks_ahead: true,
            blamed: None,
        }
    }
}

/// The result of a search.
pub(super) enum SearchResult {
    Linearizable,
    NotLinearizable(DeadEnd),
    Exhausted(SearchProgress),
}

/// The point at which every order gets stuck.
pub(super) struct DeadEnd {
    /// The index in `closed` of the operation that no order gets past: the blocking operation that
    /// completes last.
    pub blocking: usize,
    /// The configurations in which the operation blocks, in order of discovery. Empty unless
    /// [`Limits::blamed`] is set.
    pub configs: Vec<DeadEndConfig>,
    /// Whether there may be more configurations.
    pub has_more: bool,
}

/// A configuration from which the search cannot continue.
pub(super) struct DeadEndConfig {
    pub state: u32,
    /// Indices in `closed` of the operations in progress that are not yet linearized.
    pub pending: Vec<usize>,
    /// Indices in `open` of the first unused member of each class.
    pub open: Vec<usize>,
    /// The last steps of the path to this configuration, each with its resulting state.
    pub path: Vec<(LinearizedOp, u32)>,
}

/// An operation that was linearized.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinearizedOp {
    /// An index in `closed`.
    Closed(usize),
    /// An index in `open`.
    Open(usize),
}

/// The progress of a search that ran out of budget.
pub(super) struct SearchProgress {
    pub is_memory: bool,
    pub configurations: u64,
    /// The maximum number of concurrent operations, excluding open ones.
    pub concurrency: u64,
    /// The furthest point that any order reached, if the search had to backtrack.
    pub deepest: Option<DeadEnd>,
}

/// A linearized candidate, with the information needed to undo it.
#[derive(Clone, Copy)]
struct UndoRecord {
    candidate: Candidate,
    state_before: u32,
    hi_before: u32,
    used_before: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Candidate {
    Closed(u32),
    Class(u32),
}

/// A configuration on the current path, with its untried candidates.
struct Frame {
    /// Length of the trail before the step that led here.
    trail_before: usize,
    candidates_start: usize,
    next: usize,
    /// The entry of the blocking completion.
    blocking: u32,
}

/// The result of visiting a configuration.
enum VisitResult {
    /// All operations are linearized.
    Complete,
    /// The configuration was already visited.
    Visited,
    /// A new configuration, with the entry of its blocking completion.
    New(u32),
}

/// An invocation or completion in the list of remaining operations.
#[derive(Clone, Copy)]
struct Entry {
    op: u32,
    is_completion: bool,
    next: u32,
    prev: u32,
}

/// The list entries and slot of an operation.
#[derive(Clone, Copy, Default)]
struct OpPosition {
    /// Indices of the operation's two entries.
    invocation: u32,
    completion: u32,
    /// A number that is unique among concurrent operations.
    slot: u32,
}

/// Counts of the remaining operations that involve a value.
#[derive(Clone, Copy)]
struct RemainingCounts {
    /// Closed operations that expect the value.
    must_expect: u32,
    /// Open operations that expect the value.
    may_expect: u32,
    /// Operations that set the value.
    producers: u32,
    /// Scratch space for `find_candidates`; `u32::MAX` at all other times.
    deadline: u32,
}

impl RemainingCounts {
    const ZERO: Self = Self { must_expect: 0, may_expect: 0, producers: 0, deadline: u32::MAX };
}

/// A search over one prepared part.
pub(super) struct Search<'p, M: Model> {
    model: &'p mut M,
    prepared: &'p PreparedOps<M::Action>,
    steps_max: u64,
    memo_bytes_max: usize,
    uses_lookahead: bool,
    blamed: Option<u32>,
    steps: u64,

    entries: Vec<Entry>,
    /// Indexed by operation.
    positions: Vec<OpPosition>,
    slots_count: usize,
    /// Scratch space for `pending_slots`; empty if one word is enough.
    slot_bits: Vec<u64>,

    state: u32,
    hi: u32,
    /// The number of members used from each class. `used_id` encodes this list as one number.
    used: Vec<u64>,
    used_id: u32,
    /// The bit offset of each class's count in `used_id`, or `None` if the counts do not fit and
    /// the lists are interned instead.
    used_bits: Option<Vec<u32>>,

    /// Indexed by value.
    remaining: Vec<RemainingCounts>,

    /// Scratch space for `find_candidates`; empty at all other times.
    legal: Vec<(M::Action, u32, u32)>,
    wanted: Vec<u32>,
    found: Vec<(u32, u32, Candidate)>,

    trail: Vec<UndoRecord>,
    frames: Vec<Frame>,
    candidates: Vec<Candidate>,
    memo: Memo,

    deepest: u32,
    configs: Vec<DeadEndConfig>,
    /// Whether the search ended before all of them were seen.
    has_more: bool,
}

impl<'p, M: Model> Search<'p, M> {
    pub(super) fn new(
        model: &'p mut M,
        prepared: &'p PreparedOps<M::Action>,
        limits: &Limits,
    ) -> Self {
        let state = model.initial_state();
        let mut search = Self {
            model,
            prepared,
            steps_max: limits.steps_max,
            memo_bytes_max: limits.memo_bytes_max,
            uses_lookahead: limits.looks_ahead,
            blamed: limits.blamed.and_then(|op| u32::try_from(op).ok()),
            steps: 0,
            entries: Vec::with_capacity(1 + 2 * prepared.closed.len()),
            positions: vec![OpPosition::default(); prepared.closed.len()],
            slots_count: 0,
            slot_bits: Vec::new(),
            state,
            hi: HEAD,
            used: vec![0; prepared.classes.len()],
            used_id: 0,
            used_bits: counter_bit_offsets(
                prepared.classes.iter().map(|class| class.members.len()),
            ),
            remaining: vec![RemainingCounts::ZERO; prepared.values_count],
            legal: Vec::with_capacity(PENDING_CAPACITY),
            wanted: Vec::with_capacity(PENDING_CAPACITY),
            found: Vec::with_capacity(PENDING_CAPACITY),
            trail: Vec::with_capacity(prepared.closed.len()),
            frames: Vec::with_capacity(prepared.closed.len()),
            candidates: Vec::with_capacity(prepared.closed.len()),
            memo: Memo::new(limits.memo_bytes_max, prepared.closed.len()),
            deepest: HEAD,
            configs: Vec::new(),
            has_more: false,
        };
        search.build_entries();
        search.init_remaining_counts();
        search
    }

    fn build_entries(&mut self) {
        let closed = &self.prepared.closed;
        let end = |op: &Op<M::Action>| op.end().expect("closed operations have an end");
        // Operations in progress, ordered by end.
        let mut ends: BinaryHeap<Reverse<(usize, u32)>> =
            BinaryHeap::with_capacity(PENDING_CAPACITY);
        let mut free = SlotAllocator::default();
        let last = u32::try_from(2 * closed.len()).expect("fewer than 2^32 entries");
        self.entries.push(Entry { op: 0, is_completion: false, next: HEAD + 1, prev: last });
        for (number, op) in (0_u32..).zip(closed) {
            while let Some(&Reverse((first, ended))) = ends.peek()
                && first < op.start()
            {
                ends.pop();
                self.push_completion(ended, &mut free);
            }
            self.positions[number as usize].slot = free.allocate();
            self.positions[number as usize].invocation = self.push_entry(number, false);
            let next_start = closed.get(number as usize + 1).map_or(usize::MAX, Op::start);
            let first_end = ends.peek().map_or(usize::MAX, |Reverse((first, _))| *first);
            if end(op) < next_start.min(first_end) {
                // Fast path: the operation ends before the next event, as is common with few
                // clients.
                self.push_completion(number, &mut free);
            } else {
                ends.push(Reverse((end(op), number)));
            }
        }
        while let Some(Reverse((_, ended))) = ends.pop() {
            self.push_completion(ended, &mut free);
        }
        self.entries[last as usize].next = HEAD;
        self.slots_count = free.slots_count as usize;
        if self.slots_count > 64 {
            self.slot_bits = vec![0; self.slots_count.div_ceil(64)];
        }
    }

    fn push_completion(&mut self, number: u32, free: &mut SlotAllocator) {
        free.release_slot(self.positions[number as usize].slot);
        self.positions[number as usize].completion = self.push_entry(number, true);
    }

    /// Appends an entry to the list and returns its index.
    fn push_entry(&mut self, op: u32, is_completion: bool) -> u32 {
        let number = u32::try_from(self.entries.len()).expect("fewer than 2^32 entries");
        self.entries.push(Entry { op, is_completion, next: number + 1, prev: number - 1 });
        number
    }

    fn init_remaining_counts(&mut self) {
        for (number, op) in (0..).zip(&self.prepared.closed) {
            let expected = self.model.expected_state(op.action);
            if let Some(value) = expected.filter(|_| self.blamed != Some(number)) {
                self.remaining[value as usize].must_expect += 1;
            }
        }
        for op in &self.prepared.open {
            if let Some(value) = self.model.expected_state(op.action) {
                self.remaining[value as usize].may_expect += 1;
            }
        }
        for op in self.prepared.closed.iter().chain(&self.prepared.open) {
            if let Some(value) = self.model.produced_state(op.action) {
                self.remaining[value as usize].producers += 1;
            }
        }
    }

    /// Searches until it reaches a verdict or exhausts its budget.
    pub(super) fn run(&mut self) -> SearchResult {
        let found = self.explore();
        let blocking = self.entries[self.deepest as usize].op;
        let configs = std::mem::take(&mut self.configs);
        let deadlock = DeadEnd { blocking: blocking as usize, configs, has_more: self.has_more };
        match found {
            Ok(true) => SearchResult::Linearizable,
            Ok(false) => SearchResult::NotLinearizable(deadlock),
            Err(OutOfBudget { is_memory }) => SearchResult::Exhausted(SearchProgress {
                is_memory,
                configurations: self.memo.len() as u64,
                concurrency: self.slots_count as u64,
                deepest: (self.deepest != HEAD).then_some(deadlock),
            }),
        }
    }

    /// Returns whether a valid order exists.
    fn explore(&mut self) -> Result<bool, OutOfBudget> {
        if self.used_bits.is_none() {
            self.used_id = self.memo.intern(&self.used)?;
        }
        let mut trail_before = 0;
        loop {
            match self.visit()? {
                VisitResult::Complete => return Ok(true),
                VisitResult::Visited => self.undo_to(trail_before),
                VisitResult::New(blocking) => {
                    let candidates_start = self.candidates.len();
                    self.find_candidates(blocking);
                    let next = candidates_start;
                    self.frames.push(Frame { trail_before, candidates_start, next, blocking });
                }
            }
            // Backtrack to the last configuration with an untried candidate, and take it.
            loop {
                let Some(frame) = self.frames.last_mut() else { return Ok(false) };
                if let Some(&candidate) = self.candidates.get(frame.next) {
                    frame.next += 1;
                    trail_before = self.trail.len();
                    let state_before = self.state;
                    self.linearize(candidate)?;
                    if !self.is_dead_end(state_before) {
                        break;
                    }
                    self.undo_to(trail_before);
                } else {
                    let (candidates_start, before) = (frame.candidates_start, frame.trail_before);
                    let blocking = frame.blocking;
                    self.record_dead_end(blocking);
                    if self.is_explanation_complete() {
                        return Ok(false);
                    }
                    self.candidates.truncate(candidates_start);
                    self.frames.pop();
                    self.undo_to(before);
                }
            }
        }
    }

    /// Linearizes all legal observers, then looks up the configuration in the memo table.
    fn visit(&mut self) -> Result<VisitResult, OutOfBudget> {
        self.steps += 1;
        if self.steps > self.steps_max {
            return Err(OutOfBudget { is_memory: false });
        }
        if self.memo.size_bytes() + self.model.size_bytes() > self.memo_bytes_max {
            return Err(OutOfBudget { is_memory: true });
        }
        let mut entry = self.entries[HEAD as usize].next;
        while entry != HEAD {
            let Entry { op, is_completion, next: after, .. } = self.entries[entry as usize];
            if is_completion {
                break;
            }
            let action = self.prepared.closed[op as usize].action;
            if self.model.is_observer(action) && self.model.step(action, self.state).is_some() {
                self.linearize(Candidate::Closed(op))?;
                // If the next entry is this operation's own completion, skip it.
                entry = if after == self.positions[op as usize].completion {
                    self.entries[after as usize].next
                } else {
                    after
                };
            } else {
                entry = after;
            }
        }
        if entry == HEAD {
            return Ok(VisitResult::Complete);
        }
        let pending = self.pending_slots()?;
        let key = ConfigKey { hi: self.hi, state: self.state, pending, used: self.used_id };
        Ok(if self.memo.insert(key)? { VisitResult::New(entry) } else { VisitResult::Visited })
    }

    /// Returns the slots of operations invoked up to `hi` but not linearized, as a bit set or, if
    /// that is too large, its interned id.
    fn pending_slots(&mut self) -> Result<u64, OutOfMemory> {
        let mut bits = 0_u64;
        let mut words = std::mem::take(&mut self.slot_bits);
        if !words.is_empty() {
            words.fill(0);
        }
        let mut entry = self.entries[HEAD as usize].next;
        while entry != HEAD && entry <= self.hi {
            let Entry { op, is_completion, next, .. } = self.entries[entry as usize];
            assert!(!is_completion, "no completion can precede hi");
            let slot = self.positions[op as usize].slot;
            match words.get_mut(slot as usize / 64) {
                Some(word) => *word |= 1 << (slot % 64),
                None => bits |= 1 << slot,
            }
            entry = next;
        }
        let list =
            if words.is_empty() { Ok(bits) } else { self.memo.intern(&words).map(u64::from) };
        self.slot_bits = words;
        list
    }

    /// Appends the operations that may come next, most promising first.
    fn find_candidates(&mut self, blocking: u32) {
        let first = self.entries[HEAD as usize].next;
        let Entry { op, next, .. } = self.entries[first as usize];
        if next == blocking && self.prepared.classes.is_empty() {
            // No other operation is in progress.
            let action = self.prepared.closed[op as usize].action;
            let is_legal = self.model.is_legal(action, self.state);
            self.candidates.extend(is_legal.then_some(Candidate::Closed(op)));
            return;
        }
        let mut legal = std::mem::take(&mut self.legal);
        let mut wanted = std::mem::take(&mut self.wanted);
        let mut found = std::mem::take(&mut self.found);
        let mut entry = self.entries[HEAD as usize].next;
        while entry != blocking {
            let Entry { op, next, .. } = self.entries[entry as usize];
            let action = self.prepared.closed[op as usize].action;
            let completion = self.positions[op as usize].completion;
            if self.model.is_legal(action, self.state) {
                legal.push((action, completion, op));
            } else if let Some(value) = self.model.expected_state(action) {
                let deadline = &mut self.remaining[value as usize].deadline;
                *deadline = completion.min(*deadline);
                wanted.push(value);
            }
            entry = next;
        }
        legal.sort_unstable();
        legal.dedup_by_key(|(action, ..)| *action);
        for &(action, completion, op) in &legal {
            let deadline = completion.min(self.action_deadline(action));
            found.push((deadline, completion, Candidate::Closed(op)));
        }
        for number in 0..self.prepared.classes.len() {
            let action = self.prepared.classes[number].action;
            let has_closed_twin = || legal.iter().any(|&(twin, ..)| twin == action);
            if self.is_class_useful(number, blocking) && !has_closed_twin() {
                let class = u32::try_from(number).unwrap_or(u32::MAX);
                found.push((self.action_deadline(action), u32::MAX, Candidate::Class(class)));
            }
        }
        found.sort_unstable();
        self.candidates.extend(found.drain(..).map(|(.., candidate)| candidate));
        for value in wanted.drain(..) {
            self.remaining[value as usize].deadline = u32::MAX;
        }
        legal.clear();
        (self.legal, self.wanted, self.found) = (legal, wanted, found);
    }

    /// Returns the earliest completion of an operation waiting for the value that `action` sets.
    fn action_deadline(&self, action: M::Action) -> u32 {
        let value = self.model.produced_state(action);
        value.map_or(u32::MAX, |value| self.remaining[value as usize].deadline)
    }

    /// Returns whether the next member of a class is legal now, changes the state, and sets a value
    /// that can still be observed.
    fn is_class_useful(&mut self, number: usize, blocking: u32) -> bool {
        let prepared = self.prepared;
        let class = &prepared.classes[number];
        let op = self.entries[blocking as usize].op;
        let end = self.prepared.closed[op as usize].end();
        let member = usize::try_from(self.used[number]).ok().and_then(|at| class.members.get(at));
        let is_enabled = member.is_some_and(|&(start, _)| Some(start) < end);
        let is_expected = !M::IS_REGISTER
            || self.prepared.has_negative_observers
            || self.model.produced_state(class.action).is_some_and(|value| {
                let left = &self.remaining[value as usize];
                left.must_expect > 0 || left.may_expect > 0
            });
        is_enabled
            && is_expected
            && self.model.step(class.action, self.state).is_some_and(|after| after != self.state)
    }

    /// Returns whether the last step overwrote a value that must still be observed and cannot be
    /// set again.
    fn is_dead_end(&self, state_before: u32) -> bool {
        let is_missed = || {
            let left = &self.remaining[state_before as usize];
            left.producers == 0 && left.must_expect > 0
        };
        M::IS_REGISTER && self.uses_lookahead && self.state != state_before && is_missed()
    }

    /// Linearizes a legal candidate.
    fn linearize(&mut self, candidate: Candidate) -> Result<(), OutOfBudget> {
        self.trail.push(UndoRecord {
            candidate,
            state_before: self.state,
            hi_before: self.hi,
            used_before: self.used_id,
        });
        let action = self.candidate_action(candidate);
        let after = self.model.step(action, self.state);
        self.state = after.expect("only legal operations are linearized");
        self.update_counts(candidate, action, u32::wrapping_sub);
        match candidate {
            Candidate::Closed(op) => {
                let OpPosition { invocation, completion, .. } = self.positions[op as usize];
                self.unlink(invocation);
                self.unlink(completion);
                self.hi = self.hi.max(invocation);
            }
            Candidate::Class(number) => {
                self.used[number as usize] += 1;
                self.used_id = match &self.used_bits {
                    Some(bits) => self.used_id + (1 << bits[number as usize]),
                    None => self.memo.intern(&self.used)?,
                };
            }
        }
        Ok(())
    }

    /// Undoes steps until the trail has the given length.
    fn undo_to(&mut self, length: usize) {
        while self.trail.len() > length {
            let Some(step) = self.trail.pop() else { return };
            let action = self.candidate_action(step.candidate);
            self.update_counts(step.candidate, action, u32::wrapping_add);
            match step.candidate {
                Candidate::Closed(op) => {
                    let OpPosition { invocation, completion, .. } = self.positions[op as usize];
                    self.relink(completion);
                    self.relink(invocation);
                }
                Candidate::Class(number) => self.used[number as usize] -= 1,
            }
            self.state = step.state_before;
            self.hi = step.hi_before;
            self.used_id = step.used_before;
        }
    }

    fn candidate_action(&self, candidate: Candidate) -> M::Action {
        match candidate {
            Candidate::Closed(op) => self.prepared.closed[op as usize].action,
            Candidate::Class(number) => self.prepared.classes[number as usize].action,
        }
    }

    fn update_counts(
        &mut self,
        candidate: Candidate,
        action: M::Action,
        change: fn(u32, u32) -> u32,
    ) {
        if let Some(value) = self.model.produced_state(action) {
            let count = &mut self.remaining[value as usize].producers;
            *count = change(*count, 1);
        }
        if let Some(value) = self.model.expected_state(action) {
            let left = &mut self.remaining[value as usize];
            let count = match candidate {
                Candidate::Closed(op) if self.blamed == Some(op) => return,
                Candidate::Closed(_) => &mut left.must_expect,
                Candidate::Class(_) => &mut left.may_expect,
            };
            *count = change(*count, 1);
        }
    }

    fn unlink(&mut self, entry: u32) {
        let Entry { next, prev, .. } = self.entries[entry as usize];
        self.entries[prev as usize].next = next;
        self.entries[next as usize].prev = prev;
    }

    fn relink(&mut self, entry: u32) {
        let Entry { next, prev, .. } = self.entries[entry as usize];
        self.entries[prev as usize].next = entry;
        self.entries[next as usize].prev = entry;
    }

    /// Returns whether enough configurations have been collected for the blamed operation.
    fn is_explanation_complete(&mut self) -> bool {
        if self.blamed.is_none_or(|op| self.entries[self.deepest as usize].op != op) {
            return false;
        }
        self.steps_max = self.steps_max.min(self.steps + EXPLANATION_STEPS);
        self.has_more = self.configs.len() >= CONFIGS_MAX || self.steps == self.steps_max;
        self.has_more
    }

    /// Records a dead end. Its configuration is kept if no order got further and an operation is
    /// being blamed.
    fn record_dead_end(&mut self, blocking: u32) {
        if blocking > self.deepest {
            self.deepest = blocking;
            self.configs.clear();
        }
        let is_full = self.configs.len() >= CONFIGS_MAX;
        if blocking < self.deepest || self.blamed.is_none() || is_full {
            return;
        }
        let mut pending = Vec::new();
        let mut entry = self.entries[HEAD as usize].next;
        while entry != blocking {
            let Entry { op, next, .. } = self.entries[entry as usize];
            pending.push(op as usize);
            entry = next;
        }
        let end = self.prepared.closed[self.entries[blocking as usize].op as usize].end();
        let unused = self.prepared.classes.iter().zip(&self.used).filter_map(|(class, &used)| {
            let member = class.members.get(usize::try_from(used).ok()?)?;
            (Some(member.0) < end).then_some(member.1)
        });
        let open = unused.collect();
        self.configs.push(DeadEndConfig { state: self.state, pending, open, path: self.path() });
    }

    fn path(&self) -> Vec<(LinearizedOp, u32)> {
        let first = self.trail.len().saturating_sub(PATH_STEPS_MAX);
        let mut used = self.used.clone();
        let mut after = self.state;
        let mut path = Vec::with_capacity(self.trail.len() - first);
        for step in self.trail[first..].iter().rev() {
            let taken = match step.candidate {
                Candidate::Closed(op) => LinearizedOp::Closed(op as usize),
                Candidate::Class(number) => {
                    let number = number as usize;
                    used[number] -= 1;
                    let member = usize::try_from(used[number]).unwrap_or(0);
                    LinearizedOp::Open(self.prepared.classes[number].members[member].1)
                }
            };
            path.push((taken, after));
            after = step.state_before;
        }
        path.reverse();
        path
    }
}

/// Allocates slots for concurrent operations, always choosing the lowest free one.
#[derive(Default)]
struct SlotAllocator {
    /// A bit set of the free slots.
    words: Vec<u64>,
    slots_count: u32,
}

impl SlotAllocator {
    fn allocate(&mut self) -> u32 {
        for (number, word) in (0..).zip(&mut self.words) {
            if *word != 0 {
                let bit = word.trailing_zeros();
                *word &= *word - 1;
                return 64 * number + bit;
            }
        }
        self.slots_count += 1;
        self.slots_count - 1
    }

    fn release_slot(&mut self, slot: u32) {
        let word = slot as usize / 64;
        if self.words.len() <= word {
            self.words.resize(word + 1, 0);
        }
        self.words[word] |= 1 << (slot % 64);
    }
}

/// The error returned when the budget is exhausted.
struct OutOfBudget {
    is_memory: bool,
}

impl From<OutOfMemory> for OutOfBudget {
    fn from(_: OutOfMemory) -> Self {
        Self { is_memory: true }
    }
}

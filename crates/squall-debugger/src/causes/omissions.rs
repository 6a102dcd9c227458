//! Explains what did not happen: finds the conditions that kept a statement from running.

use squall_collections::{SortedMap, SortedSet};

use crate::model::heap::{Datum, ObjectKind, Slot, WriteId, WriteKind};
use crate::model::{ExecutionId, Model, StatementId, StepId};

/// The number of calls between a condition and the statement that it prevents.
const CALL_DEPTH_MAX: usize = 3;
/// The number of a condition's latest executions, and of an object's writes, that are examined.
const EXAMINED_MAX: usize = 300;

/// A condition after which a statement did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Omission {
    pub(crate) condition: ExecutionId,
    pub(crate) skipped: StatementId,
}

impl Model {
    fn statement_ids(&self) -> impl Iterator<Item = StatementId> {
        let ids = |(source, count)| (0..count).map(move |index| (source, index));
        self.sources.iter().map(|source| source.statements.len()).enumerate().flat_map(ids)
    }

    /// Returns the statements that assign a slot by name, or have changed it through an alias.
    pub(crate) fn possible_writers(&self, slot: &Slot, time: WriteId) -> SortedSet<StatementId> {
        // The innermost part of the path that some statement names is a variable or a field.
        let mut writers = SortedSet::new();
        for part in self.path(slot, time).iter().rev() {
            let Datum::String(name) = &part.key else { continue };
            let local = self.frames.get(part.object).filter(|_| !self.is_root(part.object));
            let is_variable = self.frames.contains(part.object);
            writers.extend(self.statement_ids().filter(|id| {
                let statement = self.statement(*id);
                let names = |path: &Vec<serde_json::Value>| {
                    path.iter()
                        .enumerate()
                        .any(|(at, segment)| segment == name && (at == 0) == is_variable)
                };
                statement.writes.iter().any(names)
                    && local.is_none_or(|frame| {
                        (frame.source, frame.function) == (id.0, statement.function)
                    })
            }));
            if !writers.is_empty() {
                break;
            }
        }

        let is_collection = |id: &usize| {
            !matches!(self.heap.objects[*id].kind, ObjectKind::Record | ObjectKind::Frame)
        };
        let value = self.heap.value(slot, time).and_then(Datum::as_object);
        let collections = value.into_iter().chain([slot.object]).filter(is_collection);
        let histories = collections.map(|object| self.heap.writes_to(object, WriteId::MAX));
        for history in histories.chain([self.heap.history(slot, WriteId::MAX)]) {
            let writes =
                history.iter().rev().take(EXAMINED_MAX).map(|write| &self.heap.writes[*write]);
            let authors = writes
                .filter(|write| write.kind == WriteKind::Assignment)
                .filter_map(|write| write.author);
            writers.extend(authors.map(|at| self.executions[at].statement));
        }
        writers
    }

    /// Returns the conditions on which a statement depends, also in its callers.
    fn controlling_conditions(&self, target: StatementId) -> SortedSet<StatementId> {
        let mut conditions = SortedSet::new();
        let mut functions = SortedSet::new();
        let mut pending = vec![(target, 0)];

        while let Some((id, depth)) = pending.pop() {
            let statement = self.statement(id);
            let guards = statement.guards.iter().map(|guard| (id.0, *guard));
            pending.extend(
                guards.filter(|guard| conditions.insert(*guard)).map(|guard| (guard, depth)),
            );

            if depth < CALL_DEPTH_MAX && functions.insert((id.0, statement.function)) {
                let name = self.sources[id.0].functions[statement.function].short_name();
                let calls = |caller: &StatementId| {
                    self.statement(*caller).calls.iter().any(|callee| callee == name)
                };
                pending
                    .extend(self.statement_ids().filter(calls).map(|caller| (caller, depth + 1)));
            }
        }
        conditions
    }

    /// Returns, for each step in which `target` could have run but did not, the last condition on
    /// the way to it. The latest comes first.
    pub(crate) fn omissions(
        &self,
        target: StatementId,
        until: WriteId,
        process: Option<usize>,
    ) -> Vec<Omission> {
        let executions =
            |id: StatementId| self.by_statement.get(&id).map_or(&[][..], Vec::as_slice);
        let mut last: SortedMap<StepId, (bool, ExecutionId)> = SortedMap::new();

        for condition in self.controlling_conditions(target) {
            let all = executions(condition);
            let earlier =
                &all[..all.partition_point(|at| self.executions[*at].time.start <= until)];
            for &id in earlier.iter().rev().take(EXAMINED_MAX) {
                let execution = &self.executions[id];
                if process.is_none() || self.steps[execution.step].process == process {
                    // A loop's header runs last, but a condition in its body says more.
                    let candidate = (execution.outcome.is_some(), id);
                    let best = last.entry(self.handling(execution.step)).or_insert(candidate);
                    *best = candidate.max(*best);
                }
            }
        }

        let all = executions(target).iter();
        let has_run: SortedSet<_> =
            all.map(|at| self.handling(self.executions[*at].step)).collect();
        let skipped = last.into_iter().rev().filter(|(step, _)| !has_run.contains(step));
        skipped.map(|(_, (_, condition))| Omission { condition, skipped: target }).collect()
    }

    /// Returns the conditions that have kept a slot unchanged, the latest first.
    pub(crate) fn omitted_writes(&self, slot: &Slot, time: WriteId) -> Vec<Omission> {
        let object = &self.heap.objects[slot.object];
        let writers = self.possible_writers(slot, time).into_iter();
        let all = writers.flat_map(|writer| self.omissions(writer, time, Some(object.process)));

        let is_after_creation =
            |omission: &Omission| self.executions[omission.condition].step >= object.step;
        let mut found: Vec<_> =
            all.filter(is_after_creation).collect::<SortedSet<_>>().into_iter().collect();
        found.dedup_by_key(|omission| omission.condition);
        found.reverse();
        found
    }
}

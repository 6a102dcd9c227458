//! Lists the variables of nodes and functions, and the entries of their collections.

use squall_collections::{SortedMap, SortedSet, sort};

use super::Debugger;
use super::answers::{Handle, Scope, Variable};
use crate::model::difference::Difference;
use crate::model::heap::{Datum, ObjectId, ObjectKind, Slot, Write, WriteId};
use crate::model::source::StatementKind;
use crate::model::{ExecutionId, Process, StepId};

/// The approximate length of a value's text.
const VALUE_CHARS: usize = 60;
/// Limits for the lists in one answer.
const ENTRIES_MAX: usize = 100;
const NODES_MAX: usize = 25;
/// The number of a value's parts that are checked for a change.
const CHECKED_PARTS_MAX: usize = 2_000;

/// The moment at which variables are listed, and the earlier ones with which they are compared.
#[derive(Clone, Copy)]
struct Moment {
    step: StepId,
    time: WriteId,
    /// The time at which the selected line began, or else `time`.
    line_start: WriteId,
}

impl Debugger {
    pub(crate) fn variable(&self, handle: Handle) -> Variable {
        self.compare_variable(&handle.slot.clone(), handle)
    }

    /// Describes a value, and how it differs from the one that `old` had at `handle.since`.
    fn compare_variable(&self, old: &Slot, handle: Handle) -> Variable {
        let Handle { slot, time, since, .. } = &handle;
        let heap = &self.model.heap;
        let (old_value, value) = (heap.value(old, *since), heap.value(slot, *time));
        let object = value.and_then(Datum::as_object);

        // A write is no change if it repeats the value, or if a later one has undone it.
        let is_recent = |write: WriteId| heap.writes[write].change >= *since;
        let is_replaced = old_value != value;
        let is_written = is_replaced
            || since < time
                && object.is_some_and(|object| {
                    heap.contents(object, *time, CHECKED_PARTS_MAX).into_iter().any(is_recent)
                });
        let is_changed =
            is_written && heap.compare((old, *since), (slot, *time)) != Difference::None;

        // A collection that has changed in place gets an old text only if the change is hidden.
        let mut text = self.model.format_slot(slot, *time, VALUE_CHARS);
        let mut before = None;
        if is_changed && old_value.is_some() {
            let [then, now] = self.model.format_change((old, *since), (slot, *time), VALUE_CHARS);
            if then != now && (is_replaced || now != text) {
                (before, text) = (Some(then), now);
            }
        }

        Variable {
            value: serde_json::to_string(&handle).expect("its keys are strings"),
            before,
            text,
            is_changed,
            size: object.map_or(0, |object| heap.size(object, *time)),
            name: handle.name,
            is_wrong: false,
        }
    }

    /// Returns the locals of a line, and then the state of each node, beginning with the step's
    /// own.
    pub(crate) fn scopes(&self, step: StepId, at: Option<ExecutionId>) -> Vec<Scope> {
        let model = &self.model;
        let step = at.map_or(step, |at| model.executions[at].step);
        let extent = &model.extents[step].writes;
        let step_node = &model.steps[step].node;
        let mut scopes = Vec::new();

        let time = at.map_or(extent.end, |at| model.executions[at].time.end.min(extent.end));
        let line_start = at.map_or(time, |at| model.executions[at].time.start.min(time));
        let moment = Moment { step, time, line_start };
        if let Some(at) = at {
            let execution = &model.executions[at];
            let frames = model.scopes(execution.frame).filter(|frame| !model.is_root(*frame));
            let variables = self.frame_variables(&frames.collect::<Vec<_>>(), moment);
            if !variables.is_empty() {
                let function = Some(model.function(model.frame_of(at)).name.clone());
                scopes.push(Scope { node: step_node.clone(), function, variables });
            }
        }

        let started = model.processes.values().filter(|process| process.first_step <= step);
        let mut current: SortedMap<&str, &Process> =
            started.map(|process| (&*process.node, process)).collect();
        current.extend(
            model.steps[step]
                .process
                .and_then(|id| model.processes.get(&id))
                .map(|process| (&**step_node, process)),
        );
        let mut processes: Vec<_> = current.into_values().collect();
        sort::by_key(&mut processes, |process| (process.node != *step_node, process.node.len()));

        for Process { node, roots, .. } in processes.into_iter().take(NODES_MAX) {
            let variables = self.frame_variables(&Vec::from_iter(roots.iter().copied()), moment);
            scopes.push(Scope { node: node.clone(), function: None, variables });
        }
        scopes
    }

    /// Returns the variables of some frames. Those that never change come last.
    fn frame_variables(&self, frames: &[ObjectId], moment: Moment) -> Vec<Variable> {
        let Moment { step, time, line_start } = moment;
        let heap = &self.model.heap;
        let mut entries = Vec::new();
        for frame in frames {
            let bound = self.model.frames[*frame]
                .bindings
                .values()
                .filter_map(|bindings| bindings.iter().rfind(|binding| binding.0 <= time));
            entries.extend(heap.entries(*frame, time));
            entries.extend(bound.filter_map(|(_, slot)| heap.last_write(slot, time)));
        }

        // Each method that is still running has the same object as a variable.
        let mut seen = SortedSet::new();
        entries.retain(|id| {
            let write = &heap.writes[*id];
            let identity = match write.value {
                Some(Datum::Object(object)) if self.model.is_root(write.slot.object) => {
                    (object, &Datum::Null)
                }
                _ => (write.slot.object, &write.slot.key),
            };
            let is_hidden = write.value.as_ref().and_then(Datum::as_object).is_some_and(|object| {
                heap.objects[object].kind == ObjectKind::Frame
                    || heap.objects[object].type_name == "Timer" && heap.size(object, time) == 0
            });
            write.slot.key != Datum::Result
                && !is_hidden
                && !matches!(write.value, Some(Datum::Opaque(_)))
                && seen.insert(identity)
        });
        let (constants, mut entries): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|write| self.is_constant(*write));
        entries.extend(constants);

        let describe = |write: WriteId| {
            let slot = heap.writes[write].slot.clone();

            // Every variable of a new call would count as changed by the step, even its parameters.
            let is_new = heap.objects[slot.object].step >= step || self.is_loop_local(write);
            let since = if is_new { line_start } else { self.model.extents[step].writes.start };
            self.variable(Handle::new(self.model.format_key(&slot), slot, since, time))
        };
        entries.into_iter().take(ENTRIES_MAX).map(describe).collect()
    }

    /// Returns whether every iteration of a loop makes this assignment without reading the old
    /// value. Such a variable is not state, even in a module: it may hold the current message.
    fn is_loop_local(&self, write: WriteId) -> bool {
        let model = &self.model;
        let Write { slot, author, .. } = &model.heap.writes[write];
        let (Some(author), Datum::String(name)) = (*author, &slot.key) else { return false };
        let execution = &model.executions[author];
        let statement = model.statement_of(author);

        let parent = statement.parent.map(|index| model.statement((execution.statement.0, index)));
        let is_in_loop = parent
            .into_iter()
            .chain([statement])
            .any(|statement| statement.kind == StatementKind::Loop);
        let reads_old_value =
            statement.reads.iter().any(|read| read.path.first().is_some_and(|first| first == name));
        execution.frame == slot.object && is_in_loop && !reads_old_value
    }

    fn is_constant(&self, write: WriteId) -> bool {
        let heap = &self.model.heap;
        let slot = &heap.writes[write].slot;
        let object = heap.value(slot, WriteId::MAX).and_then(Datum::as_object);
        let parts = object
            .map(|object| heap.contents(object, WriteId::MAX, ENTRIES_MAX))
            .unwrap_or_default();

        let ready_step = self.model.process_of(slot.object).ready_step;
        parts
            .into_iter()
            .chain(heap.last_write(slot, WriteId::MAX))
            .all(|write| heap.writes[write].step <= ready_step)
    }

    pub(crate) fn entries(&self, handle: &Handle, from: usize) -> Vec<Variable> {
        let model = &self.model;
        let Some(&Datum::Object(object)) = model.heap.value(&handle.slot, handle.time) else {
            return Vec::new();
        };
        let earlier = model.heap.value(&handle.slot, handle.since).and_then(Datum::as_object);
        let describe = |write: WriteId| {
            let slot = model.heap.writes[write].slot.clone();
            let remark = model.client_remark(&slot.key, model.heap.writes[write].step);
            let name = model.format_key(&slot) + &remark;
            let entry = handle.entry(model.extend_name(&handle.name, &slot), slot);
            if earlier == Some(object) {
                return Variable { name, ..self.variable(entry) };
            }

            // An object that has replaced another one is compared with it. The entries of a new
            // variable have no earlier values, and are not marked.
            let unmarked = self.variable(Handle { since: entry.time, ..entry.clone() });
            let Some(object) = earlier else { return Variable { name, ..unmarked } };
            let old = Slot { object, key: entry.slot.key.clone() };
            Variable { name, value: unmarked.value, ..self.compare_variable(&old, entry) }
        };
        model
            .heap
            .entries(object, handle.time)
            .into_iter()
            .skip(from)
            .take(ENTRIES_MAX)
            .map(describe)
            .collect()
    }
}

//! Classifies statements by what they do with data, never by their names.

use serde_json::Value;
use squall_collections::SortedSet;

use super::clues::HEADER_FIELDS;
use super::weights::{self, Cost};
use crate::causes::reads::Access;
use crate::model::flows::{Expression, Site, Target};
use crate::model::heap::{Datum, ObjectKind, Slot, Write, WriteId, WriteKind};
use crate::model::source::StatementKind;
use crate::model::{ExecutionId, Model};

/// The number of an object's first writes that tell whether it belongs to a library.
const HANDLE_FIELDS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It tests the program's data, or chooses among values.
    Decision,
    /// It changes something other than a local variable.
    Store,
    /// It computes a local value or a result.
    Computation,
    Send,
    /// It calls code that is not recorded, as for a file or a timer.
    Call,
    Loop,
    /// It gives an existing value another name, or passes it to a recorded function.
    Copy,
    /// It parses, routes or writes messages without looking at their contents.
    Transport,
}

pub(super) struct Roles<'a> {
    model: &'a Model,
    sites: SortedSet<ExecutionId>,
    /// The functions that only relay the messages that they send, by source and index.
    relay_functions: SortedSet<(usize, usize)>,
}

impl Role {
    pub(super) fn cost(self) -> Cost {
        match self {
            Self::Decision => weights::DECISION,
            Self::Store => weights::STORE,
            Self::Computation => weights::COMPUTATION,
            Self::Send => weights::SEND,
            Self::Call => weights::CALL,
            Self::Loop => weights::LOOP,
            Self::Copy => weights::COPY,
            Self::Transport => weights::TRANSPORT,
        }
    }
}

impl<'a> Roles<'a> {
    pub(super) fn new(model: &'a Model) -> Self {
        let function = |id: (usize, usize)| (id.0, model.statement(id).function);
        let sites: SortedSet<_> = model.send_sites.values().copied().collect();

        // A relay is on the stack between the site of a send and the statement that prints it.
        let mut relay_functions: SortedSet<_> = SortedSet::new();
        for (send, sender) in &model.senders {
            let site = model.send_sites.get(send).map(|site| model.executions[*site].frame);
            let stack: Vec<_> = model.stack(*sender).collect();
            let depth = stack.iter().position(|at| Some(model.executions[*at].frame) == site);
            let relays =
                stack[..depth.unwrap_or(0)].iter().map(|at| model.executions[*at].statement);
            relay_functions.extend(relays.filter(|id| !model.has_logic(*id)).map(function));
        }
        Self { model, sites, relay_functions }
    }

    pub(super) fn of(&self, at: ExecutionId) -> Role {
        let model = self.model;
        let execution = &model.executions[at];
        let statement = model.statement_of(at);
        if self.sites.contains(&at) {
            return Role::Send;
        }

        // A closure belongs to the function around it.
        let is_in_relay = model.scopes(execution.frame).any(|scope| {
            let frame = &model.frames[scope];
            self.relay_functions.contains(&(frame.source, frame.function))
        });

        // The statement around a small callback, such as a filter's, has the same text.
        let caller = model.frame_of(at).caller.map(|caller| model.executions[caller].statement);
        let is_inline = caller.is_some_and(|caller| {
            caller != execution.statement
                && (caller.0, model.statement(caller).line)
                    == (execution.statement.0, statement.line)
        });

        if statement.kind == StatementKind::Declaration
            || model.relays.contains(&execution.statement)
            || (is_in_relay || is_inline) && !model.changes_data(at)
        {
            return Role::Transport;
        }

        let reads = model.reads(at);
        match statement.kind {
            StatementKind::Condition | StatementKind::Loop => self.of_branch(at, &reads),
            _ => self.of_action(at, &reads),
        }
    }

    fn of_branch(&self, at: ExecutionId, reads: &[Access]) -> Role {
        let model = self.model;
        let execution = &model.executions[at];
        let statement = model.statement_of(at);
        let tests_callback = reads.is_empty()
            && !statement.reads.is_empty()
            && statement.has_outcome
            && statement.calls.is_empty();
        if tests_callback || self.only_routes(at, reads) {
            return Role::Transport;
        }

        if statement.kind == StatementKind::Loop {
            return match statement.flows.is_empty() && !reads.is_empty() {
                true => Role::Decision,
                false if model.is_empty_loop(at) => Role::Computation,
                false => Role::Loop,
            };
        }

        // Go checks for an error after nearly every call, and finding none says nothing.
        let is_nil = |read: &Access| model.heap.value(read.slot(), read.time) == Some(&Datum::Null);
        let is_error_check = execution.outcome == Some(false)
            && model.sources[execution.statement.0].has_value_types()
            && !reads.is_empty()
            && reads.iter().all(is_nil);
        if is_error_check {
            return if statement.calls.is_empty() { Role::Transport } else { Role::Call };
        }

        // In `if granted:`, the decision is the line that has computed the variable.
        let tests_variable = statement.calls.is_empty()
            && statement.reads.len() == 1
            && matches!(reads, [only] if only.trail.len() == 1 && model.is_local(only.slot()));
        if tests_variable { Role::Computation } else { Role::Decision }
    }

    fn of_action(&self, at: ExecutionId, reads: &[Access]) -> Role {
        let (model, heap) = (self.model, &self.model.heap);
        let execution = &model.executions[at];
        let statement = model.statement_of(at);

        let is_data = |id: &WriteId| !matches!(heap.writes[*id].value, Some(Datum::Opaque(_)));
        let (envelopes, writes): (Vec<_>, Vec<_>) = execution
            .assignments
            .iter()
            .copied()
            .filter(is_data)
            .partition(|id| self.moves_envelope(*id));
        let is_given = statement.flows.iter().any(|flow| flow.to == Target::Given);
        let passes_envelope = is_given && reads.iter().any(|read| self.is_envelope(at, read));
        if passes_envelope && (writes.is_empty() || self.only_routes(at, reads))
            || !envelopes.is_empty() && writes.is_empty()
        {
            return Role::Transport;
        }

        let is_flag = |id: WriteId| matches!(heap.writes[id].value, Some(Datum::Bool(_)));
        let is_returned = |id: WriteId| heap.writes[id].slot.key == Datum::Result;
        let computes = |id: WriteId| {
            let is_blank =
                model.find_flow(id).is_some_and(|flow| flow.from == Expression::Fields(Vec::new()));
            !model.is_plain_copy(id)
                && !is_blank
                && (!is_returned(id) || model.is_explicit_result(id))
        };
        let mut arguments = statement.sites.iter().flat_map(Site::expressions);
        let computes_argument =
            !reads.is_empty() && arguments.any(|argument| *argument == Expression::Computed);
        if statement.expressions().any(Expression::has_choice)
            || !reads.is_empty() && writes.iter().any(|id| is_flag(*id) && computes(*id))
            || computes_argument && model.parameters_set_by(at).any(is_flag)
        {
            return Role::Decision;
        }

        // An empty collection with which a node starts says nothing, unlike a constant.
        let is_object = |id: &WriteId| matches!(heap.writes[*id].value, Some(Datum::Object(_)));
        let is_start = model.starting_process(execution.step).is_some();
        let is_store = |id: &WriteId| {
            let is_variable = heap.writes[*id].slot.object == execution.frame;
            let is_news = heap.is_change(*id) || computes(*id);
            model.is_state_change(*id) || !is_variable && is_news
        };
        match () {
            () if is_start && reads.is_empty() && writes.iter().any(is_object) => Role::Copy,
            () if writes.iter().any(is_store) => Role::Store,
            () if self.only_routes(at, reads) => Role::Transport,
            () if model.is_vain_store(at) => Role::Decision,
            () if computes_argument || writes.iter().any(|id| computes(*id)) => Role::Computation,
            () if statement.calls.is_empty() || !execution.callees.is_empty() => Role::Copy,
            () if writes.iter().any(|id| !is_returned(*id)) => Role::Copy,
            () if execution.resumes.is_some() => Role::Transport,
            () if reads.is_empty() && model.ends_in_wait(at) => Role::Transport,
            () => Role::Call,
        }
    }

    fn only_routes(&self, at: ExecutionId, reads: &[Access]) -> bool {
        !reads.is_empty() && reads.iter().all(|read| self.is_envelope(at, read))
    }

    /// Returns whether a write fills, stores or removes a whole message, or sets a header.
    fn moves_envelope(&self, id: WriteId) -> bool {
        let heap = &self.model.heap;
        let write = &heap.writes[id];
        let value = write.value.as_ref().or_else(|| heap.old_value(id));
        let is_in_frame = self.model.frames.contains(write.slot.object);

        let receipts = &heap.objects[write.slot.object].receipts;
        let is_parsed = receipts.iter().any(|receipt| receipt.write > id);
        is_parsed
            || !is_in_frame && is_header(&write.slot.key)
            || value.is_some_and(|value| self.model.is_plumbing(value))
    }

    /// Returns whether a value is a whole message, its text or one of its headers.
    fn is_envelope(&self, reader: ExecutionId, read: &Access) -> bool {
        let (model, heap) = (self.model, &self.model.heap);
        let Slot { object, key } = read.slot();
        let input = &model.steps[model.handling(model.executions[reader].step)].input;

        match heap.value(read.slot(), read.time) {
            _ if is_header(key) && !heap.objects[*object].receipts.is_empty() => true,
            Some(value @ Datum::Object(_)) => model.is_plumbing(value),
            Some(Datum::String(text)) => {
                text.starts_with("{\"") && text.contains("\"body\"")
                    || input.as_ref().is_some_and(|input| input.name == *text)
            }
            _ => false,
        }
    }
}

/// Returns whether a key names a field that every message has, as a struct or in JSON.
fn is_header(key: &Datum) -> bool {
    let Datum::String(name) = key else { return false };
    let is_name =
        |field: &&str| field.replace('_', "").eq_ignore_ascii_case(&name.replace('_', ""));
    HEADER_FIELDS.iter().chain(&["src", "dest"]).any(is_name)
}

impl Model {
    /// Returns whether a value is a received message, its body, or a library's object without
    /// visible data, such as a function, a channel or a future.
    pub(super) fn is_plumbing(&self, value: &Datum) -> bool {
        let Datum::Object(id) = value else { return matches!(value, Datum::Opaque(_)) };
        let object = &self.heap.objects[*id];

        // A library's fields are private, and the program names none of them.
        let is_hidden = |write: &WriteId| {
            let Write { slot, author, .. } = &self.heap.writes[*write];
            let Datum::String(name) = &slot.key else { return false };
            let named = author.iter().flat_map(|at| self.statement_of(*at).writes.iter().flatten());
            name.starts_with('_') && !named.into_iter().any(|key| key == name)
        };
        let is_handle = object.kind == ObjectKind::Record
            && !object.type_name.is_empty()
            && object.writes.iter().take(HANDLE_FIELDS_MAX).all(is_hidden);
        is_handle || object.receipts.last().is_some_and(|receipt| receipt.whole_message().is_some())
    }

    /// Returns whether a statement has changed nothing although it could, as `setdefault` may.
    pub(super) fn is_vain_store(&self, at: ExecutionId) -> bool {
        let execution = &self.executions[at];
        let statement = self.statement_of(at);
        let is_state = |path: &Vec<Value>| {
            let resolved = self.resolve(execution.frame, path, execution.time.start);
            let slot = resolved.as_ref().and_then(|(trail, _)| trail.last());
            slot.is_some_and(|slot| self.is_state(slot, execution.time.start))
        };
        statement.kind == StatementKind::Plain
            && !statement.calls.is_empty()
            && statement.count_receives() == 0
            && statement.flows.iter().all(|flow| flow.to != Target::Given)
            && !execution.assignments.iter().any(|id| self.heap.is_change(*id))
            && statement.writes.iter().any(is_state)
    }

    /// Returns whether a statement's function continues only in a later step, as after a sleep.
    fn ends_in_wait(&self, at: ExecutionId) -> bool {
        let step = self.executions[at].step;
        let frame = self.frame_of(at);
        let mut later = at + 1..self.extents[step].executions.end;
        (frame.last != Some(at) || !frame.has_returned)
            && later.all(|other| self.executions[other].frame != self.executions[at].frame)
    }

    /// Returns whether a statement is the header of a loop that has no iteration.
    pub(super) fn is_empty_loop(&self, at: ExecutionId) -> bool {
        let execution = &self.executions[at];
        self.statement_of(at).kind == StatementKind::Loop
            && !self.statement_of(at).flows.is_empty()
            && execution.iteration == 0
            && execution.assignments.is_empty()
    }

    fn parameters_set_by(&self, caller: ExecutionId) -> impl Iterator<Item = WriteId> {
        let callees = self.executions[caller].callees.first().into_iter();
        let writes = callees.flat_map(|callee| self.heap.objects[*callee].writes.iter().copied());
        writes.take_while(|id| self.heap.writes[*id].kind == WriteKind::Parameter)
    }

    /// Returns whether a statement's function has a loop, as one that chooses recipients does.
    fn has_logic(&self, (source, index): (usize, usize)) -> bool {
        let statements = &self.sources[source].statements;
        let function = statements[index].function;
        statements.iter().any(|statement| {
            statement.function == function && statement.kind == StatementKind::Loop
        })
    }

    /// Returns whether a statement stores more than a counter, a callback or a message.
    fn changes_data(&self, at: ExecutionId) -> bool {
        self.executions[at].assignments.iter().any(|id| {
            let write = &self.heap.writes[*id];
            let is_count = match (self.heap.old_value(*id), &write.value) {
                (Some(Datum::Integer(old)), Some(Datum::Integer(new))) => {
                    new.checked_sub(*old) == Some(1)
                }
                _ => false,
            };
            let is_plumbing = write.value.as_ref().is_some_and(|value| self.is_plumbing(value));
            !is_count && !is_plumbing && self.is_state_change(*id)
        })
    }
}

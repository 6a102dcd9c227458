//! Finds the values from which an expression may have taken a part of its result.
//!
//! This is purely structural: no value is compared here.

use serde_json::Value;

use super::literals::{position, with_first};
use super::places::Place;
use crate::model::flows::{Expression, Target};
use crate::model::heap::{Datum, Key, ObjectId, Slot, WriteId};
use crate::model::source::StatementKind;
use crate::model::{ExecutionId, Model};

/// A value that is handed on more often without being stored has an unknown origin.
const HANDOVERS_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Place(Place),
    Constant(Datum),
    /// The expression itself has made the value.
    Computed,
    /// The expression itself has made the collection, or the text of one.
    Built,
    /// The expression's result has no such part.
    Missing,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) source: Source,
    /// The statements that have handed the value over, the latest first.
    pub(super) givers: Vec<ExecutionId>,
}

/// The moment at which an expression is evaluated.
#[derive(Clone, Copy)]
pub(super) struct Evaluator<'a> {
    pub(super) model: &'a Model,
    /// `None` for the parameters of a frame that no recorded statement has called.
    pub(super) execution: Option<ExecutionId>,
    /// The frame whose parameters are meant.
    pub(super) callee: Option<ObjectId>,
    /// The time by which the statement has evaluated the expression.
    pub(super) until: WriteId,
    /// The time at which a loop takes an item from the collection that is being evaluated.
    pub(super) item_time: Option<WriteId>,
    /// The key of the entry that is being selected from a comprehension.
    pub(super) selected: Option<&'a Key>,
    /// Whether the value is an iterator, whose items are read at a later time.
    pub(super) is_lazy: bool,
    pub(super) handovers: usize,
}

impl From<Source> for Vec<Candidate> {
    fn from(source: Source) -> Self {
        vec![Candidate { source, givers: Vec::new() }]
    }
}

impl<'a> Evaluator<'a> {
    pub(super) const fn in_statement(
        model: &'a Model,
        execution: ExecutionId,
        until: WriteId,
    ) -> Self {
        let execution = Some(execution);
        Self {
            model,
            execution,
            callee: None,
            until,
            item_time: None,
            selected: None,
            is_lazy: false,
            handovers: 0,
        }
    }

    /// Evaluates the value that a statement has sent as a message, or given to the runtime.
    pub(super) fn at_handover(model: &'a Model, execution: ExecutionId) -> Self {
        let part = &model.executions[execution];
        Self::in_statement(model, execution, part.handover_time.unwrap_or(part.time.start))
    }

    pub(super) fn for_parameters(model: &'a Model, callee: ObjectId) -> Self {
        let frame = &model.frames[callee];
        let execution = frame.supplier().map(|supplier| model.first_part(supplier));

        // The arguments of a task or a generator are evaluated long before its frame begins.
        let until = match frame.creator.or(frame.starter.filter(|_| frame.caller.is_none())) {
            Some(earlier) => Self::at_handover(model, earlier).until.min(frame.start_time),
            None => frame.start_time,
        };
        Self {
            model,
            execution,
            callee: Some(callee),
            until,
            item_time: None,
            selected: None,
            is_lazy: false,
            handovers: 0,
        }
    }

    /// Returns the sources of the part at `keys` of an expression's value. If there are several,
    /// the syntax does not tell which of them it is.
    pub(super) fn evaluate(self, expression: &Expression, keys: &[Key]) -> Vec<Candidate> {
        match expression {
            Expression::Read(path) => self.read(path, keys),
            Expression::Member(whole, key) => self.member(whole, key, keys),
            Expression::Either(parts) => {
                parts.iter().flat_map(|part| self.evaluate(part, keys)).collect()
            }
            Expression::Conditional { test, branches } => {
                let taken = self.truth(test).and_then(|truth| branches.get(usize::from(!truth)));
                let possible = taken.map_or(&branches[..], std::slice::from_ref);
                possible.iter().flat_map(|branch| self.evaluate(branch, keys)).collect()
            }
            Expression::First(parts) => {
                let parts = parts.iter().enumerate().map(|(index, part)| match part {
                    Expression::Argument { .. } => self.parameter(part, keys),
                    Expression::Call(site) if index + 1 < parts.len() && self.is_skipped(*site) => {
                        Source::Missing.into()
                    }
                    _ => self.evaluate(part, keys),
                });
                self.first_present(parts)
            }
            Expression::Call(site) => self.result(*site, keys),
            Expression::Receive(inner) => self.receive(inner, keys),
            Expression::Argument { .. } | Expression::Arguments(_) | Expression::Keywords(_) => {
                // Without a default, an argument that the site lacks has come from a library.
                if self.lacks_argument(expression) {
                    return Source::Unknown.into();
                }
                self.parameter(expression, keys)
            }
            Expression::Constant(value) if keys.is_empty() => {
                Source::Constant(value.clone()).into()
            }
            Expression::Constant(_) => Source::Missing.into(),
            Expression::Unknown | Expression::Spread(_) => Source::Unknown.into(),

            // All other forms make a new value, whose parts may still be older.
            Expression::Computed if keys.is_empty() => Source::Computed.into(),
            _ if keys.is_empty() => Source::Built.into(),
            Expression::Fields(fields) => self.field(fields, keys),
            Expression::Items(items) => self.item(items, keys),
            Expression::Slice { list, from, .. } => {
                self.slice(expression, list, from.as_ref(), keys)
            }
            Expression::Subset(_) if self.is_lazy => Source::Unknown.into(),
            Expression::Subset(whole) => self.evaluate(whole, &with_first(Key::Any, keys)),
            Expression::Each(item) => {
                let selected = position(&keys[0], || None).map_or(Key::Any, Key::Position);
                Evaluator { selected: Some(&selected), ..self }.evaluate(item, &keys[1..])
            }
            Expression::Mapped { callback, list } => self.mapped(*callback, list, keys),
            Expression::Computed => Source::Unknown.into(),
        }
    }

    /// Returns the frame of the statement, and the time at which that began.
    pub(super) fn moment(self) -> Option<(ObjectId, WriteId)> {
        let first = &self.model.executions[self.model.first_part(self.execution?)];
        Some((first.frame, first.time.start))
    }

    fn member(mut self, whole: &Expression, key: &Value, keys: &[Key]) -> Vec<Candidate> {
        let own = match self.key(key) {
            Key::Position(index) if self.callee.is_some() && !self.is_dense(whole, index) => {
                Key::Any
            }
            own => own,
        };

        // A loop evaluates its collection only once, but may see later changes to it.
        let is_iterated = key.is_null() || key["iteration"] == true || key["assigned"].is_string();
        if let Some(execution) = self.execution
            && is_iterated
            && self.callee.is_none()
            && self.model.statement_of(execution).kind == StatementKind::Loop
            && self.model.executions[execution].iteration > 0
        {
            let first = self.model.executions[execution].first_iteration;
            self.item_time = Some(self.until);
            self.execution = Some(first);
            self.until = self.model.executions[first].time.end;
        }
        self.evaluate(whole, &[&[own], keys].concat())
    }

    /// Returns the sources up to the first part that certainly exists.
    pub(super) fn first_present(
        self,
        parts: impl Iterator<Item = Vec<Candidate>>,
    ) -> Vec<Candidate> {
        let mut found = Vec::new();
        let mut absent = Vec::new();

        for candidates in parts {
            let is_certain = |candidate: &Candidate| match &candidate.source {
                Source::Place(place) => place.rest.is_empty() && !self.model.is_absent(place),
                source => matches!(source, Source::Constant(_) | Source::Computed | Source::Built),
            };
            let is_last = matches!(&candidates[..], [only] if is_certain(only));
            for candidate in candidates {
                let list = if self.model.is_missing(&candidate) { &mut absent } else { &mut found };
                list.push(candidate);
            }
            if is_last {
                break;
            }
        }

        // The collection that lacks an entry explains more than a literal that never had it.
        if found.is_empty() {
            let place = absent.into_iter().find(|candidate| candidate.source != Source::Missing);
            return place.map_or_else(|| Source::Missing.into(), |place| vec![place]);
        }
        found
    }

    fn result(self, site: usize, keys: &[Key]) -> Vec<Candidate> {
        let callees = self.execution.map(|caller| self.model.callees_at(caller, site));
        self.results(&callees.unwrap_or_default(), keys)
    }

    /// Selects an item of the list that has a callback's results, in the order of its calls.
    fn mapped(self, callback: usize, list: &Expression, keys: &[Key]) -> Vec<Candidate> {
        let calls = self.execution.map(|caller| self.model.calls_of(caller, callback));
        let calls = calls.unwrap_or_default();
        let count = i64::try_from(calls.len()).ok();

        // The holes of a sparse array get no call.
        let is_aligned = self.length(list).is_none_or(|length| Some(length) == count);
        let index = position(&keys[0], || count).filter(|_| is_aligned);
        match index.and_then(|index| usize::try_from(index).ok()) {
            Some(index) => self.results(calls.get(index..=index).unwrap_or_default(), &keys[1..]),
            None => self.results(&calls, &keys[1..]),
        }
    }

    /// Returns whether the program has a function of a site's name, which has not run for it.
    fn is_skipped(self, site: usize) -> bool {
        self.execution.is_some_and(|caller| {
            let own = self.model.statement_of(caller).sites.get(site);
            own.is_some_and(|own| !own.indirect && !own.name.starts_with(['?', '<']))
                && self.model.callees_at(caller, site).is_empty()
        })
    }

    pub(super) fn results(self, callees: &[ObjectId], keys: &[Key]) -> Vec<Candidate> {
        let model = self.model;
        let result = |callee: &ObjectId| {
            // A task may return after the statement that has started it.
            let slot = Slot { object: *callee, key: Datum::Result };
            let write = model.heap.last_write(&slot, WriteId::MAX)?;
            model.descend(Place::along(vec![slot], write + 1), keys).map(to_candidates)
        };

        let results = callees.iter().map(result);
        let found: Vec<_> =
            results.flat_map(|found| found.unwrap_or(Source::Unknown.into())).collect();
        if found.is_empty() { Source::Unknown.into() } else { found }
    }

    fn receive(self, inner: &Expression, keys: &[Key]) -> Vec<Candidate> {
        let Some(execution) = self.execution else { return Source::Unknown.into() };
        let takes = &self.model.executions[self.model.first_part(execution)].takes;
        let mut found: Vec<_> = takes.iter().flat_map(|giver| self.given(*giver, keys)).collect();

        // A statement that waits for several values may have taken only some of them.
        if takes.len() < self.model.statement_of(execution).count_receives() {
            found.extend(match inner {
                Expression::Computed => Source::Unknown.into(),
                inner => self.evaluate(inner, keys),
            });
        }
        found
    }

    pub(super) fn given(self, giver: ExecutionId, keys: &[Key]) -> Vec<Candidate> {
        let flows = self.model.statement_of(giver).flows.iter();
        let flows = flows.filter(|flow| flow.to == Target::Given && self.handovers < HANDOVERS_MAX);
        let evaluator =
            Self { handovers: self.handovers + 1, ..Self::at_handover(self.model, giver) };

        let mut found: Vec<_> =
            flows.flat_map(|flow| evaluator.evaluate(&flow.from, keys)).collect();
        if found.is_empty() {
            found = Source::Unknown.into();
        }
        for candidate in &mut found {
            candidate.givers.insert(0, giver);
        }
        found
    }
}

impl Model {
    pub(super) fn is_missing(&self, candidate: &Candidate) -> bool {
        match &candidate.source {
            Source::Place(place) => self.is_absent(place) || self.is_absent_from_text(place),
            source => *source == Source::Missing,
        }
    }
}

pub(super) fn to_candidates(places: Vec<Place>) -> Vec<Candidate> {
    let to_candidate = |place| Candidate { source: Source::Place(place), givers: Vec::new() };
    places.into_iter().map(to_candidate).collect()
}

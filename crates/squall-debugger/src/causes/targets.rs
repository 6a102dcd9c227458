//! Matches a write with the flow that describes it.

use serde_json::Value;

use crate::model::flows::{Expression, Flow, Target};
use crate::model::heap::{Datum, ObjectId, WriteId, WriteKind};
use crate::model::{ExecutionId, Model};

impl Model {
    /// Returns the flow that has caused a write.
    pub(crate) fn find_flow(&self, id: WriteId) -> Option<&Flow> {
        let write = &self.heap.writes[id];
        let flows = &match write.kind {
            WriteKind::Parameter => {
                let parameters = &self.function(self.frames.get(write.slot.object)?).parameters;
                let name = Target::Assign(vec![Value::from(write.slot.key.word()?)]);
                return parameters.iter().find(|flow| flow.to == name);
            }
            WriteKind::Assignment | WriteKind::Update => self.statement_of(write.author?),
            _ => return None,
        }
        .flows;

        match (write.kind, &write.slot.key) {
            (WriteKind::Update, Datum::Integer(index)) => flows.get(usize::try_from(*index).ok()?),
            (WriteKind::Update, _) => None,
            (_, Datum::Result) => flows.iter().find(|flow| flow.to == Target::Result),
            _ => {
                let author = write.author.filter(|_| write.value.is_some())?;
                let index = write.flow.get_or_init(|| self.match_flows(author, flows, id));
                Some(&flows[(*index)?])
            }
        }
    }

    /// Returns the index of the flow whose target is the slot of a write.
    fn match_flows(&self, author: ExecutionId, flows: &[Flow], id: WriteId) -> Option<usize> {
        let ratings = Vec::from_iter(flows.iter().map(|flow| self.rate_target(author, flow, id)));
        let ratings = &ratings;
        let matching = |wanted: Match| (0..flows.len()).filter(move |at| ratings[*at] == wanted);

        // Of `a[i], a[j] = x, y`, the last one wins if the indexes are equal.
        let mut possible = matching(Match::Possible);
        match (matching(Match::Certain).next_back(), possible.next(), possible.next()) {
            (Some(index), ..) | (None, Some(index), None) => Some(index),
            _ => None,
        }
    }

    /// Decides whether a flow's target is the slot of a write.
    fn rate_target(&self, author: ExecutionId, flow: &Flow, id: WriteId) -> Match {
        let slot = &self.heap.writes[id].slot;
        let first = &self.executions[self.first_part(author)];
        let times = [first.time.start, id + 1];
        let rate_object = |path: &[Value]| {
            let objects: Vec<ObjectId> =
                times.iter().flat_map(|time| self.objects_at(first.frame, path, *time)).collect();
            match objects.contains(&slot.object) {
                true => Match::Certain,
                false if objects.is_empty() && !self.frames.contains(slot.object) => {
                    Match::Possible
                }
                false => Match::No,
            }
        };

        match &flow.to {
            Target::Append(path) if self.heap.old_value(id).is_none() => rate_object(path),
            // Decoding into nil makes a new object.
            Target::Merge(_) if !matches!(self.heap.old_value(id), None | Some(Datum::Null)) => {
                Match::No
            }
            Target::Assign(path) | Target::Merge(path) => match path.split_last() {
                Some((Value::String(name), [])) => {
                    let variable = self.find_variable(first.frame, name, id + 1);
                    if variable.as_ref() == Some(slot) { Match::Certain } else { Match::No }
                }
                Some((key, holder @ [_, ..])) => {
                    let Some(datum) = self.resolve_key(first.frame, key, first.time.start) else {
                        return rate_object(holder).min(Match::Possible);
                    };
                    let found = self.find_entry(slot.object, datum, key["convert"] == true, id + 1);
                    let is_same_key = found.is_some_and(|slots| slots.last() == Some(slot));
                    if is_same_key { rate_object(holder) } else { Match::No }
                }
                _ => Match::No,
            },
            _ => Match::No,
        }
    }

    /// Returns whether a write only copies a value that already exists.
    pub(crate) fn is_plain_copy(&self, id: WriteId) -> bool {
        let is_packed = |expression: &Expression| match expression {
            Expression::Items(items) => items.iter().all(Expression::is_copy),
            expression => expression.is_copy(),
        };
        self.find_flow(id).is_some_and(|flow| is_packed(&flow.from))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    No,
    /// The target has a part that is not recorded, such as a key that a call returns.
    Possible,
    Certain,
}

//! Matches the frames that a statement has called with the calls in its source.

use serde_json::Value;

use crate::model::flows::{Expression, Site};
use crate::model::heap::{Datum, ObjectId};
use crate::model::source::Read;
use crate::model::{ExecutionId, Model};

/// A statement with more callees is a loop over a callback, and none of them is matched.
const CALLEES_MAX: usize = 256;

impl Model {
    /// Returns the frames that may have run for one of a statement's calls.
    pub(super) fn callees_at(&self, caller: ExecutionId, site: usize) -> Vec<ObjectId> {
        let pairs = self.match_calls(caller).into_iter();
        pairs.filter(|(index, _)| *index == site).map(|(_, callee)| callee).collect()
    }

    /// Returns the calls for which a frame may have run.
    pub(super) fn sites_of(&self, caller: ExecutionId, callee: ObjectId) -> Vec<&Site> {
        let sites = &self.statement_of(caller).sites;
        let pairs = self.match_calls(caller).into_iter();
        pairs.filter(|(_, frame)| *frame == callee).map(|(index, _)| &sites[index]).collect()
    }

    /// Returns the frames in which a library has called a function for a statement, in order.
    pub(super) fn calls_of(&self, caller: ExecutionId, function: usize) -> Vec<ObjectId> {
        let callees = self.executions[self.first_part(caller)].callees.iter().copied();
        let wanted = (self.executions[caller].statement.0, function);
        callees
            .filter(|id| (self.frames[*id].source, self.frames[*id].function) == wanted)
            .collect()
    }

    /// Returns how often a statement had called the same function before a frame began.
    pub(super) fn count_earlier_calls(&self, caller: ExecutionId, id: ObjectId) -> Option<usize> {
        self.calls_of(caller, self.frames[id].function).iter().position(|callee| *callee == id)
    }

    /// Returns the statement that has made a generator or a coroutine which `starter` is starting.
    pub(crate) fn find_creator(&self, starter: ExecutionId, name: &str) -> Option<ExecutionId> {
        let statement = self.statement_of(starter);
        if statement.sites.iter().any(|site| site.name == name || site.indirect) {
            return None;
        }

        // The starter must read exactly one variable that a call of that function has set.
        let part = &self.executions[self.first_part(starter)];
        let creator = |read: &Read| {
            let [Value::String(variable)] = &read.path[..] else { return None };
            let slot = self.find_variable(part.frame, variable, part.time.start)?;
            let id = self.heap.last_write(&slot, part.time.start)?;
            let write = &self.heap.writes[id];
            let author = write.author.filter(|_| matches!(write.value, Some(Datum::Opaque(_))))?;
            let Expression::Call(index) = self.find_flow(id)?.from else { return None };

            let author = self.first_part(author);
            let is_only =
                matches!(&self.statement_of(author).sites[..], [site] if site.name == name);
            (index == 0 && is_only && self.executions[author].callees.is_empty()).then_some(author)
        };
        let mut creators = statement.reads.iter().filter_map(creator);
        creators.next().filter(|_| creators.next().is_none())
    }

    /// Returns every pair of a site and a frame that may belong together. A function that a library
    /// calls back, such as the key of a sort, is in none.
    fn match_calls(&self, caller: ExecutionId) -> Vec<(usize, ObjectId)> {
        let sites = &self.statement_of(caller).sites;
        let callees = &self.executions[self.first_part(caller)].callees;
        if callees.len() > CALLEES_MAX {
            return Vec::new();
        }
        let has_name = |callee: ObjectId, site: &Site| {
            let function = self.function(&self.frames[callee]);
            function.short_name() == site.name || function.class.as_ref() == Some(&site.name)
        };

        let mut pairs = Vec::new();
        for (index, site) in sites.iter().enumerate() {
            let frames = callees.iter().copied().filter(|callee| has_name(*callee, site));
            let frames: Vec<_> = frames.collect();

            // If each call of a function ran once, they ran in order.
            let is_namesake = |other: &&Site| other.name == site.name;
            if frames.len() == sites.iter().filter(is_namesake).count() {
                pairs.push((index, frames[sites[..index].iter().filter(is_namesake).count()]));
            } else {
                pairs.extend(frames.into_iter().map(|frame| (index, frame)));
            }
        }

        // A function in a variable has any name, so only elimination identifies it.
        let is_open = |index: &usize| {
            sites[*index].indirect && pairs.iter().all(|(matched, _)| matched != index)
        };
        let open_sites: Vec<_> = (0..sites.len()).filter(is_open).collect();
        let is_unmatched = |callee: &&ObjectId| pairs.iter().all(|(_, matched)| matched != *callee);
        let open_frames: Vec<_> = callees.iter().filter(is_unmatched).collect();
        if let ([site], [frame]) = (&open_sites[..], &open_frames[..]) {
            pairs.push((*site, **frame));
        }
        pairs
    }
}

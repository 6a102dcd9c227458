//! Recognizes the calls that a framework makes for every request, such as loading its session and
//! its user. They would bury the few calls that matter.

use super::Story;
use crate::accesses::activity::{Activity, Outcome, Purpose};

/// A part of the names under which frameworks store sessions: `django_session`, `sess:*`.
const SESSION: &str = "sess";
/// A read with one of these in its text may take a lock.
const LOCKS: [&str; 3] = ["lock", "for update", "for no key update"];

impl Story<'_> {
    /// Returns whether a call has no bearing on the violation, although its request has.
    pub(super) fn is_incidental(&self, index: usize) -> bool {
        let call = &self.activity[index];
        if call.held || call.outcome() == Some(Outcome::Error) || self.log.is_relayed(index) {
            return false;
        }

        // A commit matters as much as its transaction.
        if call.purpose == Purpose::End {
            let others = self.log.siblings(index).iter().filter(|other| {
                let other = &self.activity[**other];
                other.transaction == call.transaction && other.purpose != Purpose::End
            });
            let mut data = others.filter(|other| !self.activity[**other].accesses.is_empty());
            return data.clone().next().is_some() && data.all(|other| self.is_incidental(*other));
        }

        // An error page may run queries of its own, as Django's does.
        let mut own_writes = self.conflicts.iter().filter_map(|conflict| conflict.own_write);
        let follows_failure = own_writes.any(|write| {
            write < index
                && self.activity[write].outcome() == Some(Outcome::Error)
                && self.log.task_of(write) == self.log.task_of(index)
        });
        if follows_failure && call.purpose == Purpose::Read && call.code.is_empty() {
            return true;
        }

        let mut decisive = self.conflicts.iter().flat_map(|conflict| conflict.calls());
        if call.accesses.is_empty()
            || decisive.any(|other| shares_collection(call, &self.activity[other]))
        {
            return false;
        }
        if call.accesses.iter().all(|access| is_session(&access.collection)) {
            return !self.conflicts.is_empty() || !self.is_about_sessions;
        }

        // Beside a conflict, a read matters only if one of the parties changes its data.
        let text = call.text.to_lowercase();
        let parties =
            self.conflicts.iter().flat_map(|conflict| [conflict.read, conflict.other_write]);
        let mut their_calls = parties.flat_map(|party| self.log.siblings(party));
        !self.conflicts.is_empty()
            && !call.writes()
            && !LOCKS.iter().any(|lock| text.contains(lock))
            && their_calls.all(|other| call.read_changed_by(&self.activity[*other]).is_none())
    }
}

/// Returns whether a name or a message concerns sessions.
pub(super) fn is_session(text: &str) -> bool {
    let mut words = text.split(|character: char| !character.is_alphabetic());
    words.any(|word| {
        word.get(..SESSION.len()).is_some_and(|start| start.eq_ignore_ascii_case(SESSION))
    })
}

fn shares_collection(call: &Activity, other: &Activity) -> bool {
    let is_shared = |name: &String| other.accesses.iter().any(|access| access.collection == *name);
    call.to == other.to && call.accesses.iter().any(|access| is_shared(&access.collection))
}

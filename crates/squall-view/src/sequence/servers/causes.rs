//! Works backward from a violation: from the keys, rows and requests that its message names, to
//! the calls and file operations that wrote them.

use squall_collections::{SortedMap, SortedSet};

use super::calls::is_housekeeping;
use super::reasons::Reason;
use super::requests::pairs;
use super::{Story, to_ms};
use crate::accesses::activity::{Action, Activity, Kind, MASK, is_id, words};
use crate::accesses::conflicts::Conflict;

/// A message may list many victims. The story follows the first ones.
const SUBJECTS_MAX: usize = 3;
const NAME_CHARS_MIN: usize = 3;
/// The number after one of these words is not a key.
const NOT_KEYS: [&str; 9] =
    ["and", "but", "expected", "got", "has", "line", "not", "status", "was"];
/// For each of the last writers, this many earlier calls of its task are shown.
const WRITERS_MAX: usize = 3;
const PREDECESSORS_MAX: usize = 2;

/// The things that the message of a violation names.
pub(super) struct Subjects<'a> {
    ids: Vec<&'a str>,
    /// Names with numbers, such as "wallet 3".
    keys: Vec<(&'a str, &'a str)>,
    /// The history indexes of the requests in the counterexample.
    proof: &'a [u64],
}

impl<'a> Subjects<'a> {
    pub(super) fn new(violation: &'a str, nodes: &SortedSet<String>, proof: &'a [u64]) -> Self {
        let ids = words(violation).filter(|it| is_id(it) && !nodes.iter().any(|node| node == it));
        let keys = pairs(violation).filter(|(name, key)| {
            name.len() >= NAME_CHARS_MIN && !NOT_KEYS.contains(name) && !is_id(key)
        });
        Self {
            ids: ids.take(SUBJECTS_MAX).collect(),
            keys: keys.take(SUBJECTS_MAX).collect(),
            proof,
        }
    }

    /// Returns whether a call uses a subject, or serves a request of the counterexample.
    pub(super) fn occur_in_call(&self, call: &Activity) -> bool {
        if call.request.is_some_and(|request| self.proof.contains(&request)) {
            return true;
        }

        // In a statement, a number may also be an amount. Its keys tell the two apart.
        let has_keys = call.accesses.iter().any(|it| !it.keys.is_empty());
        let is_key = |&(name, value): &(&str, &str)| {
            call.accesses.iter().any(|access| {
                let plain = access.keys.iter().filter(|key| !key.1.contains(MASK));
                let mut keys = plain.filter(|key| words(&key.1).any(|word| word == value));
                keys.any(|(column, _)| {
                    let is_primary = ["id", ""].contains(&column.as_str());
                    column.contains(name)
                        || ["key", "field"].contains(&column.as_str())
                        || is_primary && access.collection.contains(name)
                })
            })
        };
        let is_named = match has_keys {
            true => {
                self.keys.iter().any(is_key) || words(&call.text).any(|it| self.ids.contains(&it))
            }
            false => self.occur_in(&call.text),
        };
        is_named
            || call.writes() && call.response.as_ref().is_some_and(|it| self.occur_in(&it.text))
    }

    pub(super) fn occur_in(&self, text: &str) -> bool {
        // A key such as `price:6` need not have the name that the message uses.
        let mut suffixes = text
            .split(' ')
            .filter(|it| it.starts_with(char::is_alphabetic))
            .filter_map(|it| it.rsplit_once(':'));
        suffixes.any(|(_, suffix)| self.keys.iter().any(|(_, key)| *key == suffix))
            || words(text).any(|word| {
                self.ids.contains(&word)
                    || self.keys.iter().any(|(name, key)| *key == word && text.contains(name))
            })
    }
}

impl Story<'_> {
    /// Returns the calls of the conflicts, and the rest of their tasks.
    pub(super) fn conflicting_calls(&self) -> Vec<(usize, Reason)> {
        let mut calls = Vec::new();
        for call in self.conflicts.iter().flat_map(|conflict| conflict.calls()) {
            calls.push((call, Reason::Conflict));
            calls.extend(self.log.commit_of(call).map(|commit| (commit, Reason::Conflict)));
            calls.extend(self.context_of(call));
        }

        let rival_reads = self.conflicts.iter().filter_map(|conflict| self.rival_read(*conflict));
        calls.extend(rival_reads.map(|read| (read, Reason::Conflict)));

        // Each of these calls did happen, even if their tasks were guessed.
        let suspected = self
            .suspected
            .iter()
            .flat_map(|conflict| conflict.calls().chain(self.rival_read(*conflict)));
        calls.extend(suspected.map(|call| (call, Reason::WritesSubject)));
        calls
    }

    /// Returns the read that precedes the other write, as in a lost update or a duplicate insert.
    /// Its task may be a guess, such as for the first query on a pool's new connection.
    fn rival_read(&self, conflict: Conflict) -> Option<usize> {
        let write = &self.activity[conflict.other_write];
        let is_rival = |call: &usize| {
            let line = &self.activity[*call];
            let is_guessed = self.log.origins[*call].is_some_and(|origin| !origin.is_certain);
            let may_be_own = self.log.task_of(*call) == self.log.task_of(conflict.other_write)
                || is_guessed && line.text == self.activity[conflict.read].text;
            may_be_own && line.node == write.node && line.read_changed_by(write).is_some()
        };
        let start_ms = self.log.tasks[self.log.task_of(conflict.other_write)?].start_ms;
        let earlier = (0..conflict.other_write).rev().filter(|call| *call != conflict.read);
        earlier.take_while(|call| self.activity[*call].ms >= start_ms).find(is_rival)
    }

    /// Returns the other calls of a task on the same node, and the route by which it came there.
    fn context_of(&self, call: usize) -> impl Iterator<Item = (usize, Reason)> {
        // Beside a call whose task was observed, those that were guessed would mislead.
        let is_certain =
            |call: usize| self.log.origins[call].is_some_and(|origin| origin.is_certain);
        let siblings = self.log.siblings(call).iter().copied();
        let siblings = siblings.filter(move |other| is_certain(*other) || !is_certain(call));
        let local = siblings.filter(move |it| self.activity[*it].node == self.activity[call].node);
        local.chain(self.log.route(call)).map(|it| (it, Reason::SameTask))
    }

    /// Returns the calls that name a subject, and those on which the last writers may have relied.
    pub(super) fn calls_on_subjects(&self) -> Vec<(usize, Reason)> {
        let mut calls = Vec::new();
        let mut writers = Vec::new();
        for (index, call) in self.activity.iter().enumerate() {
            let is_under_load = call.executed_ms().unwrap_or(call.ms) >= 0;
            if call.kind != Kind::Call || !is_under_load || !self.subjects.occur_in_call(call) {
                continue;
            }
            if call.writes() {
                writers.push(index);
                calls.push((index, Reason::WritesSubject));
            } else if call.ms < to_ms(self.events.end) && !call.is_empty() {
                calls.push((index, Reason::NamesSubject));
            }
        }

        // The check has seen the last write of each piece of data.
        let mut last: Vec<usize> = Vec::new();
        for &writer in writers.iter().rev() {
            let write = &self.activity[writer];
            let is_replaced = last.iter().any(|later| self.activity[*later].overlaps(write));
            if last.len() < WRITERS_MAX && !is_replaced && self.evidence.is_changed_by(write) {
                last.push(writer);
            }
        }
        let last = last.into_iter().map(|writer| (writer, Reason::LastWrite));

        // A conflict has already selected the other writes that matter.
        if !self.conflicts.is_empty() {
            return last.collect();
        }
        calls.extend(last);
        for writer in writers.into_iter().rev().take(WRITERS_MAX) {
            let earlier = self.log.siblings(writer).iter().rev().filter(|it| **it < writer);
            let earlier = earlier.filter(|it| !self.activity[**it].accesses.is_empty());
            calls.extend(earlier.take(PREDECESSORS_MAX).map(|it| (*it, Reason::PrecedesWrite)));
        }
        calls
    }

    /// Returns the calls that the plan has held, with their tasks. Of many, it returns only those
    /// that have a connection to the violation.
    pub(super) fn held_calls(&self) -> Vec<(usize, Reason)> {
        let mut held =
            Vec::from_iter((0..self.activity.len()).filter(|it| self.activity[*it].held));
        if held.len() > 1 {
            let matters = |call: &usize| match self.conflicts {
                [] => self.subjects.occur_in_call(&self.activity[*call]),
                all => all.iter().any(|conflict| conflict.calls().any(|it| it == *call)),
            };
            held.retain(|call| self.log.siblings(*call).iter().any(matters));
        }

        let mut calls = Vec::new();
        for call in held.into_iter().rev().take(WRITERS_MAX) {
            calls.push((call, Reason::HeldUp));
            calls.extend(self.context_of(call));
            if self.conflicts.is_empty() {
                calls.extend(
                    self.find_successor(call).into_iter().flat_map(|it| self.context_of(it)),
                );
            }
        }

        if self.conflicts.is_empty() {
            calls.extend(self.writes_behind(&calls));
        }
        calls
    }

    /// Returns the writes with which other nodes served some calls, if the check has read them.
    fn writes_behind(&self, calls: &[(usize, Reason)]) -> Vec<(usize, Reason)> {
        let is_listed = |cause: usize| calls.iter().any(|(call, _)| *call == cause);
        let writes = self.activity.iter().enumerate().filter(|(index, line)| {
            line.writes()
                && self.log.origins[*index].is_some_and(|origin| origin.is_certain)
                && self.log.route(*index).any(is_listed)
                && self.evidence.is_changed_by(line)
        });
        writes.map(|(index, _)| (index, Reason::WritesEvidence)).collect()
    }

    /// Returns the first call of another task that has used the data of a held task, or redone it.
    fn find_successor(&self, held: usize) -> Option<usize> {
        let own = self.log.siblings(held);
        (held..self.activity.len()).find(|index| {
            let call = &self.activity[*index];
            call.ms < to_ms(self.events.end)
                && !call.is_empty()
                && !own.contains(index)
                && own.iter().any(|it| self.activity[*it].overlaps(call))
                && self.log.siblings(*index).iter().any(|it| self.activity[*it].writes())
        })
    }

    /// Returns a node's first writes after a pause, which may rely on an old lease, and a last call
    /// whose response never arrives.
    pub(super) fn interrupted_calls(&self) -> Vec<(usize, Reason)> {
        let mut calls = Vec::new();
        for node in &self.events.nodes {
            let own = || {
                let all = self.activity.iter().enumerate();
                all.filter(|(_, it)| {
                    it.kind == Kind::Call && it.node == *node && !is_housekeeping(it)
                })
            };

            let pause = self.events.faults.iter().rfind(|it| {
                ["pause", "stall"].contains(&&*it.what)
                    && it.targets == *node
                    && it.settings["call"].is_null()
            });
            let resumed_ms = pause.and_then(|it| it.end).map_or(i64::MAX, to_ms);
            let late =
                own().filter(|(_, it)| it.ms >= resumed_ms && it.request.is_none() && it.writes());

            let is_stuck = |call: &Activity| {
                let mut crashes = self.activity.iter().filter(|it| it.kind == Kind::Crash);
                call.returned_ms().is_none()
                    && crashes.any(|it| it.node == call.to && it.ms >= call.ms)
            };
            let stuck = own().next_back().filter(|(_, it)| is_stuck(it));
            calls.extend(late.take(WRITERS_MAX + 1).chain(stuck).map(|it| (it.0, Reason::HeldUp)));
        }
        calls
    }

    /// Returns the lines of each file's last write of a subject, and of the write that replaced it,
    /// and the last operations on files that are named after a subject.
    pub(super) fn decisive_writes(&self) -> Vec<usize> {
        #[derive(Default)]
        struct History {
            stored: usize,
            is_rewritten: bool,
            dropped: Option<usize>,
        }

        let mut files: SortedMap<(&str, &str), History> = SortedMap::new();
        for (index, line) in
            self.activity.iter().enumerate().filter(|(_, it)| it.kind == Kind::File)
        {
            let file = (line.node.as_str(), line.path.as_str());
            // A database's pages say less than the statements that wrote them.
            if !line.data.starts_with('…') && self.subjects.occur_in(&line.data) {
                files.insert(file, History { stored: index, ..History::default() });
            } else if let Some(history) = files.get_mut(&file) {
                history.is_rewritten |=
                    matches!(line.action, Action::Create | Action::Rename | Action::Other);
                if history.is_rewritten && line.action == Action::Write {
                    history.dropped.get_or_insert(index);
                }
            }
        }

        let replaced = files.values().filter_map(|it| Some([it.stored, it.dropped?]));
        let named = (0..self.activity.len()).rev().filter(|index| {
            let line = &self.activity[*index];
            line.kind == Kind::File && self.subjects.occur_in(&line.path)
        });
        replaced.take(SUBJECTS_MAX).flatten().chain(named.take(WRITERS_MAX)).collect()
    }
}

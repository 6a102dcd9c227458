//! Chooses the conflicts that can explain a violation, and describes them.

use squall_collections::sort;

use super::super::StepKind;
use super::abbreviation::abbreviate;
use super::causes::Subjects;
use super::reasons::Reason;
use super::{Story, format_ms};
use crate::accesses::AccessLog;
use crate::accesses::activity::{Access, Activity, Kind, MASK, Outcome};
use crate::accesses::conflicts::Conflict;

/// Two tasks may conflict both on a lock and on the data that it protects.
const CONFLICTS_MAX: usize = 2;
/// The number of distinct reads that count as evidence. Further ones are ignored.
const EVIDENCE_MAX: usize = 512;
/// A driver has probably judged the results of its last few reads.
const DRIVER_READS_MAX: usize = 4;
const DATA_CHARS_MAX: usize = 50;

/// The reads on which the verdict rests.
pub(super) struct Evidence<'a>(Vec<&'a Activity>);

/// The signs that a conflict has caused the violation, with the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Relevance {
    names_subject: bool,
    changes_evidence: bool,
    /// Whether a request of the counterexample has failed in it.
    is_refused: bool,
    is_provoked: bool,
    has_own_write: bool,
    /// Whether no call has changed the data atomically, as a counter or a lock does.
    is_plain_read: bool,
    is_certain: bool,
}

impl<'a> Evidence<'a> {
    /// Collects the reads before a driver's failure, or else those of the check after `end_ms`, and
    /// those of the requests in the `proof`.
    pub(super) fn new(log: &'a AccessLog, end_ms: i64, proof: &[u64]) -> Self {
        let lines = log.lines.iter().enumerate().filter(|(index, _)| !log.is_relayed(*index));
        let reads = lines.map(|(_, line)| line).filter(|it| it.reads() && !it.writes());
        if let Some(failure) = log.lines.iter().find(|it| it.kind == Kind::Failure) {
            let earlier = reads.rev().filter(|it| it.ms <= failure.ms);
            return Self(earlier.take(DRIVER_READS_MAX).collect());
        }

        let is_judged =
            |it: &&Activity| it.ms >= end_ms || it.request.is_some_and(|it| proof.contains(&it));
        Self(reads.filter(is_judged).take(EVIDENCE_MAX).collect())
    }

    pub(super) fn is_changed_by(&self, write: &Activity) -> bool {
        self.0.iter().any(|read| read.read_changed_by(write).is_some())
    }
}

/// Returns the most relevant conflict up to `end_ms`, and any other between the same tasks.
pub(super) fn choose(
    log: &AccessLog,
    candidates: Vec<Conflict>,
    subjects: &Subjects<'_>,
    evidence: &Evidence<'_>,
    end_ms: i64,
) -> Vec<Conflict> {
    let lines = &log.lines;
    let names_subject = |call: &Activity| call.ms <= end_ms && subjects.occur_in_call(call);
    let has_subject = lines.iter().any(|it| it.writes() && names_subject(it));
    let has_crash = lines.iter().any(|it| it.kind == Kind::Crash);
    let has_one_hold = lines.iter().filter(|it| it.held).count() == 1;

    let mut ranking = Vec::new();
    for conflict in candidates {
        let Conflict { read, other_write, own_write } = conflict;
        let context = || [read, other_write].into_iter().flat_map(|it| log.siblings(it));
        let relevance = Relevance {
            names_subject: context().any(|it| names_subject(&lines[*it])),
            changes_evidence: conflict.calls().any(|it| evidence.is_changed_by(&lines[it])),
            is_refused: own_write.is_some_and(|write| {
                lines[write].outcome() == Some(Outcome::Error) && names_subject(&lines[write])
            }),
            is_provoked: context().any(|it| lines[*it].held),
            has_own_write: own_write.is_some(),
            is_plain_read: !lines[read].writes(),
            is_certain: log.is_certain(conflict),
        };

        // Most conflicts are harmless, and one on other data would mislead.
        let is_relevant = match has_subject {
            true => relevance.names_subject || relevance.is_provoked && has_one_hold,
            false => {
                relevance.is_refused
                    || relevance.is_provoked
                    || relevance.changes_evidence && !has_crash
            }
        };
        // A worker that polls too early will poll again.
        let is_poll =
            own_write.is_none() && !names_subject(&lines[read]) && lines[read].request.is_none();
        if is_relevant && !is_poll && conflict.calls().all(|it| lines[it].ms <= end_ms) {
            ranking.push((relevance, conflict));
        }
    }

    // No later write has repaired the damage of the latest one.
    sort::by_key(&mut ranking, |(relevance, conflict)| {
        (*relevance, conflict.own_write, conflict.read)
    });
    let tasks = |it: &Conflict| [it.read, it.other_write].map(|call| log.task_of(call));
    let mut chosen: Vec<Conflict> = Vec::new();
    for (_, conflict) in ranking.into_iter().rev() {
        let adds_to = |known: &Conflict| {
            tasks(known) == tasks(&conflict)
                && !lines[conflict.read].is_empty()
                && !lines[known.read].overlaps(&lines[conflict.read])
        };
        if chosen.len() < CONFLICTS_MAX && chosen.iter().all(adds_to) {
            chosen.push(conflict);
        }
    }
    chosen
}

/// Returns the table, key or file of an access, with the values that select a part of it.
pub(super) fn describe_data(Access { collection, keys, .. }: &Access) -> String {
    // The number of a secret means nothing to a reader.
    let show = |value: &String| match value.split_once(MASK) {
        Some((name, _)) => format!("{name}{MASK}"),
        None => value.clone(),
    };
    match &keys[..] {
        [] => collection.clone(),
        // A Redis key contains the name of its collection.
        [(column, key), ..]
            if collection.contains('*') || column == "key" && key.starts_with(collection) =>
        {
            Vec::from_iter(keys.iter().map(|(_, value)| show(value))).join(" ")
        }
        _ => {
            let keys = keys.iter().map(|(column, value)| match column.as_str() {
                "" => show(value),
                _ => format!("{column} = {}", show(value)),
            });
            format!("{collection} ({})", Vec::from_iter(keys).join(", "))
        }
    }
}

impl Story<'_> {
    /// Adds a remark after the last call of each conflict.
    pub(super) fn add_conflicts(&mut self) {
        for conflict in self.conflicts.iter().rev() {
            let Some(text) = self.describe_conflict(*conflict) else { continue };
            let commits = conflict.calls().filter_map(|it| self.log.commit_of(it));
            let last = commits.chain(conflict.own_write).fold(conflict.read, usize::max);
            let node = self.activity[conflict.read].node.clone();
            let at = (self.activity[last].ms, last + 1);
            self.add(Reason::Essential, at, StepKind::Finding, node, &text);
        }
    }

    fn describe_conflict(&mut self, conflict: Conflict) -> Option<String> {
        let read = &self.activity[conflict.read];
        let other = &self.activity[conflict.other_write];
        let access = read.read_changed_by(other)?;
        let data = abbreviate(&describe_data(access), &[], DATA_CHARS_MAX);
        let reader = self.label(conflict.read);
        let writer = match self.label(conflict.other_write) {
            same if same == reader => other.node.clone(),
            label => label,
        };

        // These are the times of the steps.
        let read_at = format_ms(read.ms);
        let changed_at = format_ms(self.activity[self.log.commit_of(conflict.other_write)?].ms);
        let Some(own_write) = conflict.own_write else {
            return Some(format!(
                "conflict: {reader} looked for {data} at {read_at}, but {writer} committed its {} \
                 only at {changed_at}",
                other.site
            ));
        };

        let age_ms = other.executed_ms()?.abs_diff(read.executed_ms()?);
        let start = match access.expires_ms {
            Some(ms) if access.writes && ms <= age_ms => {
                format!("took {data} at {read_at} for only {} s", format_ms(ms.cast_signed()))
            }
            _ if access.writes => format!("updated {data} at {read_at}"),
            _ if read.outcome() == Some(Outcome::NoRows) => {
                format!("found no row in {data} at {read_at}")
            }
            _ => format!("read {data} at {read_at}"),
        };
        let change = describe_change(access, other)?;
        let end = describe_ending(&self.label(own_write), &self.activity[own_write])?;
        Some(format!("conflict: {reader} {start}; {writer} {change} at {changed_at}; then {end}"))
    }
}

/// Describes the other write. Only a shared key proves that it has changed the rows of the read.
fn describe_change(read: &Access, other: &Activity) -> Option<String> {
    let write = other.accesses.iter().find(|write| write.writes && write.overlaps(read))?;
    let shares = |(_, value): &(String, String)| {
        write
            .keys
            .iter()
            .any(|key| key.1 == *value && (key.0.is_empty() || read.keys.contains(key)))
    };
    Some(if other.kind != Kind::File && !read.keys.iter().any(shares) {
        format!("wrote to {}", abbreviate(&describe_data(write), &[], DATA_CHARS_MAX))
    } else if other.site.starts_with("INSERT ") && !read.writes {
        "wrote such a row".to_owned()
    } else {
        "changed that".to_owned()
    })
}

/// Describes the reader's own write.
fn describe_ending(label: &str, write: &Activity) -> Option<String> {
    if write.outcome() == Some(Outcome::Error) {
        let verb = write.text.split([' ', ';']).next()?.to_ascii_uppercase();
        return Some(format!("the {verb} of {label} failed"));
    }

    let written = write.accesses.iter().find(|access| access.writes)?;
    let is_masked_key =
        written.keys.first().is_some_and(|key| key.0 == "key" && key.1.contains(MASK));
    Some(match written.collection.contains('*') || is_masked_key {
        true => {
            format!("{label} wrote to {}", abbreviate(&describe_data(written), &[], DATA_CHARS_MAX))
        }
        false => format!("{label} wrote to {}", written.collection),
    })
}

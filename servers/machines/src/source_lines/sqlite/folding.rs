//! Replaces the file operations of SQLite in a run's activity by statements and transactions.

use std::ops::Range;

use super::super::CallSource;
use super::Observer;
use super::statements::Execution;
use super::timeline::{Mark, Place, Timeline};
use super::transactions::{Database, Transaction, Version};
use crate::simulation::{Activity, ActivityKind, FileAction};
use squall_collections::sort;

/// The endings of the names of a database's files.
const SUFFIXES: [&str; 4] = ["", "-journal", "-wal", "-shm"];
/// This much is kept of the pages of a transaction, which may contain the IDs of requests.
const PAGE_BYTES_MAX: usize = 64 << 10;

/// The changes to a list of activity.
struct Edits {
    is_removed: Vec<bool>,
    /// The new activities, each after the index of its successor and its order on its node.
    additions: Vec<(usize, Option<Mark>, Activity)>,
}

/// One database, with the activity of its node.
struct Folder<'a> {
    list: &'a [Activity],
    node: usize,
    timeline: &'a Timeline,
    database: &'a Database,
    /// The path within the data directory, or else the name of the file.
    name: &'a str,
    /// The indexes of the node's crashes, and of the operations on the database's files.
    crashes: Vec<usize>,
    operations: Vec<usize>,
}

/// Returns the activity with the results of each machine's observer. The load began at the activity
/// `load_start`.
pub(crate) fn fold(
    list: Vec<Activity>,
    observers: Vec<Observer>,
    load_start: usize,
) -> Vec<Activity> {
    let mut edits = Edits { is_removed: vec![false; list.len()], additions: Vec::new() };
    for (node, Observer { databases, log, .. }) in observers.into_iter().enumerate() {
        for (path, database) in &databases.0 {
            let folder = Folder::new(&list, node, &log.timeline, path, database);
            folder.fold_transactions(load_start, &mut edits);
            folder.explain_losses(&mut edits);
            for execution in log.executions.iter().filter(|own| *own.statement.path == **path) {
                folder.fold_execution(execution, &mut edits);
            }
        }

        for execution in log.executions {
            let mut statement = execution.statement;
            let Some(place) = log.timeline.place_of(execution.executed) else { continue };
            let returned = execution.returned.and_then(|mark| log.timeline.place_of(mark));
            if let Some(result) = &mut statement.result {
                result.returned_ms = returned.unwrap_or(place).at_ms;
            }
            if execution.is_valid
                && let Some(database) = databases.0.get(&*statement.path)
            {
                statement.is_shared = database.is_shared;
                let kind = ActivityKind::Sqlite(Box::new(statement));
                let activity = execution.source.into_activity(place.at_ms, node, kind);
                edits.additions.push((place.index, Some(execution.executed), activity));
            }
        }
    }
    edits.apply(list)
}

impl Edits {
    fn apply(mut self, list: Vec<Activity>) -> Vec<Activity> {
        if self.additions.is_empty() && !self.is_removed.contains(&true) {
            return list;
        }
        sort::by_key(&mut self.additions, |(index, mark, added)| {
            (*index, added.at_ms, added.node, *mark)
        });

        let mut additions = self.additions.into_iter().peekable();
        let mut edited = Vec::new();
        for (index, activity) in list.into_iter().enumerate() {
            while let Some((.., added)) = additions.next_if(|(next, ..)| *next <= index) {
                edited.push(added);
            }
            let is_last = matches!(activity.kind, ActivityKind::Truncated);
            if !self.is_removed[index] {
                edited.push(activity);
            }
            if is_last {
                return edited;
            }
        }
        edited.extend(additions.map(|(.., added)| added));
        edited
    }
}

impl<'a> Folder<'a> {
    fn new(
        list: &'a [Activity],
        node: usize,
        timeline: &'a Timeline,
        path: &'a str,
        database: &'a Database,
    ) -> Self {
        let file_name = path.rsplit('/').next().unwrap_or(path);
        let name = database.data_path.as_deref().unwrap_or(file_name);
        let mut folder =
            Self { list, node, timeline, database, name, crashes: vec![], operations: vec![] };

        for (index, activity) in list.iter().enumerate().filter(|(_, own)| own.node == node) {
            if matches!(activity.kind, ActivityKind::Killed(_)) {
                folder.crashes.push(index);
            } else if folder.operation(index).is_some() || folder.syncs_directory(activity) {
                folder.operations.push(index);
            }
        }
        folder
    }

    /// Returns the action of an activity on one of the database's files, and that file's suffix.
    fn operation(&self, index: usize) -> Option<(FileAction, &'a str)> {
        let (action, path) = self.list[index].file.as_ref()?;
        let suffix = path.strip_prefix(self.database.data_path.as_deref()?)?;
        SUFFIXES.contains(&suffix).then_some((*action, suffix))
    }

    fn syncs_directory(&self, activity: &Activity) -> bool {
        let Some((FileAction::Sync, path)) = &activity.file else { return false };
        let directory = self.name.rsplit_once('/').map_or("", |(directory, _)| directory);
        self.database.data_path.is_some()
            && *path == crate::simulation::display_data_path(directory.as_bytes())
    }

    fn operations_in(&self, range: Range<usize>) -> &[usize] {
        let start = self.operations.partition_point(|index| *index < range.start);
        let end = self.operations.partition_point(|index| *index < range.end);
        &self.operations[start..end.max(start)]
    }

    fn count(&self, operations: &[usize], action: FileAction, suffix: &str) -> usize {
        operations.iter().filter(|index| self.operation(**index) == Some((action, suffix))).count()
    }

    /// Returns whether the operations under one lock belong to several transactions, as they do
    /// with `locking_mode = EXCLUSIVE`. A WAL then has no index.
    fn spans_transactions(&self, operations: &[usize]) -> bool {
        self.count(operations, FileAction::Sync, "") > 1
            || !self.database.has_wal && self.count(operations, FileAction::Write, "-wal") > 0
    }

    /// Returns the operations under a transaction's lock, which a crash also releases.
    fn operations_of(&self, transaction: &Transaction) -> &[usize] {
        let index_of = |mark: Mark| Some(self.timeline.place_of(mark)?.index);
        let start = index_of(transaction.began).unwrap_or(self.list.len());
        let crash = || self.crashes.iter().copied().find(|crash| *crash >= start);
        let end = transaction.ended.and_then(index_of).or_else(crash);
        self.operations_in(start..end.unwrap_or(self.list.len()))
    }

    fn remove(&self, operations: &[usize], edits: &mut Edits) {
        for &index in operations {
            let file = self.list[index].file.as_ref();
            edits.is_removed[index] |= file.is_some_and(|(action, _)| is_routine(*action));
        }
    }

    /// Removes the operations that a recorded statement has made, even under an exclusive lock.
    fn fold_execution(&self, execution: &Execution, edits: &mut Edits) {
        if let [Some(start), Some(end)] = execution.span.map(|mark| self.timeline.place_of(mark))
            && execution.is_valid
        {
            self.remove(self.operations_in(start.index..end.index), edits);
        }
    }

    fn fold_transactions(&self, load_start: usize, edits: &mut Edits) {
        for transaction in &self.database.transactions {
            self.fold_transaction(transaction, load_start, edits);
        }

        // Outside transactions, SQLite only maintains a WAL and copies it into the database.
        if self.database.has_wal {
            for &index in &self.operations {
                edits.is_removed[index] |= self.operation(index).is_some_and(|operation| {
                    operation != (FileAction::Write, "-wal") && is_routine(operation.0)
                });
            }
        }
    }

    fn fold_transaction(
        &self,
        transaction: &Transaction,
        load_start: usize,
        edits: &mut Edits,
    ) -> Option<()> {
        let ended = transaction.ended.and_then(|mark| self.timeline.place_of(mark));
        let operations = self.operations_of(transaction);
        if self.spans_transactions(operations) {
            return None;
        }
        self.remove(operations, edits);

        let mut pages = Vec::new();
        for &index in operations {
            let activity = &self.list[index];
            // A journal has the old contents of its pages.
            if let ActivityKind::FileOperation(_, bytes) = &activity.kind
                && matches!(self.operation(index), Some((_, "" | "-wal")))
                && pages.len() < PAGE_BYTES_MAX
            {
                pages.extend(bytes);
            }
        }

        let (place, mut step) = match ended {
            Some(place) => {
                let source = transaction.source.clone().filter(|_| place.index >= load_start)?;
                let text = format!("commit a transaction to {}", self.name);
                let kind = ActivityKind::FileOperation(text, pages);
                (place, source.into_activity(place.at_ms, self.node, kind))
            }
            None => {
                let index = *operations.last()?;
                let text = format!("start writing a transaction to {}", self.name);
                let kind = ActivityKind::FileOperation(text, pages);
                let last = &self.list[index];
                (Place { index, at_ms: last.at_ms }, Activity { kind, ..last.clone() })
            }
        };
        step.file = Some((FileAction::Transaction, self.name.to_owned()));
        edits.additions.push((place.index, transaction.ended, step));
        Some(())
    }

    /// Names the commits that each power loss has discarded, before the files that it has changed.
    fn explain_losses(&self, edits: &mut Edits) {
        if self.database.data_path.is_none() {
            return;
        }
        let mut actions = self.operations.iter().filter_map(|index| self.operation(*index));
        let is_synced = actions.any(|(action, _)| action == FileAction::Sync);
        let mut transactions = self.database.transactions.iter();
        if transactions.any(|own| self.spans_transactions(self.operations_of(own))) {
            return;
        }

        let mut life_start = 0;
        for &crash in &self.crashes {
            let mut losses = Vec::new();
            for (index, activity) in self.list.iter().enumerate().skip(crash + 1) {
                let ActivityKind::Discarded(text) = &activity.kind else { break };
                let mut words = text.split([' ', ';']);
                match words.find_map(|word| word.strip_prefix(self.name)) {
                    // The index is rebuilt after every crash.
                    Some("-shm") => edits.is_removed[index] = true,
                    Some(suffix) if SUFFIXES.contains(&suffix) => losses.push(index),
                    _ => {}
                }
            }
            if losses.is_empty() {
                continue;
            }

            let Some(lost) = self.find_lost_commits(life_start..crash) else { continue };
            life_start = crash;
            if !lost.is_empty() {
                let times = lost.iter().map(|(_, place)| place.at_ms).collect();
                self.add_loss(crash, ActivityKind::LostCommits(self.name.to_owned(), times), edits);
            }

            // The journal of a later transaction may have hidden that an older one has returned.
            let is_rolled_back = matches!(lost[..], [(only, _)] if self.was_fully_synced(only));
            if is_rolled_back {
                let text = format!(
                    "the removal of {}-journal, so SQLite rolled that commit back; \
                     synchronous = EXTRA would have kept it",
                    self.name
                );
                self.add_loss(crash, ActivityKind::Discarded(text), edits);
            }

            // SQLite has recovered from the other losses, as it is designed to.
            if is_rolled_back || lost.is_empty() && is_synced {
                for index in losses {
                    edits.is_removed[index] = true;
                }
            }
        }
    }

    fn add_loss(&self, crash: usize, kind: ActivityKind, edits: &mut Edits) {
        let activity = CallSource::default().into_activity(self.list[crash].at_ms, self.node, kind);
        edits.additions.push((crash + 1, None, activity));
    }

    /// Returns whether a transaction has synced the database and then removed its journal. Only
    /// the return of that journal can undo it.
    fn was_fully_synced(&self, transaction: &Transaction) -> bool {
        let operations = self.operations_of(transaction);
        self.count(operations, FileAction::Sync, "") == 1
            && self.count(operations, FileAction::Remove, "-journal") == 1
    }

    /// Returns the commits in `life` that the database lacks after the crash that ends it,
    /// or `None` if no process has opened the database again.
    fn find_lost_commits(&self, life: Range<usize>) -> Option<Vec<(&'a Transaction, Place)>> {
        let is_later =
            |mark: Mark| self.timeline.place_of(mark).is_some_and(|place| place.index > life.end);
        let (_, recovered) = *self.database.versions.iter().find(|(mark, _)| is_later(*mark))?;

        let is_checkpoint =
            |index: &&usize| self.operation(**index) == Some((FileAction::Write, ""));
        let checkpoint = self.operations_in(life.clone()).iter().rfind(is_checkpoint);
        let lost_at = |transaction: &'a Transaction| {
            let place = self.timeline.place_of(transaction.ended?)?;
            let is_only_in_wal = checkpoint.is_none_or(|index| *index < place.index);
            let is_lost = is_missing(transaction.version?, recovered, is_only_in_wal);
            (is_lost && life.start < place.index && place.index <= life.end)
                .then_some((transaction, place))
        };
        Some(self.database.transactions.iter().filter_map(lost_at).collect())
    }
}

/// Returns whether a database at the version `recovered` surely lacks a commit.
fn is_missing(commit: Version, recovered: Version, is_only_in_wal: bool) -> bool {
    match (commit, recovered) {
        (Version::Counter(own), Version::Counter(kept)) => own > kept,
        (Version::Counter(_), Version::Frame { .. }) => false,
        (Version::Frame { salt, frame }, Version::Frame { salt: kept_salt, frame: kept }) => {
            is_only_in_wal && (salt != kept_salt || frame > kept)
        }
        (Version::Frame { .. }, Version::Counter(_)) => is_only_in_wal,
    }
}

/// Returns whether SQLite does this to its files as a matter of course.
const fn is_routine(action: FileAction) -> bool {
    !matches!(action, FileAction::FailedSync | FileAction::Rename | FileAction::Read)
}

//! Delivers the changes of a run to the real files; see `docs/private-view.md`.
//!
//! There are three transactions: the reports, the other changes, and the caches. Each is made only
//! if everything before it has arrived.

use std::collections::BTreeMap;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use squall_servers::{ChangeKind, FileChange};
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;

use super::checks::{Checker, is_in_repository};
use super::groups::Groups;
use super::objection::Objection;
use super::transaction::Transaction;
use super::{BACKUP_FILE, Changes, back_up, is_new_directory, new_metadata, shown_path};
use crate::replay::list_names;

/// The result of [`Changes::deliver`], with the paths as they are shown.
#[derive(Default)]
pub(crate) struct Delivery {
    pub(crate) files: Vec<String>,
    /// The parts of earlier reports that were removed.
    pub(crate) removed: Vec<String>,
    pub(crate) errors: Vec<String>,
    /// The archive of the real files that were overwritten or removed, if there are any.
    pub(crate) backup: Option<PathBuf>,
}

impl Changes {
    /// Applies the chosen changes to the real files. It overwrites a file only after that has been
    /// backed up for `run_dir`, where [`Changes::save`] must have written its archive.
    pub(crate) fn deliver(
        &self,
        is_chosen: &dyn Fn(&FileChange) -> bool,
        run_dir: Option<&Path>,
    ) -> Delivery {
        let groups = Groups::new(&self.select(is_chosen));
        let mut checker = Checker::new(self, &groups);
        let mut delivery = Delivery::default();

        // The first check avoids copying files that cannot be delivered.
        let mut reports = Vec::new();
        for report in &groups.reports {
            reports.extend(delivery.admit(self.with_parents(report), &checker));
        }
        let reports = self.with_parents(&reports);

        // A stale report may have been moved, so its removal belongs with the other changes.
        let others = self.with_parents(&[groups.others, groups.stale_reports].concat());
        let others = delivery.admit(others, &checker);

        // Tools prune and share their caches routinely, which deserves no warning.
        let mut caches = self.with_parents(&groups.caches);
        if !delivery.errors.is_empty() || checker.check(&caches).is_err() {
            caches.clear();
        }

        if let Some(dir) = run_dir {
            delivery.save_originals(&[&reports[..], &others[..], &caches[..]].concat(), dir);
        }
        delivery.apply(&reports, &mut checker);
        if delivery.errors.is_empty() {
            delivery.apply(&others, &mut checker);
        } else if !others.is_empty() {
            delivery.withhold(&others, &Objection::EarlierError);
        }
        if delivery.errors.is_empty() {
            delivery.apply(&caches, &mut checker);
        }

        if let Some(dir) = run_dir
            && !delivery.errors.is_empty()
        {
            delivery.errors.push(self.describe_archive(dir));
        }
        delivery
    }

    /// Returns the chosen changes that matter after the run.
    fn select(&self, is_chosen: &dyn Fn(&FileChange) -> bool) -> Vec<&FileChange> {
        let mut chosen =
            Vec::from_iter(self.list.iter().filter(|it| !it.is_temporary && is_chosen(it)));
        chosen.retain(|change| !new_metadata(change).is_some_and(|it| it.file_type().is_socket()));

        // Even `git status` rewrites the index, to cache the attributes of files.
        let is_index =
            |it: &FileChange| it.kind == ChangeKind::Modified && it.path.ends_with("index");
        if chosen.iter().copied().filter(|it| is_in_repository(it)).all(is_index) {
            chosen.retain(|change| !is_in_repository(change));
        }
        chosen
    }

    /// Returns a set with the changes that have made its directories, in the order of their paths.
    fn with_parents<'a>(&'a self, set: &[&'a FileChange]) -> Vec<&'a FileChange> {
        let mut all = BTreeMap::new();
        for &change in set {
            let parents = change.path.ancestors().skip(1).filter_map(|dir| self.find(dir));
            for needed in parents.filter(|it| it.kind != ChangeKind::Modified).chain([change]) {
                all.insert(needed.path.as_path(), needed);
            }
        }
        all.into_values().collect()
    }
}

impl Delivery {
    /// Reports it on standard error.
    pub(crate) fn print(&self, author: &str) {
        for (verb, paths) in [("wrote", &self.files), ("removed", &self.removed)] {
            if !paths.is_empty() {
                print_stderr(&format!("squall: {author} {verb} {}", list_names(paths)));
            }
        }
        if let Some(backup) = self.backup.as_ref().filter(|path| !path.ends_with(BACKUP_FILE)) {
            print_stderr(&format!("squall: the originals are in {}", backup.display()));
        }
        for error in &self.errors {
            print_stderr(&format!("squall: {}", escape_for_display(error)));
        }
    }

    /// Returns the set if it passes the checks, and otherwise an empty one.
    fn admit<'a>(
        &mut self,
        set: Vec<&'a FileChange>,
        checker: &Checker<'_>,
    ) -> Vec<&'a FileChange> {
        let Err(objection) = checker.check(&set) else { return set };
        self.withhold(&set, &objection);
        Vec::new()
    }

    fn save_originals(&mut self, changes: &[&FileChange], run_dir: &Path) {
        let changes = Vec::from_iter(changes.iter().copied().filter(|it| needs_backup(it)));
        if changes.is_empty() {
            return;
        }
        match back_up(&changes, run_dir) {
            Ok(path) => self.backup = Some(path),
            Err(error) => self.errors.push(format!("cannot write {BACKUP_FILE}: {error}")),
        }
    }

    /// Delivers one set, and records the result.
    fn apply(&mut self, set: &[&FileChange], checker: &mut Checker<'_>) {
        if let Err(objection) = self.transact(set, checker) {
            self.withhold(set, &objection);
            return;
        }
        for change in set.iter().filter(|it| !is_new_directory(it)) {
            match change.kind {
                ChangeKind::Removed => self.removed.push(shown_path(&change.original)),
                _ => self.files.push(shown_path(&change.original)),
            }
        }
    }

    fn transact(&self, set: &[&FileChange], checker: &mut Checker<'_>) -> Result<(), Objection> {
        if self.backup.is_none() && set.iter().copied().any(needs_backup) {
            return Err(Objection::NoBackup);
        }

        let mut transaction = Transaction::default();
        for change in set {
            let staged = transaction.stage(change);
            staged.map_err(|error| Objection::Unwritable(change.original.clone(), error))?;
            if stop::is_requested() {
                return Err(Objection::Interrupted);
            }
        }

        // Another program may have opened or changed a file during the copying.
        checker.refresh();
        checker.check(set)?;
        transaction.commit()
    }

    fn withhold(&mut self, set: &[&FileChange], objection: &Objection) {
        // A new directory may still arrive, with a report.
        let has_files = set.iter().any(|it| !is_new_directory(it));
        let named = set.iter().filter(|it| !has_files || !is_new_directory(it));
        let paths = Vec::from_iter(named.map(|change| shown_path(&change.original)));
        let paths = list_names(&paths);

        let extent =
            if matches!(objection, Objection::Incomplete(..)) { "only partly" } else { "not" };
        self.errors.push(format!("the changes to {paths} were {extent} delivered: {objection}"));
    }
}

fn needs_backup(change: &FileChange) -> bool {
    change.kind != ChangeKind::Created && !new_metadata(change).is_some_and(|it| it.is_dir())
}

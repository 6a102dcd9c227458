//! Writes the data directories of a new cluster from a snapshot backup.
//!
//! A restore marks all directories, stages the files of all members, moves them into place, and
//! then removes the markers. After an interruption, the markers remain until it is repeated.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek};
use std::path::{Path, PathBuf};

use squall_node::{ActorId, DiskError};
use squall_replica::control::archive::Importer;
use squall_replica::control::{
    EMPTY_SNAPSHOT_HEADER, EntryId, Index, Members, Term, restore_marker_entry,
};
use squall_tcp::{ServeError, StoppedMember};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_terminal::out::quote_path;

use super::file::{CONTENTS, Reader, STATE};
use super::marker::find_blocking_marker;
use super::staging::{StagedMember, find_existing_file};
use super::verify::verify;
use super::{BackupInput, find_system, sync_directory};
use crate::run::addresses::check_name;
use crate::run::default_data_dir;
use crate::system::Descriptor;

/// The amount of data that is held in memory before it is synced.
const UNSYNCED_BYTES_MAX: usize = 16 << 20;

/// Restores a backup for the `members` of a new cluster, or only for `me`. A member may be given as
/// `NAME=HOST:PORT`. Returns the instructions for starting the cluster.
///
/// # Errors
/// Fails if the backup is damaged, or a directory is not empty or cannot be written. The members
/// then refuse to start until the restore has been repeated, unless nothing was written.
pub fn restore(
    systems: &[&Descriptor],
    path: &Path,
    data: Option<&Path>,
    (members, me): (&[String], Option<&str>),
) -> Result<String, Failure> {
    restore_from(systems, BackupInput::open(path)?, data, members, me)
}

/// Like [`restore`], for a backup that is already open.
///
/// # Errors
/// See [`restore`].
pub fn restore_from(
    systems: &[&Descriptor],
    mut input: BackupInput,
    data: Option<&Path>,
    members: &[String],
    me: Option<&str>,
) -> Result<String, Failure> {
    let header = input.header()?;
    let system = find_system(systems, &header.system)?;
    let data = data.map_or_else(|| default_data_dir(Path::new("."), system.name), PathBuf::from);
    let names = sorted_member_names(members, me)?;
    let chosen = (0..names.len()).filter(|at| me.is_none_or(|me| me == names[*at])).collect();
    let path = input.path().to_owned();
    let restore = Restore { system, path, origin: header.taken_ns, data, names, chosen };

    // Every directory is checked before the first one is changed.
    let mut pending = Vec::new();
    for &at in &restore.chosen {
        if restore.needs_files(at)? {
            pending.push(at);
        }
    }

    restore.check_distinct_directories()?;
    restore.write(systems, input, &pending)?;
    restore.warn_about_other_restore();
    let verb = if pending.is_empty() { "Already restored" } else { "Restored" };
    Ok(format!(
        "{verb} {} in {}. To start:\n{}",
        restore.chosen_names().join(", "),
        quote_path(&restore.data),
        restore.start_commands(members, me.is_none())
    ))
}

struct Restore<'r> {
    system: &'r Descriptor,
    /// The backup's path and ID.
    path: PathBuf,
    origin: u64,
    data: PathBuf,
    /// All members of the new cluster, and the positions of those that are restored here.
    names: Vec<String>,
    chosen: Vec<usize>,
}

impl Restore<'_> {
    /// Returns `false` if the same restore has already completed a member's directory, and fails if
    /// the directory has any other files.
    fn needs_files(&self, at: usize) -> Result<bool, Failure> {
        let directory = self.directory(at);
        let name = quote_path(&directory);
        let is_dangling = |path: &&Path| path.is_symlink() && !path.exists();
        if let Some(link) = directory.ancestors().find(is_dangling) {
            let text = format!("{} is a link to a path that does not exist", quote_path(link));
            return Err(Failure::cannot_create(text));
        }

        let existing = find_existing_file(&directory);
        let existing = existing.map_err(|error| Failure::cannot_create(format!("{name}: {error}")));
        let Some(existing) = existing? else { return Ok(true) };

        let is_restored = StoppedMember::open_read_only(&directory).is_ok_and(|mut member| {
            member.is_unused_restore((&self.names, at), self.origin) == Ok(true)
        });
        if is_restored {
            return Ok(false);
        }
        Err(Failure::cannot_create(format!(
            "{name} is not empty: it contains {}. Choose a new directory with --data",
            quote_path(Path::new(&existing))
        )))
    }

    /// Fails if links lead from two members to one directory.
    fn check_distinct_directories(&self) -> Result<(), Failure> {
        let mut owners = BTreeMap::new();
        for &at in &self.chosen {
            let Ok(real) = self.directory(at).canonicalize() else { continue };
            if let Some(other) = owners.insert(real, at) {
                let [one, other] = [other, at].map(|member| quote_path(&self.directory(member)));
                return Err(Failure::cannot_create(format!(
                    "{one} and {other} are the same directory; each member needs its own"
                )));
            }
        }
        Ok(())
    }

    /// Writes the directories of the members at the positions `pending`.
    fn write(
        &self,
        systems: &[&Descriptor],
        input: BackupInput,
        pending: &[usize],
    ) -> Result<(), Failure> {
        // Marking precedes the slow steps, so that a supervisor cannot start an empty cluster.
        let mut members = Vec::new();
        for &at in pending {
            let directory = self.directory(at);
            members.push(StagedMember::begin(&directory).map_err(self.failure_in(&directory))?);

            // Earlier versions staged the files here.
            fs::remove_dir_all(self.data.join(format!(".{}.part", self.names[at]))).ok();
        }

        // Damage or a full disk shows in this step, before any file is in place.
        if let Some(first) = members.first().map(StagedMember::directory) {
            let mut file = input.into_file(first).map_err(self.failure_in(first))?;
            for (member, &at) in members.iter().zip(pending) {
                restore_member_files(self.system, &mut file, &member.stage(), (&self.names, at))
                    .map_err(self.failure_in(member.directory()))?;
            }
        } else {
            // A repeated restore needs nothing from the backup, but must not approve a damaged one.
            let verified = verify(systems, &[], &mut input.into_stream());
            verified.map_err(self.failure_in(&self.data))?;
        }

        let names = self.chosen_names();
        for member in &mut members {
            member.install(&names).map_err(self.failure_in(member.directory()))?;
        }

        // An interrupted restore may have removed a marker without a sync.
        for &at in self.chosen.iter().filter(|at| !pending.contains(at)) {
            let directory = self.directory(at);
            sync_directory(&directory).map_err(self.failure_in(&directory))?;
        }
        members
            .iter()
            .try_for_each(|member| member.commit().map_err(self.failure_in(member.directory())))
    }

    /// An interrupted restore with other members may still block the ones that are now complete.
    fn warn_about_other_restore(&self) {
        let mut names = self.chosen_names().into_iter();
        if let Some(marked) = names.find_map(|name| find_blocking_marker(&self.data, name)) {
            print_stderr(&format!(
                "warning: {} holds an incomplete restore; finish it or empty that directory before \
                 you start these members",
                quote_path(&marked)
            ));
        }
    }

    /// Returns a function that describes an error, and the state that it has left behind.
    fn failure_in(&self, directory: &Path) -> impl FnOnce(io::Error) -> Failure {
        move |error| {
            let is_blocked = |name: &&str| find_blocking_marker(&self.data, name).is_some();
            let state = if self.chosen_names().iter().any(is_blocked) {
                format!(
                    "\nThe restore into {} is incomplete. Its members refuse to start until a \
                     restore succeeds there.",
                    quote_path(&self.data)
                )
            } else {
                String::new()
            };

            if error.kind() == ErrorKind::InvalidData {
                return Failure::data(
                    BackupInput::failure(&self.path, &error).into_text() + &state,
                );
            }
            let (path, directory) = (quote_path(&self.path), quote_path(directory));
            Failure::input_output(format!("cannot restore {path} into {directory}: {error}{state}"))
        }
    }

    /// Returns the commands that start the restored members. `members` is the value of `--members`.
    fn start_commands(&self, members: &[String], is_whole_cluster: bool) -> String {
        let run = format!("\n  squall run {} --data {}", self.system.name, quote_path(&self.data));
        let has_addresses = members.iter().all(|member| member.contains('='));
        let is_default = self.names.iter().zip(1..).all(|(name, n)| *name == format!("n{n}"));
        if is_whole_cluster && is_default && !has_addresses {
            return format!("{run} --node-count {}", self.names.len());
        }

        let blank: Vec<_> = self.names.iter().map(|name| format!("{name}=HOST:PORT")).collect();
        let list = if has_addresses { members } else { &blank }.join(",");
        let start = |me| format!("{run} --me {me} --members {list} --listen HOST:PORT");
        self.chosen_names().into_iter().map(start).collect()
    }

    fn directory(&self, at: usize) -> PathBuf {
        self.data.join(&self.names[at])
    }

    fn chosen_names(&self) -> Vec<&str> {
        self.chosen.iter().map(|at| self.names[*at].as_str()).collect()
    }
}

/// Returns the members' names in the order that `squall run` uses.
fn sorted_member_names(members: &[String], me: Option<&str>) -> Result<Vec<String>, Failure> {
    let name = |member: &String| member.split('=').next().unwrap_or_default().to_owned();
    let mut names: Vec<_> = members.iter().map(name).collect();
    names.iter().try_for_each(|name| check_name(name))?;
    names.sort();
    if let Some(twice) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(Failure::usage(format!("{} appears twice in --members", twice[0])));
    }
    match me.filter(|me| !names.iter().any(|name| name == me)) {
        Some(me) => Err(Failure::usage(format!("--me {me} is not listed in --members"))),
        None => Ok(names),
    }
}

fn disk_error(error: DiskError) -> io::Error {
    match error {
        // Its own text is about a single write, and says that nothing was changed.
        DiskError::Full => io::Error::new(ErrorKind::StorageFull, "no space left on the disk"),
        error => io::Error::other(error.to_string()),
    }
}

fn restore_member_files(
    system: &Descriptor,
    source: &mut File,
    directory: &Path,
    (names, me): (&[String], usize),
) -> io::Result<()> {
    source.rewind()?;
    let (mut file, header) = Reader::open(source)?;
    let member = StoppedMember::create(directory, system.name, (names, me), header.taken_ns);
    let member = member.map_err(|error| match error {
        ServeError::Disk(error) => disk_error(error),
        error => io::Error::other(error.to_string()),
    })?;
    let mut target = RestoreTarget { member, group: None, unsynced_bytes: 0 };
    let all: Vec<_> = (0..).map(ActorId).take(names.len()).collect();
    for group in 0..system.group_count() {
        let voters =
            system.layout.map_or_else(|| all.clone(), |layout| layout.initial_members(group, &all));
        let (prefix, members) = (system.file_prefix(group), Members::from_voters(&voters));
        if let Some(restore) = system.restore {
            let mut records = std::iter::from_fn(|| file.next_if_kind(CONTENTS).transpose());
            let (state, index) = restore(&mut records, directory, (me, names.len()))?;
            target.begin_group(&prefix, EntryId { term: Term(1), index: Index(index) }, members)?;
            target.write_state(&EMPTY_SNAPSHOT_HEADER)?;
            state.chunks(UNSYNCED_BYTES_MAX).try_for_each(|bytes| target.write_state(bytes))?;
        } else {
            let last = file.next_group()?;
            if voters.contains(&all[me]) {
                target.begin_group(&prefix, last, members)?;
            }
        }
        while let Some(bytes) = file.next_if_kind(STATE)? {
            target.write_state(&bytes)?;
        }
        while let Some((term, command)) = file.next_entry()? {
            target.append_entry(term, &command)?;
        }
        target.append_entry(Term(1), &restore_marker_entry())?;
        target.group = None;
    }
    file.expect_eof()?;
    target.member.sync().map_err(disk_error)
}

/// A member's directory, and the group that is being written to it. The data of a group that the
/// member does not host is skipped.
struct RestoreTarget {
    member: StoppedMember,
    group: Option<Importer>,
    unsynced_bytes: usize,
}

impl RestoreTarget {
    fn begin_group(&mut self, prefix: &str, last: EntryId, members: Members) -> io::Result<()> {
        let group = Importer::begin(self.member.disk(), prefix, last, members);
        group.map(|group| self.group = Some(group)).map_err(disk_error)
    }

    fn write_state(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some(group) = &mut self.group else { return Ok(()) };
        group.append_state(self.member.disk(), bytes).map_err(disk_error)?;
        self.maybe_sync(bytes)
    }

    /// Appends an entry. One without a command is empty.
    fn append_entry(&mut self, term: Term, command: &[u8]) -> io::Result<()> {
        let Some(group) = &mut self.group else { return Ok(()) };
        let nonempty = Some(command).filter(|command| !command.is_empty());
        group.append_entry(self.member.disk(), term, nonempty).map_err(disk_error)?;
        self.maybe_sync(command)
    }

    fn maybe_sync(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.unsynced_bytes += bytes.len();
        if self.unsynced_bytes < UNSYNCED_BYTES_MAX {
            return Ok(());
        }
        self.unsynced_bytes = 0;
        self.member.sync().map_err(disk_error)
    }
}

//! Writes the data directories of a new cluster from a snapshot backup.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use squall_node::{ActorId, DiskError};
use squall_replica::control::archive::Importer;
use squall_replica::control::{
    EMPTY_SNAPSHOT_HEADER, EntryId, Index, Members, Term, restore_marker_entry,
};
use squall_tcp::StoppedMember;
use squall_terminal::exit::Failure;
use squall_terminal::out::shell_quote;

use super::file::{CONTENTS, ENTRY, GROUP, Reader, STATE, corruption_error, decode_group};
use super::find_system;
use crate::run::addresses::check_name;
use crate::run::default_data_dir;
use crate::system::Descriptor;

/// The amount of data that is held in memory before it is synced.
const UNSYNCED_BYTES_MAX: usize = 16 << 20;

/// Restores a backup for the `members` of a new cluster, or only for `me`. A member may be given as
/// `NAME=HOST:PORT`. Returns the instructions for starting the cluster.
///
/// # Errors
/// Fails if the backup is damaged or a directory is not empty. No partial directory remains.
pub fn restore(
    systems: &[&Descriptor],
    path: &Path,
    data: Option<&Path>,
    (members, me): (&[String], Option<&str>),
) -> Result<String, Failure> {
    let failed = |error: io::Error| match error.kind() {
        ErrorKind::InvalidData => Failure::data(format!("{}: {error}", path.display())),
        _ => Failure::input_output(format!("cannot restore {}: {error}", path.display())),
    };
    let system = find_system(systems, &Reader::open(path).map_err(failed)?.1.system)?;
    let data = data.map_or_else(|| default_data_dir(Path::new("."), system.name), PathBuf::from);
    let names = sorted_member_names(members, me)?;
    let chosen: Vec<_> =
        (0..names.len()).filter(|at| me.is_none_or(|me| me == names[*at])).collect();
    for directory in chosen.iter().map(|at| data.join(&names[*at])) {
        if directory.read_dir().is_ok_and(|mut files| files.next().is_some()) {
            let text = "is not empty; choose a new directory with --data";
            return Err(Failure::cannot_create(format!("{} {text}", directory.display())));
        }
    }
    for &at in &chosen {
        let staged = data.join(format!(".{}.part", names[at]));
        fs::remove_dir_all(&staged).ok();
        let written = restore_member_files(system, path, &staged, (&names, at))
            .and_then(|()| fs::rename(&staged, data.join(&names[at])))
            .and_then(|()| File::open(&data)?.sync_all());
        written.inspect_err(|_| drop(fs::remove_dir_all(&staged))).map_err(failed)?;
    }
    let data = data.display().to_string();
    let run = format!("\n  squall run {} --data {}", system.name, shell_quote(&data));
    let restored: Vec<_> = chosen.iter().map(|at| &names[*at][..]).collect();
    let has_addresses = members.iter().all(|it| it.contains('='));
    let is_default = names.iter().zip(1..).all(|(it, n)| *it == format!("n{n}"));
    let commands = if me.is_none() && is_default && !has_addresses {
        format!("{run} --node-count {}", names.len())
    } else {
        let blank: Vec<_> = names.iter().map(|name| format!("{name}=HOST:PORT")).collect();
        let list = if has_addresses { members } else { &blank }.join(",");
        let start = |me| format!("{run} --me {me} --members {list} --listen HOST:PORT");
        restored.iter().map(start).collect()
    };
    Ok(format!("Restored {} in {data}. To start:\n{commands}", restored.join(", ")))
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
    io::Error::other(error.to_string())
}

fn restore_member_files(
    system: &Descriptor,
    path: &Path,
    directory: &Path,
    (names, me): (&[String], usize),
) -> io::Result<()> {
    let (mut file, header) = Reader::open(path)?;
    let member = StoppedMember::create(directory, system.name, (names, me), header.taken_ns);
    let member = member.map_err(|error| io::Error::other(error.to_string()))?;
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
            let last =
                file.next_if_kind(GROUP)?.ok_or_else(|| corruption_error("a group is missing"))?;
            if voters.contains(&all[me]) {
                target.begin_group(&prefix, decode_group(&last)?, members)?;
            }
        }
        while let Some(bytes) = file.next_if_kind(STATE)? {
            target.write_state(&bytes)?;
        }
        while let Some(entry) = file.next_if_kind(ENTRY)? {
            let (term, command) =
                entry.split_first_chunk().ok_or_else(|| corruption_error("invalid entry"))?;
            target.append_entry(Term(u64::from_le_bytes(*term)), command)?;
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

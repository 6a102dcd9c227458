//! Takes a snapshot backup from the directories of stopped members, which need not be a majority.

use std::path::{Path, PathBuf};
use std::{fs, io};

use squall_node::{ActorId, DiskError};
use squall_replica::control::archive::{self, ArchiveItem};
use squall_replica::control::{EntryId, Index, Term};
use squall_replica::groups::voting_groups;
use squall_tcp::{DataDirectory, ServeError, StoppedMember};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

use super::file::{CONTENTS, ENTRY, STATE, Writer};
use super::save::begin_backup;
use super::{BackupOutput, find_system, is_marked};
use crate::run::member::serve_failure;
use crate::system::{Descriptor, RescueContents, SurvivingMembers};

/// Maximum number of lost files that an error names. A backup that omits them names all.
const LISTED_FILES_MAX: usize = 20;

/// Backs up the directories of stopped members, so it needs no majority. It takes the latest copy
/// of each group. `rescuers` names the systems whose [`Contents`](crate::Contents) can be read that
/// way. The caller must verify and publish the backup.
///
/// # Errors
/// Fails if a member is running, if they belong to different clusters, or if they lack some data.
/// With `skips_lost`, files that cannot be read are omitted instead, and a damaged log is used
/// up to its first damaged record.
pub fn save_survivors_to(
    systems: &[&Descriptor],
    rescuers: &[(&str, RescueContents)],
    directories: &[PathBuf],
    skips_lost: bool,
    output: &BackupOutput,
) -> Result<(&'static str, u64), Failure> {
    let path = output.destination();
    let with_log: Vec<_> = directories.iter().filter(|it| !has_only_shards(it)).cloned().collect();
    if with_log.is_empty() && !directories.is_empty() {
        return Err(Failure::data(
            "shards cannot be read without an index: add the whole directory of a member",
        ));
    }
    let mut members = open_survivors(&with_log, skips_lost)?;
    let cluster = members[0].files.cluster_id().map_err(|it| members[0].to_read_failure(&it))?;
    for directory in directories.iter().filter(|it| !with_log.contains(it)) {
        check_shard_owner(directory, cluster, skips_lost)?;
    }
    let system = find_system(systems, &members[0].files.system)?;
    let rescue = rescuers.iter().find(|(name, _)| *name == system.name).map(|(_, rescue)| rescue);
    if system.restore.is_some() && rescue.is_none() {
        return Err(Failure::data(format!("back up a running {} cluster with --at", system.name)));
    }
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let mut file = begin_backup(output.file(), system, cluster).map_err(unwritable)?;
    let mut lost_count = 0;
    for group in 0..system.group_count() {
        let member = match most_up_to_date_member(&mut members, system, group, skips_lost) {
            Err(_) if skips_lost && lost_count + 1 < system.group_count() => {
                lost_count += 1;
                print_stderr(&format!("warning: the backup omits all keys of group {group}"));
                file.write_group_header(EntryId::default()).map_err(unwritable)?;
                continue;
            }
            member => member?,
        };
        let prefix = system.file_prefix(group);
        let Some(rescue) = rescue else {
            copy_group(member, &prefix, &mut file)?.map_err(unwritable)?;
            continue;
        };
        let survivors =
            SurvivingMembers { disk: member.files.disk(), prefix: &prefix, directories };
        let lost = rescue(survivors, &mut |record| file.write_record(CONTENTS, record));
        report_lost_files(
            &lost.map_err(|error| Failure::input_output(error.to_string()))?,
            skips_lost,
        )?;
    }
    Ok((system.name, file.finish().map_err(unwritable)?))
}

/// Returns whether a directory has a member's shards, but none of the files that identify it.
fn has_only_shards(directory: &Path) -> bool {
    directory.join("shards").is_dir()
        && !is_marked(directory)
        && !DataDirectory(directory).has_identity()
}

/// Another cluster's shards can have the same names, and would pass their checksums.
fn check_shard_owner(directory: &Path, cluster: u64, trusts_unknown: bool) -> Result<(), Failure> {
    let owner = fs::read_to_string(directory.join("shards/INDEX")).unwrap_or_default();
    let directory = directory.display();
    match owner.split(' ').next().and_then(|it| it.parse::<u64>().ok()) {
        Some(owner) if owner == cluster => {}
        Some(_) => {
            return Err(Failure::data(format!("{directory} has the shards of another cluster")));
        }
        None if !trusts_unknown => {
            return Err(Failure::data(format!(
                "{directory} lacks shards/INDEX, which names its cluster; if you are sure that \
                 it is this one, pass --skip-lost"
            )));
        }
        None => print_stderr(&format!(
            "warning: {directory} does not record which cluster its shards belong to"
        )),
    }
    Ok(())
}

struct Survivor<'s> {
    directory: &'s Path,
    files: StoppedMember,
    reported_damage: Option<DiskError>,
}

impl Survivor<'_> {
    fn to_read_failure(&self, error: &DiskError) -> Failure {
        Failure::data(format!("{}: {error}", self.directory.display()))
    }

    /// Returns the term and the index of the member's last entry in a group, unless it has none.
    fn last_entry(
        &mut self,
        system: &Descriptor,
        group: u16,
    ) -> Result<Option<(Term, Index)>, DiskError> {
        let me = ActorId(u32::try_from(self.files.me).unwrap_or(u32::MAX));
        let mut last = (Term(0), Index::ZERO);
        archive::read(self.files.disk(), &system.file_prefix(group), &mut |piece| match piece {
            ArchiveItem::Start(entry) => last = (entry.term, entry.index),
            ArchiveItem::State(_) => {}
            ArchiveItem::Entry(term, _) => last = (term, last.1.next()),
        })?;
        let is_current = last.1 > Index::ZERO
            && (system.layout.is_none()
                || self.files.cluster_id()? == 0
                || voting_groups(self.files.disk(), me)?.contains(&group));
        Ok(is_current.then_some(last))
    }
}

/// Warns about damage if the backup may go on without the damaged data, and fails otherwise.
fn accept_damage(directory: &Path, error: &DiskError, is_accepted: bool) -> Result<(), Failure> {
    let damage = format!("{}: {error}", directory.display());
    if is_accepted {
        print_stderr(&format!("warning: {damage}; the backup may lack the latest writes"));
        return Ok(());
    }
    Err(Failure::data(format!(
        "{damage}\nTo back up what is intact, which may lack the latest writes, pass --skip-lost"
    )))
}

fn open_survivors(directories: &[PathBuf], skips_lost: bool) -> Result<Vec<Survivor<'_>>, Failure> {
    let (mut members, mut first) = (Vec::new(), None);
    for directory in directories {
        let opened = StoppedMember::open_read_only(directory)
            .and_then(|mut files| Ok((files.cluster_id()?, files)));
        let (cluster, files) = match opened {
            Err(ServeError::Disk(error @ DiskError::Corrupt(_))) if directories.len() > 1 => {
                accept_damage(directory, &error, skips_lost)?;
                continue;
            }
            opened => opened.map_err(serve_failure)?,
        };
        files.journal_damage().map_or(Ok(()), |it| accept_damage(directory, it, skips_lost))?;
        let member = Survivor { directory, files, reported_damage: None };
        let identity = (member.files.system.clone(), cluster);
        if *first.get_or_insert_with(|| identity.clone()) != identity {
            let [a, b] = [&directories[0], directory].map(|it| it.display());
            return Err(Failure::data(format!("{a} and {b} do not belong to the same cluster")));
        }
        members.push(member);
    }
    first.map(|_| members).ok_or_else(|| match directories {
        [] => Failure::usage("pass a member's directory with --data"),
        _ => Failure::data("none of these directories is intact enough to be read"),
    })
}

/// Returns the member with the most up-to-date log of a group, as an election would choose it.
fn most_up_to_date_member<'m, 's>(
    members: &'m mut [Survivor<'s>],
    system: &Descriptor,
    group: u16,
    skips_damaged: bool,
) -> Result<&'m mut Survivor<'s>, Failure> {
    let (mut best, mut failure) = (None, None);
    for (at, member) in members.iter_mut().enumerate() {
        let mut last = member.last_entry(system, group);
        if let Err(error @ DiskError::Corrupt(_)) = &last {
            if member.reported_damage.as_ref() != Some(error) {
                accept_damage(member.directory, error, skips_damaged)?;
                member.reported_damage = Some(error.clone());
            }
            member.files.salvage_logs(true);
            last = member.last_entry(system, group);
            member.files.salvage_logs(false);
        }
        match last {
            Ok(last) => best = best.max(last.map(|last| (last, at))),
            // An unfinished recovery has acknowledged nothing, so another member will do.
            Err(error @ (DiskError::Failed(_) | DiskError::Corrupt(_))) => {
                failure = Some(member.to_read_failure(&error));
            }
            Err(error) => return Err(member.to_read_failure(&error)),
        }
    }
    let Some((_, at)) = best else {
        let names: Vec<_> = members.iter().map(|it| it.directory.display().to_string()).collect();
        return Err(failure.unwrap_or_else(|| {
            Failure::data(format!(
                "{}: this is only a part of the cluster's data, or none of it. Pass the directory \
                 of each surviving member with its own --data, or back up the running cluster with \
                 --at{}",
                names.join(", "),
                match system.layout {
                    Some(_) =>
                        format!(". To omit group {group} and any other lost one, pass --skip-lost"),
                    None => String::new(),
                }
            ))
        }));
    };
    if members[at].files.has_left && group == 0 {
        print_stderr(
            "warning: this member was removed from its cluster, so it lacks all later writes",
        );
    }
    Ok(&mut members[at])
}

/// Writes a group's snapshot and log. The inner error is that of `file`.
fn copy_group(
    member: &mut Survivor<'_>,
    prefix: &str,
    file: &mut Writer<'_>,
) -> Result<io::Result<()>, Failure> {
    let mut written = Ok(());
    let mut sink = |piece: ArchiveItem<'_>| {
        if written.is_ok() {
            written = match piece {
                ArchiveItem::Start(last) => file.write_group_header(last),
                ArchiveItem::State(bytes) => file.write_record(STATE, bytes),
                ArchiveItem::Entry(term, command) => {
                    let command = command.unwrap_or_default();
                    file.write_record(ENTRY, &[&term.0.to_le_bytes(), command].concat())
                }
            };
        }
    };
    let read = archive::read(member.files.disk(), prefix, &mut sink);
    read.map(|()| written).map_err(|error| member.to_read_failure(&error))
}

fn report_lost_files(lost: &[String], are_skipped: bool) -> Result<(), Failure> {
    if are_skipped || lost.is_empty() {
        lost.iter().for_each(|name| print_stderr(&format!("warning: the backup omits {name:?}")));
        return Ok(());
    }
    let names: String =
        lost.iter().take(LISTED_FILES_MAX).map(|name| format!("\n  {name:?}")).collect();
    Err(Failure::data(format!(
        "these directories hold only a part of {} of the files, including:{names}\nAdd \
         --data for every other survivor, or pass --skip-lost to back up the rest",
        lost.len()
    )))
}

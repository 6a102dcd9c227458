//! Remembers where each member keeps its data, so that it does not start empty by mistake.
//!
//! A missing directory alone looks like a first start, and a whole cluster can be affected at once.
//! The record is therefore kept elsewhere: in `squall/members` of the user's state directory, in a
//! file that is named after the member's system, name and address, and holds the directory's path.
//!
//! A member that has always been alone also has a marker beside its record, which identifies the
//! `--data` directory. If only its own directory is gone from there, someone has deleted the whole
//! cluster, and the member may start over.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Write};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use squall_tcp::{DataDirectory, Handle, MemberList, Options};
use squall_terminal::exit::Failure;
use squall_terminal::out::quote_path;
use tempfile::NamedTempFile;

/// Beyond this number of records, the oldest of those whose data is gone are removed.
const RECORDS_MAX: usize = 1_000;

/// The record of one member.
#[derive(Debug)]
pub(super) struct LastStart {
    name: String,
    path: PathBuf,
    /// The absolute path of the directory that the member is about to use.
    data: PathBuf,
    /// Whether no other member is known.
    is_alone: bool,
}

impl LastStart {
    /// Returns the record of the member at `address`, or `None` if there is no place for one.
    pub(super) fn locate(
        system: &str,
        options: &Options,
        address: &str,
        data: &Path,
    ) -> Option<Self> {
        assert!(data.is_absolute(), "a later start may have another working directory");
        let variable = |name| env::var_os(name).map(PathBuf::from).filter(|dir| dir.is_absolute());
        let state =
            variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
        if is_under_test(data) {
            return None;
        }

        let address = match address.strip_prefix("localhost:") {
            Some(port) => &format!("127.0.0.1:{port}"),
            None => address,
        };
        let name = &options.members[options.me].name;
        let file = format!("{system}-{name}@{}{}", address.replace('/', "_"), network_suffix());
        let path = state.join("squall/members").join(file);
        let is_alone = options.members.len() == 1 && matches!(MemberList::load(data), Ok(None));
        Some(Self { name: name.clone(), path, data: data.to_owned(), is_alone })
    }

    /// Fails if the member, whose directory is empty, has run there or still has data elsewhere.
    pub(super) fn check_is_first(&self) -> Result<(), Failure> {
        let Some(earlier) = read_record(&self.path) else { return Ok(()) };
        let (name, data) = (&self.name, quote_path(&self.data));

        let problem = if resolve_links(&earlier) == resolve_links(&self.data) {
            if self.was_sole_member_deleted() {
                return Ok(());
            }
            format!(
                "{name} has lost its data: it has run in {data} before, but that directory is now \
                 missing or empty. If its volume is not mounted, mount it. If the data is gone, \
                 pass --recover {name} to copy it from the other members, or restore a backup."
            )
        } else if DataDirectory(&earlier).has_data() {
            format!(
                "{name} has no data in {data}: it last ran in {}. To continue with that data, \
                 pass --data {}.",
                quote_path(&earlier),
                quote_path(earlier.parent().unwrap_or(&earlier))
            )
        } else {
            // The earlier data was deleted, and this is another directory.
            return Ok(());
        };
        Err(Failure::configuration(format!(
            "{problem} To start a new, empty cluster instead, pass --new-cluster once"
        )))
    }

    fn was_sole_member_deleted(&self) -> bool {
        let marked = fs::read_to_string(self.sole_member_marker()).ok();
        // A mount point or a link remains when its volume is missing.
        let is_deleted = self.data.symlink_metadata().is_err();
        self.is_alone && is_deleted && marked.is_some() && marked == self.identify_parent()
    }

    fn sole_member_marker(&self) -> PathBuf {
        self.path.with_added_extension("alone")
    }

    /// Returns what distinguishes the `--data` directory from another one at the same path.
    fn identify_parent(&self) -> Option<String> {
        let parent = self.data.parent()?.metadata().ok()?;
        let created = parent.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(format!("{} {} {}", parent.dev(), parent.ino(), created.as_nanos()))
    }

    /// Creates or removes the marker of a sole member. Without it, more starts are refused.
    pub(super) fn mark_if_alone(&self, handle: &Handle) {
        let marker = self.sole_member_marker();
        if let Some(parent) = self.identify_parent().filter(|_| self.is_alone) {
            fs::write(&marker, parent).ok();
            handle.remove_before_growth(marker);
        } else {
            fs::remove_file(marker).ok();
        }
    }

    /// Durably records the member's directory. An error names the record.
    pub(super) fn record(&self) -> io::Result<()> {
        if read_record(&self.path).as_ref() == Some(&self.data) {
            return Ok(());
        }
        let records = self.path.parent().expect("the path has several components");
        let write = || {
            fs::create_dir_all(records)?;
            let mut file = NamedTempFile::new_in(records)?;
            file.write_all(self.data.as_os_str().as_bytes())?;
            file.as_file().sync_all()?;
            file.persist(&self.path)?;
            fs::File::open(records)?.sync_all()
        };
        write().map_err(|error: io::Error| {
            io::Error::new(error.kind(), format!("{}: {error}", self.path.display()))
        })?;
        remove_surplus_records(records);
        Ok(())
    }
}

/// Returns whether `squall test --cluster` has provided a directory, in virtual or in real time.
/// Each of its runs begins on new machines, whatever an earlier one has left behind.
fn is_under_test(data: &Path) -> bool {
    let is_scratch = |name: &OsStr| {
        let random = name.as_bytes().strip_prefix(b"squall-").unwrap_or_default();
        random.len() == 12 && random.iter().all(u8::is_ascii_hexdigit)
    };
    data.starts_with("/squall-data") || data.iter().any(is_scratch)
}

fn read_record(path: &Path) -> Option<PathBuf> {
    Some(OsString::from_vec(fs::read(path).ok()?).into())
}

/// Resolves the links in the part of a path that exists.
fn resolve_links(path: &Path) -> PathBuf {
    let resolve = |ancestor: &Path| {
        Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?))
    };
    path.ancestors().find_map(resolve).unwrap_or_else(|| path.to_owned())
}

/// Distinguishes the network namespaces of Linux, in which equal addresses are unrelated. The
/// machine's own has no suffix, since its number may change with the kernel.
fn network_suffix() -> String {
    let is_initial = Path::new("/proc/sys/net/core/netdev_max_backlog").exists();
    match fs::metadata("/proc/self/ns/net") {
        Ok(namespace) if !is_initial => format!("-net{}", namespace.ino()),
        _ => String::new(),
    }
}

fn remove_surplus_records(records: &Path) {
    let mut entries: Vec<_> = fs::read_dir(records).into_iter().flatten().flatten().collect();
    entries.retain(|entry| entry.file_name().as_bytes().contains(&b'@'));
    let Some(surplus) = entries.len().checked_sub(RECORDS_MAX) else { return };

    entries.sort_by_cached_key(|entry| entry.metadata().and_then(|file| file.modified()).ok());
    let is_obsolete = |path: &PathBuf| read_record(path).is_some_and(|data| !data.exists());
    for path in entries.iter().map(fs::DirEntry::path).filter(is_obsolete).take(surplus) {
        fs::remove_file(path).ok();
    }
}

//! Applies an image's layers to a directory.
//!
//! Every path is resolved here, as if that directory were `/`, so the real kernel never follows a
//! link of the image. Owners, devices, set-user-ID bits and extended attributes are dropped.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

use ring::digest::{Context, Digest, SHA256};
use tar::EntryType;

use super::invalid;

/// An image is refused if all its layers together exceed one of these limits.
pub(super) const BYTES_MAX: u64 = 16 << 30;
const ENTRIES_MAX: u64 = 2_000_000;
/// The limit on the headers of one entry, which are read into memory, and on a layer's padding.
const HEADER_BYTES_MAX: u64 = 4 << 20;
/// Linux's limit on the symbolic links in a path.
const LINKS_MAX: u32 = 40;

/// An entry with this prefix removes the file with the rest of its name from the earlier layers.
const WHITEOUT_PREFIX: &[u8] = b".wh.";
/// The rest of the name that empties a directory of the earlier layers.
const OPAQUE_NAME: &[u8] = b".wh..opq";

pub(super) struct Unpacker {
    root: PathBuf,
    bytes: u64,
    entries: u64,
    /// The real paths of the current layer, which its own whiteouts do not affect.
    written: BTreeSet<PathBuf>,
}

/// Hashes a layer while it is read.
struct LayerReader<'r> {
    inner: Box<dyn Read + 'r>,
    hash: Context,
    /// The number of bytes that may be read before the next entry.
    allowance: &'r Cell<u64>,
}

impl Read for LayerReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let left = self.allowance.get().checked_sub(count as u64);
        self.allowance.set(left.ok_or_else(|| invalid("a layer has an oversized header"))?);
        self.hash.update(&buffer[..count]);
        Ok(count)
    }
}

pub(super) fn hexadecimal(digest: Digest) -> String {
    Vec::from_iter(digest.as_ref().iter().map(|byte| format!("{byte:02x}"))).concat()
}

/// Follows all symbolic links and `..` in a path of an image. Returns it relative to `root`.
///
/// # Errors
/// Fails if the path is too long, or has too many links.
pub fn resolve_in_root(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    let mut rest = path.to_owned();
    'links: for _ in 0..=LINKS_MAX {
        let mut components = rest.components();
        while let Some(component) = components.next() {
            match component {
                Component::RootDir => resolved.clear(),
                Component::ParentDir => drop(resolved.pop()),
                Component::Normal(name) => match fs::read_link(root.join(&resolved).join(name)) {
                    Ok(target) => {
                        rest = target.join(components.as_path());
                        continue 'links;
                    }
                    Err(error) if error.kind() == io::ErrorKind::InvalidFilename => {
                        return Err(error);
                    }
                    Err(_) => resolved.push(name),
                },
                Component::CurDir | Component::Prefix(_) => {}
            }
        }
        return Ok(resolved);
    }
    Err(invalid(format!("{} has too many symbolic links", path.display())))
}

fn is_real_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir())
}

fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

impl Unpacker {
    pub(super) fn new(root: PathBuf) -> io::Result<Self> {
        fs::create_dir(&root)?;
        Ok(Self { root, bytes: 0, entries: 0, written: BTreeSet::new() })
    }

    /// Applies an uncompressed layer, and checks its digest.
    pub(super) fn apply_layer(
        &mut self,
        inner: Box<dyn Read + '_>,
        digest: &str,
    ) -> io::Result<()> {
        self.written.clear();
        let allowance = Cell::new(HEADER_BYTES_MAX);
        let reader = LayerReader { inner, hash: Context::new(&SHA256), allowance: &allowance };

        let mut layer = tar::Archive::new(reader);
        for entry in layer.entries()? {
            let mut entry = entry?;
            self.count_entry(entry.size().saturating_add(HEADER_BYTES_MAX - allowance.get()))?;

            allowance.set(entry.size());
            let path = entry.path()?.into_owned();
            let applied = self.apply_entry(&path, &mut entry);
            applied.map_err(|error| invalid(format!("{}: {error}", path.display())))?;
            io::copy(&mut entry, &mut io::sink())?;
            allowance.set(HEADER_BYTES_MAX);
        }

        let mut reader = layer.into_inner();
        io::copy(&mut reader, &mut io::sink())?;
        match hexadecimal(reader.hash.finish()) == digest {
            true => Ok(()),
            false => Err(invalid("a layer does not match its digest")),
        }
    }

    /// Gives all directories the same time, so that every copy of the image is alike.
    pub(super) fn finish(self) -> io::Result<()> {
        let mut pending = vec![self.root];
        while let Some(directory) = pending.pop() {
            File::open(&directory)?.set_modified(SystemTime::UNIX_EPOCH)?;
            for entry in fs::read_dir(directory)? {
                let entry = entry?;
                if entry.file_type()?.is_dir() {
                    pending.push(entry.path());
                }
            }
        }
        Ok(())
    }

    fn count_entry(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes = self.bytes.saturating_add(bytes);
        self.entries += 1;
        if self.bytes > BYTES_MAX || self.entries > ENTRIES_MAX {
            let gib = BYTES_MAX >> 30;
            return Err(invalid(format!(
                "an image is limited to {gib} GiB and {ENTRIES_MAX} files"
            )));
        }
        match squall_terminal::stop::is_requested() {
            true => Err(invalid("interrupted")),
            false => Ok(()),
        }
    }

    /// Returns the real path of an entry. Only its last name can be a link.
    fn locate(&self, path: &Path) -> io::Result<Option<PathBuf>> {
        let Some((parent, name)) = path.parent().zip(path.file_name()) else { return Ok(None) };
        Ok(Some(self.root.join(resolve_in_root(&self.root, parent)?).join(name)))
    }

    fn apply_entry(
        &mut self,
        path: &Path,
        entry: &mut tar::Entry<'_, LayerReader<'_>>,
    ) -> io::Result<()> {
        let Some(real) = self.locate(path)? else { return Ok(()) };
        let parent = real.parent().expect("the root is above it");
        let name = real.file_name().unwrap_or_default().as_bytes();
        if let Some(name) = name.strip_prefix(WHITEOUT_PREFIX) {
            return self.apply_whiteout(parent, name);
        }

        // A layer need not list the directories above an entry.
        for ancestor in real.ancestors().take_while(|it| it.starts_with(&self.root)) {
            if !self.written.insert(ancestor.to_owned()) {
                break;
            }
            self.entries += u64::from(ancestor != real);
        }
        fs::create_dir_all(parent)?;
        let kind = entry.header().entry_type();
        if kind != EntryType::Directory || !is_real_directory(&real) {
            remove(&real)?;
        }

        // The user of squall stands for all users of the image, including root.
        let mode = entry.header().mode()? & 0o1777;
        let link = entry.link_name()?.unwrap_or_default().into_owned();
        match kind {
            EntryType::Directory => {
                fs::create_dir_all(&real)?;
                fs::set_permissions(&real, Permissions::from_mode(mode | 0o700))
            }
            EntryType::Symlink => symlink(link, &real),
            EntryType::Link => {
                let original = self.locate(&link)?.ok_or(io::ErrorKind::NotFound)?;
                match fs::read_link(&original) {
                    Ok(target) => symlink(target, &real),
                    Err(_) => fs::hard_link(original, &real),
                }
            }
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                let mut file = File::create_new(&real)?;
                io::copy(entry, &mut file)?;
                let seconds = entry.header().mtime()?.min(u32::MAX.into());
                file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds))?;
                file.set_permissions(Permissions::from_mode(mode | 0o600))
            }
            _ => Ok(()),
        }
    }

    fn apply_whiteout(&mut self, directory: &Path, name: &[u8]) -> io::Result<()> {
        let mut pending = vec![match name {
            b"" | b"." | b".." => return Err(invalid("the whiteout names no file")),
            OPAQUE_NAME => directory.to_owned(),
            _ => directory.join(OsStr::from_bytes(name)),
        }];
        while let Some(path) = pending.pop() {
            self.count_entry(0)?;
            if path != directory && !self.written.contains(&path) {
                remove(&path)?;
            } else if is_real_directory(&path) {
                pending.extend(fs::read_dir(path)?.flatten().map(|entry| entry.path()));
            }
        }
        Ok(())
    }
}

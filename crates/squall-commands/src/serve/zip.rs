//! Streams a directory as a zip archive, without storing the archive.

use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::thread;

use jiff::ZonedDateTime;
use squall_world::with_spawn_lock;
use zip::write::SimpleFileOptions;
use zip::{DateTime, ZipWriter};

use super::files::OpenFile;
use super::location::Directory;
use squall_terminal::out::print_stderr;

/// Starts writing the archive to a pipe, and returns the pipe's read end.
pub(super) fn stream_archive(dir: Directory) -> io::Result<OpenFile> {
    let (reader, writer) = with_spawn_lock(io::pipe)?;
    thread::spawn(move || {
        let name = dir.components.last().map_or("store", String::as_str);
        let mut archive = ZipWriter::new_stream(writer);
        let packed = add_directory(&dir.path, name, &mut archive);
        match packed.and_then(|()| archive.finish().map(drop).map_err(io::Error::from)) {
            // A client that disconnects early is not worth reporting.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                print_stderr(&format!("squall: {name}.zip is incomplete: {error}"));
            }
            _ => {}
        }
    });
    let file = File::from(OwnedFd::from(reader));
    Ok(OpenFile { file, content_type: "application/zip", size: None })
}

/// Files of at least this size need ZIP64 fields, which not every program supports.
const ZIP64_BYTES_MIN: u64 = 1 << 32;

/// Adds a directory recursively under `name`. Skips symbolic links, since their targets are either
/// already included or outside.
fn add_directory<W: Write + Seek>(
    dir: &Path,
    name: &str,
    archive: &mut ZipWriter<W>,
) -> io::Result<()> {
    let mut entries = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    archive.add_directory(name, SimpleFileOptions::default())?;
    for entry in entries {
        let name = format!("{name}/{}", entry.file_name().to_string_lossy());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            add_directory(&entry.path(), &name, archive)?;
        } else if kind.is_file() {
            let mut file = File::open(entry.path())?;
            archive.start_file(name, file_options(&file.metadata()?))?;
            io::copy(&mut file, archive)?;
        }
    }
    Ok(())
}

/// Returns a file's archive options, with its modification time if the zip format can represent it
/// (1980 or later).
fn file_options(file: &fs::Metadata) -> SimpleFileOptions {
    let written = file.modified().ok().and_then(|time| ZonedDateTime::try_from(time).ok());
    let written = written.and_then(|time| {
        let part = |number: i8| u8::try_from(number).ok();
        let (month, day, hour) = (part(time.month())?, part(time.day())?, part(time.hour())?);
        let (minute, second) = (part(time.minute())?, part(time.second())?);
        let year = u16::try_from(time.year()).ok()?;
        DateTime::from_date_and_time(year, month, day, hour, minute, second).ok()
    });
    let options = SimpleFileOptions::default().large_file(file.len() >= ZIP64_BYTES_MIN);
    written.map_or(options, |time| options.last_modified_time(time))
}

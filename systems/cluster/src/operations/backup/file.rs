//! The file format of a snapshot backup; see `contributing/formats.md`.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};
use squall_replica::control::{EntryId, Index, Term};

pub(super) const MAGIC: &[u8] = b"squall backup ";
const VERSION: &[u8] = b"1\n";
/// Maximum size of a record. A larger one indicates damage.
const RECORD_BYTES_MAX: u32 = 64 << 20;

/// The size of a record's type, length and checksum.
const RECORD_HEAD_BYTES: usize = 9;

/// The types of record.
const HEADER: u8 = b'H';
const GROUP: u8 = b'G';
pub(super) const STATE: u8 = b'S';
pub(super) const ENTRY: u8 = b'E';
pub(super) const CONTENTS: u8 = b'C';
const END: u8 = b'Z';

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) system: String,
    /// When the backup began, in nanoseconds since the Unix epoch. This also identifies it.
    pub(super) taken_ns: u64,
    /// The ID of the cluster, or 0 if it is unknown, as in the backups of earlier versions.
    #[serde(default)]
    pub(super) cluster: u64,
}

/// Returns whether a file starts like a snapshot backup. This consumes the start of a pipe; see
/// [`BackupInput`](super::BackupInput).
#[must_use]
pub fn is_snapshot(path: &Path) -> bool {
    let mut start = [0; MAGIC.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == MAGIC
}

pub(super) struct Writer<'f>(BufWriter<&'f File>);

impl<'f> Writer<'f> {
    /// Starts a backup in an empty file.
    pub(super) fn begin(file: &'f File, header: &Header) -> io::Result<Self> {
        let mut writer = Self(BufWriter::new(file));
        writer.0.write_all(&[MAGIC, VERSION].concat())?;
        writer.write_record(HEADER, &serde_json::to_vec(header)?).map(|()| writer)
    }

    pub(super) fn write_record(&mut self, kind: u8, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&[kind]), payload);
        self.0
            .write_all(&[&[kind][..], &length.to_le_bytes(), &checksum.to_le_bytes()].concat())?;
        self.0.write_all(payload)
    }

    /// Writes the record that starts a group. It always has the same size.
    pub(super) fn write_group_header(&mut self, last: EntryId) -> io::Result<()> {
        self.write_record(GROUP, &[last.term.0, last.index.0].map(u64::to_le_bytes).concat())
    }

    pub(super) fn position(&mut self) -> io::Result<u64> {
        self.0.stream_position()
    }

    /// Replaces the group record at `position`.
    pub(super) fn update_group_header(&mut self, position: u64, last: EntryId) -> io::Result<()> {
        self.0.seek(SeekFrom::Start(position))?;
        self.write_group_header(last)?;
        self.0.seek(SeekFrom::End(0)).map(drop)
    }

    /// Discards everything from `position` on.
    pub(super) fn truncate(&mut self, position: u64) -> io::Result<()> {
        self.0.seek(SeekFrom::Start(position))?;
        self.0.get_ref().set_len(position)
    }

    /// Ends the file, makes it durable and returns its size.
    pub(super) fn finish(mut self) -> io::Result<u64> {
        self.write_record(END, &[])?;
        let size = self.position()?;
        self.0.get_ref().sync_all().map(|()| size)
    }
}

fn corruption_error(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("the backup is damaged: {why}"))
}

/// Reads the first line and the header, and nothing after them.
pub(super) fn read_header(file: &mut dyn Read) -> io::Result<Header> {
    let line = read_bytes(file, MAGIC.len() + VERSION.len())?;
    match line.strip_prefix(MAGIC) {
        Some(VERSION) => {}
        Some([b'2'..=b'9', b'\n'] | [b'1'..=b'9', b'0'..=b'9']) => {
            let text = "this version cannot read the backup, which has a newer format";
            return Err(io::Error::new(ErrorKind::InvalidData, text));
        }
        _ => return Err(corruption_error("invalid first line")),
    }

    let (kind, payload) = read_record(file)?;
    let header = serde_json::from_slice(&payload).ok().filter(|_| kind == HEADER);
    header.ok_or_else(|| corruption_error("invalid header"))
}

/// Reads a record's type and payload, and verifies its checksum.
fn read_record(file: &mut dyn Read) -> io::Result<(u8, Vec<u8>)> {
    let head = read_bytes(file, RECORD_HEAD_BYTES)?;
    let number = |at: usize| head[at..].first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    if number(1) > RECORD_BYTES_MAX {
        return Err(corruption_error("invalid record length"));
    }

    let payload = read_bytes(file, number(1) as usize)?;
    if crc32c::crc32c_append(crc32c::crc32c(&head[..1]), &payload) != number(5) {
        return Err(corruption_error("checksum mismatch"));
    }
    Ok((head[0], payload))
}

fn read_bytes(file: &mut dyn Read, count: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(count);
    file.take(count as u64).read_to_end(&mut bytes)?;
    if bytes.len() < count { Err(corruption_error("it is truncated")) } else { Ok(bytes) }
}

/// Reads records, one ahead of its caller.
pub(super) struct Reader<'f> {
    file: BufReader<&'f mut dyn Read>,
    next: (u8, Vec<u8>),
}

impl<'f> Reader<'f> {
    pub(super) fn open(source: &'f mut dyn Read) -> io::Result<(Self, Header)> {
        let mut file = BufReader::new(source);
        let header = read_header(&mut file)?;
        let next = read_record(&mut file)?;
        Ok((Self { file, next }, header))
    }

    /// Reads the start of a group, and returns the last entry that its state covers.
    pub(super) fn next_group(&mut self) -> io::Result<EntryId> {
        let payload = self.next_if_kind(GROUP)?;
        let payload = payload.ok_or_else(|| corruption_error("a group is missing"))?;
        let (&[term, index], []) = payload.as_chunks() else {
            return Err(corruption_error("invalid group"));
        };
        Ok(EntryId {
            term: Term(u64::from_le_bytes(term)),
            index: Index(u64::from_le_bytes(index)),
        })
    }

    /// Returns the term and the command of the group's next log entry, if it has another.
    pub(super) fn next_entry(&mut self) -> io::Result<Option<(Term, Vec<u8>)>> {
        let Some(payload) = self.next_if_kind(ENTRY)? else { return Ok(None) };
        let (term, command) =
            payload.split_first_chunk().ok_or_else(|| corruption_error("invalid entry"))?;
        Ok(Some((Term(u64::from_le_bytes(*term)), command.to_vec())))
    }

    /// Returns the next record if it has this type.
    pub(super) fn next_if_kind(&mut self, kind: u8) -> io::Result<Option<Vec<u8>>> {
        if self.next.0 != kind {
            return Ok(None);
        }
        let following = read_record(&mut self.file)?;
        Ok(Some(std::mem::replace(&mut self.next, following).1))
    }

    /// Checks that all records have been read.
    pub(super) fn expect_eof(mut self) -> io::Result<()> {
        let is_over = self.next.0 == END && self.file.read(&mut [0])? == 0;
        if is_over { Ok(()) } else { Err(corruption_error("unexpected data at its end")) }
    }
}

//! The file format of a snapshot backup; see `docs/formats.md`.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};
use squall_replica::control::{EntryId, Index, Term};

const MAGIC: &[u8] = b"squall backup ";
const VERSION: &[u8] = b"1\n";
/// Maximum size of a record. A larger one indicates damage.
const RECORD_BYTES_MAX: u32 = 64 << 20;

/// The types of record.
pub(super) const HEADER: u8 = b'H';
pub(super) const GROUP: u8 = b'G';
pub(super) const STATE: u8 = b'S';
pub(super) const ENTRY: u8 = b'E';
pub(super) const CONTENTS: u8 = b'C';
pub(super) const END: u8 = b'Z';

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) system: String,
    /// When the backup began, in nanoseconds since the Unix epoch. This also identifies it.
    pub(super) taken_ns: u64,
}

/// Returns whether a file starts like a snapshot backup.
#[must_use]
pub fn is_snapshot(path: &Path) -> bool {
    let mut start = [0; MAGIC.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == MAGIC
}

pub(super) struct Writer(BufWriter<File>);

impl Writer {
    pub(super) fn create(path: &Path, header: &Header) -> io::Result<Self> {
        let mut writer = Self(BufWriter::new(File::create(path)?));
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

pub(super) fn corruption_error(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("the backup is damaged: {why}"))
}

pub(super) fn decode_group(payload: &[u8]) -> io::Result<EntryId> {
    let (&[term, index], []) = payload.as_chunks() else {
        return Err(corruption_error("invalid group"));
    };
    Ok(EntryId { term: Term(u64::from_le_bytes(term)), index: Index(u64::from_le_bytes(index)) })
}

/// Reads records, and verifies their checksums.
pub(super) struct Reader {
    file: BufReader<File>,
    next: (u8, Vec<u8>),
}

impl Reader {
    pub(super) fn open(path: &Path) -> io::Result<(Self, Header)> {
        let mut reader = Self { file: BufReader::new(File::open(path)?), next: (0, Vec::new()) };
        if !reader.read_bytes(MAGIC.len() + VERSION.len())?.ends_with(VERSION) {
            return Err(io::Error::new(
                ErrorKind::InvalidData,
                "a newer version wrote this backup",
            ));
        }
        reader.next_payload()?;
        let header =
            reader.next_if_kind(HEADER)?.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Ok((reader, header.ok_or_else(|| corruption_error("invalid header"))?))
    }

    fn read_bytes(&mut self, count: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(count);
        self.file.by_ref().take(count as u64).read_to_end(&mut bytes)?;
        if bytes.len() < count { Err(corruption_error("it is truncated")) } else { Ok(bytes) }
    }

    /// Reads the record after the next one, and returns the payload of the next.
    fn next_payload(&mut self) -> io::Result<Vec<u8>> {
        let head = self.read_bytes(9)?;
        let number = |at: usize| head[at..].first_chunk().map_or(0, |it| u32::from_le_bytes(*it));
        if number(1) > RECORD_BYTES_MAX {
            return Err(corruption_error("invalid record length"));
        }
        let payload = self.read_bytes(number(1) as usize)?;
        if crc32c::crc32c_append(crc32c::crc32c(&head[..1]), &payload) != number(5) {
            return Err(corruption_error("checksum mismatch"));
        }
        Ok(std::mem::replace(&mut self.next, (head[0], payload)).1)
    }

    /// Returns the next record if it has this type.
    pub(super) fn next_if_kind(&mut self, kind: u8) -> io::Result<Option<Vec<u8>>> {
        (self.next.0 == kind).then(|| self.next_payload()).transpose()
    }

    /// Checks that all records have been read.
    pub(super) fn expect_eof(mut self) -> io::Result<()> {
        let is_over = self.next.0 == END && self.file.read(&mut [0])? == 0;
        if is_over { Ok(()) } else { Err(corruption_error("unexpected data at its end")) }
    }
}

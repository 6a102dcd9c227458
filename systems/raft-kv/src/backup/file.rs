//! The backup file: the commands of each key in RESP, then an `ECHO` with the number of keys and a
//! checksum. Files from older versions have no checksum. Another `ECHO` before it may name the
//! source's cluster.
//!
//! A key is one `SET`, or a `DEL` followed by the commands that fill a collection and set its
//! expiry. Running the commands of a key again therefore gives the same result.
//!
//! The file starts in database 0. If it has other databases, each database starts with a `SELECT`,
//! in descending order. A store that lacks one of them therefore refuses the very first command.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};

use data_encoding::HEXLOWER;
use sha1::{Digest, Sha1};
use squall_wire::resp::{ParseState, read_request};

use super::databases::DATABASE_MAX;
use super::stream::Validator;
use crate::client::write_request;

/// Prefix of the argument of the final `ECHO` command.
pub(super) const END_PREFIX: &str = "squall: the end of a backup, keys:";
/// Prefix of the argument of the `ECHO` before it, which names the cluster of a squall store.
pub(super) const CLUSTER_PREFIX: &str = "squall: a backup of the cluster ";
/// Separates the number of keys from the checksum, which is the SHA-1 of all earlier commands.
const CHECKSUM_LABEL: &str = ", sha1: ";
/// Maximum number of elements in one command. `COMMAND_BYTES` limits its size, unless a single
/// element is larger.
const ELEMENTS_MAX: usize = 512;
const COMMAND_BYTES: usize = 1 << 20;
const READ_BYTES: u64 = 1 << 20;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A command with its arguments.
pub(super) type RawCommand = Vec<Vec<u8>>;

/// A set of keys with their databases. Keys are stored as digests, so that memory use does not
/// depend on their length.
#[derive(Debug, Default)]
pub(super) struct KeySet(BTreeSet<(u8, [u8; 20])>);

impl KeySet {
    pub(super) fn contains(&self, database: u8, key: &[u8]) -> bool {
        self.0.contains(&(database, Sha1::digest(key).into()))
    }

    pub(super) fn insert(&mut self, database: u8, key: &[u8]) {
        self.0.insert((database, Sha1::digest(key).into()));
    }

    pub(super) fn len(&self) -> u64 {
        self.0.len() as u64
    }
}

/// Writes the commands of one key. `elements` are the arguments of `verb` after the key, and
/// `expiry_ms` is negative if the key does not expire.
pub(super) fn write_key(
    out: &mut impl Write,
    (verb, key): (&str, &[u8]),
    elements: &[Vec<u8>],
    expiry_ms: i64,
) -> io::Result<()> {
    let expiry = expiry_ms.to_string();
    if let ("SET", [value]) = (verb, elements) {
        let command: [&[u8]; 5] = [b"SET", key, value, b"PXAT", expiry.as_bytes()];
        return write_request(out, &command[..if expiry_ms < 0 { 3 } else { 5 }]);
    }
    write_request(out, &[b"DEL", key])?;
    let (mut command, mut bytes) = (vec![verb.as_bytes(), key], 0);
    for element in elements.chunks(if matches!(verb, "HSET" | "ZADD") { 2 } else { 1 }) {
        let size: usize = element.iter().map(Vec::len).sum();
        if command.len() > 2 && (command.len() > ELEMENTS_MAX || bytes + size > COMMAND_BYTES) {
            write_request(out, &command)?;
            command.truncate(2);
            bytes = 0;
        }
        command.extend(element.iter().map(Vec::as_slice));
        bytes += size;
    }
    write_request(out, &command)?;
    if expiry_ms < 0 { Ok(()) } else { write_request(out, &[b"PEXPIREAT", key, expiry.as_bytes()]) }
}

pub(super) fn write_select(out: &mut impl Write, database: u8) -> io::Result<()> {
    write_request(out, &[b"SELECT", database.to_string().as_bytes()])
}

pub(super) fn write_cluster_id(out: &mut impl Write, cluster: u64) -> io::Result<()> {
    write_request(out, &[b"ECHO", format!("{CLUSTER_PREFIX}{cluster}").as_bytes()])
}

/// Computes the checksum of the commands that are written through it.
pub(super) struct Writer<'o> {
    out: &'o mut dyn Write,
    digest: Sha1,
}

impl<'o> Writer<'o> {
    pub(super) fn new(out: &'o mut dyn Write) -> Self {
        Self { out, digest: Sha1::new() }
    }

    /// Writes the end marker, and flushes the output.
    pub(super) fn finish(mut self, keys: u64) -> io::Result<()> {
        let checksum = HEXLOWER.encode(&self.digest.finalize());
        let end = format!("{END_PREFIX} {keys}{CHECKSUM_LABEL}{checksum}");
        write_request(&mut self.out, &[b"ECHO", end.as_bytes()])?;
        self.out.flush()
    }
}

impl Write for Writer<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.out.write(bytes)?;
        self.digest.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Reads and validates a backup.
pub(super) struct Reader<'f> {
    file: &'f mut dyn Read,
    buffer: Vec<u8>,
    used: usize,
    /// The offset in the file of `buffer[used]`.
    offset: u64,
    /// A lookahead command that belongs to the next key.
    lookahead: Option<RawCommand>,
    keys: KeySet,
    database: u8,
    /// Covers the commands before the end marker, without the whitespace between them.
    digest: Sha1,
    has_checksum: bool,
}

impl<'f> Reader<'f> {
    pub(super) fn new(file: &'f mut dyn Read) -> Self {
        let (buffer, keys) = (Vec::new(), KeySet::default());
        Self {
            file,
            buffer,
            used: 0,
            offset: 0,
            lookahead: None,
            keys,
            database: 0,
            digest: Sha1::new(),
            has_checksum: false,
        }
    }

    /// Returns whether the end marker has been read, and had a checksum.
    pub(super) const fn has_checksum(&self) -> bool {
        self.has_checksum
    }

    /// Returns the database of the latest key.
    pub(super) const fn database(&self) -> u8 {
        self.database
    }

    /// Returns the number of distinct keys read so far.
    pub(super) fn keys_count(&self) -> u64 {
        self.keys.len()
    }

    /// Returns the commands of the next key, or `None` after a valid end marker.
    pub(super) fn next_key(&mut self) -> io::Result<Option<Vec<RawCommand>>> {
        let mut first = self.read_command()?;
        if first[0] == b"SELECT" {
            self.select_database(&first)?;
            first = self.read_command()?;
        }
        if let [verb, text] = &first[..]
            && verb == b"ECHO"
            && text.starts_with(CLUSTER_PREFIX.as_bytes())
        {
            first = self.read_command()?;
        }
        let words: Vec<&[u8]> = first.iter().map(Vec::as_slice).collect();
        let key = match words[..] {
            [b"ECHO", end] if end.starts_with(END_PREFIX.as_bytes()) => {
                return self.check_end_marker(end).map(|()| None);
            }
            [b"DEL", key] | [b"SET", key, _] => key.to_vec(),
            [b"SET", key, _, b"PXAT", time] if is_valid_expiry(time) => key.to_vec(),
            _ => return Err(self.unexpected_command_error(&first)),
        };
        self.keys.insert(self.database, &key);
        let mut commands = vec![first];
        while commands[0][0] == b"DEL" {
            let next = self.read_command()?;
            if commands.len() == 1 && next[0] == b"XADD" {
                return self.read_stream(commands, next, &key).map(Some);
            }
            if !continues_collection(&next, &key, commands.get(1).map(|it| &it[0][..])) {
                if commands.len() == 1 {
                    return Err(self.unexpected_command_error(&next));
                }
                self.lookahead = Some(next);
                break;
            }
            commands.push(next);
        }
        Ok(Some(commands))
    }

    fn select_database(&mut self, command: &RawCommand) -> io::Result<()> {
        let [_, number] = &command[..] else { return Err(self.unexpected_command_error(command)) };
        let end = if self.keys.len() == 0 { DATABASE_MAX + 1 } else { self.database };
        let database = crate::store::parse_i64(number).and_then(|it| u8::try_from(it).ok());
        let database = database.filter(|database| *database < end);
        self.database =
            database.ok_or_else(|| self.corruption_error("a database out of range or order"))?;
        Ok(())
    }

    /// Appends the commands of the stream at `key`, of which `next` is the first.
    fn read_stream(
        &mut self,
        mut commands: Vec<RawCommand>,
        mut next: RawCommand,
        key: &[u8],
    ) -> io::Result<Vec<RawCommand>> {
        let mut validator = Validator::default();
        while validator.accept(&next, key) {
            commands.push(next);
            next = self.read_command()?;
        }
        if !validator.is_complete() {
            return Err(self.unexpected_command_error(&next));
        }
        self.lookahead = Some(next);
        Ok(commands)
    }

    fn check_end_marker(&mut self, end: &[u8]) -> io::Result<()> {
        let fields = String::from_utf8_lossy(&end[END_PREFIX.len()..]);
        let (declared, checksum) = match fields.split_once(CHECKSUM_LABEL) {
            Some((declared, checksum)) => (declared, Some(checksum)),
            None => (&*fields, None),
        };

        let declared = declared.trim().parse::<u64>();
        let (declared, found) =
            (declared.map_err(|_| self.corruption_error("bad key count"))?, self.keys.len());
        if found < declared {
            let text = format!("this backup is incomplete: it has {found} of its {declared} keys");
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }

        let actual = HEXLOWER.encode(&self.digest.finalize_reset());
        // The versions without a checksum may have written keys that they did not count.
        if checksum.is_some_and(|checksum| checksum != actual || found != declared) {
            let text = "this backup is damaged, or was edited: checksum mismatch";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        self.has_checksum = checksum.is_some();

        if self.skip_blanks()? {
            Err(self.corruption_error("data after the end of the backup"))
        } else {
            Ok(())
        }
    }

    fn read_command(&mut self) -> io::Result<RawCommand> {
        if let Some(command) = self.lookahead.take() {
            return Ok(command);
        }
        let incomplete = "this backup is incomplete: its end is missing";
        let incomplete = || io::Error::new(io::ErrorKind::InvalidData, incomplete);
        if !self.skip_blanks()? {
            return Err(incomplete());
        }
        if self.offset == 0 && self.buffer.starts_with(b"REDIS0") {
            let text = "this is an RDB file, which squall cannot read; load it into Redis, and run \
                        `squall backup` at that server's port";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        if self.offset == 0 && !self.buffer.starts_with(b"*") {
            let text = "this is not a backup, or its start is damaged";
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        let mut partial = ParseState::default();
        loop {
            let rest = &self.buffer[self.used..];
            let request = read_request(&mut partial, rest)
                .map_err(|why| self.edited_file_error(&why.to_string()))?;
            let Some(request) = request else {
                if self.fill_buffer()? {
                    continue;
                }
                return Err(incomplete());
            };
            let parts: Vec<&[u8]> = request.parts.into_iter().map(|part| &rest[part]).collect();
            // The RESP parser is lenient, and would truncate a value that is longer than declared.
            let mut exact = Vec::with_capacity(request.used);
            write_request(&mut exact, &parts)?;
            if exact != rest[..request.used] || parts.is_empty() {
                return Err(self.edited_file_error("a length or a line ending is wrong"));
            }
            if !matches!(parts[..], [b"ECHO", text] if text.starts_with(END_PREFIX.as_bytes())) {
                self.digest.update(&exact);
            }
            let command = parts.into_iter().map(<[u8]>::to_vec).collect();
            self.advance(request.used);
            return Ok(command);
        }
    }

    /// Skips whitespace and byte order marks added by editors. Returns whether any data follows.
    fn skip_blanks(&mut self) -> io::Result<bool> {
        loop {
            let rest = &self.buffer[self.used..];
            if self.offset == 0 && rest.starts_with(BYTE_ORDER_MARK) {
                self.advance(BYTE_ORDER_MARK.len());
                continue;
            }
            self.advance(rest.len() - rest.trim_ascii_start().len());
            if self.used < self.buffer.len() {
                return Ok(true);
            }
            if !self.fill_buffer()? {
                return Ok(false);
            }
        }
    }

    fn advance(&mut self, bytes: usize) {
        self.used += bytes;
        self.offset += bytes as u64;
    }

    /// Reads more of the file into the buffer. Returns `false` at the end of the file.
    fn fill_buffer(&mut self) -> io::Result<bool> {
        self.buffer.drain(..std::mem::take(&mut self.used));
        Ok(self.file.take(READ_BYTES).read_to_end(&mut self.buffer)? > 0)
    }

    fn corruption_error(&self, why: &str) -> io::Error {
        let text = format!("this backup is damaged near byte {}: {why}", self.offset);
        io::Error::new(io::ErrorKind::InvalidData, text)
    }

    fn edited_file_error(&self, why: &str) -> io::Error {
        self.corruption_error(&format!("{why}; was it edited, or its line endings converted?"))
    }

    fn unexpected_command_error(&self, command: &RawCommand) -> io::Error {
        let name = String::from_utf8_lossy(&command[0][..command[0].len().min(40)]);
        self.corruption_error(&format!("unexpected or malformed command {name:?}"))
    }
}

/// Returns whether a command continues the collection at `key`, which `verb` has filled so far.
fn continues_collection(command: &RawCommand, key: &[u8], verb: Option<&[u8]>) -> bool {
    let [name, other, args @ ..] = &command[..] else { return false };
    let is_score = |text: &[u8]| {
        std::str::from_utf8(text).is_ok_and(|it| it.parse::<f64>().is_ok_and(|it| !it.is_nan()))
    };
    let (pairs, odd) = args.as_chunks::<2>();
    let fits = match &name[..] {
        b"PEXPIREAT" => {
            return other == key && verb.is_some() && matches!(args, [it] if is_valid_expiry(it));
        }
        b"RPUSH" | b"SADD" => true,
        b"HSET" => odd.is_empty(),
        b"ZADD" => odd.is_empty() && pairs.iter().all(|[score, _]| is_score(score)),
        _ => false,
    };
    fits && other == key && !args.is_empty() && verb.is_none_or(|verb| verb == name)
}

fn is_valid_expiry(text: &[u8]) -> bool {
    crate::store::parse_i64(text).is_some_and(|ms| ms > 0)
}

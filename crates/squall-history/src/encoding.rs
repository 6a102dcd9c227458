//! Converts files saved by Windows, spreadsheets and old editors to UTF-8 with newlines, as the
//! parsers require.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use crate::lines::BYTE_ORDER_MARK;

/// Number of leading bytes used to detect the encoding.
const HEAD_BYTES: usize = 1 << 16;

/// A character encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16 { is_little: bool },
}

impl Encoding {
    /// Detects the encoding from the first bytes. Without a byte-order mark, the input is UTF-16 if
    /// every other byte is 0, since JSON and EDN start with ASCII and contain no NUL bytes.
    fn detect(head: &[u8]) -> Self {
        /// Maximum number of characters to inspect.
        const SAMPLE_CHARS: usize = 8;
        match head {
            [0xff, 0xfe, ..] => return Self::Utf16 { is_little: true },
            [0xfe, 0xff, ..] => return Self::Utf16 { is_little: false },
            _ => {}
        }
        let pairs = head.as_chunks::<2>().0;
        let pairs = &pairs[..pairs.len().min(SAMPLE_CHARS)];
        let is_utf16 = |zero: usize| {
            pairs.len() > 1 && pairs.iter().all(|pair| pair[zero] == 0 && pair[1 - zero] != 0)
        };
        match (is_utf16(1), is_utf16(0)) {
            (true, _) => Self::Utf16 { is_little: true },
            (_, true) => Self::Utf16 { is_little: false },
            _ => Self::Utf8,
        }
    }
}

/// Wraps a reader to convert UTF-16 (in either byte order) to UTF-8, and classic Mac line endings
/// to newlines. Other input passes through unchanged.
///
/// An unpaired surrogate becomes invalid UTF-8, so that the parser can report its position.
///
/// # Errors
/// Fails if the start of the input cannot be read.
pub fn decoding_reader<'t>(mut text: impl BufRead + 't) -> io::Result<Box<dyn BufRead + 't>> {
    let mut head = Vec::new();
    text.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut head)?;
    let encoding = Encoding::detect(&head);
    let whole = Cursor::new(head).chain(text);
    let Encoding::Utf16 { is_little: is_little_endian } = encoding else {
        return normalize_newlines(whole);
    };
    let text = Utf16Reader {
        inner: whole,
        is_little_endian,
        high_surrogate: None,
        out: Vec::new(),
        consumed: 0,
    };
    normalize_newlines(BufReader::with_capacity(HEAD_BYTES, text))
}

/// Converts line endings to newlines if the input uses only carriage returns.
fn normalize_newlines<'t>(mut text: impl BufRead + 't) -> io::Result<Box<dyn BufRead + 't>> {
    let head = text.fill_buf()?;
    if head.contains(&b'\r') && !head.contains(&b'\n') {
        return Ok(Box::new(BufReader::with_capacity(HEAD_BYTES, CrToLfReader(text))));
    }
    Ok(Box::new(text))
}

/// A reader that replaces carriage returns with newlines.
struct CrToLfReader<R>(R);

impl<R: Read> Read for CrToLfReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let size = self.0.read(out)?;
        out[..size].iter_mut().filter(|b| **b == b'\r').for_each(|b| *b = b'\n');
        Ok(size)
    }
}

/// A reader that converts UTF-16 to UTF-8.
struct Utf16Reader<R> {
    inner: R,
    is_little_endian: bool,
    /// The first half of a surrogate pair.
    high_surrogate: Option<u16>,
    /// The decoded bytes, and how many of them have been read.
    out: Vec<u8>,
    consumed: usize,
}

impl<R: BufRead> Utf16Reader<R> {
    /// Decodes the next chunk, which is empty at the end of the input.
    fn fill_buffer(&mut self) -> io::Result<()> {
        self.out.clear();
        self.consumed = 0;
        let mut raw = Vec::new();
        self.inner.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut raw)?;
        let (pairs, rest) = raw.as_chunks::<2>();
        for &pair in pairs {
            let unit = if self.is_little_endian {
                u16::from_le_bytes(pair)
            } else {
                u16::from_be_bytes(pair)
            };
            self.push_code_unit(unit);
        }
        if raw.len() < HEAD_BYTES {
            if let Some(high) = self.high_surrogate.take() {
                push_unpaired_surrogate(high, &mut self.out);
            }
            // A trailing odd byte becomes invalid UTF-8.
            self.out.extend(rest.iter().map(|_| 0xff));
        }
        Ok(())
    }

    fn push_code_unit(&mut self, unit: u16) {
        let units = self.high_surrogate.take().into_iter().chain([unit]);
        for c in char::decode_utf16(units) {
            match c {
                Ok(c) => self.out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
                Err(half) if half.unpaired_surrogate() == unit && unit < 0xdc00 => {
                    self.high_surrogate = Some(unit);
                }
                Err(half) => push_unpaired_surrogate(half.unpaired_surrogate(), &mut self.out),
            }
        }
        if self.out == BYTE_ORDER_MARK {
            self.out.clear();
        }
    }
}

/// Appends an unpaired surrogate as a three-byte sequence, as in WTF-8.
fn push_unpaired_surrogate(unit: u16, out: &mut Vec<u8>) {
    let [high, low] = unit.to_be_bytes();
    out.extend([0xe0 | (high >> 4), 0x80 | ((high & 0xf) << 2) | (low >> 6), 0x80 | (low & 0x3f)]);
}

impl<R: BufRead> Read for Utf16Reader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.consumed == self.out.len() {
            self.fill_buffer()?;
        }
        let size = (&self.out[self.consumed..]).read(out)?;
        self.consumed += size;
        Ok(size)
    }
}

//! Refuses a line that is too long to parse, since running out of memory would abort the process.

use std::io::{self, ErrorKind, Read};

use squall_history::format_thousands;

use crate::platform::available_memory;

/// A parsed line can take this many times its length: the value of `1,` takes 24 bytes, and a list
/// is copied as it grows.
const MEMORY_PER_BYTE: u64 = 32;
/// A line of this length is always accepted, so most inputs never ask for the available memory.
const LINE_BYTES_MIN: u64 = 8_000_000;
/// The limit on a line, however much memory there is.
const LINE_BYTES_MAX: u64 = 1_000_000_000;

/// A reader that fails with [`ErrorKind::FileTooLarge`] within a line that exceeds the limit.
pub(super) struct LineLimit<R> {
    inner: R,
    /// The length of the current line so far.
    line_bytes: u64,
    limit: Option<u64>,
}

impl<R> LineLimit<R> {
    pub(super) const fn new(inner: R) -> Self {
        Self { inner, line_bytes: 0, limit: None }
    }
}

impl<R: Read> Read for LineLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // A line that starts and ends within one read is then short enough.
        let size = buffer.len().min(usize::try_from(LINE_BYTES_MIN).unwrap_or(usize::MAX));
        let count = self.inner.read(&mut buffer[..size])?;
        let bytes = &buffer[..count];

        // `contains` is much faster than the searches, which usually end after a few bytes.
        let is_newline = |byte: &u8| *byte == b'\n';
        let first_end = bytes.contains(&b'\n').then(|| bytes.iter().position(is_newline)).flatten();
        self.line_bytes += first_end.unwrap_or(count) as u64;

        if self.line_bytes > LINE_BYTES_MIN {
            let limit = *self.limit.get_or_insert_with(find_limit);
            if self.line_bytes > limit {
                return Err(too_long_error(limit));
            }
        }

        if first_end.is_some() {
            self.line_bytes = bytes.iter().rev().position(is_newline).unwrap_or(count) as u64;
        }
        Ok(count)
    }
}

/// Returns the limit, in whole megabytes.
fn find_limit() -> u64 {
    let affordable = available_memory().map_or(LINE_BYTES_MAX, |bytes| bytes / MEMORY_PER_BYTE);
    (affordable / 1_000_000 * 1_000_000).clamp(LINE_BYTES_MIN, LINE_BYTES_MAX)
}

fn too_long_error(limit: u64) -> io::Error {
    let reason = match limit {
        LINE_BYTES_MAX => "",
        _ => ", which depends on the available memory",
    };
    let text = format!(
        "a line exceeds the limit of {} MB{reason}; write each event on a line of its own",
        format_thousands(limit / 1_000_000)
    );
    io::Error::new(ErrorKind::FileTooLarge, text)
}

//! Reads text files as editors and PowerShell save them.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

/// Removes a byte order mark, and converts the text to UTF-8 if the mark says that it is UTF-16.
/// Other bytes pass through unchanged, so that the caller can report where they are invalid.
pub fn text_reader(source: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source)
}

/// Reads a whole file with [`text_reader`].
///
/// # Errors
/// If the file cannot be read, or is not text.
pub fn read_text(path: &Path) -> io::Result<String> {
    io::read_to_string(text_reader(File::open(path)?))
}

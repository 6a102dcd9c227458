//! Reads a history file in any supported format.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};

use squall_history::formats::{self, FORMATS, Format};
use squall_history::jsonl;

use super::STDIN;
use super::convert::{Dialect, ETCD_NOTE};
use super::line_limit::LineLimit;
use super::request::CheckRequest;
use squall_terminal::exit::Failure;
use squall_terminal::files::text_reader;
use squall_terminal::out::{print_stderr, shell_quote};

/// The model used to check a converted etcd report.
const ETCD_MODEL: &str = "kv-delete";

impl CheckRequest<'_> {
    /// Returns the detected format if it differs from the requested one.
    fn detect_other_format(&self, begin: &[u8]) -> Option<&'static Format> {
        let requested = self.format?;
        formats::detect(begin).filter(|seen| seen.name != requested.name)
    }

    /// Reads a file and returns its format and history.
    pub(super) fn read_history(
        &self,
        file: &str,
    ) -> Result<(&'static Format, jsonl::ParsedHistory), Failure> {
        let file_name = shell_quote(file);
        let cannot = |error: io::Error| match error.kind() {
            ErrorKind::FileTooLarge | ErrorKind::InvalidData => {
                Failure::data(format!("{file_name}: {error}"))
            }
            _ => Failure::no_input(format!("{file_name}: {error}")),
        };
        let mut input = open_input(file).map_err(cannot)?;
        let dialect = Dialect::detect(input.fill_buf().map_err(cannot)?);
        if let Some(dialect) = dialect {
            let mut text = Vec::new();
            input.read_to_end(&mut text).map_err(cannot)?;
            input = Box::new(Cursor::new(self.convert(dialect, &text, &file_name)?));
        }
        let other = self.detect_other_format(input.fill_buf().map_err(cannot)?);
        let advice = match other {
            Some(other) => {
                format!("; it looks like {}, so try --format {}", other.title, other.name)
            }
            None if self.skips_bad_lines => String::new(),
            None => "; use --skip-bad-lines to skip it".to_owned(),
        };
        let bad = |format: &Format, problem| {
            Failure::data(format!("{file_name}, read as {}: {problem}{advice}", format.title))
        };
        // Large histories are usually in JSON lines, so stream that format line by line.
        let own = formats::find("jsonl")
            .filter(|own| self.format.is_none_or(|chosen| chosen.name == own.name));
        if let Some(own) = own.filter(|_| !self.skips_bad_lines)
            && (self.format.is_some() || (own.looks_like)(input.fill_buf().map_err(cannot)?))
        {
            let read = jsonl::read_from(input).map_err(cannot)?;
            return Ok((own, read.map_err(|problem| bad(own, problem))?));
        }
        let mut text = Vec::new();
        input.read_to_end(&mut text).map_err(cannot)?;
        let known = || FORMATS.iter().map(|format| format.name).collect::<Vec<_>>().join(", ");
        let detect =
            if self.skips_bad_lines { formats::detect_skipping_bad_lines } else { formats::detect };
        let format = self.format.or_else(|| detect(&text)).ok_or_else(|| {
            if text.starts_with(&[0x1f, 0x8b]) {
                let read = format!("gzip -dc {file_name} | squall check -");
                return Failure::data(format!("{file_name} is compressed; run: {read}"));
            }
            let has_events = |format: &&Format| {
                let read = format.read_without_bad_lines(&text);
                read.is_ok_and(|read| !read.history.events.is_empty())
            };
            if let Some(format) = formats::detect_skipping_bad_lines(&text).filter(has_events) {
                return Failure::data(format!(
                    "{file_name} does not begin with a history; use --skip-bad-lines to skip the \
                     first lines and read the rest as {}",
                    format.title
                ));
            }
            let what = if text.trim_ascii().is_empty() { "is empty" } else { "is not a history" };
            Failure::data(format!("{file_name} {what}; supported formats: {}", known()))
        })?;
        let read = if self.skips_bad_lines {
            format.read_without_bad_lines(&text)
        } else {
            (format.read)(&text)
        };
        Ok((format, read.map_err(|problem| bad(format, problem))?))
    }

    fn convert(&self, dialect: Dialect, text: &[u8], file_name: &str) -> Result<Vec<u8>, Failure> {
        let wrong = |why: String| Failure::data(format!("{file_name}: {why}"));
        let mut lines = dialect.convert(text, &self.op_names).map_err(wrong)?;
        if dialect == Dialect::Etcd {
            if self.checker.is_some_and(|checker| checker.name != ETCD_MODEL) {
                let why = "a report from etcd's robustness tests can only be checked with --model";
                return Err(wrong(format!("{why} {ETCD_MODEL}")));
            }
            print_stderr(&format!("squall: {file_name}: {ETCD_NOTE}"));
            let check = serde_json::json!({ "model": ETCD_MODEL });
            let header = format!("{{\"type\":\"history\",\"check\":{check}}}\n");
            lines.splice(..0, header.into_bytes());
        }
        Ok(lines)
    }
}

fn open_input(file: &str) -> io::Result<Box<dyn BufRead>> {
    const BUFFER_BYTES: usize = 1 << 16;
    let mut text = text_reader(match file {
        STDIN => Box::new(io::stdin().lock()) as Box<dyn Read>,
        file => Box::new(File::open(file)?),
    });

    // The format is detected from the first buffer, which a single read from a pipe may not fill.
    let mut head = Vec::new();
    text.by_ref().take(BUFFER_BYTES as u64).read_to_end(&mut head)?;
    check_start(&head).map_err(|why| io::Error::new(ErrorKind::InvalidData, why))?;

    let text = Cursor::new(head).chain(text);
    Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, LineLimit::new(text))))
}

/// Refuses text that the parsers would misread, for example as one long comment.
fn check_start(head: &[u8]) -> Result<(), &'static str> {
    if matches!(head, [0, 1..=127, 0, _, ..] | [1..=127, 0, _, 0, ..]) {
        return Err("it looks like UTF-16 without a byte order mark; save it as UTF-8");
    }
    if head.trim_ascii_end().contains(&b'\r') && !head.trim_ascii_end().contains(&b'\n') {
        return Err("its lines end with a carriage return alone; save it with LF or CRLF");
    }
    Ok(())
}

//! Parses a process's stdout into host outputs.

use std::fmt;
use std::sync::Arc;

use squall_node::{ActorId, Bytes, Form};
use squall_wire::{BINARY_NAME, LineError, LineErrorKind, decode_binary, parse_line};

use super::budget::ByteSize;
use super::language::Language;
use super::lines::{LINE_BYTES_MAX, SplitLine, TailBuffer, truncate_line};
use super::protocol::is_end_of_turn;
use crate::host::{Finding, Line, Output, PrintedMessage};

/// Maximum number of bad lines reported individually per incarnation. The rest are only counted.
const BAD_LINES_MAX: u64 = 100;

/// The identity of a process, for its messages and findings.
#[derive(Clone, Debug)]
pub(super) struct NodeInfo {
    pub(super) actor: ActorId,
    pub(super) name: Arc<str>,
    pub(super) language: Language,
}

impl NodeInfo {
    /// Returns a finding about the node as a whole, rather than about one line.
    pub(super) fn finding(
        &self,
        code: &'static str,
        raw: String,
        what: String,
        help: impl fmt::Display,
    ) -> Output {
        let node = self.name.to_string();
        let help = help.to_string();
        let text = what.clone();
        let finding = Finding { code, node, line_no: None, column: None, raw, what, help };
        Output::Line(Line { actor: self.actor, text, finding: Some(finding) })
    }

    /// Returns a line of text that is not a finding.
    pub(super) const fn log_line(&self, text: String) -> Output {
        Output::Line(Line { actor: self.actor, text, finding: None })
    }
}

/// The stdout parser for one incarnation.
#[derive(Debug)]
pub(super) struct StdoutParser {
    pub(super) node_info: NodeInfo,
    pub(super) tail: TailBuffer,
    bad_lines: u64,
    /// A message that was accepted without its newline, which may only be late, and its line
    /// number.
    unterminated: Option<(Vec<u8>, u64)>,
    /// The number of end-of-turn lines. Users never look for these, so line numbers skip them.
    turns: u64,
    /// The number of open braces and brackets in a JSON value that spans several lines.
    open_brackets: usize,
}

impl StdoutParser {
    pub(super) fn new(node_info: NodeInfo) -> Self {
        Self {
            node_info,
            tail: TailBuffer::default(),
            bad_lines: 0,
            unterminated: None,
            turns: 0,
            open_brackets: 0,
        }
    }

    /// Handles a complete line, or the start of one that was too long.
    pub(super) fn parse_output(&mut self, piece: SplitLine<'_>, no: u64, out: &mut Vec<Output>) {
        let is_blank = matches!(piece, SplitLine::Line(line) if line.trim_ascii_start().is_empty());
        if is_blank && self.unterminated.take().is_some() {
            return;
        }
        self.report_pending_missing_newline(out);
        match piece {
            SplitLine::Line(line) => self.handle_line(line, no, out),
            SplitLine::TooLong(head) => {
                self.tail.push(head);
                let what = format!("skipped a line of more than {} MiB", LINE_BYTES_MAX >> 20);
                let help = "end each message with a newline, and split larger messages";
                self.report(("SQ01", what, help.to_owned()), (head, no, None), out);
            }
            SplitLine::NoRoom(head, bytes) => {
                self.tail.push(head);
                let what = format!(
                    "skipped a line after {}: the buffer is full of unfinished lines from other \
                     nodes",
                    ByteSize(bytes)
                );
                let help = "end each message with a newline, and split larger messages";
                self.report(("SQ01", what, help.to_owned()), (head, no, None), out);
            }
        }
    }

    /// Reports the last message if its newline has not arrived, once it can no longer arrive.
    pub(super) fn report_pending_missing_newline(&mut self, out: &mut Vec<Output>) {
        if let Some((line, no)) = self.unterminated.take() {
            self.report_missing_newline((&line, no, Some(line.len())), out);
        }
    }

    fn handle_line(&mut self, line: &[u8], no: u64, out: &mut Vec<Output>) {
        let no = no - self.turns;
        self.tail.push(line);
        if self.is_continuation(line) {
            return;
        }
        let mut rest = line;
        loop {
            let column = line.len() - rest.len();
            match parse_line(rest) {
                Ok(message) => {
                    self.handle_message(&message, (line, no), out);
                    if message.rest.is_empty() {
                        return;
                    }
                    let next = line.len() - message.rest.len();
                    if column == 0 {
                        self.report_missing_newline((line, no, Some(next)), out);
                    }
                    rest = message.rest;
                }
                Err(error) => {
                    if error.fault == LineErrorKind::Piece {
                        self.open_brackets = count_open_brackets(rest, 0);
                    }
                    let found = (error.code(), error.to_string(), self.hint(&error, rest));
                    self.report(found, (line, no, Some(column + error.column - 1)), out);
                    return;
                }
            }
        }
    }

    /// Returns `true` if the line continues a JSON value from an earlier line, where the error was
    /// already reported. Any other line is parsed on its own.
    fn is_continuation(&mut self, line: &[u8]) -> bool {
        const JSON_START_BYTES: &[u8] = b"\"{}[]-0123456789tfn";
        let line = line.trim_ascii();
        let is_json = line.first().is_none_or(|first| JSON_START_BYTES.contains(first));
        let is_within = self.open_brackets > 0 && is_json && parse_line(line).is_err();
        self.open_brackets =
            if is_within { count_open_brackets(line, self.open_brackets) } else { 0 };
        is_within
    }

    /// Handles a partial line that has stopped growing or will never get its newline. If it is a
    /// complete message, accepts it and returns `true`.
    pub(super) fn handle_partial_line(
        &mut self,
        line: &[u8],
        no: u64,
        out: &mut Vec<Output>,
    ) -> bool {
        let is_complete = line.trim_ascii_end().last() == Some(&b'}')
            && parse_line(line).is_ok_and(|message| message.rest.is_empty());
        if is_complete {
            self.report_pending_missing_newline(out);
            self.handle_line(line, no, out);
            self.unterminated = Some((line.to_vec(), no));
        }
        is_complete
    }

    /// Reports that the process exited partway through a line that is not a complete message.
    pub(super) fn report_truncated_line(&mut self, line: &[u8], no: u64, out: &mut Vec<Output>) {
        self.tail.push(line);
        let what = "the process exited in the middle of a line".to_owned();
        let help = "another finding explains why it exited; all earlier lines were read".to_owned();
        self.report(("SQ01", what, help), (line, no, Some(line.len())), out);
    }

    /// Reports the number of bad lines that were not reported individually.
    pub(super) fn report_suppressed_lines(&mut self, out: &mut Vec<Output>) {
        let more = std::mem::take(&mut self.bad_lines).saturating_sub(BAD_LINES_MAX);
        if more > 0 {
            let what = format!("{more} more lines on its stdout were not messages");
            let help = "only the first ones are reported individually";
            out.push(self.node_info.finding("SQ01", String::new(), what, help));
        }
    }

    fn handle_message(
        &mut self,
        message: &squall_wire::Line<'_>,
        (line, line_no): (&[u8], u64),
        out: &mut Vec<Output>,
    ) {
        let body = message.body.as_bytes();
        let name = message.head.name.as_deref().unwrap_or_default();
        self.turns += u64::from(is_end_of_turn(name, &message.dest));
        let (name, form, body) = if name == BINARY_NAME {
            match decode_binary(body) {
                Ok((name, bytes)) => (name.into_owned(), Form::Binary, Bytes::from(&bytes[..])),
                Err(error) => {
                    let help = "a body of type squall has the form \
                         {\"type\":\"squall\",\"name\":…,\"b\":…}";
                    let found = ("SQ04", error.to_string(), help.to_owned());
                    self.report(found, (line, line_no, None), out);
                    return;
                }
            }
        } else {
            (name.to_owned(), Form::Json, Bytes::from(body))
        };
        out.push(Output::Spoken(PrintedMessage {
            by: self.node_info.actor,
            src: message.src.clone().into_owned(),
            dest: message.dest.clone().into_owned(),
            name,
            msg_id: message.head.msg_id.number(),
            in_reply_to: message.head.in_reply_to.number(),
            form,
            body,
            line_no,
        }));
    }

    fn report_missing_newline(
        &mut self,
        place: (&[u8], u64, Option<usize>),
        out: &mut Vec<Output>,
    ) {
        let what = "a newline is missing after a message".to_owned();
        let help = match self.node_info.language.print_line_hint() {
            Some(fix) => format!("end each message with a newline: {fix}"),
            None => "end each message with a newline and flush".to_owned(),
        };
        self.report(("SQ01", what, help), place, out);
    }

    fn hint(&self, error: &LineError, line: &[u8]) -> String {
        if matches!(error.fault, LineErrorKind::NotJson(_)) && is_non_json_message(line) {
            return match self.node_info.language.print_json_hint() {
                Some(fix) => format!("print the message as JSON: {fix}"),
                None => "print the message as JSON, with double quotes around keys".to_owned(),
            };
        }
        let is_text = matches!(
            error.fault,
            LineErrorKind::Empty
                | LineErrorKind::NotUtf8
                | LineErrorKind::NotJson(_)
                | LineErrorKind::NotObject(_)
        );
        match self.node_info.language.stderr_hint() {
            Some(fix) if is_text => format!("stdout is only for messages; print to stderr: {fix}"),
            Some(_) | None => error.hint(),
        }
    }

    fn report(
        &mut self,
        (code, what, help): (&'static str, String, String),
        (line, no, column): (&[u8], u64, Option<usize>),
        out: &mut Vec<Output>,
    ) {
        self.bad_lines += 1;
        if self.bad_lines > BAD_LINES_MAX {
            return;
        }
        let finding = Finding {
            code,
            node: self.node_info.name.to_string(),
            line_no: Some(no),
            column: column.map(|column| column as u64 + 1),
            raw: truncate_line(line),
            what,
            help,
        };
        let text = finding.raw.clone();
        out.push(Output::Line(Line { actor: self.node_info.actor, text, finding: Some(finding) }));
    }
}

/// Returns `true` if a line that is not JSON has the keys of a message. It was then probably
/// printed in the language's own notation, such as a Python dict with single quotes, `None` and
/// `True`.
fn is_non_json_message(line: &[u8]) -> bool {
    if !line.starts_with(b"{") && !line.starts_with(b"map[") {
        return false;
    }
    let has = |key: &[u8]| line.windows(key.len()).any(|part| part == key);
    has(b"src") && has(b"dest") && has(b"body")
}

/// Returns the number of open braces and brackets after `line`, given that `open` were open before
/// it. Strings are assumed not to span lines.
fn count_open_brackets(line: &[u8], mut open: usize) -> usize {
    let (mut in_string, mut is_escaped) = (false, false);
    for &byte in line {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' if in_string => is_escaped = true,
            b'"' => in_string = !in_string,
            b'{' | b'[' if !in_string => open += 1,
            b'}' | b']' if !in_string => open = open.saturating_sub(1),
            _ => {}
        }
    }
    open
}

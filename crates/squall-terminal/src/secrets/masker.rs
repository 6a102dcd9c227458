//! Replaces the secrets in text, JSON, source code and whole files.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::dictionary::{Dictionary, VALUE_BYTES_MIN, is_plain};
use super::formats::looks_generated;
use super::labels::{self, Syntax, is_base64, quoted_length};
use super::names::{Certainty, find_secret_name, is_session_or_token};
use super::search::{self, PRIVATE_KEY, opens_private_key};
use super::{MASK, references, registry, source};

/// Every line of a trace with an operation contains this.
const OPERATION_MARK: &str = "\"k\":\"op\"";
/// A line of a private key is at least this long, unless it is the last.
const KEY_LINE_BYTES_MIN: usize = 40;
/// The number of labels for long keys. Further keys are numbered in their order.
const LABELS: u32 = 10_000;

/// Masks the texts of one file or report.
#[derive(Debug)]
pub struct Masker {
    style: Style,
    /// The registered values and those of [`Masker::add`], once that has been called.
    own_values: Option<Arc<Dictionary>>,
    /// The replacement of each secret, unless all have the same.
    replacements: BTreeMap<String, String>,
    /// The labels that numbered masks have taken.
    labels: BTreeSet<u32>,
    /// Whether the last line of JSON was within a private key, which a log splits into lines.
    is_in_private_key: bool,
    is_in_course: OnceCell<bool>,
}

/// The form of a replacement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    Plain,
    Numbered,
    /// Numbered, and no value is masked by the name of its field.
    History,
    Reference,
}

/// Masks lines of JSON on their way to a file.
#[derive(Debug)]
pub struct MaskedLines<W> {
    file: W,
    masker: Masker,
    /// The start of a line, which may end within a secret.
    partial: Vec<u8>,
}

impl Default for Masker {
    fn default() -> Self {
        Self::new()
    }
}

impl Masker {
    /// Returns a masker that replaces every secret with [`MASK`].
    #[must_use]
    pub const fn new() -> Self {
        Self::with_style(Style::Plain)
    }

    /// Returns a masker that appends a number to each mask. Equal values then remain equal and
    /// different ones different, so a checker or the debugger comes to the same result.
    #[must_use]
    pub const fn numbered() -> Self {
        Self::with_style(Style::Numbered)
    }

    /// Like [`Masker::numbered`], for a file with nothing but operations.
    #[must_use]
    pub const fn for_history() -> Self {
        Self::with_style(Style::History)
    }

    /// Returns a masker whose output [`restore`](super::restore) can complete again.
    #[must_use]
    pub const fn with_references() -> Self {
        Self::with_style(Style::Reference)
    }

    const fn with_style(style: Style) -> Self {
        Self {
            style,
            own_values: None,
            replacements: BTreeMap::new(),
            labels: BTreeSet::new(),
            is_in_private_key: false,
            is_in_course: OnceCell::new(),
        }
    }

    /// Masks one more value, in this masker only. One of fewer than four bytes is ignored.
    pub fn add(&mut self, value: &str) {
        if value.len() >= VALUE_BYTES_MIN {
            Arc::make_mut(self.own_values.get_or_insert_with(registry::dictionary)).add(value);
        }
    }

    /// Returns whether any string in a variable with this name is a secret.
    #[must_use]
    pub fn is_secret_name(&self, name: &str) -> bool {
        find_secret_name(name).is_some() && !(is_session_or_token(name) && self.is_in_course())
    }

    /// Returns whether a value is a key, given a name that may also be harmless, such as `MAP_KEY`.
    #[must_use]
    pub fn is_key(&self, name: &str, value: &str) -> bool {
        looks_generated(value)
            && !is_session_or_token(name)
            && labels::judge(name, value, Syntax::Loose).is_some()
    }

    /// Returns the secrets in a text.
    #[must_use]
    pub fn find<'t>(&self, text: &'t str) -> Vec<&'t str> {
        self.ranges(text).into_iter().map(|range| &text[range]).collect()
    }

    /// Returns the secrets in source code.
    #[must_use]
    pub fn find_in_source<'t>(&self, source: &'t str) -> Vec<&'t str> {
        self.ranges_in_source(source).into_iter().map(|range| &source[range]).collect()
    }

    /// Masks any text. Its lines keep their numbers.
    pub fn text<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        self.replace(text, &self.ranges(text))
    }

    /// Like [`Masker::text`], but also masks the constants whose names suggest a secret.
    pub fn source<'t>(&mut self, source: &'t str) -> Cow<'t, str> {
        self.replace(source, &self.ranges_in_source(source))
    }

    /// Masks the strings in JSON or EDN. The layout and the numbers are kept.
    pub fn json<'t>(&mut self, json: &'t str) -> Cow<'t, str> {
        let dictionary = self.dictionary();
        let mut masked = String::new();
        let mut copied = 0;
        let mut end = 0;
        for line in json.split_inclusive('\n') {
            let start = end;
            end += line.len();

            // Most lines have no secret, and no escape that could hide one.
            let may_have_secret = self.is_in_private_key
                || line.contains('\\')
                || line.contains(PRIVATE_KEY)
                || !search::find(line, &dictionary, &|| self.is_in_course()).is_empty();
            if !may_have_secret {
                continue;
            }

            // An operation's value needs the same mask under any name, to keep its verdict.
            let uses_names = self.style != Style::History && !line.contains(OPERATION_MARK);
            let mut position = start;
            while let Some(string) = next_string(&json[..end], position) {
                position = string.end;
                if let Some(new) = self.mask_string(json, string.clone(), uses_names) {
                    masked.extend([&json[copied..string.start], &new]);
                    copied = string.end;
                }
            }
        }
        if copied == 0 { json.into() } else { (masked + &json[copied..]).into() }
    }

    /// Masks a file according to the extension of its name. Bytes outside UTF-8 are kept.
    pub fn file<'b>(&mut self, name: &Path, bytes: &'b [u8]) -> Cow<'b, [u8]> {
        match name.extension().and_then(|extension| extension.to_str()) {
            Some("png") => bytes.into(),
            Some("json" | "jsonl" | "edn") => self.mask_bytes(bytes, Self::json),
            _ => self.mask_bytes(bytes, Self::text),
        }
    }

    fn mask_bytes<'b>(
        &mut self,
        bytes: &'b [u8],
        mask: for<'t> fn(&mut Self, &'t str) -> Cow<'t, str>,
    ) -> Cow<'b, [u8]> {
        if let Ok(text) = str::from_utf8(bytes) {
            return match mask(self, text) {
                Cow::Borrowed(_) => bytes.into(),
                Cow::Owned(masked) => masked.into_bytes().into(),
            };
        }

        // A damaged file has no reliable strings.
        let mut masked = Vec::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            masked.extend(self.text(chunk.valid()).as_bytes());
            masked.extend(chunk.invalid());
        }
        if masked == bytes { bytes.into() } else { masked.into() }
    }

    /// Returns the new form of the string at this range, which includes its quotes, if it changes.
    fn mask_string(
        &mut self,
        json: &str,
        string: Range<usize>,
        uses_names: bool,
    ) -> Option<String> {
        let literal = &json[string.clone()];
        let contents = &literal[1..literal.len() - 1];
        let decoded = contents.contains('\\').then(|| serde_json::from_str(literal).ok()).flatten();
        let text: Cow<'_, str> = decoded.map_or(contents.into(), Cow::Owned);
        if text.len() < VALUE_BYTES_MIN {
            return None;
        }

        let (name, is_field) = previous_string(&json[..string.start]);
        let is_named = uses_names
            && is_field
            && labels::judge(name, &text, Syntax::Exact) == Some(Certainty::Certain);
        let masked = if is_named || self.is_line_of_private_key(&text) {
            self.replacement(&text)
        } else {
            // A password such as `invoke` must not change the keys and tags of squall's formats.
            let may_be_tag = || name != "text" && find_secret_name(name).is_none();
            match self.text(&text) {
                Cow::Owned(masked) if !is_plain(&text) || !may_be_tag() => masked,
                _ => return None,
            }
        };
        Some(serde_json::Value::from(masked).to_string())
    }

    /// Follows a private key through consecutive strings.
    fn is_line_of_private_key(&mut self, text: &str) -> bool {
        if let Some(marker) = text.rfind(PRIVATE_KEY) {
            self.is_in_private_key = opens_private_key(&text[..marker]);
        }
        self.is_in_private_key
            && text.bytes().all(is_base64)
            && (text.len() >= KEY_LINE_BYTES_MIN || text.ends_with('='))
    }

    fn ranges(&self, text: &str) -> Vec<Range<usize>> {
        if text.len() < VALUE_BYTES_MIN {
            return Vec::new();
        }
        search::merge(search::find(text, &self.dictionary(), &|| self.is_in_course()))
    }

    fn ranges_in_source(&self, source: &str) -> Vec<Range<usize>> {
        let mut constants = source::constants(source);
        constants.retain(|constant| constant.is_secret(&|name| self.is_secret_name(name)));

        let mut ranges = self.ranges(source);
        ranges.extend(constants.into_iter().map(|constant| constant.range));
        search::merge(ranges)
    }

    fn replace<'t>(&mut self, text: &'t str, secrets: &[Range<usize>]) -> Cow<'t, str> {
        if secrets.is_empty() {
            return text.into();
        }

        let mut masked = String::with_capacity(text.len());
        let mut copied = 0;
        for secret in secrets {
            assert!(copied <= secret.start, "the secrets are sorted, and do not overlap");
            masked.push_str(&text[copied..secret.start]);
            masked.push_str(&self.replacement(&text[secret.clone()]));
            copied = secret.end;

            // A digit after a number would make it that of another secret.
            let is_digit = |next: char| next.is_ascii_digit();
            let is_numbered = matches!(self.style, Style::Numbered | Style::History);
            if is_numbered && text[copied..].starts_with(is_digit) {
                masked.push('*');
            }
            if self.style != Style::Reference {
                masked.extend(text[secret.clone()].matches('\n'));
            }
        }
        (masked + &text[copied..]).into()
    }

    fn replacement(&mut self, secret: &str) -> String {
        if let Some(known) = self.replacements.get(secret) {
            return known.clone();
        }
        let replacement = match self.style {
            Style::Plain => return MASK.to_owned(),
            Style::Numbered | Style::History => self.numbered_mask(secret),
            Style::Reference => references::refer_to(secret),
        };
        self.replacements.insert(secret.to_owned(), replacement.clone());
        replacement
    }

    /// A long key has the same mask in every file, unless an earlier one has taken that.
    fn numbered_mask(&mut self, secret: &str) -> String {
        match references::fingerprint(secret).map(|hash| hash % LABELS) {
            Some(label) if self.labels.insert(label) => format!("{MASK}#{label:04}"),
            _ => format!("{MASK}{}", self.replacements.len() + 1),
        }
    }

    /// Values may be registered while a file is being written, so they are fetched each time.
    fn dictionary(&self) -> Arc<Dictionary> {
        self.own_values.clone().unwrap_or_else(registry::dictionary)
    }

    fn is_in_course(&self) -> bool {
        *self.is_in_course.get_or_init(super::is_in_course)
    }
}

/// Returns the range of the next string in JSON, with its quotes.
fn next_string(json: &str, position: usize) -> Option<Range<usize>> {
    let start = position + json[position..].find('"')?;
    let end = start + 1 + quoted_length(&json[start + 1..], "\"")?;
    json[end..].starts_with('"').then_some(start..end + 1)
}

/// Returns the string that directly precedes a value, and whether it is the value's key.
fn previous_string(before: &str) -> (&str, bool) {
    let before = before.trim_ascii_end();
    let string = before.strip_suffix([':', ',']).and_then(|rest| rest.strip_suffix('"'));
    (string.and_then(|rest| rest.rsplit('"').next()).unwrap_or_default(), before.ends_with(':'))
}

impl<W: Write> MaskedLines<W> {
    /// Wraps a file. Only complete lines reach it.
    pub const fn new(file: W, masker: Masker) -> Self {
        Self { file, masker, partial: Vec::new() }
    }
}

impl<W: Write> Write for MaskedLines<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let (lines, rest) = bytes.split_at(complete);
        if !lines.is_empty() {
            self.partial.extend(lines);
            let written = self.file.write_all(&self.masker.mask_bytes(&self.partial, Masker::json));
            self.partial.clear();
            written?;
        }
        self.partial.extend(rest);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

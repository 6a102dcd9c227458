//! The values that are known to be secret, and the filter that makes a search fast.
//!
//! A search looks up every three consecutive bytes of a text in one table. Only a hit leads to a
//! rule, so its cost hardly depends on the number of values and formats.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{formats, labels, search};

/// A shorter value would match unrelated text, unless it is a whole string.
pub(super) const EMBEDDED_BYTES_MIN: usize = 6;
/// A shorter value is a name or an id.
pub(super) const VALUE_BYTES_MIN: usize = 4;
/// This much of a value counts as that value where a string or a line ends.
const PART_BYTES_MIN: usize = 16;
/// A word or a number up to this length may also be a part of an unrelated name.
const PLAIN_BYTES_MAX: usize = 12;
const URL_ESCAPES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The flags of the filter, one for each rule that may apply at a position.
pub(super) const VALUE: u8 = 1;
pub(super) const FORMAT: u8 = 2;
pub(super) const NAME: u8 = 4;
pub(super) const CONTEXT: u8 = 8;

/// A window has the low five bits of three bytes, so it ignores the case of letters.
pub(super) const WINDOW_BYTES: usize = 3;
pub(super) const WINDOWS: usize = 1 << 15;

#[derive(Clone, Debug)]
pub(super) struct Dictionary {
    /// Every spelling of every value, in sorted order.
    values: Vec<String>,
    /// The flags of each window.
    pub(super) filter: Vec<u8>,
}

/// Returns the window that follows `window` if the next byte is `byte`.
pub(super) const fn advance(window: usize, byte: u8) -> usize {
    (window << 5 | (byte & 31) as usize) & (WINDOWS - 1)
}

/// Returns whether a value is a short word or number.
pub(super) fn is_plain(text: &str) -> bool {
    text.len() <= PLAIN_BYTES_MAX
        && (text.bytes().all(|byte| byte.is_ascii_lowercase())
            || text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl Dictionary {
    pub(super) fn new() -> Self {
        let mut dictionary = Self { values: Vec::new(), filter: vec![0; WINDOWS] };
        for start in formats::starts() {
            dictionary.flag(&start, FORMAT);
        }
        for term in labels::TERM_STARTS {
            dictionary.flag(term.as_bytes(), NAME);
        }
        for context in search::CONTEXTS {
            dictionary.flag(context.as_bytes(), CONTEXT);
        }
        dictionary
    }

    /// Adds a value, as it is and with the escapes of JSON, URLs and XML.
    pub(super) fn add(&mut self, value: &str) {
        assert!(value.len() >= VALUE_BYTES_MIN, "a value fills a window");
        for spelling in spellings(value) {
            if let Err(index) = self.values.binary_search(&spelling) {
                self.flag(spelling.as_bytes(), VALUE);
                self.values.insert(index, spelling);
            }
        }
    }

    /// Removes the values with which a public name starts.
    pub(super) fn remove_starts_of(&mut self, name: &str) {
        self.values.retain(|value| !name.starts_with(value));
    }

    pub(super) fn contains(&self, value: &str) -> bool {
        self.values.binary_search_by(|known| known.as_str().cmp(value)).is_ok()
    }

    pub(super) fn values(&self) -> &[String] {
        &self.values
    }

    /// Returns the end of the longest value at `start`, which may have been truncated.
    pub(super) fn match_at(&self, text: &str, start: usize) -> Option<usize> {
        let (before, rest) = text.split_at_checked(start)?;

        // The neighbors in sorted order have the longest start in common with the text.
        let next = self.values.partition_point(|value| value.as_str() <= rest);
        let neighbors = self.values[next.saturating_sub(1)..].iter().take(2);
        let common = neighbors.map(|value| common_length(value, rest)).max()?;
        let after = &rest[common..];
        let is_truncated = common >= EMBEDDED_BYTES_MIN && starts_with_ellipsis(after)
            || common >= PART_BYTES_MIN && (after.is_empty() || after.starts_with(['"', '\n']));
        if is_truncated {
            return Some(start + common);
        }

        // Each round shortens the candidate to what it shares with the value before it.
        let mut candidate = &rest[..common];
        while candidate.len() >= VALUE_BYTES_MIN {
            let next = self.values.partition_point(|value| value.as_str() <= candidate);
            let value = &self.values[next.checked_sub(1)?];
            if candidate.starts_with(value) {
                let after = &rest[value.len()..];
                return is_delimited(value, before, after).then_some(start + value.len());
            }
            candidate = &candidate[..common_length(value, candidate)];
        }
        None
    }

    fn flag(&mut self, start: &[u8], flag: u8) {
        let window = start[..WINDOW_BYTES].iter().fold(0, |window, byte| advance(window, *byte));
        self.filter[window] |= flag;
    }
}

pub(super) fn starts_with_ellipsis(text: &str) -> bool {
    // `strace` and its like put the dots after the closing quote.
    text.starts_with('…') || text.strip_prefix('"').unwrap_or(text).starts_with("...")
}

/// Returns whether an occurrence of a weak value is more than a part of an unrelated word.
fn is_delimited(value: &str, before: &str, after: &str) -> bool {
    if value.len() < EMBEDDED_BYTES_MIN {
        let quotes = ['"', '\''];
        return before.is_empty() && after.is_empty()
            || before.ends_with(quotes) && after.starts_with(quotes);
    }
    let is_in_name = |letter: char| letter.is_alphanumeric() || "-_".contains(letter);
    !is_plain(value) || !before.ends_with(is_in_name) && !after.starts_with(is_in_name)
}

/// Returns the number of bytes in the characters with which both texts start.
fn common_length(one: &str, other: &str) -> usize {
    let bytes = one.bytes().zip(other.bytes()).take_while(|(own, others)| own == others).count();
    one.floor_char_boundary(bytes)
}

fn spellings(value: &str) -> [String; 5] {
    let quoted = serde_json::Value::from(value).to_string();
    let json = &quoted[1..quoted.len() - 1];

    // Python escapes every character outside ASCII.
    let escape = |unit: u16| match u8::try_from(unit).ok().filter(u8::is_ascii) {
        Some(byte) => char::from(byte).to_string(),
        None => format!("\\u{unit:04x}"),
    };
    let ascii_json = json.encode_utf16().map(escape).collect();

    let url = utf8_percent_encode(value, URL_ESCAPES).to_string();
    let xml = value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    [value.to_owned(), json.to_owned(), ascii_json, url, xml.replace('"', "&quot;")]
}

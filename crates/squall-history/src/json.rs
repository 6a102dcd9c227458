//! Converts between JSON and [`Value`], using `serde_json`.
//!
//! There are two parsing paths. The **fast** path makes a single pass, but receives any number
//! outside `i64` and `u64` as a lossy float. On such a number, or on any error, parsing restarts on
//! the **exact** path. That path splits each array and object into the source text of its members,
//! and parses numbers from their text. It makes one pass per nesting level, up to
//! `JSON_DEPTH_MAX`.
//!
//! Any input yields a value or a [`ParseError`]. If an object repeats a key, the last value wins.

use std::borrow::Cow;
use std::fmt::{self, Write as _};
use std::io;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use squall_collections::{SortedSet, sort};

use crate::lookalikes::diagnose_json_mistake;
use crate::problem::ParseError;
use crate::value::Value;

/// Maximum nesting depth of arrays and objects.
pub(crate) const JSON_DEPTH_MAX: usize = 128;

impl Value {
    /// Parses a single JSON value, which may be surrounded by whitespace.
    ///
    /// # Errors
    /// Fails if the text is not valid JSON, or is nested deeper than `JSON_DEPTH_MAX`.
    pub fn from_json(text: impl AsRef<[u8]>) -> Result<Self, ParseError> {
        ParserState::default().parse(text.as_ref())
    }

    /// Formats the value as JSON on one line. Keywords and symbols become strings, sets become
    /// sorted arrays, and other map keys become strings of EDN.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut out = String::new();
        self.write_json(&mut out);
        out
    }

    /// Appends the output of [`Value::to_json`] to `out`.
    pub fn write_json(&self, out: &mut String) {
        write_value(self, out, false);
    }

    /// Like [`Value::write_json`], but preserves map entries. A map becomes an array of pairs if a
    /// key is not a string, keyword or symbol, or if two keys would collide (`:a` and `"a"`).
    pub fn write_json_pairs(&self, out: &mut String) {
        write_value(self, out, true);
    }
}

/// A parser for many JSON documents that interns recurring short strings and lists.
#[derive(Default)]
pub struct JsonReader(ParserState);

impl JsonReader {
    /// Parses a single JSON value, which may be surrounded by whitespace.
    ///
    /// # Errors
    /// Fails if the text is not valid JSON, or is nested deeper than `JSON_DEPTH_MAX`.
    pub fn read(&mut self, text: impl AsRef<[u8]>) -> Result<Value, ParseError> {
        self.0.grow_tables();
        self.0.parse(text.as_ref())
    }
}

impl fmt::Debug for JsonReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JsonReader").finish_non_exhaustive()
    }
}

fn write_value(value: &Value, out: &mut String, pairs: bool) {
    match value {
        Value::Nil => out.push_str("null"),
        Value::Bool(true) => out.push_str("true"),
        Value::Bool(false) => out.push_str("false"),
        Value::Int(int) => push_integer(out, *int),
        Value::Number(number) => out.push_str(number.as_str()),
        Value::Str(text) | Value::Keyword(text) | Value::Symbol(text) => write_string(text, out),
        Value::List(items) => write_array(items.iter(), out, pairs),
        Value::Set(items) => {
            let mut items: Vec<&Value> = items.iter().collect();
            sort::ascending(&mut items);
            write_array(items.into_iter(), out, pairs);
        }
        Value::Map(members) if pairs && !has_distinct_string_keys(members) => {
            let list = members.iter().map(|(k, v)| Value::list([k.clone(), v.clone()])).collect();
            write_value(&list, out, pairs);
        }
        Value::Map(members) => {
            for (i, (key, value)) in members.iter().enumerate() {
                out.push(if i == 0 { '{' } else { ',' });
                match key.as_text() {
                    Some(text) => write_string(text, out),
                    None => write_string(&key.to_edn(), out),
                }
                out.push(':');
                write_value(value, out, pairs);
            }
            out.push_str(if members.is_empty() { "{}" } else { "}" });
        }
    }
}

/// Returns whether the keys can be written as distinct JSON strings.
fn has_distinct_string_keys(members: &[(Value, Value)]) -> bool {
    let mut names = SortedSet::new();
    members.iter().all(|(key, _)| key.as_text().is_some_and(|name| names.insert(name)))
}

fn write_array<'v>(items: impl Iterator<Item = &'v Value>, out: &mut String, pairs: bool) {
    out.push('[');
    for (i, item) in items.enumerate() {
        if i > 0 {
            out.push(',');
        }
        write_value(item, out, pairs);
    }
    out.push(']');
}

/// Appends `text` as a JSON string.
pub(crate) fn write_string(text: &str, out: &mut String) {
    serde_json::to_writer(StringWriter(out), text).expect("writing a string to memory cannot fail");
}

/// An adapter that appends serde_json's output, which is always UTF-8, to a `String`.
struct StringWriter<'s>(&'s mut String);

impl io::Write for StringWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.push_str(std::str::from_utf8(bytes).map_err(io::Error::other)?);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Appends a value's `Display` output to a string.
pub(crate) fn push_display(out: &mut String, thing: impl fmt::Display) {
    write!(out, "{thing}").expect("writing to a String cannot fail");
}

/// Appends the digits of an integer.
pub(crate) fn push_integer(out: &mut String, integer: impl itoa::Integer) {
    out.push_str(itoa::Buffer::new().format(integer));
}

/// Converts bytes to a string, or returns an error at the first invalid byte.
pub(crate) fn decode_utf8(bytes: &[u8]) -> Result<&str, ParseError> {
    std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        let message = match bytes[at..] {
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
                "the file switches from UTF-8 to UTF-16, as after appending with `>>` in \
                 PowerShell"
            }
            _ => "this byte is not UTF-8; save the file as UTF-8",
        };
        ParseError::at_offset(bytes, at, message)
    })
}

/// Parses a single JSON value on the fast path. An error may only mean that the exact path is
/// needed.
pub(crate) fn parse_fast<'de, S: DeserializeSeed<'de>>(
    text: &'de str,
    seed: S,
) -> Result<S::Value, serde_json::Error> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let value = seed.deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

/// Maximum number of interned strings, and of interned lists.
const INTERNED_MAX: usize = 1 << 16;
/// Maximum number of interned transactions and steps. They recur only in a prompt response, and a
/// small table stays in the CPU cache: dropping an uncached list costs more than allocating a new
/// one.
const INTERNED_STEPS_MAX: usize = 1 << 10;
/// Number of table slots allocated per line read.
const SLOTS_PER_LINE: usize = 16;
/// Number of lists per hash bucket. With only one, a fifth of 30,000 lists would be reallocated on
/// every use.
const LISTS_PER_HASH: usize = 4;
const _: () = assert!(SLOTS_PER_LINE.is_multiple_of(LISTS_PER_HASH));
const _: () = assert!(INTERNED_MAX.is_power_of_two() && SLOTS_PER_LINE.is_power_of_two());
/// Maximum length of an interned string. Longer ones rarely repeat.
const INTERNED_BYTES_MAX: usize = 24;
/// Maximum length of an interned list. Longer ones rarely repeat.
const INTERNED_ITEMS_MAX: usize = 32;

/// The parser state that is reused between lines. It interns short strings and lists, such as
/// function names and the arguments that responses echo.
#[derive(Default)]
pub(crate) struct ParserState {
    /// Parsed values that are not yet part of a collection, such as the elements of an open array.
    /// It may be non-empty after an error.
    pub stack: Vec<Value>,
    /// Whether a finished object had a duplicate key.
    pub has_name_twice: bool,
    lines_count: usize,
    /// Hash tables of the most recent strings and lists. Interning is disabled while they are
    /// empty.
    strings: Vec<Value>,
    lists: Vec<Value>,
    /// Extra hash bits for each interned list. Most lists are new, and comparing tags first avoids
    /// a cache miss for each list in the bucket.
    tags: Vec<u32>,
}

impl ParserState {
    /// Grows the tables before the next line is parsed. They grow gradually, since allocating them
    /// in full takes longer than parsing a short file.
    pub(crate) fn grow_tables(&mut self) {
        self.lines_count += 1;
        let places = self.lines_count.saturating_mul(SLOTS_PER_LINE).min(INTERNED_MAX);
        if self.lines_count.is_power_of_two() && self.strings.len() < places {
            self.strings.resize(places, Value::Nil);
            self.lists.resize(places, Value::Nil);
            self.tags.resize(places, 0);
        }
    }

    /// Parses a value on the fast path, falling back to the exact path.
    fn parse(&mut self, text: &[u8]) -> Result<Value, ParseError> {
        let text = decode_utf8(text)?;
        self.stack.clear();
        match self.parse_value_fast(text) {
            Ok(value) => Ok(value),
            Err(error) => JsonFragment::from_failed_fast_parse(text, &error)?.parse_value(self),
        }
    }

    /// Parses a value on the fast path.
    fn parse_value_fast(&mut self, text: &str) -> Result<Value, serde_json::Error> {
        parse_fast(text, FastVisitor { memory: self })?;
        Ok(self.pop_value())
    }

    /// Removes and returns the last parsed value.
    pub(crate) fn pop_value(&mut self) -> Value {
        self.stack.pop().unwrap_or_default()
    }

    fn intern_string(&mut self, text: &str) -> Value {
        if self.strings.is_empty() || text.len() > INTERNED_BYTES_MAX {
            return Value::str(text);
        }
        let words = text.as_bytes().chunks(8).map(|chunk| {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            u64::from_le_bytes(word)
        });
        let place = slot_index(words.fold(0, hash_word), self.strings.len());
        if !matches!(&self.strings[place], Value::Str(known) if **known == *text) {
            self.strings[place] = Value::str(text);
        }
        self.strings[place].clone()
    }

    /// Builds a map, and records whether it had a duplicate key.
    fn build_map(&mut self, pairs: Vec<(Value, Value)>) -> Value {
        let count = pairs.len();
        let map = Value::map(pairs);
        self.has_name_twice |= matches!(&map, Value::Map(kept) if kept.len() < count);
        map
    }

    /// Pops the stack from `start` into a list, interning it if possible.
    fn pop_list(&mut self, start: usize) -> Value {
        let items = &self.stack[start..];
        let is_short = items.len() <= INTERNED_ITEMS_MAX && !self.lists.is_empty();
        let hash = if is_short { items.iter().try_fold(0, hash_value) } else { None };
        let Some(hash) = hash else { return Value::list(self.stack.drain(start..)) };
        let is_step = matches!(items, [Value::Str(_), _, _] | [Value::List(_), ..]);
        let places = if is_step { INTERNED_STEPS_MAX } else { INTERNED_MAX };
        let first =
            slot_index(hash, self.lists.len().min(places)) / LISTS_PER_HASH * LISTS_PER_HASH;
        let places = first..first + LISTS_PER_HASH;
        let (tags, bucket) = (&mut self.tags[places.clone()], &mut self.lists[places]);
        let tag = hash_tag(hash);
        let is_it = |(&other, bucket): (&u32, &Value)| {
            other == tag && matches!(bucket, Value::List(known) if **known == *items)
        };
        // A hit moves to the front of the bucket, and a miss evicts the last list.
        if let Some(at) = tags.iter().zip(&*bucket).position(is_it) {
            self.stack.truncate(start);
            tags.swap(0, at);
            bucket.swap(0, at);
        } else {
            tags.rotate_right(1);
            tags[0] = tag;
            bucket.rotate_right(1);
            bucket[0] = Value::list(self.stack.drain(start..));
        }
        bucket[0].clone()
    }
}

/// Mixes a value into a hash. Returns `None` if lists that contain it are not interned.
fn hash_value(hash: u64, value: &Value) -> Option<u64> {
    match value {
        Value::Nil => Some(hash_word(hash, 0)),
        Value::Int(int) => Some(hash_word(hash, int.cast_unsigned())),
        // Interned strings and lists can be hashed by address.
        Value::Str(text) if text.len() <= INTERNED_BYTES_MAX => {
            Some(hash_word(hash, text.as_ptr() as u64))
        }
        Value::List(items) if items.len() <= INTERNED_ITEMS_MAX => {
            Some(hash_word(hash, items.as_ptr() as u64))
        }
        _ => None,
    }
}

fn hash_word(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Returns the slot for a hash in a table of size `places`, which must be a power of two.
fn slot_index(hash: u64, places: usize) -> usize {
    usize::try_from(hash >> 40).unwrap_or(0) & (places - 1)
}

/// Returns hash bits that are independent of its [`slot_index`].
fn hash_tag(hash: u64) -> u32 {
    let [_, a, b, c, d, ..] = hash.to_le_bytes();
    u32::from_le_bytes([a, b, c, d])
}

/// The visitor of the fast path. It pushes values onto the stack, since returning them through
/// nested `Result`s would cost more than parsing them.
pub(crate) struct FastVisitor<'s> {
    pub memory: &'s mut ParserState,
}

impl FastVisitor<'_> {
    fn push<E>(self, value: Value) -> Result<(), E> {
        self.memory.stack.push(value);
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for FastVisitor<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FastVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        self.push(Value::Nil)
    }

    fn visit_bool<E>(self, bool: bool) -> Result<(), E> {
        self.push(Value::Bool(bool))
    }

    fn visit_i64<E>(self, int: i64) -> Result<(), E> {
        self.push(Value::Int(int))
    }

    fn visit_u64<E>(self, int: u64) -> Result<(), E> {
        self.push(Value::uint(int))
    }

    fn visit_f64<E: serde::de::Error>(self, _: f64) -> Result<(), E> {
        Err(E::custom("the number needs exact parsing"))
    }

    fn visit_str<E>(self, text: &str) -> Result<(), E> {
        let text = self.memory.intern_string(text);
        self.push(text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let start = self.memory.stack.len();
        while items.next_element_seed(FastVisitor { memory: self.memory })?.is_some() {}
        let list = self.memory.pop_list(start);
        self.push(list)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let mut pairs = Vec::new();
        while let Some(CowStr(key)) = members.next_key()? {
            members.next_value_seed(FastVisitor { memory: self.memory })?;
            let value = self.memory.pop_value();
            pairs.push((self.memory.intern_string(&key), value));
        }
        let map = self.memory.build_map(pairs);
        self.push(map)
    }
}

/// A string, borrowed when it has no escapes.
#[derive(Deserialize)]
struct CowStr<'a>(#[serde(borrow)] Cow<'a, str>);

/// A fragment of the input on the exact path. It is known to be valid JSON, except that its strings
/// may contain unpaired surrogates.
pub(crate) struct JsonFragment<'a> {
    input: &'a str,
    raw: &'a RawValue,
    /// The nesting depth of the fragment.
    depth: usize,
}

impl<'a> JsonFragment<'a> {
    /// Wraps the whole input after the fast path has failed with `error`.
    pub(crate) fn from_failed_fast_parse(
        text: &'a str,
        error: &serde_json::Error,
    ) -> Result<Self, ParseError> {
        match serde_json::from_str(text) {
            Ok(raw) => Ok(Self { input: text, raw, depth: 0 }),
            // Report excessive nesting in preference to any later syntax error.
            Err(_) if error_message(error) == TOO_DEEP => {
                Err(ParseError { message: TOO_DEEP.into(), ..locate_error(text, text, error) })
            }
            Err(error) => Err(locate_error(text, text, &error)),
        }
    }

    /// Wraps the whole input, to be parsed piece by piece.
    pub(crate) fn from_input(text: &'a [u8]) -> Result<Self, ParseError> {
        let input = decode_utf8(text)?;
        let raw =
            serde_json::from_str(input).map_err(|error| locate_error(input, input, &error))?;
        Ok(Self { input, raw, depth: 0 })
    }

    /// Splits the input into whitespace-separated JSON values.
    pub(crate) fn split_values(text: &'a [u8]) -> Result<Vec<Self>, ParseError> {
        let input = decode_utf8(text)?;
        let parts = serde_json::Deserializer::from_str(input).into_iter::<&RawValue>();
        let raw = |raw: Result<_, _>| match raw {
            Ok(raw) => Ok(Self { input, raw, depth: 0 }),
            Err(error) => Err(locate_error(input, input, &error)),
        };
        parts.map(raw).collect()
    }

    /// Returns the fragment's source text.
    pub(crate) fn source_text(&self) -> &'a str {
        self.raw.get()
    }

    /// Returns the fragment's byte offset in the input.
    pub(crate) fn offset(&self) -> usize {
        slice_offset(self.input, self.source_text())
    }

    /// Parses the fragment into a value.
    pub(crate) fn parse_value(&self, memory: &mut ParserState) -> Result<Value, ParseError> {
        let text = self.source_text();
        match text.as_bytes().first() {
            Some(b'[') => {
                let items = self.items()?.into_iter().map(|item| item.parse_value(memory));
                Ok(Value::list(items.collect::<Result<Vec<Value>, _>>()?))
            }
            Some(b'{') => {
                let members = self.members()?.into_iter();
                let pairs =
                    members.map(|(key, part)| Ok((Value::str(key), part.parse_value(memory)?)));
                let pairs = pairs.collect::<Result<Vec<_>, _>>()?;
                Ok(memory.build_map(pairs))
            }
            Some(b'-' | b'0'..=b'9') => {
                Value::number(text).ok_or_else(|| self.error("not a valid JSON number"))
            }
            _ => memory
                .parse_value_fast(text)
                .map_err(|error| locate_error(self.input, text, &error)),
        }
    }

    /// Returns the elements of an array.
    pub(crate) fn items(&self) -> Result<Vec<Self>, ParseError> {
        let text = self.source_text();
        if !text.starts_with('[') {
            return Err(self.error("expected an array"));
        }
        let items: Vec<&RawValue> = self.check_depth(serde_json::from_str(text))?;
        Ok(items.into_iter().map(|part| self.child(part)).collect())
    }

    /// Returns the members of an object in source order.
    pub(crate) fn members(&self) -> Result<Vec<(Cow<'a, str>, Self)>, ParseError> {
        let text = self.source_text();
        if !text.starts_with('{') {
            return Err(self.error("expected an object"));
        }
        let RawMembers(members) = self.check_depth(serde_json::from_str(text))?;
        Ok(members.into_iter().map(|(key, part)| (key, self.child(part))).collect())
    }

    /// Returns the parsed contents of a collection, unless it is nested too deeply.
    fn check_depth<T>(&self, parsed: Result<T, serde_json::Error>) -> Result<T, ParseError> {
        if self.depth == JSON_DEPTH_MAX {
            return Err(self.error(TOO_DEEP));
        }
        parsed.map_err(|error| locate_error(self.input, self.source_text(), &error))
    }

    fn child(&self, raw: &'a RawValue) -> Self {
        Self { input: self.input, raw, depth: self.depth + 1 }
    }

    fn error(&self, message: &'static str) -> ParseError {
        ParseError::at_offset(self.input.as_bytes(), self.offset(), message)
    }
}

/// The keys of an object, each with the source text of its value.
struct RawMembers<'a>(Vec<(Cow<'a, str>, &'a RawValue)>);

impl<'de: 'a, 'a> Deserialize<'de> for RawMembers<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de: 'a, 'a> Visitor<'de> for RawMembers<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some((CowStr(key), part)) = members.next_entry()? {
            self.0.push((key, part));
        }
        Ok(self)
    }
}

const TOO_DEEP: &str = "nested more than 128 levels deep";
const _: () = assert!(JSON_DEPTH_MAX == 128, "TOO_DEEP must state the limit");

/// Returns the offset of `part`, which must be a slice of `whole`.
fn slice_offset(whole: &str, part: &str) -> usize {
    part.as_ptr().addr() - whole.as_ptr().addr()
}

/// Converts a serde_json error in `part` to an error with a position in `whole`.
fn locate_error(whole: &str, part: &str, error: &serde_json::Error) -> ParseError {
    let inside = if error.is_eof() {
        part.len()
    } else {
        // The column counts bytes up to and including the offending one, which may be a newline.
        let lines = part.split_inclusive('\n').take(error.line().saturating_sub(1));
        let before: usize = lines.map(str::len).sum();
        (before + error.column()).saturating_sub(1)
    };
    let at = slice_offset(whole, part) + inside;
    let (before, rest) = whole.split_at_checked(at).unwrap_or((whole, ""));
    let message = if rest.starts_with(['}', ']']) && before.trim_ascii_end().ends_with(',') {
        Cow::Borrowed(TRAILING_COMMA)
    } else {
        diagnose_json_mistake(rest).map_or_else(|| error_message(error), Cow::Borrowed)
    };
    ParseError::at_offset(whole.as_bytes(), at, message)
}

/// Returns serde_json's message without its position, reworded to avoid parser jargon.
fn error_message(error: &serde_json::Error) -> Cow<'static, str> {
    let mut text = error.to_string();
    text.truncate(text.rfind(" at line ").unwrap_or(text.len()));
    match MESSAGE_REWRITES.iter().find(|(known, _)| *known == text) {
        Some((_, plain)) => Cow::Borrowed(plain),
        None => Cow::Owned(text),
    }
}

/// serde_json's messages and their replacements.
const MESSAGE_REWRITES: &[(&str, &str)] = &[
    ("EOF while parsing a list", "the input ends inside an array"),
    ("EOF while parsing an object", "the input ends inside an object"),
    ("EOF while parsing a string", "the input ends inside a string"),
    ("EOF while parsing a value", "expected a value, found the end of the input"),
    ("control character (\\u0000-\\u001F) found while parsing a string", CONTROL_CHARACTER),
    ("expected ident", "expected true, false or null"),
    ("expected `,` or `]`", "expected a comma or `]`"),
    ("expected `,` or `}`", "expected a comma or `}`"),
    ("expected `:`", "expected a colon after the name"),
    ("expected value", "expected a value"),
    ("invalid escape", "unknown escape in a string"),
    ("key must be a string", "expected a name in double quotes"),
    ("lone leading surrogate in hex escape", "the escape is only half of a surrogate pair"),
    ("recursion limit exceeded", TOO_DEEP),
    ("trailing characters", "unexpected text after the end of the value"),
    ("trailing comma", TRAILING_COMMA),
    ("unexpected end of hex escape", "the escape is only half of a surrogate pair"),
];
const TRAILING_COMMA: &str = "JSON does not allow a trailing comma";
const CONTROL_CHARACTER: &str = "a string contains a control character; use an escape such as \\n";

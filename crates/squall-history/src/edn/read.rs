//! A complete EDN parser with limits on depth and size. Any input yields forms or a [`ParseError`].

use std::sync::Arc;

use squall_collections::sort;

use super::literals;
use super::write::is_keyword_name;
use crate::lookalikes::{find_typographic_quote, non_ascii_space_len};
use crate::problem::ParseError;
use crate::value::Value;

/// Maximum nesting depth of collections, tags and discards.
pub(crate) const EDN_DEPTH_MAX: usize = 64;
/// Maximum size of a single form.
const FORM_BYTES_MAX: usize = 64 << 20;

impl Value {
    /// Parses a single EDN form, which may be surrounded by whitespace and comments.
    ///
    /// # Errors
    /// Fails if the text is not valid EDN, or is nested deeper than `EDN_DEPTH_MAX`.
    pub fn from_edn(text: impl AsRef<[u8]>) -> Result<Self, ParseError> {
        let mut reader = EdnReader::new(text.as_ref());
        let value = reader.next_form()?.ok_or_else(|| reader.error("expected a value"))?;
        match reader.next_form()? {
            None => Ok(value),
            Some(_) => Err(reader.error("unexpected text after the end of the value")),
        }
    }
}

/// A parser for a sequence of EDN forms.
///
/// Forms are parsed as in Clojure. Characters, ratios, `##Inf`, dates, UUIDs and Java objects have
/// no [`Value`] variant, and become symbols in a canonical spelling. Metadata is dropped. If a map
/// repeats a key, the last value wins, whereas Clojure fails.
#[derive(Debug)]
pub struct EdnReader<'a> {
    bytes: &'a [u8],
    position: usize,
    depth: usize,
    form_start: usize,
    /// A key that occurred twice in a map.
    duplicate_key: Option<Value>,
}

/// The next item in the input.
enum Token {
    Form(Value),
    /// A closing bracket, not yet consumed.
    Close(u8),
    End,
}

impl<'a> EdnReader<'a> {
    /// Creates a reader at the start of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, position: 0, depth: 0, form_start: 0, duplicate_key: None }
    }

    /// Returns the next top-level form, or `None` at the end of the input.
    ///
    /// # Errors
    /// Fails if the text is not valid EDN. The reader must not be used afterwards.
    pub fn next_form(&mut self) -> Result<Option<Value>, ParseError> {
        self.skip_space();
        self.form_start = self.position;
        self.depth = 0;
        match self.next_token()? {
            Token::Form(value) => Ok(Some(value)),
            Token::End => Ok(None),
            Token::Close(_) => Err(self.error("unmatched closing bracket")),
        }
    }

    /// Returns the number of bytes consumed so far.
    #[must_use]
    pub fn offset(&self) -> usize {
        self.position
    }

    /// Returns the offset of the last form that was read or failed to parse.
    pub(crate) fn form_offset(&self) -> usize {
        self.form_start
    }

    /// Returns a duplicate map key found since the last call, if any.
    pub(crate) fn take_duplicate_key(&mut self) -> Option<Value> {
        self.duplicate_key.take()
    }

    /// Consumes a `[` or `(` if one is next, so that the sequence's forms can be read one by one.
    pub(crate) fn enter_sequence(&mut self) -> bool {
        self.skip_space();
        let found = matches!(self.bytes.get(self.position), Some(b'[' | b'('));
        self.position += usize::from(found);
        found
    }

    /// Consumes a `]` or `)` if one is next, and returns whether it did.
    ///
    /// # Errors
    /// Fails if a discarded form before the bracket is invalid.
    pub(crate) fn leave_sequence(&mut self) -> Result<bool, ParseError> {
        loop {
            self.skip_space();
            match self.bytes.get(self.position) {
                Some(b']' | b')') => {
                    self.position += 1;
                    return Ok(true);
                }
                // A discarded form may be the last thing in a sequence.
                Some(b'#') if self.bytes.get(self.position + 1) == Some(&b'_') => {
                    self.form_start = self.position;
                    self.skip_discarded()?;
                }
                _ => return Ok(false),
            }
        }
    }

    fn next_token(&mut self) -> Result<Token, ParseError> {
        loop {
            self.skip_space();
            if self.position - self.form_start > FORM_BYTES_MAX {
                return Err(self.error("the value is larger than 64 MiB"));
            }
            let value = match self.bytes.get(self.position).copied() {
                None => return Ok(Token::End),
                Some(c @ (b')' | b']' | b'}')) => return Ok(Token::Close(c)),
                Some(b'(') => Value::List(self.read_sequence(b')')?.into()),
                Some(b'[') => Value::List(self.read_sequence(b']')?.into()),
                Some(b'{') => self.read_map("")?,
                Some(b'"') => Value::Str(self.read_string()?.into()),
                Some(b'\\') => self.read_character()?,
                Some(b':') => self.read_keyword()?,
                Some(b'^') => self.read_after_metadata(1)?,
                Some(b'#') => match self.read_dispatch()? {
                    Some(value) => value,
                    None => {
                        if self.depth == 0 {
                            self.skip_space();
                            self.form_start = self.position;
                        }
                        continue;
                    }
                },
                Some(_) => self.read_atom()?,
            };
            return Ok(Token::Form(value));
        }
    }

    /// Reads a required form.
    fn read_form(&mut self) -> Result<Value, ParseError> {
        match self.next_token()? {
            Token::Form(value) => Ok(value),
            Token::Close(_) => Err(self.error("expected a value, found a closing bracket")),
            Token::End => Err(self.error("expected a value, found the end of the input")),
        }
    }

    /// Reads the forms up to `close`. The cursor must be at the opening bracket.
    fn read_sequence(&mut self, close: u8) -> Result<Vec<Value>, ParseError> {
        self.increase_depth()?;
        self.position += 1;
        let mut items = Vec::new();
        loop {
            match self.next_token()? {
                Token::Form(value) => items.push(value),
                Token::Close(c) if c == close => break,
                Token::Close(_) => return Err(self.error("mismatched closing bracket")),
                Token::End => return Err(self.error("a closing bracket is missing")),
            }
        }
        self.position += 1;
        self.depth -= 1;
        Ok(items)
    }

    /// Reads a map. Keys without a namespace of their own are placed in `namespace`.
    fn read_map(&mut self, namespace: &str) -> Result<Value, ParseError> {
        let start = self.position;
        let forms = self.read_sequence(b'}')?;
        if forms.len() % 2 == 1 {
            return Err(ParseError::at_offset(
                self.bytes,
                start,
                "the map has a key without a value",
            ));
        }
        let mut pairs = Vec::with_capacity(forms.len() / 2);
        let mut forms = forms.into_iter();
        while let (Some(key), Some(value)) = (forms.next(), forms.next()) {
            let key = if namespace.is_empty() { key } else { qualify_key(namespace, key) };
            pairs.push((key, value));
        }
        let count = pairs.len();
        let map = Value::map(pairs);
        if matches!(&map, Value::Map(kept) if kept.len() < count) && self.duplicate_key.is_none() {
            self.duplicate_key = Some(Value::Nil);
            self.duplicate_key = Some(self.find_duplicate_key(start, namespace)?);
        }
        Ok(map)
    }

    /// Rereads the map at `start`, and returns its smallest duplicate key.
    fn find_duplicate_key(&mut self, start: usize, namespace: &str) -> Result<Value, ParseError> {
        let end = std::mem::replace(&mut self.position, start);
        let keys = self.read_sequence(b'}')?.into_iter().step_by(2);
        self.position = end;
        let mut keys: Vec<Value> = match namespace {
            "" => keys.collect(),
            _ => keys.map(|key| qualify_key(namespace, key)).collect(),
        };
        sort::ascending(&mut keys);
        let twice = keys.windows(2).find(|pair| pair[0] == pair[1]);
        Ok(twice.map(|pair| pair[0].clone()).unwrap_or_default())
    }

    /// Skips `^metadata` and reads the form after it. `mark_size` is the length of the marker.
    fn read_after_metadata(&mut self, mark_size: usize) -> Result<Value, ParseError> {
        self.increase_depth()?;
        self.position += mark_size;
        self.read_form()?;
        let value = self.read_form()?;
        self.depth -= 1;
        Ok(value)
    }

    /// Reads a form that starts with `#`. Returns `None` for a discarded form.
    fn read_dispatch(&mut self) -> Result<Option<Value>, ParseError> {
        match self.bytes.get(self.position + 1) {
            Some(b'_') => {
                self.skip_discarded()?;
                Ok(None)
            }
            Some(b'{') => {
                self.position += 1;
                Ok(Some(Value::set(self.read_sequence(b'}')?)))
            }
            Some(b'#') => {
                self.position += 2;
                match self.read_symbol_text() {
                    name @ ("Inf" | "-Inf" | "NaN") => {
                        Ok(Some(Value::Symbol(format!("##{name}").into())))
                    }
                    _ => Err(self.error("expected Inf, -Inf or NaN after `##`")),
                }
            }
            Some(b':') => {
                self.position += 2;
                let namespace = self.read_symbol_text();
                self.skip_space();
                if namespace.is_empty() || self.bytes.get(self.position) != Some(&b'{') {
                    return Err(self.error("expected a namespace and a map after `#:`"));
                }
                Ok(Some(self.read_map(namespace)?))
            }
            Some(b'^') => Ok(Some(self.read_after_metadata(2)?)),
            Some(b'<') => Err(self.error("`#<…>` denotes an object that cannot be parsed")),
            Some(c) if c.is_ascii_alphabetic() => {
                let start = self.position;
                self.position += 1;
                let tag = self.read_symbol_text();
                self.increase_depth()?;
                let form = self.read_form()?;
                self.depth -= 1;
                let value = literals::parse_tagged(tag, form);
                value.map(Some).map_err(|message| ParseError::at_offset(self.bytes, start, message))
            }
            _ => Err(self.error("unexpected character after `#`")),
        }
    }

    /// Skips `#_ form`. The cursor must be at the `#`.
    fn skip_discarded(&mut self) -> Result<(), ParseError> {
        self.increase_depth()?;
        self.position += 2;
        self.read_form()?;
        self.depth -= 1;
        Ok(())
    }

    fn read_string(&mut self) -> Result<String, ParseError> {
        self.position += 1;
        let mut text = String::new();
        loop {
            let rest = &self.bytes[self.position..];
            let size = rest.iter().take_while(|b| !matches!(b, b'"' | b'\\')).count();
            text.push_str(self.utf8_slice(self.position, self.position + size)?);
            self.position += size;
            match self.bytes.get(self.position) {
                Some(b'"') => {
                    self.position += 1;
                    return Ok(text);
                }
                Some(_) => text.push(self.read_escape()?),
                None => return Err(self.error("the string has no closing quote")),
            }
        }
    }

    fn read_escape(&mut self) -> Result<char, ParseError> {
        let c = self.bytes.get(self.position + 1).copied();
        self.position += 2;
        Ok(match c {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(c @ (b'"' | b'\\')) => char::from(c),
            Some(b'u') => self.read_unicode_escape()?,
            Some(b'0'..=b'7') => {
                self.position -= 1;
                let rest = &self.bytes[self.position..];
                let digits = rest.iter().take(3).take_while(|b| matches!(b, b'0'..=b'7'));
                let (size, code) = digits
                    .fold((0, 0), |(size, code), b| (size + 1, code * 8 + u32::from(b - b'0')));
                self.position += size;
                let c = char::from_u32(code).filter(|c| *c <= '\u{ff}');
                c.ok_or_else(|| self.error("an octal escape cannot exceed \\377"))?
            }
            _ => return Err(self.error("unknown escape in a string")),
        })
    }

    /// Reads an escape such as `\u0041`, or a surrogate pair of them. The cursor must be just after
    /// the `u`.
    fn read_unicode_escape(&mut self) -> Result<char, ParseError> {
        let start = self.position.saturating_sub(2);
        let wrong = |message| ParseError::at_offset(self.bytes, start, message);
        let unit = |at: usize| {
            let digits = self.bytes.get(at..at + 4).filter(|d| d.iter().all(u8::is_ascii_hexdigit));
            digits
                .and_then(|digits| u32::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok())
        };
        let first =
            unit(self.position).ok_or_else(|| wrong("`\\u` needs four hexadecimal digits"))?;
        if let Some(c) = char::from_u32(first) {
            self.position += 4;
            return Ok(c);
        }
        let behind = self.bytes.get(self.position + 4..).unwrap_or_default();
        let second = behind.starts_with(b"\\u").then(|| unit(self.position + 6)).flatten();
        let second = second.filter(|second| first < 0xdc00 && (0xdc00..0xe000).contains(second));
        let second = second.ok_or_else(|| wrong("the escape is only half of a surrogate pair"))?;
        self.position += 10;
        let code = 0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00);
        char::from_u32(code).ok_or_else(|| self.error("invalid Unicode code point"))
    }

    fn read_character(&mut self) -> Result<Value, ParseError> {
        self.position += 1;
        let start = self.position;
        // The first byte always belongs to the character, as in `\(` and `\"`.
        self.position = (self.position + 1).min(self.bytes.len());
        while self.bytes.get(self.position).is_some_and(|&b| is_symbol_byte(b)) {
            self.position += 1;
        }
        let name = self.utf8_slice(start, self.position)?;
        literals::parse_character(name)
            .map_err(|message| ParseError::at_offset(self.bytes, start, message))
    }

    fn read_keyword(&mut self) -> Result<Value, ParseError> {
        self.position += 1;
        let start = self.position;
        let name = self.read_symbol_text();
        if name.is_empty() || name.starts_with(':') {
            return Err(ParseError::at_offset(
                self.bytes,
                start,
                "expected a keyword name after `:`",
            ));
        }
        Ok(Value::keyword(name))
    }

    /// Reads a number, a symbol, `nil`, `true` or `false`.
    fn read_atom(&mut self) -> Result<Value, ParseError> {
        let start = self.position;
        let text: &str = self.read_symbol_text();
        if text.is_empty() {
            return Err(self.error(match self.bytes.get(self.position) {
                Some(0x1b) => "unexpected terminal color code",
                Some(0) => "unexpected NUL byte; the file may be damaged or partly UTF-16",
                _ => "this character is not valid here in EDN",
            }));
        }
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        if unsigned.starts_with(|c: char| c.is_ascii_digit()) {
            return literals::parse_number(text)
                .map_err(|message| ParseError::at_offset(self.bytes, start, message));
        }
        if let Some((at, message)) = find_typographic_quote(text) {
            return Err(ParseError::at_offset(self.bytes, start + at, message));
        }
        Ok(match text {
            "nil" => Value::Nil,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            _ => Value::Symbol(Arc::from(text)),
        })
    }

    /// Consumes the longest run of symbol characters. Returns an empty string if there is none or
    /// it is not UTF-8.
    fn read_symbol_text(&mut self) -> &'a str {
        let start = self.position;
        let rest = &self.bytes[start..];
        let mut size = 0;
        loop {
            size += rest[size..].iter().take_while(|&&b| b < 0x80 && is_symbol_byte(b)).count();
            match rest.get(size) {
                Some(0x80..) if non_ascii_space_len(&rest[size..]).is_none() => size += 1,
                _ => break,
            }
        }
        match std::str::from_utf8(&self.bytes[start..start + size]) {
            Ok(text) => {
                self.position += size;
                text
            }
            Err(_) => "",
        }
    }

    fn utf8_slice(&self, start: usize, end: usize) -> Result<&'a str, ParseError> {
        std::str::from_utf8(&self.bytes[start..end])
            .map_err(|e| ParseError::at_offset(self.bytes, start + e.valid_up_to(), "not UTF-8"))
    }

    fn skip_space(&mut self) {
        while let Some(&b) = self.bytes.get(self.position) {
            match b {
                b' ' | b'\t' | b'\n' | b'\r' | b',' | 0x0c => self.position += 1,
                0x80.. => match non_ascii_space_len(&self.bytes[self.position..]) {
                    Some(size) => self.position += size,
                    None => return,
                },
                b';' => {
                    let rest = &self.bytes[self.position..];
                    self.position += rest.iter().take_while(|&&b| b != b'\n').count();
                }
                _ => return,
            }
        }
    }

    fn increase_depth(&mut self) -> Result<(), ParseError> {
        self.depth += 1;
        if self.depth > EDN_DEPTH_MAX {
            return Err(self.error("nested more than 64 levels deep"));
        }
        Ok(())
    }

    fn error(&self, message: &'static str) -> ParseError {
        ParseError::at_offset(self.bytes, self.position, message)
    }
}

/// Returns whether a byte can be part of a symbol, keyword or number. All non-ASCII bytes can.
pub(super) fn is_symbol_byte(b: u8) -> bool {
    const SYMBOL_BYTES: [bool; 256] = {
        let mut table = [false; 256];
        let mut b = 0_u8;
        loop {
            table[b as usize] = b >= 0x80 || b.is_ascii_alphanumeric();
            match b.checked_add(1) {
                Some(next) => b = next,
                None => break,
            }
        }
        let others = b".*+!-_?$%&=<>/:#'|";
        let mut at = 0;
        while at < others.len() {
            table[others[at] as usize] = true;
            at += 1;
        }
        table
    };
    SYMBOL_BYTES[usize::from(b)]
}

/// Resolves a key of `#:namespace{…}`: `:a` becomes `:namespace/a`, and `:_/a` becomes `:a`.
fn qualify_key(namespace: &str, key: Value) -> Value {
    let full = |name: &str| match name.strip_prefix("_/").filter(|bare| is_keyword_name(bare)) {
        Some(bare) => bare.to_owned(),
        None if name.contains('/') => name.to_owned(),
        None => format!("{namespace}/{name}"),
    };
    match key {
        Value::Keyword(name) => Value::keyword(full(&name)),
        Value::Symbol(name) if name.bytes().all(is_symbol_byte) => {
            Value::Symbol(full(&name).into())
        }
        key => key,
    }
}

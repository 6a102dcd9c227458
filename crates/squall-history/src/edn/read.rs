//! A complete EDN parser with limits on depth and size. Any input yields forms or a [`ParseError`].

use std::sync::Arc;

use super::literals;
use super::write::is_keyword_name;
use crate::lookalikes::{non_ascii_space, typographic_quote};
use crate::problem::ParseError;
use crate::value::Value;

/// Maximum nesting depth of collections, tags and discards.
pub const EDN_DEPTH_MAX: usize = 64;
/// Maximum size of a single form.
const FORM_BYTES_MAX: usize = 64 << 20;

impl Value {
    /// Parses a single EDN form, which may be surrounded by whitespace and comments.
    ///
    /// # Errors
    /// Fails if the text is not valid EDN, or is nested deeper than [`EDN_DEPTH_MAX`].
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
    at: usize,
    depth: usize,
    form_start: usize,
    /// A key that occurred twice in a map.
    key_twice: Option<Value>,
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
        Self { bytes, at: 0, depth: 0, form_start: 0, key_twice: None }
    }

    /// Returns the next top-level form, or `None` at the end of the input.
    ///
    /// # Errors
    /// Fails if the text is not valid EDN. The reader must not be used afterwards.
    pub fn next_form(&mut self) -> Result<Option<Value>, ParseError> {
        self.skip_space();
        self.form_start = self.at;
        self.depth = 0;
        match self.token()? {
            Token::Form(value) => Ok(Some(value)),
            Token::End => Ok(None),
            Token::Close(_) => Err(self.error("unmatched closing bracket")),
        }
    }

    /// Returns the number of bytes consumed so far.
    #[must_use]
    pub fn offset(&self) -> usize {
        self.at
    }

    /// Returns the offset of the last form that was read or failed to parse.
    pub(crate) fn form_offset(&self) -> usize {
        self.form_start
    }

    /// Returns a duplicate map key found since the last call, if any.
    pub(crate) fn take_key_twice(&mut self) -> Option<Value> {
        self.key_twice.take()
    }

    /// Consumes a `[` or `(` if one is next, so that the sequence's forms can be read one by one.
    pub fn enter_sequence(&mut self) -> bool {
        self.skip_space();
        let found = matches!(self.bytes.get(self.at), Some(b'[' | b'('));
        self.at += usize::from(found);
        found
    }

    /// Consumes a `]` or `)` if one is next, and returns whether it did.
    ///
    /// # Errors
    /// Fails if a discarded form before the bracket is invalid.
    pub fn leave_sequence(&mut self) -> Result<bool, ParseError> {
        loop {
            self.skip_space();
            match self.bytes.get(self.at) {
                Some(b']' | b')') => {
                    self.at += 1;
                    return Ok(true);
                }
                // A discarded form may be the last thing in a sequence.
                Some(b'#') if self.bytes.get(self.at + 1) == Some(&b'_') => {
                    self.form_start = self.at;
                    self.discard()?;
                }
                _ => return Ok(false),
            }
        }
    }

    fn token(&mut self) -> Result<Token, ParseError> {
        loop {
            self.skip_space();
            if self.at - self.form_start > FORM_BYTES_MAX {
                return Err(self.error("the value is larger than 64 MiB"));
            }
            let value = match self.bytes.get(self.at).copied() {
                None => return Ok(Token::End),
                Some(c @ (b')' | b']' | b'}')) => return Ok(Token::Close(c)),
                Some(b'(') => Value::List(self.sequence(b')')?.into()),
                Some(b'[') => Value::List(self.sequence(b']')?.into()),
                Some(b'{') => self.map("")?,
                Some(b'"') => Value::Str(self.string()?.into()),
                Some(b'\\') => self.character()?,
                Some(b':') => self.keyword()?,
                Some(b'^') => self.without_metadata(1)?,
                Some(b'#') => match self.dispatch()? {
                    Some(value) => value,
                    None => {
                        if self.depth == 0 {
                            self.skip_space();
                            self.form_start = self.at;
                        }
                        continue;
                    }
                },
                Some(_) => self.atom()?,
            };
            return Ok(Token::Form(value));
        }
    }

    /// Reads a required form.
    fn form(&mut self) -> Result<Value, ParseError> {
        match self.token()? {
            Token::Form(value) => Ok(value),
            Token::Close(_) => Err(self.error("expected a value, found a closing bracket")),
            Token::End => Err(self.error("expected a value, found the end of the input")),
        }
    }

    /// Reads the forms up to `close`. The cursor must be at the opening bracket.
    fn sequence(&mut self, close: u8) -> Result<Vec<Value>, ParseError> {
        self.descend()?;
        self.at += 1;
        let mut items = Vec::new();
        loop {
            match self.token()? {
                Token::Form(value) => items.push(value),
                Token::Close(c) if c == close => break,
                Token::Close(_) => return Err(self.error("mismatched closing bracket")),
                Token::End => return Err(self.error("a closing bracket is missing")),
            }
        }
        self.at += 1;
        self.depth -= 1;
        Ok(items)
    }

    /// Reads a map. Keys without a namespace of their own are placed in `namespace`.
    fn map(&mut self, namespace: &str) -> Result<Value, ParseError> {
        let start = self.at;
        let forms = self.sequence(b'}')?;
        if forms.len() % 2 == 1 {
            return Err(ParseError::at(self.bytes, start, "the map has a key without a value"));
        }
        let mut pairs = Vec::with_capacity(forms.len() / 2);
        let mut forms = forms.into_iter();
        while let (Some(key), Some(value)) = (forms.next(), forms.next()) {
            let key = if namespace.is_empty() { key } else { in_namespace(namespace, key) };
            pairs.push((key, value));
        }
        let count = pairs.len();
        let map = Value::map(pairs);
        if matches!(&map, Value::Map(kept) if kept.len() < count) && self.key_twice.is_none() {
            self.key_twice = Some(Value::Nil);
            self.key_twice = Some(self.twice_from(start, namespace)?);
        }
        Ok(map)
    }

    /// Rereads the map at `start`, and returns its smallest duplicate key.
    fn twice_from(&mut self, start: usize, namespace: &str) -> Result<Value, ParseError> {
        let end = std::mem::replace(&mut self.at, start);
        let keys = self.sequence(b'}')?.into_iter().step_by(2);
        self.at = end;
        let mut keys: Vec<Value> = match namespace {
            "" => keys.collect(),
            _ => keys.map(|key| in_namespace(namespace, key)).collect(),
        };
        keys.sort();
        let twice = keys.windows(2).find(|pair| pair[0] == pair[1]);
        Ok(twice.map(|pair| pair[0].clone()).unwrap_or_default())
    }

    /// Skips `^metadata` and reads the form after it. `mark_size` is the length of the marker.
    fn without_metadata(&mut self, mark_size: usize) -> Result<Value, ParseError> {
        self.descend()?;
        self.at += mark_size;
        self.form()?;
        let value = self.form()?;
        self.depth -= 1;
        Ok(value)
    }

    /// Reads a form that starts with `#`. Returns `None` for a discarded form.
    fn dispatch(&mut self) -> Result<Option<Value>, ParseError> {
        match self.bytes.get(self.at + 1) {
            Some(b'_') => {
                self.discard()?;
                Ok(None)
            }
            Some(b'{') => {
                self.at += 1;
                Ok(Some(Value::set(self.sequence(b'}')?)))
            }
            Some(b'#') => {
                self.at += 2;
                match self.symbol_text() {
                    name @ ("Inf" | "-Inf" | "NaN") => {
                        Ok(Some(Value::Symbol(format!("##{name}").into())))
                    }
                    _ => Err(self.error("expected Inf, -Inf or NaN after `##`")),
                }
            }
            Some(b':') => {
                self.at += 2;
                let namespace = self.symbol_text();
                self.skip_space();
                if namespace.is_empty() || self.bytes.get(self.at) != Some(&b'{') {
                    return Err(self.error("expected a namespace and a map after `#:`"));
                }
                Ok(Some(self.map(namespace)?))
            }
            Some(b'^') => Ok(Some(self.without_metadata(2)?)),
            Some(b'<') => Err(self.error("`#<…>` denotes an object that cannot be parsed")),
            Some(c) if c.is_ascii_alphabetic() => {
                let start = self.at;
                self.at += 1;
                let tag = self.symbol_text();
                self.descend()?;
                let form = self.form()?;
                self.depth -= 1;
                let value = literals::tagged(tag, form);
                value.map(Some).map_err(|message| ParseError::at(self.bytes, start, message))
            }
            _ => Err(self.error("unexpected character after `#`")),
        }
    }

    /// Skips `#_ form`. The cursor must be at the `#`.
    fn discard(&mut self) -> Result<(), ParseError> {
        self.descend()?;
        self.at += 2;
        self.form()?;
        self.depth -= 1;
        Ok(())
    }

    fn string(&mut self) -> Result<String, ParseError> {
        self.at += 1;
        let mut text = String::new();
        loop {
            let rest = &self.bytes[self.at..];
            let size = rest.iter().take_while(|b| !matches!(b, b'"' | b'\\')).count();
            text.push_str(self.utf8(self.at, self.at + size)?);
            self.at += size;
            match self.bytes.get(self.at) {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(text);
                }
                Some(_) => text.push(self.escape()?),
                None => return Err(self.error("the string has no closing quote")),
            }
        }
    }

    fn escape(&mut self) -> Result<char, ParseError> {
        let c = self.bytes.get(self.at + 1).copied();
        self.at += 2;
        Ok(match c {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(c @ (b'"' | b'\\')) => char::from(c),
            Some(b'u') => self.unicode_escape()?,
            Some(b'0'..=b'7') => {
                self.at -= 1;
                let rest = &self.bytes[self.at..];
                let digits = rest.iter().take(3).take_while(|b| matches!(b, b'0'..=b'7'));
                let (size, code) = digits
                    .fold((0, 0), |(size, code), b| (size + 1, code * 8 + u32::from(b - b'0')));
                self.at += size;
                let c = char::from_u32(code).filter(|c| *c <= '\u{ff}');
                c.ok_or_else(|| self.error("an octal escape cannot exceed \\377"))?
            }
            _ => return Err(self.error("unknown escape in a string")),
        })
    }

    /// Reads an escape such as `\u0041`, or a surrogate pair of them. The cursor must be just after
    /// the `u`.
    fn unicode_escape(&mut self) -> Result<char, ParseError> {
        let start = self.at.saturating_sub(2);
        let wrong = |message| ParseError::at(self.bytes, start, message);
        let unit = |at: usize| {
            let digits = self.bytes.get(at..at + 4).filter(|d| d.iter().all(u8::is_ascii_hexdigit));
            digits
                .and_then(|digits| u32::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok())
        };
        let first = unit(self.at).ok_or_else(|| wrong("`\\u` needs four hexadecimal digits"))?;
        if let Some(c) = char::from_u32(first) {
            self.at += 4;
            return Ok(c);
        }
        let behind = self.bytes.get(self.at + 4..).unwrap_or_default();
        let second = behind.starts_with(b"\\u").then(|| unit(self.at + 6)).flatten();
        let second = second.filter(|second| first < 0xdc00 && (0xdc00..0xe000).contains(second));
        let second = second.ok_or_else(|| wrong("the escape is only half of a surrogate pair"))?;
        self.at += 10;
        let code = 0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00);
        char::from_u32(code).ok_or_else(|| self.error("invalid Unicode code point"))
    }

    fn character(&mut self) -> Result<Value, ParseError> {
        self.at += 1;
        let start = self.at;
        // The first byte always belongs to the character, as in `\(` and `\"`.
        self.at = (self.at + 1).min(self.bytes.len());
        while self.bytes.get(self.at).is_some_and(|&b| is_symbol_byte(b)) {
            self.at += 1;
        }
        let name = self.utf8(start, self.at)?;
        literals::character(name).map_err(|message| ParseError::at(self.bytes, start, message))
    }

    fn keyword(&mut self) -> Result<Value, ParseError> {
        self.at += 1;
        let start = self.at;
        let name = self.symbol_text();
        if name.is_empty() || name.starts_with(':') {
            return Err(ParseError::at(self.bytes, start, "expected a keyword name after `:`"));
        }
        Ok(Value::keyword(name))
    }

    /// Reads a number, a symbol, `nil`, `true` or `false`.
    fn atom(&mut self) -> Result<Value, ParseError> {
        let start = self.at;
        let text: &str = self.symbol_text();
        if text.is_empty() {
            return Err(self.error(match self.bytes.get(self.at) {
                Some(0x1b) => "unexpected terminal color code",
                Some(0) => "unexpected NUL byte; the file may be damaged or partly UTF-16",
                _ => "this character is not valid here in EDN",
            }));
        }
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        if unsigned.starts_with(|c: char| c.is_ascii_digit()) {
            return literals::number(text)
                .map_err(|message| ParseError::at(self.bytes, start, message));
        }
        if let Some((at, message)) = typographic_quote(text) {
            return Err(ParseError::at(self.bytes, start + at, message));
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
    fn symbol_text(&mut self) -> &'a str {
        let start = self.at;
        let rest = &self.bytes[start..];
        let mut size = 0;
        loop {
            size += rest[size..].iter().take_while(|&&b| b < 0x80 && is_symbol_byte(b)).count();
            match rest.get(size) {
                Some(0x80..) if non_ascii_space(&rest[size..]).is_none() => size += 1,
                _ => break,
            }
        }
        match std::str::from_utf8(&self.bytes[start..start + size]) {
            Ok(text) => {
                self.at += size;
                text
            }
            Err(_) => "",
        }
    }

    fn utf8(&self, start: usize, end: usize) -> Result<&'a str, ParseError> {
        std::str::from_utf8(&self.bytes[start..end])
            .map_err(|e| ParseError::at(self.bytes, start + e.valid_up_to(), "not UTF-8"))
    }

    fn skip_space(&mut self) {
        while let Some(&b) = self.bytes.get(self.at) {
            match b {
                b' ' | b'\t' | b'\n' | b'\r' | b',' | 0x0c => self.at += 1,
                0x80.. => match non_ascii_space(&self.bytes[self.at..]) {
                    Some(size) => self.at += size,
                    None => return,
                },
                b';' => {
                    let rest = &self.bytes[self.at..];
                    self.at += rest.iter().take_while(|&&b| b != b'\n').count();
                }
                _ => return,
            }
        }
    }

    fn descend(&mut self) -> Result<(), ParseError> {
        self.depth += 1;
        if self.depth > EDN_DEPTH_MAX {
            return Err(self.error("nested more than 64 levels deep"));
        }
        Ok(())
    }

    fn error(&self, message: &'static str) -> ParseError {
        ParseError::at(self.bytes, self.at, message)
    }
}

/// Returns whether a byte can be part of a symbol, keyword or number. All non-ASCII bytes can.
pub(super) fn is_symbol_byte(b: u8) -> bool {
    const IS_ONE: [bool; 256] = {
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
    IS_ONE[usize::from(b)]
}

/// Resolves a key of `#:namespace{…}`: `:a` becomes `:namespace/a`, and `:_/a` becomes `:a`.
fn in_namespace(namespace: &str, key: Value) -> Value {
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

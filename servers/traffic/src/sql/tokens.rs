//! Splits SQL into tokens, and drops its comments.
//!
//! The rules are those of "Lexical Structure" in PostgreSQL's manual, and of "Language Structure"
//! in MySQL's, and of SQLite's tokenizer. The tokenizer of `sqlparser` cannot be built without that
//! crate's whole parser.

use super::Value;
use crate::text::MASK;

const LONG_SYMBOLS: [&str; 9] = ["<=>", "->>", "->", "<=", ">=", "<>", "!=", "::", "@@"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Postgres,
    Mysql,
    /// MySQL in the mode `NO_BACKSLASH_ESCAPES`.
    MysqlWithoutEscapes,
    Sqlite,
}

impl Dialect {
    const fn is_mysql(self) -> bool {
        matches!(self, Self::Mysql | Self::MysqlWithoutEscapes)
    }
}

/// The numbers of SQLite's parameters; see "Binding Values To Prepared Statements" in its manual.
#[derive(Default)]
struct SqliteNumbers<'a> {
    highest: usize,
    named: Vec<(&'a str, usize)>,
}

impl<'a> SqliteNumbers<'a> {
    fn number_of(&mut self, parameter: &'a str) -> usize {
        let explicit = parameter.strip_prefix('?').and_then(|digits| digits.parse().ok());
        let known = self.named.iter().find(|(name, _)| *name == parameter).map(|named| named.1);
        let number = explicit.or(known).unwrap_or(self.highest.saturating_add(1));
        if known.is_none() && !parameter.starts_with('?') {
            self.named.push((parameter, number));
        }
        self.highest = self.highest.max(number);
        number
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A keyword, or a name without quotes.
    Word,
    QuotedName,
    String,
    Number,
    /// A parameter whose value is unknown.
    Parameter,
    Symbol,
    /// A value that is masked, or shown by its size.
    Opaque,
}

#[derive(Clone, Copy)]
pub(super) struct Token<'a> {
    pub(super) kind: Kind,
    pub(super) text: &'a str,
    /// Its position among the tokens of the query.
    pub(super) index: usize,
    /// Whether white space or a comment precedes it.
    pub(super) follows_space: bool,
    /// The value that its text masks.
    pub(super) secret: Option<&'a str>,
    /// Whether a backslash in this string starts an escape.
    has_escapes: bool,
}

impl<'a> Token<'a> {
    /// Wraps a value that a decoder has formatted as a standard literal, or as a size.
    pub(super) fn of_value(text: &'a str) -> Self {
        let kind = match text.bytes().next() {
            Some(b'\'') => Kind::String,
            Some(b'-' | b'0'..=b'9') => Kind::Number,
            _ if ["NULL", "true", "false"].contains(&text) => Kind::Word,
            _ => Kind::Opaque,
        };
        Self { kind, text, index: 0, follows_space: false, secret: None, has_escapes: false }
    }

    /// Returns whether it is this keyword or symbol.
    pub(super) fn is(&self, text: &str) -> bool {
        self.text.eq_ignore_ascii_case(text)
    }

    pub(super) fn is_any(&self, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.is(text))
    }

    pub(super) const fn is_name(&self) -> bool {
        matches!(self.kind, Kind::Word | Kind::QuotedName)
    }

    pub(super) fn name(&self) -> String {
        self.text.trim_matches(['"', '`', '[', ']']).to_lowercase()
    }

    /// Returns a string without its quotes and escapes, or else the whole token.
    pub(super) fn contents(&self) -> String {
        if self.kind != Kind::String {
            return self.text.to_owned();
        }
        let text = self.text.trim_start_matches(|it| !['\'', '"', '$'].contains(&it));
        let quote = dollar_quote(text).unwrap_or(&text[..1]);
        let inside = &text[quote.len()..];
        let inside = inside.strip_suffix(quote).unwrap_or(inside);
        if quote.starts_with('$') {
            return inside.to_owned();
        }

        let mut contents = String::new();
        let mut characters = inside.chars();
        while let Some(character) = characters.next() {
            if quote.starts_with(character) || character == '\\' && self.has_escapes {
                contents.extend(characters.next().map(unescape));
            } else {
                contents.push(character);
            }
        }
        contents
    }

    pub(super) fn value(&self) -> Value {
        let is_encoded = self.text.starts_with(['b', 'B', 'x', 'X']);
        match self.kind {
            Kind::String if is_encoded || self.text.contains(MASK) => Value::Unknown,
            Kind::String | Kind::Number => Value::Literal(self.contents()),
            _ if self.is("NULL") => Value::Literal("NULL".to_owned()),
            _ if self.is_any(&["TRUE", "FALSE"]) => Value::Literal(self.name()),
            _ => Value::Unknown,
        }
    }
}

pub(crate) fn count_parameters(sql: &str, dialect: Dialect) -> usize {
    tokenize(sql, dialect, &[]).iter().filter(|it| it.kind == Kind::Parameter).count()
}

/// Returns the tokens, with `values` in place of the parameters.
pub(super) fn tokenize<'a>(sql: &'a str, dialect: Dialect, values: &'a [String]) -> Vec<Token<'a>> {
    let mut tokens = Vec::new();
    let mut unused_values = values.iter();
    let mut sqlite_numbers = SqliteNumbers::default();
    let mut follows_space = false;
    let mut rest = sql;
    while !rest.is_empty() {
        if let Some(after) = skip_space(rest, dialect) {
            rest = after;
            follows_space = true;
            continue;
        }

        let has_escapes = dialect == Dialect::Mysql || rest.starts_with(['e', 'E']);
        let (kind, length) = measure(rest, dialect, has_escapes);
        assert!(length > 0, "every token makes progress");
        let (text, after) = rest.split_at(length);
        let value = match kind {
            Kind::Parameter if dialect == Dialect::Sqlite => {
                sqlite_numbers.number_of(text).checked_sub(1).and_then(|index| values.get(index))
            }
            Kind::Parameter if text == "?" => unused_values.next(),
            Kind::Parameter => {
                text[1..].parse().ok().and_then(|number: usize| values.get(number.checked_sub(1)?))
            }
            _ => None,
        };

        let index = tokens.len();
        tokens.push(match value {
            Some(value) => Token { index, follows_space, ..Token::of_value(value) },
            None => Token { kind, text, index, follows_space, secret: None, has_escapes },
        });
        rest = after;
        follows_space = false;
    }
    tokens
}

/// Returns the text after the white space or the comment with which it starts.
fn skip_space(text: &str, dialect: Dialect) -> Option<&str> {
    let is_mysql = dialect.is_mysql();
    let next_line = || text.trim_start_matches(|it| it != '\n');
    match text.as_bytes() {
        [first, ..] if first.is_ascii_whitespace() => Some(text.trim_ascii_start()),
        [b'#', ..] if is_mysql => Some(next_line()),
        [b'-', b'-', next, ..] if is_mysql && !next.is_ascii_whitespace() => None,
        [b'-', b'-', ..] => Some(next_line()),
        // MySQL executes the contents of a comment such as `/*!50000 FOR UPDATE */`.
        [b'/', b'*', b'!', ..] if is_mysql => Some(text[3..].trim_start_matches(char::is_numeric)),
        [b'*', b'/', rest @ ..] if is_mysql && !rest.starts_with(b"*") => Some(&text[2..]),
        [b'/', b'*', ..] => Some(skip_block_comment(text, dialect == Dialect::Postgres)),
        _ => None,
    }
}

fn skip_block_comment(text: &str, can_nest: bool) -> &str {
    let mut depth = 1;
    let mut at = 2;
    while depth > 0 && at < text.len() {
        (depth, at) = match text.as_bytes()[at..] {
            [b'/', b'*', ..] if can_nest => (depth + 1, at + 2),
            [b'*', b'/', ..] => (depth - 1, at + 2),
            _ => (depth, at + 1),
        };
    }
    &text[at..]
}

/// Returns the kind and the length of the first token. An unclosed quote extends to the end.
fn measure(text: &str, dialect: Dialect, has_escapes: bool) -> (Kind, usize) {
    let is_mysql = dialect.is_mysql();
    let is_sqlite = dialect == Dialect::Sqlite;
    let bytes = text.as_bytes();
    let span =
        |accepts: fn(u8) -> bool| 1 + bytes[1..].iter().take_while(|it| accepts(**it)).count();
    if dialect == Dialect::Postgres
        && let Some(quote) = dollar_quote(text)
    {
        let end = text[quote.len()..].find(quote);
        return (Kind::String, end.map_or(text.len(), |end| end + 2 * quote.len()));
    }

    match bytes {
        [b'\'', ..] => (Kind::String, quoted_length(bytes, has_escapes)),
        [b'"', ..] if is_mysql => (Kind::String, quoted_length(bytes, has_escapes)),
        [b'"' | b'`', ..] => (Kind::QuotedName, quoted_length(bytes, false)),
        [prefix, b'\'', ..] if b"benxBENX".contains(prefix) => {
            (Kind::String, 1 + quoted_length(&bytes[1..], has_escapes))
        }
        [b'[', ..] if is_sqlite => (Kind::QuotedName, text.find(']').map_or(1, |end| end + 1)),
        [b'?', ..] if is_sqlite => (Kind::Parameter, span(|byte| byte.is_ascii_digit())),
        [b':' | b'@' | b'$', next, ..] if is_sqlite && is_in_word(*next) => {
            (Kind::Parameter, span(is_in_word))
        }
        [b'?', ..] if is_mysql => (Kind::Parameter, 1),
        [b'$', b'0'..=b'9', ..] if !is_mysql => (Kind::Parameter, span(|it| it.is_ascii_digit())),
        [b'0'..=b'9', ..] => (Kind::Number, span(|it| is_in_word(it) || it == b'.')),
        [first, ..] if is_in_word(*first) => (Kind::Word, span(|it| is_in_word(it) || it == b'$')),
        _ => {
            let symbol = LONG_SYMBOLS.iter().find(|it| text.starts_with(**it));
            (Kind::Symbol, symbol.map_or(1, |it| it.len()))
        }
    }
}

fn quoted_length(bytes: &[u8], has_escapes: bool) -> usize {
    let quote = bytes[0];
    let mut at = 1;
    while at < bytes.len() {
        match bytes[at..] {
            [b'\\', ..] if has_escapes => at += 2,
            [first, second, ..] if first == quote && second == quote => at += 2,
            [first, ..] if first == quote => return at + 1,
            _ => at += 1,
        }
    }
    bytes.len()
}

/// Returns the quote, such as `$body$`, with which a text starts.
fn dollar_quote(text: &str) -> Option<&str> {
    let tag = text.strip_prefix('$').filter(|it| !it.starts_with(char::is_numeric))?;
    let length = tag.bytes().position(|it| !is_in_word(it))?;
    tag[length..].starts_with('$').then(|| &text[..length + 2])
}

const fn is_in_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

const fn unescape(character: char) -> char {
    match character {
        '0' => '\0',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        other => other,
    }
}

//! The SQL of one request: its statements, and one bounded line without secrets.

use super::clauses::{find, has_phrase};
use super::outline::Outline;
use super::secrets::{Secrecy, find_secrets};
use super::tokens::{Dialect, Kind, Token, tokenize};
use super::{Statement, Value, Verb};
use crate::CallKind;
use crate::text::{
    MASK, TEXT_CHARS_MAX, bound, describe_or_size, describe_payload, mask_secrets, one_line,
};

/// A shorter list of columns is kept even if its statement has to be truncated.
const COLUMNS_BYTES_MAX: usize = 200;

#[derive(Clone, Default)]
pub(crate) struct Query {
    pub(crate) text: String,
    pub(crate) statements: Vec<Statement>,
    pub(crate) kind: CallKind,
    /// The secrecy of every string in the result.
    pub(super) results: Secrecy,
    names_secret: bool,
    /// The masked values, which an error may repeat.
    secrets: Vec<String>,
}

impl Query {
    /// `values` are the parameters as literals, or as sizes.
    pub(crate) fn new(sql: &str, dialect: Dialect, values: &[String]) -> Self {
        let tokens = tokenize(sql, dialect, values);
        let outline = Outline::new(&tokens);
        let secrets = find_secrets(&tokens, &outline);

        let mut replacements = Vec::from_iter(tokens.iter().map(mask_within_string));
        for at in &secrets.values {
            replacements[*at] = Some(MASK.to_owned());
        }
        let mut shown = tokens.clone();
        for (token, replacement) in shown.iter_mut().zip(&replacements) {
            if let Some(text) = replacement {
                token.kind = Kind::Opaque;
                token.text = text;
            }
        }

        // A secret still selects rows. A value that a decoder has masked in part does not.
        let hidden = Vec::from_iter(secrets.values.iter().map(|at| tokens[*at].contents()));
        for (at, value) in secrets.values.iter().zip(&hidden) {
            shown[*at].secret = (tokens[*at].value() != Value::Unknown).then_some(value.as_str());
        }

        // The statements are saved too, so they must not have the secrets either.
        let is_masked = replacements.iter().any(Option::is_some);
        let statements =
            if is_masked { Outline::new(&shown).statements } else { outline.statements };
        Self {
            text: describe(&shown),
            kind: classify(&statements, &tokens),
            statements,
            results: secrets.results,
            names_secret: secrets.are_named || is_masked,
            secrets: hidden,
        }
    }

    /// Returns a request whose SQL is unknown.
    pub(crate) fn of_size(bytes: usize) -> Self {
        Self { text: format!("({bytes} bytes)"), ..Self::default() }
    }

    /// Returns a request for more rows of this query, which does not run again.
    pub(crate) fn continuation(&self) -> Self {
        Self { text: format!("{} (more rows)", self.text), statements: Vec::new(), ..self.clone() }
    }

    /// Adds a query with which this one shares its result.
    pub(crate) fn append(&mut self, other: &Self) {
        self.text = bound(format!("{}; {}", self.text, other.text));
        self.statements.extend_from_slice(&other.statements);
        self.results = self.results.max(other.results);
        self.names_secret |= other.names_secret;
        self.secrets.extend_from_slice(&other.secrets);
    }

    pub(crate) const fn names_secret(&self) -> bool {
        self.names_secret
    }

    pub(crate) fn describe_error(&self, message: &[u8]) -> String {
        let mut text = describe_or_size(message);
        if self.names_secret {
            // Servers put values, or parts of them, in quotes or after a colon.
            let quotes = [" '", "\"", ": "].into_iter();
            let marks = quotes.chain(self.secrets.iter().map(String::as_str));
            if let Some(end) = marks.filter_map(|it| text.find(it)).min() {
                text = format!("{} {MASK}", text[..end].trim_end());
            }
        }
        format!("ERROR: {}", text.trim_start())
    }
}

/// Returns the replacement for a string that is binary, or has a secret such as a field of JSON.
fn mask_within_string(token: &Token<'_>) -> Option<String> {
    if token.kind != Kind::String {
        return None;
    }
    let contents = token.contents();
    let is_binary = |it: char| it.is_control() && !it.is_whitespace();
    if !contents.contains(is_binary) && mask_secrets(&contents) == contents {
        return None;
    }
    match describe_payload(contents.as_bytes()) {
        Some(text) => (text.contains(MASK) || text.ends_with('…')).then(|| format!("'{text}'")),
        None => Some("(binary)".to_owned()),
    }
}

/// Returns a query as one line. If that is too long, the columns of a `SELECT` are left out first,
/// because its conditions say more.
fn describe(tokens: &[Token<'_>]) -> String {
    let text = join(tokens);
    let is_long_selection = text.len() > TEXT_CHARS_MAX && tokens[0].is("SELECT");
    bound(match is_long_selection.then(|| find(tokens, &["FROM"])).flatten() {
        Some(from) if join(&tokens[..from]).len() > COLUMNS_BYTES_MAX => {
            format!("{} … {}", tokens[0].text, join(&tokens[from..]))
        }
        _ => text,
    })
}

fn join(tokens: &[Token<'_>]) -> String {
    let mut text = String::new();
    for token in tokens {
        if token.follows_space {
            text.push(' ');
        }
        text.push_str(token.text.trim_matches('`'));
    }
    one_line(&text)
}

/// A query has the purpose of its most significant statement.
fn classify(statements: &[Statement], tokens: &[Token<'_>]) -> CallKind {
    use CallKind::{Dequeue, End, Greeting, Housekeeping, Other, Read};

    // Libraries look up types when they connect.
    let reads_catalog = has_phrase(tokens, ["pg_catalog", "."]);
    let is_greeting = tokens.iter().any(|it| it.is_any(&["NAMES", "AUTOCOMMIT"]));
    let has_effect = tokens.iter().any(|it| it.is_any(&["ROLLBACK", "SET"]));
    let kinds = Vec::from_iter(statements.iter().map(|it| match it.verb {
        _ if it.skips_locked => Dequeue,
        _ if it.sets_isolation => Other,
        Verb::Session if is_greeting => Greeting,
        Verb::Session | Verb::Savepoint if has_effect => Other,
        Verb::Session | Verb::Savepoint | Verb::Begin => Housekeeping,
        Verb::Commit | Verb::Rollback => End,
        Verb::Select if reads_catalog || is_constant(tokens) => Housekeeping,
        Verb::Select => Read,
        _ => Other,
    }));
    let by_significance = [Dequeue, Other, Read, End, Greeting];
    by_significance.into_iter().find(|it| kinds.contains(it)).unwrap_or(Housekeeping)
}

/// Pools check a connection with a constant, such as `SELECT 1`.
fn is_constant(tokens: &[Token<'_>]) -> bool {
    !tokens.iter().any(|it| it.is_any(&["FROM", "("]))
}

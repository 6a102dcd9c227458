//! Decides which values of a query are secret.
//!
//! A value in an assignment or a condition is judged by the names there, and by the tables. Any
//! other value is judged by all names in the query, because its column is unknown.

use super::outline::Outline;
use super::tokens::{Kind, Token};
use crate::text::find_secret_name;

/// A number with fewer digits cannot be a secret.
const SECRET_DIGITS_MIN: usize = 3;
/// With one of these in its name, even a numeric token is a credential.
const CREDENTIALS: [&str; 10] =
    ["access", "api", "card", "confirm", "login", "mfa", "refresh", "reset", "sms", "verif"];

/// The values that a name makes secret.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Secrecy {
    #[default]
    None,
    /// All but integers, which are fencing tokens or counts of tokens.
    Token,
    All,
}

impl Secrecy {
    pub(crate) fn of(name: &str) -> Self {
        if find_secret_name(name).is_none() {
            return Self::None;
        }
        let rest = name.replace("Token", " ").replace("TOKEN", " ").replace("token", " ");
        let has = |part: &str| rest.to_ascii_lowercase().contains(part);
        if find_secret_name(&rest).is_some() || CREDENTIALS.into_iter().any(has) {
            Self::All
        } else if has("fenc") {
            Self::None
        } else {
            Self::Token
        }
    }

    pub(super) fn hides(self, value: &Token<'_>) -> bool {
        match (self, value.kind) {
            (Self::Token, Kind::String | Kind::Number) => value.contents().parse::<i64>().is_err(),
            (Self::All, Kind::String) => true,
            (Self::All, Kind::Number) => value.text.len() >= SECRET_DIGITS_MIN,
            _ => false,
        }
    }
}

#[derive(Default)]
pub(super) struct Secrets {
    /// The indexes of the secret tokens.
    pub(super) values: Vec<usize>,
    /// The secrecy of every string in the result, whatever the name of its column.
    pub(super) results: Secrecy,
    /// Whether the query names any secret.
    pub(super) are_named: bool,
}

pub(super) fn find_secrets(tokens: &[Token<'_>], outline: &Outline<'_>) -> Secrets {
    let suggested = Vec::from_iter((0..tokens.len()).map(|at| suggested_by(tokens, at)));
    let highest =
        |part: &[Token<'_>]| part.iter().map(|it| suggested[it.index]).max().unwrap_or_default();
    let overall = highest(tokens);
    if overall == Secrecy::None {
        return Secrets::default();
    }

    // In the table `sessions`, or in the row with `name = 'password'`, any column may be secret.
    let tables = outline.statements.iter().flat_map(|it| &it.tables).map(|it| Secrecy::of(it));
    let strings = tokens.iter().filter(|it| it.kind == Kind::String).map(|it| suggested[it.index]);
    let context = tables.chain(strings).max().unwrap_or_default();

    let mut scoped = vec![None; tokens.len()];
    for scope in &outline.scopes {
        let secrecy = context.max(highest(scope.tokens)).max(highest(scope.column));
        for token in scope.tokens.iter().chain(scope.column) {
            scoped[token.index] = Some(secrecy);
        }
    }

    let is_count = |at: usize| at > 0 && tokens[at - 1].is_any(&["LIMIT", "OFFSET"]);
    let is_secret =
        |at: &usize| scoped[*at].unwrap_or(overall).hides(&tokens[*at]) && !is_count(*at);
    let unscoped = (0..tokens.len()).filter(|at| scoped[*at].is_none());
    Secrets {
        values: (0..tokens.len()).filter(is_secret).collect(),
        results: unscoped.map(|at| suggested[at]).fold(context, Secrecy::max),
        are_named: true,
    }
}

fn suggested_by(tokens: &[Token<'_>], at: usize) -> Secrecy {
    let token = &tokens[at];
    let precedes = |texts| tokens.get(at + 1).is_some_and(|it| it.is_any(texts));
    let follows = |texts| at > 0 && tokens[at - 1].is_any(texts);
    match token.kind {
        Kind::Word if token.is("IDENTIFIED") && precedes(&["BY", "VIA", "WITH"]) => Secrecy::All,
        Kind::Word if token.is("SESSION") && follows(&["SET", "@@"]) && !precedes(&["="]) => {
            Secrecy::None
        }
        Kind::Word | Kind::QuotedName => Secrecy::of(token.text),
        // A sentence or a document is not the name of another value, and is masked by itself.
        Kind::String if !token.text.contains("\":") && token.text.split(' ').count() <= 2 => {
            Secrecy::of(token.text)
        }
        _ => Secrecy::None,
    }
}

//! Finds clauses, names and constants among tokens, with regard to their nesting.

use super::Value;
use super::tokens::{Kind, Token};

pub(super) type Tokens<'a> = &'a [Token<'a>];

/// The keywords that end the previous clause.
const CLAUSES: &[&str] = &[
    "EXCEPT",
    "FETCH",
    "FOR",
    "FROM",
    "GROUP",
    "HAVING",
    "INTERSECT",
    "LIMIT",
    "LOCK",
    "OFFSET",
    "ON",
    "ORDER",
    "RETURNING",
    "SET",
    "UNION",
    "WHERE",
];
/// The keywords that can appear in an expression, where they are not columns.
const OPERATORS: &[&str] = &[
    "ALL", "AND", "ANY", "ARRAY", "AS", "ASC", "BETWEEN", "BY", "CASE", "DESC", "DISTINCT", "ELSE",
    "END", "EXISTS", "FALSE", "ILIKE", "IN", "INTERVAL", "IS", "LIKE", "NOT", "NULL", "OR",
    "SELECT", "THEN", "TRUE", "WHEN",
];

/// Returns the position of the first of these keywords or symbols that is not nested.
pub(super) fn find(tokens: Tokens<'_>, texts: &[&str]) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate() {
        if depth == 0 && token.is_any(texts) && !is_disguised(tokens, at) {
            return Some(at);
        }
        if token.is_any(&["(", "[", "CASE"]) {
            depth += 1;
        } else if token.is_any(&[")", "]", "END"]) {
            depth = depth.saturating_sub(1);
        }
    }
    None
}

/// Returns whether a keyword is really a column, or a part of `IS DISTINCT FROM`.
pub(super) fn is_disguised(tokens: Tokens<'_>, at: usize) -> bool {
    let follows = |text| at > 0 && tokens[at - 1].is(text);
    let is_assigned = tokens.get(at + 1).is_some_and(|it| it.is("="));
    tokens[at].is_name() && (follows(".") || follows("DISTINCT") || is_assigned)
}

/// Returns the parts between the separators that are not nested. No part is empty.
pub(super) fn split<'a>(mut tokens: Tokens<'a>, separator: &str) -> Vec<Tokens<'a>> {
    let mut parts = Vec::new();
    while let Some(at) = find(tokens, &[separator]) {
        parts.push(&tokens[..at]);
        tokens = &tokens[at + 1..];
    }
    parts.push(tokens);
    parts.retain(|it| !it.is_empty());
    parts
}

/// Returns the tokens after one of these keywords, or none if there is no such keyword.
pub(super) fn after<'a>(tokens: Tokens<'a>, keywords: &[&str]) -> Tokens<'a> {
    find(tokens, keywords).map_or(&[], |at| &tokens[at + 1..])
}

/// Returns the tokens between one of these keywords and the next clause.
pub(super) fn clause<'a>(tokens: Tokens<'a>, keywords: &[&str]) -> Tokens<'a> {
    before(after(tokens, keywords), CLAUSES)
}

pub(super) fn before<'a>(tokens: Tokens<'a>, keywords: &[&str]) -> Tokens<'a> {
    &tokens[..find(tokens, keywords).unwrap_or(tokens.len())]
}

/// Returns the contents of the first parentheses.
pub(super) fn parenthesized(tokens: Tokens<'_>) -> Tokens<'_> {
    before(after(tokens, &["("]), &[")"])
}

/// Returns the contents of parentheses that enclose all tokens.
pub(super) fn enclosed(tokens: Tokens<'_>) -> Option<Tokens<'_>> {
    let inside = parenthesized(tokens);
    (tokens.first()?.is("(") && inside.len() + 2 == tokens.len()).then_some(inside)
}

pub(super) fn has_phrase(tokens: Tokens<'_>, [first, second]: [&str; 2]) -> bool {
    tokens.windows(2).any(|pair| pair[0].is(first) && pair[1].is(second))
}

/// Splits off a name such as `shop.wallet`, of which it returns the last part.
pub(super) fn take_name(mut tokens: Tokens<'_>) -> Option<(String, Tokens<'_>)> {
    while let [_, dot, rest @ ..] = tokens
        && dot.is(".")
    {
        tokens = rest;
    }
    let (name, rest) = tokens.split_first()?;
    (name.is_name() && !name.is_any(OPERATORS)).then(|| (name.name(), rest))
}

/// The names in an expression.
#[derive(Default)]
pub(super) struct Names {
    pub(super) columns: Vec<String>,
    pub(super) functions: Vec<String>,
}

pub(super) fn names(tokens: Tokens<'_>) -> Names {
    let mut names = Names::default();
    for (at, token) in tokens.iter().enumerate() {
        let is_keyword = token.is_any(OPERATORS) || token.is_any(CLAUSES);
        let is_other = at > 0
            && tokens[at - 1].is_any(&["::", "AS", "FROM", "JOIN", "@", "@@"])
            && !is_disguised(tokens, at - 1);
        if !token.is_name() || is_keyword || is_other {
            continue;
        }
        match tokens.get(at + 1).map(|it| it.text) {
            Some(".") => {}
            Some("(") => names.functions.push(token.name()),
            _ => names.columns.push(token.name()),
        }
    }
    names
}

/// Returns the value of an expression that is only a constant, apart from a sign or a cast.
pub(super) fn constant(tokens: Tokens<'_>) -> Value {
    let cast = after(tokens, &["::"]);
    if cast.iter().any(|it| it.kind == Kind::Symbol && !it.is_any(&["(", ",", ")", "."])) {
        return Value::Unknown;
    }
    let value = before(tokens, &["::"]);
    match enclosed(value).unwrap_or(value) {
        [token] => token.value(),
        [sign, number] if sign.is("-") && number.text.starts_with(char::is_numeric) => {
            Value::Literal(format!("-{}", number.text))
        }
        _ => Value::Unknown,
    }
}

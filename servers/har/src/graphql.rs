//! Reads as much of a GraphQL document as is needed to tell it from others, and to find secrets.

use super::recording::Pairs;
use super::tokens::{is_literal, split_tokens, unquote};

const KEYWORDS: [&str; 3] = ["query", "mutation", "subscription"];

/// The text in the field `query` of a GraphQL request.
pub(super) struct Document {
    /// The name of its operation, or else of its first field.
    pub(super) name: String,
    pub(super) has_mutation: bool,
    /// Its tokens, without strings and numbers.
    pub(super) outline: String,
    /// Its strings and numbers, each with the name of its argument.
    pub(super) literals: Pairs,
}

impl Document {
    /// Returns the document in a request's field, if it has one.
    pub(super) fn parse(field: &str, text: &str) -> Option<Self> {
        if field != "query" {
            return None;
        }

        // The same field may hold a search term, or a filter in JSON.
        let tokens = split_tokens(text);
        let first = *tokens.first()?;
        let start = match first {
            "{" => 0,
            "fragment" => tokens.iter().position(|token| KEYWORDS.contains(token))?,
            _ if KEYWORDS.contains(&first) => 0,
            _ => return None,
        };
        let operation = &tokens[start..];
        let open = operation.iter().position(|token| *token == "{")?;
        let first_field = operation.get(open + 1).copied().filter(|token| is_name(token))?;
        let name = operation.get(1).copied().filter(|token| is_name(token)).unwrap_or(first_field);

        let mut outline = Vec::new();
        let mut literals = Pairs::new();
        let mut argument = "";
        for (index, &token) in tokens.iter().enumerate() {
            if is_literal(token) {
                literals.push((argument.to_owned(), unquote(token)));
            } else if token != "," {
                outline.push(token);
            }
            if tokens.get(index + 1) == Some(&":") {
                argument = token;
            }
        }
        Some(Self {
            name: name.to_owned(),
            has_mutation: tokens.contains(&"mutation"),
            outline: outline.join(" "),
            literals,
        })
    }
}

fn is_name(token: &str) -> bool {
    token.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
}

//! Splits JSON and GraphQL into tokens, and keeps their spelling.

/// Returns the strings, words, numbers and punctuation marks of a text, without its white space
/// and comments. A string includes its quotes.
pub(super) fn split_tokens(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '#' => rest.find('\n'),
            '"' => string_length(rest),
            _ if is_in_word(first) => rest.find(|letter: char| !is_in_word(letter)),
            _ => Some(first.len_utf8()),
        };

        let (token, after) = rest.split_at(length.unwrap_or(rest.len()));
        if first != '#' {
            tokens.push(token);
        }
        rest = after.trim_start();
    }
    tokens
}

/// Returns whether a token is a string or a number.
pub(super) fn is_literal(token: &str) -> bool {
    token.starts_with(|first: char| first.is_ascii_digit() || "\"-".contains(first))
}

/// Returns the text in a string, or any other token as it is.
pub(super) fn unquote(token: &str) -> String {
    serde_json::from_str::<String>(token).unwrap_or_else(|_| token.trim_matches('"').to_owned())
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_$+-.".contains(letter)
}

/// Returns the length of the string at the start of a text, if it has an end.
fn string_length(text: &str) -> Option<usize> {
    const BLOCK_QUOTE: &str = "\"\"\"";
    if let Some(block) = text.strip_prefix(BLOCK_QUOTE) {
        return Some(block.find(BLOCK_QUOTE)? + 2 * BLOCK_QUOTE.len());
    }

    let mut is_escaped = false;
    for (index, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return Some(index + 1);
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}

//! Suggestions for misspelled names.

use strsim::levenshtein as distance;

/// Returns the error message for an unknown name, with the closest match and all valid names.
pub fn unknown_name_message(what: &str, name: &str, known: &[&str]) -> String {
    let nearest = known.iter().map(|known| (distance(name, known), *known)).min();
    let hint = match nearest {
        Some((distance, near)) if distance <= near.len().max(name.len()) / 2 => {
            format!(" did you mean {near}?")
        }
        _ => String::new(),
    };
    format!("unknown {what} {name:?};{hint} expected one of: {}", known.join(", "))
}

/// Returns whether `word` looks like a misspelling of a known name.
pub fn is_typo(word: &str, known: &[&str]) -> bool {
    known.iter().any(|known| distance(word, known) * 3 <= word.len())
}

// Former names, which released programs still use.
#[doc(hidden)]
#[deprecated]
pub use self::unknown_name_message as unknown;

//! Suggestions for misspelled names.

use strsim::levenshtein as distance;

/// Returns the error message for an unknown name, with the closest match and all valid names.
pub fn unknown_name_message(what: &str, name: &str, known: &[&str]) -> String {
    let is_close = |near: &&str| distance(name, near) <= near.len().max(name.len()) / 2;
    // A name such as `raft` is far from `raft-kv` in edits, but a part of it.
    let has_part = |known: &&str| known.split('-').any(|part| part == name);
    let near =
        known.iter().copied().find(has_part).or_else(|| nearest(name, known).filter(is_close));
    let hint = near.map(|near| format!(" did you mean {near}?")).unwrap_or_default();
    format!("unknown {what} {name:?};{hint} expected one of: {}", known.join(", "))
}

/// Returns the known name that is most similar to `word`.
pub fn nearest<'k>(word: &str, known: &[&'k str]) -> Option<&'k str> {
    known.iter().copied().min_by_key(|known| (distance(word, known), *known))
}

/// Returns whether `word` looks like a misspelling of a known name.
pub fn is_typo(word: &str, known: &[&str]) -> bool {
    known.iter().any(|known| distance(word, known) * 3 <= word.len())
}

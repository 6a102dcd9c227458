//! Finds out which variables of the user's shell a project uses. A plan stores no other values.

use std::borrow::Cow;

/// Returns whether the contents of a file name a variable. In source code, that is as in `"NAME"`,
/// `$NAME`, `${NAME}` and `env.NAME`, but not in prose.
#[must_use]
pub fn mentions_variable(text: &str, name: &str) -> bool {
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    text.contains(name)
        && text.match_indices(name).any(|(at, _)| {
            text[..at].ends_with(['"', '\'', '$', '{', '.'])
                && !text[at + name.len()..].starts_with(is_in_word)
        })
}

/// Removes the names that a source file or a compiled program uses, and returns them.
pub fn take_used_variables(names: &mut Vec<String>, file: &[u8]) -> Vec<String> {
    // A compiler joins a program's strings without separators.
    let text = String::from_utf8_lossy(file);
    let is_used = |name: &mut String| match &text {
        Cow::Borrowed(source) => mentions_variable(source, name),
        Cow::Owned(program) => program.contains(name.as_str()),
    };
    names.extract_if(.., is_used).collect()
}

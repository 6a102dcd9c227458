//! The one list of the terms that suggest a secret, with a rule for each use.
//!
//! The uses differ in what a false match costs, so each has its own strictness.

use self::Rule::{Certain, Ending, Last, Never, Part, Word};

/// A decision that depends on whether a name is that of a secret. It indexes a row's rules.
#[derive(Clone, Copy)]
enum Use {
    /// Masks what follows the name in traffic, source code or a recording. A false match hides one
    /// value.
    Text,
    /// Masks a variable's value in all output. A false match damages unrelated messages, so this is
    /// the strictest use.
    Value,
    /// Keeps a variable out of a plan. After a false match, a replay only has to read the variable
    /// again, so this is the broadest use.
    Plan,
}

/// Where a term must occur in a name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rule {
    /// This use ignores the term.
    Never,
    /// As the last word.
    Last,
    /// As any whole word.
    Word,
    /// At the end of any word.
    Ending,
    /// Anywhere.
    Part,
    /// Anywhere, even in a name that otherwise looks like that of a harmless setting.
    Certain,
}

#[rustfmt::skip]
const TERMS: &[(&str, [Rule; 3])] = &[
    //                Text   Value   Plan
    ("accesskey",    [Part,  Never,  Part]),
    ("apikey",       [Part,  Ending, Part]),
    ("auth",         [Word,  Last,   Part]),
    ("authoriz",     [Part,  Never,  Part]),
    ("bearer",       [Part,  Never,  Part]),
    ("cert",         [Never, Never,  Part]),
    ("code",         [Never, Never,  Word]),
    ("cookie",       [Part,  Last,   Part]),
    ("cred",         [Never, Never,  Part]),
    ("credential",   [Part,  Ending, Part]),
    ("credentials",  [Part,  Ending, Part]),
    ("crypt",        [Never, Never,  Part]),
    ("dsn",          [Never, Never,  Part]),
    ("hook",         [Never, Never,  Part]),
    ("jwt",          [Part,  Last,   Part]),
    ("key",          [Never, Never,  Part]),
    ("licen",        [Never, Never,  Part]),
    ("login",        [Never, Never,  Word]),
    ("masterauth",   [Never, Ending, Part]),
    ("mnemonic",     [Never, Never,  Part]),
    ("otp",          [Word,  Never,  Word]),
    ("pass",         [Word,  Last,   Part]),
    ("passphrase",   [Part,  Ending, Certain]),
    ("passw",        [Part,  Never,  Certain]),
    ("passwd",       [Part,  Ending, Certain]),
    ("password",     [Part,  Ending, Certain]),
    ("pat",          [Never, Never,  Word]),
    ("pepper",       [Never, Last,   Part]),
    ("pin",          [Word,  Never,  Word]),
    ("private",      [Part,  Never,  Part]),
    ("psk",          [Never, Never,  Word]),
    ("pw",           [Word,  Last,   Word]),
    ("pwd",          [Part,  Last,   Part]),
    ("requirepass",  [Part,  Ending, Part]),
    ("salt",         [Never, Last,   Part]),
    ("secret",       [Part,  Ending, Certain]),
    ("session",      [Part,  Never,  Part]),
    ("sig",          [Never, Never,  Word]),
    ("signature",    [Part,  Never,  Never]),
    ("token",        [Part,  Ending, Part]),
];

/// Without one of these words, a short key is probably that of a queue or a cache.
const KEY_PURPOSES: &[&str] = &[
    "access",
    "api",
    "auth",
    "encryption",
    "hmac",
    "jwt",
    "license",
    "master",
    "private",
    "signing",
];

/// Returns the end of the first name that suggests a secret.
#[must_use]
pub fn find_secret_name(text: &str) -> Option<usize> {
    let is_separator =
        |character: char| !character.is_ascii_alphabetic() && !"-_".contains(character);
    let mut end = 0;
    for part in text.split_inclusive(is_separator) {
        let name = part.trim_end_matches(is_separator);
        let letters = name.to_ascii_lowercase().replace(['-', '_'], "");
        if !letters.is_empty() && suggests_secret(Use::Text, &letters, &split_identifier(name)) {
            return Some(end + name.len());
        }
        end += part.len();
    }
    None
}

/// Returns whether a variable holds a secret, given the lowercase words of its name and whether its
/// value looks random. This is strict enough to mask that value in all output.
#[must_use]
pub fn is_secret_variable(words: &[&str], looks_random: bool) -> bool {
    let has_purpose = words.iter().any(|word| KEY_PURPOSES.contains(word));
    let is_secret_key = words.last() == Some(&"key") && (looks_random || has_purpose);
    is_secret_key || suggests_secret(Use::Value, &words.join(" "), words)
}

/// Returns whether a name or a value has any term that may indicate a secret.
#[must_use]
pub fn mentions_secret(text: &str) -> bool {
    let text = text.to_lowercase();
    let words = Vec::from_iter(text.split(|character: char| !character.is_alphanumeric()));
    suggests_secret(Use::Plan, &text, &words)
}

/// Like [`mentions_secret`], but only for the terms that have no harmless meaning.
#[must_use]
pub fn mentions_password(text: &str) -> bool {
    let text = text.to_lowercase();
    TERMS.iter().any(|(term, rules)| rules[Use::Plan as usize] == Certain && text.contains(term))
}

/// Applies the rules of one use to a name, given in lowercase and as words.
fn suggests_secret(purpose: Use, lowercase: &str, words: &[&str]) -> bool {
    TERMS.iter().any(|(term, rules)| match rules[purpose as usize] {
        Never => false,
        Last => words.last().is_some_and(|word| word.eq_ignore_ascii_case(term)),
        Word => words.iter().any(|word| word.eq_ignore_ascii_case(term)),
        Ending => words.iter().any(|word| word.ends_with(term)),
        Part | Certain => lowercase.contains(term),
    })
}

/// Splits an ASCII name at punctuation, and as in camelCase.
fn split_identifier(name: &str) -> Vec<&str> {
    let is_same_word = |one: &u8, next: &u8| one.is_ascii_uppercase() || next.is_ascii_lowercase();
    let words = name.split(['-', '_']).flat_map(|part| part.as_bytes().chunk_by(is_same_word));
    words.filter_map(|word| str::from_utf8(word).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_use_has_its_own_strictness() {
        for (name, [in_text, as_value, in_plan]) in [
            ("db_password", [true, true, true]),
            ("stripe_api_key", [true, true, true]),
            ("redis_pass", [true, true, true]),
            ("session_store", [true, false, true]),
            ("pass_through", [true, false, true]),
            ("hash_salt", [false, true, true]),
            ("cache_key", [false, false, true]),
            ("compass", [false, false, true]),
            ("shipping", [false, false, false]),
        ] {
            let words = Vec::from_iter(name.split('_'));
            assert_eq!(find_secret_name(name).is_some(), in_text, "{name}");
            assert_eq!(is_secret_variable(&words, false), as_value, "{name}");
            assert_eq!(mentions_secret(name), in_plan, "{name}");
        }
    }

    #[test]
    fn a_short_term_is_found_in_camel_case() {
        assert_eq!(find_secret_name("spin=1 userPin=2"), Some("spin=1 userPin".len()));
    }

    #[test]
    fn only_unambiguous_terms_are_passwords() {
        assert!(mentions_password("PASSWORD_MIN") && mentions_password("CLIENT_SECRET"));
        assert!(!mentions_password("KEY_PREFIX"));
    }
}

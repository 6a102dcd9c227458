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
    ("authorization", [Part, Last,   Part]),
    ("bearer",       [Part,  Never,  Part]),
    ("cert",         [Never, Never,  Part]),
    ("code",         [Never, Never,  Word]),
    ("cookie",       [Part,  Last,   Part]),
    ("cred",         [Never, Never,  Part]),
    ("credential",   [Part,  Ending, Part]),
    ("credentials",  [Part,  Ending, Part]),
    ("creds",        [Word,  Last,   Part]),
    ("crypt",        [Never, Never,  Part]),
    ("dsn",          [Never, Last,   Part]),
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

/// With one of these words, a key or a token is certainly a credential.
#[rustfmt::skip]
const PURPOSES: &[&str] = &[
    "access", "account", "api", "auth", "bearer", "bot", "encryption", "hmac", "jwt", "license",
    "master", "private", "refresh", "signing",
];
/// With one of these words, a key or a token only identifies something.
#[rustfmt::skip]
const IDENTIFIERS: &[&str] = &[
    "cache", "fencing", "foreign", "hot", "idempotency", "lease", "lock", "next", "page",
    "partition", "primary", "public", "queue", "routing", "shard", "sort",
];
/// The terms that also have harmless meanings, or whose values also have harmless parts.
const AMBIGUOUS: &[&str] = &["auth", "authorization", "cookie", "dsn", "jwt", "pepper", "salt"];
/// The last words of settings that only describe a secret, such as `TOKEN_TTL`.
#[rustfmt::skip]
const SETTINGS: &[&str] = &[
    "algorithm", "dir", "endpoint", "expiry", "field", "file", "header", "host", "length", "method",
    "mode", "ms", "name", "path", "prefix", "seconds", "service", "table", "timeout", "ttl", "type",
    "url",
];

/// How strongly a name suggests that its value is a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Certainty {
    /// Only if the value looks like one, as for `token` and `STRIPE_KEY`.
    Likely,
    /// The name alone marks the value as a secret, as `password` and `API_KEY` do.
    Certain,
}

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

/// Judges the name of a variable, a flag or a field. This is strict enough to mask its value in all
/// output.
pub(super) fn classify(name: &str) -> Option<Certainty> {
    let words = split_name(name);
    let words = Vec::from_iter(words.iter().map(String::as_str));
    let (last, others) = words.split_last()?;
    let has = |list: &[&str]| others.iter().any(|word| list.contains(word));

    // A bare `key` is that of a map.
    let is_key = *last == "key" && !others.is_empty();
    let is_purpose_key =
        |pair: &[&str]| PURPOSES.contains(&pair[0]) && ["key", "keys"].contains(&pair[1]);
    if !is_key && !SETTINGS.contains(last) && words.windows(2).any(is_purpose_key) {
        // The rest of the name may select a key, as `STAGING` does, or describe it.
        return Some(Certainty::Likely);
    }
    if SETTINGS.contains(last) || !is_key && !suggests_secret(Use::Value, name, &words) {
        return None;
    }

    let is_token = words.iter().any(|word| word.ends_with("token"));
    if mentions_password(name) {
        Some(Certainty::Certain)
    } else if is_key || is_token {
        // A name such as `token_count` is about tokens.
        let has_purpose = has(PURPOSES) && (is_key || last.ends_with("token"));
        let certainty = if has_purpose { Certainty::Certain } else { Certainty::Likely };
        (!has(IDENTIFIERS)).then_some(certainty)
    } else if AMBIGUOUS.contains(last) {
        Some(Certainty::Likely)
    } else {
        Some(Certainty::Certain)
    }
}

/// Returns whether a name only describes a secret, as `TOKEN_TTL` does.
pub(super) fn is_setting(name: &str) -> bool {
    split_name(name).last().is_some_and(|last| SETTINGS.contains(&last.as_str()))
}

/// Returns whether nothing but `session` or `token` makes a name suggest a secret. In distributed
/// systems, these are a client's latest request and a fencing token.
pub(super) fn is_session_or_token(name: &str) -> bool {
    let lowercase = name.to_lowercase();
    let rest = lowercase.replace("session", "").replace("token", "");
    rest.len() < lowercase.len()
        && find_secret_name(&rest).is_none()
        && classify(name) != Some(Certainty::Certain)
}

/// Returns the words of a name in lowercase, without its digits.
#[must_use]
pub fn split_name(name: &str) -> Vec<String> {
    let parts = name.split(|letter: char| !letter.is_ascii_alphabetic());
    parts.flat_map(split_identifier).map(str::to_ascii_lowercase).collect()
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
            assert_eq!(find_secret_name(name).is_some(), in_text, "{name}");
            assert_eq!(classify(name).is_some(), as_value, "{name}");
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

//! Decides which values may be written to a plan, which users commit and share.
//!
//! A secret can have any name, so a value is recorded only if the run needs it, and it looks
//! harmless.

use squall_terminal::secrets::{mentions_password, mentions_secret};

/// Words that make a name that of a setting.
const SETTING_WORDS: [&str; 11] =
    ["COUNT", "LIMIT", "MAX", "MIN", "MODE", "MS", "PREFIX", "SIZE", "TIMEOUT", "TTL", "TYPE"];
/// The endings of the names of variables that hold a runtime's options, such as `-Xmx512m`.
const OPTION_SUFFIXES: [&str; 4] = ["OPTS", "OPTIONS", "FLAGS", "GODEBUG"];
/// The longest harmless word, number, and mix of letters and digits such as `sha256`.
const WORD_CHARS_MAX: usize = 12;
const NUMBER_DIGITS_MAX: usize = 6;
const MIXED_CHARS_MAX: usize = 6;
/// A longer phrase may be a passphrase, a UUID or a license key.
const WORDS_MAX: usize = 4;
/// The variables that change how a runtime or a framework behaves, although no project names them.
#[rustfmt::skip]
const RUNTIME_VARIABLES: [&str; 8] =
    ["CI", "DJANGO_SETTINGS_MODULE", "GOGC", "GOMAXPROCS", "GOMEMLIMIT", "LANG", "PATH", "TZ"];
const RUNTIME_PREFIXES: [&str; 7] =
    ["LC_", "LD_", "MALLOC_", "NODE_", "PYTEST_", "PYTHON", "RUST_"];

/// Returns whether every run may depend on a variable, whatever its project mentions.
pub(super) fn is_runtime_setting(name: &str) -> bool {
    RUNTIME_VARIABLES.contains(&name)
        || RUNTIME_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || OPTION_SUFFIXES.iter().chain(&["_ENV", "CLASSPATH"]).any(|end| name.ends_with(end))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())
}

/// `API_KEY` holds a secret, but `KEY_PREFIX`, `MAX_KEYS=100` and `USE_AUTH=true` are settings.
fn has_secret_name(name: &str, value: &str) -> bool {
    let is_switch = ["true", "false", "on", "off", "yes", "no"].contains(&value);
    let is_setting = words(name).any(|word| SETTING_WORDS.contains(&word));
    mentions_password(name) || mentions_secret(name) && !is_setting && !is_switch && value.len() > 1
}

fn is_plain_word(word: &str) -> bool {
    let is_part = |part: &str| {
        (3..WORD_CHARS_MAX).contains(&part.len()) && part.bytes().all(|it| it.is_ascii_lowercase())
    };
    let is_camel_case = word.get(1..).is_some_and(|it| it.split(char::is_uppercase).all(is_part));
    let limit = if word.bytes().all(|byte| byte.is_ascii_digit()) {
        NUMBER_DIGITS_MAX
    } else if word.bytes().skip(1).all(|byte| byte.is_ascii_lowercase())
        || word.bytes().all(|byte| byte.is_ascii_uppercase())
    {
        WORD_CHARS_MAX
    } else {
        MIXED_CHARS_MAX
    };
    word.len() <= limit || is_camel_case
}

/// Returns whether a variable's value must stay out of a plan.
pub(super) fn may_be_secret(name: &str, value: &str) -> bool {
    let is_path = |text: &str| text.starts_with('/') && std::path::Path::new(text).exists();
    if value.is_empty() || is_path(value) || name.ends_with("PATH") && value.split(':').any(is_path)
    {
        return false;
    }
    // `fresh-key` is harmless, but `key=fresh` is not.
    let is_labeled =
        value.contains(['=', ':', ' ']) && mentions_secret(value) || mentions_password(value);
    let is_login = value.split_once(':').is_some_and(|it| it.1.starts_with(char::is_alphabetic))
        && !value.starts_with('-');
    if has_secret_name(name, value)
        || is_labeled
        || is_login
        || value.contains(['@', '!', '#', '$', '?'])
    {
        return true;
    }
    let is_plain = words(value).count() <= WORDS_MAX && words(value).all(is_plain_word)
        || value.parse::<std::net::SocketAddr>().is_ok();
    !is_plain && !OPTION_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

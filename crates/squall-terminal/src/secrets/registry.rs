//! The secrets that this process knows by value: those of its environment, and of the commands,
//! settings and sources of the programs that it runs.
//!
//! A registered value disappears from every message, so these rules are narrower than those which
//! mask a value only beside its name.

use std::collections::BTreeMap;
use std::env;
use std::path::Path;
use std::sync::{Arc, LazyLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use percent_encoding::percent_decode_str;

use super::dictionary::{Dictionary, EMBEDDED_BYTES_MIN, is_plain};
use super::formats::{looks_generated, looks_like_key, looks_random};
use super::labels::{self, Syntax, TOKEN_BYTES_MIN, is_placeholder};
use super::names::{Certainty, classify, is_session_or_token, mentions_secret, split_name};
use super::{references, search, source};

/// Further values are masked only by their names and shapes.
const SPELLINGS_MAX: usize = 20_000;
/// The last words of the variables whose values reports must show.
const PUBLIC_NAMES: [&str; 4] = ["database", "db", "user", "username"];

static REGISTRY: LazyLock<RwLock<Registry>> = LazyLock::new(|| {
    let mut registry = Registry::new();
    for (name, value) in env::vars_os() {
        registry.add_variable(&name.to_string_lossy(), &value.to_string_lossy());
    }
    RwLock::new(registry)
});

pub(super) struct Registry {
    pub(super) dictionary: Arc<Dictionary>,
    /// The value of each name, or `None` if it has several.
    pub(super) value_by_name: BTreeMap<String, Option<String>>,
    pub(super) names_by_value: BTreeMap<String, Vec<String>>,
    /// The highest number in the name of a secret that has no other.
    pub(super) last_number: usize,
    /// The names of nodes, users and databases. A password that repeats one is not masked.
    public: Vec<String>,
}

/// Registers the secrets in a variable that a program receives. Those of this process's own
/// environment are always registered.
pub fn register_variable(name: &str, value: &str) {
    write().add_variable(name, value);
}

/// Registers the secrets in a shell command.
pub fn register_command(command: &str) {
    write().add_embedded(command, None);
}

/// Registers the secrets in the arguments of a program.
pub fn register_arguments(arguments: &[String]) {
    let mut registry = write();
    let known = registry.dictionary.values().to_vec();
    for (index, argument) in arguments.iter().enumerate() {
        let flag = index.checked_sub(1).map(|previous| arguments[previous].as_str());
        if flag.is_some_and(|flag| is_flag(flag) && is_secret_argument(flag, argument)) {
            registry.add_value(argument, None);
        }
        registry.add_embedded(argument, None);
    }

    // Names depend only on the command line, so a later process can resolve them in a saved plan.
    let mut new = registry.dictionary.values().to_vec();
    new.retain(|value| known.binary_search(value).is_err());
    for argument in arguments {
        for value in new.iter().filter(|value| argument.contains(*value)) {
            references::name_of(&mut registry, value);
        }
    }
}

/// Registers each line of a file that holds nothing but a secret.
pub fn register_secret_file(text: &str) {
    let mut registry = write();
    registry.add_embedded(text, None);
    registry.add_value(text, None);
}

/// Keeps the name of a node, a user or a database from being masked, even if a password repeats it.
pub fn declare_public(name: &str) {
    write().add_public(name);
}

/// Registers the secrets in source code or settings. A value that may be an ordinary word is left
/// out, since tests and translations have many under names such as `password`.
pub(super) fn register_source(text: &str) {
    let is_in_course = super::is_in_course();
    let mut found = Vec::new();
    for constant in source::constants(text) {
        if !looks_generated(constant.value) {
            continue;
        }
        let name = constant.name();
        let is_named = name.is_some_and(|name| {
            !(is_in_course && is_session_or_token(name))
                && labels::judge(name, constant.value, Syntax::Exact).is_some()
        });
        if is_named || looks_random(constant.value) {
            found.push((constant.value, name.map(|name| name.to_uppercase().replace('-', "_"))));
        }
    }

    // Outside its constants, code has names such as `hash256` where settings have values.
    let unquoted = search::find(text, &EMPTY, &|| is_in_course).into_iter();
    let unquoted = unquoted.map(|range| &text[range]).filter(|value| looks_generated(value));
    found.extend(unquoted.map(|value| (value, None)));

    let mut registry = write();
    for (value, name) in found {
        registry.add_value(value, name.as_deref());
    }
}

/// Returns the values that are registered now.
pub(super) fn dictionary() -> Arc<Dictionary> {
    Arc::clone(&read().dictionary)
}

pub(super) fn read() -> RwLockReadGuard<'static, Registry> {
    REGISTRY.read().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn write() -> RwLockWriteGuard<'static, Registry> {
    REGISTRY.write().unwrap_or_else(PoisonError::into_inner)
}

/// With this dictionary, a search finds secrets only by their names and shapes.
static EMPTY: LazyLock<Dictionary> = LazyLock::new(Dictionary::new);

impl Registry {
    fn new() -> Self {
        Self {
            dictionary: Arc::new(EMPTY.clone()),
            value_by_name: BTreeMap::new(),
            names_by_value: BTreeMap::new(),
            last_number: 0,
            public: Vec::new(),
        }
    }

    /// Records that a replay can find a value under a name.
    pub(super) fn add_name(&mut self, name: &str, value: &str) {
        let known = self.value_by_name.entry(name.to_owned()).or_insert(Some(value.to_owned()));
        known.take_if(|known| known != value);

        let names = self.names_by_value.entry(value.to_owned()).or_default();
        if !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }

    fn add_variable(&mut self, name: &str, value: &str) {
        if is_secret_variable(name, value) {
            self.add_value(value, Some(name));
        } else if PUBLIC_NAMES.iter().any(|end| name.to_lowercase().ends_with(end)) {
            self.add_public(value);
        }
        self.add_embedded(value, Some(name));
    }

    fn add_public(&mut self, name: &str) {
        // The value of `DB` may also be a URL or a key.
        let is_name = name.bytes().all(labels::is_in_name) && !looks_random(name);
        if is_name && !self.public.iter().any(|known| known == name) && find_keys(name).is_empty() {
            self.public.push(name.to_owned());
            Arc::make_mut(&mut self.dictionary).remove_starts_of(name);
        }
    }

    /// Adds the keys in a text, and the secrets in `user:VALUE@host`, `password=VALUE`,
    /// `"password": VALUE` and `--password VALUE`. The text may be the value of a `variable`.
    fn add_embedded(&mut self, text: &str, variable: Option<&str>) {
        let mut found = find_keys(text);

        // The key may be only a part of the value, as in a webhook's URL.
        if variable.is_some_and(mentions_secret) && !is_path(text) {
            found.extend(text.split([' ', ',', '/']).filter(|part| looks_like_key(part)));
        }

        let is_separator = |letter: char| letter.is_whitespace() || "\"';&?".contains(letter);
        let mut label = "";
        for word in text.split(is_separator).filter(|word| !["", "="].contains(word)) {
            let address = word.split_once("://").map_or(word, |(_, rest)| rest);
            if let Some((login, host)) = address.rsplit_once('@')
                && let Some((user, password)) = login.split_once(':')
                && !host.starts_with("sha256:")
                && password != user
            {
                found.push(password);
                self.add_value(&percent_decode_str(password).decode_utf8_lossy(), None);
            }

            let pairs = word.split_once('=').into_iter().chain([(label, word)]);
            let secrets = pairs.filter(|(name, value)| is_secret_argument(name, value));
            found.extend(secrets.map(|(_, value)| value));

            // MySQL's client takes a password without a space.
            found.extend(word.strip_prefix("-p").filter(|password| looks_like_key(password)));

            let is_key = text.starts_with('{') || word.ends_with(['=', ':']);
            if word != ":" {
                label = if is_flag(word) || is_key { word } else { "" };
            }
        }

        for value in found {
            let name = |name: &str| match value == text {
                true => name.to_owned(),
                false => format!("{name}_SECRET"),
            };
            self.add_value(value, variable.map(name).as_deref());
        }
    }

    /// Adds each line of a value, because logs are masked line by line.
    pub(super) fn add_value(&mut self, value: &str, name: Option<&str>) {
        for line in value.lines().map(str::trim) {
            // Each key has the same markers, and they show a reader what was masked.
            let is_ignored = line.len() < EMBEDDED_BYTES_MIN
                || line.starts_with("-----")
                || is_placeholder(line)
                || self.public.iter().any(|name| name.starts_with(line));
            if is_ignored || self.dictionary.values().len() >= SPELLINGS_MAX {
                continue;
            }

            if !self.dictionary.contains(line) {
                Arc::make_mut(&mut self.dictionary).add(line);
            }
            if let Some(name) = name.filter(|_| line == value) {
                self.add_name(name, value);
            }
        }
    }
}

/// Returns the secrets that a text has by their shapes, or beside their names.
fn find_keys(text: &str) -> Vec<&str> {
    let ranges = search::merge(search::find(text, &EMPTY, &|| false));
    ranges.into_iter().map(|range| &text[range]).collect()
}

fn is_flag(word: &str) -> bool {
    word.starts_with('-') && !word.contains('=')
}

/// A flag such as `--token bucket` selects a behavior.
fn is_secret_argument(name: &str, value: &str) -> bool {
    // These flags of curl, redis-cli and others have further meanings, so the value decides.
    match name {
        "-u" | "--user" => {
            return value.split_once(':').is_some_and(|(_, password)| looks_generated(password));
        }
        "-a" | "-p" | "--key" => return looks_like_key(value) && !is_path(value),
        _ => {}
    }

    let is_choice = is_plain(value) && classify(name) == Some(Certainty::Likely);
    !value.starts_with('-') && !is_choice && has_secret_name(name, value)
}

fn is_secret_variable(name: &str, value: &str) -> bool {
    has_secret_name(name, value) || looks_random(value) && !is_path(value)
}

fn has_secret_name(name: &str, value: &str) -> bool {
    if value.len() < EMBEDDED_BYTES_MIN {
        return false;
    }

    // Without a purpose such as `API`, a short key is probably that of a queue or a cache.
    let is_key = split_name(name).last().is_some_and(|last| last == "key");
    let may_be_key = value.len() >= TOKEN_BYTES_MIN && looks_generated(value);
    let is_named = match classify(name) {
        Some(Certainty::Certain) => true,
        Some(Certainty::Likely) if is_key => may_be_key,
        Some(Certainty::Likely) => !value.contains("://") && value.parse::<u32>().is_err(),
        None => name.eq_ignore_ascii_case("key") && may_be_key,
    };
    is_named && !is_path(value)
}

fn is_path(value: &str) -> bool {
    value.contains('/') && Path::new(value).exists()
}

//! Finds the secrets that a cluster's services receive, so that all output can mask their values.
//!
//! A masked value disappears from every message, so these rules are narrower than those which keep
//! a variable out of a plan.

use std::env;
use std::path::Path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;
use squall_terminal::secrets::{is_secret_variable, register_value};

use super::{BROWSER, ClusterFile, read_text};

const RANDOM_KEY_CHARS_MIN: usize = 16;
/// The last words of settings that only describe a secret, such as `TOKEN_TTL`.
const SETTINGS: &[&str] = &[
    "algorithm",
    "dir",
    "endpoint",
    "expiry",
    "file",
    "header",
    "host",
    "length",
    "method",
    "mode",
    "ms",
    "name",
    "path",
    "prefix",
    "seconds",
    "service",
    "table",
    "timeout",
    "ttl",
    "type",
    "url",
];
/// The last words of the variables whose values reports must show.
const PUBLIC_NAMES: &[&str] = &["database", "db", "user", "username"];
/// These passwords from tutorials are ordinary words in logs.
const PLACEHOLDERS: &[&str] = &["example", "password", "postgres", "secret"];
const URL_ESCAPES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Default)]
struct Secrets {
    values: Vec<String>,
    /// The names of nodes, users and databases. A password that repeats one is not masked.
    public: Vec<String>,
}

impl ClusterFile {
    pub(super) fn register_secrets(&self) {
        let mut secrets = Secrets::default();
        // Commands inherit these variables, and a Compose file can pass them on under any name.
        for (name, value) in env::vars_os() {
            secrets.add_variable(&name.to_string_lossy(), &value.to_string_lossy());
        }

        let of_nodes = self.nodes.iter().flat_map(|it| &it.env);
        for (name, value) in of_nodes.chain(self.drivers.list.iter().flat_map(|it| &it.env)) {
            secrets.add_variable(name, &value.text);
        }
        let commands = self.nodes.iter().flat_map(|it| it.first.iter().chain(&it.run));
        let drivers = self.drivers.list.iter().map(|it| &it.run);
        for command in commands.chain(drivers).chain(&self.setup).chain(&self.check) {
            secrets.add_embedded(&command.text);
        }

        if let Some(browser) = self.settings.get(BROWSER) {
            secrets.add_fields("", &browser.json());
        }

        if let Some(compose) = &self.compose {
            for service in &compose.services {
                secrets.add_service(compose.definition(&service.name));
            }
            for text in
                compose.secret_files().filter(|it| it.is_file()).filter_map(|it| read_text(it).ok())
            {
                secrets.add_embedded(&text);
                secrets.values.push(text);
            }
        }

        secrets.public.extend(self.nodes.iter().map(|it| it.machine.name.clone()));
        secrets.register();
    }
}

impl Secrets {
    fn add_service(&mut self, service: &Value) {
        for (name, value) in service["environment"].as_object().into_iter().flatten() {
            self.add_variable(name, &to_text(value));
        }
        for command in [&service["entrypoint"], &service["command"]] {
            self.add_embedded(&to_text(command));
        }
    }

    /// Adds the secrets among the fields and headers of requests, such as a login's password.
    fn add_fields(&mut self, name: &str, value: &Value) {
        match value {
            Value::Object(fields) => {
                for (name, value) in fields {
                    self.add_fields(name, value);
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.add_fields(name, item);
                }
            }
            // A result's pointer and a placeholder only refer to a secret.
            Value::String(text) if !text.starts_with('/') && !text.contains('{') => {
                self.add_variable(name, text);
            }
            _ => {}
        }
    }

    fn add_variable(&mut self, name: &str, value: &str) {
        if is_secret(name, value) {
            self.values.push(value.to_owned());
        } else if PUBLIC_NAMES.iter().any(|it| name.to_lowercase().ends_with(it)) {
            self.public.push(value.to_owned());
        }
        self.add_embedded(value);
    }

    /// Adds the secrets in `user:VALUE@host`, `password=VALUE`, `"password": VALUE` and
    /// `--password VALUE`.
    fn add_embedded(&mut self, text: &str) {
        let is_separator = |it: char| it.is_whitespace() || "\"';&?".contains(it);
        let mut label = "";
        for word in text.split(is_separator).filter(|it| !["", "="].contains(it)) {
            let address = word.split_once("://").map_or(word, |(_, rest)| rest);
            if let Some((login, host)) = address.rsplit_once('@')
                && let Some((_, password)) = login.split_once(':')
                && !host.starts_with("sha256:")
            {
                self.values.push(password.to_owned());
                self.values.push(percent_decode_str(password).decode_utf8_lossy().into_owned());
            }

            for (name, value) in word.split_once('=').into_iter().chain([(label, word)]) {
                if !value.starts_with(['-', '$']) && is_secret(name, value) {
                    self.values.push(value.to_owned());
                }
            }

            let is_flag = word.starts_with('-') && !word.contains('=');
            let is_key = text.starts_with('{') || word.ends_with(['=', ':']);
            if word != ":" {
                label = if is_flag || is_key { word } else { "" };
            }
        }
    }

    fn register(&self) {
        // Logs are masked line by line.
        for value in self.values.iter().flat_map(|it| it.lines()).map(str::trim) {
            if !PLACEHOLDERS.contains(&value) && !self.public.iter().any(|it| it.starts_with(value))
            {
                register_value(value);
                register_value(&utf8_percent_encode(value, URL_ESCAPES).to_string());
            }
        }
    }
}

fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_lowercase();
    let words =
        Vec::from_iter(name.split(|it: char| !it.is_alphabetic()).filter(|it| !it.is_empty()));
    if words.last().is_none_or(|last| SETTINGS.contains(last)) {
        return false;
    }

    let looks_random = value.len() >= RANDOM_KEY_CHARS_MIN && value.contains(char::is_numeric);
    is_secret_variable(&words, looks_random)
        && !(value.starts_with('/') && Path::new(value).exists())
}

fn to_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(words) => Vec::from_iter(words.iter().map(to_text)).join(" "),
        other => other.to_string(),
    }
}

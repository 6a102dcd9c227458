//! Drafts the requests of a cluster file from a HAR file, which a browser has recorded.
//!
//! **Internal to squall.** `squall new cluster web` uses it.
//!
//! No credential, cookie, token, login code or payment detail is copied. Each becomes a placeholder
//! for the response that had it, or else for an environment variable.
//!
//! Each request is either reproduced, or accounted for in a note.

mod action;
mod application;
mod body;
mod credentials;
mod graphql;
mod headers;
mod notes;
mod operations;
mod personal;
mod recording;
mod request;
mod safari;
mod secrets;
#[cfg(test)]
mod tests;
mod tokens;
mod writer;

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use squall_config::Error;

use self::action::Action;
use self::credentials::{Credentials, find_login};
use self::notes::Omission;
use self::operations::{Creation, Operation};
use self::personal::PersonalValues;
use self::recording::{Exchange, Pairs, Recording};
use self::request::Request;
use self::secrets::Origin;
use self::writer::format_table;

/// Maximum number of operations. A note lists the further actions.
const OPERATIONS_MAX: usize = 50;
/// Maximum number of characters in a name that is derived from a path.
const NAME_CHARS_MAX: usize = 40;

/// Keys and values, in the order in which they are written.
type Table = Vec<(String, Value)>;

/// The part of a cluster file that describes the requests.
#[derive(Debug)]
#[non_exhaustive]
pub struct Draft {
    /// The tables `browser`, `operations` and `http`, as TOML.
    pub tables: String,
    /// Sentences about what was left out, and what the user must supply.
    pub notes: Vec<String>,
}

struct Drafter<'r> {
    exchanges: &'r [Exchange],
    /// The action of each exchange.
    actions: Vec<Action>,
    /// The index of the login.
    login: Option<usize>,
    credentials: Credentials,
    personal: PersonalValues,
    /// The environment variables that the draft uses, each with the secret that it replaces.
    variables: Pairs,
    /// The headers of every request.
    headers: Map<String, Value>,
    /// The tokens that the draft uses, each with the index of an exchange that sends it.
    origins: Vec<(usize, Origin)>,
    creations: Vec<Creation>,
    operations: Vec<Operation>,
    /// Whether a request has an id that no recorded request has created.
    has_fixed_ids: bool,
    /// The index of each exchange that the draft does not reproduce, and the reason.
    omissions: Vec<(usize, Omission)>,
    /// The names of the application's headers that the draft lacks.
    omitted_headers: BTreeSet<String>,
}

/// Drafts the requests in the text of a HAR file.
///
/// # Errors
/// Fails if the text is not a HAR file, or has no request that can be drafted.
pub fn draft_from_har(text: &str) -> Result<Draft, Error> {
    let invalid = |line, text: &str| Error { line, text: text.to_owned() };
    let root: Value = serde_json::from_str(text).map_err(|error| {
        let why = if error.is_eof() { "it ends too early" } else { "it is not valid JSON" };
        invalid(error.line(), &format!("this is not a HAR file: {why}"))
    })?;
    let entries = root["log"]["entries"].as_array();
    let entries =
        entries.ok_or_else(|| invalid(0, "this is not a HAR file: it has no log.entries"))?;
    let empty = "it has no successful request apart from a login and static files; record again \
                 with the log preserved across pages";
    let recording = Recording::new(entries).ok_or_else(|| invalid(0, empty))?;

    let mut drafter = Drafter::new(&recording.exchanges);
    let login = drafter.login;
    for index in login.map_or(0, |login| login + 1)..recording.exchanges.len() {
        drafter.add_exchange(index);
    }

    let steps = drafter.draft_login();
    if let Some(login) = login {
        for index in 0..login {
            drafter.add_early_exchange(index, &recording.exchanges[login], &steps);
        }
    }
    if drafter.operations.is_empty() {
        let mut sentences = drafter.omission_notes(&recording);
        sentences.insert(0, format!("{empty}."));
        return Err(invalid(0, sentences.join(" ").trim_end_matches('.')));
    }

    let mut browser = Table::new();
    if !steps.is_empty() {
        browser.push(("login".to_owned(), steps.into()));
    }
    if !drafter.headers.is_empty() {
        browser.push(("headers".to_owned(), drafter.headers.clone().into()));
    }

    let mut tables = vec![format_table("browser", &browser)];
    for Operation { name, is_read, request, .. } in &drafter.operations {
        let mut settings = Table::new();
        if !request.args.is_empty() {
            settings.push(("args".to_owned(), request.args.clone().into()));
        }
        if *is_read {
            settings.push(("read_only".to_owned(), json!(true)));
        }
        let operation = format_table(&format!("operations.{name}"), &settings);
        tables.push(operation + &format_table(&format!("http.{name}"), &request.keys));
    }
    Ok(Draft { tables: tables.join("\n"), notes: drafter.notes(&recording) })
}

impl<'r> Drafter<'r> {
    fn new(exchanges: &'r [Exchange]) -> Self {
        let actions = Vec::from_iter(exchanges.iter().map(Action::new));
        let login = find_login(exchanges, &actions);
        Self {
            exchanges,
            actions,
            login,
            credentials: Credentials::find(exchanges, login),
            personal: PersonalValues::find(exchanges),
            variables: Pairs::new(),
            headers: Map::new(),
            origins: Vec::new(),
            creations: Vec::new(),
            operations: Vec::new(),
            has_fixed_ids: false,
            omissions: Vec::new(),
            omitted_headers: BTreeSet::new(),
        }
    }

    /// Drafts the login, with the requests that fetch tokens before and after it.
    fn draft_login(&mut self) -> Vec<Value> {
        let login = self.login;
        let mut steps = Vec::new();
        if let Some(index) = login {
            let known = self.origins.len();
            let request = self.draft_request(index);
            let origins = self.origins.split_off(known);
            if request.keys.iter().all(|(key, _)| key != "page") {
                steps = self.fetch_tokens(&origins, None);
            }
            steps.push(Value::from_iter(request.keys));

            // Chrome leaves this header out of its recordings.
            if let Some(token) = secrets::find_bearer_token(&self.exchanges[index]) {
                self.headers.entry("authorization").or_insert(json!(format!("Bearer {{{token}}}")));
            }
        }
        let origins = std::mem::take(&mut self.origins);
        steps.extend(self.fetch_tokens(&origins, login));
        steps
    }

    /// Returns the reads whose responses have these tokens, unless the `login` provides them.
    fn fetch_tokens(&mut self, origins: &[(usize, Origin)], login: Option<usize>) -> Vec<Value> {
        let mut steps = Vec::new();
        for (user, origin) in origins {
            let path = match origin.exchange.map(|index| &self.exchanges[index]) {
                Some(source) if source.is_read() => source.path.clone(),
                Some(_) => continue,
                None if login.is_some() && origin.name.starts_with("cookie.") => continue,
                None => {
                    let earlier = &self.exchanges[..*user];
                    let issuer = earlier
                        .iter()
                        .find(|one| one.is_read() && secrets::is_csrf_name(&one.path));
                    let path = issuer.map(|issuer| issuer.path.clone());
                    path.or_else(|| self.exchanges[*user].referrer())
                        .unwrap_or_else(|| "/".to_owned())
                }
            };

            // A login cannot have arguments, but such a token is usually on every page.
            let mut request = Request::default();
            let path = self.draft_path(*user, &path, &mut request);
            let path = if request.args.is_empty() { &path } else { "/" };
            let step = json!({ "ask": format!("GET {path}") });
            if !steps.contains(&step) {
                steps.push(step);
            }
        }
        steps
    }
}

/// Returns whether a segment of a path is one of these words, apart from punctuation.
fn has_word(path: &str, words: &[&str]) -> bool {
    path.split('/').any(|segment| words.contains(&&*identifier(segment).replace('_', "")))
}

/// Converts a text to a name with only lower-case letters, digits and underscores.
fn identifier(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    let name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("_");
    name.to_ascii_lowercase().chars().take(NAME_CHARS_MAX).collect()
}

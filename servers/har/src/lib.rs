//! Drafts the requests of a cluster file from a HAR file, which a browser has recorded.
//!
//! **Internal to squall.** `squall new cluster web` uses it.
//!
//! No credential, cookie, token, login code or payment detail is copied. Each becomes a placeholder
//! for the response that had it, or else for an environment variable.

mod personal;
mod recording;
mod request;
mod secrets;
#[cfg(test)]
mod tests;
mod writer;

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use squall_clients::to_plain_text;
use squall_config::Error;

use self::personal::PersonalValues;
use self::recording::{Body, Exchange, Recording, find, leaves};
use self::request::Request;
use self::secrets::{Origin, PASSWORD_VARIABLE, USER_VARIABLE, is_password, is_uuid};
use self::writer::format_table;

/// Maximum number of operations. A note names the number of further ones.
const OPERATIONS_MAX: usize = 50;
/// Maximum number of characters in a name that is derived from a path.
const NAME_CHARS_MAX: usize = 40;
/// Maximum number of items that a note lists.
const LISTED_MAX: usize = 5;
const VERBS: [&str; 7] = ["add", "change", "create", "delete", "edit", "new", "update"];
const LOGOUT_NAMES: [&str; 2] = ["logout", "signout"];
const SIGNUP_NAMES: [&str; 3] = ["signup", "register", "registration"];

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
    /// The values that were typed into a login, and the variables that replace them.
    credentials: Vec<(String, String)>,
    personal: PersonalValues,
    /// The environment variables that the draft uses.
    variables: BTreeSet<String>,
    /// The headers of every request.
    headers: Map<String, Value>,
    /// The tokens that the draft uses, each with the index of an exchange that sends it.
    origins: Vec<(usize, Origin)>,
    creations: Vec<Creation>,
    operations: Vec<Operation>,
    /// Whether a request has an id that no recorded request has created.
    has_fixed_ids: bool,
    /// The writes that could not be drafted.
    omitted: BTreeSet<String>,
}

/// An id that a response has returned.
struct Creation {
    exchange: usize,
    operation: String,
    /// The segment of the path that names the kind of entity.
    collection: String,
    id: Value,
}

struct Operation {
    name: String,
    /// The method, and the path with its placeholders.
    route: String,
    is_read: bool,
    request: Request,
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
    let login = drafter.find_login();
    for index in login.map_or(0, |login| login + 1)..recording.exchanges.len() {
        drafter.add_operation(index);
    }
    if drafter.operations.is_empty() {
        return Err(invalid(0, empty));
    }

    let mut tables = vec![format_table("browser", &drafter.draft_browser(login))];
    for Operation { name, is_read, request, .. } in drafter.operations.iter().take(OPERATIONS_MAX) {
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
    Ok(Draft { tables: tables.join("\n"), notes: drafter.notes(&recording, login.is_some()) })
}

impl<'r> Drafter<'r> {
    fn new(exchanges: &'r [Exchange]) -> Self {
        // Failed logins count too, since a mistyped password reveals most of the right one.
        let mut credentials = Vec::new();
        for exchange in exchanges.iter().filter(|exchange| has_password(exchange)) {
            for (name, value) in exchange.fields().into_iter().filter(|field| !field.1.is_empty()) {
                if is_password(&name) {
                    credentials.insert(0, (value, PASSWORD_VARIABLE.to_owned()));
                } else if secrets::is_identity(&name) && !secrets::is_csrf_name(&name) {
                    credentials.push((value, USER_VARIABLE.to_owned()));
                }
            }
        }
        Self {
            exchanges,
            credentials,
            personal: PersonalValues::find(exchanges),
            variables: BTreeSet::new(),
            headers: Map::new(),
            origins: Vec::new(),
            creations: Vec::new(),
            operations: Vec::new(),
            has_fixed_ids: false,
            omitted: BTreeSet::new(),
        }
    }

    /// Returns the index of the login. Of several attempts in a row, the last has succeeded.
    fn find_login(&self) -> Option<usize> {
        let is_login = |one: &Exchange| has_password(one) && !has_word(&one.path, &SIGNUP_NAMES);
        let first = self.exchanges.iter().position(is_login)?;
        let path = &self.exchanges[first].path;
        let rest = self.exchanges.iter().enumerate().skip(first);
        let attempts =
            rest.filter(|(_, one)| !one.is_read()).take_while(|(_, one)| one.path == *path);
        attempts.last().map(|(index, _)| index)
    }

    fn add_operation(&mut self, index: usize) {
        let exchange = &self.exchanges[index];
        let status = if exchange.status == 304 { 200 } else { exchange.status };
        let is_success =
            (200..300).contains(&status) || !exchange.is_read() && matches!(status, 302 | 303);
        let is_login_page = exchange.is_read() && has_word(&exchange.path, &["login", "signin"]);
        if !is_success || is_login_page || has_word(&exchange.path, &LOGOUT_NAMES) {
            return;
        } else if has_password(exchange) || matches!(exchange.body, Body::Other) {
            self.omitted.insert(format!("{} {}", exchange.method, self.last_word(&exchange.path)));
            return;
        }

        let mut request = self.draft_request(index);
        let path = self.draft_path(index, &exchange.path, &mut Request::default());
        let route = format!("{} {path}", exchange.method);
        let known = self.operations.iter().find(|operation| operation.route == route);
        let is_new = known.is_none();
        let name =
            known.map_or_else(|| self.choose_name(exchange, &path), |known| known.name.clone());

        let mut result = Map::new();
        if let Some((collection, id, selector)) = find_new_id(exchange) {
            result.insert("id".to_owned(), selector);
            let has_result = known.is_none_or(|known| {
                known.request.keys.last().is_some_and(|(_, result)| result.get("id").is_some())
            });
            if has_result {
                self.creations.push(Creation {
                    exchange: index,
                    operation: name.clone(),
                    collection,
                    id,
                });
            }
        }
        if is_new {
            // A form that redirects when it is valid is shown again when it is not.
            if matches!(exchange.body, Body::Form(_)) && matches!(status, 302 | 303) {
                request.keys.push(("200".to_owned(), json!("refused")));
            }
            request.keys.push((status.to_string(), result.into()));
            self.operations.push(Operation { name, route, is_read: exchange.is_read(), request });
        }
    }

    /// Returns the last segment of a path that is neither an id nor a secret. A common verb gets
    /// the one before it too.
    fn last_word(&self, path: &str) -> String {
        let is_word = |segment: &&str| {
            segment.starts_with(char::is_alphabetic)
                && !is_uuid(segment)
                && !secrets::is_secret("", segment, self.exchanges)
                && !self.personal.is_in("", segment)
                && self.credentials.iter().all(|(secret, _)| secret != segment)
        };
        let mut words = path.rsplit('/').filter(is_word);
        match (words.next().unwrap_or("home"), words.next()) {
            (verb, Some(noun)) if VERBS.contains(&verb) => identifier(&format!("{noun}_{verb}")),
            (word, _) => identifier(word),
        }
    }

    fn choose_name(&self, exchange: &Exchange, path: &str) -> String {
        let stem = format!("{}_{}", exchange.method.to_ascii_lowercase(), self.last_word(path));
        let is_free = |name: &String| self.operations.iter().all(|other| other.name != *name);
        let numbered = (2..=self.operations.len() + 2).map(|number| format!("{stem}_{number}"));
        [stem.clone()].into_iter().chain(numbered).find(is_free).expect("some number is free")
    }

    /// Drafts the login, with the requests that fetch tokens before and after it.
    fn draft_browser(&mut self, login: Option<usize>) -> Table {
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

        let mut table = Table::new();
        if !steps.is_empty() {
            table.push(("login".to_owned(), steps.into()));
        }
        if !self.headers.is_empty() {
            table.push(("headers".to_owned(), self.headers.clone().into()));
        }
        table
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

    fn notes(&self, recording: &Recording, has_login: bool) -> Vec<String> {
        let count = self.operations.len().min(OPERATIONS_MAX);
        let plural = if count == 1 { "" } else { "s" };
        let login = if has_login { "a login and " } else { "" };
        let host = &recording.host;
        let mut notes = vec![format!("Drafted {login}{count} operation{plural} for {host}.")];

        if self.operations.len() > count {
            notes.push(format!("Left out {} further operations.", self.operations.len() - count));
        }
        if !recording.other_hosts.is_empty() {
            notes.push(format!("Left out other hosts: {}.", list(&recording.other_hosts)));
        }
        if !self.omitted.is_empty() {
            let why = "writes with a password, a file, or a body that is neither a form nor JSON";
            notes.push(format!("Left out {why}: {}.", list(&self.omitted)));
        }
        if !has_login {
            notes.push("Found no login. If the application has one, record it too.".to_owned());
        }
        if !self.variables.is_empty() {
            let names = Vec::from_iter(self.variables.iter().cloned()).join(", ");
            let omitted = "Credentials were not copied, nor were codes and payment details";
            notes.push(format!("{omitted}. Set these variables: {names}."));
        }
        if has_login {
            notes.push(
                "The test starts without data, so the key first must create the account."
                    .to_owned(),
            );
        }
        if self.has_fixed_ids {
            let text =
                "Some requests have the ids of existing data, which the key first must create.";
            notes.push(text.to_owned());
        }
        notes
    }
}

fn has_password(exchange: &Exchange) -> bool {
    !exchange.is_read() && exchange.fields().iter().any(|(name, _)| is_password(name))
}

/// Returns whether a segment of a path is one of these words, apart from punctuation.
fn has_word(path: &str, words: &[&str]) -> bool {
    path.split('/').any(|segment| words.contains(&&*identifier(segment).replace('_', "")))
}

/// Returns the collection and the id of the entity that a write has created, and their selector.
fn find_new_id(exchange: &Exchange) -> Option<(String, Value, Value)> {
    let own = Vec::from_iter(exchange.path.split('/').filter(|segment| !segment.is_empty()));
    let is_new = |id: &str| {
        exchange.method == "POST" && own.iter().rev().take(2).all(|segment| *segment != id)
    };

    // The shortest path belongs to the entity itself, and not to its owner.
    let mut ids = leaves(&exchange.json);
    ids.retain(|(path, id)| {
        matches!(path.rsplit('.').next(), Some("id" | "_id" | "uuid" | "pk"))
            && (id.is_string() || id.is_u64())
    });
    if let Some((path, id)) = ids.into_iter().min_by_key(|(path, _)| path.matches('.').count()) {
        let pointer = json!(format!("/{}", path.replace('.', "/")));
        let collection = own.iter().rfind(|word| !VERBS.contains(word));
        let collection = (*collection.unwrap_or(&"")).to_owned();
        return is_new(&to_plain_text(id)).then(|| (collection, id.clone(), pointer));
    }

    let location = find(&exchange.response_headers, "location")?.split(['?', '#']).next()?;
    let mut segments = location.trim_end_matches('/').rsplit('/');
    let id =
        segments.next().filter(|id| (id.parse::<u64>().is_ok() || is_uuid(id)) && is_new(id))?;
    let selector = json!({ "from": "header.location", "match": "([^/?#]+)/?(?:[?#]|$)" });
    Some((segments.next()?.to_owned(), json!(id), selector))
}

/// Converts a text to a name with only lower-case letters, digits and underscores.
fn identifier(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    let name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("_");
    name.to_ascii_lowercase().chars().take(NAME_CHARS_MAX).collect()
}

fn list(items: &BTreeSet<String>) -> String {
    let shown = Vec::from_iter(items.iter().take(LISTED_MAX).cloned()).join(", ");
    match items.len().saturating_sub(LISTED_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

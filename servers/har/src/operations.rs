//! Makes an operation of each recorded action, and keeps the reason why a request has none.

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};
use squall_clients::to_plain_text;
use squall_terminal::secrets::split_name;

use super::action::{Action, values_of};
use super::credentials::has_password;
use super::notes::Omission;
use super::recording::{Body, Capture, Exchange, find, leaves};
use super::request::Request;
use super::secrets::is_uuid;
use super::{Drafter, OPERATIONS_MAX, has_word, identifier};

const VERBS: [&str; 7] = ["add", "change", "create", "delete", "edit", "new", "update"];
const LOGIN_NAMES: [&str; 2] = ["login", "signin"];
const LOGOUT_NAMES: [&str; 2] = ["logout", "signout"];
/// The pointer to the first error in a GraphQL response, whose status is 200 even after a failure.
const GRAPHQL_ERROR: &str = "/errors/0";

pub(super) struct Operation {
    pub(super) name: String,
    /// The index of the exchange that it reproduces.
    exchange: usize,
    /// The method, and the path without its ids.
    route: String,
    pub(super) is_read: bool,
    /// Whether its result has the id of a new entity.
    has_id: bool,
    pub(super) request: Request,
}

/// An id that a response has returned.
pub(super) struct Creation {
    pub(super) exchange: usize,
    pub(super) operation: String,
    /// The word that names the kind of entity.
    pub(super) collection: String,
    pub(super) id: Value,
}

/// The id of the entity that a write has created.
struct NewId {
    collection: String,
    id: Value,
    /// Its place in the response, as a mapping writes it.
    selector: Value,
}

impl Drafter<'_> {
    /// Accounts for an exchange after the login.
    pub(super) fn add_exchange(&mut self, index: usize) {
        if let Some(omission) = self.find_omission(index) {
            self.omissions.push((index, omission));
            return;
        }

        let exchange = &self.exchanges[index];
        let new_id = find_new_id(exchange, &self.actions[index]);
        let position = match self.find_operation(index) {
            Some(position) => position,
            None if self.operations.len() == OPERATIONS_MAX => {
                self.omissions.push((index, Omission::Limit));
                return;
            }
            None => self.add_operation(index, new_id.is_some()),
        };

        let operation = &mut self.operations[position];
        let first = &self.exchanges[operation.exchange];
        if first.path != exchange.path || values_of(first) != values_of(exchange) {
            self.omissions.push((index, Omission::OtherValues));
        }

        // If other operations take an id from this one, each of its successes must have an id.
        let mut result = Map::new();
        if operation.has_id {
            let Some(NewId { collection, id, selector }) = new_id else { return };
            let name = operation.name.clone();
            self.creations.push(Creation { exchange: index, operation: name, collection, id });
            result.insert("id".to_owned(), selector);
        }
        operation.add_success(exchange, &self.actions[index], result);
    }

    /// Accounts for an exchange before the login. All operations must have been added.
    pub(super) fn add_early_exchange(&mut self, index: usize, login: &Exchange, steps: &[Value]) {
        let exchange = &self.exchanges[index];
        let ask = format!("GET {}", exchange.path);
        let is_step = steps.iter().any(|step| step["ask"] == ask || step["page"] == exchange.path);
        let is_login_page = exchange.is_read()
            && (is_step || exchange.path == login.path || has_word(&exchange.path, &LOGIN_NAMES));

        if exchange.capture == Capture::Lost {
            self.omissions.push((index, Omission::LostBySafari));
        } else if !is_login_page && self.find_operation(index).is_none() {
            self.omissions.push((index, Omission::BeforeLogin));
        }
    }

    /// Returns the reason why an exchange cannot be an operation, if there is one.
    fn find_omission(&self, index: usize) -> Option<Omission> {
        let exchange = &self.exchanges[index];
        let action = &self.actions[index];
        let is_logout =
            has_word(&exchange.path, &LOGOUT_NAMES) || has_word(&action.label, &LOGOUT_NAMES);
        let has_error = action.is_graphql
            && exchange.json.pointer(GRAPHQL_ERROR).is_some()
            && leaves(&exchange.json["data"]).iter().all(|(_, value)| value.is_null());
        let is_success = match exchange.status {
            200..300 | 304 => !has_error && !self.is_rejected_form(index),
            _ => !exchange.is_read() && is_redirect_to_result(exchange),
        };

        if exchange.capture == Capture::Lost {
            Some(Omission::LostBySafari)
        } else if is_logout || exchange.is_read() && has_word(&exchange.path, &LOGIN_NAMES) {
            Some(Omission::Session)
        } else if !is_success {
            Some(Omission::Failure)
        } else if has_password(exchange) {
            Some(Omission::Password)
        } else {
            matches!(exchange.body, Body::Other).then_some(Omission::Body)
        }
    }

    /// Returns whether a form was shown again, although it redirects at another time.
    fn is_rejected_form(&self, index: usize) -> bool {
        let exchange = &self.exchanges[index];
        let is_form = matches!(exchange.body, Body::Form(_));
        if !is_form || exchange.status != 200 || !exchange.is_html() {
            return false;
        }
        self.exchanges.iter().zip(&self.actions).any(|(other, action)| {
            is_redirect_to_result(other)
                && other.capture != Capture::Lost
                && other.path == exchange.path
                && action.is_same(&self.actions[index])
        })
    }

    /// Returns the position of the operation with the route and the action of an exchange.
    fn find_operation(&self, index: usize) -> Option<usize> {
        let route = self.route(index);
        self.operations.iter().position(|operation| {
            operation.route == route
                && self.actions[operation.exchange].is_same(&self.actions[index])
        })
    }

    /// Adds an operation without statuses, and returns its position.
    fn add_operation(&mut self, index: usize, has_id: bool) -> usize {
        let operation = Operation {
            name: self.choose_name(index),
            exchange: index,
            route: self.route(index),
            is_read: self.actions[index].is_read,
            has_id,
            request: self.draft_request(index),
        };
        self.operations.push(operation);
        self.operations.len() - 1
    }

    fn route(&self, index: usize) -> String {
        let exchange = &self.exchanges[index];
        let segments = exchange.path.split('/');
        let segments =
            segments.map(|segment| if self.is_variable(segment) { "*" } else { segment });
        format!("{} {}", exchange.method, Vec::from_iter(segments).join("/"))
    }

    /// Returns whether a segment of a path is an id or a secret.
    fn is_variable(&self, segment: &str) -> bool {
        let value = percent_decode_str(segment).decode_utf8_lossy();
        let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
        is_number
            || is_uuid(&value)
            || self.creations.iter().any(|creation| creation.id.as_str() == Some(&*value))
            || self.is_private("", &value)
    }

    fn choose_name(&self, index: usize) -> String {
        let exchange = &self.exchanges[index];
        let action = &self.actions[index];
        let shares_route = self.exchanges.iter().zip(&self.actions).any(|(other, own)| {
            other.method == exchange.method
                && other.path == exchange.path
                && own.label != action.label
        });

        let mut words = self.last_word(&exchange.path);
        if (action.is_graphql || shares_route)
            && let Some(label) = self.public_label(index)
        {
            words = identifier(&format!("{words}_{label}"));
        }

        let stem = format!("{}_{words}", exchange.method.to_ascii_lowercase());
        let is_free = |name: &String| self.operations.iter().all(|other| other.name != *name);
        let numbered = (2..=self.operations.len() + 2).map(|number| format!("{stem}_{number}"));
        [stem.clone()].into_iter().chain(numbered).find(is_free).expect("some number is free")
    }

    /// Returns the label of an exchange's action as an identifier, unless it may be secret.
    pub(super) fn public_label(&self, index: usize) -> Option<String> {
        let label = &self.actions[index].label;
        let name = identifier(&split_name(label).join("_"));
        let has_digit = label.contains(|letter: char| letter.is_ascii_digit());
        (!name.is_empty() && !has_digit && !self.is_private("", label)).then_some(name)
    }

    /// Returns the last segment of a path that is neither an id nor a secret. A common verb gets
    /// the one before it too.
    fn last_word(&self, path: &str) -> String {
        let is_word =
            |segment: &&str| segment.starts_with(char::is_alphabetic) && !self.is_variable(segment);
        let mut words = path.rsplit('/').filter(is_word);
        match (words.next().unwrap_or("home"), words.next()) {
            (verb, Some(noun)) if VERBS.contains(&verb) => identifier(&format!("{noun}_{verb}")),
            (word, _) => identifier(word),
        }
    }
}

impl Operation {
    /// Maps the status of an exchange to a success, unless the status already has a meaning.
    fn add_success(&mut self, exchange: &Exchange, action: &Action, result: Map<String, Value>) {
        let mut meaning = Value::from(result);
        if action.is_graphql {
            meaning = json!([{ "has": GRAPHQL_ERROR, "error": "unknown" }, meaning]);
        }

        // A form that redirects when it is valid is shown again when it is not.
        if matches!(exchange.body, Body::Form(_)) && is_redirect_to_result(exchange) {
            self.add_status(200, json!("refused"));
        }

        // Safari's export also lacks the status of the redirect.
        if exchange.capture == Capture::Recovered {
            self.add_status(303, meaning.clone());
        }
        self.add_status(if exchange.status == 304 { 200 } else { exchange.status }, meaning);
    }

    fn add_status(&mut self, status: u64, meaning: Value) {
        let status = status.to_string();
        if self.request.keys.iter().all(|(key, _)| *key != status) {
            self.request.keys.push((status, meaning));
        }
    }
}

/// Returns whether a response is a redirect of the kind that follows a successful write.
fn is_redirect_to_result(exchange: &Exchange) -> bool {
    match exchange.status {
        // After 301, a browser repeats any other method at the destination.
        301 => exchange.method == "POST" && !corrects_final_slash(exchange),
        302 | 303 => true,
        _ => false,
    }
}

/// Returns whether a redirect only adds or removes the slash at the end of the path. Routers send
/// such a redirect without executing the request.
fn corrects_final_slash(exchange: &Exchange) -> bool {
    let location = find(&exchange.response_headers, "location").unwrap_or_default();
    let url = location.split(['?', '#']).next().unwrap_or_default();
    let without_host =
        url.split_once("://").and_then(|(_, rest)| rest.strip_prefix(exchange.host.as_str()));
    let path = without_host.unwrap_or(url);
    path != exchange.path && path.trim_end_matches('/') == exchange.path.trim_end_matches('/')
}

fn find_new_id(exchange: &Exchange, action: &Action) -> Option<NewId> {
    if exchange.method != "POST" || action.is_read {
        return None;
    }
    let own = Vec::from_iter(exchange.path.split('/').filter(|segment| !segment.is_empty()));
    let is_new =
        |id: &str| !id.is_empty() && own.iter().rev().take(2).all(|segment| *segment != id);

    // The shortest path belongs to the entity itself, and not to its owner.
    let mut ids = leaves(&exchange.json);
    ids.retain(|(path, id)| {
        matches!(path.rsplit('.').next(), Some("id" | "_id" | "uuid" | "pk"))
            && (id.is_string() || id.is_u64())
    });
    if let Some((path, id)) = ids.into_iter().min_by_key(|(path, _)| path.matches('.').count()) {
        let selector = json!(format!("/{}", path.replace('.', "/")));
        let collection = if action.is_graphql {
            // The kind is not in the route, but in a path such as `data.createPost.id`.
            split_name(&path).into_iter().nth_back(1).unwrap_or_default()
        } else {
            own.iter().copied().rfind(|word| !VERBS.contains(word)).unwrap_or_default().to_owned()
        };
        return is_new(&to_plain_text(id)).then(|| NewId { collection, id: id.clone(), selector });
    }

    let location = find(&exchange.response_headers, "location")?.split(['?', '#']).next()?;
    let mut segments = location.trim_end_matches('/').rsplit('/');
    let id =
        segments.next().filter(|id| (id.parse::<u64>().is_ok() || is_uuid(id)) && is_new(id))?;
    let selector = json!({ "from": "header.location", "match": "([^/?#]+)/?(?:[?#]|$)" });
    Some(NewId { collection: segments.next()?.to_owned(), id: json!(id), selector })
}

//! Reads the `[http]` table of a cluster file, which maps each request type to an HTTP request and
//! each status to a result.

use std::sync::Arc;

use hyper::header::HeaderValue;
use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_config::{Entry, Error, template};
use squall_node::Refusal;
use squall_terminal::suggestions::unknown_name_message;
use squall_world::operations::{ArgumentSpec, OperationSpec};

use super::HttpClient;
use super::browser::{Browsers, Settings, Tab};
use super::response::{StatusOutcome, example_mapping};
use super::route::{BodyTemplate, References, Route, STRING_SUFFIX};
use super::session::MappedSession;
use crate::long_integers::LongIntegers;
use crate::{Capabilities, Pending, Protocol, Session, Target};

/// The workloads that can be mapped, and their request types.
const WORKLOADS: &[(&str, &[RequestType<'_>])] = &[
    ("lin-kv", &[READ, WRITE, optional_request_type("cas", &["key", "from", "to"], &[])]),
    ("store", &[READ, WRITE, optional_request_type("delete", &["key"], &[])]),
    (
        "g-set",
        &[
            required_request_type("add", &["element"], &[]),
            required_request_type("read", &[], &["value"]),
        ],
    ),
    ("g-counter", COUNTER_REQUESTS),
    ("pn-counter", COUNTER_REQUESTS),
    (
        "bank",
        &[
            required_request_type("transfer", &["from", "to", "amount"], &[]),
            required_request_type("read", &[], &["balances"]),
        ],
    ),
    ("unique-ids", &[required_request_type("generate", &[], &["id"])]),
    ("election", &[required_request_type("leader", &[], &["term", "leader"])]),
    ("placement", &[required_request_type("place", &["key", "servers"], &["server"])]),
    ("search", &[required_request_type("search", &["query", "mode", "limit"], &["results"])]),
    ("txn-list-append", TXN_REQUESTS),
    ("txn-rw-register", TXN_REQUESTS),
    (
        "queue",
        &[
            RequestType {
                optional_inputs: &["priority", "delay_ms", "attempts", "key", "limit"],
                ..required_request_type("enqueue", &["job"], &["id"])
            },
            RequestType {
                optional_inputs: &["lease_ms"],
                ..required_request_type("dequeue", &[], &["id", "job"])
            },
            RequestType {
                optional_inputs: &["token"],
                ..required_request_type("complete", &["id"], &[])
            },
            RequestType {
                optional_inputs: &["token"],
                ..optional_request_type("fail", &["id"], &[])
            },
            RequestType {
                optional_inputs: &["token"],
                ..optional_request_type("heartbeat", &["id"], &[])
            },
            optional_request_type("dead_letters", &[], &["jobs"]),
        ],
    ),
    (
        "chat",
        &[
            required_request_type("say", &["room", "user", "text", "id"], &["sequence"]),
            required_request_type("history", &["room", "since", "limit"], &["messages"]),
        ],
    ),
];
const READ: RequestType<'_> = required_request_type("read", &["key"], &["value"]);
const WRITE: RequestType<'_> = required_request_type("write", &["key", "value"], &[]);
const COUNTER_REQUESTS: &[RequestType<'_>] = &[
    required_request_type("add", &["delta"], &[]),
    required_request_type("read", &[], &["value"]),
];
const TXN_REQUESTS: &[RequestType<'_>] = &[required_request_type("txn", &["txn"], &["txn"])];

/// A request type of a workload.
pub(super) struct RequestType<'a> {
    pub(super) name: &'a str,
    is_required: bool,
    /// The request fields that the server must receive.
    pub(super) inputs: &'a [&'a str],
    /// The request fields that a mapping may leave out.
    pub(super) optional_inputs: &'a [&'a str],
    /// The fields of a successful response.
    pub(super) outputs: &'a [&'a str],
    /// Whether the cluster file defines it. Its result may then have any other fields too.
    pub(super) is_custom: bool,
}

impl<'a> RequestType<'a> {
    /// Describes a request that a cluster file defines.
    pub(super) const fn custom(
        name: &'a str,
        inputs: &'a [&'a str],
        outputs: &'a [&'a str],
    ) -> Self {
        Self { name, is_required: true, inputs, optional_inputs: &[], outputs, is_custom: true }
    }
}

type FieldNames = &'static [&'static str];

const fn required_request_type(
    name: &'static str,
    inputs: FieldNames,
    outputs: FieldNames,
) -> RequestType<'static> {
    RequestType { name, is_required: true, inputs, optional_inputs: &[], outputs, is_custom: false }
}

const fn optional_request_type(
    name: &'static str,
    inputs: FieldNames,
    outputs: FieldNames,
) -> RequestType<'static> {
    RequestType { is_required: false, ..required_request_type(name, inputs, outputs) }
}

/// The routes and settings that all sessions of a mapping share.
pub(super) struct Routes {
    pub(super) by_type: SortedMap<String, Route>,
    /// The value of each placeholder `env.NAME`.
    pub(super) variables: SortedMap<String, String>,
    /// `None` if the clients keep no cookies.
    browsers: Option<Browsers>,
    /// The browsers of each named account.
    accounts: SortedMap<String, Browsers>,
    long_integers: Arc<LongIntegers>,
}

impl Routes {
    /// Returns the browsers that send a route's requests, unless the clients keep no cookies.
    pub(super) fn browsers_for(&self, route: &Route) -> Option<&Browsers> {
        match &route.account {
            Some(name) => Some(self.accounts.get(name).expect("the account has been checked")),
            None => self.browsers.as_ref(),
        }
    }

    fn all_browsers(&self) -> impl Iterator<Item = &Browsers> {
        self.browsers.iter().chain(self.accounts.values())
    }

    pub(super) fn new_client(&self, target: Target) -> HttpClient {
        HttpClient::with_long_integers(target, Arc::clone(&self.long_integers))
    }
}

struct Mapping {
    routes: Arc<Routes>,
    /// The optional fields that the routes pass on.
    optional_fields: Vec<String>,
}

impl Protocol for Mapping {
    fn capabilities(&self) -> Capabilities {
        let functions = Some(self.routes.by_type.keys().cloned().collect());
        Capabilities { functions, fields: Some(self.optional_fields.clone()) }
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(MappedSession::new(Arc::clone(&self.routes), target))
    }

    fn has_login(&self) -> bool {
        self.routes.all_browsers().any(Browsers::has_login)
    }

    fn log_in(&self, target: Target, index: usize) -> Pending<'_, ()> {
        Box::pin(async move {
            let Some(browsers) = &self.routes.browsers else { return Ok(()) };
            let node = target.node;
            let mut http = self.routes.new_client(target);
            browsers.prepare_profile(index, node);
            Tab::new(browsers, &mut http, index).log_in().await?;

            for (name, account) in &self.routes.accounts {
                account.prepare_profile(index, node);
                Tab::new(account, &mut http, index).log_in().await.map_err(|error| Refusal {
                    code: error.code,
                    text: format!("account {name}: {}", error.text),
                })?;
            }
            Ok(())
        })
    }

    fn release_client(&self, client: &str) {
        for browsers in self.routes.all_browsers() {
            browsers.release_profile(client);
        }
    }
}

/// Reads a mapping and its `browser` table. Any `operations` replace the workload.
///
/// # Errors
/// Fails if one of the tables is invalid.
pub fn configure(
    table: &Entry,
    browser: Option<&Entry>,
    workload: &str,
    operations: &[OperationSpec],
) -> Result<Box<dyn Protocol>, Error> {
    if !operations.is_empty() {
        return configure_operations(table, browser, operations);
    }
    let Some((_, functions)) = WORKLOADS.iter().find(|(name, _)| *name == workload) else {
        let known = WORKLOADS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        return Err(table.error(format!("{workload} needs an adapter; http supports: {known}")));
    };
    configure_routes(table, browser, functions, &format!("the {workload} workload"))
}

fn configure_operations(
    table: &Entry,
    browser: Option<&Entry>,
    operations: &[OperationSpec],
) -> Result<Box<dyn Protocol>, Error> {
    operations.iter().try_for_each(|operation| check_header_values(table, operation))?;
    let fields = |operation| (argument_names(operation), required_results(operation, operations));
    let fields: Vec<_> = operations.iter().map(fields).collect();
    let request_types = (operations.iter().zip(&fields)).map(|(operation, (inputs, outputs))| {
        RequestType::custom(&operation.name, inputs, outputs)
    });
    configure_routes(table, browser, &request_types.collect::<Vec<_>>(), "the table operations")
}

/// Checks that the headers of an operation's route can carry every value of its arguments.
fn check_header_values(table: &Entry, operation: &OperationSpec) -> Result<(), Error> {
    let headers = table.get(&operation.name).and_then(|route| route.get("headers"));
    for header in headers.and_then(|it| it.table().ok()).unwrap_or_default() {
        let is_invalid = |it: &&Value| {
            it.as_str().is_some_and(|it| HeaderValue::from_bytes(it.as_bytes()).is_err())
        };
        let mut invalid = None;
        template::fill(&header.text()?, &mut |name| {
            if let Some(ArgumentSpec::OneOf(values)) =
                operation.args.get(name.trim_end_matches(STRING_SUFFIX))
            {
                invalid = invalid.or(values.iter().find(is_invalid));
            }
            Some(String::new())
        })
        .ok();
        if let Some(value) = invalid {
            return Err(
                header.error(format!("a header cannot carry the control character in {value}"))
            );
        }
    }
    Ok(())
}

fn argument_names(operation: &OperationSpec) -> Vec<&str> {
    operation.args.keys().map(String::as_str).collect()
}

/// Returns the result fields of an operation from which others draw their arguments.
fn required_results<'o>(source: &OperationSpec, all: &'o [OperationSpec]) -> Vec<&'o str> {
    let fields = all.iter().flat_map(|it| it.args.values()).filter_map(|argument| match argument {
        ArgumentSpec::Earlier { operation, field } if *operation == source.name => Some(&**field),
        _ => None,
    });
    Vec::from_iter(SortedSet::from_iter(fields.filter(|field| !source.args.contains_key(*field))))
}

fn configure_routes(
    table: &Entry,
    browser: Option<&Entry>,
    functions: &[RequestType<'_>],
    owner: &str,
) -> Result<Box<dyn Protocol>, Error> {
    table.check_known_keys(&functions.iter().map(|function| function.name).collect::<Vec<_>>())?;
    let mut references = References { has_users: browser.is_some(), ..References::default() };
    let settings = browser.map(|table| Settings::parse(table, &mut references)).transpose()?;
    let named = match settings.as_ref().zip(browser) {
        Some((settings, browser)) => settings.parse_accounts(browser, &mut references)?,
        None => Vec::new(),
    };

    let mut by_type = SortedMap::new();
    let mut optional_fields = Vec::new();
    for function in functions {
        let name = function.name;
        let Some(entry) = table.get(name) else {
            if function.is_required {
                return Err(table.error(format!("{owner} needs http.{name}")));
            }
            continue;
        };
        let route = Route::parse(entry, function, &mut references)?;
        check_route(entry, function, &route)?;
        check_account(entry, &named)?;
        let passed = function.optional_inputs.iter().map(|name| (*name).to_owned());
        optional_fields.extend(passed.filter(|name| route.placeholders.contains(name)));
        by_type.insert(name.to_owned(), route);
    }

    // Cookies would change the runs of a file that uses none of a browser's features.
    let has_form =
        |route: &Route| route.page.is_some() || matches!(route.body, BodyTemplate::Form(_));
    let is_browser =
        settings.is_some() || !references.earlier.is_empty() || by_type.values().any(has_form);
    let variables = references.variables.clone();
    let references = Arc::new(references);
    let mut accounts = SortedMap::new();
    for (name, account) in named {
        accounts.insert(name, Browsers::new(account, Arc::clone(&references)));
    }
    let browsers = is_browser.then(|| Browsers::new(settings.unwrap_or_default(), references));

    let routes = Routes { by_type, variables, browsers, accounts, long_integers: Arc::default() };
    Ok(Box::new(Mapping { routes: Arc::new(routes), optional_fields }))
}

/// Checks that a route's `account`, if it has one, is among the named accounts.
fn check_account(route: &Entry, accounts: &[(String, Settings)]) -> Result<(), Error> {
    let Some(entry) = route.get("account") else { return Ok(()) };
    let name = entry.text()?;
    let known = Vec::from_iter(accounts.iter().map(|(known, _)| known.as_str()));
    if known.contains(&name.as_str()) {
        return Ok(());
    }

    let text = if known.is_empty() {
        format!("unknown account {name}; define it in a table [browser.accounts.{name}]")
    } else {
        unknown_name_message("account", &name, &known)
    };
    Err(entry.error(text))
}

/// Checks that a route passes on the request's fields, and can succeed.
fn check_route(entry: &Entry, function: &RequestType<'_>, route: &Route) -> Result<(), Error> {
    let name = function.name;
    // A server may ignore `limit`, since a history is valid at any page size.
    let is_missing = |input: &&&str| {
        !route.placeholders.contains(**input) && (function.is_custom || **input != "limit")
    };
    if let Some(missing) = function.inputs.iter().find(is_missing) {
        return Err(entry.error(format!("{name} must pass {{{missing}}} to the server")));
    }

    let mut cases = route.statuses.values().flatten();
    if !cases.any(|case| matches!(case.outcome, StatusOutcome::Success(_))) {
        let example = example_mapping(function);
        return Err(entry.error(format!("{name} needs a status for success: {example}")));
    }
    Ok(())
}

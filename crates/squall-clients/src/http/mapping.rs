//! Reads the `[http]` table of a cluster file, which maps each request type to an HTTP request and
//! each status to a result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hyper::Method;
use hyper::header::{HeaderName, HeaderValue};
use serde_json::{Value, json};
use squall_config::{Entry, Error, template};
use squall_terminal::suggestions::unknown_name_message;
use squall_workload::operations::{ArgumentSpec, OperationSpec};

use super::response::{self, StatusCase, StatusOutcome, example_mapping};
use super::session::{MappedSession, STRING_SUFFIX};
use crate::{Capabilities, Protocol, REQUEST_ID, Session, Target};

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
    inputs: &'a [&'a str],
    /// The request fields that a mapping may leave out.
    optional_inputs: &'a [&'a str],
    /// The fields of a successful response.
    pub(super) outputs: &'a [&'a str],
    /// Whether the cluster file defines it. Its result may then have any other fields too.
    pub(super) is_custom: bool,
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

/// The mapping of one request type.
pub(super) struct Route {
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) headers: Vec<(HeaderName, String)>,
    pub(super) body: BodyTemplate,
    pub(super) statuses: BTreeMap<u16, Vec<StatusCase>>,
    /// Whether the request type is the cluster file's own, whose results are recorded unchanged.
    pub(super) is_custom: bool,
}

/// The template of a request body.
pub(super) enum BodyTemplate {
    Text(String),
    Json(Value),
}

struct Mapping {
    routes: Arc<BTreeMap<String, Route>>,
    /// The optional fields that the routes pass on.
    optional_fields: Vec<String>,
}

impl Protocol for Mapping {
    fn capabilities(&self) -> Capabilities {
        let functions = Some(self.routes.keys().cloned().collect());
        Capabilities { functions, fields: Some(self.optional_fields.clone()) }
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(MappedSession::new(Arc::clone(&self.routes), target))
    }
}

/// Reads the mapping for a workload.
///
/// # Errors
/// Fails if the mapping is invalid, or would not give the checker what it needs.
pub fn configure(table: &Entry, workload: &str) -> Result<Box<dyn Protocol>, Error> {
    let Some((_, functions)) = WORKLOADS.iter().find(|(name, _)| *name == workload) else {
        let known = WORKLOADS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        return Err(table.error(format!("{workload} needs an adapter; http supports: {known}")));
    };
    configure_routes(table, functions, &format!("the {workload} workload"))
}

/// Reads the mapping for the operations that a cluster file defines.
///
/// # Errors
/// Fails if the mapping is invalid, or lacks an operation, an argument or a result that is used.
pub fn configure_for_operations(
    table: &Entry,
    operations: &[OperationSpec],
) -> Result<Box<dyn Protocol>, Error> {
    operations.iter().try_for_each(|operation| check_header_values(table, operation))?;
    let fields = |operation| (argument_names(operation), required_results(operation, operations));
    let fields: Vec<_> = operations.iter().map(fields).collect();
    let request_types = operations.iter().zip(&fields).map(|(operation, (inputs, outputs))| {
        let name = &operation.name;
        RequestType {
            name,
            is_required: true,
            inputs,
            optional_inputs: &[],
            outputs,
            is_custom: true,
        }
    });
    configure_routes(table, &request_types.collect::<Vec<_>>(), "the table operations")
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
    Vec::from_iter(BTreeSet::from_iter(fields.filter(|field| !source.args.contains_key(*field))))
}

fn configure_routes(
    table: &Entry,
    functions: &[RequestType<'_>],
    owner: &str,
) -> Result<Box<dyn Protocol>, Error> {
    table.check_known_keys(&functions.iter().map(|function| function.name).collect::<Vec<_>>())?;
    let (mut routes, mut optional_fields) = (BTreeMap::new(), Vec::new());
    for function in functions {
        let name = function.name;
        match table.get(name) {
            Some(entry) => {
                routes.insert(name.to_owned(), parse_route(entry, function, &mut optional_fields)?);
            }
            None if function.is_required => {
                return Err(table.error(format!("{owner} needs http.{name}")));
            }
            None => {}
        }
    }
    Ok(Box::new(Mapping { routes: Arc::new(routes), optional_fields }))
}

/// Reads a route, and adds the optional fields that it passes on to `fields`.
fn parse_route(
    entry: &Entry,
    function: &RequestType<'_>,
    fields: &mut Vec<String>,
) -> Result<Route, Error> {
    let request = entry.require("ask", "\"GET /items/{key}\"")?;
    let text = request.text()?;
    let parts =
        text.trim().split_once(' ').map(|(method, path)| (method.to_uppercase(), path.trim()));
    let parts = parts.and_then(|(method, path)| Some((method.parse().ok()?, path)));
    let (method, path) =
        parts.filter(|(_, path)| path.starts_with('/') && !path.contains(' ')).ok_or_else(
            || request.error("ask must be a method and a path, such as \"GET /items/{key}\""),
        )?;
    let (path, body) = (path.to_owned(), BodyTemplate::Text(String::new()));
    let (headers, statuses, is_custom) = (Vec::new(), BTreeMap::new(), function.is_custom);
    let mut route = Route { method, path, headers, body, statuses, is_custom };
    let mut used = BTreeSet::new();
    for part in entry.table()? {
        match (part.key.as_str(), part.key.parse()) {
            (_, Ok(status @ 100..600)) => {
                route.statuses.insert(status, response::parse_cases(part, function)?);
                continue;
            }
            ("ask", _) => {}
            ("body", _) => route.body = BodyTemplate::Json(part.json()),
            ("text", _) => route.body = BodyTemplate::Text(part.text()?),
            ("headers", _) => {
                for header in part.table()? {
                    let name =
                        header.key.parse().map_err(|_| header.error("invalid header name"))?;
                    route.headers.push((name, header.text()?));
                }
            }
            (key, _) => {
                let text = unknown_name_message("key", key, &["ask", "body", "text", "headers"]);
                return Err(part.error(format!("{text}, or a status such as 200")));
            }
        }
        check_placeholders(part, function, &mut used)?;
    }
    let name = function.name;
    // A server may ignore `limit`, since a history is valid at any page size.
    let is_missing = |input: &&&str| !used.contains(**input) && (is_custom || **input != "limit");
    if let Some(missing) = function.inputs.iter().find(is_missing) {
        return Err(entry.error(format!("{name} must pass {{{missing}}} to the server")));
    }
    if !route.statuses.values().flatten().any(|it| matches!(it.outcome, StatusOutcome::Success(_)))
    {
        return Err(entry
            .error(format!("{name} needs a status for success: {}", example_mapping(function))));
    }
    fields.extend(
        function.optional_inputs.iter().filter(|it| used.contains(**it)).map(|it| (*it).to_owned()),
    );
    Ok(route)
}

/// Checks the placeholders in all strings of an entry, and adds their names to `used`.
fn check_placeholders(
    entry: &Entry,
    function: &RequestType<'_>,
    used: &mut BTreeSet<String>,
) -> Result<(), Error> {
    let known = [function.inputs, function.optional_inputs, &["client", REQUEST_ID]].concat();
    let mut record = |name: &str| {
        let name = name.trim_end_matches(STRING_SUFFIX);
        used.insert(name.to_owned());
        known.contains(&name).then(String::new)
    };
    let filled =
        super::session::render_json_template(&entry.json(), &mut |name| Some(json!(record(name)?)));
    filled.map(drop).map_err(|name| entry.error(unknown_name_message("placeholder", &name, &known)))
}

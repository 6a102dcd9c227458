//! Reads the client and the workload of a cluster file.

use std::fmt;

use squall_clients::{
    CLIENTS, Pending, Protocol, SendOutcome, Session, Target, configure_mapping, refusal,
};
use squall_config::{Entry, Error};
use squall_terminal::suggestions::unknown_name_message;
use squall_world::operations::{OPERATIONS, OperationSpec};

use super::{DRIVERS, Overrides, Script, TEMPLATE};

/// The name of the client that the `http` table describes.
const HTTP_CLIENT: &str = "http";
/// The table that gives a mapping's clients a login and common headers.
pub(crate) const BROWSER: &str = "browser";
/// The workload for a mapping or an adapter, unless another is named.
const DEFAULT_WORKLOAD: &str = "lin-kv";

/// How requests reach the servers.
pub(crate) enum ClientChoice {
    BuiltIn(Box<dyn Protocol>),
    /// The command that starts an adapter.
    Adapter(Script),
}

impl ClientChoice {
    /// Returns the built-in client, unless an adapter is used.
    pub(crate) fn protocol(&self) -> Option<&(dyn Protocol + 'static)> {
        match self {
            Self::BuiltIn(protocol) => Some(&**protocol),
            Self::Adapter(_) => None,
        }
    }
}

impl fmt::Debug for ClientChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientChoice").finish_non_exhaustive()
    }
}

/// The client of a file whose drivers send all requests.
struct NoClient;

impl Protocol for NoClient {
    fn new_session(&self, _: Target) -> Box<dyn Session> {
        Box::new(Self)
    }
}

impl Session for NoClient {
    fn send<'s>(&'s mut self, _: &'s serde_json::Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { Err(refusal(squall_node::code::NOT_SUPPORTED, "the file has no client")) })
    }
}

/// Returns the client, the workload's name, and the default port of the client's server.
pub(super) fn parse_client(
    settings: &Entry,
    overrides: Overrides<'_>,
    operations: &[OperationSpec],
) -> Result<(ClientChoice, String, Option<u16>), Error> {
    if let (Some(browser), None) = (settings.get(BROWSER), settings.get(HTTP_CLIENT)) {
        return Err(browser.error("browser needs a table named http, which maps requests"));
    }
    let has_any = |keys: &[&str]| keys.iter().any(|key| settings.get(key).is_some());
    if has_any(&[DRIVERS, TEMPLATE])
        && !has_any(&["client", "workload", HTTP_CLIENT, OPERATIONS])
        && overrides.client.is_none()
        && overrides.workload.is_none_or(|name| name == OPERATIONS)
    {
        return Ok((ClientChoice::BuiltIn(Box::new(NoClient)), OPERATIONS.to_owned(), None));
    }
    let workload = select_workload(settings, overrides)?;
    let (none, entry) = (Entry::default(), settings.get("client"));
    let in_file = match entry {
        Some(table) if table.is_table() => table.get("use").map(Entry::text).transpose()?,
        Some(name) => Some(name.text()?),
        None => settings.get(HTTP_CLIENT).map(|_| HTTP_CLIENT.to_owned()),
    };
    // The file's options do not apply to a different client.
    let entry =
        entry.filter(|_| overrides.client.is_none() || overrides.client == in_file.as_deref());
    let (entry, name) = (entry.unwrap_or(&none), overrides.client.map(str::to_owned).or(in_file));
    let options = if entry.is_table() { entry } else { &none };
    let known: Vec<_> = CLIENTS.iter().map(|client| client.name).chain([HTTP_CLIENT]).collect();
    let Some(name) = name else {
        options.check_known_keys(&["use", "run"])?;
        let command = options.get("run").ok_or_else(|| {
            entry.error(format!(
                "no client is given; set client or --client to one of {}, or name an adapter \
                 with client.run",
                known.join(", ")
            ))
        })?;
        let workload = workload.unwrap_or_else(|| DEFAULT_WORKLOAD.to_owned());
        return Ok((ClientChoice::Adapter(Script::from_entry(command)?), workload, None));
    };
    if name == HTTP_CLIENT {
        options.check_known_keys(&["use"])?;
        let missing =
            || entry.error("the http client needs a table named http, which maps requests");
        let workload = workload.unwrap_or_else(|| DEFAULT_WORKLOAD.to_owned());
        let table = settings.get(HTTP_CLIENT).ok_or_else(missing)?;
        let browser = settings.get(BROWSER);
        let mapping = configure_mapping(table, browser, &workload, operations)?;
        return Ok((ClientChoice::BuiltIn(mapping), workload, None));
    }
    let client = CLIENTS.iter().find(|client| client.name == name);
    let client =
        client.ok_or_else(|| entry.error(unknown_name_message("client", &name, &known)))?;
    if let Some(table) = settings.get(OPERATIONS) {
        let text = format!("operations need an HTTP mapping or an adapter, not the {name} client");
        return Err(table.error(text));
    } else if let Some(unused) = settings.get(HTTP_CLIENT).filter(|_| overrides.client.is_none()) {
        return Err(unused.error(format!("this mapping is unused, because the client is {name}")));
    }
    options.check_known_keys(&[&["use"], client.options].concat())?;
    let workload = workload
        .unwrap_or_else(|| (*client.workloads.first().unwrap_or(&DEFAULT_WORKLOAD)).to_owned());
    if !client.workloads.is_empty() && !client.workloads.contains(&workload.as_str()) {
        let (line, supported) =
            (settings.get("workload").unwrap_or(entry), client.workloads.join(", "));
        return Err(
            line.error(format!("the {name} client supports {supported}, but not {workload}"))
        );
    }
    Ok((ClientChoice::BuiltIn((client.configure)(options)?), workload, Some(client.port)))
}

/// Returns the workload that a flag or the file names, if any.
fn select_workload(settings: &Entry, overrides: Overrides<'_>) -> Result<Option<String>, Error> {
    let entry = settings.get("workload");
    let name = overrides.workload.map(str::to_owned).or(entry.map(Entry::text).transpose()?);
    match (settings.get(OPERATIONS), name.as_deref()) {
        (Some(_), None | Some(OPERATIONS)) => Ok(Some(OPERATIONS.to_owned())),
        (Some(table), Some(other)) => Err(entry.unwrap_or(table).error(format!(
            "the table operations replaces the workload {other}; use only one of them"
        ))),
        (None, Some(OPERATIONS)) => Err(entry
            .unwrap_or(settings)
            .error("the workload operations needs tables such as [operations.order]")),
        (None, _) => Ok(name),
    }
}

/// Returns whether the client is an HTTP mapping.
pub(super) fn is_mapping(settings: &Entry, overrides: Overrides<'_>) -> bool {
    settings.get(HTTP_CLIENT).is_some() && overrides.client.is_none_or(|it| it == HTTP_CLIENT)
}

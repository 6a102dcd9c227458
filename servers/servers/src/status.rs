//! Polls each node's status route, so that the page can show its role, term and log.

use std::time::Duration;

use serde_json::{Map, Value};
use squall_clients::http_get;
use squall_node::View;
use tokio::time::{sleep, timeout};

use crate::sessions::Connector;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of fields, and of characters in a name or a value. The rest is not shown.
const FIELDS_MAX: usize = 16;
const CHARS_MAX: usize = 60;
/// Common names of the fields that the page draws, and the page's own.
const FIELD_ALIASES: [(&str, &str); 3] =
    [("state", "role"), ("logLength", "last"), ("commitIndex", "commit")];
/// The fields that only repeat the node's name, or report that it is running.
const REDUNDANT_FIELDS: [&str; 3] = ["id", "nodeId", "status"];

/// Shows a node's status until the run ends.
pub(crate) async fn poll(connector: Connector, node: usize, path: String) {
    let mut displayed = Map::new();
    loop {
        let request = http_get(connector.target(node, "status"), &path);
        match timeout(TIMEOUT, request).await {
            Ok(Some(Value::Object(fields))) if fields != displayed => {
                connector.mailboxes[node].set_status(status_to_view(&fields));
                displayed = fields;
            }
            Ok(Some(_)) => {}
            // A restart clears the node's view.
            _ => displayed.clear(),
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn status_to_view(fields: &Map<String, Value>) -> View {
    let short = |text: &str| text.chars().take(CHARS_MAX).collect::<String>();
    let mut view = View::default();
    let visible = fields.iter().filter(|(name, _)| !REDUNDANT_FIELDS.contains(&name.as_str()));
    for (name, value) in visible.take(FIELDS_MAX) {
        let name =
            short(FIELD_ALIASES.iter().find(|(alias, _)| alias == name).map_or(name, |it| it.1));
        match (value, value.as_i64()) {
            (_, Some(number)) => view.set(name, number),
            (Value::String(text), _) if name == "role" => {
                view.set(name, short(text).to_lowercase());
            }
            (Value::String(text), _) => view.set(name, short(text)),
            (Value::Array(items), _) => view.set(name, items.len()),
            (Value::Null | Value::Object(_), _) => {}
            _ => view.set(name, value.to_string()),
        }
    }
    view
}

//! Short descriptions of operations whose value is a map, showing only the relevant fields.

use squall_history::{Event, Value, shorten};

/// The fields to show for each function, in order.
const SHOWN: &[(&str, &[&str])] = &[
    ("enqueue", &["job"]),
    ("dequeue", &["job", "token"]),
    ("complete", &["job", "token"]),
    ("fail", &["job", "token"]),
    ("heartbeat", &["job", "token"]),
    ("say", &["text", "room", "sequence"]),
    ("history", &["room", "messages"]),
    ("post", &["letter", "to"]),
    ("leader", &["leader", "term"]),
    ("alive", &["user"]),
    ("place", &["key", "servers", "server"]),
];

/// Maximum length of a phrase, in characters.
const TEXT_MAX: usize = 120;

/// Describes an event in one phrase, such as `post letter 7, to n2`.
pub(crate) fn of(event: &Event) -> String {
    if let Some(events) = event.value.as_list().filter(|_| event.f == "diary") {
        return format!("diary with {}", counted(events.len(), "events"));
    }
    let shown = SHOWN.iter().find(|(f, _)| event.f == *f).map(|(_, fields)| *fields);
    let field = |name: &&str| {
        let value = event.value.get(name).filter(|value| !value.is_nil())?;
        if let Some(items) = value.as_list() {
            return Some(counted(items.len(), name));
        }
        // Write `leader n4` rather than `leader leader n4`.
        let name = if event.f == **name { String::new() } else { format!("{name} ") };
        Some(name + &word(value))
    };
    let fields: Vec<String> = shown.unwrap_or_default().iter().filter_map(field).collect();
    if fields.is_empty() {
        let is_map = shown.is_some() && event.value.as_pairs().is_some();
        return if is_map { event.f.to_string() } else { event.text() };
    }
    shorten(format!("{} {}", event.f, fields.join(", ")), TEXT_MAX)
}

/// Formats a count with its noun: `1 event`, `2 events`.
fn counted(count: usize, names: &str) -> String {
    let name = if count == 1 { names.trim_end_matches('s') } else { names };
    format!("{count} {name}")
}

/// Formats a value as EDN, omitting the quotes around simple names.
fn word(value: &Value) -> String {
    let is_plain = |text: &&str| {
        !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it))
    };
    value.as_text().filter(is_plain).map_or_else(|| value.to_edn(), str::to_owned)
}

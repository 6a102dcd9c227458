//! Shortens statements, payloads and log lines to what a story needs.

use crate::accesses::activity::{is_generated_id, words};
use crate::text::truncate;

/// A longer JSON value or list of columns is elided.
const VALUE_CHARS_MAX: usize = 60;
const COLUMNS_CHARS_MAX: usize = 28;
const ID_CHARS: usize = 6;
/// A statement that is shown whole keeps a list of columns up to this length.
const WHOLE_COLUMNS_CHARS_MAX: usize = 60;
const SQL_STARTS: [&str; 9] = [
    "SELECT ",
    "(SELECT ",
    "INSERT ",
    "REPLACE ",
    "UPDATE ",
    "DELETE FROM ",
    "WITH ",
    "MERGE ",
    "CALL ",
];

/// Returns an SQL statement unchanged, apart from a long list of plain columns. Returns `None` for
/// any other text.
pub(super) fn whole_statement(text: &str) -> Option<String> {
    let upper = text.to_ascii_uppercase();
    SQL_STARTS.iter().find(|start| upper.starts_with(**start))?;

    let list = match upper.strip_prefix("SELECT ") {
        Some(_) => upper.find(" FROM ").map(|end| "SELECT ".len().min(end)..end),
        None => upper.rfind(" RETURNING ").map(|start| start + " RETURNING ".len()..text.len()),
    };
    let mut statement = text.to_owned();
    if let Some(list) = list
        && let Some(short) = shorten_columns(&text[list.clone()])
    {
        statement.replace_range(list, &short);
    }
    Some(statement)
}

/// Returns the bare names in a long list of columns, or as many of them as fit.
fn shorten_columns(list: &str) -> Option<String> {
    if list.len() <= WHOLE_COLUMNS_CHARS_MAX {
        return None;
    }

    let mut names = Vec::new();
    let mut length = 0;
    for item in list.trim_end_matches(';').split(',') {
        // Anything but a column with its alias, such as a function or `DISTINCT`, has a meaning.
        let column = match Vec::from_iter(item.split_whitespace())[..] {
            [column] | [column, "AS" | "as", _] if !column.contains(['(', ')', '\'']) => column,
            _ => return None,
        };
        let name = column.rsplit('.').next()?.replace('"', "");
        length += name.len() + ", ".len();
        if length <= WHOLE_COLUMNS_CHARS_MAX {
            names.push(name);
        }
    }
    if length > WHOLE_COLUMNS_CHARS_MAX {
        names.push("…".to_owned());
    }
    Some(names.join(", "))
}

/// Shortens a text to about `chars_max`. The `ids` that it contains stay visible.
pub(super) fn abbreviate(text: &str, ids: &[&str], chars_max: usize) -> String {
    let is_sql =
        ["SELECT ", "INSERT ", "UPDATE ", "DELETE FROM"].iter().any(|it| text.starts_with(it));
    let mut short = if is_sql { abbreviate_sql(text) } else { text.to_owned() };
    for id in words(text).filter(|word| is_generated_id(word)) {
        short = short.replace(id, &format!("{}…", &id[..ID_CHARS]));
    }
    if short.chars().count() > chars_max
        && let Some(start) = short.find('{')
        && let end =
            short.rfind('}').filter(|_| !short.ends_with('…')).map_or(short.len(), |it| it + 1)
        && end > start + VALUE_CHARS_MAX
    {
        let inside = ids.iter().filter(|id| words(&short[start..end]).any(|word| word == **id));
        let inside: String = inside.map(|id| format!("{id}…")).collect();
        short.replace_range(start..end, &format!("{{…{inside}}}"));
    }
    let mut short = truncate(&short, chars_max).into_owned();
    for id in ids.iter().filter(|id| words(text).any(|word| word == **id)) {
        if !words(&short).any(|word| word == *id) {
            short.push_str(&format!(" {id}…"));
        }
    }
    short
}

/// Leaves out what an ORM adds: casts, aliases, and the name of the only table before each column.
fn abbreviate_sql(sql: &str) -> String {
    let mut parts = sql.split("::");
    let mut short = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_in_string = short.matches('\'').count() % 2 == 1;
        short.extend(if is_in_string {
            ["::", part]
        } else {
            ["", part.trim_start_matches(char::is_alphanumeric)]
        });
    }
    let table = sql.split(' ').skip_while(|word| !["FROM", "UPDATE"].contains(word)).nth(1);
    if let Some(table) = table.filter(|_| !sql.contains(" JOIN ")) {
        short = short.replace(&format!(" {table}."), " ").replace(&format!("({table}."), "(");
    }
    let Some((columns, rest)) =
        short.strip_prefix("SELECT ").and_then(|it| it.split_once(" FROM "))
    else {
        return short;
    };
    let columns =
        Vec::from_iter(columns.split(", ").filter_map(|it| it.split(" AS ").next())).join(", ");
    format!("SELECT {} FROM {rest}", if columns.len() > COLUMNS_CHARS_MAX { "…" } else { &columns })
}

/// Removes the timestamp at the start of a log line, since the step has its own.
pub(super) fn strip_timestamp(line: &str) -> String {
    let rest = line.trim_start_matches(|it: char| {
        it.is_ascii_digit() || "[]-/:.,+TZ".contains(it) || it == ' '
    });
    let prefix = &line[..line.len() - rest.len()];
    let Some(end) = prefix.rfind(' ').filter(|_| prefix.matches(':').count() >= 2) else {
        return line.to_owned();
    };
    let is_open = prefix[..end].matches('[').count() > prefix[..end].matches(']').count();
    format!("{}{}", if is_open { "[" } else { "" }, line[end + 1..].trim_start_matches("UTC "))
}

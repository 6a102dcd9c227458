//! Chooses the log lines that a story shows.

use squall_collections::{SortedMap, sort};

use super::events::{Events, Remark};

/// A kind of line that occurs more often than this is routine.
const RARE_COUNT_MAX: usize = 4;
/// The start of squall's own lines about the connections of simulated servers.
const CONNECTION_PREFIX: &str = "[network]";
const COMPLAINTS: [&str; 7] = ["err", "fail", "warn", "unexpected", "unknown", "ignor", "panic"];

/// Returns the lines that precede the violation, the most informative first. Of each routine kind,
/// only the last line is returned.
pub(super) fn rank(events: &Events) -> Vec<(&Remark, bool)> {
    let mut kinds: SortedMap<String, Vec<&Remark>> = SortedMap::new();
    let precedes = |it: &&Remark| events.precedes_violation(&it.node, it.at.t);
    for line in events.logs.iter().filter(precedes) {
        let kind = line.text.chars().filter(|it| it.is_alphabetic()).collect();
        kinds.entry(kind).or_default().push(line);
    }
    let mut ranked = Vec::new();
    for lines in kinds.into_values() {
        let is_rare =
            lines.len() <= RARE_COUNT_MAX && !lines[0].text.starts_with(CONNECTION_PREFIX);
        let skipped = if is_rare { 0 } else { lines.len() - 1 };
        ranked.extend(lines.into_iter().skip(skipped).map(|line| (line, is_rare)));
    }
    sort::by_key(&mut ranked, |(line, is_rare)| (*is_rare, is_complaint(&line.text), line.at));
    ranked.reverse();
    ranked
}

pub(super) fn is_complaint(text: &str) -> bool {
    let text = text.to_lowercase();
    COMPLAINTS.iter().any(|word| text.contains(word))
}

/// Returns whether a log line only quotes a message. Maelstrom's libraries log every one.
pub(super) fn is_message_echo(line: &str) -> bool {
    let Some((head, message)) = line.split_once('{') else { return false };
    let has = |field: &str| ["\"", "'"].iter().any(|it| message.contains(&format!("{field}{it}")));
    let verb = head.rsplit(|it: char| !it.is_alphabetic()).find(|word| !word.is_empty());
    let is_transfer = ["received", "recv", "sent", "sending", "send"]
        .iter()
        .any(|it| verb.is_some_and(|verb| verb.eq_ignore_ascii_case(it)));
    has("type") && (is_transfer || (has("src") && has("body") && !is_complaint(head)))
}

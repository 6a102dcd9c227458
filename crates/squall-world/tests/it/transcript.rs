//! Renders a trace in human-readable form. All golden transcripts use this notation:
//!
//! ```text
//! t=0.100s                      the time, whenever it changes
//!   n0 → n1 ping n=7            a message is sent; "due t=…" if it is delayed
//!   n1 ← n0 ping n=7            a delayed message arrives
//!   n0 ↛ n1 ping n=7 (cut)      a message is lost, with the reason
//!   n0 ⇹ n1,n2                  a partition starts
//!   n0 ⇸ n1                     a one-way partition from n0 to n1 starts
//!   n0 ⇿ n1,n2                  a partition ends; ⟶ if it was one-way
//!   n1 starts, life 1           starts, kills, disks, timers and notes are spelled out
//! ```
//!
//! Systems with terms write `n1@2` for n1 in term 2; the World itself has no terms.

use std::fmt::Write;

use serde_json::Value;

/// Returns the transcript of a trace: messages, faults, restarts, disk operations, timers and
/// notes.
pub(crate) fn transcript(lines: &[Value]) -> String {
    let mut out = String::new();
    let mut shown = None;
    for line in lines {
        let Some(text) = format_line(line, lines) else { continue };
        if shown != line["t"].as_u64() {
            shown = line["t"].as_u64();
            writeln!(out, "{}", format_time(&line["t"])).expect("a string takes all");
        }
        writeln!(out, "  {text}").expect("a string takes all");
    }
    out
}

fn format_line(line: &Value, lines: &[Value]) -> Option<String> {
    let at = str_or_empty(&line["a"]);
    Some(match str_or_empty(&line["k"]) {
        "send" => format_send(line),
        "recv" => {
            let send = find_send_line(line, lines)?;
            if send["due"] == send["t"] {
                return None;
            }
            format!("{at} ← {} {}", str_or_empty(&send["a"]), format_body(send))
        }
        "lost" => {
            let send = find_send_line(line, lines)?;
            format!(
                "{} ↛ {at} {} ({})",
                str_or_empty(&send["a"]),
                format_body(send),
                str_or_empty(&line["why"])
            )
        }
        "fault" => format_partition(line, lines)?,
        "life" => format_lifecycle(line),
        "disk" => format_disk_event(line),
        "timer" if !at.starts_with('c') => format!("{at} timer {}", str_or_empty(&line["name"])),
        "note" => format!("{at} {}{}", str_or_empty(&line["name"]), format_fields(&line["fields"])),
        "line" => format!("{at} {}: {}", str_or_empty(&line["code"]), str_or_empty(&line["text"])),
        "phase" => format!("{} phase", str_or_empty(&line["name"])),
        _ => return None,
    })
}

fn format_send(line: &Value) -> String {
    let (src, dest) = (str_or_empty(&line["a"]), str_or_empty(&line["to"]));
    let mut text = format!("{src} → {dest} {}", format_body(line));
    if let Some(fate) = line["fate"].as_str() {
        return format!("{src} ↛ {dest} {} ({fate})", format_body(line));
    }
    if line["due"] != line["t"] {
        write!(text, ", due {}", format_time(&line["due"])).expect("a string takes all");
    }
    if line["held_from"].is_u64() {
        write!(text, ", held from {}", format_time(&line["held_from"]))
            .expect("a string takes all");
    }
    text
}

/// Formats a message, omitting the fields that the transcript line already implies.
fn format_body(send: &Value) -> String {
    let mut text = str_or_empty(&send["name"]).to_owned();
    for (key, value) in send["body"].as_object().into_iter().flatten() {
        if !["type", "msg_id", "in_reply_to"].contains(&key.as_str()) {
            write!(text, " {key}={value}").expect("a string takes all");
        }
    }
    text
}

fn format_partition(line: &Value, lines: &[Value]) -> Option<String> {
    let begin = lines.iter().find(|l| l["k"] == "fault" && l["id"] == line["id"])?;
    let begins = line["do"] == "begin";
    let targets = &begin["targets"];
    let mut said = Vec::new();
    if let Some([some, rest]) = targets["groups"].as_array().map(Vec::as_slice) {
        let arrow = if begins { "⇹" } else { "⇿" };
        said.push(format!(
            "{} {arrow} {}",
            parse_names(some)?.join(","),
            parse_names(rest)?.join(",")
        ));
    }
    for (deaf, silent) in targets["blocked"].as_object().into_iter().flatten() {
        let arrow = if begins { "⇸" } else { "⟶" };
        said.push(format!("{} {arrow} {deaf}", parse_names(silent)?.join(",")));
    }
    // Kills are not shown here; they appear as `life` lines of the affected nodes.
    (!said.is_empty()).then(|| said.join("; "))
}

fn parse_names(list: &Value) -> Option<Vec<&str>> {
    list.as_array()?.iter().map(Value::as_str).collect()
}

fn format_lifecycle(line: &Value) -> String {
    let at = str_or_empty(&line["a"]);
    match (str_or_empty(&line["do"]), line["incarnation"].as_u64().unwrap_or(0)) {
        ("start", 0) => format!("{at} starts"),
        ("start", incarnation) => format!("{at} starts, life {incarnation}"),
        ("kill", _) if line["power"] == true => format!("{at} is killed, power lost"),
        ("kill", _) => format!("{at} is killed"),
        (what, _) => format!("{at} {what}: {}", str_or_empty(&line["status"])),
    }
}

fn format_disk_event(line: &Value) -> String {
    let (at, position) = (str_or_empty(&line["a"]), &line["position"]);
    match str_or_empty(&line["do"]) {
        "write" => format!("{at} writes {}, position {position}", str_or_empty(&line["file"])),
        "read" => format!("{at} reads until {}", format_time(&line["due"])),
        what => format!("{at} {what} up to {position}"),
    }
}

fn format_fields(fields: &Value) -> String {
    let pairs = fields.as_object().into_iter().flatten();
    pairs.map(|(name, value)| format!(" {name}={value}")).collect()
}

fn find_send_line<'l>(line: &Value, lines: &'l [Value]) -> Option<&'l Value> {
    lines.get(usize::try_from(line["of"].as_u64()?).ok()?)
}

fn str_or_empty(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn format_time(ns: &Value) -> String {
    let ns = ns.as_u64().unwrap_or(0);
    format!("t={}.{:03}s", ns / 1_000_000_000, ns / 1_000_000 % 1_000)
}

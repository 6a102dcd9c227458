//! Writes what the nodes of a saved run did as `activity.jsonl`; see `docs/server-findings.md`.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use serde_json::{Value, json};
use squall_collections::{SortedMap, SortedSet};
use squall_machines::{Activity, ActivityKind, Attribution, Owner, SourceLine};
use squall_terminal::secrets::Masker;
use squall_traffic::accesses::{self, Access, Boundary};
use squall_traffic::{Call, Decoder, Message, describe_payload, mask_secrets};

use crate::sources::Sources;
use crate::sqlite::{Databases, describe_commits};

/// The name of the file among a run's logs.
pub const ACTIVITY_FILE: &str = squall_world::real::ACTIVITY_FILE;
const NS_PER_MS: u64 = 1_000_000;
const LOG_BYTES_MAX: usize = 400;
/// The file ends at this size.
const FILE_BYTES_MAX: usize = 32 << 20;

pub(crate) struct ActivityLog<'a> {
    pub(crate) list: Vec<Activity>,
    pub(crate) nodes: &'a [String],
    /// The time at which the World's clock is 0.
    pub(crate) origin_ms: u64,
    /// The strings in the clients' requests. Nothing else is shown of binary data.
    pub(crate) arguments: SortedSet<String>,
    /// Whether the run has all source lines that can be found. Its file of sources marks that.
    pub(crate) has_lines: bool,
}

/// Returns the strings in a history that look like IDs, such as `request-12`.
pub(crate) fn find_arguments(history: &str) -> SortedSet<String> {
    let is_id = |word: &&str| {
        let is_numbered = word.rsplit_once('-').is_some_and(|(_, it)| it.parse::<u64>().is_ok());
        is_numbered && word.starts_with(char::is_alphabetic)
    };
    history.split('"').filter(is_id).map(str::to_owned).collect()
}

impl ActivityLog<'_> {
    pub(crate) fn write(&self, logs: &Path) -> io::Result<()> {
        let mut file = BufWriter::new(File::create(logs.join(ACTIVITY_FILE))?);
        let all_calls = decode_calls(Decoder::default(), &self.list);
        let mut calls = all_calls.iter().enumerate().peekable();
        let mut partial_lines = vec![Vec::new(); self.nodes.len() + 1];
        let mut written = 0;
        let mut sources = Sources::default();
        let mut masker = Masker::new();
        let databases = Databases::new(&self.list, self.nodes, self.origin_ms);
        let connections = self.number_connections(&all_calls);
        for (index, activity) in self.list.iter().enumerate() {
            let is_guest = activity.node == self.nodes.len();
            let is_call = matches!(activity.kind, ActivityKind::Sent(_) | ActivityKind::Sqlite(_));
            if is_guest && !is_call && !matches!(activity.kind, ActivityKind::Failed(_)) {
                continue;
            }
            let mut lines = self.describe(activity, &mut partial_lines[activity.node]);
            if let Some(Attribution::Whole(owner @ Owner::Request(_))) = &activity.attribution {
                lines.iter_mut().for_each(|line| self.add_owner(line, owner, &connections));
            }
            while let Some((position, call)) = calls.next_if(|(_, call)| call.request.sent <= index)
            {
                let mut line = self.describe_call(call);
                self.add_accesses(&mut line, call, accesses::site(&all_calls, position));
                databases.complete(&mut line, activity);
                let (owner, code) = self.source_of(&all_calls[position..]).unwrap_or_default();
                if let Some(owner) = owner {
                    self.add_owner(&mut line, owner, &connections);
                }
                if !code.is_empty() {
                    line["code"] = sources.describe(self.name(activity.node), code);
                }
                lines.push(line);
            }
            let is_full = written > FILE_BYTES_MAX;
            for mut line in if is_full { vec![json!({ "kind": "truncated" })] } else { lines } {
                line["ms"] = self.time_of(index).into();
                line["node"] = self.name(activity.node).into();
                if !activity.lines.is_empty() {
                    line["code"] = sources.describe(self.name(activity.node), &activity.lines);
                }
                let text = line.to_string();
                written += text.len();
                writeln!(file, "{}", masker.json(&text))?;
            }
            if is_full {
                break;
            }
        }
        if self.has_lines {
            sources.write(logs)?;
        }
        file.flush()
    }

    fn name(&self, machine: usize) -> &str {
        self.nodes.get(machine).map_or(crate::drivers::GUEST_NAME, String::as_str)
    }

    fn time_of(&self, index: usize) -> i64 {
        self.list[index].at_ms.cast_signed() - self.origin_ms.cast_signed()
    }

    /// Returns the number of each connection between nodes, by half the number of its ends.
    fn number_connections(&self, calls: &[Call]) -> SortedMap<u64, u64> {
        let number = |call: &Call| match &self.list[call.request.sent].kind {
            ActivityKind::Sent(transfer) => Some((transfer.end / 2, call.connection)),
            _ => None,
        };
        calls.iter().filter_map(number).collect()
    }

    /// Returns the owner of the first of these calls, and its lines if it is part of a batch.
    fn source_of(&self, calls: &[Call]) -> Option<(Option<&Owner>, &[SourceLine])> {
        let attribution = |call: &Call| self.list[call.request.sent].attribution.as_ref();
        match attribution(&calls[0])? {
            Attribution::Whole(owner) => Some((Some(owner), &[])),
            Attribution::Batch { write, owners, lines } => {
                let is_in_batch = |call: &&Call| {
                    let Some(Attribution::Batch { write: own, .. }) = attribution(call) else {
                        return false;
                    };
                    (call.from, own) == (calls[0].from, write)
                };
                let position =
                    owners.len().checked_sub(calls.iter().take_while(is_in_batch).count())?;
                Some((owners[position].as_ref(), lines.get(position).map_or(&[], Vec::as_slice)))
            }
            _ => None,
        }
    }

    fn add_owner(&self, line: &mut Value, owner: &Owner, connections: &SortedMap<u64, u64>) {
        let to_run_ms = |ms: u64| ms.cast_signed() - self.origin_ms.cast_signed();
        match owner {
            Owner::Request(request) => {
                let ns = request.received_ns;
                let ms = to_run_ms(ns / NS_PER_MS);
                line["handler"] =
                    json!({ "ms": ms, "ns": ns % NS_PER_MS, "thread": request.thread });
                if let Some((client, sent_ms)) = &request.client {
                    line["sender"] = json!({ "client": client, "ms": to_run_ms(*sent_ms) });
                } else if let Some(connection) = connections.get(&(request.end / 2)) {
                    line["sender"] = json!({ "connection": connection });
                }
            }
            Owner::Worker(number) => line["worker"] = (*number).into(),
            _ => {}
        }
    }

    fn describe_call(&self, call: &Call) -> Value {
        let text = |it: &Message| it.text.clone().unwrap_or(format!("({} bytes)", it.bytes));
        let arrival = |it: &Message| it.arrived.map(|index| self.time_of(index));
        let response = call.response.as_ref().map(|it| {
            json!({
                "text": text(it), "outcome": it.outcome.name(), "ms": self.time_of(it.sent),
                "arrived_ms": arrival(it),
            })
        });
        json!({
            "kind": if call.request.text.is_some() { "call" } else { "data" },
            "to": self.name(call.to), "connection": call.connection,
            "transaction": call.transaction, "text": text(&call.request),
            "purpose": call.kind.name(),
            "arrived_ms": arrival(&call.request), "response": response,
        })
    }

    fn add_accesses(&self, line: &mut Value, call: &Call, site: Option<String>) {
        if let Some(boundary) = Boundary::of(call) {
            line["boundary"] = boundary.name().into();
        }
        let Some(site) = site else { return };

        let describe = |Access { collection, keys, reads, writes, expires_ms, .. }| {
            json!({
                "collection": collection, "keys": keys, "reads": reads, "writes": writes,
                "expires_ms": expires_ms,
            })
        };
        line["site"] = site.into();
        line["accesses"] = accesses::of(call).into_iter().map(describe).collect();

        // The mark follows all parts of the segment.
        let end_of = |it: &Activity| match &it.kind {
            ActivityKind::Sent(transfer) => Some((transfer.end, it.at_ms)),
            _ => None,
        };
        let is_held = |message: &Message| {
            let rest = &self.list[message.sent..];
            let next = rest.iter().find(|it| end_of(it) != end_of(&rest[0]));
            next.is_some_and(|it| matches!(it.kind, ActivityKind::Held))
        };
        let is_local = call.from == call.to;
        if !is_local && (is_held(&call.request) || call.response.as_ref().is_some_and(is_held)) {
            line["held"] = true.into();
        }
    }

    fn describe(&self, activity: &Activity, partial_line: &mut Vec<u8>) -> Vec<Value> {
        let line = |kind: &str, text: &str| json!({ "kind": kind, "text": text });
        vec![match &activity.kind {
            ActivityKind::Logged(bytes) => {
                return split_lines(partial_line, bytes).iter().map(|it| line("log", it)).collect();
            }
            ActivityKind::FileOperation(text, bytes) => {
                let is_secret = mask_secrets(&format!("{text} ")).ends_with('*');
                let data = describe_payload(bytes)
                    .filter(|_| !is_secret)
                    .unwrap_or_else(|| self.arguments_in(bytes));
                let (action, path) = activity.file.clone().unzip();
                json!({
                    "kind": "file", "text": text, "data": data, "action": action, "path": path,
                })
            }
            ActivityKind::Killed(true) => line("crash", "loses power"),
            ActivityKind::Killed(false) => line("crash", "is killed"),
            ActivityKind::Discarded(text) => line("loss", text),
            ActivityKind::LostCommits(database, times_ms) => {
                line("loss", &describe_commits(database, times_ms, self.origin_ms))
            }
            ActivityKind::Exited(text) => line("exit", text),
            ActivityKind::Redeploy(text) => line("redeploy", text),
            ActivityKind::Stalled(text) => line("stall", text),
            ActivityKind::Failed(text) => line("failure", text),
            ActivityKind::UnsupportedRuntime(runtime) => {
                json!({ "kind": "runtime", "text": runtime.name, "supported": runtime.supported })
            }
            ActivityKind::Truncated => json!({ "kind": "truncated" }),
            _ => return Vec::new(),
        }]
    }

    /// Lists the arguments that occur in binary data, where they need not be delimited.
    fn arguments_in(&self, bytes: &[u8]) -> String {
        const NAME_BYTES_MAX: usize = 32;
        let mut found = SortedSet::new();
        for dash in (1..bytes.len()).filter(|at| bytes[*at] == b'-') {
            let digits = bytes[dash + 1..].iter().take_while(|it| it.is_ascii_digit()).count();
            let starts = (dash.saturating_sub(NAME_BYTES_MAX)..dash).filter(|_| digits > 0);
            let mut words = starts.filter_map(|at| str::from_utf8(&bytes[at..=dash + digits]).ok());
            found.extend(words.find(|word| self.arguments.contains(*word)));
        }
        if found.is_empty() {
            String::new()
        } else {
            format!("… {} …", Vec::from_iter(found).join(" "))
        }
    }
}

/// Returns the lines that `bytes` completes.
fn split_lines(partial: &mut Vec<u8>, bytes: &[u8]) -> Vec<String> {
    let mut lines = Vec::new();
    for part in bytes.split_inclusive(|byte| *byte == b'\n') {
        partial.extend(part);
        partial.truncate(LOG_BYTES_MAX);
        if part.ends_with(b"\n") {
            lines.push(String::from_utf8_lossy(&std::mem::take(partial)).trim_end().to_owned());
        }
    }
    lines.retain(|line| !line.is_empty());
    lines
}

pub(crate) fn decode_calls(mut decoder: Decoder, list: &[Activity]) -> Vec<Call> {
    for (mark, activity) in list.iter().enumerate() {
        decode_activity(&mut decoder, mark, activity);
    }
    decoder.finish()
}

pub(crate) fn decode_activity(decoder: &mut Decoder, mark: usize, activity: &Activity) {
    match &activity.kind {
        ActivityKind::Sent(transfer) => decoder.add_transfer(mark, activity.node, transfer),
        ActivityKind::Sqlite(statement) => {
            decoder.add_sqlite_statement(mark, activity.node, statement);
        }
        ActivityKind::Received(end, length) => {
            decoder.add_arrival(mark, activity.node, *end, *length);
        }
        _ => {}
    }
}

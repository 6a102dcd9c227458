//! dbcop's JSON format: sessions of transactions.
//!
//! ```json
//! {"params":{}, "data":[[{"events":[{"Write":{"variable":0,"version":1}},
//!                                   {"Read":{"variable":1,"version":null}}],"committed":true}]]}
//! ```
//!
//! The array of sessions may also be the top-level value. A null version is the initial value of a
//! variable. An uncommitted transaction counts as failed. There is no real-time order.

use super::json_array::not_json;
use super::sessions::Sessions;
use crate::json::{Exact, Memory};
use crate::jsonl::Read;
use crate::lines::{LineCount, behind_comments};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// Returns whether `text` appears to be in this format.
#[must_use]
pub fn looks_like(text: &[u8]) -> bool {
    let text = behind_comments(text);
    if let Some(rest) = text.strip_prefix(b"[") {
        return rest.trim_ascii_start().starts_with(b"[");
    }
    let head = &text[..text.len().min(1 << 12)];
    let behind = |words: &[&[u8]]| {
        let first = words[0];
        let at = head.windows(first.len()).position(|word| word == first)?;
        words[1..].iter().try_fold(&head[at + first.len()..], |rest, word| {
            rest.trim_ascii_start().strip_prefix(*word)
        })
    };
    // Events in other formats may have a `data` field too, but not with a list of lists.
    let has_sessions = behind(&[b"\"data\"", b":", b"[", b"["]).is_some();
    let inside = text.strip_prefix(b"{").unwrap_or_default().trim_ascii_start();
    let has_params =
        inside.starts_with(b"\"params\"") && behind(&[b"\"params\"", b":", b"{"]).is_some();
    text.starts_with(b"{") && behind(&[b"\"type\""]).is_none() && (has_sessions || has_params)
}

/// Parses a history.
///
/// # Errors
/// Fails on invalid JSON (E01), or on a malformed session, transaction or event (E02).
pub fn read(text: &[u8]) -> Result<Read, Problem> {
    let file = File(text);
    let whole = Exact::whole(text).map_err(|error| not_json(text, &error))?;
    let data = file.field(&whole, "data")?;
    let mut lines = LineCount::of(text);
    let mut sessions = Sessions::default();
    let mut number = 0;
    for (session, transactions) in
        (0..).zip(file.list(&data.unwrap_or(whole), "an array of sessions")?)
    {
        for source in file.list(&transactions, "a session, which is an array of transactions")? {
            let transaction = sessions.transaction(session, number, lines.at(source.offset()));
            number += 1;
            let committed = file.field(&source, "committed")?;
            transaction.is_aborted = committed.is_some_and(|is_so| is_so.text() == "false");
            let events = file.field(&source, "events")?.unwrap_or(source);
            for event in file.list(&events, "a transaction with \"events\"")? {
                let (is_read, inner) =
                    match (file.field(&event, "Read")?, file.field(&event, "Write")?) {
                        (Some(inner), None) => (true, inner),
                        (None, Some(inner)) => (false, inner),
                        _ => return Err(file.wrong(&event, "{\"Read\":…} or {\"Write\":…}")),
                    };
                let key = file.value(&inner, "variable")?;
                let key = key.filter(|key| key.as_int().is_some());
                let key = key.ok_or_else(|| file.wrong(&event, "an integer as \"variable\""))?;
                let version = file.value(&inner, "version")?.unwrap_or_default();
                if version.as_int().is_none() && !(is_read && version.is_nil()) {
                    let hint =
                        "an integer as \"version\"; null is only for reads of the initial value";
                    return Err(file.wrong(&event, hint));
                }
                if is_read {
                    transaction.read(key, version);
                } else {
                    transaction.write(key, version);
                }
            }
        }
    }
    Ok(sessions.into_read())
}

/// The whole input, used to locate errors.
#[derive(Clone, Copy)]
struct File<'t>(&'t [u8]);

impl File<'_> {
    /// Returns an object's field, or `None` if it is missing or `part` is not an object.
    fn field<'t>(self, part: &Exact<'t>, name: &str) -> Result<Option<Exact<'t>>, Problem> {
        if !part.text().starts_with('{') {
            return Ok(None);
        }
        let members = part.members().map_err(|error| not_json(self.0, &error))?;
        Ok(members.into_iter().rev().find_map(|(key, member)| (key == name).then_some(member)))
    }

    fn value(self, part: &Exact<'_>, name: &str) -> Result<Option<Value>, Problem> {
        let value =
            self.field(part, name)?.map(|member| member.value(&mut Memory::default())).transpose();
        value.map_err(|error| not_json(self.0, &error))
    }

    fn list<'t>(self, part: &Exact<'t>, what: &str) -> Result<Vec<Exact<'t>>, Problem> {
        if !part.text().starts_with('[') {
            return Err(self.wrong(part, what));
        }
        part.items().map_err(|error| not_json(self.0, &error))
    }

    fn wrong(self, part: &Exact<'_>, expected: &str) -> Problem {
        let position = LineCount::of(self.0).at(part.offset());
        let hint = format!("expected {expected}");
        Problem::new(ProblemCode::E02, position, part.text().as_bytes(), &hint)
    }
}

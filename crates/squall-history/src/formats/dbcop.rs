//! dbcop's JSON format: sessions of transactions.
//!
//! ```json
//! {"params":{}, "data":[[{"events":[{"Write":{"variable":0,"version":1}},
//!                                   {"Read":{"variable":1,"version":null}}],"committed":true}]]}
//! ```
//!
//! The array of sessions may also be the top-level value. A null version is the initial value of a
//! variable. An uncommitted transaction counts as failed. There is no real-time order.

use super::json_array::syntax_problem;
use super::sessions::Sessions;
use crate::json::{JsonFragment, ParserState};
use crate::jsonl::ParsedHistory;
use crate::lines::{LineCounter, skip_comments};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// Returns whether `text` appears to be in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let text = skip_comments(text);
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
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let file = SourceText(text);
    let whole = JsonFragment::from_input(text).map_err(|error| syntax_problem(text, &error))?;
    let data = file.field(&whole, "data")?;
    let mut lines = LineCounter::new(text);
    let mut sessions = Sessions::default();
    let mut number = 0;
    for (session, transactions) in
        (0..).zip(file.parse_list(&data.unwrap_or(whole), "an array of sessions")?)
    {
        for source in
            file.parse_list(&transactions, "a session, which is an array of transactions")?
        {
            let transaction = sessions.get_or_insert_transaction(
                session,
                number,
                lines.position_at(source.offset()),
            );
            number += 1;
            let committed = file.field(&source, "committed")?;
            transaction.is_aborted = committed.is_some_and(|is_so| is_so.source_text() == "false");
            let events = file.field(&source, "events")?.unwrap_or(source);
            for event in file.parse_list(&events, "a transaction with \"events\"")? {
                let (is_read, inner) =
                    match (file.field(&event, "Read")?, file.field(&event, "Write")?) {
                        (Some(inner), None) => (true, inner),
                        (None, Some(inner)) => (false, inner),
                        _ => {
                            return Err(file.type_mismatch(&event, "{\"Read\":…} or {\"Write\":…}"));
                        }
                    };
                let key = file.field_value(&inner, "variable")?;
                let key = key.filter(|key| key.as_int().is_some());
                let key =
                    key.ok_or_else(|| file.type_mismatch(&event, "an integer as \"variable\""))?;
                let version = file.field_value(&inner, "version")?.unwrap_or_default();
                if version.as_int().is_none() && !(is_read && version.is_nil()) {
                    let hint =
                        "an integer as \"version\"; null is only for reads of the initial value";
                    return Err(file.type_mismatch(&event, hint));
                }
                if is_read {
                    transaction.push_read(key, version);
                } else {
                    transaction.push_write(key, version);
                }
            }
        }
    }
    Ok(sessions.into_parsed_history())
}

/// The whole input, used to locate errors.
#[derive(Clone, Copy)]
struct SourceText<'t>(&'t [u8]);

impl SourceText<'_> {
    /// Returns an object's field, or `None` if it is missing or `part` is not an object.
    fn field<'t>(
        self,
        part: &JsonFragment<'t>,
        name: &str,
    ) -> Result<Option<JsonFragment<'t>>, Problem> {
        if !part.source_text().starts_with('{') {
            return Ok(None);
        }
        let members = part.members().map_err(|error| syntax_problem(self.0, &error))?;
        Ok(members.into_iter().rev().find_map(|(key, member)| (key == name).then_some(member)))
    }

    fn field_value(self, part: &JsonFragment<'_>, name: &str) -> Result<Option<Value>, Problem> {
        let value = self
            .field(part, name)?
            .map(|member| member.parse_value(&mut ParserState::default()))
            .transpose();
        value.map_err(|error| syntax_problem(self.0, &error))
    }

    fn parse_list<'t>(
        self,
        part: &JsonFragment<'t>,
        what: &str,
    ) -> Result<Vec<JsonFragment<'t>>, Problem> {
        if !part.source_text().starts_with('[') {
            return Err(self.type_mismatch(part, what));
        }
        part.items().map_err(|error| syntax_problem(self.0, &error))
    }

    fn type_mismatch(self, part: &JsonFragment<'_>, expected: &str) -> Problem {
        let position = LineCounter::new(self.0).position_at(part.offset());
        let hint = format!("expected {expected}");
        Problem::new(ProblemCode::E02, position, part.source_text().as_bytes(), &hint)
    }
}

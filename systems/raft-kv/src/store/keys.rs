//! Commands on keys of any type.

use squall_node::{Refusal, code};

use super::pair::{self, KeyValuePair};
use super::{Database, ValueType};
use crate::commands::{
    CommandSpec, KeyPositions, ParseResult, Request, SYNTAX_ERROR, parse_integer,
};
use crate::message::Command;
use crate::operations::{Change, Expiry, Kind, Query, TypeFilter};

const SUM_TIPS: &[&str] = &["request_policy:multi_shard", "response_policy:agg_sum"];

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::typed_read("dbsize", 1, |_| Ok(Command::Ask(Query::DbSize)))
        .with_keys(KeyPositions::NONE)
        .with_tips(&["request_policy:all_shards", "response_policy:agg_sum"]),
    CommandSpec::typed_write("del", -2, |it| Ok(Command::Del(it.owned_args())))
        .with_keys(KeyPositions::ALL)
        .with_tips(SUM_TIPS),
    CommandSpec::typed_read("exists", -2, parse_exists)
        .with_keys(KeyPositions::ALL)
        .with_tips(SUM_TIPS),
    CommandSpec::typed_read("keys", 2, |it| Ok(Command::Ask(Query::Keys(it.bytes_arg(0)))))
        .with_keys(KeyPositions::NONE)
        .with_tips(&["request_policy:all_shards"]),
    CommandSpec::typed_write("rename", 3, |it| parse_rename(it, false))
        .with_keys(KeyPositions::TWO),
    CommandSpec::typed_write("renamenx", 3, |it| parse_rename(it, true))
        .with_keys(KeyPositions::TWO),
    CommandSpec::typed_read("scan", -2, |it| parse_scan(it.args[0], &it.args[1..]))
        .with_keys(KeyPositions::NONE)
        .with_tips(&["request_policy:special"]),
    CommandSpec::typed_read("touch", -2, parse_exists)
        .with_keys(KeyPositions::ALL)
        .with_tips(SUM_TIPS),
    CommandSpec::typed_read("type", 2, |it| Ok(Command::Ask(Query::Type(it.bytes_arg(0))))),
    CommandSpec::typed_write("unlink", -2, |it| Ok(Command::Del(it.owned_args())))
        .with_keys(KeyPositions::ALL)
        .with_tips(SUM_TIPS),
];

/// [`TypeFilter`] cannot name streams, so a scan for them has [`TypeFilter::None`] and this bit in
/// its count.
pub(super) const ONLY_STREAMS: u64 = 1 << 63;

fn parse_exists(request: &Request<'_>) -> ParseResult {
    Ok(Command::Ask(Query::Exists(request.owned_args())))
}

fn parse_rename(request: &Request<'_>, only_new: bool) -> ParseResult {
    Ok(Command::Change(Change::Rename {
        key: request.bytes_arg(0),
        to: request.bytes_arg(1),
        only_new,
    }))
}

fn parse_scan(cursor: &[u8], options: &[&[u8]]) -> ParseResult {
    let cursor = std::str::from_utf8(cursor).ok().and_then(|it| it.parse().ok());
    let cursor = cursor.ok_or_else(|| "ERR invalid cursor".to_owned())?;
    let (mut pattern, mut count, mut kind, mut flag) = (None, 10, TypeFilter::All, 0);
    let (options, rest) = options.as_chunks::<2>();
    for [option, value] in options {
        match option.to_ascii_lowercase().as_slice() {
            b"match" => pattern = Some(value.to_vec()),
            b"count" => {
                count = u64::try_from(parse_integer(value)?).unwrap_or(0);
                if count == 0 {
                    return Err(SYNTAX_ERROR.to_owned());
                }
            }
            b"type" => {
                kind = Kind::from_name(value).map_or(TypeFilter::None, TypeFilter::Of);
                let is_stream = value.eq_ignore_ascii_case(ValueType::Stream.name().as_bytes());
                flag = if is_stream { ONLY_STREAMS } else { 0 };
            }
            _ => return Err(SYNTAX_ERROR.to_owned()),
        }
    }
    if !rest.is_empty() {
        return Err(SYNTAX_ERROR.to_owned());
    }
    Ok(Command::Ask(Query::Scan { cursor, pattern, count: count | flag, kind }))
}

impl Database {
    pub(super) fn rename(
        &mut self,
        key: &[u8],
        to: &[u8],
        only_new: bool,
    ) -> Result<Command, Refusal> {
        let renamed = |(pair, long): &pair::Row| {
            (KeyValuePair::new(to, pair.key_and_value().1), long.clone())
        };
        let Some(row) = self.row(key).map(renamed) else {
            let text = "no such key".to_owned();
            return Err(Refusal { code: code::KEY_DOES_NOT_EXIST, text });
        };
        let is_meant = !only_new || self.value(to).is_none();
        if is_meant && key != to {
            let deadline = self.deadlines.get(key);
            self.wake_stream_groups(key);
            let head = self.collections.take_metadata(key);
            self.remove(key);
            self.set_row(to, row, Expiry::Never);
            if let Some(head) = head {
                self.collections.put_metadata(to, head);
                self.mark_key_ready(to, head.kind);
            }
            if let Some(deadline) = deadline {
                self.deadlines.put(to.into(), deadline);
            }
        }
        Ok(if only_new { Command::Changed(u64::from(is_meant)) } else { Command::Done(true) })
    }
}

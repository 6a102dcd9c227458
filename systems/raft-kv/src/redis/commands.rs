//! Translation of Redis commands into node requests.

use std::hash::{BuildHasher, Hasher, RandomState};

use super::{expiry, scripts, subscribers, table};
use crate::message::Word;
use crate::store::{collection_changes, integer};
use crate::words::{Change, Classes, Expiry, Kind, Only, Question};

/// A request for the node, or the error to send to the client.
pub(super) type Asked = Result<Word, String>;

/// The properties of a connection that some requests depend on.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Context {
    pub(super) is_third: bool,
    pub(super) is_in_cluster: bool,
}

/// Translates a command into a request, or returns `None` if the node does not handle it.
pub(super) fn asked(name: &str, args: &[&[u8]], context: Context) -> Option<Asked> {
    // The most common write is tried first.
    if name == "set" && args.len() >= 2 {
        return expiry::asked(name, args);
    }
    let asked = question(name, args)
        .or_else(|| plain(name, args))
        .or_else(|| change(name, args))
        .or_else(|| expiry::asked(name, args))
        .or_else(|| collection(name, args))
        .or_else(|| scripts::asked(name, args, context))
        .or_else(|| added(name, args, context))
        .or_else(|| setting(name, args));
    asked.or_else(|| table::knows(name).then(|| Err(wrong_arity(name))))
}

/// Translates `CONFIG GET` and `CONFIG SET` for the one setting that is part of the replicated
/// state.
fn setting(name: &str, args: &[&[u8]]) -> Option<Asked> {
    let is = |word: &[u8], meant: &str| word.eq_ignore_ascii_case(meant.as_bytes());
    let ("config", [verb, setting, rest @ ..]) = (name, args) else { return None };
    let classes = match rest {
        _ if !is(setting, Classes::SETTING) => return None,
        [] if is(verb, "get") => Ok(None),
        [letters] if is(verb, "set") => Classes::parse(letters).map(Some).ok_or_else(|| {
            "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - \
             Invalid event class character. Use 'Ag$lshzxeKEtd'."
                .to_owned()
        }),
        _ => return None,
    };
    Some(classes.map(|classes| Word::Change(Change::Announce(classes))))
}

/// Passes commands on lists, hashes, sets and sorted sets to the state machine unparsed.
fn collection(name: &str, args: &[&[u8]]) -> Option<Asked> {
    let Ok(changes) = collection_changes(name, args.len() + 1)? else {
        return Some(Err(wrong_arity(name)));
    };
    let mut words = vec![name.as_bytes().to_vec()];
    words.extend(all(args));
    if name == "srandmember" {
        words.push(seed());
    }
    Some(Ok(if changes {
        Word::Change(Change::Call(words))
    } else {
        Word::Ask(Question::Call(words))
    }))
}

/// Returns a random seed, which the deterministic state machine cannot draw itself.
fn seed() -> Vec<u8> {
    RandomState::new().build_hasher().finish().cast_signed().to_string().into()
}

/// Passes the commands of feature level 1 to the state machine unparsed.
fn added(name: &str, args: &[&[u8]], context: Context) -> Option<Asked> {
    let is_write = table::added_writes(name, args.len() + 1)?;
    let mut words = vec![name.as_bytes().to_vec()];
    words.extend(all(args));
    match name {
        "publish" if context.is_in_cluster => {
            return Some(Err("ERR PUBLISH requires `squall run raft-kv`".to_owned()));
        }
        "publish" => words.push(subscribers::receivers(args[0]).to_string().into()),
        "hrandfield" | "zrandmember" | "lcs" => {
            words.extend([seed(), if context.is_third { b"3" } else { b"2" }.to_vec()]);
        }
        _ => {}
    }
    Some(Ok(if is_write {
        Word::Change(Change::Call(words))
    } else {
        Word::Ask(Question::Call(words))
    }))
}

pub(super) fn wrong_arity(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}

pub(super) const NO_INTEGER: &str = "ERR value is not an integer or out of range";
pub(super) const SYNTAX: &str = "ERR syntax error";

pub(super) fn number(text: &[u8]) -> Result<i64, String> {
    integer(text).ok_or_else(|| NO_INTEGER.to_owned())
}

pub(super) fn all(args: &[&[u8]]) -> Vec<Vec<u8>> {
    args.iter().map(|arg| arg.to_vec()).collect()
}

/// Translates the commands that every version supports.
fn plain(name: &str, args: &[&[u8]]) -> Option<Asked> {
    Some(match (name, args) {
        ("del" | "unlink", [_, ..]) => Ok(Word::Del(all(args))),
        ("cas", [key, expected, new]) => {
            Ok(Word::Cas { key: key.to_vec(), expected: expected.to_vec(), new: new.to_vec() })
        }
        ("delifeq", [key, expected]) => {
            Ok(Word::DelIfEq { key: key.to_vec(), expected: expected.to_vec() })
        }
        _ => return None,
    })
}

fn question(name: &str, args: &[&[u8]]) -> Option<Asked> {
    let question = match (name, args) {
        ("get", [key]) => return Some(Ok(Word::Get(key.to_vec()))),
        ("mget", [_, ..]) => Question::MGet(all(args)),
        ("exists" | "touch", [_, ..]) => Question::Exists(all(args)),
        ("strlen", [key]) => Question::StrLen(key.to_vec()),
        ("getrange" | "substr", [key, first, last]) => {
            let (Some(first), Some(last)) = (integer(first), integer(last)) else {
                return Some(Err(NO_INTEGER.to_owned()));
            };
            Question::GetRange { key: key.to_vec(), first, last }
        }
        ("dbsize", []) => Question::DbSize,
        ("type", [key]) => Question::Type(key.to_vec()),
        ("keys", [pattern]) => Question::Keys(pattern.to_vec()),
        ("scan", [cursor, options @ ..]) => return Some(scan(cursor, options)),
        _ => return None,
    };
    Some(Ok(Word::Ask(question)))
}

fn scan(cursor: &[u8], options: &[&[u8]]) -> Asked {
    let cursor = std::str::from_utf8(cursor).ok().and_then(|it| it.parse().ok());
    let cursor = cursor.ok_or_else(|| "ERR invalid cursor".to_owned())?;
    let (mut pattern, mut count, mut kind) = (None, 10, Only::All);
    let (options, rest) = options.as_chunks::<2>();
    for [option, value] in options {
        match option.to_ascii_lowercase().as_slice() {
            b"match" => pattern = Some(value.to_vec()),
            b"count" => {
                count = u64::try_from(number(value)?).unwrap_or(0);
                if count == 0 {
                    return Err(SYNTAX.to_owned());
                }
            }
            b"type" => kind = Kind::find(value).map_or(Only::None, Only::Of),
            _ => return Err(SYNTAX.to_owned()),
        }
    }
    if !rest.is_empty() {
        return Err(SYNTAX.to_owned());
    }
    Ok(Word::Ask(Question::Scan { cursor, pattern, count, kind }))
}

fn change(name: &str, args: &[&[u8]]) -> Option<Asked> {
    let add = |key: &[u8], by: i64| Change::IncrBy { key: key.to_vec(), by };
    let change = match (name, args) {
        ("incr", [key]) => Ok(add(key, 1)),
        ("decr", [key]) => Ok(add(key, -1)),
        ("incrby", [key, by]) => number(by).map(|by| add(key, by)),
        ("decrby", [key, by]) => number(by).and_then(|by| {
            let by = by.checked_neg().ok_or_else(|| "ERR decrement would overflow".to_owned());
            by.map(|by| add(key, by))
        }),
        ("incrbyfloat", [key, by]) => {
            Ok(Change::IncrByFloat { key: key.to_vec(), by: by.to_vec() })
        }
        ("append", [key, tail]) => Ok(Change::Append { key: key.to_vec(), tail: tail.to_vec() }),
        ("setrange", [key, offset, part]) => number(offset).and_then(|offset| {
            let offset = u64::try_from(offset);
            let offset = offset.map_err(|_| "ERR offset is out of range".to_owned())?;
            Ok(Change::SetRange { key: key.to_vec(), offset, part: part.to_vec() })
        }),
        ("getset", [key, value]) => Ok(Change::Set {
            key: key.to_vec(),
            value: value.to_vec(),
            only_if: None,
            expiry: Expiry::Never,
            gives_old: true,
        }),
        ("getdel", [key]) => Ok(Change::GetDel(key.to_vec())),
        ("mset", [_, _, ..]) if args.len().is_multiple_of(2) => {
            Ok(Change::MSet { pairs: all(args), only_new: false })
        }
        ("setnx", [_, _]) => Ok(Change::MSet { pairs: all(args), only_new: true }),
        ("msetnx", [_, _, ..]) if args.len().is_multiple_of(2) => {
            Ok(Change::MSet { pairs: all(args), only_new: true })
        }
        ("rename" | "renamenx", [key, to]) => {
            Ok(Change::Rename { key: key.to_vec(), to: to.to_vec(), only_new: name == "renamenx" })
        }
        ("flushall" | "flushdb", []) => Ok(Change::FlushAll),
        ("flushall" | "flushdb", [mode])
            if ["sync", "async"].iter().any(|it| mode.eq_ignore_ascii_case(it.as_bytes())) =>
        {
            Ok(Change::FlushAll)
        }
        ("flushall" | "flushdb", _) => Err(SYNTAX.to_owned()),
        _ => return None,
    };
    Some(change.map(Word::Change))
}

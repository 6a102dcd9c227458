//! Translation of Redis commands into node requests.

use std::hash::{BuildHasher, Hasher, RandomState};

use super::{expiry, table};
use crate::message::Word;
use crate::script::{self, Deed};
use crate::store::{collection_changes, integer};
use crate::words::{Change, Classes, Expiry, Kind, Only, Question};

/// A request for the node, or the error to send to the client.
pub(super) type Asked = Result<Word, String>;

/// Translates a command into a request, or returns `None` if the node does not handle it.
pub(super) fn asked(name: &str, args: &[&[u8]]) -> Option<Asked> {
    let asked = question(name, args)
        .or_else(|| plain(name, args))
        .or_else(|| change(name, args))
        .or_else(|| expiry::asked(name, args))
        .or_else(|| collection(name, args))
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
        // The state machine is deterministic, so supply the random seed here.
        words.push(RandomState::new().build_hasher().finish().cast_signed().to_string().into());
    }
    Some(Ok(if changes {
        Word::Change(Change::Call(words))
    } else {
        Word::Ask(Question::Call(words))
    }))
}

pub(super) fn wrong_arity(name: &str) -> String {
    format!("ERR wrong number of arguments for '{name}' command")
}

pub(super) const NO_SCRIPTS: &str = "ERR scripts are not supported, except for those that release \
     or extend a lock by deleting a key or extending its expiry if it has the expected value";
pub(super) const NO_INTEGER: &str = "ERR value is not an integer or out of range";
pub(super) const SYNTAX: &str = "ERR syntax error";

pub(super) fn number(text: &[u8]) -> Result<i64, String> {
    integer(text).ok_or_else(|| NO_INTEGER.to_owned())
}

fn all(args: &[&[u8]]) -> Vec<Vec<u8>> {
    args.iter().map(|arg| arg.to_vec()).collect()
}

/// Translates the commands that every version supports.
fn plain(name: &str, args: &[&[u8]]) -> Option<Asked> {
    Some(match (name, args) {
        ("del" | "unlink", [_, ..]) => Ok(Word::Del(all(args))),
        ("cas", [key, expected, new]) => {
            Ok(Word::Cas { key: key.to_vec(), expected: expected.to_vec(), new: new.to_vec() })
        }
        ("delifeq", [key, expected]) => Ok(del_if_eq(key, expected)),
        ("eval", [script, b"1", key, args @ ..]) => run(script, key, args),
        ("evalsha", [hash, rest @ ..]) if !rest.is_empty() => match (script::loaded(hash), rest) {
            (None, _) => Err("NOSCRIPT No matching script. Please use EVAL.".to_owned()),
            (Some(script), [b"1", key, args @ ..]) => run(&script, key, args),
            (Some(_), _) => Err(NO_SCRIPTS.to_owned()),
        },
        ("eval", [_, _, ..]) => Err(NO_SCRIPTS.to_owned()),
        _ => return None,
    })
}

/// Translates a script that releases or extends a lock.
fn run(script: &[u8], key: &[u8], args: &[&[u8]]) -> Asked {
    let [token, rest @ ..] = args else { return Err(NO_SCRIPTS.to_owned()) };
    match (script::deed(script, rest.get(1).copied()), rest) {
        (Some(Deed::Release), _) => Ok(del_if_eq(key, token)),
        (Some(Deed::Extend { adds, only_volatile }), [time, ..]) => {
            let Expiry::After { ms, unix_ms } = expiry::after(time)? else {
                return Err(NO_INTEGER.to_owned());
            };
            let (key, expected) = (key.to_vec(), token.to_vec());
            let extend = Change::Extend { key, expected, ms, unix_ms, adds, only_volatile };
            Ok(Word::Change(extend))
        }
        _ => Err(NO_SCRIPTS.to_owned()),
    }
}

fn del_if_eq(key: &[u8], expected: &[u8]) -> Word {
    Word::DelIfEq { key: key.to_vec(), expected: expected.to_vec() }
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

//! Encoding of the node's responses as Redis replies.

use squall_node::{Outgoing, Refusal, code};
use squall_wire::resp::{Reply, write_reply};

use crate::message::Word;
use crate::words::added::{MAP, PAIRS};
use crate::words::{Reply as Told, Score};

/// Appends a reply. `is_third` selects RESP3.
pub(super) fn write(out: &mut Vec<u8>, answer: &Word, is_third: bool) {
    let count = |count: u64| Reply::Integer(i64::try_from(count).unwrap_or(i64::MAX));
    let value = |value: &Option<Vec<u8>>, out: &mut Vec<u8>| {
        write_reply(out, value.as_deref().map_or(Reply::Null, Reply::Bulk), is_third);
    };
    let reply = match answer {
        Word::Value(it) => return value(it, out),
        Word::Done(true) => Reply::Simple("OK"),
        Word::Done(false) => Reply::Null,
        Word::Changed(changed) => count(*changed),
        Word::Number(number) => Reply::Integer(*number),
        Word::Type(true) => Reply::Simple("string"),
        Word::Type(false) => Reply::Simple("none"),
        Word::Values(values) => {
            write_reply(out, Reply::Array(values.len()), is_third);
            return values.iter().for_each(|it| value(it, out));
        }
        Word::Page { next, keys } => {
            write_reply(out, Reply::Array(2), is_third);
            write_reply(out, Reply::Bulk(next.to_string().as_bytes()), is_third);
            write_reply(out, Reply::Array(keys.len()), is_third);
            return keys.iter().for_each(|key| write_reply(out, Reply::Bulk(key), is_third));
        }
        // A watched key has changed.
        Word::Results(None) if !is_third => return out.extend(b"*-1\r\n"),
        Word::Results(None) => Reply::Null,
        Word::Results(Some(results)) => return write_results(out, results, &[], is_third),
        Word::Watched(_) => Reply::Simple("OK"),
        Word::Reply(reply) => return collection(out, reply, is_third),
        _ => Reply::Error("ERR unexpected response from the node"),
    };
    write_reply(out, reply, is_third);
}

/// Appends the reply to `EXEC`: the node's results, with the `local` replies at their positions.
pub(super) fn write_results(
    out: &mut Vec<u8>,
    results: &[Result<Word, Refusal>],
    local: &[(usize, Vec<u8>)],
    is_third: bool,
) {
    let count = results.len() + local.len();
    write_reply(out, Reply::Array(count), is_third);
    let (mut results, mut local) = (results.iter(), local.iter().peekable());
    for position in 0..count {
        if let Some((_, bytes)) = local.next_if(|(at, _)| *at == position) {
            out.extend(bytes);
            continue;
        }
        match results.next() {
            Some(Ok(word)) => write(out, word, is_third),
            Some(Err(refusal)) => write_reply(out, Reply::Error(&refused(refusal)), is_third),
            None => write_reply(out, Reply::Null, is_third),
        }
    }
}

/// Appends the reply to a collection command.
fn collection(out: &mut Vec<u8>, reply: &Told, is_third: bool) {
    let bulk = |bytes: &[u8], out: &mut Vec<u8>| write_reply(out, Reply::Bulk(bytes), is_third);
    let begin = |count: usize, out: &mut Vec<u8>| write_reply(out, Reply::Array(count), is_third);
    let score = |score: Score, out: &mut Vec<u8>| {
        let text = score.text();
        if is_third {
            out.extend(format!(",{text}\r\n").bytes());
        } else {
            bulk(text.as_bytes(), out);
        }
    };
    if let Some(encoded) = reply.as_encoded() {
        return out.extend_from_slice(encoded);
    }
    match reply {
        Told::Nothing => write_reply(out, Reply::Null, is_third),
        Told::NoList if is_third => write_reply(out, Reply::Null, is_third),
        Told::NoList => out.extend(b"*-1\r\n"),
        Told::Done => write_reply(out, Reply::Simple("OK"), is_third),
        Told::Number(number) => write_reply(out, Reply::Integer(*number), is_third),
        Told::Value(value) => bulk(value, out),
        Told::Type(kind) => write_reply(out, Reply::Simple(kind.name()), is_third),
        Told::Score(it) => score(*it, out),
        Told::List(all) => write_list(out, all, is_third),
        Told::Set(members) => {
            if is_third {
                out.extend(format!("~{}\r\n", members.len()).bytes());
            } else {
                begin(members.len(), out);
            }
            members.iter().for_each(|member| bulk(member, out));
        }
        Told::Pairs(pairs) => {
            write_reply(out, Reply::Map(pairs.len()), is_third);
            pairs.iter().flat_map(|(name, value)| [name, value]).for_each(|it| bulk(it, out));
        }
        Told::Scores(scores) => {
            begin(if is_third { scores.len() } else { 2 * scores.len() }, out);
            for (member, it) in scores {
                if is_third {
                    begin(2, out);
                }
                bulk(member, out);
                score(*it, out);
            }
        }
        Told::Page(next, all) => {
            begin(2, out);
            bulk(next.to_string().as_bytes(), out);
            begin(all.len(), out);
            all.iter().for_each(|one| bulk(one, out));
        }
    }
}

/// Appends an array, or the map that it represents.
fn write_list(out: &mut Vec<u8>, list: &[Told], is_third: bool) {
    let (header, elements, has_pairs) = match list {
        [Told::Page(PAIRS, _), rest @ ..] if !is_third => {
            (Reply::Array(rest.len() / 2), rest, true)
        }
        [Told::Page(MAP | PAIRS, _), rest @ ..] => (Reply::Map(rest.len() / 2), rest, false),
        all => (Reply::Array(all.len()), all, false),
    };
    write_reply(out, header, is_third);
    for (index, element) in elements.iter().enumerate() {
        if has_pairs && index % 2 == 0 {
            write_reply(out, Reply::Array(2), is_third);
        }
        collection(out, element, is_third);
    }
}

/// Appends the reply to `GET` or `SET` straight from the node's encoding. Returns `false` for any
/// other response.
pub(super) fn transcode(out: &mut Vec<u8>, response: &Outgoing, is_third: bool) -> bool {
    let reply = match (&*response.name, &response.body[..]) {
        ("value", [2, _, _, _, _, value @ ..]) => Reply::Bulk(value),
        ("value", [0]) => Reply::Null,
        ("done", [1]) => Reply::Simple("OK"),
        _ => return false,
    };
    write_reply(out, reply, is_third);
    true
}

/// Formats a refusal as a Redis error. Its first word indicates whether the request may have taken
/// effect.
pub(super) fn refused(refusal: &Refusal) -> String {
    let Refusal { code, text } = refusal;
    match *code {
        _ if ["MOVED ", "CROSSSLOT "].iter().any(|it| text.starts_with(it)) => text.clone(),
        code::TEMPORARILY_UNAVAILABLE if text.starts_with("BUSY ") => text.clone(),
        code::TEMPORARILY_UNAVAILABLE if text == squall_replica::OUT_OF_MEMORY => {
            "OOM command not allowed when used memory > 'maxmemory'.".to_owned()
        }
        code::TEMPORARILY_UNAVAILABLE | code::ABORT => format!("CLUSTERDOWN {text}"),
        _ if ["WRONGTYPE ", "NOGROUP ", "BUSYGROUP ", "UNBLOCKED "]
            .iter()
            .any(|it| text.starts_with(it)) =>
        {
            text.clone()
        }
        _ if refusal.is_definite() => format!("ERR {text}"),
        _ => format!("UNKNOWN this write may or may not have taken effect: {text}"),
    }
}

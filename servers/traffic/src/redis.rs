//! Redis commands and replies as text.

use redis_protocol::resp2::types::{OwnedFrame as Frame2, Resp2Frame};
use redis_protocol::resp3::types::{OwnedFrame as Frame3, Resp3Frame};
use redis_protocol::{resp2, resp3};

use super::pseudonyms::KeyValue;
use super::text::{MASK, describe_or_size, find_secret_name};
use super::{Decoded, Outcome, ParseError, Protocol};
use squall_collections::sort;

/// The parser is recursive, so it is not given more aggregates than this at once.
const AGGREGATES_MAX: usize = 48;
const NULL_WORD: &str = "(nil)";
/// The arguments of these commands may include a password.
pub(super) const SECRET_COMMANDS: [&str; 6] =
    ["ACL", "AUTH", "CONFIG", "HELLO", "MIGRATE", "SENTINEL"];
/// The commands that identify a connection which does not use arrays.
const INLINE_COMMANDS: [&str; 16] = [
    "AUTH", "DEL", "EVAL", "GET", "HGET", "HSET", "INCR", "LPOP", "LPUSH", "MULTI", "RPOP",
    "RPUSH", "SADD", "SET", "WATCH", "ZADD",
];
/// The options that decide a command's accesses. They are never secret.
const OPTIONS: [&str; 5] = ["EX", "NX", "PX", "STREAMS", "XX"];
/// The commands whose second argument is a lifetime or a number of keys.
const COMMANDS_WITH_COUNT: [&str; 7] =
    ["EVAL", "EVALSHA", "EXPIRE", "FCALL", "PEXPIRE", "PSETEX", "SETEX"];

/// A value, in the oldest version of the protocol that has it.
enum Frame {
    Resp2(Frame2),
    Resp3(Frame3),
}

#[derive(Default)]
pub(super) struct Redis {
    /// Whether the current transaction has a command about a secret.
    has_secret: bool,
}

pub(super) fn is_start(bytes: &[u8]) -> bool {
    let is_inline = INLINE_COMMANDS.iter().any(|name| bytes.starts_with(name.as_bytes()));
    bytes.starts_with(b"*") || is_inline && bytes.ends_with(b"\r\n")
}

impl Protocol for Redis {
    fn request(&mut self, bytes: &[u8]) -> Decoded {
        let decoded = match bytes.iter().position(|byte| *byte == b'\n') {
            Some(end) if bytes[0].is_ascii_alphabetic() => {
                Decoded::Used(end + 1, Some(describe_or_size(&bytes[..end])))
            }
            _ => decode(bytes),
        };
        let Decoded::Used(used, Some(text)) = decoded else { return decoded };
        let text = text.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(&text);
        let name = text.split(' ').next().unwrap_or_default().to_ascii_uppercase();
        let is_secret = SECRET_COMMANDS.contains(&name.as_str());
        self.has_secret = name != "MULTI" && (self.has_secret || find_secret_name(text).is_some());
        if is_secret {
            Decoded::Used(used, Some(format!("{name} {MASK}")))
        } else if text.contains(MASK) {
            Decoded::MaskedCommand(used, text.to_owned(), mask_words(&name, &bytes[..used]))
        } else {
            Decoded::Used(used, Some(text.to_owned()))
        }
    }

    fn response(&mut self, bytes: &[u8], request: &str) -> Decoded {
        let may_be_secret = request.is_empty() || request.eq_ignore_ascii_case("EXEC");
        let is_secret = request.ends_with(MASK)
            || find_secret_name(request).is_some()
            || self.has_secret && may_be_secret;
        let (used, text) = match decode(bytes) {
            Decoded::Used(used, Some(text)) => (used, text),
            other => return other,
        };
        let outcome = match &bytes[..used] {
            [b'-' | b'!', ..] => Outcome::Error,
            b"$-1\r\n" | b"*-1\r\n" | b"_\r\n" => Outcome::Null,
            b"+QUEUED\r\n" => Outcome::Queued,
            _ => Outcome::Done,
        };
        let is_masked = is_secret && !b"+:".contains(&bytes[0]);
        Decoded::Result(used, if is_masked { MASK.to_owned() } else { text }, outcome)
    }
}

/// Returns the words of a command that has been decoded. As in its text, all that follows the name
/// of a secret is masked, but each word is masked by itself.
fn mask_words(name: &str, command: &[u8]) -> Vec<KeyValue> {
    let raw: Vec<Vec<u8>> = match command.first() {
        Some(b'*') => match resp2::decode::decode(command) {
            Ok(Some((Frame2::Array(items), _))) => {
                items.iter().map(|item| item.as_bytes().unwrap_or_default().to_vec()).collect()
            }
            _ => Vec::new(),
        },
        _ => command.trim_ascii().split(u8::is_ascii_whitespace).map(Vec::from).collect(),
    };

    let mut words: Vec<KeyValue> = Vec::new();
    let mut follows_secret_name = false;
    for (index, bytes) in raw.iter().enumerate() {
        let whole = bytes.escape_ascii().to_string();
        let shown = describe_or_size(bytes);
        let follows =
            |option: &str| words.last().is_some_and(|last| last.text.eq_ignore_ascii_case(option));
        let is_count =
            index == 2 && COMMANDS_WITH_COUNT.contains(&name) || follows("EX") || follows("PX");
        let is_public = OPTIONS.iter().any(|option| whole.eq_ignore_ascii_case(option))
            || is_count && whole.parse::<u64>().is_ok();

        // A masked key keeps the name with which it begins, if the text shows that name.
        let is_name_shown = !follows_secret_name || words.iter().any(|word| word.text == shown);
        let word = if is_public {
            KeyValue::plain(whole)
        } else if shown.ends_with(MASK) && is_name_shown {
            KeyValue::secret(&shown, whole)
        } else if follows_secret_name {
            KeyValue::secret(MASK, whole)
        } else {
            KeyValue::plain(shown.clone())
        };
        follows_secret_name |= !shown.starts_with('{') && find_secret_name(&shown).is_some();
        words.push(word);
    }
    words
}

/// Returns the first value, and its size.
fn parse(bytes: &[u8]) -> Result<(Frame, usize), ParseError> {
    // The parser accepts any two bytes after a string, so a header need not start a line.
    let is_header = |pair: &[u8]| b"*%~>|".contains(&pair[0]) && b"0123456789+?".contains(&pair[1]);
    let mut aggregates = bytes.windows(2).enumerate().filter(|(_, pair)| is_header(pair));
    let limit = aggregates.nth(AGGREGATES_MAX).map(|(at, _)| at);
    let window = &bytes[..limit.unwrap_or(bytes.len())];
    let parsed = match resp2::decode::decode(window) {
        Ok(frame) => Ok(frame.map(|(frame, used)| (Frame::Resp2(frame), used))),
        Err(_) => resp3::decode::complete::decode(window)
            .map(|frame| frame.map(|(frame, used)| (Frame::Resp3(frame), used))),
    };
    match parsed {
        Ok(Some(parsed)) => Ok(parsed),
        Ok(None) if limit.is_none() => Err(ParseError::Incomplete),
        Ok(None) | Err(_) => Err(ParseError::Invalid),
    }
}

fn decode(bytes: &[u8]) -> Decoded {
    match parse(bytes) {
        Ok((Frame::Resp2(frame), used)) => Decoded::Used(used, Some(describe_resp2(&frame))),
        Ok((Frame::Resp3(frame), used)) => Decoded::Used(used, Some(describe_resp3(&frame))),
        Err(error) => error.into(),
    }
}

/// Returns the unmasked scalars in the first value, and the value's size.
pub(super) fn split_words(bytes: &[u8]) -> Result<(Vec<String>, usize), ParseError> {
    Ok(match parse(bytes)? {
        (Frame::Resp2(frame), used) => (resp2_words(&frame), used),
        (Frame::Resp3(frame), used) => (resp3_words(&frame), used),
    })
}

fn resp2_words(frame: &Frame2) -> Vec<String> {
    let word = match frame {
        Frame2::Array(items) => return items.iter().flat_map(resp2_words).collect(),
        Frame2::SimpleString(bytes) | Frame2::BulkString(bytes) => {
            String::from_utf8_lossy(bytes).into_owned()
        }
        Frame2::Error(text) => text.clone(),
        Frame2::Integer(number) => number.to_string(),
        Frame2::Null => NULL_WORD.to_owned(),
    };
    vec![word]
}

fn resp3_words(frame: &Frame3) -> Vec<String> {
    let mut unordered: Vec<String> = match frame {
        Frame3::Array { data, .. } | Frame3::Push { data, .. } => {
            return data.iter().flat_map(resp3_words).collect();
        }
        Frame3::Map { data, .. } => {
            let pairs = data.iter().map(|(key, value)| [key, value].map(resp3_words).concat());
            pairs.map(|words| words.join(" ")).collect()
        }
        Frame3::Set { data, .. } => data.iter().flat_map(resp3_words).collect(),
        Frame3::Boolean { data, .. } => vec![data.to_string()],
        Frame3::Null => vec![NULL_WORD.to_owned()],
        _ => vec![frame.to_string().unwrap_or_else(|| "…".to_owned())],
    };

    // The parser keeps maps and sets in hash order, but a run must give the same recording.
    sort::ascending(&mut unordered);
    unordered
}

/// Joins the items of an aggregate. Those after a name that suggests a secret are masked.
fn join(mut items: Vec<String>) -> String {
    let is_name = |item: &String| !item.starts_with('{') && find_secret_name(item).is_some();
    if let Some(index) = items.iter().position(is_name).filter(|index| index + 1 < items.len()) {
        items.splice(index + 1.., [MASK.to_owned()]);
    }
    format!("[{}]", items.join(" "))
}

fn describe_resp2(frame: &Frame2) -> String {
    match frame {
        Frame2::SimpleString(bytes) | Frame2::BulkString(bytes) => describe_or_size(bytes),
        Frame2::Error(text) => describe_or_size(text.as_bytes()),
        Frame2::Integer(number) => number.to_string(),
        Frame2::Array(items) => join(items.iter().map(describe_resp2).collect()),
        Frame2::Null => "nil".to_owned(),
    }
}

fn describe_resp3(frame: &Frame3) -> String {
    let mut unordered: Vec<String> = match frame {
        Frame3::Array { data, .. } | Frame3::Push { data, .. } => {
            return join(data.iter().map(describe_resp3).collect());
        }
        Frame3::Map { data, .. } => {
            data.iter().map(|(key, value)| join([key, value].map(describe_resp3).into())).collect()
        }
        Frame3::Set { data, .. } => data.iter().map(describe_resp3).collect(),
        Frame3::Null => return "nil".to_owned(),
        _ => {
            return frame
                .to_string()
                .map_or("…".to_owned(), |it| describe_or_size(it.as_bytes()));
        }
    };
    sort::ascending(&mut unordered);
    join(unordered)
}

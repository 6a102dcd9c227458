//! All keys of a running store as a file, and back.
//!
//! The file has the Redis commands that make the keys again, so any Redis can read it. Each key is
//! as it was at one moment of the backup; different keys may be of different moments.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::thread;
use std::time::Duration;

use squall_replica::groups::SLOTS;
use squall_wire::resp::{Partial, read_request};

use crate::client::{Answer, Client, write_request};
use crate::slots::slot;

/// A member that has not answered by then is asked no more.
const PATIENCE: Duration = Duration::from_secs(30);
/// Slots may lack a leader for so long before the backup is given up.
const LEADERLESS_MAX: Duration = Duration::from_secs(60);
const AGAIN_AFTER: Duration = Duration::from_millis(200);
/// Maximum requests that are under way, and their bytes.
const BATCH: usize = 256;
const BATCH_BYTES: usize = 1 << 20;
/// Maximum elements of a list or set in one command.
const PARTS_MAX: usize = 512;
/// How often a key that changes while it is read is read again.
const TRIES_MAX: usize = 100;
/// How the last command of a backup begins. One without it is not whole.
const END: &str = "squall: the end of a backup, keys:";
/// That command is shorter than this.
const END_BYTES_MAX: u64 = 128;

/// The slots of a group, and who leads it.
#[derive(PartialEq, Eq)]
struct Part {
    first: u16,
    last: u16,
    leader: Address,
}

/// Host and port. A name is looked up only to connect.
type Address = (String, u16);

/// How many keys were written of each group, by its first slot.
type Counts = BTreeMap<u16, u64>;

/// Writes all keys that the members of a store have. Gives their number.
///
/// # Errors
/// If a member does not answer, or the file cannot be written.
pub fn save(at: SocketAddr, password: Option<&[u8]>, out: &mut impl Write) -> io::Result<u64> {
    let (mut done, mut waited) = (Counts::new(), Duration::ZERO);
    loop {
        let all = parts(&mut connect(at, password)?, &address(at))?;
        let known: u32 = all.iter().map(|part| u32::from(part.last - part.first) + 1).sum();
        let saved = match all.iter().find(|part| !done.contains_key(&part.first)) {
            Some(part) => save_member(&part.leader, password, &done, out)?,
            None if known == u32::from(SLOTS) => break,
            None => Counts::new(),
        };
        if saved.is_empty() {
            wait_for_leaders(&mut waited)?;
        } else {
            done.extend(saved);
            waited = Duration::ZERO;
        }
    }
    let count = done.values().sum();
    write_request(out, &[b"ECHO", format!("{END} {count}").as_bytes()])?;
    out.flush().map(|()| count)
}

/// Does what the commands of a backup say. Gives how many keys they have made.
///
/// # Errors
/// If the file is no whole backup, or a member does not do what it says.
pub fn load(at: SocketAddr, password: Option<&[u8]>, file: &mut impl Read) -> io::Result<u64> {
    let mut client = connect(at, password)?;
    let damaged = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let (mut bytes, mut used, mut partial) = (Vec::new(), 0, Partial::default());
    let (mut batch, mut batch_bytes, mut last) = (Vec::new(), 0, Vec::new());
    loop {
        let rest = &bytes[used..];
        let request = read_request(&mut partial, rest).map_err(|it| damaged(it.to_string()))?;
        let Some(request) = request else {
            bytes.drain(..std::mem::take(&mut used));
            if file.by_ref().take(BATCH_BYTES as u64).read_to_end(&mut bytes)? > 0 {
                continue;
            }
            do_all(&mut client, &mut batch)?;
            let count = String::from_utf8_lossy(&last).strip_prefix(END).map(str::to_owned);
            let count = count.and_then(|count| count.trim().parse().ok());
            return count.filter(|_| bytes.is_empty()).ok_or_else(|| damaged(UNFINISHED.into()));
        };
        let parts: Vec<_> = request.parts.into_iter().map(|part| rest[part].to_vec()).collect();
        last = parts.last().cloned().unwrap_or_default();
        used += request.used;
        batch_bytes += request.used;
        batch.push(parts);
        if batch.len() >= BATCH || batch_bytes >= BATCH_BYTES {
            do_all(&mut client, &mut batch)?;
            batch_bytes = 0;
        }
    }
}

/// What is said of a backup without an end.
const UNFINISHED: &str = "this backup is not whole: its end is missing";

/// Looks whether a backup has its end, and goes back to its beginning.
///
/// # Errors
/// If it has none, or the file cannot be read.
pub fn check(file: &mut (impl Read + Seek)) -> io::Result<()> {
    let length = file.seek(SeekFrom::End(0))?;
    file.seek(SeekFrom::Start(length.saturating_sub(END_BYTES_MAX)))?;
    let mut end = Vec::new();
    file.read_to_end(&mut end)?;
    file.seek(SeekFrom::Start(0))?;
    match end.windows(END.len()).any(|some| some == END.as_bytes()) {
        true => Ok(()),
        false => Err(io::Error::new(io::ErrorKind::InvalidData, UNFINISHED)),
    }
}

/// How many keys a store has.
///
/// # Errors
/// If a member does not answer.
pub fn count(at: SocketAddr, password: Option<&[u8]>) -> io::Result<i64> {
    let all = parts(&mut connect(at, password)?, &address(at))?;
    let members: BTreeSet<_> = all.into_iter().map(|part| part.leader).collect();
    members.into_iter().try_fold(0, |sum, member| {
        match connect(member, password)?.ask(&[b"DBSIZE"])? {
            Answer::Number(count) => Ok(sum + count),
            answer => Err(strange(&answer)),
        }
    })
}

/// Waits a moment, unless that has been in vain for too long.
fn wait_for_leaders(waited: &mut Duration) -> io::Result<()> {
    if *waited > LEADERLESS_MAX {
        return Err(io::Error::other("some keys have no leader: try again later"));
    }
    thread::sleep(AGAIN_AFTER);
    *waited += AGAIN_AFTER;
    Ok(())
}

fn address(at: SocketAddr) -> Address {
    (at.ip().to_string(), at.port())
}

fn connect(at: impl ToSocketAddrs, password: Option<&[u8]>) -> io::Result<Client> {
    let at = at.to_socket_addrs()?.next();
    let at = at.ok_or_else(|| io::Error::other("the name of a member has no address"))?;
    let mut client = Client::connect(at, PATIENCE)?;
    match password.map(|password| client.ask(&[b"AUTH", password])).transpose()? {
        Some(Answer::Error(text)) => Err(io::Error::other(text)),
        // Other levels refuse most commands. A server that has no levels refuses this one.
        _ => client.ask(&[b"SQ.LEVEL", b"leader"]).map(|_| client),
    }
}

fn strange(answer: &Answer) -> io::Error {
    io::Error::other(match answer {
        Answer::Error(text) => text.clone(),
        answer => format!("an answer that is not expected: {answer:?}"),
    })
}

/// Who leads which slots, as the member at this address sees it. One without groups has them all.
fn parts(client: &mut Client, at: &Address) -> io::Result<Vec<Part>> {
    let slots = match client.ask(&[b"CLUSTER", b"SLOTS"])? {
        Answer::List(slots) => slots,
        Answer::Error(text) if text.contains("cluster support disabled") => {
            return Ok(vec![Part { first: 0, last: SLOTS - 1, leader: at.clone() }]);
        }
        answer => return Err(strange(&answer)),
    };
    let part = |slots: &Answer| -> Option<Part> {
        let Answer::List(parts) = slots else { return None };
        let [Answer::Number(first), Answer::Number(last), Answer::List(member), ..] = &parts[..]
        else {
            return None;
        };
        let [Answer::Value(Some(host)), Answer::Number(port), ..] = &member[..] else {
            return None;
        };
        let small = |number: &i64| u16::try_from(*number).ok();
        let leader = (String::from_utf8_lossy(host).into_owned(), small(port)?);
        Some(Part { first: small(first)?, last: small(last)?, leader })
    };
    let parts: Option<Vec<_>> = slots.iter().map(part).collect();
    parts.ok_or_else(|| io::Error::other("CLUSTER SLOTS names no addresses"))
}

/// Writes the keys of the groups that a member leads and that are not done. Counts only the groups
/// that it has led throughout: `SCAN` silently leaves out the others. The member itself is asked
/// for that, since others learn of a new leader later.
fn save_member(
    at: &Address,
    password: Option<&[u8]>,
    done: &Counts,
    out: &mut impl Write,
) -> io::Result<Counts> {
    let mut client = connect(at, password)?;
    let is_due = |part: &Part| part.leader == *at && !done.contains_key(&part.first);
    let due = parts(&mut client, at)?.into_iter().filter(is_due);
    let mut led: Vec<(Part, u64)> = due.map(|part| (part, 0)).collect();
    let (mut cursor, mut waited) = (b"0".to_vec(), Duration::ZERO);
    while !led.is_empty() {
        let page = scan(&mut client, &cursor)?;
        let now = parts(&mut client, at)?;
        led.retain(|(part, _)| now.contains(part));
        let Some(Page { next, mut keys }) = page else {
            wait_for_leaders(&mut waited)?;
            continue;
        };
        keys.retain(|key| place_of(key, &led).is_some());
        for key in save_keys(&mut client, keys, out)? {
            if let Some(place) = place_of(&key, &led) {
                led[place].1 += 1;
            }
        }
        if next == b"0" {
            break;
        }
        (cursor, waited) = (next, Duration::ZERO);
    }
    Ok(led.into_iter().map(|(part, count)| (part.first, count)).collect())
}

/// Which of these groups has a key.
fn place_of(key: &[u8], groups: &[(Part, u64)]) -> Option<usize> {
    let slot = slot(key);
    groups.iter().position(|(part, _)| (part.first..=part.last).contains(&slot))
}

/// An answer to `SCAN`.
struct Page {
    next: Vec<u8>,
    keys: Vec<Vec<u8>>,
}

/// The keys from this cursor on; `None` while a group has no leader.
fn scan(client: &mut Client, cursor: &[u8]) -> io::Result<Option<Page>> {
    let page = match client.ask(&[b"SCAN", cursor, b"COUNT", b"256"])? {
        Answer::List(page) => <[Answer; 2]>::try_from(page),
        Answer::Error(text) if text.starts_with("CLUSTERDOWN") => return Ok(None),
        answer => return Err(strange(&answer)),
    };
    let Ok([Answer::Value(Some(next)), Answer::List(keys)]) = page else {
        return Err(io::Error::other("SCAN has answered with something else"));
    };
    let key = |key| match key {
        Answer::Value(key) => key,
        _ => None,
    };
    Ok(Some(Page { next, keys: keys.into_iter().filter_map(key).collect() }))
}

/// Writes these keys, and gives those that still exist. Those that change meanwhile are read again.
fn save_keys(
    client: &mut Client,
    mut keys: Vec<Vec<u8>>,
    out: &mut impl Write,
) -> io::Result<Vec<Vec<u8>>> {
    let mut written = Vec::new();
    for _ in 0..TRIES_MAX {
        if keys.is_empty() {
            return Ok(written);
        }
        let types: Vec<[&[u8]; 2]> = keys.iter().map(|key| [&b"TYPE"[..], key]).collect();
        let types = client.ask_all(types.iter().map(|it| &it[..]))?;
        let questions = keys.iter().zip(&types).flat_map(|(key, kind)| {
            let time = vec![&b"PEXPIRETIME"[..], key];
            [time.clone(), question(kind, key), time]
        });
        let questions: Vec<_> = questions.collect();
        let answers = client.ask_all(questions.iter().map(|it| &it[..]))?;
        let mut again = Vec::new();
        for ((key, kind), found) in keys.iter().zip(&types).zip(answers.as_chunks::<3>().0) {
            let [before, value, after] = found;
            match (before, value) {
                // It has gone.
                (Answer::Number(-2), _) => {}
                (Answer::Number(time), Answer::Value(Some(_)) | Answer::List(_))
                    if before == after =>
                {
                    put_key(out, (key, kind), value, *time)?;
                    written.push(key.clone());
                }
                _ => again.push(key.clone()),
            }
        }
        keys = again;
    }
    Err(io::Error::other("a key changes its type again and again"))
}

/// What tells the whole value of a key.
fn question<'k>(kind: &Answer, key: &'k [u8]) -> Vec<&'k [u8]> {
    match kind {
        Answer::Text(kind) if kind == "list" => vec![b"LRANGE", key, b"0", b"-1"],
        Answer::Text(kind) if kind == "set" => vec![b"SMEMBERS", key],
        Answer::Text(kind) if kind == "hash" => vec![b"HGETALL", key],
        Answer::Text(kind) if kind == "zset" => vec![b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
        _ => vec![b"GET", key],
    }
}

/// Writes the commands that make a key again.
fn put_key(
    out: &mut impl Write,
    (key, kind): (&[u8], &Answer),
    value: &Answer,
    time: i64,
) -> io::Result<()> {
    let time = time.to_string();
    let Answer::List(parts) = value else {
        let Answer::Value(Some(value)) = value else { return Ok(()) };
        return match time.as_str() {
            "-1" => write_request(out, &[b"SET", key, value]),
            time => write_request(out, &[b"SET", key, value, b"PXAT", time.as_bytes()]),
        };
    };
    let mut parts: Vec<&[u8]> = parts
        .iter()
        .filter_map(
            |part| if let Answer::Value(Some(part)) = part { Some(&part[..]) } else { None },
        )
        .collect();
    let verb: &[u8] = match kind {
        Answer::Text(kind) if kind == "list" => b"RPUSH",
        Answer::Text(kind) if kind == "set" => b"SADD",
        Answer::Text(kind) if kind == "hash" => b"HSET",
        _ => {
            // The score comes first where it is said.
            parts.as_chunks_mut::<2>().0.iter_mut().for_each(|pair| pair.reverse());
            b"ZADD"
        }
    };
    write_request(out, &[b"DEL", key])?;
    for some in parts.chunks(PARTS_MAX) {
        write_request(out, &[&[verb, key][..], some].concat())?;
    }
    if time == "-1" { Ok(()) } else { write_request(out, &[b"PEXPIREAT", key, time.as_bytes()]) }
}

/// Does commands, all of which must succeed.
fn do_all(client: &mut Client, batch: &mut Vec<Vec<Vec<u8>>>) -> io::Result<()> {
    let commands: Vec<Vec<&[u8]>> =
        batch.iter().map(|parts| parts.iter().map(Vec::as_slice).collect()).collect();
    let answers = client.ask_all(commands.iter().map(|it| &it[..]))?;
    batch.clear();
    match answers.iter().find(|answer| matches!(answer, Answer::Error(_))) {
        Some(refusal) => Err(strange(refusal)),
        None => Ok(()),
    }
}

//! All keys of a running store as a file, and back.
//!
//! The file has the Redis commands that make the keys again, so any Redis can read it. Each key is
//! as it was at one moment of the backup; different keys may be of different moments.

use std::collections::BTreeSet;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::thread;
use std::time::{Duration, Instant};

use squall_replica::groups::SLOTS;
use squall_wire::resp::{Partial, read_request};

use crate::client::{Answer, Client, write_request};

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

/// A range of slots, and who leads it.
type Part = (u64, u64, SocketAddr);

/// Writes all keys that the members of a store have. Gives their number.
///
/// # Errors
/// If a member does not answer, or the file cannot be written.
pub fn save(at: SocketAddr, password: Option<&[u8]>, out: &mut impl Write) -> io::Result<u64> {
    let (mut done, mut count) = (BTreeSet::new(), 0);
    let mut since = Instant::now();
    loop {
        let before = parts(at, password)?;
        let known: u64 = before.iter().map(|(first, last, _)| last - first + 1).sum();
        let todo = before.iter().find(|(first, ..)| !done.contains(first));
        let Some(&(.., member)) = todo else {
            if known == u64::from(SLOTS) {
                break;
            }
            if since.elapsed() > LEADERLESS_MAX {
                return Err(io::Error::other("some keys have no leader: try again later"));
            }
            thread::sleep(AGAIN_AFTER);
            continue;
        };
        count += save_member(member, password, out)?;
        // What was led by another member meanwhile may not have been seen: it comes again.
        let after = parts(at, password)?;
        let is_done = |part: &&Part| part.2 == member && after.contains(part);
        done.extend(before.iter().filter(is_done).map(|(first, ..)| *first));
        since = Instant::now();
    }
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
    let members: BTreeSet<_> = parts(at, password)?.into_iter().map(|(.., it)| it).collect();
    members.into_iter().try_fold(0, |sum, member| {
        match connect(member, password)?.ask(&[b"DBSIZE"])? {
            Answer::Number(count) => Ok(sum + count),
            answer => Err(strange(&answer)),
        }
    })
}

fn connect(at: SocketAddr, password: Option<&[u8]>) -> io::Result<Client> {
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

/// Who leads which slots. A member with one group has all of them.
fn parts(at: SocketAddr, password: Option<&[u8]>) -> io::Result<Vec<Part>> {
    let slots = match connect(at, password)?.ask(&[b"CLUSTER", b"SLOTS"])? {
        Answer::List(slots) => slots,
        Answer::Error(text) if text.contains("cluster support disabled") => {
            return Ok(vec![(0, u64::from(SLOTS) - 1, at)]);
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
        let (host, port) = (String::from_utf8_lossy(host), u16::try_from(*port).ok()?);
        let address = (&*host, port).to_socket_addrs().ok()?.next()?;
        Some((u64::try_from(*first).ok()?, u64::try_from(*last).ok()?, address))
    };
    let parts: Option<Vec<_>> = slots.iter().map(part).collect();
    parts.ok_or_else(|| io::Error::other("CLUSTER SLOTS names no addresses"))
}

/// Writes the keys that a member leads.
fn save_member(at: SocketAddr, password: Option<&[u8]>, out: &mut impl Write) -> io::Result<u64> {
    let mut client = connect(at, password)?;
    let (mut cursor, mut count) = (b"0".to_vec(), 0);
    loop {
        let keys = match client.ask(&[b"SCAN", &cursor, b"COUNT", b"256"])? {
            Answer::List(page) => match <[Answer; 2]>::try_from(page) {
                Ok([Answer::Value(Some(next)), Answer::List(keys)]) => {
                    cursor = next;
                    keys
                }
                _ => return Err(io::Error::other("SCAN has answered with something else")),
            },
            answer => return Err(strange(&answer)),
        };
        let key = |key| match key {
            Answer::Value(key) => key,
            _ => None,
        };
        count += save_keys(&mut client, keys.into_iter().filter_map(key).collect(), out)?;
        if cursor == b"0" {
            return Ok(count);
        }
    }
}

/// Writes these keys. Those that change meanwhile are read again.
fn save_keys(client: &mut Client, keys: Vec<Vec<u8>>, out: &mut impl Write) -> io::Result<u64> {
    let (mut keys, mut count) = (keys, 0);
    for _ in 0..TRIES_MAX {
        if keys.is_empty() {
            return Ok(count);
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
                    count += 1;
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

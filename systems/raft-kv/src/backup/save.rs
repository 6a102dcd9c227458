//! Taking a backup.

use std::collections::BTreeSet;
use std::io::{self, Write};

use super::databases::{DATABASE_MAX, select};
use super::file::{self, KeySet};
use super::stream;
use super::target::{Address, Failed, Retries, Shard, Target, shards};
use crate::client::{Answer, Client};
use crate::slots::slot;

/// Maximum number of keys read in one pipeline.
const BATCH: usize = 256;
/// Maximum number of attempts to read a key that keeps changing.
const TRIES_MAX: usize = 100;
/// Maximum number of times a paged collection is read to obtain two identical results.
const LARGE_TRIES_MAX: usize = 10;
/// Elements per reply of a large collection. It is halved while replies are too long.
const PAGE: usize = 8_192;
/// Part of a member's error for a reply that exceeds its size limit.
pub(super) const TOO_LONG: &str = "would be too long";

/// How to read and restore one type of value.
struct Type {
    name: &'static str,
    /// The command that reads a whole value, and its arguments after the key.
    read: (&'static str, &'static [&'static str]),
    /// The command that reads a large value by cursor; lists are read by index.
    scan: Option<&'static str>,
    write: &'static str,
}

const STRING: Type = Type { name: "string", read: ("GET", &[]), scan: None, write: "SET" };
const COLLECTIONS: [Type; 4] = [
    Type { name: "list", read: ("LRANGE", &["0", "-1"]), scan: None, write: "RPUSH" },
    Type { name: "set", read: ("SMEMBERS", &[]), scan: Some("SSCAN"), write: "SADD" },
    Type { name: "hash", read: ("HGETALL", &[]), scan: Some("HSCAN"), write: "HSET" },
    Type {
        name: "zset",
        read: ("ZRANGE", &["0", "-1", "WITHSCORES"]),
        scan: Some("ZSCAN"),
        write: "ZADD",
    },
];

/// A backup in progress.
struct Backup<'o> {
    out: &'o mut dyn Write,
    saved: KeySet,
    /// The database that is being saved. The higher ones are complete.
    database: u8,
    /// The database that the commands written so far leave selected.
    selected: u8,
    /// The first slot of each group that has been fully saved.
    done: BTreeSet<u16>,
    /// Keys per pipeline. It is halved after a failure, which large values may have caused.
    batch: usize,
    retries: Retries,
}

impl Target {
    /// Backs up all keys of the store, and returns the number of keys.
    ///
    /// # Errors
    /// Fails if the store stays unavailable or the file cannot be written.
    pub fn save(&mut self, mut out: &mut dyn Write) -> io::Result<u64> {
        self.connect_first()?;
        let (saved, done, retries) = (KeySet::default(), BTreeSet::new(), Retries::new());
        let mut backup = Backup {
            out: &mut out,
            saved,
            database: DATABASE_MAX,
            selected: 0,
            done,
            batch: BATCH,
            retries,
        };
        loop {
            let step = self.shards().and_then(|shards| {
                let Some(next) = shards.iter().find(|it| !backup.done.contains(&it.first)) else {
                    return Ok(false);
                };
                let saved = backup.save_member(self, &next.leader);
                saved.map(|()| true).map_err(|failed| failed.at(&next.leader))
            });
            match step {
                Ok(true) => {}
                Ok(false) => break,
                Err(failed) => backup.retries.after(failed)?,
            }
        }
        let count = backup.saved.len();
        file::write_end(&mut out, count)?;
        out.flush().map(|()| count)
    }
}

impl Backup<'_> {
    /// Saves the remaining groups that a member leads. A group is complete only if that member
    /// reported itself as leader throughout, since other members learn of a new leader later.
    fn save_member(&mut self, target: &Target, member: &Address) -> Result<(), Failed> {
        let mut client = target.connect(member)?;
        let mut led = shards(&mut client, member)?;
        led.retain(|shard| shard.leader == *member && !self.done.contains(&shard.first));
        if led.is_empty() {
            return Err(leader_changed());
        }
        if led.iter().any(|shard| shard.is_cluster) {
            self.database = 0;
        }
        while self.database > 0 {
            match select(&mut client, self.database)? {
                // The keys that were written before a retry prove that the database exists.
                None if self.selected == self.database => {
                    return Err(Failed::Transient(format!(
                        "database {} is unavailable",
                        self.database
                    )));
                }
                None | Some(0) => {}
                Some(_) => self.save_database(&mut client, member, &mut led)?,
            }
            self.database -= 1;
            if self.database == 0 {
                select(&mut client, 0)?;
            }
        }
        self.save_database(&mut client, member, &mut led)?;
        self.done.extend(led.iter().map(|shard| shard.first));
        Ok(())
    }

    /// Saves the selected database, and removes the groups that the member ceases to lead.
    fn save_database(
        &mut self,
        client: &mut Client,
        member: &Address,
        led: &mut Vec<Shard>,
    ) -> Result<(), Failed> {
        let mut cursor = b"0".to_vec();
        loop {
            let (next, mut keys) = page(client.ask(&[b"SCAN", &cursor, b"COUNT", b"256"])?)?;
            let now = shards(client, member)?;
            led.retain(|shard| now.contains(shard));
            if led.is_empty() {
                return Err(leader_changed());
            }
            let has = |shard: &Shard, key: &[u8]| (shard.first..=shard.last).contains(&slot(key));
            keys.retain(|key| {
                led.iter().any(|it| has(it, key)) && !self.saved.contains(self.database, key)
            });
            for keys in keys.chunks(self.batch) {
                let saved = self.save_keys(client, keys.to_vec());
                self.batch =
                    if saved.is_ok() { self.batch + 1 } else { self.batch / 2 }.clamp(1, BATCH);
                saved?;
            }
            if next == b"0" {
                self.retries.progress();
                return Ok(());
            }
            cursor = next;
        }
    }

    /// Saves the keys that still exist. A key whose type or expiry changes is read again.
    fn save_keys(&mut self, client: &mut Client, mut keys: Vec<Vec<u8>>) -> Result<(), Failed> {
        for _ in 0..TRIES_MAX {
            let types: Vec<[&[u8]; 2]> = keys.iter().map(|key| [&b"TYPE"[..], key]).collect();
            let types = client.ask_all(types.iter().map(|it| &it[..]))?;
            let (mut others, mut again) = (Vec::new(), Vec::new());
            for (key, name) in keys.iter().zip(&types) {
                if !matches!(name, Answer::Text(name) if name == "stream") {
                    others.push((key, type_of(name)?));
                } else if let Some(stream) = stream::read(client, key)? {
                    self.write(key, |mut out| stream.write(&mut out, key))?;
                } else {
                    again.push(key.clone());
                }
            }
            let reads = others.iter().flat_map(|&(key, kind)| {
                let expiry = vec![&b"PEXPIRETIME"[..], key];
                let mut read = vec![kind.read.0.as_bytes(), key];
                read.extend(kind.read.1.iter().map(|arg| arg.as_bytes()));
                [expiry.clone(), read, expiry]
            });
            let reads: Vec<_> = reads.collect();
            let mut answers = client.ask_all(reads.iter().map(|it| &it[..]))?.into_iter();
            for (key, kind) in others {
                let replies = [(); 3].map(|()| answers.next().unwrap_or(Answer::Value(None)));
                if !self.save_key(client, (key, kind), replies)? {
                    again.push(key.clone());
                }
            }
            if again.is_empty() {
                return Ok(());
            }
            keys = again;
        }
        Err(keeps_changing(&keys[0]))
    }

    /// Returns `false` if the key changed between the replies.
    fn save_key(
        &mut self,
        client: &mut Client,
        (key, kind): (&[u8], &Type),
        [before, value, after]: [Answer; 3],
    ) -> Result<bool, Failed> {
        let expiry_ms = match (before, after) {
            // The key was deleted.
            (Answer::Number(-2), _) => return Ok(true),
            (Answer::Number(before), Answer::Number(after)) if before != after => return Ok(false),
            (Answer::Number(expiry_ms), Answer::Number(_)) => expiry_ms,
            (Answer::Number(_), error) | (error, _) => return Err(Failed::by(&error)),
        };
        let mut elements = match value {
            Answer::Error(text) if text.contains(TOO_LONG) => read_large(client, key, kind)?,
            value => elements(value)?,
        };
        if elements.is_empty() {
            return Ok(false);
        }
        if kind.write == "ZADD" {
            // Replies list the member first, but `ZADD` takes the score first.
            elements.as_chunks_mut::<2>().0.iter_mut().for_each(|pair| pair.reverse());
        }
        self.write(key, |mut out| {
            file::write_key(&mut out, (kind.write, key), &elements, expiry_ms)
        })?;
        Ok(true)
    }

    /// Writes the commands of a key in the current database.
    fn write(
        &mut self,
        key: &[u8],
        commands: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failed> {
        if self.selected != self.database {
            file::write_select(&mut self.out, self.database).map_err(Failed::Fatal)?;
            self.selected = self.database;
        }
        commands(self.out).map_err(Failed::Fatal)?;
        self.saved.insert(self.database, key);
        self.retries.progress();
        Ok(())
    }
}

/// Reads a collection in pages until two reads agree, so that the result is a consistent snapshot.
fn read_large(client: &mut Client, key: &[u8], kind: &Type) -> Result<Vec<Vec<u8>>, Failed> {
    let mut last = read_pages(client, key, kind)?;
    for _ in 1..LARGE_TRIES_MAX {
        let next = read_pages(client, key, kind)?;
        if next == last {
            return Ok(next);
        }
        last = next;
    }
    Err(keeps_changing(key))
}

fn read_pages(client: &mut Client, key: &[u8], kind: &Type) -> Result<Vec<Vec<u8>>, Failed> {
    let (mut all, mut cursor, mut count) = (Vec::new(), b"0".to_vec(), PAGE);
    loop {
        let [first, last, size] =
            [all.len(), all.len() + count - 1, count].map(|it| it.to_string());
        let reply = match kind.scan {
            Some(scan) => {
                client.ask(&[scan.as_bytes(), key, &cursor, b"COUNT", size.as_bytes()])?
            }
            None => client.ask(&[b"LRANGE", key, first.as_bytes(), last.as_bytes()])?,
        };
        let (found, is_last) = match reply {
            Answer::Error(text) if text.contains(TOO_LONG) && count > 1 => {
                count /= 2;
                continue;
            }
            Answer::Error(text) if text.starts_with("WRONGTYPE") => return Ok(Vec::new()),
            reply if kind.scan.is_some() => {
                let found;
                (cursor, found) = page(reply)?;
                (found, cursor == b"0")
            }
            reply => {
                let found = elements(reply)?;
                let is_last = found.len() < count;
                (found, is_last)
            }
        };
        all.extend(found);
        if is_last {
            return Ok(all);
        }
    }
}

fn type_of(answer: &Answer) -> Result<&'static Type, Failed> {
    match answer {
        Answer::Text(name) => Ok(COLLECTIONS.iter().find(|it| it.name == name).unwrap_or(&STRING)),
        answer => Err(Failed::by(answer)),
    }
}

/// Returns the values in a reply, or an empty list if the key was deleted or changed type.
fn elements(answer: Answer) -> Result<Vec<Vec<u8>>, Failed> {
    let value = |answer| if let Answer::Value(value) = answer { value } else { None };
    match answer {
        Answer::Value(value) => Ok(value.into_iter().collect()),
        Answer::List(values) => Ok(values.into_iter().filter_map(value).collect()),
        Answer::Error(text) if text.starts_with("WRONGTYPE") => Ok(Vec::new()),
        answer => Err(Failed::by(&answer)),
    }
}

/// Splits a scan reply into the next cursor and the values.
fn page(answer: Answer) -> Result<(Vec<u8>, Vec<Vec<u8>>), Failed> {
    let Answer::List(page) = answer else { return Err(Failed::by(&answer)) };
    match <[Answer; 2]>::try_from(page) {
        Ok([Answer::Value(Some(next)), values]) => Ok((next, elements(values)?)),
        _ => Err(Failed::fatal("unexpected reply to a scan")),
    }
}

fn leader_changed() -> Failed {
    Failed::Transient("the leader has changed".to_owned())
}

fn keeps_changing(key: &[u8]) -> Failed {
    let key = String::from_utf8_lossy(&key[..key.len().min(100)]);
    Failed::fatal(format!("the key {key:?} changes faster than it can be read; pause its writers"))
}

//! Taking a backup.

use std::io::{self, Write};

use squall_collections::SortedSet;

use super::databases::{DATABASE_MAX, select_database};
use super::file::{self, KeySet};
use super::import::FieldCheck;
use super::source::SourceMonitor;
use super::target::{
    Address, AttemptError, RetryTimer, Shard, Target, leader_changed_error, query_shards,
    require_all_slots,
};
use super::{import, stream};
use crate::client::{Client, RedisReply};
use crate::slots::slot;

/// Maximum number of keys read in one pipeline.
const BATCH_KEYS: usize = 256;
/// Maximum number of attempts to read a key that keeps changing.
const TRIES_MAX: usize = 100;
/// Maximum number of times a paged collection is read to obtain two identical results.
const LARGE_TRIES_MAX: usize = 10;
/// Elements per reply of a large collection. It is halved while replies are too long.
const PAGE_SIZE: usize = 8_192;
/// Part of a member's error for a reply that exceeds its size limit.
pub(super) const TOO_LONG_ERROR: &str = "would be too long";

/// How to read and restore one type of value.
struct ValueType {
    name: &'static str,
    /// The command that reads a whole value, and its arguments after the key.
    read: (&'static str, &'static [&'static str]),
    /// The command that reads a large value by cursor; lists are read by index.
    scan: Option<&'static str>,
    write: &'static str,
}

const STRING: ValueType =
    ValueType { name: "string", read: ("GET", &[]), scan: None, write: "SET" };
const COLLECTIONS: [ValueType; 4] = [
    ValueType { name: "list", read: ("LRANGE", &["0", "-1"]), scan: None, write: "RPUSH" },
    ValueType { name: "set", read: ("SMEMBERS", &[]), scan: Some("SSCAN"), write: "SADD" },
    ValueType { name: "hash", read: ("HGETALL", &[]), scan: Some("HSCAN"), write: "HSET" },
    ValueType {
        name: "zset",
        read: ("ZRANGE", &["0", "-1", "WITHSCORES"]),
        scan: Some("ZSCAN"),
        write: "ZADD",
    },
];

/// A backup in progress.
struct Backup<'o> {
    out: file::Writer<'o>,
    source: SourceMonitor,
    saved: KeySet,
    unsupported: import::UnsupportedKeys,
    /// Whether the fields of the source's hashes can expire, until it has shown otherwise.
    has_field_expiry: bool,
    /// The database that is being saved. The higher ones are complete.
    database: u8,
    /// The database that the commands written so far leave selected.
    selected: u8,
    /// The first slot of each group that has been fully saved.
    done: SortedSet<u16>,
    /// Keys per pipeline. It is halved after a failure, which large values may have caused.
    batch: usize,
    retries: RetryTimer,
}

impl Target {
    /// Backs up all keys of the store, and returns the number of keys.
    ///
    /// # Errors
    /// Fails if the store stays unavailable or the file cannot be written. The error is
    /// [`io::ErrorKind::ResourceBusy`] if the source is a Redis server that may lack keys, such as
    /// a replica without a link or a cluster that is migrating slots.
    pub fn save(&mut self, out: &mut dyn Write) -> io::Result<u64> {
        self.save_with(out, SourceMonitor::refusing()).map(|(count, _)| count)
    }

    /// Like [`Target::save`], but accepts a source that may lack keys. Also returns the reasons why
    /// it may.
    ///
    /// # Errors
    /// Fails if the store stays unavailable or the file cannot be written.
    pub fn save_incomplete(&mut self, out: &mut dyn Write) -> io::Result<(u64, Vec<String>)> {
        self.save_with(out, SourceMonitor::accepting())
    }

    fn save_with(
        &mut self,
        out: &mut dyn Write,
        mut source: SourceMonitor,
    ) -> io::Result<(u64, Vec<String>)> {
        source.check(&mut self.connect_to_seed()?, self.seed())?;
        let mut backup = Backup {
            out: file::Writer::new(out),
            source,
            saved: KeySet::default(),
            unsupported: import::UnsupportedKeys::default(),
            has_field_expiry: true,
            database: DATABASE_MAX,
            selected: 0,
            done: SortedSet::new(),
            batch: BATCH_KEYS,
            retries: RetryTimer::new(),
        };
        loop {
            match backup.save_next_member(self) {
                Ok(true) => {}
                Ok(false) => break,
                Err(failed) => backup.retries.wait_or_fail(failed)?,
            }
        }

        let count = backup.saved.len();
        backup.unsupported.into_result()?;
        if let Some(cluster) = backup.source.cluster_id() {
            file::write_cluster_id(&mut backup.out, cluster)?;
        }
        backup.out.finish(count)?;
        Ok((count, backup.source.into_accepted()))
    }
}

impl Backup<'_> {
    /// Saves the groups of one more leader. Returns `false` if none was left.
    fn save_next_member(&mut self, target: &mut Target) -> Result<bool, AttemptError> {
        // A slot may move from a node that has yet to be saved to one that has been, so all nodes
        // are checked before the first and after the last.
        let (_, shards) = target.connect_any()?;
        if self.source.is_redis_cluster() {
            self.source.check_cluster(target, &shards)?;
        } else {
            require_all_slots(&shards)?;
        }

        let Some(next) = shards.iter().find(|shard| !self.done.contains(&shard.first)) else {
            return Ok(false);
        };
        let saved = self.save_member(target, &next.leader);
        saved.map(|()| true).map_err(|failed| failed.with_address(&next.leader))
    }

    /// Saves the remaining groups that a member leads. A group is complete only if that member
    /// reported itself as leader throughout, since other members learn of a new leader later.
    fn save_member(&mut self, target: &Target, member: &Address) -> Result<(), AttemptError> {
        let mut client = target.connect(member)?;
        self.source.check(&mut client, member)?;
        // The nodes of a cluster may run different versions.
        self.has_field_expiry = true;
        let mut led = query_shards(&mut client, member)?;
        led.retain(|shard| shard.leader == *member && !self.done.contains(&shard.first));
        if led.is_empty() {
            return Err(leader_changed_error());
        }
        if led.iter().any(|shard| shard.is_cluster) {
            self.database = 0;
        } else if self.database == DATABASE_MAX {
            import::check_databases(&mut client)?;
        }
        while self.database > 0 {
            match select_database(&mut client, self.database)? {
                // The keys that were written before a retry prove that the database exists.
                None if self.selected == self.database => {
                    return Err(AttemptError::Transient(format!(
                        "database {} is unavailable",
                        self.database
                    )));
                }
                None | Some(0) => {}
                Some(_) => self.save_database(&mut client, member, &mut led)?,
            }
            self.database -= 1;
            if self.database == 0 {
                select_database(&mut client, 0)?;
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
    ) -> Result<(), AttemptError> {
        let mut cursor = b"0".to_vec();
        loop {
            let (next, mut keys) =
                parse_scan_page(client.call(&[b"SCAN", &cursor, b"COUNT", b"256"])?)?;
            let now = query_shards(client, member)?;
            led.retain(|shard| now.contains(shard));
            if led.is_empty() {
                return Err(leader_changed_error());
            }
            let has = |shard: &Shard, key: &[u8]| (shard.first..=shard.last).contains(&slot(key));
            keys.retain(|key| {
                led.iter().any(|it| has(it, key)) && !self.saved.contains(self.database, key)
            });
            for keys in keys.chunks(self.batch) {
                let saved = self.save_keys(client, keys.to_vec());
                self.batch = if saved.is_ok() { self.batch + 1 } else { self.batch / 2 }
                    .clamp(1, BATCH_KEYS);
                saved?;
            }
            self.source.check(client, member)?;
            if next == b"0" {
                self.retries.record_progress();
                return Ok(());
            }
            cursor = next;
        }
    }

    /// Saves the keys that still exist. A key whose type or expiry changes is read again.
    fn save_keys(
        &mut self,
        client: &mut Client,
        mut keys: Vec<Vec<u8>>,
    ) -> Result<(), AttemptError> {
        for _ in 0..TRIES_MAX {
            let types: Vec<[&[u8]; 2]> = keys.iter().map(|key| [&b"TYPE"[..], key]).collect();
            let types = client.pipeline(types.iter().map(|it| &it[..]))?;
            let (mut others, mut again) = (Vec::new(), Vec::new());
            for (key, name) in keys.iter().zip(&types).filter(|(_, name)| !has_migrated(name)) {
                if !matches!(name, RedisReply::Text(name) if name == "stream") {
                    match parse_value_type(name)? {
                        Ok(kind) => others.push((key, kind)),
                        Err(name) => self.unsupported.add_type(key, name),
                    }
                } else if let Some(stream) = stream::fetch_stream(client, key)? {
                    self.unsupported.check_sizes(key, stream.entry_fields());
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
            let mut answers = client.pipeline(reads.iter().map(|it| &it[..]))?.into_iter();
            for (key, kind) in others {
                let replies = [(); 3].map(|()| answers.next().unwrap_or(RedisReply::Value(None)));
                if !self.save_key(client, (key, kind), replies)? {
                    again.push(key.clone());
                }
            }
            if again.is_empty() {
                return Ok(());
            }
            keys = again;
        }
        Err(unstable_key_error(&keys[0]))
    }

    /// Returns `false` if the key changed between the replies.
    fn save_key(
        &mut self,
        client: &mut Client,
        (key, kind): (&[u8], &ValueType),
        [before, value, after]: [RedisReply; 3],
    ) -> Result<bool, AttemptError> {
        if [&before, &value, &after].into_iter().any(has_migrated) {
            return Ok(true);
        }
        let expiry_ms = match (before, after) {
            // The key was deleted.
            (RedisReply::Number(-2), _) => return Ok(true),
            (RedisReply::Number(before), RedisReply::Number(after)) if before != after => {
                return Ok(false);
            }
            (RedisReply::Number(expiry_ms), RedisReply::Number(_)) => expiry_ms,
            (RedisReply::Number(_), error) | (error, _) => {
                return Err(AttemptError::from_reply(&error));
            }
        };
        let mut elements = match value {
            RedisReply::Error(text) if text.contains(TOO_LONG_ERROR) => {
                read_large_collection(client, key, kind)?
            }
            value => parse_elements(value)?,
        };
        if elements.is_empty() {
            return Ok(false);
        }
        let width = if matches!(kind.write, "HSET" | "ZADD") { 2 } else { 1 };
        self.unsupported.check_sizes(key, elements.chunks(width));
        if kind.write == "HSET" && self.has_field_expiry {
            match self.unsupported.check_field_expiry(client, key, &elements)? {
                FieldCheck::Done => {}
                FieldCheck::Changed => return Ok(false),
                FieldCheck::Unsupported => self.has_field_expiry = false,
            }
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
    ) -> Result<(), AttemptError> {
        if self.selected != self.database {
            file::write_select(&mut self.out, self.database).map_err(AttemptError::Fatal)?;
            self.selected = self.database;
        }
        commands(&mut self.out).map_err(AttemptError::Fatal)?;
        self.saved.insert(self.database, key);
        self.retries.record_progress();
        Ok(())
    }
}

/// Reads a collection in pages until two reads agree, so that the result is a consistent snapshot.
fn read_large_collection(
    client: &mut Client,
    key: &[u8],
    kind: &ValueType,
) -> Result<Vec<Vec<u8>>, AttemptError> {
    let mut last = read_pages(client, key, kind)?;
    for _ in 1..LARGE_TRIES_MAX {
        let next = read_pages(client, key, kind)?;
        if next == last {
            return Ok(next);
        }
        last = next;
    }
    Err(unstable_key_error(key))
}

fn read_pages(
    client: &mut Client,
    key: &[u8],
    kind: &ValueType,
) -> Result<Vec<Vec<u8>>, AttemptError> {
    let (mut all, mut cursor, mut count) = (Vec::new(), b"0".to_vec(), PAGE_SIZE);
    loop {
        let [first, last, size] =
            [all.len(), all.len() + count - 1, count].map(|it| it.to_string());
        let reply = match kind.scan {
            Some(scan) => {
                client.call(&[scan.as_bytes(), key, &cursor, b"COUNT", size.as_bytes()])?
            }
            None => client.call(&[b"LRANGE", key, first.as_bytes(), last.as_bytes()])?,
        };
        let (found, is_last) = match reply {
            RedisReply::Error(text) if text.contains(TOO_LONG_ERROR) && count > 1 => {
                count /= 2;
                continue;
            }
            RedisReply::Error(text) if text.starts_with("WRONGTYPE") => return Ok(Vec::new()),
            reply if kind.scan.is_some() => {
                let found;
                (cursor, found) = parse_scan_page(reply)?;
                (found, cursor == b"0")
            }
            reply => {
                let found = parse_elements(reply)?;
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

/// Returns a key's type, or its name if a store lacks it.
fn parse_value_type(answer: &RedisReply) -> Result<Result<&'static ValueType, &str>, AttemptError> {
    match answer {
        // A key that has been deleted reads as a missing string.
        RedisReply::Text(name) if name == STRING.name || name == "none" => Ok(Ok(&STRING)),
        RedisReply::Text(name) => Ok(COLLECTIONS.iter().find(|it| it.name == name).ok_or(name)),
        answer => Err(AttemptError::from_reply(answer)),
    }
}

/// Returns the values in a reply, or an empty list if the key was deleted or changed type.
fn parse_elements(answer: RedisReply) -> Result<Vec<Vec<u8>>, AttemptError> {
    let value = |answer| if let RedisReply::Value(value) = answer { value } else { None };
    match answer {
        RedisReply::Value(value) => Ok(value.into_iter().collect()),
        RedisReply::List(values) => Ok(values.into_iter().filter_map(value).collect()),
        RedisReply::Error(text) if text.starts_with("WRONGTYPE") => Ok(Vec::new()),
        answer => Err(AttemptError::from_reply(&answer)),
    }
}

/// Splits a scan reply into the next cursor and the values.
fn parse_scan_page(answer: RedisReply) -> Result<(Vec<u8>, Vec<Vec<u8>>), AttemptError> {
    let RedisReply::List(page) = answer else { return Err(AttemptError::from_reply(&answer)) };
    match <[RedisReply; 2]>::try_from(page) {
        Ok([RedisReply::Value(Some(next)), values]) => Ok((next, parse_elements(values)?)),
        _ => Err(AttemptError::fatal("unexpected reply to a scan")),
    }
}

/// Returns whether a key has left a slot that Redis Cluster is migrating. The next check of the
/// source reports that migration.
fn has_migrated(answer: &RedisReply) -> bool {
    matches!(answer, RedisReply::Error(text) if text.starts_with("ASK "))
}

fn unstable_key_error(key: &[u8]) -> AttemptError {
    let key = import::quote_key(key);
    AttemptError::fatal(format!(
        "the key {key} changes faster than it can be read; pause its writers"
    ))
}

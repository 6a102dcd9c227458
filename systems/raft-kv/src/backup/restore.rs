//! Restoring a backup.

use std::io::{self, Read};

use super::databases::select_database;
use super::file::{RawCommand, Reader};
use super::target::{AttemptError, RetryTimer, Target};
use crate::client::{Client, RedisReply};

/// Maximum number of commands sent before their replies are read.
const BATCH_COMMANDS: usize = 256;
const BATCH_BYTES: usize = 1 << 20;

impl Target {
    /// Restores a backup, and returns the number of keys. Call [`check`](super::check) first,
    /// because this method detects damage only when it reaches it.
    ///
    /// # Errors
    /// Fails if the file is damaged, or if the store refuses a command or stays unavailable. If the
    /// store lacks a database of the backup, the error is [`io::ErrorKind::Unsupported`], and
    /// nothing is written.
    pub fn load(&mut self, file: &mut dyn Read) -> io::Result<u64> {
        self.connect_to_seed()?;
        let (mut reader, mut client) = (Reader::new(file), None);
        let (mut keys, mut bytes, mut database) = (Vec::new(), 0, 0);
        while let Some(key) = reader.next_key()? {
            if reader.database() != database {
                self.write_keys(&mut client, database, std::mem::take(&mut keys))?;
                (client, bytes, database) = (None, 0, reader.database());
            }
            bytes += key.iter().map(command_size).sum::<usize>();
            keys.push(key);
            if keys.len() >= BATCH_COMMANDS || bytes >= BATCH_BYTES {
                self.write_keys(&mut client, database, std::mem::take(&mut keys))?;
                bytes = 0;
            }
        }
        self.write_keys(&mut client, database, keys)?;
        Ok(reader.keys_count())
    }

    /// Retries each key from its first command until all its commands have succeeded.
    fn write_keys(
        &mut self,
        client: &mut Option<Client>,
        database: u8,
        mut keys: Vec<Vec<RawCommand>>,
    ) -> io::Result<()> {
        let mut retries = RetryTimer::new();
        while !keys.is_empty() {
            let before = keys.len();
            let connected = client.take().map_or_else(|| self.connect_to_database(database), Ok);
            let outcome = connected.and_then(|mut connection| {
                let refusal = try_write_keys(&mut connection, &mut keys)?;
                // On one connection, a write with an unknown outcome cannot overtake its retry.
                *client = Some(connection);
                refusal.map_or(Ok(()), Err)
            });
            if keys.len() < before {
                retries.record_progress();
            }
            outcome.or_else(|failed| retries.wait_or_fail(failed))?;
        }
        Ok(())
    }

    fn connect_to_database(&mut self, database: u8) -> Result<Client, AttemptError> {
        let (mut client, shards) = self.connect_any()?;
        let is_cluster = shards.iter().any(|shard| shard.is_cluster);
        if database > 0 && (is_cluster || select_database(&mut client, database)?.is_none()) {
            let text = format!(
                "the backup has keys in database {database}, which this store lacks; a cluster has \
                 only database 0"
            );
            return Err(AttemptError::Fatal(io::Error::new(io::ErrorKind::Unsupported, text)));
        }
        Ok(client)
    }
}

/// Sends the commands of these keys, and removes the keys that succeeded. Returns the error for the
/// remaining keys, if any.
fn try_write_keys(
    client: &mut Client,
    keys: &mut Vec<Vec<RawCommand>>,
) -> Result<Option<AttemptError>, AttemptError> {
    let (mut has_failed, mut refusal) = (vec![false; keys.len()], None);
    let commands =
        keys.iter().enumerate().flat_map(|(key, all)| all.iter().map(move |it| (key, it)));
    let mut commands = commands.peekable();
    while commands.peek().is_some() {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while let Some((key, command)) =
            commands.next_if(|_| batch.len() < BATCH_COMMANDS && bytes < BATCH_BYTES)
        {
            if !has_failed[key] {
                bytes += command_size(command);
                batch.push((key, command.iter().map(Vec::as_slice).collect::<Vec<_>>()));
            }
        }
        let answers = client.pipeline(batch.iter().map(|(_, command)| &command[..]))?;
        for ((key, _), answer) in batch.iter().zip(&answers) {
            // Later errors may follow from the first, as when `XSETID` finds no stream.
            if matches!(answer, RedisReply::Error(_)) && !has_failed[*key] {
                has_failed[*key] = true;
                match AttemptError::from_reply(answer) {
                    fatal @ AttemptError::Fatal(_) => return Err(fatal),
                    transient @ AttemptError::Transient(_) => refusal = Some(transient),
                }
            }
        }
    }
    let mut has_failed = has_failed.into_iter();
    keys.retain(|_| has_failed.next().unwrap_or(true));
    Ok(refusal)
}

fn command_size(command: &RawCommand) -> usize {
    command.iter().map(Vec::len).sum()
}

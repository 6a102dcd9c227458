//! Backups of the files. They hold each file's bytes, so they can be restored on any number of
//! members. Every file is saved as it was at one moment; unfinished multipart uploads are left out.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_node::mix;
use squall_replica::control::Index as LogIndex;
use squall_replica::{Applied, State};

use crate::index::{
    Command, Condition, Content, Entry, Exchange, Index, Listing, Object, PAGE_MAX, Query,
    Rejection, Response,
};
use crate::{
    Blob, Config, Error, ExtentId, Layout, ShardName, Store, WriteId, code, decode, encode,
};

/// Number of attempts to read a file or a page of the listing, with the ping interval in between.
const ATTEMPTS_MAX: usize = 30;

/// A record of a backup. `Bytes` is followed by the bytes themselves.
#[derive(Serialize, Deserialize)]
enum Record {
    Bucket(String, u64),
    /// Starts a file, and discards the previous one unless it was committed.
    Begin,
    Bytes,
    Commit(String, Object),
}

type Sink<'s> = &'s mut dyn FnMut(&[u8]) -> io::Result<()>;

fn failed(what: &str, error: &Error) -> io::Error {
    io::Error::other(match error {
        Error::Unavailable(why) | Error::Unknown(why) => format!("cannot read {what}: {why}"),
        Error::Damaged => format!("cannot read {what}: too many of its shards are lost"),
        Error::Rejected(_) | Error::Full => format!("cannot read {what}"),
    })
}

impl Store {
    /// Passes the records of a backup to `out`.
    ///
    /// # Errors
    /// Fails if `out` does, or if a file cannot be read.
    pub async fn export(self: &Arc<Self>, out: Sink<'_>) -> io::Result<()> {
        for Entry { key: bucket, time_ms, .. } in self.page(Query::Buckets).await? {
            out(&encode(&Record::Bucket(bucket.clone(), time_ms)))?;
            let mut listing =
                Listing { bucket: bucket.clone(), limit: PAGE_MAX, ..Listing::default() };
            loop {
                let page = self.page(Query::List(listing.clone())).await?;
                let Some(last) = page.last() else { break };
                listing.after.clone_from(&last.key);
                for Entry { key, .. } in page {
                    self.export_file(&format!("{bucket}/{key}"), out).await?;
                }
            }
        }
        Ok(())
    }

    async fn page(&self, query: Query) -> io::Result<Vec<Entry>> {
        let mut attempts = 1..ATTEMPTS_MAX;
        loop {
            match self.query(query.clone()).await {
                Ok(Response::Page(entries, _)) => return Ok(entries),
                Err(Error::Rejected(Rejection::NoSuchBucket)) => return Ok(Vec::new()),
                Err(_) if attempts.next().is_some() => self.pause().await,
                other => {
                    return Err(failed(
                        "the index",
                        &other.err().unwrap_or_else(Error::unexpected),
                    ));
                }
            }
        }
    }

    async fn export_file(self: &Arc<Self>, path: &str, out: Sink<'_>) -> io::Result<()> {
        let mut attempts = 1..ATTEMPTS_MAX;
        loop {
            match self.try_export_file(path, out).await? {
                // The file may have been deleted since it was listed.
                Ok(()) | Err(Error::Rejected(_)) => return Ok(()),
                Err(Error::Unavailable(_)) if attempts.next().is_some() => self.pause().await,
                Err(error) => return Err(failed(path, &error)),
            }
        }
    }

    /// The outer error is that of `out`.
    async fn try_export_file(
        self: &Arc<Self>,
        path: &str,
        out: Sink<'_>,
    ) -> io::Result<Result<(), Error>> {
        let (object, layouts) = match self.query(Query::Object(path.to_owned())).await {
            Ok(Response::Object(object, layouts)) => (object, layouts),
            other => return Ok(Err(other.err().unwrap_or_else(Error::unexpected))),
        };
        out(&encode(&Record::Begin))?;
        let mut download = self.download(&object, layouts, 0..object.size());
        loop {
            match download.next().await {
                Ok(Some(bytes)) => out(&[&encode(&Record::Bytes)[..], &bytes].concat())?,
                Ok(None) => return out(&encode(&Record::Commit(path.to_owned(), object))).map(Ok),
                Err(error) => return Ok(Err(error)),
            }
        }
    }
}

/// Builds the index and one member's shards from a backup. All members build the same index.
#[derive(Debug)]
pub struct Restore {
    config: Config,
    index: Index,
    /// Number of commands applied so far.
    applied: u64,
    /// The current file: its write, its extents so far, and the bytes after those.
    write: WriteId,
    layouts: Vec<Layout>,
    rest: Vec<u8>,
}

impl Restore {
    /// Starts a restore for the member in `config`.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let (write, index) = (WriteId { epoch: 1, number: 0, member: 0 }, Index::default());
        let mut restore =
            Self { config, index, applied: 0, write, layouts: Vec::new(), rest: Vec::new() };
        restore.apply(&Command::BeginEpoch(0)).expect("an epoch can always begin");
        restore
    }

    fn apply(&mut self, command: &Command) -> io::Result<()> {
        self.applied += 1;
        match self.index.apply(Applied { index: LogIndex(self.applied), time_ms: 0 }, command) {
            Ok(Exchange::Response(Response::Done | Response::Number(_))) => Ok(()),
            other => Err(io::Error::other(format!("the index rejects a record: {other:?}"))),
        }
    }

    /// Reads one record, and passes the shards for this member to `put`.
    ///
    /// # Errors
    /// Fails if `put` does, or if the record is invalid.
    pub fn read(
        &mut self,
        mut record: &[u8],
        put: &mut dyn FnMut(ShardName, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let extent_bytes = self.config.extent_bytes;
        match decode(&mut record).map_err(|error| io::Error::other(error.to_string()))? {
            Record::Bucket(name, time_ms) => self.apply(&Command::CreateBucket(name, time_ms))?,
            Record::Begin => {
                (self.layouts, self.rest) = (Vec::new(), Vec::new());
                self.write.number += 1;
            }
            Record::Bytes => {
                self.rest.extend_from_slice(record);
                while self.rest.len() >= extent_bytes as usize {
                    self.cut_extent(extent_bytes as usize, put)?;
                }
            }
            Record::Commit(path, object) => {
                if !self.rest.is_empty() {
                    self.cut_extent(self.rest.len(), put)?;
                }
                let blobs = vec![Blob { write: self.write, size: object.size(), extent_bytes }];
                let content =
                    Content(Object { blobs, ..object }, std::mem::take(&mut self.layouts));
                self.apply(&Command::Put(path, content, Condition::None))?;
            }
        }
        Ok(())
    }

    fn cut_extent(
        &mut self,
        size: usize,
        put: &mut dyn FnMut(ShardName, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let rest = self.rest.split_off(size);
        let bytes = Bytes::from(std::mem::replace(&mut self.rest, rest));
        let number = u32::try_from(self.layouts.len()).map_err(io::Error::other)?;
        let scheme = self.config.scheme(self.config.members.into(), size);
        let (key, mut homes) = (mix(self.write.number) ^ u64::from(number), Vec::new());
        homes.extend(0..self.config.members);
        homes.sort_by_key(|member| mix(mix(key) ^ u64::from(*member)));
        homes.truncate(scheme.shards());
        let size = u32::try_from(size).map_err(io::Error::other)?;
        let layout = Layout { version: self.write, size, data: scheme.data, homes };
        let mut shards = layout.shards(ExtentId(self.write, number));
        if let Some((_, name)) = shards.find(|(member, _)| *member == self.config.me) {
            put(name, &code::seal(name, &code::split(&bytes, scheme)[usize::from(name.position)]))?;
        }
        self.layouts.push(layout);
        Ok(())
    }

    /// Returns a snapshot of the index, and the log index that it represents.
    #[must_use]
    pub fn finish(self) -> (Vec<u8>, u64) {
        let mut snapshot = Vec::new();
        Index::snapshot(&self.index, &mut |bytes| snapshot.extend_from_slice(bytes));
        (snapshot, self.applied)
    }
}

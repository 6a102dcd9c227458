//! Backups of the files. They hold each file's bytes, so they can be restored on any number of
//! members. A backup is one snapshot of the index, without unfinished multipart uploads.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use squall_collections::{SortedMap, sort};
use squall_node::mix;
use squall_replica::control::Index as LogIndex;
use squall_replica::{ApplyContext, State};

use crate::index::{
    Command, Condition, Content, Entry, Index, IndexMessage, Listing, Object, PAGE_MAX, Query,
    Rejection, Response, Setting, settings,
};
use crate::{
    Blob, Config, Error, ExtentId, Layout, ShardName, Store, WriteId, decode, encode, erasure,
};

/// Number of attempts to read a file, with the ping interval in between.
const ATTEMPTS_MAX: usize = 30;

/// A record of a backup. `Bytes` is followed by the bytes themselves.
#[derive(Serialize, Deserialize)]
enum BackupRecord {
    Bucket(String, u64),
    /// Starts a file, and discards the previous one unless it was committed.
    Begin,
    Bytes,
    Commit(String, Object),
    /// The path and the document of a bucket's setting.
    Setting(String, String),
}

type Sink<'s> = &'s mut dyn FnMut(&[u8]) -> io::Result<()>;

fn to_io_error(what: &str, error: &Error) -> io::Error {
    match error {
        Error::Unavailable(why) | Error::Unknown(why) => {
            io::Error::other(format!("cannot read {what}: {why}"))
        }
        Error::Damaged => io::Error::new(
            ErrorKind::InvalidData,
            format!(
                "cannot read {what:?}: too many of its shards are lost. Delete it or upload it \
                 again; /_squall/status names all lost files"
            ),
        ),
        Error::Rejected(_) | Error::Full => io::Error::other(format!("cannot read {what}")),
    }
}

/// Passes the records of a backup to `out`, without a running cluster. `read` returns an intact
/// shard's payload. Returns the paths of the files that have too few shards, which are omitted.
///
/// # Errors
/// Fails if `out` does.
pub fn export_offline(
    index: &Index,
    read: &dyn Fn(ShardName) -> Option<Bytes>,
    out: Sink<'_>,
) -> io::Result<Vec<String>> {
    for (bucket, time_ms) in index.buckets() {
        out(&encode(&BackupRecord::Bucket(bucket.clone(), *time_ms)))?;
    }
    for (path, document) in index.settings() {
        out(&encode(&BackupRecord::Setting(path.to_owned(), document.to_owned())))?;
    }
    let mut lost = Vec::new();
    'files: for (path, object) in index.objects() {
        out(&encode(&BackupRecord::Begin))?;
        for (extent, layout) in index.object_layouts(object) {
            let Some(bytes) = assemble_extent(extent, &layout, read) else {
                lost.push(path.to_owned());
                continue 'files;
            };
            out(&[encode(&BackupRecord::Bytes), bytes].concat())?;
        }
        out(&encode(&BackupRecord::Commit(path.to_owned(), object.clone())))?;
    }
    Ok(lost)
}

/// Returns the bytes of an extent, if enough of its shards can be read.
fn assemble_extent(
    extent: ExtentId,
    layout: &Layout,
    read: &dyn Fn(ShardName) -> Option<Bytes>,
) -> Option<Vec<u8>> {
    let data = usize::from(layout.data);
    let found = layout.shards(extent).enumerate().filter_map(|(at, it)| Some((at, read(it.1)?)));
    let mut shards: SortedMap<usize, Bytes> = found.take(data).collect();
    if !(0..data).all(|at| shards.contains_key(&at)) {
        erasure::reconstruct_shards(layout, &mut shards)?;
    }
    let mut bytes = shards.into_values().take(data).collect::<Vec<_>>().concat();
    bytes.truncate(layout.size as usize);
    (bytes.len() == layout.size as usize).then_some(bytes)
}

impl Store {
    /// Passes the records of a backup to `out`. Unless the host provides a
    /// [snapshot](crate::Host::snapshot), each file is saved as it was at a different moment.
    ///
    /// # Errors
    /// Fails if `out` does, or if a file cannot be read.
    pub async fn export(self: &Arc<Self>, out: Sink<'_>) -> io::Result<()> {
        let _pin = self.pin_garbage();
        let index = self.current_index().await.map_err(|error| to_io_error("the index", &error))?;
        let index = index.as_ref();
        for Entry { key: bucket, time_ms, .. } in self.list_page(index, Query::Buckets).await? {
            out(&encode(&BackupRecord::Bucket(bucket.clone(), time_ms)))?;
            self.export_settings(index, &bucket, out).await?;
            let mut listing =
                Listing { bucket: bucket.clone(), limit: PAGE_MAX, ..Listing::default() };
            loop {
                let page = self.list_page(index, Query::List(listing.clone())).await?;
                let Some(last) = page.last() else { break };
                listing.after.clone_from(&last.key);
                for Entry { key, .. } in page {
                    self.export_file(index, &format!("{bucket}/{key}"), out).await?;
                }
            }
        }
        Ok(())
    }

    /// Runs a query on a snapshot, or without one on the current index.
    async fn query_snapshot(
        &self,
        snapshot: Option<&Index>,
        query: Query,
    ) -> Result<Response, Error> {
        match snapshot {
            Some(index) => index.execute_query(&query).map_err(Error::Rejected),
            None => self.query(query).await,
        }
    }

    async fn list_page(&self, snapshot: Option<&Index>, query: Query) -> io::Result<Vec<Entry>> {
        match self.query_snapshot(snapshot, query).await {
            Ok(Response::Page(entries, _)) => Ok(entries),
            Err(Error::Rejected(Rejection::NoSuchBucket)) => Ok(Vec::new()),
            other => Err(to_io_error("the index", &other.err().unwrap_or_else(Error::unexpected))),
        }
    }

    async fn export_settings(
        &self,
        snapshot: Option<&Index>,
        bucket: &str,
        out: Sink<'_>,
    ) -> io::Result<()> {
        for setting in Setting::ALL {
            let document = match snapshot {
                Some(index) => index.setting(bucket, setting).map(str::to_owned),
                None => self
                    .setting(bucket, setting)
                    .await
                    .map_err(|it| to_io_error("the index", &it))?,
            };
            if let Some(document) = document {
                out(&encode(&BackupRecord::Setting(setting.path(bucket), document)))?;
            }
        }
        Ok(())
    }

    async fn export_file(
        self: &Arc<Self>,
        snapshot: Option<&Index>,
        path: &str,
        out: Sink<'_>,
    ) -> io::Result<()> {
        let mut attempts = 1..ATTEMPTS_MAX;
        loop {
            match self.try_export_file(snapshot, path, out).await? {
                // Without a snapshot, the file may have been deleted since it was listed.
                Ok(()) | Err(Error::Rejected(_)) => return Ok(()),
                Err(Error::Unavailable(_)) if attempts.next().is_some() => {
                    self.wait_before_retry().await;
                }
                Err(error) => return Err(to_io_error(path, &error)),
            }
        }
    }

    /// The outer error is that of `out`.
    async fn try_export_file(
        self: &Arc<Self>,
        snapshot: Option<&Index>,
        path: &str,
        out: Sink<'_>,
    ) -> io::Result<Result<(), Error>> {
        let (object, layouts) =
            match self.query_snapshot(snapshot, Query::Object(path.to_owned())).await {
                Ok(Response::Object(object, layouts)) => (object, layouts),
                other => return Ok(Err(other.err().unwrap_or_else(Error::unexpected))),
            };
        let layouts = snapshot.map_or(layouts, |index| index.object_layouts(&object));
        out(&encode(&BackupRecord::Begin))?;
        let mut download = self.download(&object, layouts, 0..object.size());
        loop {
            match download.next().await {
                Ok(Some(bytes)) => out(&[&encode(&BackupRecord::Bytes)[..], &bytes].concat())?,
                Ok(None) => {
                    return out(&encode(&BackupRecord::Commit(path.to_owned(), object))).map(Ok);
                }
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
    buffered: Vec<u8>,
}

impl Restore {
    /// Starts a restore for the member in `config`.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let (write, index) = (WriteId { epoch: 1, number: 0, member: 0 }, Index::default());
        let mut restore =
            Self { config, index, applied: 0, write, layouts: Vec::new(), buffered: Vec::new() };
        restore.apply(&Command::BeginEpoch(0)).expect("an epoch can always begin");
        restore
    }

    fn apply(&mut self, command: &Command) -> io::Result<()> {
        self.applied += 1;
        match self.index.apply(ApplyContext { index: LogIndex(self.applied), time_ms: 0 }, command)
        {
            Ok(IndexMessage::Response(Response::Done | Response::Number(_))) => Ok(()),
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
            BackupRecord::Bucket(name, time_ms) => {
                self.apply(&Command::CreateBucket(name, time_ms))?;
            }
            BackupRecord::Setting(path, text) => self.apply(&settings::put_command(path, text))?,
            BackupRecord::Begin => {
                (self.layouts, self.buffered) = (Vec::new(), Vec::new());
                self.write.number += 1;
            }
            BackupRecord::Bytes => {
                self.buffered.extend_from_slice(record);
                while self.buffered.len() >= extent_bytes as usize {
                    self.flush_extent(extent_bytes as usize, put)?;
                }
            }
            BackupRecord::Commit(path, object) => {
                if !self.buffered.is_empty() {
                    self.flush_extent(self.buffered.len(), put)?;
                }
                let blobs = vec![Blob { write: self.write, size: object.size(), extent_bytes }];
                let content =
                    Content(Object { blobs, ..object }, std::mem::take(&mut self.layouts));
                self.apply(&Command::Put(path, content, Condition::None))?;
            }
        }
        Ok(())
    }

    fn flush_extent(
        &mut self,
        size: usize,
        put: &mut dyn FnMut(ShardName, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let rest = self.buffered.split_off(size);
        let bytes = Bytes::from(std::mem::replace(&mut self.buffered, rest));
        let number = u32::try_from(self.layouts.len()).map_err(io::Error::other)?;
        let scheme = self.config.scheme(self.config.members.into(), size);
        let (key, mut homes) = (mix(self.write.number) ^ u64::from(number), Vec::new());
        homes.extend(0..self.config.members);
        sort::by_key(&mut homes, |member| mix(mix(key) ^ u64::from(*member)));
        homes.truncate(scheme.shard_count());
        let size = u32::try_from(size).map_err(io::Error::other)?;
        let layout = Layout { version: self.write, size, data: scheme.data, homes };
        let mut shards = layout.shards(ExtentId(self.write, number));
        if let Some((_, name)) = shards.find(|(member, _)| *member == self.config.me) {
            put(
                name,
                &erasure::seal(
                    name,
                    &erasure::encode_shards(&bytes, scheme)[usize::from(name.position)],
                ),
            )?;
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

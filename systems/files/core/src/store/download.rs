//! Reads: fetches the shards that hold a range, and reconstructs those that are missing or corrupt.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesOrdered;
use squall_collections::{SortedMap, sort};

use super::{Error, Store};
use crate::index::{Object, Query, Response};
use crate::{ExtentId, Layout, ShardError, ShardName, ShardRequest, erasure};

/// Maximum number of a download's extents that are being read at once.
const READ_AHEAD_EXTENTS: usize = 3;
/// The number of layouts that one query fetches. A download that is longer than these extents fails
/// if its file is replaced meanwhile.
const LAYOUTS_MAX: usize = 4_096;
/// Maximum number of damaged extents that wait for repair. The next pass finds further ones.
const DAMAGED_MAX: usize = 10_000;

/// A range of a file that is being read.
pub struct Download {
    store: Arc<Store>,
    unread: VecDeque<(ExtentId, Range<usize>)>,
    layouts: SortedMap<ExtentId, Layout>,
    /// The parts that are being read or are ready, without the bytes that have been returned.
    requested: VecDeque<(ExtentId, Range<usize>, Layout)>,
    /// The number of extents that may be read at once. It grows again after a pause.
    window: usize,
    reading: FuturesOrdered<BoxFuture<'static, Result<Vec<Bytes>, Error>>>,
    ready: VecDeque<Bytes>,
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Download").field("unread", &self.unread.len()).finish_non_exhaustive()
    }
}

fn file_replaced_error() -> Error {
    Error::Unavailable("the file was replaced during the read".to_owned())
}

impl Download {
    /// Returns the next bytes, or `None` at the end.
    ///
    /// # Errors
    /// Fails if too few intact shards can be reached.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        self.next_at_most(usize::MAX).await
    }

    /// Frees all bytes that have been read ahead. They are read again when they are needed.
    pub fn drop_read_ahead(&mut self) {
        (self.reading, self.ready, self.window) = (FuturesOrdered::new(), VecDeque::new(), 1);
        while let Some((extent, range, layout)) = self.requested.pop_back() {
            self.unread.push_front((extent, range));
            self.layouts.insert(extent, layout);
        }
    }

    /// Like [`Download::next`], but returns at most `size` bytes, which must not be 0.
    ///
    /// # Errors
    /// See [`Download::next`].
    pub async fn next_at_most(&mut self, size: usize) -> Result<Option<Bytes>, Error> {
        if self.ready.is_empty() {
            while self.reading.len() < self.window
                && let Some((extent, range)) = self.unread.pop_front()
            {
                if !self.layouts.contains_key(&extent) {
                    let later = self.unread.iter().map(|(extent, _)| *extent).take(LAYOUTS_MAX - 1);
                    let wanted = [extent].into_iter().chain(later).collect();
                    self.layouts = self.store.fetch_layouts(wanted).await?.into_iter().collect();
                }
                let (store, layout) = (Arc::clone(&self.store), self.layouts.remove(&extent));
                let layout = layout.ok_or_else(file_replaced_error)?;
                self.requested.push_back((extent, range.clone(), layout.clone()));
                self.reading.push_back(Box::pin(async move {
                    store.read_extent(extent, layout, range).await
                }));
            }
            self.ready.extend(self.reading.next().await.transpose()?.unwrap_or_default());
            self.window = READ_AHEAD_EXTENTS.min(self.window + 1);
        }
        let Some(mut bytes) = self.ready.pop_front() else { return Ok(None) };
        if bytes.len() > size {
            self.ready.push_front(bytes.split_off(size));
        }
        if let Some((_, range, _)) = self.requested.front_mut() {
            range.start += bytes.len();
            if range.start == range.end {
                self.requested.pop_front();
            }
        }
        Ok(Some(bytes))
    }
}

impl Store {
    /// Begins to read a range of a file. `layouts` are those that came with it.
    #[must_use]
    pub fn download(
        self: &Arc<Self>,
        object: &Object,
        layouts: Vec<(ExtentId, Layout)>,
        range: Range<u64>,
    ) -> Download {
        let (mut unread, mut start) = (VecDeque::new(), 0);
        for blob in &object.blobs {
            unread.extend(
                blob.extents(range.start.saturating_sub(start)..range.end.saturating_sub(start)),
            );
            start += blob.size;
        }
        let mut layouts: SortedMap<_, _> = layouts.into_iter().collect();
        // Fetch any other layouts before the first byte, while the file is still the same.
        if unread.iter().any(|(extent, _)| !layouts.contains_key(extent)) {
            layouts.clear();
        }
        let (requested, reading, ready) = Default::default();
        let (store, window) = (Arc::clone(self), READ_AHEAD_EXTENTS);
        Download { store, unread, layouts, requested, window, reading, ready }
    }

    pub(super) async fn fetch_layouts(
        &self,
        extents: Vec<ExtentId>,
    ) -> Result<Vec<(ExtentId, Layout)>, Error> {
        match self.query(Query::Layouts(extents)).await? {
            Response::Layouts(layouts) => Ok(layouts),
            _ => Err(Error::unexpected()),
        }
    }

    /// Reads a range of an extent. Its shards may be gone because it has a new layout.
    async fn read_extent(
        &self,
        extent: ExtentId,
        mut layout: Layout,
        range: Range<usize>,
    ) -> Result<Vec<Bytes>, Error> {
        loop {
            let error = match self.read_with_layout(extent, &layout, range.clone()).await {
                Ok(pieces) => return Ok(pieces),
                Err(error) => error,
            };
            let (_, current) =
                self.fetch_layouts(vec![extent]).await?.pop().ok_or_else(file_replaced_error)?;
            if current == layout {
                return Err(error);
            }
            layout = current;
        }
    }

    /// Returns a shard's payload, if its checksum is right.
    pub(super) async fn get_shard(&self, member: u8, name: ShardName) -> Result<Bytes, ShardError> {
        let shard = self.call_shard(member, ShardRequest::Get(name), Bytes::new()).await?;
        erasure::unseal(name, &shard).ok_or(ShardError::Missing)
    }

    pub(super) async fn read_with_layout(
        &self,
        extent: ExtentId,
        layout: &Layout,
        range: Range<usize>,
    ) -> Result<Vec<Bytes>, Error> {
        let (length, data) =
            (erasure::payload_bytes(layout.size as usize, layout.data), usize::from(layout.data));
        let wanted = range.start / length..range.end.div_ceil(length);
        let mut untried: Vec<_> = layout.shards(extent).enumerate().collect();
        sort::by_key(&mut untried, |(at, (member, _))| {
            (self.is_down(*member), data > 1 && !wanted.contains(at), *member != self.config.me)
        });
        let (mut shards, mut count, mut missing) = (SortedMap::new(), wanted.len(), 0);
        while !wanted.clone().all(|at| shards.contains_key(&at)) {
            if shards.len() >= data {
                erasure::reconstruct_shards(layout, &mut shards).ok_or(Error::Damaged)?;
                break;
            } else if untried.len() < count {
                let why = "too few members with shards of this file can be reached";
                let is_lost = missing > layout.scheme().parity;
                return Err(if is_lost {
                    Error::Damaged
                } else {
                    Error::Unavailable(why.to_owned())
                });
            }
            let (mut positions, mut gets) = (Vec::new(), Vec::new());
            for (at, (member, name)) in untried.drain(..count) {
                positions.push(at);
                gets.push(self.get_shard(member, name));
            }
            for (at, result) in positions.into_iter().zip(join_all(gets).await) {
                missing += u8::from(result == Err(ShardError::Missing));
                shards.extend(
                    result.ok().filter(|shard| shard.len() == length).map(|shard| (at, shard)),
                );
            }
            count = data.saturating_sub(shards.len());
        }
        let mut state = self.lock_state();
        if missing > 0 && state.damaged.len() < DAMAGED_MAX {
            state.damaged.insert(extent);
        }
        let piece = |at: usize| {
            let within = |offset: usize| offset.saturating_sub(at * length).min(length);
            shards[&at].slice(within(range.start)..within(range.end))
        };
        Ok(wanted.map(piece).collect())
    }
}

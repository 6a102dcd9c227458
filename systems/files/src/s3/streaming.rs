//! Streams a download to a client. While the client does not read, the download holds neither a
//! turn nor the extents that it has read ahead.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use futures_util::stream;
use squall_shards::{Bytes, Download, Error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

/// Maximum size of a piece. An idle connection holds a few.
const CHUNK_BYTES: usize = 256 << 10;
/// A client that takes no piece for this long is idle if other downloads are waiting.
const BUSY_IDLE_AFTER: Duration = Duration::from_millis(100);
/// The number of such intervals after which it is idle in any case.
const IDLE_INTERVALS: usize = 50;

/// A download, and the turn that it needs in order to read.
pub(super) struct DownloadStream {
    download: Download,
    permits: Arc<Semaphore>,
    permit: Option<OwnedSemaphorePermit>,
}

impl DownloadStream {
    pub(super) const fn new(download: Download, permits: Arc<Semaphore>) -> Self {
        Self { download, permits, permit: None }
    }

    /// Returns the next piece. It is a copy, since a slice would keep its whole shard in memory.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        if self.permit.is_none() {
            self.permit = Arc::clone(&self.permits).acquire_owned().await.ok();
        }
        let piece = self.download.next_at_most(CHUNK_BYTES).await?;
        Ok(piece.map(|piece| Bytes::copy_from_slice(&piece)))
    }

    /// Reads the first piece at once, so that a failure there gets an error response. A later
    /// failure closes the connection before the declared length.
    pub(super) async fn into_body(mut self) -> Result<Body, Error> {
        let first = self.next_chunk().await?.unwrap_or_default();
        let (sender, mut pieces) = mpsc::channel(1);
        sender.try_send(Ok(first)).expect("a new channel has room");
        tokio::spawn(self.send_chunks(sender));
        Ok(Body::from_stream(stream::poll_fn(move |cx| pieces.poll_recv(cx))))
    }

    /// Sends pieces until the end, an error, or the client's disconnection.
    async fn send_chunks(mut self, pieces: mpsc::Sender<io::Result<Bytes>>) -> Option<()> {
        loop {
            let room = self.wait_for_client(&pieces).await?;
            match self.next_chunk().await {
                Ok(piece) => room.send(Ok(piece?)),
                Err(error) => {
                    room.send(Err(io::Error::other(format!("{error:?}"))));
                    return None;
                }
            }
        }
    }

    async fn wait_for_client<'p, T>(
        &mut self,
        pieces: &'p mpsc::Sender<T>,
    ) -> Option<mpsc::Permit<'p, T>> {
        for _ in 0..IDLE_INTERVALS {
            match timeout(BUSY_IDLE_AFTER, pieces.reserve()).await {
                Ok(room) => return room.ok(),
                Err(_) if self.permits.available_permits() == 0 => break,
                Err(_) => {}
            }
        }
        self.download.drop_read_ahead();
        self.permit = None;
        pieces.reserve().await.ok()
    }
}

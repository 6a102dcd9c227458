//! The rows of the index, and its requests and responses. A *path* is `BUCKET/KEY`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Blob, ExtentId, Layout, ShardName, WriteId};

/// A file, or a part of a multipart upload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// Its bytes, in order.
    pub blobs: Vec<Blob>,
    /// The entity tag, without quotes.
    pub etag: String,
    /// When it was written, as Unix time in ms.
    pub modified_ms: u64,
    /// The headers that are returned with it.
    pub headers: Vec<(String, String)>,
    /// Identifies the request that wrote it, so that a retry of that request succeeds too.
    pub token: Option<String>,
}

impl Object {
    /// Returns the length in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.blobs.iter().map(|blob| blob.size).sum()
    }
}

/// A new object with at most one blob, and the layouts of that blob's extents.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Content(pub Object, pub Vec<Layout>);

/// A multipart upload in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultipartUpload {
    /// When it began, as Unix time in ms.
    pub begun_ms: u64,
    /// The headers of the future file.
    pub headers: Vec<(String, String)>,
}

/// The writes of one member that are still open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Writer {
    /// The member's current series. All writes of earlier ones are closed.
    pub epoch: u64,
    /// The first number that has not been used. It and all later ones are open.
    pub next: u64,
    /// The earlier numbers that are open.
    pub open: BTreeSet<u64>,
}

impl Writer {
    pub(super) fn has_closed(&self, WriteId { epoch, number, .. }: WriteId) -> bool {
        epoch < self.epoch
            || epoch == self.epoch && number < self.next && !self.open.contains(&number)
    }
}

/// A precondition on the file that a write replaces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// Nothing.
    None,
    /// There is no such file.
    Absent,
    /// The file has this entity tag, or any if it is `*`.
    Matches(String),
}

/// A request to the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A command.
    Change(Command),
    /// A linearizable query.
    Read(Query),
}

/// A change to the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Creates a bucket at this time.
    CreateBucket(String, u64),
    /// Deletes an empty bucket.
    DeleteBucket(String),
    /// Sets the file, or the [`Setting`](super::Setting), at a path.
    Put(String, Content, Condition),
    /// Deletes these keys of a bucket. Without keys, deletes the setting at a path.
    Delete(String, Vec<String>, Condition),
    /// Begins a multipart upload, and returns its id as a [`Response::Number`].
    BeginUpload(String, MultipartUpload),
    /// Sets a part, given the upload's path and id.
    PutPart((String, u64), u16, Content),
    /// Makes a file of these parts, each given by its number and entity tag. The object supplies
    /// the file's tag, time and token.
    Complete((String, u64), Vec<(u16, String)>, Object, Condition),
    /// Discards an upload.
    Abort((String, u64)),
    /// Closes all of a member's writes, and returns its new epoch as a [`Response::Number`].
    BeginEpoch(u8),
    /// Closes those of a member's writes that are not open here.
    Close(u8, Writer),
    /// Replaces an extent's layout, if it still has this version.
    Replace(ExtentId, WriteId, Layout),
}

/// A question to the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Query {
    /// All buckets, as the entries of a [`Response::Page`].
    Buckets,
    /// The file or the setting at a path, as a [`Response::Object`].
    Object(String),
    /// A page of a bucket's keys.
    List(Listing),
    /// A page of a bucket's multipart uploads. It starts after this id of the listing's last key.
    Uploads(Listing, u64),
    /// The parts of an upload after this number, as [`Response::Parts`].
    Parts((String, u64), u16),
    /// The [`Response::Layouts`] of those of these extents that exist.
    Layouts(Vec<ExtentId>),
    /// A page of the [`Response::Layouts`] of all extents, starting at this one.
    Extents(ExtentId),
    /// Those of a member's shards that will never be needed again, as [`Response::Shards`].
    Garbage(u8, Vec<ShardName>),
}

/// The parameters of a listing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Listing {
    /// The bucket.
    pub bucket: String,
    /// Only keys that start with this are listed.
    pub prefix: String,
    /// Keys are grouped up to the first occurrence of this after the prefix, unless it is empty.
    pub delimiter: String,
    /// Only keys and groups after this are listed.
    pub after: String,
    /// Maximum number of entries.
    pub limit: usize,
}

/// A bucket, a file, an upload or a group of keys in a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The name, the key, or the group's common prefix.
    pub key: String,
    /// Whether it is a group.
    pub is_prefix: bool,
    /// A file's size, or an upload's id.
    pub number: u64,
    /// A file's entity tag.
    pub etag: String,
    /// When it was written, as Unix time in ms.
    pub time_ms: u64,
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The command took effect.
    Done,
    /// The request had no effect.
    Rejected(Rejection),
    /// An id or an epoch.
    Number(u64),
    /// A file, with the layouts of its first extents.
    Object(Object, Vec<(ExtentId, Layout)>),
    /// Entries in order, and whether more follow.
    Page(Vec<Entry>, bool),
    /// Parts by number.
    Parts(Vec<(u16, Object)>),
    /// Extents.
    Layouts(Vec<(ExtentId, Layout)>),
    /// Shards.
    Shards(Vec<ShardName>),
}

/// The reason why the index rejects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rejection {
    /// The bucket does not exist.
    NoSuchBucket,
    /// The file does not exist.
    NoSuchKey,
    /// The upload does not exist.
    NoSuchUpload,
    /// The bucket exists already.
    BucketExists,
    /// The bucket has files or uploads.
    BucketNotEmpty,
    /// There are too many buckets.
    TooManyBuckets,
    /// The [`Condition`] does not hold.
    PreconditionFailed,
    /// A part does not exist, or has another entity tag.
    InvalidPart,
    /// A part other than the last is too small.
    PartTooSmall,
    /// The write is closed, so its shards may have been collected.
    Closed,
}

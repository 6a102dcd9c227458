//! The replicated index: buckets, files, multipart uploads, and the layout of every extent.
//!
//! Commands and snapshots are stored as MessagePack, with variants by name and fields by position.
//! A stored type can therefore gain variants, and fields at its end that have a default.

mod commands;
mod queries;
pub(crate) mod settings;
mod snapshot;
mod types;

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_node::{Form, Refusal, View, Wire, WireError, code, mix};
use squall_replica::{ApplyContext, Service, SnapshotSource, State, StateOperation, Table};

pub use self::settings::Setting;
pub use self::types::{
    Command, Condition, Content, Entry, Listing, MultipartUpload, Object, Query, Rejection,
    Request, Response, Writer,
};
use crate::{ExtentId, Layout, WriteId, decode, encode};

/// Maximum number of buckets. Further ones are rejected.
pub const BUCKETS_MAX: usize = 10_000;
/// Minimum size of every part of a multipart upload but the last.
pub const PART_BYTES_MIN: u64 = 5 << 20;
/// Maximum number of entries in one page of a listing.
pub const PAGE_MAX: usize = 1_000;
/// The approximate memory of a row, without its text.
const ROW_BYTES: usize = 200;

/// The state of the index. A *path* is `BUCKET/KEY`.
#[derive(Clone, Debug, Default)]
pub struct Index {
    /// When each bucket was created.
    buckets: Table<String, u64>,
    /// The documents of the buckets' settings, by their paths.
    settings: Table<String, Arc<str>>,
    objects: Table<Arc<str>, Arc<Object>>,
    /// Multipart uploads by path and id, and their parts by that id and their number.
    uploads: Table<(String, u64), Arc<MultipartUpload>>,
    parts: Table<(u64, u16), Arc<Object>>,
    extents: Table<ExtentId, Layout>,
    writers: Table<u8, Writer>,
    /// The size of all paths, headers and settings.
    text_bytes: usize,
    /// The log index of the last command.
    applied: u64,
}

impl Index {
    /// Returns the log index of the last command.
    #[must_use]
    pub const fn last_applied(&self) -> u64 {
        self.applied
    }

    /// Returns whether a write can no longer be committed.
    fn is_write_closed(&self, write: WriteId) -> bool {
        self.writers.get(&write.member).is_some_and(|(_, writer)| writer.has_closed(write))
    }
}

impl State for Index {
    type Command = Command;
    type Answer = IndexMessage;
    type Query = Query;
    type View = Self;

    const IS_COMPARABLE: bool = true;

    fn apply(&mut self, at: ApplyContext, command: &Command) -> Result<IndexMessage, Refusal> {
        self.applied = at.index.0;
        Ok(IndexMessage::Response(self.execute(command).unwrap_or_else(Response::Rejected)))
    }

    fn bytes(&self) -> usize {
        let objects = self.objects.len() + self.parts.len() + self.uploads.len();
        (2 * objects + self.extents.len()) * ROW_BYTES + self.text_bytes
    }

    fn show(&self, _member: &str, out: &mut View) {
        out.set("files", self.objects.len());
        out.set("extents", self.extents.len());
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, query: &Query) -> Result<IndexMessage, Refusal> {
        Ok(IndexMessage::Response(view.execute_query(query).unwrap_or_else(Response::Rejected)))
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let mut cursor = 0;
        while let Some(next) = view.write_row(cursor, sink) {
            cursor = next;
        }
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let mut index = Self::default();
        while index.read_row(from)? {}
        Ok(index)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        view.write_row(cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        _: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        Ok(state.read_row(from)?.then_some(1))
    }

    fn digest(&self) -> u64 {
        mix(mix(self.applied) ^ self.bytes() as u64)
    }
}

/// A message between a member's store and the index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum IndexMessage {
    /// A command or a query.
    Request(Request),
    /// Its result.
    Response(Response),
}

macro_rules! wire {
    ($type:ty, $name:literal) => {
        impl Wire for $type {
            fn name(&self) -> Cow<'static, str> {
                $name.into()
            }

            fn form(&self) -> Form {
                Form::Binary
            }

            fn encode(&self, out: &mut Vec<u8>) {
                out.extend(encode(self));
            }

            fn decode(name: &str, _: Form, mut body: &[u8]) -> Result<Self, WireError> {
                if name == $name { decode(&mut body) } else { Err(WireError::UnknownName) }
            }
        }
    };
}

wire!(IndexMessage, "index");
wire!(Command, "file");

/// The service that replicates an [`Index`].
#[derive(Debug)]
pub struct IndexService;

impl Service for IndexService {
    type Message = IndexMessage;
    type State = Index;

    fn initial() -> Index {
        Index::default()
    }

    fn ask(request: &IndexMessage) -> Result<StateOperation<Index>, Refusal> {
        match request {
            IndexMessage::Request(Request::Change(command)) => {
                Ok(StateOperation::Change(command.clone()))
            }
            IndexMessage::Request(Request::Read(query)) => Ok(StateOperation::Read(query.clone())),
            IndexMessage::Response(_) => {
                Err(Refusal { code: code::MALFORMED_REQUEST, text: "expected a request".into() })
            }
        }
    }

    fn may_free_space(request: &IndexMessage) -> bool {
        !matches!(
            request,
            IndexMessage::Request(Request::Change(
                Command::CreateBucket(..)
                    | Command::Put(..)
                    | Command::PutPart(..)
                    | Command::BeginUpload(..)
            ))
        )
    }

    fn answer(answer: IndexMessage) -> IndexMessage {
        answer
    }
}

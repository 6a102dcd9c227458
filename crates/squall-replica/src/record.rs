//! The encodings of log entries and forwarded requests.
//!
//! An entry holds one record, or a batch of records that are all commands.

use alloc::vec::Vec;

use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};
use squall_node::{ActorId, Form, Wire, WireError};

use crate::clock_offsets::ClockReading;
use crate::state::Owner;

/// The identity of a request. A client numbers its requests, and reuses the number for a retry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequestId {
    /// The client.
    pub(crate) owner: Owner,
    /// `None` if the client expects no response. Duplicates cannot be detected then.
    pub(crate) number: Option<u64>,
}

/// Metadata that a request carries only if it may block or the state tracks owners.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Origin {
    /// The member that the client is connected to, and that member's era; see
    /// [`ClientPresence`](crate::presence::ClientPresence).
    pub(crate) member: ActorId,
    pub(crate) era: u64,
    pub(crate) mode: RequestMode,
}

/// How a request is served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RequestMode {
    /// Exactly once, in the order in which the client sent it.
    #[default]
    Once,
    /// As one attempt of a blocking request, which may be retried.
    Attempt {
        /// The lowest ID among the client's blocking requests.
        open_from: u64,
        /// Whether this is the final attempt, whose result stands even if it is `not_yet`.
        is_last: bool,
    },
    /// Only a read index is requested.
    ReadIndex,
}

/// An input to the state machine.
#[derive(Clone, Debug)]
pub(crate) enum Record<'e> {
    Command(CommandRecord<'e>),
    /// An event, and the leader's reading of the group clock.
    Event(Event, u64),
}

/// A client's command, borrowed from its entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommandRecord<'e> {
    /// The leader's reading of the group clock.
    pub(crate) time_ms: u64,
    /// The fields of the [`RequestId`].
    pub(crate) client: &'e str,
    pub(crate) first: u64,
    pub(crate) number: Option<u64>,
    pub(crate) seat: Option<Origin>,
    pub(crate) command: EncodedMessage<'e>,
}

/// A message written by [`put_named_message`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct EncodedMessage<'e> {
    form: Form,
    pub(crate) name: &'e str,
    pub(crate) body: &'e [u8],
}

/// An input to the state machine other than a command.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// The deadline of the state has passed.
    Tick,
    /// One or more clients have disconnected.
    Departure(Departure),
    /// A new version of the member list. It takes effect only if it follows the current one.
    MemberList(u64, Vec<u8>),
    /// The earlier entries come from a backup, so their clients and members no longer exist.
    Restored,
    /// The wall clock of a restored group's first leader, in microseconds since the Unix epoch.
    Resumed(u64, IdPolicy),
    /// The leader's readings of the clocks that run while the group clock is stopped.
    Clocks(Vec<ClockReading>),
}

/// How a restored state numbers new items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdPolicy {
    /// It continues from the backup, as members below feature level 5 do.
    Continue,
    /// It skips the IDs that the original group may have issued.
    Skip,
}

/// Clients that have disconnected from a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Departure {
    /// A single client.
    Client {
        /// The member that the client was connected to.
        member: ActorId,
        /// The client's identity.
        owner: Owner,
        /// The ID of the client's last request.
        last: u64,
    },
    /// All of a member's clients up to and including an era.
    Era {
        /// The member that the clients were connected to.
        member: ActorId,
        /// The last era that has ended.
        era: u64,
    },
}

/// Written in place of the client name's length to mark a record other than a plain command.
const TAGGED_RECORD: u32 = u32::MAX;
const WITH_ORIGIN: u8 = 1;
const TICK: u8 = 2;
const DEPARTURE: u8 = 3;
const MEMBER_LIST: u8 = 4;
const RESTORED: u8 = 5;
/// Precedes a complete record that members at feature level 0 must not apply.
const GUARDED: u8 = 6;
const RESUMED: u8 = 7;
/// Ends a [`RESUMED`] record with [`IdPolicy::Skip`]. Members below feature level 5 reject it.
const SKIPS_IDS: u8 = 1;
const CLOCKS: u8 = 9;
/// The start of a batch, which members below [`BATCH_LEVEL`] reject. Each record follows with its
/// length.
pub(crate) const BATCH_HEADER: [u8; 5] = [0xff, 0xff, 0xff, 0xff, 8];

/// The feature level at which members can read a batch.
pub(crate) const BATCH_LEVEL: u32 = 3;

/// A client request that a member forwards to the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardedRequest<M> {
    pub(crate) id: RequestId,
    pub(crate) origin: Option<Origin>,
    /// Whether the leader may respond before replicating the command. This is encoded in the
    /// message name.
    pub(crate) is_async: bool,
    pub(crate) request: M,
}

impl RequestId {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.owner.client.as_bytes());
        // Message IDs never come close to `u64::MAX`, so it can stand for `None`.
        put_u64(out, self.number.map_or(u64::MAX, |number| number.min(u64::MAX - 1)));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let (client, number) = (from.text()?, from.u64()?);
        let owner = Owner { client, first: 0 };
        Ok(Self { owner, number: (number != u64::MAX).then_some(number) })
    }
}

impl Origin {
    fn encode(&self, first: u64, out: &mut Vec<u8>) {
        put_u64(out, first);
        put_u32(out, self.member.0);
        put_u64(out, self.era);
        let (kind, open_from) = match self.mode {
            RequestMode::Once => (0, 0),
            RequestMode::Attempt { open_from, is_last } => (1 + u8::from(is_last), open_from),
            RequestMode::ReadIndex => (3, 0),
        };
        out.push(kind);
        put_u64(out, open_from);
    }

    /// Decodes the ID of the connection's first request, and the seat.
    fn decode(from: &mut Reader<'_>) -> Result<(u64, Self), WireError> {
        let (first, member, era) = (from.u64()?, ActorId(from.u32()?), from.u64()?);
        let (kind, open_from) = (from.u8()?, from.u64()?);
        let mode = match kind {
            0 => RequestMode::Once,
            1 | 2 => RequestMode::Attempt { open_from, is_last: kind == 2 },
            3 => RequestMode::ReadIndex,
            _ => return Err(WireError::Malformed("unknown kind of request".into())),
        };
        Ok((first, Self { member, era, mode }))
    }
}

impl Departure {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Client { member, owner, last } => {
                out.push(0);
                put_u32(out, member.0);
                put_bytes(out, owner.client.as_bytes());
                put_u64(out, owner.first);
                put_u64(out, *last);
            }
            Self::Era { member, era } => {
                out.push(1);
                put_u32(out, member.0);
                put_u64(out, *era);
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let (kind, member) = (from.u8()?, ActorId(from.u32()?));
        if kind == 0 {
            let owner = Owner { client: from.text()?, first: from.u64()? };
            return Ok(Self::Client { member, owner, last: from.u64()? });
        }
        Ok(Self::Era { member, era: from.u64()? })
    }
}

impl IdPolicy {
    fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        if from.rest().is_empty() {
            return Ok(Self::Continue);
        }
        match from.u8()? {
            SKIPS_IDS => Ok(Self::Skip),
            _ => Err(WireError::Malformed("the entry was written by a newer version".into())),
        }
    }
}

impl Event {
    /// Returns the entry for this event at `time_ms` on the group clock.
    pub(crate) fn encode(&self, time_ms: u64) -> Vec<u8> {
        let mut out = TAGGED_RECORD.to_le_bytes().to_vec();
        out.push(match self {
            Self::Tick => TICK,
            Self::Departure(_) => DEPARTURE,
            Self::MemberList(..) => MEMBER_LIST,
            Self::Restored => RESTORED,
            Self::Resumed(..) => RESUMED,
            Self::Clocks(_) => CLOCKS,
        });
        put_u64(&mut out, time_ms);
        match self {
            Self::Tick | Self::Restored => {}
            Self::Departure(departure) => departure.encode(&mut out),
            Self::MemberList(version, list) => {
                put_u64(&mut out, *version);
                put_bytes(&mut out, list);
            }
            Self::Resumed(unix_us, ids) => {
                put_u64(&mut out, *unix_us);
                if *ids == IdPolicy::Skip {
                    out.push(SKIPS_IDS);
                }
            }
            Self::Clocks(readings) => {
                put_u64(&mut out, readings.len() as u64);
                readings.iter().for_each(|reading| reading.encode(&mut out));
            }
        }
        out
    }
}

/// Marks the record that follows, so that members at feature level 0 stop at it.
pub(crate) fn put_feature_level_guard(out: &mut Vec<u8>) {
    put_u32(out, TAGGED_RECORD);
    out.push(GUARDED);
}

/// Appends the record of the command that `request` was translated to.
pub(crate) fn put_command<M>(
    out: &mut Vec<u8>,
    request: &ForwardedRequest<M>,
    command: &impl Wire,
    time_ms: u64,
) {
    if let Some(origin) = request.origin {
        put_u32(out, TAGGED_RECORD);
        out.push(WITH_ORIGIN);
        origin.encode(request.id.owner.first, out);
    }
    request.id.encode(out);
    put_u64(out, time_ms);
    put_named_message(out, command);
}

/// Iterates over the records of an entry. The caller must stop at the first error.
pub(crate) fn decode_records(entry: &[u8]) -> impl Iterator<Item = Result<Record<'_>, WireError>> {
    let batch = entry.strip_prefix(&BATCH_HEADER);
    let (mut single, mut from) =
        (batch.is_none().then_some(entry), Reader::new(batch.unwrap_or(&[])));
    core::iter::from_fn(move || match single.take() {
        Some(record) => Some(Record::decode(record)),
        None => (!from.rest().is_empty()).then(|| from.bytes().and_then(Record::decode)),
    })
}

impl<'e> Record<'e> {
    fn decode(bytes: &'e [u8]) -> Result<Self, WireError> {
        let guarded = bytes.strip_prefix(&[0xff, 0xff, 0xff, 0xff, GUARDED]);
        let mut from = Reader::new(guarded.unwrap_or(bytes));
        let mut behind = from;
        if behind.u32()? != TAGGED_RECORD {
            return Self::decode_command(from, None);
        }
        from = behind;
        let kind = from.u8()?;
        if kind == WITH_ORIGIN {
            let origin = Origin::decode(&mut from)?;
            return Self::decode_command(from, Some(origin));
        }
        let time_ms = from.u64()?;
        let event = match kind {
            TICK => Event::Tick,
            DEPARTURE => Event::Departure(Departure::decode(&mut from)?),
            MEMBER_LIST => Event::MemberList(from.u64()?, from.bytes()?.to_vec()),
            RESTORED => Event::Restored,
            RESUMED => Event::Resumed(from.u64()?, IdPolicy::decode(&mut from)?),
            CLOCKS => {
                let readings = (0..from.u64()?).map(|_| ClockReading::decode(&mut from));
                Event::Clocks(readings.collect::<Result<_, _>>()?)
            }
            _ => {
                return Err(WireError::Malformed(
                    "the entry was written by a newer version".into(),
                ));
            }
        };
        from.end().map(|()| Self::Event(event, time_ms))
    }

    fn decode_command(
        mut from: Reader<'e>,
        origin: Option<(u64, Origin)>,
    ) -> Result<Self, WireError> {
        let (client, number, time_ms) = (read_str(&mut from)?, from.u64()?, from.u64()?);
        let command = EncodedMessage::read(&mut from)?;
        from.end()?;
        let (first, origin) = origin.map_or((0, None), |(first, origin)| (first, Some(origin)));
        let number = (number != u64::MAX).then_some(number);
        Ok(Self::Command(CommandRecord { time_ms, client, first, number, seat: origin, command }))
    }
}

impl<'e> EncodedMessage<'e> {
    fn read(from: &mut Reader<'e>) -> Result<Self, WireError> {
        let form = if from.u8()? == 1 { Form::Binary } else { Form::Json };
        Ok(Self { form, name: read_str(from)?, body: from.bytes()? })
    }

    pub(crate) fn decode<M: Wire>(self) -> Result<M, WireError> {
        M::decode(self.name, self.form, self.body)
    }
}

fn read_str<'e>(from: &mut Reader<'e>) -> Result<&'e str, WireError> {
    core::str::from_utf8(from.bytes()?).map_err(|_| WireError::Malformed("invalid UTF-8".into()))
}

impl<M: Wire> ForwardedRequest<M> {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        self.id.encode(out);
        put_named_message(out, &self.request);
        if let Some(origin) = self.origin {
            origin.encode(self.id.owner.first, out);
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        let mut from = Reader::new(bytes);
        let (mut id, request) = (RequestId::decode(&mut from)?, read_named_message(&mut from)?);
        let mut origin = None;
        if !from.rest().is_empty() {
            let (first, found) = Origin::decode(&mut from)?;
            (id.owner.first, origin) = (first, Some(found));
        }
        from.end()?;
        Ok(Self { id, origin, is_async: false, request })
    }
}

/// Appends a message together with its form and name.
pub(crate) fn put_named_message<M: Wire>(out: &mut Vec<u8>, message: &M) {
    out.push(u8::from(message.form() == Form::Binary));
    put_bytes(out, message.name().as_bytes());
    put_with_length(out, |out| message.encode(out));
}

/// Appends the output of `write` as a length-prefixed byte string.
pub(crate) fn put_with_length(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    put_u32(out, 0);
    let start = out.len();
    write(out);
    let length = u32::try_from(out.len() - start).expect("a message is shorter than 4 GiB");
    out[start - 4..start].copy_from_slice(&length.to_le_bytes());
}

/// Returns the log entry that must follow the contents of a backup.
#[must_use]
pub fn restore_marker_entry() -> Vec<u8> {
    Event::Restored.encode(0)
}

/// Decodes a message written by [`put_named_message`].
pub(crate) fn read_named_message<M: Wire>(from: &mut Reader<'_>) -> Result<M, WireError> {
    EncodedMessage::read(from)?.decode()
}

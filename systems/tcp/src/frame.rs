//! The wire format between members: `squall-wire` frames holding `crc32c u32 · bytes`, little
//! endian.
//!
//! A connection begins with a hello, which an exchange of [passwords](crate::passwords) may
//! precede. The other frames are messages. Decoding never panics: any input yields a frame, a
//! request for more bytes, or an error.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};
use squall_node::clock::Hybrid;
use squall_node::{Form, Outgoing, WireError};
use squall_wire::{FRAME_BYTES_MAX, read_frame};

use crate::clocks::ClockSample;
use crate::health::DiskCondition;
use crate::member_list::MemberList;

const MAGIC: u64 = u64::from_le_bytes(*b"squalltc");
/// The prefix of a frame that rejects a hello.
const REFUSAL_MAGIC: u64 = u64::from_le_bytes(*b"squallno");
/// Maximum length of the reason in a rejection; the rest is cut off.
const REASON_BYTES_MAX: usize = 1 << 10;
/// The protocol version, which must match on both ends.
pub(crate) const VERSION: u32 = 2;
/// Maximum number of IDs read from each list in a hello.
const IDS_MAX: usize = 1_000;

const HAS_ID: u8 = 1;
const IS_RESPONSE: u8 = 2;
const IS_JSON: u8 = 4;

/// The first frame on a connection, which identifies the sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hello {
    /// A hash of the founding members' names, used to reject members of other clusters.
    pub(crate) cluster: u64,
    /// The sender's index in the member list.
    pub(crate) from: u32,
    /// The index of the intended recipient.
    pub(crate) to: u32,
    /// The sender's incarnation number.
    pub(crate) incarnation: u32,
    /// The ID of the sender's data directory.
    pub(crate) directory_id: u64,
    /// Whether the sender's directory replaces a lost one.
    pub(crate) is_replacement: bool,
    /// The sender's group ID, or 0 if it has none yet.
    pub(crate) group: u64,
    /// Each member's directory ID as known to the sender, or 0 if unknown.
    pub(crate) directory_ids: Vec<u64>,
    /// The IDs of directories that have been replaced.
    pub(crate) replaced: Vec<u64>,
    /// The sender's recent incarnation IDs, oldest first. Older releases omit them.
    pub(crate) incarnation_ids: Vec<u64>,
    /// The ID (0 for none) and number of the latest incarnation seen from each member.
    pub(crate) peer_incarnations: Vec<(u64, u32)>,
    /// Releases at feature level 0 omit the notice. Their hellos are read in order to reject them.
    pub(crate) notice: ClusterNotice,
}

/// The name of the message that carries an updated [`ClusterNotice`].
pub(crate) const NOTICE: &str = "squall-notice";
/// The name of a message with a door's [shared data](crate::Protocol::share).
pub(crate) const SHARED_DATA: &str = "squall-shared";
/// The name of the message that carries a [`Heartbeat`].
pub(crate) const HEARTBEAT: &str = "squall-heartbeat";

/// The sender's condition, as JSON.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub(crate) checkpoint: u64,
    pub(crate) disk: DiskCondition,
    pub(crate) published: serde_json::Value,
    #[serde(default)]
    pub(crate) is_stopping: bool,
    #[serde(default)]
    pub(crate) is_loading: bool,
    pub(crate) clocks: Option<ClockSample>,
}

/// The sender's knowledge of its cluster, as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterNotice {
    /// The sender's feature level, and the highest that it knows all members to support.
    pub(crate) level: u32,
    pub(crate) common_level: u32,
    /// The ID of the backup that the sender was restored from, or 0.
    pub(crate) origin: u64,
    /// The member list, if it has ever changed.
    pub(crate) list: Option<MemberList>,
    /// The name of the intended recipient.
    pub(crate) recipient: Option<String>,
    /// Whether the sender has recently heard from a majority of its cluster.
    pub(crate) has_majority: Option<bool>,
    /// The sender's durable checkpoint number, and the highest that the recipient has reported.
    pub(crate) checkpoint: Option<u64>,
    pub(crate) recipient_checkpoint: Option<u64>,
    /// The sender's clocks when it sent its hello. This needs feature level 5.
    pub(crate) clocks: Option<ClockSample>,
}

impl ClusterNotice {
    pub(crate) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("strings and numbers always serialize")
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        serde_json::from_slice(bytes).map_err(|error| WireError::Malformed(error.to_string()))
    }
}

/// A decoded message frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MessageFrame<'b> {
    /// The send time, from the sender's hybrid logical clock.
    pub(crate) stamp: Hybrid,
    pub(crate) msg_id: Option<u64>,
    pub(crate) in_reply_to: Option<u64>,
    pub(crate) form: Form,
    pub(crate) name: Cow<'b, str>,
    pub(crate) body: &'b [u8],
}

/// Returns the next frame's payload and the number of bytes consumed, or `None` if it is
/// incomplete.
pub(crate) fn parse_frame(bytes: &[u8]) -> Result<Option<(&[u8], usize)>, String> {
    let Some(frame) = read_frame(bytes).map_err(|error| error.to_string())? else {
        return Ok(None);
    };
    let used = bytes.len() - frame.rest.len();
    match frame.payload.split_first_chunk() {
        Some((crc, payload)) if u32::from_le_bytes(*crc) == crc32c::crc32c(payload) => {
            Ok(Some((payload, used)))
        }
        _ => Err("frame checksum mismatch".to_owned()),
    }
}

/// Returns the length of the shortest run of whole frames that reaches `about` bytes, or of all
/// `frames` if they are shorter.
pub(crate) fn whole_frames_len(frames: &[u8], about: usize) -> usize {
    let mut end = 0;
    while end < about
        && let Some(length) = frames[end..].first_chunk()
    {
        end += length.len() + u32::from_le_bytes(*length) as usize;
    }
    end
}

/// Appends a frame whose payload is written by `fill`. An oversized frame is dropped, since no peer
/// would accept it; the limits on client requests keep frames well below that size.
pub(crate) fn put_frame(out: &mut Vec<u8>, fill: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 8]);
    fill(out);
    let length = out.len() - start - 4;
    let Some(length) = u32::try_from(length).ok().filter(|_| length <= FRAME_BYTES_MAX) else {
        return out.truncate(start);
    };
    let crc = crc32c::crc32c(&out[start + 8..]);
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    out[start + 4..start + 8].copy_from_slice(&crc.to_le_bytes());
}

/// Appends a frame with this payload; see [`put_frame`].
pub(crate) fn put_payload(out: &mut Vec<u8>, payload: &[u8]) {
    put_frame(out, |out| out.extend_from_slice(payload));
}

impl Hello {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_frame(out, |out| {
            put_u64(out, MAGIC);
            put_u32(out, VERSION);
            put_u64(out, self.cluster);
            put_u32(out, self.from);
            put_u32(out, self.to);
            put_u32(out, self.incarnation);
            put_u64(out, self.directory_id);
            out.push(u8::from(self.is_replacement));
            put_u64(out, self.group);
            for numbers in [&self.directory_ids, &self.replaced] {
                put_u32(out, u32::try_from(numbers.len()).expect("the member count fits in u32"));
                numbers.iter().for_each(|&number| put_u64(out, number));
            }
            put_u32(
                out,
                u32::try_from(self.incarnation_ids.len()).expect("the incarnation list is bounded"),
            );
            self.incarnation_ids.iter().for_each(|&id| put_u64(out, id));
            for &(id, incarnation) in &self.peer_incarnations {
                put_u64(out, id);
                put_u32(out, incarnation);
            }
            put_bytes(out, &self.notice.encode());
        });
    }

    pub(crate) fn decode(frame: &[u8]) -> Result<Self, String> {
        let mut reader = Reader::new(frame);
        match (reader.u64(), reader.u32()) {
            (Ok(MAGIC), Ok(VERSION)) => {
                Self::decode_fields(&mut reader).map_err(|error| error.to_string())
            }
            (Ok(MAGIC), Ok(version)) => {
                Err(format!("the peer uses protocol version {version}, not {VERSION}"))
            }
            _ => Err("the peer is not a cluster member".to_owned()),
        }
    }

    fn decode_fields(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let numbers = |from: &mut Reader<'_>| -> Result<Vec<u64>, WireError> {
            let count = (from.u32()? as usize).min(IDS_MAX);
            (0..count).map(|_| from.u64()).collect()
        };
        let mut hello = Self {
            cluster: from.u64()?,
            from: from.u32()?,
            to: from.u32()?,
            incarnation: from.u32()?,
            directory_id: from.u64()?,
            is_replacement: from.u8()? == 1,
            group: from.u64()?,
            directory_ids: numbers(from)?,
            replaced: numbers(from)?,
            incarnation_ids: Vec::new(),
            peer_incarnations: Vec::new(),
            notice: ClusterNotice::default(),
        };
        if !from.rest().is_empty() {
            hello.incarnation_ids = numbers(from)?;
            let mut read_pair = || Ok((from.u64()?, from.u32()?));
            hello.peer_incarnations = hello
                .directory_ids
                .iter()
                .map(|_| read_pair())
                .collect::<Result<_, WireError>>()?;
        }
        if !from.rest().is_empty() {
            hello.notice = ClusterNotice::decode(from.bytes()?)?;
        }
        Ok(hello)
    }
}

/// Appends the reason for rejecting a hello or a password.
pub(crate) fn put_refusal(out: &mut Vec<u8>, reason: &str) {
    put_frame(out, |out| {
        put_u64(out, REFUSAL_MAGIC);
        out.extend(reason.bytes().take(REASON_BYTES_MAX));
    });
}

/// Decodes a frame written by [`put_refusal`].
pub(crate) fn decode_refusal(frame: &[u8]) -> Option<String> {
    let (magic, reason) = frame.split_first_chunk()?;
    let reason = &reason[..reason.len().min(REASON_BYTES_MAX)];
    let is_one = u64::from_le_bytes(*magic) == REFUSAL_MAGIC;
    is_one.then(|| String::from_utf8_lossy(reason).chars().filter(|c| !c.is_control()).collect())
}

/// Appends a message frame with the send time `stamp`.
pub(crate) fn put_message(out: &mut Vec<u8>, message: &Outgoing, stamp: Hybrid) {
    put_frame(out, |out| {
        put_u64(out, stamp.wall_ns);
        put_u32(out, stamp.count);
        let flags = [
            (message.msg_id.is_some(), HAS_ID),
            (message.in_reply_to.is_some(), IS_RESPONSE),
            (message.form == Form::Json, IS_JSON),
        ];
        out.push(flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum());
        [message.msg_id, message.in_reply_to].iter().flatten().for_each(|&id| put_u64(out, id));
        // No node uses message names longer than 255 bytes.
        let name = message.name.as_bytes();
        let length = name.len().min(usize::from(u8::MAX));
        out.push(u8::try_from(length).expect("the length was just capped"));
        out.extend_from_slice(&name[..length]);
        out.extend_from_slice(&message.body);
    });
}

/// Decodes a message frame.
pub(crate) fn decode_message(frame: &[u8]) -> Result<MessageFrame<'_>, String> {
    let mut reader = Reader::new(frame);
    let mut stamp = Hybrid::default();
    let mut head = || -> Result<(u8, Option<u64>, Option<u64>, usize), WireError> {
        stamp = Hybrid { wall_ns: reader.u64()?, count: reader.u32()? };
        let flags = reader.u8()?;
        let msg_id = if flags & HAS_ID > 0 { Some(reader.u64()?) } else { None };
        let in_reply_to = if flags & IS_RESPONSE > 0 { Some(reader.u64()?) } else { None };
        Ok((flags, msg_id, in_reply_to, usize::from(reader.u8()?)))
    };
    let (flags, msg_id, in_reply_to, length) = head().map_err(|error| error.to_string())?;
    let rest = reader.rest().split_at_checked(length);
    let (name, body) = rest.ok_or("the message name is truncated")?;
    let form = if flags & IS_JSON > 0 { Form::Json } else { Form::Binary };
    Ok(MessageFrame { stamp, msg_id, in_reply_to, form, name: String::from_utf8_lossy(name), body })
}

#[cfg(test)]
mod tests {
    use squall_node::{Bytes, EventNo, Lineage};

    use super::*;

    #[test]
    fn what_was_put_is_read_and_nothing_else_is() {
        let mut bytes = Vec::new();
        let (directory_ids, replaced) = (vec![5, 6, 0], vec![4]);
        let (group, directory_id, is_replacement) = (3, 6, true);
        let (cluster, from, to, incarnation) = (7, 2, 1, 9);
        let (incarnation_ids, peer_incarnations) = (vec![8, 9], vec![(0, 0), (7, 2), (9, 9)]);
        let hello = Hello {
            cluster,
            from,
            to,
            incarnation,
            directory_id,
            is_replacement,
            group,
            directory_ids,
            replaced,
            incarnation_ids,
            peer_incarnations,
            notice: ClusterNotice { level: 1, ..ClusterNotice::default() },
        };
        hello.encode(&mut bytes);
        let sent = Outgoing {
            to: squall_node::ActorId(1),
            msg_id: Some(5),
            in_reply_to: None,
            name: "append".into(),
            form: Form::Binary,
            body: Bytes::from(&b"body"[..]),
            cause: EventNo(0),
            lineage: Lineage(0),
            held_from: None,
        };
        let stamp = Hybrid { wall_ns: 3, count: 4 };
        put_message(&mut bytes, &sent, stamp);
        let (frame, used) = parse_frame(&bytes).unwrap().unwrap();
        assert_eq!(Hello::decode(frame), Ok(hello));
        let (frame, last) = parse_frame(&bytes[used..]).unwrap().unwrap();
        let carried = decode_message(frame).unwrap();
        assert_eq!((&*carried.name, carried.body), ("append", &b"body"[..]));
        assert_eq!(carried.stamp, stamp);
        assert_eq!((carried.msg_id, carried.in_reply_to), (Some(5), None));
        assert_eq!(used + last, bytes.len());
        // A truncated frame is incomplete, and a corrupted one is an error.
        for cut in 0..used {
            assert_eq!(parse_frame(&bytes[..cut]), Ok(None), "{cut}");
        }
        for at in 4..used {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(parse_frame(&changed).is_err(), "{at}");
        }
        assert!(parse_frame(b"GET / HTTP/1.1\r\n\r\n").is_err());
    }

    #[test]
    fn a_reason_is_a_single_line() {
        let mut bytes = Vec::new();
        put_refusal(&mut bytes, "n2 is\n outdated");
        let (frame, _) = parse_frame(&bytes).unwrap().unwrap();
        assert_eq!(decode_refusal(frame).as_deref(), Some("n2 is outdated"));
        assert_eq!(decode_refusal(b"squalltc"), None);
    }
}

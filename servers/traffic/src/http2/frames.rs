//! The frames that one side of a connection sends, with their header compression (RFC 7541).

use crate::{Decoded, MESSAGE_BYTES_MAX};

const FRAME_HEADER_BYTES: usize = 9;
const PRIORITY_BYTES: usize = 5;
const STREAM_ID_BYTES: usize = 4;
const STREAM_ID_MASK: u32 = u32::MAX >> 1;
/// Other header fields are dropped.
const KEPT_FIELDS: [&str; 6] =
    [":method", ":path", ":status", "content-type", "grpc-message", "grpc-status"];

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
pub(super) const SETTINGS: u8 = 4;
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;

const END_STREAM: u8 = 0x01;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// A frame with its continuations, or the available part of a `DATA` frame.
#[derive(Default)]
pub(super) struct Frame<'a> {
    /// The number of bytes that were read.
    pub(super) used: usize,
    pub(super) stream: u32,
    pub(super) is_last: bool,
    pub(super) is_reset: bool,
    pub(super) data: &'a [u8],
    fields: [Option<String>; KEPT_FIELDS.len()],
}

pub(super) struct FrameReader {
    table: hpack_patched::Decoder<'static>,
    /// The unread part of a `DATA` frame, which can be too large to buffer.
    unread: Option<Header>,
}

#[derive(Clone, Copy)]
struct Header {
    kind: u8,
    flags: u8,
    stream: u32,
    /// The size of the payload, including the padding at its end.
    length: usize,
    padding: usize,
}

impl Frame<'_> {
    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.fields[KEPT_FIELDS.iter().position(|it| *it == name)?].as_deref()
    }
}

impl Default for FrameReader {
    fn default() -> Self {
        Self { table: hpack_patched::Decoder::new(), unread: None }
    }
}

impl FrameReader {
    pub(super) fn read<'a>(&mut self, bytes: &'a [u8]) -> Result<Frame<'a>, Decoded> {
        let mut rest = bytes;
        let header = match self.unread {
            Some(header) if !bytes.is_empty() => header,
            _ => Header::take(&mut rest)?,
        };
        let mut frame = Frame {
            stream: header.stream,
            is_last: matches!(header.kind, DATA | HEADERS) && header.flags & END_STREAM != 0,
            is_reset: header.kind == RST_STREAM,
            ..Frame::default()
        };

        match header.kind {
            DATA => {
                let count = header.length.min(rest.len());
                frame.data = &rest[..count.min(header.length.saturating_sub(header.padding))];
                rest = &rest[count..];
                let length = header.length - count;
                self.unread = (length > 0).then_some(Header { length, ..header });
                frame.is_last &= length == 0;
            }
            HEADERS => self.read_fields(header, &mut rest, &mut frame)?,
            // A pushed request is not shown, but its fields enter the table.
            PUSH_PROMISE => self.read_fields(header, &mut rest, &mut Frame::default())?,
            _ => _ = header.take_payload(&mut rest)?,
        }
        frame.used = bytes.len() - rest.len();
        Ok(frame)
    }

    fn read_fields(
        &mut self,
        mut header: Header,
        rest: &mut &[u8],
        frame: &mut Frame<'_>,
    ) -> Result<(), Decoded> {
        let start = match header.kind {
            PUSH_PROMISE => STREAM_ID_BYTES,
            _ if header.flags & PRIORITY != 0 => PRIORITY_BYTES,
            _ => 0,
        };
        let mut block = header.take_payload(rest)?.get(start..).ok_or(Decoded::Invalid)?.to_vec();
        while header.flags & END_HEADERS == 0 {
            header = Header::take(rest)?;
            if header.kind != CONTINUATION || block.len() > MESSAGE_BYTES_MAX {
                return Err(Decoded::Invalid);
            }
            block.extend(header.take_payload(rest)?);
        }

        let result = self.table.decode_with_cb(&block, |name, value| {
            if let Some(index) = KEPT_FIELDS.iter().position(|it| it.as_bytes() == &*name) {
                frame.fields[index].get_or_insert_with(|| String::from_utf8_lossy(&value).into());
            }
        });
        result.map_err(|_| Decoded::Invalid)
    }
}

impl Header {
    fn take(rest: &mut &[u8]) -> Result<Self, Decoded> {
        let (bytes, after) =
            rest.split_first_chunk::<FRAME_HEADER_BYTES>().ok_or(Decoded::Incomplete)?;
        *rest = after;
        let [high, middle, low, kind, flags, stream @ ..] = *bytes;
        let mut length = u32::from_be_bytes([0, high, middle, low]) as usize;

        let mut padding = 0;
        if matches!(kind, DATA | HEADERS | PUSH_PROMISE) && flags & PADDED != 0 {
            padding = usize::from(*rest.split_off_first().ok_or(Decoded::Incomplete)?);
            length = length.checked_sub(1).filter(|it| *it >= padding).ok_or(Decoded::Invalid)?;
        }
        Ok(Self {
            kind,
            flags,
            stream: u32::from_be_bytes(stream) & STREAM_ID_MASK,
            length,
            padding,
        })
    }

    fn take_payload<'a>(self, rest: &mut &'a [u8]) -> Result<&'a [u8], Decoded> {
        let payload = rest.split_off(..self.length).ok_or(Decoded::Incomplete)?;
        Ok(&payload[..self.length - self.padding])
    }
}

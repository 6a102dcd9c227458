//! Splits a stream into WebSocket messages (RFC 6455, section 5.2).

use super::{Packet, Pairing, Split};
use crate::ParseError;

const IS_FINAL: u8 = 0x80;
const IS_COMPRESSED: u8 = 0x40;
/// The opcodes of `close`, `ping` and `pong` have this bit.
const IS_CONTROL: u8 = 0x08;
const IS_MASKED: u8 = 0x80;
/// These lengths announce a longer one, of two or of eight bytes.
const LENGTH_16: u8 = 126;
const LENGTH_64: u8 = 127;
const MASK_BYTES: usize = 4;

/// Decodes the first frame. `fragments` collects the payloads of an unfinished message.
pub(super) fn decode(bytes: &[u8], fragments: &mut Vec<u8>) -> Split {
    let (flags, used, payload) = split_frame(bytes).ok_or(ParseError::Incomplete)?;

    // The libraries answer control frames by themselves.
    if flags & IS_CONTROL != 0 {
        return Ok((used, None));
    }
    fragments.extend(payload);
    if flags & IS_FINAL == 0 {
        return Ok((used, None));
    }

    let mut payload = std::mem::take(fragments);
    if flags & IS_COMPRESSED != 0 {
        payload = format!("({} compressed bytes)", payload.len()).into_bytes();
    }
    Ok((used, Some(Packet::frame(payload, Pairing::Never))))
}

/// Returns a frame's first byte, its length and its unmasked payload, if it is complete.
fn split_frame(bytes: &[u8]) -> Option<(u8, usize, Vec<u8>)> {
    let ([flags, second], rest) = bytes.split_first_chunk()?;
    let (length, rest) = match second & !IS_MASKED {
        LENGTH_16 => {
            let (length, rest) = rest.split_first_chunk()?;
            (u64::from(u16::from_be_bytes(*length)), rest)
        }
        LENGTH_64 => {
            let (length, rest) = rest.split_first_chunk()?;
            (u64::from_be_bytes(*length), rest)
        }
        length => (u64::from(length), rest),
    };

    let (mask, rest) =
        if second & IS_MASKED == 0 { (&[0; MASK_BYTES], rest) } else { rest.split_first_chunk()? };
    let (payload, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    let payload = payload.iter().zip(mask.iter().cycle()).map(|(byte, key)| byte ^ key);
    Some((*flags, bytes.len() - rest.len(), payload.collect()))
}

//! Frames on a byte stream. Each message follows its length, a big-endian 32-bit number.

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use serde_json::Value;
use squall_rpc::Encoding;

const LENGTH_BYTES: usize = 4;

pub(super) fn encode_frame(encoding: Encoding, message: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    encoding.encode(message, &mut bytes);
    let length = u32::try_from(bytes.len()).expect("messages are far below 4 GiB");
    [&length.to_be_bytes()[..], &bytes].concat()
}

/// Returns the length that the first frame in `buffer` declares.
pub(super) fn peek_frame_length(buffer: &[u8]) -> Option<usize> {
    buffer.first_chunk().map(|length| u32::from_be_bytes(*length) as usize)
}

/// Removes the first frame from `buffer` if it is complete, and returns its message.
pub(super) fn take_frame(buffer: &mut Vec<u8>) -> Option<Vec<u8>> {
    let length =
        peek_frame_length(buffer).filter(|length| *length <= buffer.len() - LENGTH_BYTES)?;
    Some(buffer.drain(..LENGTH_BYTES + length).skip(LENGTH_BYTES).collect())
}

pub(super) fn to_hex(bytes: &[u8]) -> String {
    HEX.encode(bytes)
}

pub(super) fn from_hex(text: &Value) -> Option<Vec<u8>> {
    HEX.decode(text.as_str()?.as_bytes()).ok()
}

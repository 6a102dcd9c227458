//! The two encodings of a message.

use serde::Deserialize;
use serde_json::Value;

use crate::Error;

/// Maximum nesting depth of a MessagePack message, which equals `serde_json`'s.
const DEPTH_MAX: usize = 128;

/// The encoding of messages. Both carry the same JSON-RPC objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// JSON in UTF-8.
    Json,
    /// MessagePack, limited to the types that JSON has.
    MessagePack,
}

impl Encoding {
    /// Detects a message's encoding. A MessagePack map or array never starts like JSON text.
    #[must_use]
    pub fn detect(message: &[u8]) -> Self {
        match message.first() {
            Some(0x80..=0x9f | 0xdc..=0xdf) => Self::MessagePack,
            _ => Self::Json,
        }
    }

    /// Returns the value for HTTP's `Content-Type`.
    #[must_use]
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::MessagePack => "application/msgpack",
        }
    }

    /// Appends an encoded message to `out`.
    pub fn encode(self, message: &Value, out: &mut Vec<u8>) {
        let is_written = match self {
            Self::Json => serde_json::to_writer(out, message).is_ok(),
            Self::MessagePack => rmp_serde::encode::write(out, message).is_ok(),
        };
        assert!(is_written, "every JSON value can be written to memory");
    }

    /// Decodes one message.
    ///
    /// # Errors
    /// Fails with [`Error::PARSE_ERROR`] unless the bytes are exactly one value.
    pub fn decode(self, bytes: &[u8]) -> Result<Value, Error> {
        let decoded = match self {
            Self::Json => {
                let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
                serde_json::from_slice(text).map_err(|error| error.to_string())
            }
            Self::MessagePack => {
                let mut decoder = rmp_serde::Deserializer::new(bytes);
                decoder.set_max_depth(DEPTH_MAX);
                match Value::deserialize(&mut decoder) {
                    Ok(_) if !decoder.get_ref().is_empty() => Err("trailing bytes".to_owned()),
                    decoded => decoded.map_err(|error| error.to_string()),
                }
            }
        };
        decoded.map_err(|why| Error::new(Error::PARSE_ERROR, "Parse error").with_data(why))
    }
}

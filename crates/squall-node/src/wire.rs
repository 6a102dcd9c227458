//! The wire encoding of a node's messages.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

/// The encoding of a message body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Form {
    /// A JSON object with a `type` key, as in Maelstrom's protocol.
    #[default]
    Json,
    /// Bytes that only members of the same program understand.
    Binary,
}

/// A message type: all messages that a node sends or receives, with their wire encoding.
///
/// - For a JSON message, `encode` writes the whole body object, including `type` but without
///   `msg_id` and `in_reply_to`. The runtime splices in those two.
/// - `decode` is bounded and never panics: any input yields a value or an error. It must ignore
///   unknown keys, because they include the ids.
pub trait Wire: Sized {
    /// Returns the name of this message, which is the `type` of a JSON body.
    fn name(&self) -> Cow<'static, str>;

    /// Returns the encoding of this message.
    fn form(&self) -> Form {
        Form::Json
    }

    /// Appends the encoded body to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Decodes a message from its name and body.
    ///
    /// # Errors
    /// Fails if the name is unknown or the body is malformed.
    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError>;
}

/// An error from decoding a message. The node never sees such a message; a client that sent it gets
/// a definite error, and the run reports a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WireError {
    /// The message name is unknown: error 10, not supported.
    UnknownName,
    /// The name is known, but the body does not match it: error 12, malformed request.
    Malformed(String),
}

impl fmt::Display for WireError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownName => f.write_str("no message of this type is understood here"),
            Self::Malformed(why) => f.write_str(why),
        }
    }
}

impl core::error::Error for WireError {}

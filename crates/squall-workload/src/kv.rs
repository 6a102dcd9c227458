//! The messages of the key-value protocol, used by the `lin-kv` workload and the key-value
//! services.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use squall_node::{Form, Wire, WireError};

use crate::decode;

/// A request or response. Keys and values are JSON text, passed through unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Reads a key.
    Read {
        /// The key.
        key: String,
    },
    /// The response to a read.
    ReadOk {
        /// The value.
        value: String,
    },
    /// Sets a key to a value.
    Write {
        /// The key.
        key: String,
        /// The value.
        value: String,
    },
    /// Acknowledges a write.
    WriteOk,
    /// Sets a key if it has the expected value.
    Cas {
        /// The key.
        key: String,
        /// The expected value.
        from: String,
        /// The value to set.
        to: String,
        /// Whether to create the key if it does not exist.
        create: bool,
    },
    /// Acknowledges a successful compare-and-set.
    CasOk,
}

#[derive(Deserialize)]
struct Read<'b> {
    #[serde(borrow)]
    key: &'b RawValue,
}

#[derive(Deserialize)]
struct ReadOk<'b> {
    #[serde(borrow)]
    value: &'b RawValue,
}

#[derive(Deserialize)]
struct Write<'b> {
    #[serde(borrow)]
    key: &'b RawValue,
    #[serde(borrow, default)]
    value: Option<&'b RawValue>,
}

#[derive(Deserialize)]
struct Cas<'b> {
    #[serde(borrow)]
    key: &'b RawValue,
    /// Optional, because JavaScript omits undefined fields.
    #[serde(borrow, default)]
    from: Option<&'b RawValue>,
    #[serde(borrow, default)]
    to: Option<&'b RawValue>,
    #[serde(default)]
    create_if_not_exists: bool,
}

fn raw_to_string(raw: &RawValue) -> String {
    raw.get().to_owned()
}

/// A missing value is null, as in Maelstrom's services.
fn raw_to_string_or_null(raw: Option<&RawValue>) -> String {
    raw.map_or_else(|| "null".to_owned(), raw_to_string)
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Read { .. } => "read",
            Self::ReadOk { .. } => "read_ok",
            Self::Write { .. } => "write",
            Self::WriteOk => "write_ok",
            Self::Cas { .. } => "cas",
            Self::CasOk => "cas_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let fields = match self {
            Self::Read { key } => format!(",\"key\":{key}"),
            Self::ReadOk { value } => format!(",\"value\":{value}"),
            Self::Write { key, value } => format!(",\"key\":{key},\"value\":{value}"),
            Self::WriteOk | Self::CasOk => String::new(),
            Self::Cas { key, from, to, create } => {
                let create = if *create { ",\"create_if_not_exists\":true" } else { "" };
                format!(",\"key\":{key},\"from\":{from},\"to\":{to}{create}")
            }
        };
        let body = format!("{{\"type\":\"{}\"{fields}}}", self.name());
        out.extend_from_slice(body.as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        Ok(match name {
            "read" => Self::Read { key: raw_to_string(decode::<Read<'_>>(body)?.key) },
            "read_ok" => Self::ReadOk { value: raw_to_string(decode::<ReadOk<'_>>(body)?.value) },
            "write" => {
                let Write { key, value } = decode(body)?;
                Self::Write { key: raw_to_string(key), value: raw_to_string_or_null(value) }
            }
            "write_ok" => Self::WriteOk,
            "cas" => {
                let Cas { key, from, to, create_if_not_exists: create } = decode(body)?;
                Self::Cas {
                    key: raw_to_string(key),
                    from: raw_to_string_or_null(from),
                    to: raw_to_string_or_null(to),
                    create,
                }
            }
            "cas_ok" => Self::CasOk,
            _ => return Err(WireError::UnknownName),
        })
    }
}

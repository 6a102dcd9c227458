//! The binary encoding of the queue's messages and snapshots.
//!
//! Fields are encoded in the order listed here, and each variant is preceded by its tag. This
//! format is stored on disk, so additions go at the end, under a new tag.

use std::borrow::Cow;
use std::sync::Arc;

use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};
use squall_node::{Form, Wire, WireError};

use crate::command::{
    Command, Counts, Job, LeaseHolder, Put, Query, QueueResponse, Reserve, Retry, Status, Tube,
};

/// A value with a binary encoding. Decoding never panics: any input yields a value or an error.
pub(crate) trait Codec: Sized {
    fn encode_to(&self, out: &mut Vec<u8>);
    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError>;
}

/// Implements the encoding for a struct, given its fields.
macro_rules! record {
    ($name:ident { $($field:ident),* $(,)? }) => {
        impl $crate::codec::Codec for $name {
            fn encode_to(&self, out: &mut Vec<u8>) {
                $($crate::codec::Codec::encode_to(&self.$field, out);)*
            }

            fn decode_from(
                from: &mut squall_node::binary::Reader<'_>,
            ) -> Result<Self, squall_node::WireError> {
                Ok(Self { $($field: $crate::codec::Codec::decode_from(from)?),* })
            }
        }
    };
}

/// Implements the encoding for an enum, given the tag, name and fields of each variant.
macro_rules! choice {
    ($name:ident {
        $($tag:literal $variant:ident $(($inner:ident))? $({ $($field:ident),* })?,)*
    }) => {
        impl $crate::codec::Codec for $name {
            fn encode_to(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $(($inner))? $({ $($field),* })? => {
                        out.push($tag);
                        $($crate::codec::Codec::encode_to($inner, out);)?
                        $($($crate::codec::Codec::encode_to($field, out);)*)?
                    })*
                }
            }

            fn decode_from(
                from: &mut squall_node::binary::Reader<'_>,
            ) -> Result<Self, squall_node::WireError> {
                match from.u8()? {
                    $($tag => {
                        $(let $inner = $crate::codec::Codec::decode_from(from)?;)?
                        $($(let $field = $crate::codec::Codec::decode_from(from)?;)*)?
                        Ok(Self::$variant $(($inner))? $({ $($field),* })?)
                    })*
                    tag => Err(squall_node::WireError::Malformed(format!(
                        "invalid tag {tag} for {}", stringify!($name)
                    ))),
                }
            }
        }
    };
}

pub(crate) use {choice, record};

choice!(Command {
    0 Put(put),
    1 Reserve(reserve),
    2 ReserveJob { id },
    3 Delete { id, by },
    4 Complete { id, by, result },
    5 Fail { id, by, error },
    6 Release { id, by, priority, delay_ms },
    7 Bury { id, by, priority },
    8 Touch { id, by },
    9 Kick { tube, most },
    10 KickJob { id },
    11 Pause { tube, pause_ms, is_used },
    12 Look(query),
});

record!(Put { tube, priority, delay_ms, lease_ms, body, kind, key, retry, waiting_max, bytes_max });
record!(Retry { attempts_max, backoff_ms, backoff_max_ms });
record!(Reserve { tubes, kinds, lease_ms, worker });
choice!(LeaseHolder { 0 Connection, 1 Token(token), 2 Anyone, });

choice!(Query {
    0 Job { id },
    1 First { tube, status },
    2 Buried { tube, after, most },
    3 Tube { name },
    4 Total,
    5 Tubes { after, most },
    6 Reserved { tube, after, most },
});

choice!(QueueResponse {
    0 Put { id, is_repeated },
    1 Job(job),
    2 DeadlineSoon,
    3 Done,
    4 Failed { status, failures, delay_ms },
    5 Touched { lease_ms },
    6 Kicked(count),
    7 Jobs { total, jobs },
    8 Tube(tube),
    9 Tubes(tubes),
});

choice!(Status { 0 Ready, 1 Delayed, 2 Reserved, 3 Buried, 4 Completed, });

record!(Job {
    id,
    tube,
    body,
    status,
    priority,
    lease_ms,
    delay_ms,
    age_ms,
    left_ms,
    token,
    worker,
    kind,
    key,
    retry,
    is_dead,
    buried,
    counts,
    result,
    error
});
record!(Counts { reserves, timeouts, releases, buries, kicks, failures });
record!(Tube {
    name,
    ready,
    urgent,
    delayed,
    reserved,
    buried,
    dead,
    puts,
    deletes,
    completed,
    timeouts,
    pauses,
    pause_ms,
    pause_left_ms
});

impl Command {
    /// Returns the human-readable name of the command.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Put(_) => "put",
            Self::Reserve(_) => "reserve",
            Self::ReserveJob { .. } => "reserve-job",
            Self::Delete { .. } => "delete",
            Self::Complete { .. } => "complete",
            Self::Fail { .. } => "fail",
            Self::Release { .. } => "release",
            Self::Bury { .. } => "bury",
            Self::Touch { .. } => "touch",
            Self::Kick { .. } => "kick",
            Self::KickJob { .. } => "kick-job",
            Self::Pause { .. } => "pause",
            Self::Look(_) => "look",
        }
    }
}

/// Decodes a value, rejecting trailing bytes.
pub(crate) fn decode_exact<T: Codec>(body: &[u8]) -> Result<T, WireError> {
    let mut from = Reader::new(body);
    let value = T::decode_from(&mut from)?;
    from.end()?;
    Ok(value)
}

impl Wire for Command {
    fn name(&self) -> Cow<'static, str> {
        self.name().into()
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_to(out);
    }

    fn decode(_name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        decode_exact(body)
    }
}

impl Wire for QueueResponse {
    fn name(&self) -> Cow<'static, str> {
        "answer".into()
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.encode_to(out);
    }

    fn decode(_name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        decode_exact(body)
    }
}

impl Codec for bool {
    fn encode_to(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        match from.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(WireError::Malformed(format!("{other} is not a boolean"))),
        }
    }
}

impl Codec for u32 {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_u32(out, *self);
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        from.u32()
    }
}

impl Codec for u64 {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_u64(out, *self);
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        from.u64()
    }
}

impl Codec for String {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.as_bytes());
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        from.text()
    }
}

impl Codec for Arc<str> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_bytes(out, self.as_bytes());
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        from.text().map(Self::from)
    }
}

impl Codec for Arc<[u8]> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_bytes(out, self);
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        from.bytes().map(Self::from)
    }
}

impl<T: Codec> Codec for Box<T> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        (**self).encode_to(out);
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        T::decode_from(from).map(Self::new)
    }
}

impl<T: Codec> Codec for Arc<T> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        (**self).encode_to(out);
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        T::decode_from(from).map(Self::new)
    }
}

impl<T: Codec> Codec for Option<T> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        self.is_some().encode_to(out);
        if let Some(value) = self {
            value.encode_to(out);
        }
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(if bool::decode_from(from)? { Some(T::decode_from(from)?) } else { None })
    }
}

/// Every item occupies at least one byte, so the input size bounds the length of a list.
impl<T: Codec> Codec for Vec<T> {
    fn encode_to(&self, out: &mut Vec<u8>) {
        put_u32(
            out,
            u32::try_from(self.len()).expect("a list in memory has fewer than 2^32 items"),
        );
        self.iter().for_each(|item| item.encode_to(out));
    }

    fn decode_from(from: &mut Reader<'_>) -> Result<Self, WireError> {
        (0..from.u32()?).map(|_| T::decode_from(from)).collect()
    }
}

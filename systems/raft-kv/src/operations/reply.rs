//! Replies to commands on lists, hashes, sets and sorted sets.

use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u64};

use super::{put_signed, read_bytes, read_signed, unknown_message_error};

/// The first byte of each variant of an encoded [`Reply`].
pub(crate) mod tag {
    pub(crate) const NOTHING: u8 = 0;
    pub(crate) const NO_LIST: u8 = 1;
    pub(crate) const DONE: u8 = 2;
    pub(crate) const NUMBER: u8 = 3;
    pub(crate) const VALUE: u8 = 4;
    pub(crate) const TYPE: u8 = 5;
    pub(crate) const SCORE: u8 = 6;
    pub(crate) const LIST: u8 = 7;
    pub(crate) const SET: u8 = 8;
    pub(crate) const PAIRS: u8 = 9;
    pub(crate) const SCORES: u8 = 10;
    pub(crate) const PAGE: u8 = 11;
}

/// A reply, modeled on the Redis reply types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// A nil value.
    Nothing,
    /// A nil array.
    NoList,
    /// The status reply `OK`.
    Done,
    /// An integer.
    Number(i64),
    /// A bulk string.
    Value(Vec<u8>),
    /// The type of a key.
    Type(Kind),
    /// The score of a member.
    Score(Score),
    /// An array of replies.
    List(Vec<Self>),
    /// An unordered set of members.
    Set(Vec<Vec<u8>>),
    /// Fields with their values.
    Pairs(Vec<(Vec<u8>, Vec<u8>)>),
    /// Members with their scores.
    Scores(Vec<(Vec<u8>, Score)>),
    /// The next cursor (0 at the end of the scan) and one page of a collection.
    Page(u64, Vec<Vec<u8>>),
}

/// The score of a sorted-set member: any float except NaN, stored as bits that sort in numeric
/// order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Score(u64);

impl Score {
    const SIGN_BIT: u64 = 1 << 63;

    /// Converts a float to a score, or returns `None` for NaN.
    #[must_use]
    pub fn from_f64(number: f64) -> Option<Self> {
        // Adding zero normalizes -0.0 to 0.0.
        let bits = (number + 0.0).to_bits();
        let bits = if bits & Self::SIGN_BIT == 0 { bits | Self::SIGN_BIT } else { !bits };
        (!number.is_nan()).then_some(Self(bits))
    }

    /// Returns the score as a float.
    #[must_use]
    pub(crate) fn to_f64(self) -> f64 {
        f64::from_bits(if self.0 & Self::SIGN_BIT == 0 {
            !self.0
        } else {
            self.0 & !Self::SIGN_BIT
        })
    }

    /// Formats the score as Redis does: `3`, `0.5`, `1e+20`, `inf`.
    pub(crate) fn to_decimal(self) -> String {
        let number = self.to_f64();
        if !number.is_finite() || number == 0.0 || (1e-4..1e17).contains(&number.abs()) {
            return number.to_string();
        }
        let text = format!("{number:e}");
        let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
        let (sign, places) = exponent.strip_prefix('-').map_or(('+', exponent), |it| ('-', it));
        format!("{digits}e{sign}{places:0>2}")
    }

    pub(crate) const fn to_bytes(self) -> [u8; 8] {
        self.0.to_be_bytes()
    }

    pub(crate) const fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(u64::from_be_bytes(bytes))
    }
}

/// The type of a key's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A string.
    Text,
    /// An ordered list of values.
    List,
    /// An unordered set of members.
    Set,
    /// A set of members ordered by score.
    SortedSet,
    /// A map from fields to values.
    Hash,
}

/// All types with their Redis names, indexed by their encoded value.
const KINDS: [(Kind, &str); 5] = [
    (Kind::Text, "string"),
    (Kind::List, "list"),
    (Kind::Set, "set"),
    (Kind::SortedSet, "zset"),
    (Kind::Hash, "hash"),
];

impl Kind {
    /// Returns the type's Redis name.
    #[must_use]
    pub fn name(self) -> &'static str {
        KINDS[self as usize].1
    }

    /// Looks up a type by its Redis name.
    #[must_use]
    pub fn from_name(name: &[u8]) -> Option<Self> {
        let found = KINDS.iter().find(|(_, known)| name.eq_ignore_ascii_case(known.as_bytes()));
        found.map(|(kind, _)| *kind)
    }

    pub(crate) fn from_tag(number: u8) -> Result<Self, WireError> {
        KINDS.get(usize::from(number)).map(|(kind, _)| *kind).ok_or_else(unknown_message_error)
    }
}

fn read_list<T>(
    from: &mut Reader<'_>,
    one: impl Fn(&mut Reader<'_>) -> Result<T, WireError>,
) -> Result<Vec<T>, WireError> {
    let count = from.u64()?;
    (0..count).map(|_| one(from)).collect()
}

impl Reply {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let mut begin = |tag: u8, count: usize| {
            out.push(tag);
            put_u64(out, count as u64);
        };
        match self {
            Self::Nothing => out.push(tag::NOTHING),
            Self::NoList => out.push(tag::NO_LIST),
            Self::Done => out.push(tag::DONE),
            Self::Number(number) => {
                out.push(tag::NUMBER);
                put_signed(out, *number);
            }
            Self::Value(value) => {
                out.push(tag::VALUE);
                put_bytes(out, value);
            }
            Self::Type(kind) => out.extend([tag::TYPE, *kind as u8]),
            Self::Score(score) => {
                out.push(tag::SCORE);
                put_u64(out, score.0);
            }
            Self::List(all) => {
                begin(tag::LIST, all.len());
                all.iter().for_each(|one| one.encode(out));
            }
            Self::Set(all) => {
                begin(tag::SET, all.len());
                all.iter().for_each(|one| put_bytes(out, one));
            }
            Self::Pairs(all) => {
                begin(tag::PAIRS, all.len());
                all.iter()
                    .flat_map(|(name, value)| [name, value])
                    .for_each(|it| put_bytes(out, it));
            }
            Self::Scores(all) => {
                begin(tag::SCORES, all.len());
                for (member, score) in all {
                    put_bytes(out, member);
                    put_u64(out, score.0);
                }
            }
            Self::Page(next, all) => {
                begin(tag::PAGE, all.len());
                all.iter().for_each(|one| put_bytes(out, one));
                put_u64(out, *next);
            }
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(match from.u8()? {
            tag::NOTHING => Self::Nothing,
            tag::NO_LIST => Self::NoList,
            tag::DONE => Self::Done,
            tag::NUMBER => Self::Number(read_signed(from)?),
            tag::VALUE => Self::Value(read_bytes(from)?),
            tag::TYPE => Self::Type(Kind::from_tag(from.u8()?)?),
            tag::SCORE => Self::Score(Score(from.u64()?)),
            tag::LIST => Self::List(read_list(from, Self::decode)?),
            tag::SET => Self::Set(read_list(from, read_bytes)?),
            tag::PAIRS => {
                Self::Pairs(read_list(from, |from| Ok((read_bytes(from)?, read_bytes(from)?)))?)
            }
            tag::SCORES => {
                Self::Scores(read_list(from, |from| Ok((read_bytes(from)?, Score(from.u64()?))))?)
            }
            tag::PAGE => {
                let all = read_list(from, read_bytes)?;
                Self::Page(from.u64()?, all)
            }
            _ => return Err(unknown_message_error()),
        })
    }

    /// Returns the approximate size of the reply, in bytes.
    pub(crate) fn size(&self) -> usize {
        let all = |all: &[Vec<u8>]| all.iter().map(|one| one.len() + 5).sum();
        match self {
            Self::Value(value) => value.len() + 5,
            Self::List(parts) => parts.iter().map(Self::size).sum(),
            Self::Set(members) | Self::Page(_, members) => all(members),
            Self::Pairs(pairs) => {
                pairs.iter().map(|(name, value)| name.len() + value.len() + 10).sum()
            }
            Self::Scores(scores) => scores.iter().map(|(member, _)| member.len() + 20).sum(),
            _ => 8,
        }
    }
}

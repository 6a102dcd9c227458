//! A key-value store of appendable strings.

use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use squall_history::Value;

use crate::base::intern::DeterministicMap;
use crate::engines::linear::spec::{Call, OpParseError, Spec, StringOp};

/// A string store with `get`, `put` and `append`. Values are pairs of key and string, and an
/// unwritten key reads as `""`. The state is the id of a rope, which consists of a previous string
/// and an appended piece, so strings are never copied. Ropes are never freed, so use a new instance
/// for each history.
#[derive(Debug, Default)]
pub struct Kv {
    ropes: RefCell<RopeInterner>,
}

/// A string with its precomputed hash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    text: Arc<str>,
    hash: u64,
}

impl Hash for Text {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

/// An operation on one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Returned this string.
    Get(Text),
    /// Set this string.
    Put(Arc<str>),
    /// Appended this string.
    Append(Arc<str>),
}

/// The id of the empty string.
const EMPTY_ID: u32 = 0;

/// Interned strings, each stored as an earlier string plus an appended piece.
#[derive(Debug)]
struct RopeInterner {
    ropes: Vec<Rope>,
    /// The most recent rope with each length and hash.
    last_by_hash: DeterministicMap<(usize, u64), u32>,
}

#[derive(Debug)]
struct Rope {
    prefix: u32,
    piece: Arc<str>,
    len: usize,
    hash: u64,
    /// The next rope with the same length and hash.
    next_collision: Option<u32>,
}

/// A cursor that moves backward through a rope: the preceding rope, and the unconsumed part of the
/// current piece.
#[derive(Clone, Copy)]
struct RopeCursor<'r> {
    prefix: u32,
    piece: &'r [u8],
}

impl Default for RopeInterner {
    fn default() -> Self {
        let empty =
            Rope { prefix: EMPTY_ID, piece: "".into(), len: 0, hash: 0, next_collision: None };
        Self { ropes: vec![empty], last_by_hash: DeterministicMap::default() }
    }
}

/// The base of the polynomial string hash, modulo 2^64.
const HASH_BASE: u64 = 0x9e37_79b9_7f4a_7c15;
/// The powers of [`HASH_BASE`], from the seventh down to the zeroth.
const BASE_POWERS: [u64; 8] = {
    let mut powers = [1; 8];
    let mut at = 7;
    while at > 0 {
        powers[at - 1] = HASH_BASE.wrapping_mul(powers[at]);
        at -= 1;
    }
    powers
};

/// Extends a string's hash with `piece`. The result does not depend on how the string is split into
/// pieces.
fn extend_hash(hash: u64, piece: &str) -> u64 {
    let (chunks, rest) = piece.as_bytes().as_chunks::<8>();
    // Process eight bytes at a time, since their products are independent.
    let hash = chunks.iter().fold(hash, |hash, chunk| {
        let products =
            chunk.iter().zip(BASE_POWERS).map(|(&b, power)| u64::from(b).wrapping_mul(power));
        let sum = products.fold(0, u64::wrapping_add);
        hash.wrapping_mul(HASH_BASE).wrapping_mul(BASE_POWERS[0]).wrapping_add(sum)
    });
    rest.iter().fold(hash, |hash, &b| hash.wrapping_mul(HASH_BASE).wrapping_add(b.into()))
}

impl RopeInterner {
    /// Returns the id of the string `prefix` followed by `piece`.
    fn concat(&mut self, prefix: u32, piece: &Arc<str>) -> u32 {
        if piece.is_empty() {
            return prefix;
        }
        let start = &self.ropes[prefix as usize];
        let (len, hash) = (start.len + piece.len(), extend_hash(start.hash, piece));
        let last = self.last_by_hash.get(&(len, hash)).copied();
        let mut candidate = last;
        while let Some(id) = candidate {
            let rope = &self.ropes[id as usize];
            let own = RopeCursor { prefix: rope.prefix, piece: rope.piece.as_bytes() };
            if self.is_equal(own, RopeCursor { prefix, piece: piece.as_bytes() }) {
                return id;
            }
            candidate = rope.next_collision;
        }
        let id =
            u32::try_from(self.ropes.len()).expect("memory runs out before there are 2^32 strings");
        self.ropes.push(Rope { prefix, piece: Arc::clone(piece), len, hash, next_collision: last });
        self.last_by_hash.insert((len, hash), id);
        id
    }

    fn equals_text(&self, id: u32, text: &Text) -> bool {
        let rope = &self.ropes[id as usize];
        (rope.len, rope.hash) == (text.text.len(), text.hash)
            && self.is_equal(
                RopeCursor { prefix: rope.prefix, piece: rope.piece.as_bytes() },
                RopeCursor { prefix: EMPTY_ID, piece: text.text.as_bytes() },
            )
    }

    /// Compares two strings, starting from their ends.
    fn is_equal<'r>(&'r self, mut a: RopeCursor<'r>, mut b: RopeCursor<'r>) -> bool {
        loop {
            self.advance(&mut a);
            self.advance(&mut b);
            if a.prefix == b.prefix && a.piece.len() == b.piece.len() {
                return a.piece == b.piece;
            }
            let len = a.piece.len().min(b.piece.len());
            let (a_rest, a_end) = a.piece.split_at(a.piece.len() - len);
            let (b_rest, b_end) = b.piece.split_at(b.piece.len() - len);
            // A length of zero means that one string is exhausted.
            if len == 0 || a_end != b_end {
                return false;
            }
            (a.piece, b.piece) = (a_rest, b_rest);
        }
    }

    /// Moves to the previous piece if the current one is exhausted.
    fn advance<'r>(&'r self, rest: &mut RopeCursor<'r>) {
        if rest.piece.is_empty() && rest.prefix != EMPTY_ID {
            let rope = &self.ropes[rest.prefix as usize];
            *rest = RopeCursor { prefix: rope.prefix, piece: rope.piece.as_bytes() };
        }
    }

    fn materialize(&self, mut id: u32) -> String {
        let mut pieces = Vec::new();
        while id != EMPTY_ID {
            let rope = &self.ropes[id as usize];
            pieces.push(&*rope.piece);
            id = rope.prefix;
        }
        pieces.reverse();
        pieces.concat()
    }
}

fn parse_text(value: &Value) -> Result<Arc<str>, OpParseError> {
    match value {
        Value::Str(text) => Ok(Arc::clone(text)),
        Value::Nil => Err(OpParseError::Shape(
            "the value must be a string; use kv-delete for a store whose missing keys read as nil",
        )),
        _ => Err(OpParseError::Shape("the value must be a string")),
    }
}

impl Spec for Kv {
    type State = u32;
    type Op = Op;

    fn initial(&self) -> u32 {
        EMPTY_ID
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        match (call.f, call.result) {
            ("get", None) => Ok(None),
            ("get", Some(result)) => {
                let text = parse_text(result)?;
                Ok(Some(Op::Get(Text { hash: extend_hash(0, &text), text })))
            }
            ("put" | "append", _) => {
                call.response()?;
                let text = parse_text(call.argument)?;
                Ok(Some(if call.f == "put" { Op::Put(text) } else { Op::Append(text) }))
            }
            _ => Err(OpParseError::Shape("a string store supports only get, put and append")),
        }
    }

    fn step(&self, state: &u32, op: &Op) -> Option<u32> {
        match op {
            Op::Get(text) => self.ropes.borrow().equals_text(*state, text).then_some(*state),
            Op::Put(text) => Some(self.ropes.borrow_mut().concat(EMPTY_ID, text)),
            Op::Append(text) => Some(self.ropes.borrow_mut().concat(*state, text)),
        }
    }

    fn describe_state(&self, state: &u32) -> String {
        Value::from(self.ropes.borrow().materialize(*state)).to_edn()
    }

    fn is_observer(&self, op: &Op) -> bool {
        matches!(op, Op::Get(_))
    }

    fn is_total(&self, op: &Op) -> bool {
        matches!(op, Op::Put(_) | Op::Append(_))
    }

    fn is_keyed(&self) -> bool {
        true
    }

    fn on_text<'o>(&self, op: &'o Op) -> Option<StringOp<'o>> {
        Some(match op {
            Op::Get(text) => StringOp::Get(&text.text),
            Op::Put(text) => StringOp::Put(text),
            Op::Append(text) => StringOp::Append(text),
        })
    }

    /// A write is droppable if no read contains its string, since nothing can then have been read
    /// between it and the next put.
    fn is_droppable(&self, open: &Op, closed: &[&Op]) -> bool {
        let (Op::Put(new) | Op::Append(new)) = open else { return true };
        !closed.iter().any(|op| match op {
            Op::Get(seen) => seen.text.contains(&**new),
            Op::Put(_) | Op::Append(_) => false,
        })
    }

    fn state_size(&self, state: &u32) -> usize {
        size_of::<Rope>() + self.ropes.borrow().ropes[*state as usize].piece.len()
    }
}

//! Keyed randomness: each draw is a pure function of its purpose.
//!
//! No generator is shared between purposes, so adding or removing one draw leaves all others
//! unchanged. The tests contain golden values; changing a function here requires a new generator
//! version in the plan format.

use core::ops::Range;

/// 2^64 divided by the golden ratio: the step of the SplitMix64 sequence.
const PHI: u64 = 0x9E37_79B9_7F4A_7C15;

/// The SplitMix64 finaliser (Steele, Lea, Flood, OOPSLA 2014): a bijection on 64 bits.
#[must_use]
pub const fn mix(z: u64) -> u64 {
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

/// Returns the key for all draws of one purpose: `mix(mix(mix(seed ^ domain) ^ a) ^ b)`.
#[must_use]
pub const fn draw_key(seed: u64, domain: u64, a: u64, b: u64) -> u64 {
    mix(mix(mix(seed ^ domain) ^ a) ^ b)
}

/// Returns the `n`th word of a key on the given lane: `mix(mix(key + n * PHI) + lane)`.
#[must_use]
pub const fn random_word(key: u64, n: u64, lane: u64) -> u64 {
    mix(mix(key.wrapping_add(n.wrapping_mul(PHI))).wrapping_add(lane))
}

/// Hashes a string identically on every machine, for draws that are keyed by a name. It is not
/// collision-resistant, so do not use it for tables with untrusted keys.
#[must_use]
pub const fn hash_text(text: &str) -> u64 {
    hash_bytes(text.as_bytes())
}

/// Like [`hash_text`], but for arbitrary bytes.
#[must_use]
pub const fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut hash = mix(bytes.len() as u64 ^ PHI);
    let mut rest = bytes;
    while let Some((chunk, later)) = rest.split_first_chunk() {
        hash = mix(hash ^ u64::from_le_bytes(*chunk)).wrapping_add(PHI);
        rest = later;
    }
    if rest.is_empty() {
        return hash;
    }
    let mut chunk = 0;
    while let [earlier @ .., byte] = rest {
        chunk = chunk << 8 | *byte as u64;
        rest = earlier;
    }
    mix(hash ^ chunk).wrapping_add(PHI)
}

/// A small random number generator that yields the words of one key. Generators with different keys
/// are independent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Random {
    key: u64,
    draw_count: u64,
}

impl Random {
    /// Creates a generator for a key returned by [`draw_key`] or [`random_word`].
    #[must_use]
    pub const fn new(key: u64) -> Self {
        Self { key, draw_count: 0 }
    }

    /// Returns the next 64 random bits.
    pub const fn next_u64(&mut self) -> u64 {
        let bits = random_word(self.key, self.draw_count, 0);
        self.draw_count += 1;
        bits
    }

    /// Returns a uniform value in `0..bound`, or 0 if `bound` is 0. Uses multiply and shift (Lemire
    /// 2019) without rejection, so the bias is below bound / 2^64.
    pub const fn below(&mut self, bound: u64) -> u64 {
        scale(self.next_u64(), bound)
    }

    /// Returns a uniform value in `range`, or its start if it is empty.
    pub const fn range(&mut self, range: Range<u64>) -> u64 {
        range.start + self.below(range.end.saturating_sub(range.start))
    }

    /// Returns `true` with probability `ppm` / 1,000,000.
    pub const fn chance_ppm(&mut self, ppm: u64) -> bool {
        self.below(1_000_000) < ppm
    }

    /// Returns a uniformly chosen element, or `None` if the slice is empty.
    pub fn pick<'s, T>(&mut self, of: &'s [T]) -> Option<&'s T> {
        let at = usize::try_from(self.below(of.len() as u64)).ok()?;
        of.get(at)
    }

    /// Shuffles the slice uniformly (Fisher-Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let at = usize::try_from(self.below(last as u64 + 1)).unwrap_or(last);
            items.swap(last, at);
        }
    }
}

/// Scales `bits` down to `0..bound`.
#[allow(clippy::cast_possible_truncation, reason = "the high half of a 64 by 64 bit product")]
#[must_use]
pub const fn scale(bits: u64, bound: u64) -> u64 {
    ((bits as u128 * bound as u128) >> 64) as u64
}

#[cfg(feature = "rand_core")]
impl rand_core::RngCore for Random {
    #[allow(clippy::cast_possible_truncation, reason = "only the high half is needed")]
    fn next_u32(&mut self) -> u32 {
        (Self::next_u64(self) >> 32) as u32
    }

    fn next_u64(&mut self) -> u64 {
        Self::next_u64(self)
    }

    fn fill_bytes(&mut self, dest: &mut [u8]) {
        rand_core::impls::fill_bytes_via_next(self, dest);
    }
}

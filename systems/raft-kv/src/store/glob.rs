//! Patterns of keys, as Redis has them: `*`, `?`, `[a-c]`, `[^x]`, and `\` before a byte that
//! stands for itself.

use std::cell::Cell;

use squall_node::Refusal;

use super::refused;

/// Maximum length of a pattern.
pub(crate) const PATTERN_BYTES_MAX: usize = 1 << 10;
/// Maximum steps that one command may spend on backtracking, beyond [`STEPS_PER_BYTE`] for each
/// byte of text. A command that needs more is refused, as it would stall the member.
const STEPS_MAX: usize = 20_000_000;
const STEPS_PER_BYTE: usize = 64;

/// A pattern with a budget for all texts that one command matches against it.
pub(super) struct Pattern<'p> {
    bytes: &'p [u8],
    /// `None` once the budget is exhausted.
    steps_left: Cell<Option<usize>>,
}

impl<'p> Pattern<'p> {
    /// No pattern matches everything.
    pub(super) fn new(bytes: Option<&'p [u8]>) -> Result<Self, Refusal> {
        match bytes.unwrap_or(b"*") {
            bytes if bytes.len() > PATTERN_BYTES_MAX => Err(refused("the pattern is too long")),
            bytes => Ok(Self { bytes, steps_left: Cell::new(Some(STEPS_MAX)) }),
        }
    }

    pub(super) fn matches(&self, text: &[u8]) -> bool {
        let Some(left) = self.steps_left.get() else { return false };
        let mut steps = left + STEPS_PER_BYTE * text.len();
        let found = matches_within(self.bytes, text, &mut steps);
        self.steps_left.set(found.map(|_| steps.min(left)));
        found.unwrap_or(false)
    }

    /// Returns the command's result, unless the budget ran out on the way.
    pub(super) fn finish<T>(&self, result: T) -> Result<T, Refusal> {
        self.steps_left.get().map(|_| result).ok_or_else(|| refused("the pattern is too complex"))
    }
}

/// Whether a text matches. One that exceeds the budget of a command does not.
#[cfg(feature = "doors")]
pub(crate) fn matches(pattern: &[u8], text: &[u8]) -> bool {
    Pattern::new(Some(pattern)).is_ok_and(|pattern| pattern.matches(text))
}

/// Whether a text matches; `None` if the steps run out.
fn matches_within(pattern: &[u8], text: &[u8], steps: &mut usize) -> Option<bool> {
    if pattern == b"*" {
        return Some(true);
    }
    let (mut at, mut seen) = (0, 0);
    // Where the last star ends, and how much of the text it has left.
    let mut star = None;
    while seen < text.len() {
        let is_set = pattern.get(at) == Some(&b'[');
        *steps = steps.checked_sub(if is_set { pattern.len() - at } else { 1 })?;
        if pattern.get(at) == Some(&b'*') {
            at += 1;
            star = Some((at, seen));
        } else if let Some(used) = one(&pattern[at..], text[seen]) {
            (at, seen) = (at + used, seen + 1);
        } else if let Some((behind, from)) = star {
            // The star takes one byte more.
            star = Some((behind, from + 1));
            (at, seen) = (behind, from + 1);
        } else {
            return Some(false);
        }
    }
    Some(pattern[at..].iter().all(|&byte| byte == b'*'))
}

/// The length of the first part of a pattern, if that matches this byte.
fn one(pattern: &[u8], byte: u8) -> Option<usize> {
    match pattern {
        [] => None,
        [b'?', ..] => Some(1),
        [b'[', set @ ..] => {
            let (is_in, used) = in_set(set, byte);
            is_in.then_some(1 + used)
        }
        [b'\\', meant, ..] => (*meant == byte).then_some(2),
        [meant, ..] => (*meant == byte).then_some(1),
    }
}

/// Whether a set of bytes has this one, and how long the set is. One without an end goes on to the
/// end of the pattern.
fn in_set(set: &[u8], byte: u8) -> (bool, usize) {
    let is_inverted = set.first() == Some(&b'^');
    let (mut rest, mut is_in) = (&set[usize::from(is_inverted)..], false);
    loop {
        let used = match rest {
            [] => break,
            [b'\\', meant, ..] => {
                is_in |= *meant == byte;
                2
            }
            [b']', ..] => {
                rest = &rest[1..];
                break;
            }
            [first, b'-', last, ..] => {
                is_in |= (*first.min(last)..=*first.max(last)).contains(&byte);
                3
            }
            [meant, ..] => {
                is_in |= *meant == byte;
                1
            }
        };
        rest = &rest[used..];
    }
    (is_in != is_inverted, set.len() - rest.len())
}

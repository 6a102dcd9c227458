//! Redis glob patterns: `*`, `?`, `[a-c]`, `[^x]`, and `\` to escape a byte.

use std::cell::Cell;

use squall_node::Refusal;

use crate::store::limits::Limit;

/// Maximum length of a pattern.
pub(crate) const PATTERN_BYTES_MAX: usize = 1 << 10;
/// Maximum steps that one command may spend on backtracking, beyond [`STEPS_PER_BYTE`] for each
/// byte of text. A command that needs more is refused, as it would stall the member.
const STEPS_MAX: usize = 20_000_000;
const STEPS_PER_BYTE: usize = 64;

/// A pattern with a step budget that is shared by all matches in one command.
pub(super) struct Pattern<'p> {
    bytes: &'p [u8],
    /// `None` once the budget is exhausted.
    steps_left: Cell<Option<usize>>,
}

impl<'p> Pattern<'p> {
    /// Creates a pattern. `None` matches everything.
    pub(super) fn new(bytes: Option<&'p [u8]>) -> Result<Self, Refusal> {
        match bytes.unwrap_or(b"*") {
            bytes if bytes.len() > PATTERN_BYTES_MAX => Err(Limit::PatternSize.error()),
            bytes => Ok(Self { bytes, steps_left: Cell::new(Some(STEPS_MAX)) }),
        }
    }

    pub(super) fn matches(&self, text: &[u8]) -> bool {
        let Some(left) = self.steps_left.get() else { return false };
        let mut steps = left + STEPS_PER_BYTE * text.len();
        let found = matches_with_budget(self.bytes, text, &mut steps);
        self.steps_left.set(found.map(|_| steps.min(left)));
        found.unwrap_or(false)
    }

    /// Returns the command's result, or an error if the budget ran out.
    pub(super) fn check_budget<T>(&self, result: T) -> Result<T, Refusal> {
        self.steps_left.get().map(|_| result).ok_or_else(|| Limit::PatternSteps.error())
    }
}

/// Returns whether `text` matches. Exceeding the step budget counts as no match.
#[cfg(feature = "doors")]
pub(crate) fn matches(pattern: &[u8], text: &[u8]) -> bool {
    Pattern::new(Some(pattern)).is_ok_and(|pattern| pattern.matches(text))
}

/// Returns whether `text` matches, or `None` if the steps run out.
fn matches_with_budget(pattern: &[u8], text: &[u8], steps: &mut usize) -> Option<bool> {
    if pattern == b"*" {
        return Some(true);
    }
    let (mut at, mut seen) = (0, 0);
    // The backtracking point: the positions in the pattern and the text just after the last `*`.
    let mut star = None;
    while seen < text.len() {
        let is_set = pattern.get(at) == Some(&b'[');
        *steps = steps.checked_sub(if is_set { pattern.len() - at } else { 1 })?;
        if pattern.get(at) == Some(&b'*') {
            at += 1;
            star = Some((at, seen));
        } else if let Some(used) = match_element(&pattern[at..], text[seen]) {
            (at, seen) = (at + used, seen + 1);
        } else if let Some((behind, from)) = star {
            // Backtrack, letting the `*` consume one more byte.
            star = Some((behind, from + 1));
            (at, seen) = (behind, from + 1);
        } else {
            return Some(false);
        }
    }
    Some(pattern[at..].iter().all(|&byte| byte == b'*'))
}

/// Returns the length of the pattern's first element if it matches this byte.
fn match_element(pattern: &[u8], byte: u8) -> Option<usize> {
    match pattern {
        [] => None,
        [b'?', ..] => Some(1),
        [b'[', set @ ..] => {
            let (is_in, used) = match_class(set, byte);
            is_in.then_some(1 + used)
        }
        [b'\\', meant, ..] => (*meant == byte).then_some(2),
        [meant, ..] => (*meant == byte).then_some(1),
    }
}

/// Returns whether a character class contains `byte`, and the length of the class. An unterminated
/// class extends to the end of the pattern.
fn match_class(set: &[u8], byte: u8) -> (bool, usize) {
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

//! Patterns of keys, as Redis has them: `*`, `?`, `[a-c]`, `[^x]`, and `\` before a byte that
//! stands for itself.

/// Whether a text matches. Takes as many steps as the two lengths multiplied, at most.
pub(crate) fn matches(pattern: &[u8], text: &[u8]) -> bool {
    let (mut at, mut seen) = (0, 0);
    // Where the last star ends, and how much of the text it has left.
    let mut star = None;
    while seen < text.len() {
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
            return false;
        }
    }
    pattern[at..].iter().all(|&byte| byte == b'*')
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

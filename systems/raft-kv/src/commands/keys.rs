//! The positions of a command's keys, by which a cluster routes it.

use std::ops::Range;

use super::{Args, split_call};

/// The command's name is at position 0, and negative positions count from the end.
#[derive(Clone, Copy)]
pub(crate) struct KeyPositions {
    pub(crate) first: i64,
    pub(crate) last: i64,
    pub(crate) step: i64,
    movable: Option<MovableKeys>,
}

/// Further keys, whose positions depend on the arguments.
#[derive(Clone, Copy)]
enum MovableKeys {
    /// The word at this position is the number of keys that follow it.
    Counted(usize),
    /// The function returns the keys' range among the arguments.
    Computed(fn(Args<'_>) -> Range<usize>),
}

impl KeyPositions {
    pub(crate) const NONE: Self = Self::range(0, 0, 0);
    pub(crate) const ONE: Self = Self::range(1, 1, 1);
    pub(crate) const TWO: Self = Self::range(1, 2, 1);
    pub(crate) const SECOND: Self = Self::range(2, 2, 1);
    pub(crate) const ALL: Self = Self::range(1, -1, 1);
    pub(crate) const ALL_BUT_LAST: Self = Self::range(1, -2, 1);
    pub(crate) const PAIRS: Self = Self::range(1, -1, 2);
    pub(crate) const FROM_SECOND: Self = Self::range(2, -1, 1);

    const fn range(first: i64, last: i64, step: i64) -> Self {
        Self { first, last, step, movable: None }
    }

    pub(crate) const fn from_fn(find: fn(Args<'_>) -> Range<usize>) -> Self {
        Self { movable: Some(MovableKeys::Computed(find)), ..Self::NONE }
    }

    pub(super) const fn with_counted_keys(self, position: usize) -> Self {
        Self { movable: Some(MovableKeys::Counted(position)), ..self }
    }

    pub(crate) const fn is_movable(self) -> bool {
        self.movable.is_some()
    }
}

/// Returns the keys of a request whose first word is the command name.
pub fn command_keys(words: &[Vec<u8>]) -> Vec<&[u8]> {
    let (spec, args) = split_call(words)
        .map_or((KeyPositions::ONE, &[][..]), |(command, args)| (command.keys, args));
    let length = i64::try_from(words.len()).unwrap_or(i64::MAX);
    let index = |at: i64| usize::try_from(if at < 0 { length + at } else { at }).unwrap_or(0);
    let mut keys = Vec::new();
    if spec.first > 0 {
        keys.extend(
            words
                .iter()
                .take(index(spec.last) + 1)
                .skip(index(spec.first))
                .step_by(index(spec.step)),
        );
    }
    match spec.movable {
        Some(MovableKeys::Counted(position)) => {
            if let Some([count, rest @ ..]) = words.get(position..) {
                keys.extend(rest.iter().take(String::from_utf8_lossy(count).parse().unwrap_or(0)));
            }
        }
        Some(MovableKeys::Computed(find)) => keys.extend(&args[find(args)]),
        None => {}
    }
    keys.into_iter().map(Vec::as_slice).collect()
}

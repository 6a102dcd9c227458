//! Which events of keys are announced: the setting `notify-keyspace-events` of Redis.

/// Classes of events, then the two kinds of channels. The order is that of the bits.
const LETTERS: &[u8; 12] = b"g$lshzxetdKE";
/// `A`: all classes.
const ALL: u16 = (1 << 10) - 1;

/// A set of the letters that Redis has for classes of events and kinds of channels.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Classes(pub(crate) u16);

impl Classes {
    /// The name of the setting.
    pub const SETTING: &str = "notify-keyspace-events";

    /// `None`: there is another letter.
    #[must_use]
    pub fn parse(letters: &[u8]) -> Option<Self> {
        let bits = |letter: &u8| if *letter == b'A' { Some(ALL) } else { bit(*letter) };
        letters.iter().try_fold(0, |all, letter| Some(all | bits(letter)?)).map(Self)
    }

    /// The letters, as Redis writes them.
    #[must_use]
    pub fn letters(self) -> Vec<u8> {
        let has_all = self.0 & ALL == ALL;
        let single = LETTERS.iter().filter(|it| self.has(**it) && (!has_all || b"KE".contains(it)));
        has_all.then_some(b'A').into_iter().chain(single.copied()).collect()
    }

    pub(crate) fn has(self, letter: u8) -> bool {
        bit(letter).is_some_and(|bit| self.0 & bit != 0)
    }

    /// Whether there is a channel for any event.
    pub(crate) const fn are_heard(self) -> bool {
        self.0 > ALL
    }
}

fn bit(letter: u8) -> Option<u16> {
    LETTERS.iter().position(|known| *known == letter).map(|at| 1 << at)
}

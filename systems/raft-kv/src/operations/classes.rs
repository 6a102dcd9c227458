//! The Redis setting `notify-keyspace-events`, which selects the key events to publish.

/// The letters of the event classes and then of the two channel types, in bit order.
const CLASS_LETTERS: &[u8; 12] = b"g$lshzxetdKE";
/// The bits for `A`, which selects all classes.
const ALL_CLASSES: u16 = (1 << 10) - 1;

/// A set of event classes and channel types, each identified by its Redis letter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventClasses(pub(crate) u16);

impl EventClasses {
    /// The name of the setting.
    pub const SETTING: &str = "notify-keyspace-events";

    /// Parses a setting, or returns `None` if it contains an unknown letter.
    #[must_use]
    pub fn parse(letters: &[u8]) -> Option<Self> {
        let bits =
            |letter: &u8| if *letter == b'A' { Some(ALL_CLASSES) } else { class_bit(*letter) };
        letters.iter().try_fold(0, |all, letter| Some(all | bits(letter)?)).map(Self)
    }

    /// Formats the setting as Redis does.
    #[must_use]
    pub fn letters(self) -> Vec<u8> {
        let has_all = self.0 & ALL_CLASSES == ALL_CLASSES;
        let single = CLASS_LETTERS
            .iter()
            .filter(|it| self.contains(**it) && (!has_all || b"KE".contains(it)));
        has_all.then_some(b'A').into_iter().chain(single.copied()).collect()
    }

    pub(crate) fn contains(self, letter: u8) -> bool {
        class_bit(letter).is_some_and(|bit| self.0 & bit != 0)
    }

    /// Returns whether at least one channel type is enabled.
    pub(crate) const fn has_channel_type(self) -> bool {
        self.0 > ALL_CLASSES
    }
}

fn class_bit(letter: u8) -> Option<u16> {
    CLASS_LETTERS.iter().position(|known| *known == letter).map(|at| 1 << at)
}

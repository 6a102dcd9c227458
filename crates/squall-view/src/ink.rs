//! The color palette shared by all diagrams.

use std::fmt;

use squall_history::Kind;

/// An RGB color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ink(pub(crate) u8, pub(crate) u8, pub(crate) u8);

pub(crate) const PAPER: Ink = Ink(0xff, 0xff, 0xff);
pub(crate) const TEXT: Ink = Ink(0x22, 0x22, 0x22);
pub(crate) const FAINT: Ink = Ink(0x66, 0x66, 0x66);
pub(crate) const GRID: Ink = Ink(0xe4, 0xe4, 0xe4);

impl fmt::Display for Ink {
    /// Formats the color as `#rrggbb`, for HTML and SVG.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{:02x}{:02x}{:02x}", self.0, self.1, self.2)
    }
}

/// Returns the color for an outcome, dark enough for thin marks on a white background.
pub(crate) const fn of_mark(outcome: Kind) -> Ink {
    match outcome {
        Kind::Ok | Kind::Invoke => Ink(0x1f, 0x78, 0xc8),
        Kind::Info => Ink(0xc2, 0x68, 0x00),
        Kind::Fail => Ink(0xc0, 0x2f, 0x7a),
    }
}

/// Returns the color for a kind of fault. Partition, kill and pause use Maelstrom's colors.
pub(crate) fn of_fault(what: &str) -> Ink {
    match what {
        "kill" => Ink(0xe9, 0xa4, 0xa0),
        "pause" => Ink(0xa0, 0xb1, 0xe9),
        "drop" | "dup" | "delay" | "reorder" => Ink(0xa8, 0xd8, 0xb9),
        _ if what.starts_with("partition") => Ink(0xe9, 0xdc, 0xa0),
        _ if what.starts_with("disk") => Ink(0xd3, 0xb5, 0xe5),
        _ => Ink(0xcc, 0xcc, 0xcc),
    }
}

//! Decodes CPython's tables of lines. Each function returns the distance from the code's first line
//! to the line of the instruction at `offset`, which is in bytes.

pub(super) const INSTRUCTION_BYTES: u64 = 2;

/// Up to Python 3.9; see `Objects/lnotab_notes.txt`.
pub(super) fn search_increments(table: &[u8], offset: u64) -> i64 {
    let mut start = 0;
    let mut line = 0;
    for [bytes, lines] in table.as_chunks().0 {
        start += u64::from(*bytes);
        if start > offset {
            break;
        }
        line += i64::from(lines.cast_signed());
    }
    line
}

/// Python 3.10; see `Objects/lnotab_notes.txt`.
pub(super) fn search_ranges(table: &[u8], offset: u64) -> Option<i64> {
    const NO_LINE: u8 = 0x80;

    let mut end = 0;
    let mut line = 0;
    for [bytes, lines] in table.as_chunks().0 {
        end += u64::from(*bytes);
        if *lines != NO_LINE {
            line += i64::from(lines.cast_signed());
        }
        if offset < end {
            return (*lines != NO_LINE).then_some(line);
        }
    }
    None
}

/// From Python 3.11; see `Objects/locations.md`.
pub(super) fn search_locations(table: &[u8], offset: u64) -> Option<i64> {
    const SAME_LINE: u8 = 10;
    const NO_COLUMNS: u8 = 13;
    const LONG_FORM: u8 = 14;
    const NO_LINE: u8 = 15;

    let mut end = 0;
    let mut line = 0;
    // Only an entry's first byte has the top bit. Four bits of kind and three of length follow.
    for entry in table.chunk_by(|_, next| *next < 0x80) {
        let kind = entry[0] >> 3 & 0xf;
        end += (u64::from(entry[0] & 7) + 1) * INSTRUCTION_BYTES;
        line += match kind {
            SAME_LINE..NO_COLUMNS => i64::from(kind - SAME_LINE),
            NO_COLUMNS | LONG_FORM => read_signed(&entry[1..])?,
            _ => 0,
        };
        if offset < end {
            return (kind != NO_LINE).then_some(line);
        }
    }
    None
}

/// Reads a number in groups of six bits, whose lowest bit is the sign.
fn read_signed(bytes: &[u8]) -> Option<i64> {
    const HAS_MORE: u8 = 0x40;

    let mut value = 0;
    for (shift, byte) in (0..u32::BITS).step_by(6).zip(bytes) {
        value |= i64::from(byte % HAS_MORE) << shift;
        if byte & HAS_MORE == 0 {
            return Some(if value % 2 == 1 { -(value / 2) } else { value / 2 });
        }
    }
    None
}

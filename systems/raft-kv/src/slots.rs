//! The mapping of keys to hash slots, as in Redis Cluster.

use squall_replica::groups::SLOTS;

/// Returns the slot of a key. If the key has a hash tag in braces, only the tag is hashed, so that
/// related keys can share a slot.
#[must_use]
pub fn slot(key: &[u8]) -> u16 {
    if !key.contains(&b'{') {
        return crc16(key) % SLOTS;
    }
    let tag = key.iter().position(|&b| b == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        rest.iter().position(|&b| b == b'}').filter(|&close| close > 0).map(|close| &rest[..close])
    });
    crc16(tag.unwrap_or(key)) % SLOTS
}

/// Computes CRC-16/XMODEM: polynomial 0x1021, initial value 0, not reflected.
fn crc16(bytes: &[u8]) -> u16 {
    let lookup = |zeros: usize, byte: u8| CRC_TABLES[zeros][usize::from(byte)];
    let (words, rest) = bytes.as_chunks();
    // The four lookups for a word do not wait for each other.
    let crc = words.iter().fold(0_u16, |crc, &[a, b, c, d]| {
        let [high, low] = crc.to_be_bytes();
        lookup(3, a ^ high) ^ lookup(2, b ^ low) ^ lookup(1, c) ^ lookup(0, d)
    });
    rest.iter().fold(crc, |crc, byte| crc << 8 ^ lookup(0, crc.to_be_bytes()[0] ^ byte))
}

/// The CRC of each byte if 0 to 3 zeros follow it, for the polynomial x¹⁶ + x¹² + x⁵ + 1.
static CRC_TABLES: [[u16; 256]; 4] = {
    let mut tables = [[0; 256]; 4];
    let mut index = 0_u16;
    while index < 4 * 256 {
        let zeros = index as usize / 256;
        let byte = index as usize % 256;
        let crc = if zeros == 0 { index << 8 } else { tables[zeros - 1][byte] };
        let top = crc >> 8 ^ crc >> 12;
        tables[zeros][byte] = crc << 8 ^ top << 12 ^ top << 5 ^ top;
        index += 1;
    }
    tables
};

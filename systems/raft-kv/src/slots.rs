//! The mapping of keys to hash slots, as in Redis Cluster.

use squall_replica::groups::SLOTS;

/// Returns the slot of a key. If the key has a hash tag in braces, only the tag is hashed, so that
/// related keys can share a slot.
#[must_use]
pub fn slot(key: &[u8]) -> u16 {
    let tag = key.iter().position(|&b| b == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        rest.iter().position(|&b| b == b'}').filter(|&close| close > 0).map(|close| &rest[..close])
    });
    crc16(tag.unwrap_or(key)) % SLOTS
}

/// Computes CRC-16/XMODEM: polynomial 0x1021, initial value 0, not reflected.
fn crc16(bytes: &[u8]) -> u16 {
    bytes.iter().fold(0, |crc, &byte| crc << 8 ^ CRC_TABLE[usize::from(crc >> 8 ^ u16::from(byte))])
}

/// The result of eight division steps for each byte, for the polynomial x¹⁶ + x¹² + x⁵ + 1.
const CRC_TABLE: [u16; 256] = {
    let (mut table, mut byte) = ([0; 256], 0_u16);
    while byte < 256 {
        let top = byte ^ byte >> 4;
        table[byte as usize] = top << 12 ^ top << 5 ^ top;
        byte += 1;
    }
    table
};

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
    // Performs eight division steps at once, for the polynomial x¹⁶ + x¹² + x⁵ + 1.
    bytes.iter().fold(0, |crc, &byte| {
        let top = crc >> 8 ^ u16::from(byte);
        let top = top ^ top >> 4;
        crc << 8 ^ top << 12 ^ top << 5 ^ top
    })
}

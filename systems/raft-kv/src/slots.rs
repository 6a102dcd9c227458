//! Keys to slots, as every client of a Redis cluster computes them.

use squall_replica::groups::SLOTS;

/// The slot of a key. If it has a part in braces, only that counts: so keys come together.
#[must_use]
pub fn slot(key: &[u8]) -> u16 {
    let tag = key.iter().position(|&b| b == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        rest.iter().position(|&b| b == b'}').filter(|&close| close > 0).map(|close| &rest[..close])
    });
    crc16(tag.unwrap_or(key)) % SLOTS
}

/// CRC-16/XMODEM: polynomial 0x1021, from 0, not reflected.
fn crc16(bytes: &[u8]) -> u16 {
    // Eight steps of the division at once: the polynomial is x¹⁶ + x¹² + x⁵ + 1.
    bytes.iter().fold(0, |crc, &byte| {
        let top = crc >> 8 ^ u16::from(byte);
        let top = top ^ top >> 4;
        crc << 8 ^ top << 12 ^ top << 5 ^ top
    })
}

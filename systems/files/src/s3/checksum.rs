//! The checksums that a client can ask a server to verify.

use crc::{Crc, Table};
use data_encoding::BASE64;
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256};

pub(super) const HEADER_PREFIX: &str = "x-amz-checksum-";

static CRC64_NVME: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&crc::CRC_64_NVME);

pub(super) enum Checksum {
    Crc32(crc32fast::Hasher),
    Crc32c(u32),
    Crc64(crc::Digest<'static, u64, Table<16>>),
    Sha(Box<Context>),
}

impl Checksum {
    /// Returns the algorithm that a header names.
    pub(super) fn from_header(header: &str) -> Option<Self> {
        Some(match header.strip_prefix(HEADER_PREFIX)? {
            "crc32" => Self::Crc32(crc32fast::Hasher::new()),
            "crc32c" => Self::Crc32c(0),
            "crc64nvme" => Self::Crc64(CRC64_NVME.digest()),
            "sha1" => Self::Sha(Box::new(Context::new(&SHA1_FOR_LEGACY_USE_ONLY))),
            "sha256" => Self::Sha(Box::new(Context::new(&SHA256))),
            _ => return None,
        })
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc32(hasher) => hasher.update(bytes),
            Self::Crc32c(crc) => *crc = crc32c::crc32c_append(*crc, bytes),
            Self::Crc64(digest) => digest.update(bytes),
            Self::Sha(context) => context.update(bytes),
        }
    }

    /// Returns the header's value.
    pub(super) fn finish(self) -> String {
        match self {
            Self::Crc32(hasher) => BASE64.encode(&hasher.finalize().to_be_bytes()),
            Self::Crc32c(crc) => BASE64.encode(&crc.to_be_bytes()),
            Self::Crc64(digest) => BASE64.encode(&digest.finalize().to_be_bytes()),
            Self::Sha(context) => BASE64.encode(context.finish().as_ref()),
        }
    }
}

/// Returns the CRC of consecutive parts, given that of each and its length. Returns `None` if the
/// header does not name a CRC.
pub(super) fn combine_crcs(header: &str, parts: &[(Vec<u8>, u64)]) -> Option<String> {
    let (width, polynomial) = match header.strip_prefix(HEADER_PREFIX)? {
        "crc32" => (32, u64::from(crc::CRC_32_ISO_HDLC.poly)),
        "crc32c" => (32, u64::from(crc::CRC_32_ISCSI.poly)),
        "crc64nvme" => (64, crc::CRC_64_NVME.poly),
        _ => return None,
    };
    // These CRCs are reflected: the highest bit is the coefficient of x^0.
    let (one, polynomial) = (1_u64 << (width - 1), polynomial.reverse_bits() >> (64 - width));
    let multiply = |a: u64, mut b: u64| {
        (0..width).fold(0, |product, bit| {
            let product = if a & one >> bit == 0 { product } else { product ^ b };
            b = b >> 1 ^ if b & 1 == 0 { 0 } else { polynomial };
            product
        })
    };
    let mut whole = 0;
    for (crc, length) in parts {
        // Appending n bytes multiplies the CRC so far by x^(8n).
        let mut power = one >> 8;
        for bit in 0..u64::BITS - length.leading_zeros() {
            whole = if length >> bit & 1 == 0 { whole } else { multiply(power, whole) };
            power = multiply(power, power);
        }
        whole ^= crc.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
    }
    Some(BASE64.encode(&whole.to_be_bytes()[(64 - width) / 8..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combined_crcs_equal_that_of_the_whole() {
        let bytes: Vec<u8> = (0..5_000_u64).map(|n| squall_node::mix(n).to_le_bytes()[0]).collect();
        for header in ["crc32", "crc32c", "crc64nvme"].map(|it| format!("{HEADER_PREFIX}{it}")) {
            let of = |bytes: &[u8]| {
                let mut checksum = Checksum::from_header(&header).unwrap();
                checksum.update(bytes);
                checksum.finish()
            };
            let parts = [&bytes[..1], &[], &bytes[1..4_096], &bytes[4_096..]];
            let parts =
                parts.map(|it| (BASE64.decode(of(it).as_bytes()).unwrap(), it.len() as u64));
            assert_eq!(combine_crcs(&header, &parts), Some(of(&bytes)), "{header}");
        }
    }
}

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

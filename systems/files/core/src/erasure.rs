//! Reed-Solomon coding, and the checksum at the end of every shard.

use bytes::Bytes;
use squall_collections::SortedMap;

use crate::{Layout, Scheme, ShardName};

fn checksum(name: ShardName, payload: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(name.to_string().as_bytes()), payload).to_le_bytes()
}

/// Returns a shard as it is stored: its payload, and a CRC-32C of its name and payload.
#[must_use]
pub fn seal(name: ShardName, payload: &[u8]) -> Bytes {
    [payload, &checksum(name, payload)].concat().into()
}

/// Returns a stored shard's payload, or `None` if it is corrupt or is another shard.
#[must_use]
pub fn unseal(name: ShardName, shard: &Bytes) -> Option<Bytes> {
    let (payload, stored) = shard.split_last_chunk()?;
    (*stored == checksum(name, payload)).then(|| shard.slice(..payload.len()))
}

/// Returns the length of each shard's payload. The code needs an even one.
pub(crate) const fn payload_bytes(size: usize, data: u8) -> usize {
    if data == 1 { size } else { size.div_ceil(data as usize).next_multiple_of(2) }
}

/// Returns the payloads of all shards of a non-empty extent.
pub(crate) fn encode_shards(extent: &Bytes, scheme: Scheme) -> Vec<Bytes> {
    if scheme.data == 1 {
        return vec![extent.clone(); scheme.shard_count()];
    }
    let length = payload_bytes(extent.len(), scheme.data);
    let piece = |at: usize| {
        let piece =
            extent.slice((at * length).min(extent.len())..((at + 1) * length).min(extent.len()));
        match length - piece.len() {
            0 => piece,
            padding => [&piece[..], &vec![0; padding]].concat().into(),
        }
    };
    let mut shards: Vec<Bytes> = (0..scheme.data.into()).map(piece).collect();
    let parity = reed_solomon_simd::encode(shards.len(), scheme.parity.into(), &shards);
    shards.extend(parity.expect("the shards have one even length").into_iter().map(Bytes::from));
    shards
}

/// Adds the missing data shards to `shards`, which are payloads by position. Returns `None` if
/// there are too few.
pub(crate) fn reconstruct_shards(
    layout: &Layout,
    shards: &mut SortedMap<usize, Bytes>,
) -> Option<()> {
    let Scheme { data, parity } = layout.scheme();
    let data = usize::from(data);
    if data == 1 {
        shards.insert(0, shards.values().next()?.clone());
        return Some(());
    }
    let original = shards.range(..data).map(|(at, shard)| (*at, shard));
    let recovery = shards.range(data..).map(|(at, shard)| (at - data, shard));
    let restored = reed_solomon_simd::decode(data, parity.into(), original, recovery).ok()?;
    shards.extend(restored.into_iter().map(|(at, shard)| (at, shard.into())));
    Some(())
}

//! The memory limit for the messages of all rooms combined.

use squall_collections::sort;

/// Maximum total size of all histories, in bytes, since every member holds them in memory and in
/// its snapshot. Above it, the oldest messages of the largest rooms are evicted.
pub const HISTORY_BYTES_MAX: u64 = 256 << 20;
/// Target size after an eviction. It leaves headroom for new messages, because finding the largest
/// rooms is expensive.
pub(crate) const HISTORY_BYTES_TARGET: u64 = HISTORY_BYTES_MAX / 16 * 15;

/// Returns the per-room size cap that keeps the sum of `sizes` within `total`. Rooms below the cap
/// are unaffected, and the others get equal shares.
pub(crate) fn room_size_cap(mut sizes: Vec<u64>, total: u64) -> u64 {
    sort::ascending(&mut sizes);
    let (mut left, mut count) = (total, sizes.len() as u64);
    for size in sizes {
        let share = left / count;
        if size > share {
            return share;
        }
        left -= size;
        count -= 1;
    }
    u64::MAX
}

#[cfg(test)]
mod tests {
    use super::room_size_cap;

    #[test]
    fn large_rooms_pay_for_all() {
        assert_eq!(room_size_cap(vec![], 10), u64::MAX);
        assert_eq!(room_size_cap(vec![3, 7], 10), u64::MAX);
        assert_eq!(room_size_cap(vec![100, 2], 10), 8);
        assert_eq!(room_size_cap(vec![5, 100, 1, 100], 20), 7);
        assert_eq!(room_size_cap(vec![1; 4], 2), 0);
    }
}

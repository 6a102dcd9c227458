//! Decides which key and member each request of the load uses.

/// The number of keys that the clients share.
pub(super) const KEYS: u64 = 16;

/// The parameters of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestPlan {
    pub(super) key: u64,
    /// The value to write, or `None` for a read.
    pub(super) value: Option<u64>,
    /// The member to try first.
    pub(super) member: usize,
}

/// Returns the parameters of request number `slot`, given the number of members.
pub(super) fn plan_request(slot: u64, members: usize) -> RequestPlan {
    // Offset by whole cycles over all keys and members, so that an earlier round always exists.
    let (round, part) = (slot / 3 + KEYS * members as u64, slot % 3);
    let (written, value) = match part {
        // Values are unique, so every read identifies the write that it observed.
        0 => (round, Some(slot / 3 + 1)),
        1 => (round, None),
        _ => (round - KEYS / 2, None),
    };
    let member = usize::try_from(written + part).unwrap_or(0) % members;
    RequestPlan { key: written % KEYS, value, member }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_write_is_looked_for_at_two_other_members_before_the_next_one() {
        for slot in (0..300).step_by(3) {
            let written = plan_request(slot, 3);
            assert!(written.value.is_some());
            let later =
                (slot + 1..).map(|slot| plan_request(slot, 3)).filter(|it| it.key == written.key);
            let readers: Vec<_> =
                later.take_while(|it| it.value.is_none()).map(|it| it.member).collect();
            assert_eq!(readers.len(), 2);
            assert!(!readers.contains(&written.member) && readers[0] != readers[1], "{readers:?}");
        }
    }
}

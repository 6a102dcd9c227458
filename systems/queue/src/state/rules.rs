//! The queue's rules, each of which can be disabled to show why it is needed.
//!
//! All rules are enabled unless a test disables one.

squall_replica::state_rules! {
    super::Queue;
    1 TakeAway "take-away"
        "A reserved job is not available to other workers.",
        without "a job is handed out while another worker still holds it";
    2 Tokens "tokens"
        "Only the latest lease is valid.",
        without "a worker can complete a job that has since been leased to another worker";
    3 RunOut "run-out"
        "Leases expire.",
        without "a job stays reserved forever after its worker dies";
    4 Priorities "priorities"
        "The job with the lowest priority value is served first.",
        without "the oldest job is served first, regardless of priority";
    5 Delays "delays"
        "A delayed job is not handed out until its delay has passed.",
        without "a delayed job is handed out immediately";
    6 Attempts "attempts"
        "A job becomes a dead letter after its last attempt.",
        without "a job is attempted one time too many";
    7 DeadLetters "dead-letters"
        "Dead letters are kept.",
        without "a job is discarded after its last attempt";
    8 Keys "keys"
        "The same idempotency key refers to the same job.",
        without "putting a job again with the same key creates a duplicate";
    9 Refuse "refuse"
        "A full queue refuses jobs.",
        without "a full queue drops its oldest job to make room";
    10 GiveBack "give-back"
        "A job is retried after a failed attempt.",
        without "a job is discarded after its first failed attempt";
    11 Heartbeats "heartbeats"
        "A heartbeat renews the lease.",
        without "a heartbeat is acknowledged, but the lease still expires";
    12 KeepReserved "keep-reserved"
        "A snapshot includes reserved jobs.",
        without "snapshots omit reserved jobs, so they are lost after a restart";
    13 Age "age"
        "Among jobs of equal priority, the oldest is served first.",
        without "among jobs of equal priority, the newest is served first";
}

impl Rule {
    /// Returns whether this rule is enabled, given the disabled rule `without`.
    #[inline]
    #[must_use]
    pub(super) fn is_enabled(self, without: Option<Self>) -> bool {
        without != Some(self)
    }
}

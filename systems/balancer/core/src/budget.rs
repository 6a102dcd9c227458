//! A limit on retries, relative to the number of requests.

/// The number of requests that earn one retry.
const REQUESTS_PER_RETRY: u64 = 10;

/// A token bucket that requests fill and retries drain. However many requests fail, retries
/// therefore add at most 10 % to the load, after one burst.
#[derive(Clone, Copy, Debug)]
pub struct RetryBudget {
    /// Both are measured in requests.
    balance: u64,
    capacity: u64,
}

impl RetryBudget {
    /// Creates a full budget that holds `burst` retries.
    #[must_use]
    pub const fn new(burst: u64) -> Self {
        let capacity = burst.saturating_mul(REQUESTS_PER_RETRY);
        Self { balance: capacity, capacity }
    }

    /// Records a request's first attempt.
    pub fn deposit(&mut self) {
        self.balance = self.capacity.min(self.balance.saturating_add(1));
    }

    /// Pays for one retry. Returns false if the budget is used up.
    pub const fn withdraw(&mut self) -> bool {
        let Some(rest) = self.balance.checked_sub(REQUESTS_PER_RETRY) else { return false };
        self.balance = rest;
        true
    }
}

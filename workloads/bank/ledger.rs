//! The balances that the accounts can have at each point of a history.

use squall_history::{Kind, Operation};

/// The number of accounts, and the balance with which each starts.
pub(super) const ACCOUNTS: u8 = 8;
pub(super) const OPENING_BALANCE: i64 = 100;

/// An amount for each account.
pub(super) type Balances = [i64; ACCOUNTS as usize];
/// The least and the greatest balance of each account.
type Bounds = [(i64, i64); ACCOUNTS as usize];

/// The sums of some transfers.
#[derive(Clone, Copy, Default)]
struct Turnover {
    credits: Balances,
    debits: Balances,
}

pub(super) struct Ledger {
    /// For each position in the history, the transfers that were acknowledged before it.
    acknowledged: Vec<Turnover>,
    /// For each position, the transfers that were sent before it and did not fail.
    sent: Vec<Turnover>,
    /// The position of the latest stale snapshot. The next one is usually close to it.
    stale_position: usize,
}

impl Ledger {
    /// Sums up the transfers of a history with this many events. Fails if one is malformed.
    pub(super) fn new(events: usize, operations: &[Operation<'_>]) -> Option<Self> {
        let empty = vec![Turnover::default(); events + 1];
        let (mut acknowledged, mut sent) = (empty.clone(), empty);
        for op in operations.iter().filter(|op| op.f() == "transfer" && op.outcome() != Kind::Fail)
        {
            let field = |name| op.invocation.value.get(name)?.as_int();
            let account = |name| usize::try_from(field(name)?).ok();
            let end = op.end.filter(|_| op.outcome() == Kind::Ok);
            for (sums, position) in [(&mut sent, Some(op.start)), (&mut acknowledged, end)] {
                let Some(sums) = position.and_then(|at| sums.get_mut(at + 1)) else { continue };
                *sums.debits.get_mut(account("from")?)? += field("amount")?;
                *sums.credits.get_mut(account("to")?)? += field("amount")?;
            }
        }
        for sums in [&mut acknowledged, &mut sent] {
            for (at, account) in (0..events).flat_map(|at| (0..ACCOUNTS).map(move |it| (at, it))) {
                let (earlier, account) = (sums[at], usize::from(account));
                sums[at + 1].credits[account] += earlier.credits[account];
                sums[at + 1].debits[account] += earlier.debits[account];
            }
        }
        Some(Self { acknowledged, sent, stale_position: 0 })
    }

    fn bounds(&self, start: usize, end: usize) -> Bounds {
        let (certain, possible) = (&self.acknowledged[start], &self.sent[end]);
        std::array::from_fn(|at| {
            let least = OPENING_BALANCE + certain.credits[at] - possible.debits[at];
            (least, OPENING_BALANCE + possible.credits[at] - certain.debits[at])
        })
    }

    /// Returns the bounds for a read that is up to date.
    pub(super) fn bounds_during(&self, read: &Operation<'_>) -> Bounds {
        self.bounds(read.start, read.end.unwrap_or(read.start))
    }

    /// Returns whether an equally long read at this or any earlier time could have had this result.
    pub(super) fn has_snapshot(&mut self, read: &Operation<'_>, balances: &Balances) -> bool {
        let length = read.end.unwrap_or(read.start) - read.start;
        let matches = |start: &usize| {
            let bounds = self.bounds(*start, start + length);
            bounds.iter().zip(balances).all(|((least, most), it)| (least..=most).contains(&it))
        };
        if matches(&read.start) {
            return true;
        }
        let hint = self.stale_position.min(read.start);
        let nearby = (hint..read.start).zip((hint..read.start).rev()).flat_map(<[_; 2]>::from);
        let found = nearby.chain((0..hint).rev()).find(matches);
        self.stale_position = found.unwrap_or(hint);
        found.is_some()
    }
}

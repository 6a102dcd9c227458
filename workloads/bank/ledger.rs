//! The balances that the accounts can have at each point of a history.

use squall_history::{Kind, Operation};

/// The number of accounts, and the balance with which each starts.
pub(super) const ACCOUNTS: u8 = 8;
pub(super) const OPENING_BALANCE: i64 = 100;
/// The limit on the search for lags. Beyond it, a read counts as unexplained.
const LAG_CANDIDATES_MAX: usize = 2_000_000;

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
        let matches = |start: &usize| contains(&self.bounds(*start, start + length), balances);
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

/// Returns whether a read shows a prefix of each ledger's transfers, as it would on a replica that
/// lags behind each node by a different amount. Short lags are tried first.
pub(super) fn is_explained_by_lag(
    ledgers: &[Ledger],
    read: &Operation<'_>,
    balances: &Balances,
) -> bool {
    let length = read.end.unwrap_or(read.start) - read.start;
    // Each candidate has a range of positions for each ledger, which is halved while it may fit.
    let mut candidates = vec![vec![(0, read.start); ledgers.len()]];
    for _ in 0..LAG_CANDIDATES_MAX {
        let Some(mut ranges) = candidates.pop() else { break };
        let mut sums = [(OPENING_BALANCE, OPENING_BALANCE); ACCOUNTS as usize];
        for (ledger, (first, last)) in ledgers.iter().zip(&ranges) {
            for (sum, (least, most)) in sums.iter_mut().zip(ledger.bounds(*first, last + length)) {
                sum.0 += least - OPENING_BALANCE;
                sum.1 += most - OPENING_BALANCE;
            }
        }
        if !contains(&sums, balances) {
            continue;
        }
        let splittable =
            ranges.iter().copied().enumerate().filter(|(_, (first, last))| first < last);
        let Some((widest, (first, last))) =
            splittable.max_by_key(|(_, (first, last))| last - first)
        else {
            return true;
        };
        let middle = first.midpoint(last);
        ranges[widest] = (first, middle);
        candidates.push(ranges.clone());
        ranges[widest] = (middle + 1, last);
        candidates.push(ranges);
    }
    false
}

fn contains(bounds: &Bounds, balances: &Balances) -> bool {
    bounds.iter().zip(balances).all(|((least, most), it)| (least..=most).contains(&it))
}

//! Checks that committed offsets are never lost.
//!
//! The committed offset for a key and group is a register, which clients may also move backward. A
//! listing may return the offset of the last commit before it, or of any commit concurrent with
//! that commit or with the listing. A listing lower than all of these is a **regression**, and
//! one without an offset counts as 0. A listing higher than every offset that
//! any client has tried to commit is a **phantom**. However, it may be 0 before the first commit,
//! or one past a commit, since both denote the next message to read.
//!
//! Commits and listings may be separate operations, `commit_offsets` and `list_committed_offsets`.
//! In the `kafka` workload they are part of other operations: a poll commits the offsets it
//! returned, and an assignment looks up where to start. In that case, the completion's `committed`
//! field holds the offsets and `group` holds the node that served the request, because commits may
//! take time to reach other nodes. For the same reason, a commit through one node may replace a
//! higher one on another node at any later time.

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{Event, Kind, Name, Operation, Value};

use crate::engines::dependencies::DataFlow;

/// A listing that is lower than an earlier commit.
pub(super) struct OffsetRegression<'h> {
    pub key: &'h Value,
    pub committed: u64,
    /// The listed offset, or `None` if the listing has none for the key.
    pub listed: Option<u64>,
    pub commit: Operation<'h>,
    pub listing: Operation<'h>,
    /// Whether another commit may have moved the offset back.
    may_be_rewound: bool,
}

/// A commit for one key.
#[derive(Clone, Copy)]
struct Commit<'h> {
    offset: u64,
    op: &'h Operation<'h>,
}

/// The commit state of one key and group at a point in time.
#[derive(Default)]
struct CommitTracker<'h> {
    /// Successful commits that may be the most recent one.
    candidates: Vec<Commit<'h>>,
    /// The lowest offset among commits with unknown outcomes, which may take effect at any later
    /// time.
    lowest_unknown: Option<u64>,
    /// The successful commit that began last. `highest` is the highest offset committed so far.
    last: Option<Commit<'h>>,
    highest: u64,
    /// Listings in progress.
    listings: Vec<PendingOffsetListing<'h>>,
}

/// A listing in progress for one key.
struct PendingOffsetListing<'h> {
    op: &'h Operation<'h>,
    listed: Option<u64>,
    /// The track's `last` and `highest` when the listing began.
    last: Commit<'h>,
    highest: u64,
    /// The lowest offset that the listing may return.
    lowest: u64,
}

/// Finds all regressions of committed offsets.
pub(super) fn find_regressions<'h>(operations: &'h [Operation<'h>]) -> Vec<OffsetRegression<'h>> {
    let mut found = find_stale_offset_listings(operations);
    found.retain(|listing| !listing.may_be_rewound);
    found
}

/// A listing that is ahead of every commit.
pub(super) struct PhantomCommit<'h> {
    pub key: &'h Value,
    pub listed: u64,
    /// The highest offset that any client, in any group, had tried to commit.
    pub highest: Option<u64>,
    pub listing: &'h Operation<'h>,
}

/// Finds the listings that are ahead of every commit.
pub(super) fn find_phantom_commits<'h>(operations: &'h [Operation<'h>]) -> Vec<PhantomCommit<'h>> {
    let moment = |op: &'h Operation<'h>| match parse_offset_action(op)? {
        (OffsetAction::Commit, offsets) => Some((op.start, OffsetAction::Commit, offsets, op)),
        (OffsetAction::List, offsets) if op.outcome() == Kind::Ok => {
            Some((op.end?, OffsetAction::List, offsets, op))
        }
        (OffsetAction::List, _) => None,
    };
    let mut moments: Vec<_> = operations.iter().filter_map(moment).collect();
    sort::by_key(&mut moments[..], |(place, ..)| *place);
    let (mut commits, mut found) = (SortedMap::<&Value, u64>::new(), Vec::new());
    for (_, act, offsets, listing) in moments {
        for (key, value) in offsets {
            let Some(offset) = value.as_int().and_then(|it| u64::try_from(it).ok()) else {
                continue;
            };
            let highest = commits.get(key).copied();
            if act == OffsetAction::Commit {
                commits.insert(key, offset.max(highest.unwrap_or(0)));
            } else if offset > highest.map_or(0, |highest| highest + 1) {
                found.push(PhantomCommit { key, listed: offset, highest, listing });
            }
        }
    }
    found
}

/// Makes each excused listing depend on the commits for its keys.
pub(super) fn link_listings_to_commits(operations: &[Operation<'_>], all: &mut [DataFlow]) {
    let name = |op: &Operation<'_>| {
        let group = consumer_group(op).filter(|_| !is_grouped_by_node(op)).cloned();
        Value::list([Value::from("commit"), group.unwrap_or_default()])
    };
    let mut excused: SortedMap<u64, Vec<&Value>> = SortedMap::new();
    for lower in
        find_stale_offset_listings(operations).into_iter().filter(|lower| lower.may_be_rewound)
    {
        excused.entry(lower.listing.invocation.index).or_default().push(lower.key);
    }
    for (op, traffic) in operations.iter().zip(all) {
        let keys = excused.get(&op.invocation.index).into_iter().flatten();
        keys.for_each(|key| traffic.add_observed_value(&name(op), key));
        let Some((act, offsets)) = parse_offset_action(op) else { continue };
        // Without its commit, a listed offset would become a phantom.
        let source = |key: &Value| Value::list([Value::from("offset"), key.clone()]);
        for (key, offset) in offsets {
            if act == OffsetAction::Commit {
                traffic.add_produced_value(&name(op), key);
                traffic.add_produced_value(&source(key), &Value::Nil);
            } else if offset.as_int() > Some(0) {
                traffic.add_observed_value(&source(key), &Value::Nil);
            }
        }
    }
}

/// Finds listings that are lower than an earlier commit in the same group. Events without a `group`
/// field all belong to one group.
fn find_stale_offset_listings<'h>(operations: &'h [Operation<'h>]) -> Vec<OffsetRegression<'h>> {
    let is_about = |op: &&Operation<'_>| match parse_offset_action(op) {
        Some((OffsetAction::Commit, _)) => op.outcome() != Kind::Fail,
        Some((OffsetAction::List, _)) => op.outcome() == Kind::Ok,
        None => false,
    };
    let about = || operations.iter().filter(is_about);
    let starts = about().map(|op| (op.start, op, false));
    let ends = about().filter_map(|op| Some((op.end?, op, true)));
    let mut moments: Vec<_> = starts.chain(ends).collect();
    sort::by_key(&mut moments[..], |(place, ..)| *place);
    let mut tracks: SortedMap<(Option<&Value>, &Value), CommitTracker<'h>> = SortedMap::new();
    // The nodes through which each key and offset has been committed.
    let mut committers: SortedMap<(&Value, u64), SortedSet<Option<&Value>>> = SortedMap::new();
    let mut found = Vec::new();
    for (_, op, is_end) in moments {
        let Some((act, values)) = parse_offset_action(op) else { continue };
        let offset = |value: &Value| value.as_int().and_then(|int| u64::try_from(int).ok());
        if act == OffsetAction::Commit {
            for (key, value) in values {
                let Some(offset) = offset(value) else { continue };
                let track = tracks.entry((consumer_group(op), key)).or_default();
                if is_grouped_by_node(op) {
                    committers.entry((key, offset)).or_default().insert(consumer_group(op));
                }
                let commit = Commit { offset, op };
                if is_end { track.end_commit(commit) } else { track.begin_commit(commit) }
            }
            continue;
        }
        let listed: SortedMap<&Value, &Value> = values.into_iter().collect();
        let requested = op.invocation.value.as_list().unwrap_or_default();
        let keys: SortedSet<&Value> = requested.iter().chain(listed.keys().copied()).collect();
        for key in keys {
            let Some(track) = tracks.get_mut(&(consumer_group(op), key)) else { continue };
            if is_end {
                found.extend(track.end_listing(key, op).map(|mut lower| {
                    let listed = lower.listed.unwrap_or(0);
                    let sources = committers.range((key, listed.saturating_sub(1))..=(key, listed));
                    let mut nodes = sources.flat_map(|(_, nodes)| nodes);
                    lower.may_be_rewound |= nodes.any(|node| *node != consumer_group(op));
                    lower
                }));
            } else {
                track.begin_listing(op, listed.get(key).and_then(|value| offset(value)));
            }
        }
    }
    sort::by_key(&mut found[..], |lower| lower.listing.start);
    found
}

impl<'h> CommitTracker<'h> {
    fn begin_commit(&mut self, commit: Commit<'h>) {
        if commit.op.outcome() == Kind::Ok {
            self.candidates.push(commit);
        } else {
            let lowest = self.lowest_unknown.get_or_insert(commit.offset);
            *lowest = commit.offset.min(*lowest);
        }
        for listing in &mut self.listings {
            listing.lowest = commit.offset.min(listing.lowest);
        }
    }

    fn end_commit(&mut self, commit: Commit<'h>) {
        // Commits that ended before this one began are superseded.
        self.candidates.retain(|other| other.op.end > Some(commit.op.start));
        if self.last.is_none_or(|last| last.op.start < commit.op.start) {
            self.last = Some(commit);
        }
        self.highest = commit.offset.max(self.highest);
    }

    /// Starts tracking a listing, unless nothing has been committed yet.
    fn begin_listing(&mut self, op: &'h Operation<'h>, listed: Option<u64>) {
        let Some(last) = self.last else { return };
        let candidates = self.candidates.iter().map(|commit| commit.offset);
        let lowest = candidates.chain(self.lowest_unknown).fold(last.offset, u64::min);
        self.listings.push(PendingOffsetListing {
            op,
            listed,
            last,
            highest: self.highest,
            lowest,
        });
    }

    /// Completes a listing, and returns it if it is lower than an earlier commit.
    fn end_listing(&mut self, key: &'h Value, op: &Operation<'_>) -> Option<OffsetRegression<'h>> {
        let at = self.listings.iter().position(|listing| listing.op.start == op.start)?;
        let PendingOffsetListing { op, listed, last, highest, lowest } =
            self.listings.swap_remove(at);
        (listed.unwrap_or(0) < highest).then(|| OffsetRegression {
            key,
            committed: last.offset,
            listed,
            commit: *last.op,
            listing: *op,
            may_be_rewound: listed.is_some_and(|listed| lowest <= listed),
        })
    }
}

/// An operation's role with respect to committed offsets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OffsetAction {
    Commit,
    List,
}

/// Returns an operation's role and its offsets by key.
fn parse_offset_action<'h>(
    op: &'h Operation<'h>,
) -> Option<(OffsetAction, Vec<(&'h Value, &'h Value)>)> {
    let committed = find_field(&op.last_event().other, "committed");
    let (act, offsets) = match (op.f(), committed) {
        ("commit_offsets", _) => (OffsetAction::Commit, op.value()),
        ("list_committed_offsets", _) => (OffsetAction::List, op.value()),
        ("assign", Some(listed)) => (OffsetAction::List, listed),
        (_, Some(committed)) => (OffsetAction::Commit, committed),
        (_, None) => return None,
    };
    Some((act, offsets.as_pairs().unwrap_or_default()))
}

fn consumer_group<'h>(op: &'h Operation<'h>) -> Option<&'h Value> {
    let of = |event: &'h Event| find_field(&event.other, "group");
    of(op.invocation).or_else(|| of(op.last_event()))
}

/// Returns whether an operation's group is only the node that served it.
fn is_grouped_by_node(op: &Operation<'_>) -> bool {
    let node = op.invocation.node.as_deref();
    node.is_some() && node == consumer_group(op).and_then(Value::as_text)
}

fn find_field<'h>(of: &'h [(Name, Value)], name: &str) -> Option<&'h Value> {
    of.iter().find(|(known, _)| known == name).map(|(_, value)| value)
}

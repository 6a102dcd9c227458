//! The number of subscribers of each channel and pattern, on this member and on the connected ones.

use std::cell::{OnceCell, RefCell};
use std::sync::Arc;

use squall_collections::{SortedMap, SortedSet};
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_wire::resp::{Reply, write_reply};

use crate::store::matches;

/// A member shares at most this many bytes of names. The others do not count the rest.
const SHARED_BYTES_MAX: usize = 4 << 20;

/// The subscribers of each channel, and of each pattern.
type SubscriberCounts = [SortedMap<Vec<u8>, i64>; 2];

/// Clones share the counts until they change.
#[derive(Clone, Default)]
pub(crate) struct Subscribers {
    local: Arc<SubscriberCounts>,
    /// The number of changes to `local`.
    version: u64,
    remote: SortedMap<usize, Arc<SubscriberCounts>>,
    /// The number of distinct patterns, if it has been counted since they last changed.
    pattern_count: OnceCell<usize>,
}

thread_local! {
    /// A member serves all its clients on one thread.
    static SUBSCRIBERS: RefCell<Subscribers> = RefCell::default();
}

impl Subscribers {
    /// Returns a copy of this thread's counts, for a script that runs on another thread.
    pub(crate) fn current() -> Self {
        SUBSCRIBERS.with_borrow(Self::clone)
    }

    /// Makes these the counts of this thread.
    pub(crate) fn set_current(self) {
        SUBSCRIBERS.set(self);
    }

    fn all_counts(&self, is_pattern: bool) -> impl Iterator<Item = &SortedMap<Vec<u8>, i64>> {
        self.remote
            .values()
            .chain([&self.local])
            .map(move |counts| &counts[usize::from(is_pattern)])
    }

    fn subscribed_names(&self, is_pattern: bool) -> SortedSet<&Vec<u8>> {
        self.all_counts(is_pattern).flat_map(SortedMap::keys).collect()
    }

    fn subscriber_count(&self, channel: &[u8]) -> i64 {
        self.all_counts(false).filter_map(|channels| channels.get(channel)).sum()
    }
}

pub(super) fn adjust_subscriber_count(is_pattern: bool, name: &[u8], change: i64) {
    let update = |subscribers: &RefCell<Subscribers>| {
        let Subscribers { local, version, pattern_count, .. } = &mut *subscribers.borrow_mut();
        if is_pattern {
            pattern_count.take();
        }
        let counts = &mut Arc::make_mut(local)[usize::from(is_pattern)];
        let count = counts.remove(name).unwrap_or(0) + change;
        counts.extend((count > 0).then(|| (name.to_vec(), count)));
        *version += 1;
    };
    // This fails only while the thread exits.
    SUBSCRIBERS.try_with(update).ok();
}

pub(super) fn counts_version() -> u64 {
    SUBSCRIBERS.with_borrow(|subscribers| subscribers.version)
}

/// Encodes this member's counts, for [`update_remote_counts`] on the others.
pub(super) fn encode_local_counts(out: &mut Vec<u8>) {
    SUBSCRIBERS.with_borrow(|subscribers| {
        let [channels, patterns] = &*subscribers.local;
        let all = patterns.iter().map(|it| (1, it)).chain(channels.iter().map(|it| (0, it)));
        for (kind, (name, count)) in all {
            if out.len() + name.len() <= SHARED_BYTES_MAX {
                out.push(kind);
                put_bytes(out, name);
                put_u64(out, count.unsigned_abs());
            }
        }
    });
}

/// Replaces the counts of another member.
pub(super) fn update_remote_counts(member: usize, data: &[u8]) {
    let (mut from, mut counts) = (Reader::new(data), SubscriberCounts::default());
    while let (Ok(kind), Ok(name), Ok(count)) = (from.u8(), from.bytes(), from.u64()) {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        counts[usize::from(kind == 1)].insert(name.to_vec(), count.into());
    }
    SUBSCRIBERS.with_borrow_mut(|subscribers| {
        subscribers.remote.insert(member, Arc::new(counts));
        subscribers.pattern_count.take();
    });
}

/// Returns the number of subscriptions that match a channel.
pub(crate) fn receiver_count(channel: &[u8]) -> i64 {
    SUBSCRIBERS.with_borrow(|subscribers| {
        let patterns = subscribers.all_counts(true).flatten();
        let matching = patterns.filter(|(pattern, _)| matches(pattern, channel));
        matching.map(|(_, count)| count).sum::<i64>() + subscribers.subscriber_count(channel)
    })
}

/// Returns whether a client of this member has subscribed to a channel, or to any pattern.
pub(super) fn may_be_subscribed(channel: &[u8]) -> bool {
    SUBSCRIBERS.with_borrow(|subscribers| {
        let [channels, patterns] = &*subscribers.local;
        !patterns.is_empty() || channels.contains_key(channel)
    })
}

/// Returns the reply to `PUBSUB`.
pub(super) fn pubsub_reply(verb: &str, args: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut write = |reply: Reply<'_>| write_reply(&mut out, reply, false);
    SUBSCRIBERS.with_borrow(|subscribers| match (verb, args) {
        ("channels", [] | [_]) => {
            let mut found = subscribers.subscribed_names(false);
            found.retain(|channel| args.iter().all(|pattern| matches(pattern, channel)));
            write(Reply::Array(found.len()));
            found.into_iter().for_each(|channel| write(Reply::Bulk(channel)));
        }
        ("numsub", _) => {
            write(Reply::Array(2 * args.len()));
            for channel in args {
                write(Reply::Bulk(channel));
                write(Reply::Integer(subscribers.subscriber_count(channel)));
            }
        }
        ("numpat", []) => {
            let count =
                subscribers.pattern_count.get_or_init(|| subscribers.subscribed_names(true).len());
            write(Reply::Integer(i64::try_from(*count).unwrap_or(i64::MAX)));
        }
        _ => {
            write(Reply::Error("ERR unknown subcommand or wrong number of arguments for 'pubsub'"));
        }
    });
    out
}

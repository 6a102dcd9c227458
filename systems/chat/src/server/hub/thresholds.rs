//! Compares a room's cache with a list of all its messages. See `contributing/fast-paths.md`.

use std::sync::{Arc, Mutex};

use squall_node::Random;

use super::{PendingMessages, RoomFeed, TAIL_BYTES_MAX, TAIL_MAX};
use crate::server::connection::BATCH_MESSAGES;
use crate::{LISTED_MAX, Message, RoomPage};

/// Returns a feed that has received messages in pages of random lengths, and all those messages.
fn fill(count: usize, size: usize, random: &mut Random) -> (RoomFeed, Vec<Arc<Message>>) {
    let message = |sequence: u64| {
        let content = format!("{sequence:size$}");
        Arc::new(Message { sequence, user: "ada".into(), content, id: String::new(), at_ms: 0 })
    };
    let all: Vec<_> = (1..=count as u64).map(message).collect();

    let feed = RoomFeed { room: "r".into(), tail: Mutex::default() };
    let mut rest = all.iter().cloned().peekable();
    while rest.peek().is_some() {
        let length = usize::try_from(1 + random.below(LISTED_MAX)).expect("a page is small");
        let messages = rest.by_ref().take(length).collect();
        feed.apply_page(RoomPage { messages, ..RoomPage::default() });
    }
    (feed, all)
}

#[test]
fn the_cache_returns_the_rooms_messages_or_defers_to_the_member() {
    let mut random = Random::new(1);
    for (size, capacity) in [(8, TAIL_MAX), (2_048, TAIL_BYTES_MAX / 2_048)] {
        for count in capacity - 1..=capacity + 1 {
            let (feed, mut all) = fill(count, size, &mut random);
            let deleted = usize::try_from(random.below(count as u64)).expect("it is an index");
            feed.delete(all[deleted].sequence);
            Arc::make_mut(&mut all[deleted]).content.clear();

            for cursor in 0..=count {
                match feed.messages_after(cursor as u64, BATCH_MESSAGES) {
                    PendingMessages::None => assert_eq!(cursor, count),
                    PendingMessages::Uncached => assert!(count - cursor > capacity),
                    PendingMessages::Frames(frames) => {
                        let expected = all[cursor..].iter().take(BATCH_MESSAGES);
                        let cached = frames.iter().map(|frame| &frame.message);
                        assert!(cached.eq(expected), "after {cursor} of {count}");
                    }
                }
            }
        }
    }
}

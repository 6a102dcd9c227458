//! Compares the pages of a room with a list of all its messages. See `contributing/fast-paths.md`.

use squall_chat::{Chat, ChatResponse, HISTORY_MAX, LISTED_MAX, Query};
use squall_node::Random;
use squall_replica::State;

use crate::{TestChat, post_command, serve_command};

fn read_all_pages(group: &TestChat) -> Vec<(u64, String)> {
    let mut messages: Vec<(u64, String)> = Vec::new();
    loop {
        let after = Some(messages.last().map_or(0, |(sequence, _)| *sequence));
        let query = Query::Since { room: "lobby".into(), after, changes: u64::MAX, most: u64::MAX };
        let Ok(ChatResponse::Part(page)) = Chat::query(&group.chat.view(), &query) else {
            panic!("no page after {after:?}");
        };
        if page.messages.is_empty() {
            return messages;
        }
        messages.extend(page.messages.iter().map(|it| (it.sequence, it.content.clone())));
    }
}

#[test]
fn pages_list_every_retained_message_once() {
    let mut group = TestChat::default();
    group.apply(&serve_command(true)).unwrap();

    let mut random = Random::new(1);
    let mut model = Vec::new();
    for sequence in 1..=HISTORY_MAX + 1 {
        let content = random.next_u64().to_string();
        group.apply(&post_command("lobby", &content)).unwrap();
        model.push((sequence, content));

        if [LISTED_MAX, HISTORY_MAX].iter().any(|limit| limit.abs_diff(sequence) <= 1) {
            let evicted = usize::try_from(sequence.saturating_sub(HISTORY_MAX)).unwrap();
            assert!(read_all_pages(&group) == model[evicted..], "{sequence} messages");
        }
    }
}

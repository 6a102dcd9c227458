//! Publish/subscribe across members.

use crate::connection::{Connection, words};
use crate::group::{Group, until};

#[test]
fn subscribers_of_all_members_are_reached_and_counted() {
    let mut group = Group::start("publishing");
    group.ask(0, &["SET", "all", "there"]);
    let [mut publisher, mut first, mut second] =
        [0, 1, 2].map(|at| Connection::open(group.clients[at]));
    first.ask(&[words("SUBSCRIBE news")]);
    second.ask(&[words("SUBSCRIBE news")]);
    let mut expect = |count: usize| {
        let expected = format!("*2\r\n$4\r\nnews\r\n:{count}\r\n").into_bytes();
        until(&format!("{count} subscribers"), || {
            (publisher.ask(&[words("PUBSUB NUMSUB news")])[0] == expected).then_some(())
        });
    };
    expect(2);
    group.ask(0, &["PUBLISH", "news", "hello"]);
    for subscriber in [&mut first, &mut second] {
        assert!(subscriber.messages_until("hello").contains("message"));
    }
    group.stop(2);
    expect(1);
    drop(first);
    expect(0);
}

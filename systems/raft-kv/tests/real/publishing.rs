//! Publish/subscribe across members.

use squall_harness::wait_for_value;

use crate::connection::{Connection, parse_request};
use crate::group::Group;

#[test]
fn subscribers_of_all_members_are_reached_and_counted() {
    let mut group = Group::start("publishing");
    for at in 0..3 {
        group.request_with_retry(at, &["SET", "all", "there"]);
    }
    let [mut publisher, mut first, mut second] =
        [0, 1, 2].map(|at| Connection::open(group.clients[at]));
    first.pipeline(&[parse_request("SUBSCRIBE news")]);
    second.pipeline(&[parse_request("SUBSCRIBE news")]);
    let mut expect = |count: usize| {
        let expected = format!("*2\r\n$4\r\nnews\r\n:{count}\r\n").into_bytes();
        wait_for_value(&format!("{count} subscribers"), || {
            (publisher.pipeline(&[parse_request("PUBSUB NUMSUB news")])[0] == expected)
                .then_some(())
        });
    };
    expect(2);
    group.request_with_retry(0, &["PUBLISH", "news", "hello"]);
    for subscriber in [&mut first, &mut second] {
        assert!(subscriber.read_messages_until("hello").contains("message"));
    }
    group.stop_member(2);
    expect(1);
    drop(first);
    expect(0);
}

//! The chat's rules, each of which can be disabled to show why it is needed.
//!
//! All rules are enabled unless a test disables one.

squall_replica::state_rules! {
    crate::Chat;
    1 Ids "ids"
        "A retried message is stored only once.",
        without "a retried message is stored twice";
    2 OwnIds "own-ids"
        "Message ids are scoped to their sender.",
        without "a message is mistaken for another user's message with the same id";
    3 Count "count"
        "Only a new message gets a sequence number.",
        without "a retried message also uses up a sequence number";
    4 NextPart "next-part"
        "A client that is far behind receives the messages right after its cursor.",
        without "a lagging client gets the newest messages and skips those in between";
    5 After "after"
        "A read after a cursor excludes the message at the cursor.",
        without "the last message is delivered again";
    6 Keep "keep"
        "Messages stay in the history.",
        without "a room keeps only its last five messages";
    7 KeepLast "keep-last"
        "A snapshot contains every message.",
        without "a snapshot omits the newest message of each room";
    8 KeepCount "keep-count"
        "A snapshot records the last sequence number of each room.",
        without "sequence numbers are reused after a restart";
    9 Sender "sender"
        "A message carries the name of its sender.",
        without "a message is attributed to the previous sender";
    10 OwnCount "own-count"
        "Each room numbers its own messages.",
        without "all rooms share one counter";
    11 FirstPlace "first-place"
        "A retry returns the sequence number of the original message.",
        without "a retry returns the sequence number of the newest message";
    12 Append "append"
        "A new message is appended at the end.",
        without "a message is occasionally inserted before the previous one";
}

//! Extreme values in the chat's WebSocket frames.

use super::{ExtremeArgGenerator, assert_alive, restart, sample_count, start_with_memory_limit};
use crate::http_requests::{exchange_frames, wait_until_ready};
use crate::members::Cluster;

const FRAMES: &[&str] = &[
    r#"{"type":"hello","user":<"ada">,"token":<"t">,"last_seq":<0>}"#,
    r#"{"type":"join","room":<"r">,"username":<"ada">}"#,
    r#"{"type":"message","data":{"room":<"r">,"content":<"hi">,"clientMsgId":<"1">}}"#,
    r#"{"type":"resume","room":<"r">,"last_seq":<0>}"#,
    r#"{"type":"history","room":<"r">,"since":<0>,"limit":<9>}"#,
    r#"{"type":"history","room":<"r">,"before":<9>}"#,
    r#"{"type":"presence","room":<"r">}"#,
    r#"{"type":"typing","room":<"r">,"isTyping":<true>}"#,
    r#"{"type":"private","to":<"ada">,"content":<"hi">,"clientMsgId":<"2">}"#,
    r#"{"type":"clear_history","room":<"r">}"#,
    r#"{"type":"leave","room":<"r">}"#,
    r#"{"type":<"ping">,"data":<{}>}"#,
];
const FINAL_FRAMES: [&str; 2] = [
    r#"{"type":"join","room":"last"}"#,
    r#"{"type":"message","data":{"room":"last","content":"bye","clientMsgId":"farewell"}}"#,
];

#[test]
fn the_chat_survives() {
    let mut cluster = Cluster::for_system("chat", 1);
    let address = cluster.addresses()[0];
    start_with_memory_limit(&mut cluster, "");
    wait_until_ready(address, "/rooms");
    let mut draw = ExtremeArgGenerator::new("websocket");
    for _ in 0..sample_count(20) {
        // Skip oversized frames, which would just close the connection.
        let frames =
            FRAMES.iter().map(|frame| draw.fill_template(frame, ExtremeArgGenerator::random_json));
        let frames: Vec<_> = frames.filter(|frame| frame.len() < 65_536).collect();
        let frames: Vec<_> = frames.iter().map(String::as_str).chain(FINAL_FRAMES).collect();
        let heard = exchange_frames(address, &frames, "farewell");
        assert_alive(&mut cluster, &frames.join("\n"));
        assert!(heard.contains("farewell"), "{:.2000}\n{heard:.2000}", frames.join("\n"));
    }
    restart(&mut cluster, "");
    wait_until_ready(address, "/rooms");
}

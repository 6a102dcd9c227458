//! Compares the decoder with the results that real clients of gRPC received from real servers.

use serde_json::Value;

use super::PREFACE;
use crate::recorded::{bursts, decode, items, parse};
use crate::{Call, Outcome};

fn describe(messages: &Value) -> String {
    let describe = |it: &Value| match it.as_u64() {
        Some(number) => format!("{{1: {number}}}"),
        None => "(100004 bytes)".to_owned(),
    };
    items(messages).iter().map(describe).collect()
}

fn check_call(sent: &Value, received: &Value, calls: &[Call], name: &Value) {
    let path = sent["path"].as_str().unwrap();
    let mut requests = String::new();
    let mut responses = String::new();
    let mut has_error = false;
    for call in calls.iter().filter(|it| it.request.text.as_ref().unwrap().contains(path)) {
        let mut response = Some(&call.request);
        if call.from == 0 {
            requests += call.request.text.as_ref().unwrap();
            response = call.response.as_ref();
        }
        responses.extend(response.map(|it| it.text.clone().unwrap()));
        has_error |= response.is_some_and(|it| it.outcome == Outcome::Error);
    }

    let strip = |text: &str| {
        let extras = [path, "(same stream)", "cancels", ", for", "OK", " "];
        extras.iter().fold(text.to_owned(), |text, it| text.replace(it, ""))
    };
    let context = format!("{name}: {requests} => {responses}, not {received}");
    assert_eq!(strip(&requests), strip(&describe(&sent["requests"])), "{context}");

    let [status, details] = [1, 2].map(|at| received[at].as_str().unwrap());
    // Either side may notice a deadline first.
    if status == "DEADLINE_EXCEEDED" {
        assert!(has_error || requests.contains("cancels") && responses.is_empty(), "{context}");
        return;
    }
    let error = if status == "OK" { String::new() } else { format!("{status}: {details}") };
    assert_eq!(strip(&responses), strip(&(describe(&received[0]) + &error)), "{context}");
    assert!(!responses.is_empty() && has_error == (status != "OK"), "{context}");
}

#[test]
fn every_call_has_the_messages_and_the_status_that_its_client_received() {
    let all = parse(include_str!("recordings.jsonl"));
    assert_eq!(all.len(), 6);
    for (recording, part_bytes) in all.iter().flat_map(|it| [(it, usize::MAX), (it, 23)]) {
        let calls = decode(&bursts(recording), part_bytes);
        let [sent, received] =
            ["steps", "received"].map(|it| items(&recording[it]).iter().flat_map(items));
        for (sent, received) in sent.zip(received) {
            check_call(sent, received, &calls, &recording["name"]);
        }
    }
}

fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, u8::try_from(payload.len()).unwrap(), kind, flags, 0, 0, 0, 1], payload].concat()
}

#[test]
fn continued_headers_pushes_and_padding_do_not_end_the_decoding() {
    let request = [PREFACE, &frame(1, 1, b"\x82\x04\x02/"), &frame(9, 4, b"a")].concat();
    let response =
        [frame(5, 4, b"\0\0\0\x02\x82\x84"), frame(1, 4, b"\x88"), frame(0, 9, b"\x02hi\0\0")];
    for part_bytes in [1, usize::MAX] {
        let calls = decode(&[(true, request.clone()), (false, response.concat())], part_bytes);
        assert_eq!(calls[0].request.text.as_deref(), Some("GET /a"));
        assert_eq!(calls[0].response.as_ref().unwrap().text.as_deref(), Some("200 hi"));
    }
}

#[test]
fn bytes_that_are_not_decoded_do_not_answer_an_open_stream() {
    let request = [PREFACE, &frame(1, 5, b"\x82\x84")].concat();
    let calls = decode(&[(true, request), (false, frame(1, 4, b"\x3f"))], usize::MAX);
    assert!(calls[0].response.is_none() && calls[1].request.text.is_none(), "{calls:?}");
}

//! Parsing of Redis requests that arrive whole or in fragments.

use proptest::prelude::*;
use squall_wire::resp::{ParseState, read_request};

fn arbitrary_args() -> impl Strategy<Value = Vec<Vec<u8>>> {
    prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 1..6)
}

fn encode_request(parts: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = format!("*{}\r\n", parts.len()).into_bytes();
    for part in parts {
        bytes.extend_from_slice(format!("${}\r\n", part.len()).as_bytes());
        bytes.extend_from_slice(part);
        bytes.extend_from_slice(b"\r\n");
    }
    bytes
}

proptest! {
    /// A request parses the same however it is fragmented, and the bytes after it are not consumed.
    #[test]
    fn fragmented_request_parses_like_a_whole_one(
        parts in arbitrary_args(),
        steps in prop::collection::vec(1_usize..30, 1..9),
    ) {
        let mut bytes = encode_request(&parts);
        let end = bytes.len();
        bytes.extend_from_slice(b"*1\r\n$4\r\nPING\r\n");
        let (mut partial, mut upto, mut steps) =
            (ParseState::default(), 0, steps.into_iter().cycle());
        let request = loop {
            if let Some(request) = read_request(&mut partial, &bytes[..upto]).unwrap() {
                break request;
            }
            prop_assert!(upto < end, "a whole request is read");
            upto = (upto + steps.next().unwrap()).min(bytes.len());
        };
        prop_assert_eq!(request.used, end);
        let found: Vec<_> = request.parts.into_iter().map(|part| bytes[part].to_vec()).collect();
        prop_assert_eq!(found, parts);
        let next = read_request(&mut partial, &bytes[end..]).unwrap().unwrap();
        prop_assert_eq!(next.parts.len(), 1);
    }

    /// Arbitrary bytes parse as a request, an incomplete request, or an error.
    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let bytes = [&b"*3\r\n"[..], &bytes].concat();
        read_request(&mut ParseState::default(), &bytes).ok();
    }
}

/// Parsed bytes are not scanned again, so incremental parsing costs no more than parsing all at
/// once.
#[test]
fn a_long_request_in_small_pieces_is_read_once() {
    let parts = vec![Vec::new(); 200_000];
    let bytes = encode_request(&parts);
    let mut partial = ParseState::default();
    for upto in 0..bytes.len() {
        assert_eq!(read_request(&mut partial, &bytes[..upto]), Ok(None));
    }
    assert_eq!(read_request(&mut partial, &bytes).unwrap().unwrap().parts.len(), parts.len());
}

#[test]
fn quotes_group_words_in_inline_commands() {
    let read = |line: &str| -> Result<Vec<String>, String> {
        let request = read_request(&mut ParseState::default(), line.as_bytes());
        let request = request.map_err(|error| error.to_string())?.unwrap();
        Ok(request.parts.into_iter().map(|part| line[part].to_owned()).collect())
    };
    assert_eq!(read("SET k \"a b\" ''\r\n").unwrap(), ["SET", "k", "a b", ""]);
    for line in ["SET k \"a b\n", "SET k a\"b\n", "SET k \"a\"b\n", "SET k it's\n"] {
        assert_eq!(read(line).unwrap_err(), "Protocol error: unbalanced quotes in request");
    }
}

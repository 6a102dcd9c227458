//! Binary bodies round-trip, and arbitrary bytes decode to a value or an error.

use proptest::prelude::*;
use squall_node::WireError;
use squall_node::binary::{Reader, put_bytes, put_u32, put_u64};

type Fields = (u8, u32, u64, String, Vec<u8>);

fn encode_fields((a, b, c, text, bytes): &Fields) -> Vec<u8> {
    let mut out = vec![*a];
    put_u32(&mut out, *b);
    put_u64(&mut out, *c);
    put_bytes(&mut out, text.as_bytes());
    put_bytes(&mut out, bytes);
    out
}

fn decode_fields(bytes: &[u8]) -> Result<Fields, WireError> {
    let mut from = Reader::new(bytes);
    let fields = (from.u8()?, from.u32()?, from.u64()?, from.text()?, from.bytes()?.to_vec());
    from.end()?;
    Ok(fields)
}

proptest! {
    #[test]
    fn fields_round_trip(fields: Fields) {
        let bytes = encode_fields(&fields);
        prop_assert_eq!(decode_fields(&bytes), Ok(fields));
        for end in 0..bytes.len() {
            prop_assert!(decode_fields(&bytes[..end]).is_err(), "cut at {}", end);
        }
        let more = [&bytes[..], b"x"].concat();
        prop_assert_eq!(decode_fields(&more), Err(WireError::Malformed("1 bytes too many".into())));
    }

    #[test]
    fn any_bytes_give_a_value_or_an_error(bytes: Vec<u8>) {
        if let Ok(fields) = decode_fields(&bytes) {
            prop_assert_eq!(encode_fields(&fields), bytes);
        }
    }
}

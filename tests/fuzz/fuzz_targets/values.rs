//! Parses arbitrary bytes as JSON and as EDN. Every value that parses must survive a round trip.
#![no_main]

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use libfuzzer_sys::fuzz_target;
use squall_history::Value;

fuzz_target!(|text: &[u8]| {
    if let Ok(value) = Value::from_json(text) {
        assert_round_trip(&value, &value.to_json(), Value::from_json);
    }
    if let Ok(value) = Value::from_edn(text) {
        assert_round_trip(&value, &value.to_edn(), Value::from_edn);
        assert_round_trip(&value, &value.to_edn_pretty(), Value::from_edn);
    }
});

fn assert_round_trip<E: std::fmt::Debug>(
    value: &Value,
    text: &str,
    read: fn(String) -> Result<Value, E>,
) {
    let reparsed = read(text.to_owned()).expect("a serialized value can be parsed");
    assert_eq!(*value, reparsed, "written as {text}");
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    assert_eq!(
        hasher.hash_one(value),
        hasher.hash_one(&reparsed),
        "equal values have equal hashes"
    );
}

//! Decodes the sessions that `tests/{grpc,mysql,postgres}/record.py` have recorded.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::{Call, Decoder, Transfer};

pub(super) fn parse(lines: &str) -> Vec<Value> {
    lines.lines().map(|it| serde_json::from_str(it).unwrap()).collect()
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().unwrap()
}

/// Returns the bytes of each burst, and whether the client has sent it.
pub(super) fn bursts(recording: &Value) -> Vec<(bool, Vec<u8>)> {
    let decode = |burst: &Value| {
        // `*N*` stands for N times `xxx`.
        let parts = burst[1].as_str().unwrap().split('*').enumerate();
        let text = String::from_iter(parts.map(|(index, part)| match index % 2 {
            0 => part.to_owned(),
            _ => "eHh4".repeat(part.parse().unwrap()),
        }));
        (burst[0] == "client", STANDARD.decode(text).unwrap())
    };
    items(&recording["bursts"]).iter().map(decode).collect()
}

/// After the first, each burst arrives in parts of at most `part_bytes`.
pub(super) fn decode(bursts: &[(bool, Vec<u8>)], part_bytes: usize) -> Vec<Call> {
    let mut decoder = Decoder::default();
    for (mark, (is_request, bytes)) in bursts.iter().enumerate() {
        for (index, part) in
            bytes.chunks(if mark == 0 { usize::MAX } else { part_bytes }).enumerate()
        {
            let to = usize::from(*is_request);
            let transfer = Transfer {
                end: to as u64,
                to,
                starts_burst: index == 0,
                length: part.len(),
                bytes: part.to_vec(),
            };
            decoder.add_transfer(mark, 1 - to, &transfer);
        }
    }
    decoder.finish()
}

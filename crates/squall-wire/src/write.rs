//! Writes messages as lines. Optional whitespace is omitted, because the widely used Go library
//! fails on long lines.

use std::io::Write;

/// Appends a message to a node as one line. `body` must be JSON, and is copied verbatim.
pub fn write_line(out: &mut Vec<u8>, id: u64, src: &str, dest: &str, body: &[u8]) {
    out.extend_from_slice(b"{\"id\":");
    push_number(out, id);
    out.push(b',');
    write_envelope(out, src, dest, body);
}

/// Appends a message from a node as one line. Such messages have no `id`.
pub fn write_node_line(out: &mut Vec<u8>, src: &str, dest: &str, body: &[u8]) {
    out.push(b'{');
    write_envelope(out, src, dest, body);
}

fn write_envelope(out: &mut Vec<u8>, src: &str, dest: &str, body: &[u8]) {
    out.reserve(src.len() + dest.len() + body.len() + 32);
    out.extend_from_slice(b"\"src\":");
    push_json_string(out, src);
    out.extend_from_slice(b",\"dest\":");
    push_json_string(out, dest);
    out.extend_from_slice(b",\"body\":");
    out.extend_from_slice(body);
    out.extend_from_slice(b"}\n");
}

/// Appends a JSON string.
pub(crate) fn push_json_string(out: &mut Vec<u8>, text: &str) {
    if text.bytes().all(|b| b >= b' ' && b != b'"' && b != b'\\') {
        out.push(b'"');
        out.extend_from_slice(text.as_bytes());
        out.push(b'"');
        return;
    }
    serde_json::to_writer(out, text).expect("writing a string to a Vec cannot fail");
}

/// Appends a number.
pub(crate) fn push_number(out: &mut Vec<u8>, number: u64) {
    write!(out, "{number}").expect("writing to a Vec cannot fail");
}

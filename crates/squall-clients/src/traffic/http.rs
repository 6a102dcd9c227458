//! HTTP/1.1 messages as text.

use httparse::{EMPTY_HEADER, Header, Request, Response, Status};

use super::text::{MASK, describe_or_size, find_secret_name, mask_secrets};
use super::{Decoded, Protocol};

const HEADERS_MAX: usize = 100;
/// Of a larger body, only the size is shown.
const BODY_BYTES_MAX: usize = 16 << 10;
/// Only headers whose names contain one of these are shown. Any other may hold a secret.
const SHOWN_HEADERS: [&str; 7] =
    ["idempoten", "request-id", "correlation", "if-", "etag", "retry", "authorization"];

pub(super) struct Http {
    pub(super) is_verbatim: bool,
}

pub(super) fn is_start(bytes: &[u8]) -> bool {
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut request = Request::new(&mut headers);
    request.parse(bytes).is_ok() && request.version.is_some()
}

impl Protocol for Http {
    fn request(&mut self, bytes: &[u8]) -> Decoded {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut request = Request::new(&mut headers);
        match request.parse(bytes) {
            Ok(Status::Complete(used)) => {
                let path = request.path.unwrap_or_default();
                let path = if self.is_verbatim { path.into() } else { mask_secrets(path) };
                let start = format!("{} {path}", request.method.unwrap_or_default());
                describe(start, request.headers, used, &bytes[used..], false, self.is_verbatim)
            }
            Ok(Status::Partial) => Decoded::Incomplete,
            Err(_) => Decoded::Invalid,
        }
    }

    fn response(&mut self, bytes: &[u8], request: &str) -> Decoded {
        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut response = Response::new(&mut headers);
        let used = match response.parse(bytes) {
            Ok(Status::Complete(used)) => used,
            Ok(Status::Partial) => return Decoded::Incomplete,
            Err(_) => return Decoded::Invalid,
        };
        let path = request.split(' ').nth(1).unwrap_or_default();
        let is_secret = find_secret_name(path).is_some() || path.contains("login");
        match response.code.unwrap_or(0) {
            100 | 102 | 103 => Decoded::Used(used, None),
            code if request.starts_with("HEAD ") || [101, 204, 304].contains(&code) => {
                Decoded::Used(used, Some(code.to_string()))
            }
            code if is_secret && !self.is_verbatim => Decoded::Head(format!("{code} {MASK}")),
            code => describe(
                code.to_string(),
                response.headers,
                used,
                &bytes[used..],
                true,
                self.is_verbatim,
            ),
        }
    }
}

/// Describes a message whose head has `used` bytes, and is followed by `rest`.
fn describe(
    mut text: String,
    headers: &[Header<'_>],
    used: usize,
    rest: &[u8],
    is_response: bool,
    is_verbatim: bool,
) -> Decoded {
    let mut length = (!is_response).then_some(0);
    let mut is_chunked = false;
    for header in headers {
        let name = header.name.to_ascii_lowercase();
        let value = String::from_utf8_lossy(header.value);
        is_chunked |= name == "transfer-encoding";
        if name == "content-length" {
            length = value.parse().ok();
        } else if !is_verbatim && SHOWN_HEADERS.iter().any(|part| name.contains(part)) {
            let value = if find_secret_name(&name).is_some() { MASK } else { &value };
            text.push_str(&format!(" [{}: {value}]", header.name));
        }
    }
    let with_body = |body: &[u8]| match is_verbatim {
        true => format!("{text} {}", String::from_utf8_lossy(body)),
        false => format!("{text} {}", describe_or_size(body)).trim_end().to_owned(),
    };
    let body = match length {
        _ if is_chunked && rest.len() > BODY_BYTES_MAX => return Decoded::Head(text + " …"),
        _ if is_chunked => join_chunks(rest),
        Some(length) if length > BODY_BYTES_MAX && !is_verbatim => {
            return Decoded::Head(format!("{text} ({length} bytes)"));
        }
        Some(length) => rest.get(..length).map(|body| (length, body.to_vec())),
        // The body ends with the connection.
        None => return Decoded::Head(with_body(rest)),
    };
    body.map_or(Decoded::Incomplete, |(size, body)| {
        Decoded::Used(used + size, Some(with_body(&body)))
    })
}

/// Returns the encoded size and the contents of a chunked body, if it is complete.
fn join_chunks(bytes: &[u8]) -> Option<(usize, Vec<u8>)> {
    let mut body = Vec::new();
    let mut rest = bytes;
    loop {
        let Ok(Status::Complete((start, size))) = httparse::parse_chunk_size(rest) else {
            return None;
        };
        let (chunk, after) = rest[start..].split_at_checked(usize::try_from(size).ok()?)?;
        body.extend(chunk);
        rest = after.get("\r\n".len()..)?;
        if size == 0 {
            return Some((bytes.len() - rest.len(), body));
        }
    }
}

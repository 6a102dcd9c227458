//! The changes that a proxy makes to a message's head (RFC 9110 §7.6).

use std::time::Duration;

use hyper::header::{
    CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, EXPECT, Entry, HOST, HeaderMap, HeaderName,
    HeaderValue, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION, TE, TRANSFER_ENCODING, UPGRADE,
};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode, Uri, Version};

use crate::server::Client;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");
/// Maximum length of `X-Forwarded-For`. A request in a loop of proxies soon exceeds it.
const FORWARDED_BYTES_MAX: usize = 512;

fn is_hop_by_hop(name: &HeaderName) -> bool {
    [CONNECTION, TE, TRANSFER_ENCODING, UPGRADE, PROXY_AUTHENTICATE, PROXY_AUTHORIZATION]
        .contains(name)
        || ["keep-alive", "proxy-connection"].contains(&name.as_str())
}

/// Returns the elements of a comma-separated header.
pub(crate) fn split_header_list<'h>(
    headers: &'h HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'h str> + use<'h> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

/// Returns whether a response is a stream of server-sent events, which may be silent for long.
pub(crate) fn is_event_stream(headers: &HeaderMap) -> bool {
    const EVENT_STREAM: &[u8] = b"text/event-stream";
    let start =
        headers.get(CONTENT_TYPE).and_then(|value| value.as_bytes().get(..EVENT_STREAM.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(EVENT_STREAM))
}

/// Returns how long a back end says that it keeps an idle connection open.
pub(crate) fn keep_alive_timeout(headers: &HeaderMap) -> Option<Duration> {
    let mut parameters =
        split_header_list(headers, &KEEP_ALIVE).filter_map(|it| it.split_once('='));
    let (_, seconds) = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("timeout"))?;
    seconds.trim_matches([' ', '"']).parse().ok().map(Duration::from_secs)
}

/// Removes the headers that apply only to one connection.
pub(crate) fn remove_hop_by_hop(headers: &mut HeaderMap) {
    if !headers.keys().any(is_hop_by_hop) {
        return;
    }
    let named = split_header_list(headers, &CONNECTION).filter(|name| headers.contains_key(*name));
    let named = named.filter_map(|name| name.parse().ok()).filter(|name| name != HOST);
    let mut names: Vec<HeaderName> = named.collect();
    names.extend(headers.keys().filter(|name| is_hop_by_hop(name)).cloned());
    // The message is framed anew, so a contradictory length must not reach the next hop.
    names.extend(headers.contains_key(TRANSFER_ENCODING).then_some(CONTENT_LENGTH));
    for name in names {
        headers.remove(name);
    }
}

/// Marks a message as part of a WebSocket handshake.
pub(crate) fn add_websocket_upgrade(headers: &mut HeaderMap) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
}

/// Validates a client's request, and rewrites it for a back end. Returns whether it asks for a
/// WebSocket. No other protocol is tunneled, since its requests would bypass the proxy.
pub(crate) fn prepare_request(
    head: &mut Parts,
    client: &Client,
) -> Result<bool, (StatusCode, &'static str)> {
    let headers = &mut head.headers;
    let hosts = headers.get_all(HOST).iter().count();
    if head.method == Method::CONNECT {
        return Err((StatusCode::NOT_IMPLEMENTED, "CONNECT is not supported"));
    } else if hosts > 1 || hosts == 0 && head.version == Version::HTTP_11 {
        return Err((StatusCode::BAD_REQUEST, "A request needs exactly one Host header"));
    } else if split_header_list(headers, &TRANSFER_ENCODING)
        .any(|it| !it.eq_ignore_ascii_case("chunked"))
    {
        return Err((StatusCode::NOT_IMPLEMENTED, "The only supported transfer coding is chunked"));
    }
    if let Some(authority) = head.uri.authority() {
        let host = HeaderValue::from_str(authority.as_str());
        headers.insert(HOST, host.map_err(|_| (StatusCode::BAD_REQUEST, "The host is invalid"))?);
        head.uri = head.uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
    }
    let is_websocket =
        split_header_list(headers, &UPGRADE).any(|it| it.eq_ignore_ascii_case("websocket"));
    remove_hop_by_hop(headers);
    if is_websocket {
        add_websocket_upgrade(headers);
    }
    if head.version != Version::HTTP_11 {
        headers.remove(EXPECT);
    }
    // The cache varies by this header, so it also keeps the two schemes apart.
    if client.is_tls {
        headers.insert(FORWARDED_PROTO, HeaderValue::from_static("https"));
    } else {
        // A proxy in front, which may have terminated TLS, knows better.
        headers.entry(FORWARDED_PROTO).or_insert(HeaderValue::from_static("http"));
    }
    head.version = Version::HTTP_11;
    match headers.entry(FORWARDED_FOR) {
        Entry::Vacant(entry) => drop(entry.insert(client.ip.clone())),
        Entry::Occupied(mut entry) => {
            let chain: Vec<_> =
                entry.iter().chain([&client.ip]).map(HeaderValue::as_bytes).collect();
            let chain = HeaderValue::from_bytes(&chain.join(&b", "[..])).ok();
            let chain = chain.filter(|chain| chain.len() <= FORWARDED_BYTES_MAX);
            entry.insert(chain.ok_or((StatusCode::LOOP_DETECTED, "X-Forwarded-For is too long"))?);
        }
    }
    Ok(is_websocket)
}

//! Drafts the headers that an application's own scripts have set.

use serde_json::{Map, Value, json};
use squall_config::template;
use squall_terminal::secrets::{mask, split_name};

use super::{Drafter, secrets};

/// Browsers, proxies and tracing libraries add these headers, and some look like tokens.
#[rustfmt::skip]
const BROWSER_HEADERS: &[&str] = &[
    "alt-used", "b3", "baggage", "cache-control", "connection", "cookie", "dnt", "early-data",
    "expect", "host", "hx-current-url", "if-modified-since", "if-none-match", "if-range",
    "keep-alive", "newrelic", "origin", "pragma", "priority", "purpose", "referer", "te",
    "transfer-encoding", "upgrade", "user-agent", "via", "x-client-data",
];
/// The prefixes of further such headers.
#[rustfmt::skip]
const BROWSER_PREFIXES: &[&str] = &[
    ":", "accept-", "access-control-", "content-", "proxy-", "sec-", "sentry-", "trace", "upgrade-",
    "x-amzn-trace-", "x-b3-", "x-browser-", "x-datadog-", "x-forwarded-",
];
/// Parts of the names of the headers whose value is new in each request.
const UNIQUE_NAMES: [&str; 3] = ["idempotency", "request-id", "correlation-id"];
/// With one of these words in its name, a header may prove an identity, however plain its value.
#[rustfmt::skip]
const IDENTITY_WORDS: &[&str] = &[
    "access", "authentication", "code", "email", "hmac", "identity", "key", "login", "nonce", "sid",
    "sig", "sign", "ticket", "user", "username",
];
/// A value with one of these characters has a structure, such as that of a URL or of JSON, whose
/// parts may be secret.
const STRUCTURE_MARKS: [char; 4] = ['?', '%', '"', '@'];

/// Returns whether a header is one that the application did not choose.
pub(super) fn is_from_browser(name: &str) -> bool {
    BROWSER_HEADERS.contains(&name)
        || BROWSER_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

impl Drafter<'_> {
    /// Returns a request's own headers. Its tokens become headers of every request.
    pub(super) fn draft_headers(&mut self, index: usize) -> Map<String, Value> {
        let exchange = &self.exchanges[index];
        let mut own = Map::new();
        for (name, value) in &exchange.headers {
            let is_default = name == "accept" && (value == "*/*" || value.starts_with("text/html"));
            if is_from_browser(name) || is_default || value.is_empty() {
                continue;
            }

            let is_identity = split_name(name).iter().any(|word| IDENTITY_WORDS.contains(&&**word));
            if UNIQUE_NAMES.iter().any(|part| name.contains(part)) {
                own.insert(name.clone(), json!("{request_id}"));
            } else if secrets::is_secret(name, "named", &[]) {
                self.add_token_header(index, name, value);
            } else if value.contains(STRUCTURE_MARKS) {
                self.omitted_headers.insert(mask(name).into_owned());
            } else if is_identity || self.is_private(name, value) {
                own.insert(name.clone(), json!(self.hide(index, name, value)));
            } else {
                own.insert(name.clone(), json!(template::escape(value)));
            }
        }
        own
    }

    fn add_token_header(&mut self, index: usize, name: &str, value: &str) {
        if self.headers.contains_key(name) {
            return;
        }
        let text = match value.split_once(' ').filter(|_| name == "authorization") {
            Some((scheme, token)) => format!("{scheme} {}", self.hide(index, name, token)),
            None => self.hide(index, name, value),
        };
        self.headers.insert(name.to_owned(), json!(text));
    }
}

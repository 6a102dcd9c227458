//! Chooses the application among the hosts of a recording.
//!
//! The other hosts serve embedded frames, trackers or logins. The order of the requests is weak
//! evidence, because a recording can start on a page that is already open.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use http::Uri;

use super::credentials::has_password;
use super::has_word;
use super::personal::is_login_path;
use super::recording::{Exchange, find};

/// A write whose path has one of these segments probably reports to a tracker.
#[rustfmt::skip]
const TRACKER_WORDS: &[&str] = &[
    "analytics", "beacon", "collect", "envelope", "metrics", "ping", "pixel", "rum", "telemetry",
    "track",
];
/// The weight of a login in [`Evidence::activity`]. A route that is only read has the weight 1.
const LOGIN_WEIGHT: usize = 3;
/// The weight of a route that is written to.
const WRITE_WEIGHT: usize = 2;

/// The signs that a site or a host is the application.
struct Evidence {
    /// Whether it received a login for its own use, unlike an identity provider.
    has_own_login: bool,
    /// Whether it appeared only within the pages of other sites.
    is_embedded: bool,
    /// The number of routes that were written to, apart from logins and reports.
    writes: usize,
    /// The weighted number of its routes.
    activity: usize,
}

/// Returns the application's host, unless there is no exchange.
pub(super) fn choose_host(exchanges: &[Exchange]) -> Option<String> {
    // Among equal candidates, `min_by_key` returns the one that was recorded first.
    let mut hosts: Vec<&str> = Vec::new();
    for exchange in exchanges {
        if !hosts.contains(&exchange.host.as_str()) {
            hosts.push(&exchange.host);
        }
    }

    let best = hosts.iter().copied().min_by_key(|host| {
        let own_site = site(host);
        let own = Vec::from_iter(exchanges.iter().filter(|other| site(&other.host) == own_site));
        let evidence = Evidence::new(&own);
        Reverse((evidence.has_own_login, !evidence.is_embedded, evidence.activity, evidence.writes))
    })?;

    // The API may have another port or subdomain than the page.
    let related = hosts.iter().copied().filter(|host| site(host) == site(best));
    let host = related.min_by_key(|host| {
        let own = Vec::from_iter(exchanges.iter().filter(|other| other.host == *host));
        let evidence = Evidence::new(&own);
        Reverse((evidence.has_own_login && evidence.writes > 0, evidence.writes, evidence.activity))
    });
    host.map(str::to_owned)
}

impl Evidence {
    fn new(exchanges: &[&Exchange]) -> Self {
        let mut reads = BTreeSet::new();
        let mut writes = BTreeSet::new();
        let mut has_login = false;
        for exchange in exchanges {
            if has_password(exchange) {
                has_login = true;
            } else if exchange.is_read() {
                reads.insert(exchange.path.clone());
            } else if !is_report(exchange) && !is_login_path(&exchange.path) {
                writes.insert(exchange.path.clone());
            }
        }

        let is_embedded = exchanges.iter().any(|exchange| is_within_other_site(exchange))
            && !exchanges.iter().any(|exchange| is_top_level(exchange));

        // An identity provider sends the user back, or serves the scripts of another site.
        let redirects_away = exchanges.iter().any(|exchange| {
            is_other_site(find(&exchange.response_headers, "location"), &exchange.host)
        });
        let is_provider = writes.is_empty() && (redirects_away || is_embedded);
        let has_own_login = has_login && !is_provider;

        let login = if has_own_login { LOGIN_WEIGHT } else { 0 };
        let activity = login + WRITE_WEIGHT * writes.len() + reads.len();
        Self { has_own_login, is_embedded, writes: writes.len(), activity }
    }
}

fn is_report(exchange: &Exchange) -> bool {
    find(&exchange.headers, "sec-fetch-mode") == Some("no-cors")
        || has_word(&exchange.path, TRACKER_WORDS)
}

/// Returns whether a request loaded a page into the window itself.
fn is_top_level(exchange: &Exchange) -> bool {
    match find(&exchange.headers, "sec-fetch-dest") {
        Some(destination) => destination == "document",
        // Browsers send that header only to secure origins.
        None => exchange.is_html(),
    }
}

/// Returns whether a request loaded a frame, or came from a page of another site.
fn is_within_other_site(exchange: &Exchange) -> bool {
    let header = |name: &str| find(&exchange.headers, name);
    matches!(header("sec-fetch-dest"), Some("embed" | "frame" | "iframe" | "object"))
        || is_other_site(header("origin").or_else(|| header("referer")), &exchange.host)
}

/// Returns whether there is an absolute URL that belongs to another site than `host`.
fn is_other_site(url: Option<&str>, host: &str) -> bool {
    let Some(url) = url.and_then(|url| url.parse::<Uri>().ok()) else { return false };
    url.scheme().is_some() && url.authority().is_some_and(|own| site(own.as_str()) != site(host))
}

/// Returns the last two labels of a host's name.
fn site(host: &str) -> Vec<&str> {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let is_local = ["localhost", "127.0.0.1", "[::1]"].contains(&name);
    if is_local { Vec::new() } else { name.rsplit('.').take(2).collect() }
}

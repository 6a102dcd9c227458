//! The cookies of one client (RFC 6265).
//!
//! The nodes of a cluster are one site, like replicas behind a load balancer that ends TLS.
//! `Domain` and `Secure` are therefore ignored. All times are milliseconds since 1970.

use squall_collections::sort;
use std::cmp::Reverse;
use std::time::UNIX_EPOCH;

use cookie::Cookie;
use hyper::HeaderMap;
use hyper::header::{DATE, SET_COOKIE};

/// Maximum number of cookies, as in Chrome. A further one replaces the oldest.
const COOKIES_MAX: usize = 180;
/// Maximum size of a cookie's name and value. Browsers ignore a larger cookie.
const COOKIE_BYTES_MAX: usize = 4_096;

#[derive(Default)]
pub(super) struct Jar {
    /// In the order of their creation.
    cookies: Vec<StoredCookie>,
}

struct StoredCookie {
    name: String,
    value: String,
    path: String,
    expires_ms: i128,
}

impl Jar {
    /// Stores the cookies of the response to a request for `path`.
    pub(super) fn store(&mut self, headers: &HeaderMap, path: &str, now_ms: i128) {
        // Like Chrome, measure `Expires` against the server's clock, which may be skewed.
        let date = headers.get(DATE).and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| httpdate::parse_http_date(date).ok());
        let date = date.and_then(|date| date.duration_since(UNIX_EPOCH).ok());
        let server_ms = date.map_or(now_ms, |date| i128::from(date.as_secs()) * 1_000);

        for header in headers.get_all(SET_COOKIE) {
            let Ok(cookie) = Cookie::parse(String::from_utf8_lossy(header.as_bytes())) else {
                continue;
            };
            if cookie.name().len() + cookie.value().len() > COOKIE_BYTES_MAX {
                continue;
            }

            let expires_ms = match (cookie.max_age(), cookie.expires_datetime()) {
                (Some(age), _) => now_ms + age.whole_milliseconds(),
                (None, Some(end)) => now_ms + i128::from(end.unix_timestamp()) * 1_000 - server_ms,
                (None, None) => i128::MAX,
            };
            let own_path = cookie.path().filter(|own| own.starts_with('/'));
            self.insert(StoredCookie {
                name: cookie.name().to_owned(),
                value: cookie.value().to_owned(),
                path: own_path.unwrap_or_else(|| default_path(path)).to_owned(),
                expires_ms,
            });
        }

        // A server deletes a cookie by replacing it with one that has expired.
        self.cookies.retain(|cookie| cookie.expires_ms > now_ms);
        self.cookies.drain(..self.cookies.len().saturating_sub(COOKIES_MAX));
    }

    fn insert(&mut self, new: StoredCookie) {
        match self.cookies.iter_mut().find(|old| old.name == new.name && old.path == new.path) {
            Some(old) => *old = new,
            None => self.cookies.push(new),
        }
    }

    /// Returns the value of the `Cookie` header for a request. It is empty if no cookie applies.
    pub(super) fn header(&self, path: &str, now_ms: i128) -> String {
        let mut cookies = Vec::from_iter(self.cookies.iter());
        cookies.retain(|cookie| cookie.expires_ms > now_ms && is_within(path, &cookie.path));
        sort::by_key(&mut cookies, |cookie| Reverse(cookie.path.len()));
        let pairs = cookies.iter().map(|cookie| format!("{}={}", cookie.name, cookie.value));
        Vec::from_iter(pairs).join("; ")
    }

    /// Returns the value of the newest cookie with this name.
    pub(super) fn get(&self, name: &str, now_ms: i128) -> Option<&str> {
        let mut live = self.cookies.iter().filter(|cookie| cookie.expires_ms > now_ms);
        live.rfind(|cookie| cookie.name == name).map(|cookie| cookie.value.as_str())
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.cookies.iter().map(|cookie| cookie.value.as_str())
    }
}

/// Returns the directory of a request's path (section 5.1.4).
fn default_path(path: &str) -> &str {
    match path.rfind('/') {
        None | Some(0) => "/",
        Some(end) => &path[..end],
    }
}

fn is_within(path: &str, scope: &str) -> bool {
    let rest = path.strip_prefix(scope);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || scope.ends_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receive(jar: &mut Jar, path: &str, headers: &[(&'static str, &str)]) {
        let headers =
            headers.iter().map(|(name, text)| (name.parse().unwrap(), text.parse().unwrap()));
        jar.store(&headers.collect(), path, 0);
    }

    #[test]
    fn cookies_expire_by_the_given_clock() {
        let mut jar = Jar::default();
        let headers = [
            ("date", "Mon, 01 Jan 2001 00:00:00 GMT"),
            ("set-cookie", "a=1; Max-Age=5; Expires=Mon, 01 Jan 2001 01:00:00 GMT"),
            ("set-cookie", "b=2; Expires=Mon, 01 Jan 2001 00:00:10 GMT; Secure; Domain=shop.test"),
            ("set-cookie", "c=3"),
        ];
        receive(&mut jar, "/", &headers);

        assert_eq!(jar.header("/", 4_999), "a=1; b=2; c=3");
        assert_eq!(jar.header("/", 5_000), "b=2; c=3");
        assert_eq!(jar.header("/", 10_000), "c=3");
        assert_eq!(jar.get("b", 10_000), None);
    }

    #[test]
    fn cookies_are_scoped_replaced_and_deleted() {
        let mut jar = Jar::default();
        receive(&mut jar, "/cart/add", &[("set-cookie", "a=1; Path=/"), ("set-cookie", "b=2")]);
        assert_eq!(jar.header("/cart/items", 0), "b=2; a=1");
        assert_eq!(jar.header("/cartoon", 0), "a=1");

        let headers = [("set-cookie", "a=3"), ("set-cookie", "b=; Max-Age=0; Path=/cart")];
        receive(&mut jar, "/login", &headers);
        assert_eq!(jar.header("/cart", 0), "a=3");
    }
}

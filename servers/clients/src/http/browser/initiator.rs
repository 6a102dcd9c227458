//! The headers that tell a server where a request comes from, which CSRF checks rely on.
//!
//! They follow the Fetch standard and Fetch Metadata. The nodes of a cluster are one origin, like
//! replicas behind a load balancer, so every request comes from the origin that it is sent to.

use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderName, ORIGIN, REFERER};
use hyper::{Method, Request};
use squall_node::Refusal;

use super::tab::header_value;

/// The page from which a request is sent. It stays the same across redirects.
pub(super) struct Initiator<'a> {
    /// The page's path and query.
    page: &'a str,
    /// Whether a link or a form sends the request, instead of a script.
    is_navigation: bool,
}

impl<'a> Initiator<'a> {
    /// Describes the source of a request that has not been redirected yet.
    pub(super) fn new(page: &'a str, request: &Request<String>) -> Self {
        let has = |name: HeaderName, media_type: &str| {
            let value = request.headers().get(name).and_then(|value| value.to_str().ok());
            value.is_some_and(|value| value.starts_with(media_type))
        };
        let is_navigation = match *request.method() {
            Method::GET => has(ACCEPT, "text/html"),
            Method::POST => has(CONTENT_TYPE, "application/x-www-form-urlencoded"),
            _ => false,
        };
        Self { page, is_navigation }
    }

    /// Adds the headers that a request for `host` does not have yet.
    pub(super) fn add_headers(
        &self,
        request: &mut Request<String>,
        host: &str,
    ) -> Result<(), Refusal> {
        // A mapping may imitate another site, which `same-origin` would contradict.
        if request.headers().contains_key(ORIGIN) {
            return Ok(());
        }

        let origin = format!("http://{host}");
        let referrer = format!("{origin}{}", self.page);
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            request.headers_mut().insert(ORIGIN, header_value(&origin)?);
        }
        request.headers_mut().entry(REFERER).or_insert(header_value(&referrer)?);

        let (mode, destination) =
            if self.is_navigation { ("navigate", "document") } else { ("cors", "empty") };
        let metadata = [
            ("sec-fetch-site", "same-origin"),
            ("sec-fetch-mode", mode),
            ("sec-fetch-dest", destination),
        ];
        let user = self.is_navigation.then_some(("sec-fetch-user", "?1"));
        for (name, value) in metadata.into_iter().chain(user) {
            request.headers_mut().entry(name).or_insert(header_value(value)?);
        }
        Ok(())
    }
}

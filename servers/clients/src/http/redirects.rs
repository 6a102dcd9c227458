//! The rules for redirects: their destinations, and the request that follows one.
//!
//! A redirect does not show whether the server has executed the request. Applications respond to a
//! form with any of these statuses, and followers use them to name their leader.

use hyper::header::{
    CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_LENGTH, CONTENT_LOCATION, CONTENT_TYPE,
};
use hyper::{Method, Request, Uri};

/// Returns whether a browser continues with a `GET` after this status. Otherwise, it repeats the
/// method and the body (Fetch standard, "HTTP-redirect fetch").
pub(super) fn continues_with_get(status: u16, method: &Method) -> bool {
    match status {
        301 | 302 => *method == Method::POST,
        303 => !matches!(*method, Method::GET | Method::HEAD),
        _ => false,
    }
}

/// Replaces a request's method, and removes its body and the headers that describe it.
pub(super) fn convert_to_get(request: &mut Request<String>) {
    *request.method_mut() = Method::GET;
    request.body_mut().clear();
    for name in [CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_LENGTH, CONTENT_LOCATION, CONTENT_TYPE]
    {
        request.headers_mut().remove(name);
    }
}

/// Resolves a reference against the path of the page that has it (RFC 3986, section 5.2).
pub(super) fn join(base: &str, reference: &str) -> String {
    let reference = reference.split('#').next().unwrap_or_default();
    let (relative, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    if relative.starts_with('/') || relative.contains("://") {
        return reference.to_owned();
    }

    let base = base.split('?').next().unwrap_or_default();
    if relative.is_empty() {
        return format!("{base}{query}");
    }
    let mut segments = Vec::from_iter(base.split('/').skip(1));
    segments.pop();
    for segment in relative.split('/') {
        match segment {
            "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            name => segments.push(name),
        }
    }
    if matches!(relative.rsplit('/').next(), Some("." | "..")) {
        segments.push("");
    }
    format!("/{}{query}", segments.join("/"))
}

/// Returns the path of an absolute URL or path.
pub(super) fn path_of(url: &str) -> String {
    let url =
        url.strip_prefix("//").map_or_else(|| url.to_owned(), |rest| format!("http://{rest}"));
    url.parse::<Uri>().map(|uri| uri.path().to_owned()).unwrap_or(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_references_are_resolved_as_in_a_browser() {
        let cases = [
            ("", "/a/b"),
            ("?x=../1", "/a/b?x=../1"),
            ("c#top", "/a/c"),
            (".", "/a/"),
            ("../../login?next=http://x/", "/login?next=http://x/"),
            ("http://localhost/c", "http://localhost/c"),
        ];
        for (reference, expected) in cases {
            assert_eq!(join("/a/b?old=1", reference), expected);
        }
    }
}

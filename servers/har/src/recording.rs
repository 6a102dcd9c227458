//! Reads a HAR file, and keeps the requests to the application.
//!
//! Browsers differ. Chrome leaves out cookies and `Authorization` by default, and does not decode
//! `params`. Firefox may start with a byte order mark. Any of them may omit a response's body.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Uri;
use serde_json::Value;
use squall_clients::Page;

const STATIC_EXTENSIONS: [&str; 20] = [
    "avif",
    "css",
    "eot",
    "gif",
    "ico",
    "jpeg",
    "jpg",
    "js",
    "map",
    "mjs",
    "mp4",
    "otf",
    "png",
    "svg",
    "ttf",
    "wasm",
    "webmanifest",
    "webp",
    "woff",
    "woff2",
];
/// Parts of the media types of assets and of streams.
const STATIC_TYPES: [&str; 8] =
    ["audio/", "css", "event-stream", "font", "image/", "javascript", "video/", "wasm"];
/// The prefixes of the paths that only development servers have.
const TOOL_PATHS: [&str; 6] =
    ["/.well-known/", "/@vite", "/__", "/_next/", "/cdn-cgi/", "/socket.io/"];

pub(super) type Pairs = Vec<(String, String)>;

/// A request and its response.
pub(super) struct Exchange {
    pub(super) method: String,
    /// The host and port.
    host: String,
    pub(super) path: String,
    pub(super) query: Pairs,
    pub(super) headers: Pairs,
    pub(super) body: Body,
    pub(super) status: u64,
    pub(super) response_headers: Pairs,
    /// The cookies that were sent or set.
    pub(super) cookies: Pairs,
    pub(super) json: Value,
    pub(super) page: Option<Page>,
    media_type: String,
}

pub(super) enum Body {
    Empty,
    Form(Pairs),
    Json(Value),
    /// A file, or a format that is not drafted.
    Other,
}

pub(super) struct Recording {
    pub(super) host: String,
    pub(super) other_hosts: BTreeSet<String>,
    /// The application's requests in order, without assets.
    pub(super) exchanges: Vec<Exchange>,
}

impl Recording {
    /// Returns `None` if the file has no request to an application.
    pub(super) fn new(entries: &[Value]) -> Option<Self> {
        let mut entries = Vec::from_iter(entries);
        entries.sort_by_key(|entry| entry["startedDateTime"].as_str());
        let mut exchanges = Vec::from_iter(entries.into_iter().filter_map(Exchange::parse));
        let mut other_hosts = BTreeSet::from_iter(exchanges.iter().map(|one| one.host.clone()));
        exchanges.retain(|exchange| !exchange.is_asset());

        // The API may have another port or subdomain than the page. Trackers have another site.
        let first = exchanges.iter().find(|one| one.is_html()).or(exchanges.first())?;
        let related = exchanges.iter().filter(|one| site(&one.host) == site(&first.host));
        let hosts = BTreeSet::from_iter(related.map(|exchange| &exchange.host));
        let importance = |host: &&String| {
            let writes = exchanges.iter().filter(|one| one.host == **host && !one.is_read());
            (writes.count(), **host == first.host)
        };
        let host = hosts.into_iter().max_by_key(importance)?.clone();

        other_hosts.remove(&host);
        exchanges.retain(|exchange| exchange.host == host);
        Some(Self { host, other_hosts, exchanges })
    }
}

impl Exchange {
    fn parse(entry: &Value) -> Option<Self> {
        let (request, response) = (&entry["request"], &entry["response"]);
        let url: Uri = request["url"].as_str()?.split('#').next()?.parse().ok()?;
        if !matches!(url.scheme_str(), Some("http" | "https")) {
            return None;
        }

        let content = &response["content"];
        let mut text = text_of(&content["text"]);
        if content["encoding"] == "base64" {
            text = String::from_utf8_lossy(&STANDARD.decode(&text).unwrap_or_default()).into();
        }
        let media_type = text_of(&content["mimeType"]).to_ascii_lowercase();
        let mut response_headers = parse_headers(&response["headers"]);
        response_headers.push(("location".to_owned(), text_of(&response["redirectURL"])));

        Some(Self {
            method: request["method"].as_str()?.to_ascii_uppercase(),
            host: url.authority()?.as_str().rsplit('@').next()?.to_owned(),
            path: url.path().to_owned(),
            query: decode_form(url.query().unwrap_or_default()),
            headers: parse_headers(&request["headers"]),
            body: parse_body(&request["postData"]),
            status: response["status"].as_u64().unwrap_or(0),
            response_headers,
            cookies: [parse_pairs(&request["cookies"]), parse_pairs(&response["cookies"])].concat(),
            json: serde_json::from_str(&text).unwrap_or_default(),
            page: media_type.contains("html").then(|| Page::parse(&text)),
            media_type,
        })
    }

    pub(super) fn is_read(&self) -> bool {
        self.method == "GET"
    }

    pub(super) const fn is_html(&self) -> bool {
        self.page.is_some()
    }

    fn is_asset(&self) -> bool {
        let extension = self.path.rsplit_once('.').map(|(_, end)| end.to_ascii_lowercase());
        let is_file = extension.is_some_and(|end| STATIC_EXTENSIONS.contains(&&*end))
            || STATIC_TYPES.iter().any(|part| self.media_type.contains(part));
        is_file && self.is_read()
            || !["GET", "POST", "PUT", "PATCH", "DELETE"].contains(&&*self.method)
            || TOOL_PATHS.iter().any(|prefix| self.path.starts_with(prefix))
    }

    /// Returns the path of the page that sent the request, if that is on the same host.
    pub(super) fn referrer(&self) -> Option<String> {
        let url: Uri = find(&self.headers, "referer")?.parse().ok()?;
        (url.authority()?.as_str() == self.host).then(|| url.path().to_owned())
    }

    /// Returns the top-level fields of the body that are strings.
    pub(super) fn fields(&self) -> Pairs {
        match &self.body {
            Body::Form(fields) => fields.clone(),
            Body::Json(json) => {
                let strings = leaves(json).into_iter().filter(|(_, value)| value.is_string());
                let name = |path: &str| path.rsplit('.').next().unwrap_or_default().to_owned();
                strings.map(|(path, value)| (name(&path), text_of(value))).collect()
            }
            Body::Empty | Body::Other => Vec::new(),
        }
    }
}

/// Returns the first value with this name that is not empty.
pub(super) fn find<'p>(pairs: &'p Pairs, name: &str) -> Option<&'p str> {
    let found = pairs.iter().find(|pair| pair.0.eq_ignore_ascii_case(name) && !pair.1.is_empty());
    found.map(|(_, value)| value.as_str())
}

/// Returns the values in nested objects, each with a path such as `user.id`.
pub(super) fn leaves(json: &Value) -> Vec<(String, &Value)> {
    let mut found = Vec::new();
    for (name, value) in json.as_object().into_iter().flatten() {
        if value.is_object() {
            let inner = leaves(value).into_iter();
            found.extend(inner.map(|(path, leaf)| (format!("{name}.{path}"), leaf)));
        } else {
            found.push((name.clone(), value));
        }
    }
    found
}

/// Returns the last two labels of a host's name.
fn site(host: &str) -> Vec<&str> {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let is_local = ["localhost", "127.0.0.1", "[::1]"].contains(&name);
    if is_local { Vec::new() } else { name.rsplit('.').take(2).collect() }
}

fn text_of(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn parse_pairs(list: &Value) -> Pairs {
    let pairs = list.as_array().into_iter().flatten();
    pairs.map(|pair| (text_of(&pair["name"]), text_of(&pair["value"]))).collect()
}

fn parse_headers(list: &Value) -> Pairs {
    let headers = parse_pairs(list).into_iter();
    headers.map(|(name, value)| (name.to_ascii_lowercase(), value)).collect()
}

fn decode_form(text: &str) -> Pairs {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

fn parse_body(data: &Value) -> Body {
    let media_type = text_of(&data["mimeType"]).to_ascii_lowercase();
    let text = text_of(&data["text"]);
    let params = parse_pairs(&data["params"]);
    let is_upload = |param: &Value| param["fileName"].is_string() || param["value"] == "(binary)";
    let has_upload = data["params"].as_array().is_some_and(|list| list.iter().any(is_upload));

    if media_type.contains("urlencoded") && !text.is_empty() {
        Body::Form(decode_form(&text))
    } else if !params.is_empty() && !has_upload {
        Body::Form(params)
    } else if text.is_empty() && params.is_empty() {
        Body::Empty
    } else {
        serde_json::from_str(&text).map_or(Body::Other, Body::Json)
    }
}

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

use super::application::choose_host;
use super::credentials::has_password;
use super::graphql::Document;
use super::safari::split_redirects;

pub(super) const FORM_TYPE: &str = "application/x-www-form-urlencoded";
pub(super) const MULTIPART_TYPE: &str = "multipart/form-data";
const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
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
/// Parts of the media types of assets.
const STATIC_TYPES: [&str; 7] = ["audio/", "css", "font", "image/", "javascript", "video/", "wasm"];
/// The prefixes of the paths that only development servers have.
const TOOL_PATHS: [&str; 5] = ["/.well-known/", "/@vite", "/__", "/_next/", "/cdn-cgi/"];
/// The status of a response that opens a WebSocket.
const SWITCHING_PROTOCOLS: u64 = 101;

pub(super) type Pairs = Vec<(String, String)>;

/// A request and its response.
#[derive(Default)]
pub(super) struct Exchange {
    pub(super) method: String,
    /// The host and port.
    pub(super) host: String,
    pub(super) path: String,
    pub(super) query: Pairs,
    /// The query as it was sent.
    pub(super) raw_query: String,
    pub(super) headers: Pairs,
    pub(super) body: Body,
    /// The type of the request's body, with its parameters.
    pub(super) content_type: String,
    pub(super) status: u64,
    pub(super) response_headers: Pairs,
    /// The cookies that were sent or set.
    pub(super) cookies: Pairs,
    pub(super) json: Value,
    pub(super) page: Option<Page>,
    /// The source of `page`, or else empty.
    pub(super) html: String,
    /// The type of the response's body, in lower case.
    pub(super) media_type: String,
    pub(super) capture: Capture,
}

#[derive(Default)]
pub(super) enum Body {
    #[default]
    Empty,
    Form(Pairs),
    Json {
        value: Value,
        text: String,
    },
    /// A file, a body that the browser did not record, or a format that is not drafted.
    Other,
}

/// The source of a request's URL.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Capture {
    #[default]
    Recorded,
    /// Safari merged the request with its redirect, and the URL is the action of a recorded form.
    Recovered,
    /// Safari merged the request with its redirect, and only the destination's URL is known.
    Lost,
}

pub(super) struct Recording {
    pub(super) host: String,
    pub(super) other_hosts: BTreeSet<String>,
    /// Whether one of the other hosts received a password.
    pub(super) has_other_login: bool,
    /// The application's requests in order, without assets.
    pub(super) exchanges: Vec<Exchange>,
    /// The application's requests of the kinds that are never drafted, apart from assets.
    pub(super) unsupported: Vec<Exchange>,
    /// The number of the application's requests for assets.
    pub(super) asset_count: usize,
    /// The number of HTTP requests that could not be read.
    pub(super) invalid_count: usize,
}

impl Recording {
    /// Returns `None` if the file has no request to an application.
    pub(super) fn new(entries: &[Value]) -> Option<Self> {
        // URLs such as `data:` and `blob:` cause no request.
        let mut entries = Vec::from_iter(entries.iter().filter(|entry| {
            let url = entry["request"]["url"].as_str().unwrap_or_default();
            matches!(url.split_once(':'), Some(("http" | "https" | "ws" | "wss", _)))
        }));
        entries.sort_by_key(|entry| entry["startedDateTime"].as_str());
        let recorded = Vec::from_iter(entries.iter().copied().filter_map(Exchange::parse));
        let invalid_count = entries.len() - recorded.len();

        let mut other_hosts = BTreeSet::new();
        let mut assets = Vec::new();
        let mut unsupported = Vec::new();
        let mut exchanges = Vec::new();
        for exchange in split_redirects(recorded) {
            other_hosts.insert(exchange.host.clone());
            if exchange.is_asset() {
                assets.push(exchange);
            } else if exchange.is_unsupported() {
                unsupported.push(exchange);
            } else {
                exchanges.push(exchange);
            }
        }

        let host = choose_host(&exchanges)?;
        let has_other_login =
            exchanges.iter().any(|exchange| exchange.host != host && has_password(exchange));
        let asset_count = assets.iter().filter(|asset| asset.host == host).count();
        other_hosts.remove(&host);
        exchanges.retain(|exchange| exchange.host == host);
        unsupported.retain(|exchange| exchange.host == host);
        Some(Self {
            host,
            other_hosts,
            has_other_login,
            exchanges,
            unsupported,
            asset_count,
            invalid_count,
        })
    }
}

impl Exchange {
    fn parse(entry: &Value) -> Option<Self> {
        let (request, response) = (&entry["request"], &entry["response"]);
        let url: Uri = request["url"].as_str()?.split('#').next()?.parse().ok()?;
        let is_web_socket = matches!(url.scheme_str()?, "ws" | "wss");
        let status = response["status"].as_u64().unwrap_or(0);

        let headers = parse_headers(&request["headers"]);
        let mut content_type = text_of(&request["postData"]["mimeType"]);
        if content_type.is_empty() && request["postData"].is_object() {
            find(&headers, "content-type").unwrap_or_default().clone_into(&mut content_type);
        }

        let content = &response["content"];
        let mut text = text_of(&content["text"]);
        if content["encoding"] == "base64" {
            text = String::from_utf8_lossy(&STANDARD.decode(&text).unwrap_or_default()).into();
        }
        let media_type = text_of(&content["mimeType"]).to_ascii_lowercase();
        let mut response_headers = parse_headers(&response["headers"]);
        response_headers.push(("location".to_owned(), text_of(&response["redirectURL"])));

        let is_html = media_type.contains("html");
        let mut exchange = Self {
            method: request["method"].as_str()?.to_ascii_uppercase(),
            headers,
            body: parse_body(&request["postData"], &content_type),
            content_type,
            status: if is_web_socket { SWITCHING_PROTOCOLS } else { status },
            response_headers,
            cookies: [parse_pairs(&request["cookies"]), parse_pairs(&response["cookies"])].concat(),
            json: serde_json::from_str(&text).unwrap_or_default(),
            page: is_html.then(|| Page::parse(&text)),
            html: if is_html { text } else { String::new() },
            media_type,
            ..Self::default()
        };
        exchange.set_url(&url);

        // Browsers do not record a body that is large or binary.
        let length = find(&exchange.headers, "content-length").unwrap_or("0");
        if matches!(exchange.body, Body::Empty) && length != "0" && !exchange.is_read() {
            exchange.body = Body::Other;
        }
        Some(exchange)
    }

    pub(super) fn set_url(&mut self, url: &Uri) {
        let authority = url.authority().map_or("", |authority| authority.as_str());
        authority.rsplit('@').next().unwrap_or_default().clone_into(&mut self.host);
        url.path().clone_into(&mut self.path);
        url.query().unwrap_or_default().clone_into(&mut self.raw_query);
        self.query = decode_form(&self.raw_query);
    }

    pub(super) fn has_content_type(&self, media_type: &str) -> bool {
        is_media_type(&self.content_type, media_type)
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
        self.method == "OPTIONS" || self.is_read() && (is_file || self.is_for_tool())
    }

    fn is_unsupported(&self) -> bool {
        let is_stream = self.status == SWITCHING_PROTOCOLS
            || self.path.starts_with("/socket.io/")
            || self.is_read() && self.media_type.contains("event-stream");
        is_stream || self.is_for_tool() || !METHODS.contains(&&*self.method)
    }

    fn is_for_tool(&self) -> bool {
        TOOL_PATHS.iter().any(|prefix| self.path.starts_with(prefix))
    }

    /// Returns the path of the page that sent the request, if that is on the same host.
    pub(super) fn referrer(&self) -> Option<String> {
        let url: Uri = find(&self.headers, "referer")?.parse().ok()?;
        (url.authority()?.as_str() == self.host).then(|| url.path().to_owned())
    }

    /// Returns the fields of the body that are strings, and the arguments in a GraphQL document.
    pub(super) fn fields(&self) -> Pairs {
        let mut fields = Pairs::new();
        match &self.body {
            Body::Form(form) => fields.extend_from_slice(form),
            Body::Json { value, .. } => {
                // A list at the top is a batch of requests.
                let batch = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
                let all = batch.iter().flat_map(leaves);
                for (path, string) in all.filter(|(_, leaf)| leaf.is_string()) {
                    let name = path.rsplit('.').next().unwrap_or_default();
                    fields.push((name.to_owned(), text_of(string)));
                }
            }
            Body::Empty | Body::Other => {}
        }

        let documents = fields.iter().filter_map(|(name, value)| Document::parse(name, value));
        let literals = Vec::from_iter(documents.flat_map(|document| document.literals));
        fields.extend(literals);
        fields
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

pub(super) fn decode_form(text: &str) -> Pairs {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

fn is_media_type(content_type: &str, media_type: &str) -> bool {
    content_type.split(';').next().unwrap_or_default().trim().eq_ignore_ascii_case(media_type)
}

fn parse_body(data: &Value, content_type: &str) -> Body {
    let text = text_of(&data["text"]);
    let params = parse_pairs(&data["params"]);
    let is_form = is_media_type(content_type, FORM_TYPE);
    let is_multipart = is_media_type(content_type, MULTIPART_TYPE);
    let is_upload = |param: &Value| param["fileName"].is_string() || param["value"] == "(binary)";
    let has_upload = data["params"].as_array().is_some_and(|list| list.iter().any(is_upload))
        || is_multipart && text.contains("; filename=");
    if has_upload && !is_form {
        return Body::Other;
    }

    // Some scripts send JSON under the type of a form.
    let json = serde_json::from_str::<Value>(&text).ok();
    if let Some(value) = json.filter(|value| !is_form || value.is_object() || value.is_array()) {
        Body::Json { value, text }
    } else if is_form && !text.is_empty() {
        Body::Form(decode_form(&text))
    } else if is_multipart && let Some(fields) = decode_multipart(&text, content_type) {
        Body::Form(fields)
    } else if !params.is_empty() {
        Body::Form(params)
    } else if text.is_empty() {
        Body::Empty
    } else {
        Body::Other
    }
}

/// Returns the fields of a multipart form (RFC 7578), if it is complete and has any.
fn decode_multipart(text: &str, content_type: &str) -> Option<Pairs> {
    let boundary = content_type.split_once("boundary=")?.1.split(';').next()?;
    let delimiter = format!("--{}", boundary.trim_matches('"'));

    let mut fields = Pairs::new();
    for part in text.split(delimiter.as_str()).skip(1).take_while(|part| !part.starts_with("--")) {
        let (head, value) = part.split_once("\r\n\r\n")?;
        let (name, _) = head.split_once(" name=\"")?.1.split_once('"')?;
        fields.push((name.to_owned(), value.strip_suffix("\r\n")?.to_owned()));
    }
    (!fields.is_empty()).then_some(fields)
}

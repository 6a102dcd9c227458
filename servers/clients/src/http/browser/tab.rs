//! Sends requests with the cookies and values of one profile, and follows redirects.

use std::time::{SystemTime, UNIX_EPOCH};

use hyper::header::{ACCEPT, COOKIE, HOST, HeaderValue};
use hyper::{Method, Request, Uri};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use squall_node::{Refusal, code};
use squall_terminal::secrets::MASK;

use super::initiator::Initiator;
use super::{Browsers, Profile};
use crate::http::error_pages::summarize_page;
use crate::http::redirects::{continues_with_get, convert_to_get, join, path_of};
use crate::http::reply::{Reply, Source};
use crate::http::route::{BuildError, COOKIE_PREFIX, Route, USER, render_path, render_text};
use crate::http::{Address, HttpClient, doubt_if};
use crate::{refusal, to_plain_text, unavailable_error};

/// Maximum number of redirects to follow for one request, as in the Fetch standard. One more makes
/// the request fail, or its outcome unknown if it is a write.
const REDIRECTS_MAX: usize = 20;
/// The page from which a request is sent, unless its route names one.
const HOME_PAGE: &str = "/";
const DEFAULT_PORT: u16 = 80;
/// A shorter value is not masked in an error, since it would match ordinary words and numbers.
const SECRET_BYTES_MIN: usize = 8;

/// A client's connections and its profile, for the length of one operation.
pub(in crate::http) struct Tab<'a> {
    pub(super) browsers: &'a Browsers,
    pub(super) http: &'a mut HttpClient,
    pub(super) profile: usize,
    /// The node that receives the first request of a visit.
    pub(super) address: Address,
    pub(super) is_logging_in: bool,
    /// A placeholder without a value, for which the latest request lacked a header.
    omitted: Option<String>,
}

/// The end of a request and its redirects.
pub(super) enum Visit {
    Done(Reply),
    /// Holds a redirect to the login page.
    LoginPage(Reply),
    /// The form's page could not be loaded, so the request was not sent.
    NoPage {
        reply: Reply,
        is_login_page: bool,
    },
}

impl<'a> Tab<'a> {
    pub(in crate::http) fn new(
        browsers: &'a Browsers,
        http: &'a mut HttpClient,
        profile: usize,
    ) -> Self {
        let address = http.target.node_address();
        Self { browsers, http, profile, address, is_logging_in: false, omitted: None }
    }

    pub(super) fn with_profile<T>(&self, action: impl FnOnce(&mut Profile) -> T) -> T {
        action(&mut self.browsers.state().profiles[self.profile])
    }

    /// Returns the milliseconds since 1970, which are simulated in virtual time.
    pub(super) fn now_ms(&self) -> i128 {
        match self.http.target.machines.simulation() {
            Some(simulation) => simulation.wall_clock_ms().into(),
            None => {
                let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                elapsed.as_millis().cast_signed()
            }
        }
    }

    /// Loads a route's page if it has one, and sends its request.
    pub(super) async fn submit(&mut self, route: &Route, fields: &Value) -> Result<Visit, Refusal> {
        let mut hidden = Vec::new();
        let mut current_page = HOME_PAGE.to_owned();
        if let Some(page) = &route.page {
            let values = self.add_values(fields);
            let page = render_path(page, &values).map_err(|error| self.refuse(route, error))?;
            let request = Request::get(&page).header(ACCEPT, "text/html").body(String::new());
            let request =
                request.map_err(|error| self.refuse(route, BuildError::Invalid(error)))?;

            let visit = self.navigate(HOME_PAGE, request, &values, None).await;
            let reply = match visit.map_err(|error| unavailable_error(error.text))? {
                Visit::Done(reply) if reply.status < 300 => reply,
                Visit::LoginPage(reply) => return Ok(Visit::NoPage { reply, is_login_page: true }),
                Visit::Done(reply) | Visit::NoPage { reply, .. } => {
                    return Ok(Visit::NoPage { reply, is_login_page: false });
                }
            };

            let target = render_path(&route.path, &self.add_values(fields)).unwrap_or_default();
            let is_target = |action: &str| path_of(&join(&page, action)) == path_of(&target);
            if let Some(html) = reply.page() {
                hidden = html.hidden_fields(&is_target, &route.field_names());
            }
            current_page = page;
        }

        let values = self.add_values(fields);
        let request = route.build(&values, &hidden, &self.http.long_integers);
        let request = request.map_err(|error| self.refuse(route, error))?;
        self.navigate(&current_page, request, &values, Some(route)).await
    }

    /// Returns a request's fields, and the values of all other placeholders that have one.
    fn add_values(&self, fields: &Value) -> Value {
        let references = &self.browsers.references;
        let mut all = fields.clone();
        if all.get(USER).is_none() {
            all[USER] = self.browsers.user(self.profile).into();
        }
        for (name, value) in &references.variables {
            all[name] = value.as_str().into();
        }

        let now_ms = self.now_ms();
        self.with_profile(|profile| {
            for name in &references.earlier {
                let value = match name.strip_prefix(COOKIE_PREFIX) {
                    Some(cookie) => {
                        profile.jar.get(cookie, now_ms).map(decode_cookie).map(Value::from)
                    }
                    None => profile.values.get(name).cloned(),
                };
                if let Some(value) = value {
                    all[name] = value;
                }
            }
        });
        all
    }

    /// Returns the error for a request that cannot be sent.
    fn refuse(&self, route: &Route, error: BuildError) -> Refusal {
        let name = match error {
            BuildError::Missing(name) if name.contains('.') => name,
            other => return other.into(),
        };

        // The cookie may have expired with the session.
        if name.starts_with(COOKIE_PREFIX) {
            self.end_old_session();
        }
        let code = match (self.is_logging_in, route.is_custom) {
            (true, _) => code::PRECONDITION_FAILED,
            (false, true) => code::NOT_YET,
            (false, false) => code::TEMPORARILY_UNAVAILABLE,
        };
        refusal(code, format!("no response has provided {{{name}}}"))
    }

    /// Sends a request from `page`, and follows its redirects unless `route` gives their status a
    /// meaning.
    async fn navigate(
        &mut self,
        page: &str,
        mut request: Request<String>,
        values: &Value,
        route: Option<&Route>,
    ) -> Result<Visit, Refusal> {
        self.add_common_headers(&mut request, values)?;
        let initiator = Initiator::new(page, &request);

        // A visitor who is about to log in is expected to end up at the login page.
        let expects_login = self.is_logging_in && request.method() == Method::GET;
        let is_write = !request.method().is_safe();
        let mut address = self.address;
        let mut follows_action = false;
        for redirects in 0..=REDIRECTS_MAX {
            self.http.was_redirected = redirects > 0;
            // A redirect can change the method and the host, on which these headers depend.
            let mut complete = request.clone();
            initiator.add_headers(&mut complete, &host_of(&request, address))?;
            let sent = self.exchange(address, complete).await;
            let mut reply = sent.map_err(|error| doubt_if(is_write && redirects > 0, error))?;
            reply.follows_action = follows_action;
            let Some(location) = reply.location() else { return Ok(Visit::Done(reply)) };
            let location = join(&request.uri().to_string(), &location);

            // The file may declare that a redirect to the login page is this request's success.
            let case = route.and_then(|route| route.find_case(&reply));
            let is_declared = case.is_some_and(|case| case.tests_location());
            let becomes_get = continues_with_get(reply.status, request.method());
            let may_end_at_login = becomes_get || matches!(reply.status, 302 | 303 | 307);
            if may_end_at_login && !is_declared && !expects_login {
                let is_login = self.is_login_page(address, &request, &location).await;
                if is_login.map_err(|error| doubt_if(true, error))? {
                    return Ok(Visit::LoginPage(reply));
                }
            }
            if route.is_some_and(|route| route.statuses.contains_key(&reply.status)) {
                return Ok(Visit::Done(reply));
            }

            // After 307 or 308, the destination's status is that of the request itself.
            follows_action |= is_write && matches!(reply.status, 301..=303);
            if becomes_get {
                convert_to_get(&mut request);
            }
            let resolved = self.resolve(&location, address, &request);
            (address, *request.uri_mut()) = resolved.map_err(|error| doubt_if(is_write, error))?;
        }
        let error = unavailable_error(format!("redirected more than {REDIRECTS_MAX} times"));
        Err(doubt_if(is_write, error))
    }

    /// Adds the headers of `[browser]`. One without a value, such as a first token, is left out.
    fn add_common_headers(
        &mut self,
        request: &mut Request<String>,
        values: &Value,
    ) -> Result<(), Refusal> {
        self.omitted = None;
        for (name, template) in &self.browsers.settings.headers {
            match render_text(template, values) {
                Ok(text) => {
                    request.headers_mut().entry(name).or_insert(header_value(&text)?);
                }
                Err(BuildError::Missing(name)) => self.omitted = Some(name),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    async fn is_login_page(
        &mut self,
        address: Address,
        request: &Request<String>,
        location: &str,
    ) -> Result<bool, Refusal> {
        let path = path_of(location);
        let settings = &self.browsers.settings;
        if settings.is_login_path(&path) {
            return Ok(true);
        } else if !settings.may_be_login_path(&path) {
            return Ok(false);
        }

        // A home page can have a login form for visitors, and also be where successes end.
        let mut probe = request.clone();
        convert_to_get(&mut probe);
        *probe.uri_mut() = path.parse().unwrap_or_default();
        Ok(self.exchange(address, probe).await?.asks_for_password())
    }

    /// Returns the node and the path of a redirect's destination.
    fn resolve(
        &self,
        location: &str,
        from: Address,
        request: &Request<String>,
    ) -> Result<(Address, Uri), Refusal> {
        // A server builds its own URLs from the `Host` header.
        let host = host_of(request, from);
        let local = ["http://", "//"].iter().find_map(|scheme| {
            let rest = location.strip_prefix(scheme)?.strip_prefix(&host)?;
            let explicit_port = rest.strip_prefix(":80").filter(|_| from.1 == DEFAULT_PORT);
            let rest = explicit_port.unwrap_or(rest);
            if rest.is_empty() {
                Some("/")
            } else {
                Some(rest).filter(|rest| rest.starts_with('/'))
            }
        });
        self.http.resolve_redirect(local.unwrap_or(location), from)
    }

    /// Sends one request with its cookies, and keeps the cookies and values of the response.
    async fn exchange(
        &mut self,
        address: Address,
        mut request: Request<String>,
    ) -> Result<Reply, Refusal> {
        let path = request.uri().path().to_owned();
        let host = header_value(&host_of(&request, address))?;
        request.headers_mut().insert(HOST, host);

        let now_ms = self.now_ms();
        let mut cookies = vec![self.with_profile(|profile| profile.jar.header(&path, now_ms))];
        let own = request.headers().get(COOKIE);
        cookies.extend(own.map(|own| String::from_utf8_lossy(own.as_bytes()).into_owned()));
        cookies.retain(|text| !text.is_empty());
        if !cookies.is_empty() {
            request.headers_mut().insert(COOKIE, header_value(&cookies.join("; "))?);
        }

        let reply = Reply::new(self.http.send_once(address, request).await?);
        let now_ms = self.now_ms();
        self.with_profile(|profile| {
            profile.jar.store(&reply.headers, &path, now_ms);
            for name in &self.browsers.references.earlier {
                let value = Source::parse(name).and_then(|source| reply.get(&source));
                if let Some(value) = value.filter(|value| !value.is_null()) {
                    profile.values.insert(name.clone(), value);
                }
            }
        });
        Ok(reply)
    }

    pub(in crate::http) fn last_status(&self) -> Option<u16> {
        self.http.last_status.as_ref().map(|(status, _)| *status)
    }

    /// Describes a response for an error, without markup and without the profile's secrets.
    pub(in crate::http) fn describe(&self, reply: &Reply) -> String {
        let mut text = match (reply.location(), reply.page()) {
            // A query may have a token.
            (Some(location), _) => format!("to {}", location.split('?').next().unwrap_or_default()),
            (None, Some(page)) => {
                let summary = (reply.status >= 500).then(|| summarize_page(reply)).flatten();
                summary.unwrap_or_else(|| page.text.clone())
            }
            (None, None) => to_plain_text(&reply.body),
        };

        let mut secrets = Vec::from_iter(self.browsers.references.variables.values().cloned());
        self.with_profile(|profile| {
            secrets
                .extend(profile.jar.values().flat_map(|raw| [raw.to_owned(), decode_cookie(raw)]));
            secrets.extend(profile.values.values().map(to_plain_text));
        });
        for secret in secrets.iter().filter(|secret| secret.len() >= SECRET_BYTES_MIN) {
            text = text.replace(secret, MASK);
        }

        let status = reply.status;
        let text = text.strip_prefix(&format!("{status} ")).unwrap_or(&text);
        match self.omitted.as_ref().filter(|_| matches!(status, 401 | 403 | 419)) {
            Some(name) => format!("HTTP {status} (no response has provided {{{name}}}) {text}"),
            None => format!("HTTP {status} {text}"),
        }
    }
}

/// Returns a request's `Host`. In development, frameworks such as Django accept only `localhost`.
fn host_of(request: &Request<String>, (_, port): Address) -> String {
    match request.headers().get(HOST) {
        Some(host) => String::from_utf8_lossy(host.as_bytes()).into_owned(),
        // Like an origin, the header omits the scheme's default port.
        None if port == DEFAULT_PORT => "localhost".to_owned(),
        None => format!("localhost:{port}"),
    }
}

pub(super) fn header_value(text: &str) -> Result<HeaderValue, Refusal> {
    let value = HeaderValue::from_bytes(text.as_bytes());
    value.map_err(|error| refusal(code::MALFORMED_REQUEST, error))
}

/// Returns a cookie's value as the scripts of a page use it.
fn decode_cookie(value: &str) -> String {
    percent_decode_str(value.trim_matches('"')).decode_utf8_lossy().into_owned()
}

//! Sends requests through an HTTP mapping, and extracts their results.

use std::sync::Arc;

use serde_json::{Map, Value};
use squall_node::Refusal;

use super::HttpClient;
use super::browser::Tab;
use super::error_pages::summarize_page;
use super::mapping::Routes;
use super::reply::Reply;
use super::response::StatusOutcome;
use super::route::Route;
use super::tally::Exchange;
use crate::{
    HttpStatus, Pending, REQUEST_ID, SendOutcome, Session, Target, indeterminate_error, refusal,
    request_id, request_type, to_plain_text, unsupported_error,
};

pub(super) struct MappedSession {
    routes: Arc<Routes>,
    http: HttpClient,
    /// The number that stands for the latest lease token, if that is not an integer, and the token.
    token: Option<(u64, Value)>,
    /// Whether the mapping gives the latest response a meaning.
    is_mapped: bool,
}

impl MappedSession {
    pub(super) fn new(routes: Arc<Routes>, target: Target) -> Self {
        let http = routes.new_client(target);
        Self { routes, http, token: None, is_mapped: false }
    }

    async fn execute(&mut self, request: &Value) -> Result<Value, Refusal> {
        let routes = Arc::clone(&self.routes);
        let route =
            routes.by_type.get(request_type(request)).ok_or_else(|| unsupported_error(request))?;
        let mut fields = request.clone();
        fields["client"] = self.http.target.client.as_str().into();
        if fields.get(REQUEST_ID).is_none() {
            fields[REQUEST_ID] = request_id(&self.http.target.client, request);
        }
        if let Some((_, token)) =
            self.token.as_ref().filter(|(number, _)| request["token"] == *number)
        {
            fields["token"] = token.clone();
        }
        for (name, value) in &routes.variables {
            fields[name] = value.as_str().into();
        }

        let mut result = if let Some(browsers) = routes.browsers_for(route) {
            let profile = browsers.assign_profile(&self.http.target);
            let mut tab = Tab::new(browsers, &mut self.http, profile);
            let reply = tab.send(route, &fields).await;

            // The page with a form, or a new login, may have failed before the request was sent.
            self.is_mapped = match &reply {
                Ok(reply) => route.find_case(reply).is_some(),
                Err(_) => tab.last_status().is_some_and(|code| route.statuses.contains_key(&code)),
            };
            let reply = reply?;
            let result = interpret(route, &reply, &|| tab.describe(&reply));
            self.count_results(route, request, &reply);
            result?
        } else {
            let is_mapped = |status| route.statuses.contains_key(&status);
            let built = route.build(&fields, &[], &self.http.long_integers)?;
            let sent = self.http.send_following_redirects(built, &is_mapped);
            let reply = Reply::new(sent.await?);
            self.is_mapped = route.find_case(&reply).is_some();
            self.count_results(route, request, &reply);
            interpret(route, &reply, &|| self.describe(&reply))?
        };

        let is_lease = !route.is_custom && request_type(request) == "dequeue";
        if is_lease && !result.get("token").is_some_and(Value::is_u64) {
            let number = self.http.target.next_token();
            self.token = result.insert("token".to_owned(), number.into()).map(|it| (number, it));
        }
        Ok(result.into())
    }

    fn count_results(&self, route: &Route, request: &Value, reply: &Reply) {
        let Target { results: Some(results), client, .. } = &self.http.target else { return };

        // The mapping does not describe the page to which a client without a login is sent.
        let is_diverted = self.http.was_redirected && !reply.follows_action;
        let lacks_login = is_diverted || reply.asks_for_password();
        if !lacks_login || interpret(route, reply, &String::new).is_ok() {
            let describe = &|| self.describe(reply);
            results.record(route, &Exchange { client, request, reply, describe });
        }
    }

    fn describe(&self, reply: &Reply) -> String {
        let status = reply.status.to_string();
        let body = summarize_page(reply).unwrap_or_else(|| to_plain_text(&reply.body));

        // The error pages of aiohttp and Go begin with the status.
        let is_repeated =
            body.strip_prefix(&status).is_some_and(|rest| rest.starts_with([' ', ':']));
        if is_repeated { format!("HTTP {body}") } else { format!("HTTP {status} {body}") }
    }
}

impl Session for MappedSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { self.execute(request).await.map(SendOutcome::Done) })
    }

    fn take_status(&mut self) -> Option<HttpStatus> {
        let (code, path) = self.http.last_status.take()?;
        let is_mapped = std::mem::take(&mut self.is_mapped);
        Some(HttpStatus { code, path, is_mapped, follows_redirect: self.http.was_redirected })
    }
}

/// Returns the result that a response stands for. `text` describes the response in an error.
fn interpret(
    route: &Route,
    reply: &Reply,
    text: &dyn Fn() -> String,
) -> Result<Map<String, Value>, Refusal> {
    let Some(case) = route.find_case(reply) else { return Err(indeterminate_error(text())) };
    let selectors = match &case.outcome {
        StatusOutcome::Success(selectors) => selectors,
        StatusOutcome::Error(crate::BUG_CODE) => return Err(refusal(crate::BUG_CODE, text())),
        // The status of the page after a redirect does not show that the request had no effect.
        StatusOutcome::Error(_) if reply.follows_action && !case.has_conditions() => {
            return Err(indeterminate_error(text()));
        }
        StatusOutcome::Error(code) => return Err(refusal(*code, text())),
    };

    let mut result = Map::new();
    for (name, selector) in selectors {
        let value = selector.select(reply).ok_or_else(|| {
            indeterminate_error(format!("the response has no {}: {}", selector.describe(), text()))
        })?;
        // An id goes back to the server as it came.
        let is_verbatim = route.is_custom || name == "id";
        result.insert(name.clone(), if is_verbatim { value } else { normalize_integers(value) });
    }
    Ok(result)
}

/// Converts strings of digits and numbers such as 100.0 to integers. Workloads write only integers,
/// and many servers return them in these forms.
fn normalize_integers(value: Value) -> Value {
    match value {
        Value::String(text) => text.parse::<i64>().map_or_else(|_| text.into(), Value::from),
        Value::Number(number) if number.is_f64() => {
            let whole = number.to_string().strip_suffix(".0").and_then(|it| it.parse::<i64>().ok());
            whole.map_or(Value::Number(number), Value::from)
        }
        Value::Array(items) => items.into_iter().map(normalize_integers).collect(),
        other => other,
    }
}

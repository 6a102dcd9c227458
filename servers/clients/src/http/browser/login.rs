//! Logs a browser in, and does so again when its session is gone.
//!
//! A request that ends at the login page was probably not executed. But some, such as a change of
//! password, end there after they succeed. So a write is never repeated, and its outcome is
//! unknown.

use hyper::Method;
use serde_json::{Value, json};
use squall_node::{Refusal, code};

use super::Jar;
use super::tab::{Tab, Visit};
use crate::http::reply::Reply;
use crate::http::response::StatusOutcome;
use crate::http::route::Route;
use crate::{REQUEST_ID, indeterminate_error, refusal, to_plain_text, unavailable_error};

const UNAUTHENTICATED: u16 = 401;
/// A session that is younger than this survives the rejection of a route that has never succeeded.
/// A request that is always forbidden would otherwise cause a login each time.
const FRESH_SESSION_MS: i128 = 2_000;

impl Tab<'_> {
    /// Sends an operation's request, after a login if necessary.
    pub(in crate::http) async fn send(
        &mut self,
        route: &Route,
        fields: &Value,
    ) -> Result<Reply, Refusal> {
        let mut may_repeat = self.browsers.has_login();
        loop {
            // If the login fails, the operation has not been sent, so it has had no effect.
            self.log_in().await.map_err(|error| unavailable_error(error.text))?;

            let (reply, is_login_page, is_harmless) = match self.submit(route, fields).await? {
                Visit::Done(reply) => (reply, false, route.method == Method::GET),
                Visit::LoginPage(reply) => (reply, true, route.method == Method::GET),
                Visit::NoPage { reply, is_login_page } => {
                    if self.notice_logout(route, &reply, is_login_page) && may_repeat {
                        may_repeat = false;
                        continue;
                    }
                    return Err(self.page_error(route, &reply));
                }
            };
            if self.notice_logout(route, &reply, is_login_page) && is_harmless && may_repeat {
                may_repeat = false;
            } else if is_login_page {
                let text = self.describe(&reply);
                return Err(indeterminate_error(format!("{text}, which is the login page")));
            } else {
                return Ok(reply);
            }
        }
    }

    /// Ends the session if a response suggests that the server has lost it, and returns whether so.
    fn notice_logout(&self, route: &Route, reply: &Reply, is_login_page: bool) -> bool {
        let name = format!("{} {}", route.method, route.path);
        let case = route.find_case(reply);
        let is_rejected = case.is_none() && may_reject_token(reply);
        let has_worked = self.browsers.state().working_routes.contains(&name);
        if is_login_page || reply.status == UNAUTHENTICATED || is_rejected && has_worked {
            self.with_profile(|profile| profile.login_ms = None);
            return true;
        }

        if case.is_some_and(|case| matches!(case.outcome, StatusOutcome::Success(_))) {
            self.browsers.state().working_routes.insert(name);
        }
        is_rejected && self.end_old_session()
    }

    /// Ends the session unless it is fresh, and returns whether so.
    pub(super) fn end_old_session(&self) -> bool {
        let limit_ms = self.now_ms() - FRESH_SESSION_MS;
        self.with_profile(|profile| profile.login_ms.take_if(|at| *at <= limit_ms).is_some())
    }

    /// Logs in, unless the profile has a session. The code of the error is
    /// [`code::PRECONDITION_FAILED`] if the server has rejected the login.
    pub(in crate::http) async fn log_in(&mut self) -> Result<(), Refusal> {
        let browsers = self.browsers;
        let has_session = self.with_profile(|profile| profile.login_ms.is_some());
        if has_session || !browsers.has_login() || !browsers.state().may_log_in {
            return Ok(());
        }

        let own_address = self.address;
        if let Some(name) = &browsers.settings.node {
            self.address = self.find_node(name)?;
        }

        // A sign-up also fails if the account exists, so only the login decides.
        let user = browsers.user(self.profile);
        let is_known = browsers.state().known_users.contains(&user);
        let signup = if is_known { &[][..] } else { &browsers.settings.signup[..] };
        let signed_up = self.run_steps("signup", signup).await;
        let logged_in = self.run_steps("login", &browsers.settings.login).await;
        self.address = own_address;

        if let Err(error) = logged_in {
            return Err(signed_up.err().map_or_else(
                || error.clone(),
                |cause| Refusal {
                    code: cause.code,
                    text: format!("{}; {}", cause.text, error.text),
                },
            ));
        }
        let now_ms = self.now_ms();
        self.with_profile(|profile| profile.login_ms = Some(now_ms));
        browsers.state().known_users.insert(user);
        Ok(())
    }

    fn find_node(&self, name: &str) -> Result<(usize, u16), Refusal> {
        let mut nodes = self.http.target.machines.nodes().iter().enumerate();
        let node = nodes.find(|(_, node)| node.machine.name == name);
        let address = node
            .and_then(|(index, node)| Some((index, node.machine.port.or(node.machine.peer_port)?)));
        address.ok_or_else(|| {
            refusal(code::PRECONDITION_FAILED, format!("browser.node: no node {name} has a port"))
        })
    }

    /// Sends the requests of a login or a sign-up, as a new visitor.
    async fn run_steps(&mut self, name: &str, steps: &[Route]) -> Result<(), Refusal> {
        self.with_profile(|profile| {
            profile.jar = Jar::default();
            profile.values.clear();
        });

        let client = self.http.target.client.clone();
        for (index, step) in steps.iter().enumerate() {
            let id = format!("{name}-{}-{}-{index}", self.profile, self.now_ms());
            let fields = json!({ "client": client, REQUEST_ID: id });
            if let Err(error) = self.run_step(step, &fields).await {
                let text =
                    format!("{name} failed at {} {}: {}", step.method, step.path, error.text);
                return Err(refusal(error.code, text));
            }
        }
        Ok(())
    }

    async fn run_step(&mut self, step: &Route, fields: &Value) -> Result<(), Refusal> {
        self.is_logging_in = true;
        let visit = self.submit(step, fields).await;
        self.is_logging_in = false;

        let (reply, remark) = match visit? {
            Visit::NoPage { reply, .. } => (reply, " (loading its page)"),
            Visit::LoginPage(reply) => (reply, ", which is the login page"),
            Visit::Done(reply) if !step.statuses.is_empty() => {
                match step.find_case(&reply).map(|case| &case.outcome) {
                    Some(StatusOutcome::Success(_)) => return Ok(()),
                    _ => (reply, ""),
                }
            }
            // The page after the login need not exist, as in a new Django project.
            Visit::Done(reply) if reply.follows_action => return Ok(()),
            Visit::Done(reply) if reply.status >= 400 => (reply, ""),
            Visit::Done(reply) if step.method != Method::GET && reply.asks_for_password() => {
                let text = format!("the password form came back: {}", self.describe(&reply));
                return Err(refusal(code::PRECONDITION_FAILED, text));
            }
            Visit::Done(_) => return Ok(()),
        };

        let is_temporary = reply.status >= 500 || reply.status == 429;
        let code =
            if is_temporary { code::TEMPORARILY_UNAVAILABLE } else { code::PRECONDITION_FAILED };
        Err(refusal(code, format!("{}{remark}", self.describe(&reply))))
    }

    /// Returns the error for a page that could not be loaded, so that nothing was submitted.
    fn page_error(&self, route: &Route, reply: &Reply) -> Refusal {
        let code = match route.find_case(reply).map(|case| &case.outcome) {
            Some(StatusOutcome::Error(code)) if reply.status >= 400 => *code,
            _ => code::TEMPORARILY_UNAVAILABLE,
        };
        refusal(code, format!("{} (loading its page)", self.describe(reply)))
    }
}

/// Returns whether a response may be about a CSRF token, which expires with its session.
fn may_reject_token(reply: &Reply) -> bool {
    match reply.status {
        // Laravel has 419.
        403 | 419 => true,
        // Rails sends a page with 422, and Flask-WTF names the token in a 400.
        422 if reply.page().is_some() => true,
        400 | 422 => to_plain_text(&reply.body).to_ascii_lowercase().contains("csrf"),
        _ => false,
    }
}

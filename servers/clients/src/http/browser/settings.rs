//! Reads the `[browser]` table of a cluster file.

use hyper::Method;
use hyper::header::HeaderName;
use squall_config::{Entry, Error};

use crate::http::mapping::RequestType;
use crate::http::route::{References, Route, USER, parse_headers};

/// Maximum number of requests in a login or a sign-up. A file with more is rejected.
const STEPS_MAX: usize = 20;
/// Maximum number of named accounts, to each of which every client logs in. A file with more is
/// rejected.
const ACCOUNTS_MAX: usize = 16;
/// A path whose last segment is one of these is a login page, even if the file does not name it.
const LOGIN_NAMES: [&str; 6] = ["login", "log-in", "log_in", "signin", "sign-in", "sign_in"];

#[derive(Default)]
pub(in crate::http) struct Settings {
    pub(super) signup: Vec<Route>,
    pub(super) login: Vec<Route>,
    /// The headers of every request.
    pub(super) headers: Vec<(HeaderName, String)>,
    /// The number of accounts. `None` gives each client its own.
    pub(super) users: Option<usize>,
    /// The node that serves the login, unless each client's own does.
    pub(super) node: Option<String>,
}

impl Settings {
    pub(in crate::http) fn parse(
        table: &Entry,
        references: &mut References,
    ) -> Result<Self, Error> {
        table.check_known_keys(&["login", "signup", "users", "headers", "node", "accounts"])?;
        Self::parse_keys(table, references)
    }

    /// Reads the named accounts in the `browser` table from which these settings came.
    pub(in crate::http) fn parse_accounts(
        &self,
        table: &Entry,
        references: &mut References,
    ) -> Result<Vec<(String, Self)>, Error> {
        let Some(entries) = table.get("accounts") else { return Ok(Vec::new()) };
        if entries.table()?.len() > ACCOUNTS_MAX {
            return Err(entries.error(format!("there can be at most {ACCOUNTS_MAX} accounts")));
        }

        let mut accounts = Vec::new();
        for entry in entries.table()? {
            entry.check_known_keys(&["login", "signup", "headers", "node"])?;
            let mut account = Self::parse_keys(entry, references)?;
            if account.login.is_empty() && account.headers.is_empty() {
                let name = &entry.key;
                return Err(entry.error(format!("the account {name} needs a login or headers")));
            }

            // A common header never replaces the account's own, even while that has no value.
            for (name, template) in &self.headers {
                if account.headers.iter().all(|(own, _)| own != name) {
                    account.headers.push((name.clone(), template.clone()));
                }
            }
            account.node = account.node.or_else(|| self.node.clone());
            account.users = Some(1);
            accounts.push((entry.key.clone(), account));
        }
        Ok(accounts)
    }

    fn parse_keys(table: &Entry, references: &mut References) -> Result<Self, Error> {
        let mut settings = Self {
            signup: parse_steps(table.get("signup"), references)?,
            login: parse_steps(table.get("login"), references)?,
            node: table.get("node").map(Entry::text).transpose()?,
            ..Self::default()
        };
        if let Some(signup) = table.get("signup").filter(|_| settings.login.is_empty()) {
            return Err(signup.error("signup needs a login, which follows it"));
        }

        let mut has_accounts = settings.login.iter().any(|step| step.placeholders.contains(USER));
        if let Some(headers) = table.get("headers") {
            has_accounts |= references.check(headers, &[])?.iter().any(|name| name == USER);
            settings.headers = parse_headers(headers)?;
        }
        settings.users = match table.get("users") {
            Some(users) => Some(users.number(1, u16::MAX)?.into()),
            None if has_accounts || settings.login.is_empty() => None,
            None => Some(1),
        };
        Ok(settings)
    }

    /// Returns whether a redirect to this path certainly leads to the login page.
    pub(super) fn is_login_path(&self, path: &str) -> bool {
        let segment = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let name = segment.split('.').next().unwrap_or_default().to_ascii_lowercase();
        let is_action = self.posts().any(|step| is_same_path(&step.path, path));
        LOGIN_NAMES.contains(&&*name) || is_action && path != "/"
    }

    /// Returns whether the login uses this path, which may also be an ordinary page.
    pub(super) fn may_be_login_path(&self, path: &str) -> bool {
        let mut paths = self.posts().flat_map(|step| step.page.iter().chain([&step.path]));
        paths.any(|template| is_same_path(template, path))
    }

    fn posts(&self) -> impl Iterator<Item = &Route> {
        self.login.iter().filter(|step| step.method != Method::GET)
    }
}

fn is_same_path(template: &str, path: &str) -> bool {
    let own = template.split('?').next().unwrap_or_default();
    own.trim_end_matches('/') == path.trim_end_matches('/')
}

/// Reads one request, or a list of them.
fn parse_steps(entry: Option<&Entry>, references: &mut References) -> Result<Vec<Route>, Error> {
    let Some(entry) = entry else { return Ok(Vec::new()) };
    let name = &entry.key;
    if entry.list().len() > STEPS_MAX {
        return Err(entry.error(format!("{name} can have at most {STEPS_MAX} requests")));
    }

    let function = RequestType::custom(name, &[], &[]);
    let parse = |step: &Entry| {
        if !step.is_table() {
            let example = "{ ask = \"GET /\" }";
            return Err(step.error(format!("each request of {name} is a table, such as {example}")));
        }
        if let Some(account) = step.get("account") {
            return Err(account.error(format!("a request of {name} cannot have an account")));
        }
        Route::parse(step, &function, references)
    };
    entry.list().iter().map(parse).collect()
}

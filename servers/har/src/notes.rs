//! Describes a draft: its contents, the requests that it leaves out, and the values that it needs.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;

use super::credentials::has_password;
use super::recording::{Capture, Exchange, Recording};
use super::{Drafter, OPERATIONS_MAX};

/// Maximum number of items that a note lists. It gives the number of further ones.
const LISTED_MAX: usize = 100;
/// A longer segment of a path that has a digit is not shown. This one is enough for `v2`.
const VERSION_BYTES_MAX: usize = 3;

/// The reason why a request is not in the draft.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Omission {
    LostBySafari,
    Limit,
    BeforeLogin,
    Password,
    Body,
    Failure,
    OtherValues,
    Session,
}

impl Omission {
    /// The order of the notes.
    const ALL: [Self; 8] = [
        Self::LostBySafari,
        Self::Limit,
        Self::BeforeLogin,
        Self::Password,
        Self::Body,
        Self::Failure,
        Self::OtherValues,
        Self::Session,
    ];

    fn describe(self) -> String {
        let text = match self {
            Self::LostBySafari => {
                "writes that redirected, because Safari's export lacks their URLs. Export from \
                 Chrome or Firefox to draft them. They led to"
            }
            Self::Limit => return format!("actions after the first {OPERATIONS_MAX}"),
            Self::BeforeLogin => "requests before the login",
            Self::Password => "other writes with a password",
            Self::Body => "writes whose body is missing, has a file, or is neither a form nor JSON",
            Self::Failure => "requests that failed or were redirected",
            Self::OtherValues => "requests that repeat an operation with other values",
            Self::Session => "logouts and login pages",
        };
        text.to_owned()
    }
}

impl Drafter<'_> {
    pub(super) fn notes(&self, recording: &Recording) -> Vec<String> {
        let operations = count(self.operations.len(), "operation");
        let login = if self.login.is_some() { "a login and " } else { "" };
        let mut notes = vec![format!("Drafted {login}{operations} for {}.", recording.host)];

        let recovered = self.exchanges.iter().filter(|other| other.capture == Capture::Recovered);
        let recovered = BTreeSet::from_iter(recovered.map(|exchange| self.describe(exchange)));
        if !recovered.is_empty() {
            notes.push(format!(
                "Safari's export lacks the URLs of forms that redirected, so these were taken \
                 from the recorded pages: {}.",
                list(&recovered)
            ));
        }
        notes.extend(self.omission_notes(recording));

        if self.login.is_some() {
            let text = "The test starts without data, so the key first must create the account.";
            notes.push(text.to_owned());
        } else if recording.has_other_login || self.exchanges.iter().any(has_password) {
            let text = "The request with a password was left out, so add the login to [browser].";
            notes.push(text.to_owned());
        } else {
            notes.push("Found no login. If the application has one, record it too.".to_owned());
        }
        if !self.variables.is_empty() {
            let names = BTreeSet::from_iter(self.variables.iter().map(|(name, _)| name.clone()));
            let names = Vec::from_iter(names).join(", ");
            let omitted = "Credentials were not copied, nor were codes and payment details";
            notes.push(format!("{omitted}. Set these variables: {names}."));
        }
        if self.has_fixed_ids {
            let text =
                "Some requests have the ids of existing data, which the key first must create.";
            notes.push(text.to_owned());
        }
        notes
    }

    /// Returns a sentence for each kind of request that was left out.
    pub(super) fn omission_notes(&self, recording: &Recording) -> Vec<String> {
        let mut groups = Vec::new();
        for omission in Omission::ALL {
            let own = self.omissions.iter().filter(|(_, reason)| *reason == omission);
            let items = own.map(|(index, _)| self.describe_omitted(*index, omission));
            groups.push((omission.describe(), BTreeSet::from_iter(items)));
        }
        let unsupported = recording.unsupported.iter().map(|exchange| self.describe(exchange));
        groups.extend([
            (
                "streams, other methods and writes to development tools".to_owned(),
                BTreeSet::from_iter(unsupported),
            ),
            ("headers that may contain secrets".to_owned(), self.omitted_headers.clone()),
            ("other hosts".to_owned(), recording.other_hosts.clone()),
        ]);

        let mut notes = Vec::new();
        for (kind, items) in groups.iter().filter(|(_, items)| !items.is_empty()) {
            notes.push(format!("Left out {kind}: {}.", list(items)));
        }
        if recording.asset_count > 0 {
            let requests = count(recording.asset_count, "request");
            notes.push(format!("Left out {requests} for static files and CORS preflights."));
        }
        if recording.invalid_count > 0 {
            let requests = count(recording.invalid_count, "request");
            notes.push(format!("Left out {requests} with an invalid URL or no method."));
        }
        notes
    }

    fn describe_omitted(&self, index: usize, omission: Omission) -> String {
        let exchange = &self.exchanges[index];
        if omission == Omission::LostBySafari {
            return self.public_path(&exchange.path);
        }

        let mut details = Vec::from_iter(self.public_label(index));
        if omission == Omission::Failure {
            details.push(match exchange.status {
                0 => "no response".to_owned(),
                200 if exchange.is_html() => "the form came back".to_owned(),
                200 => "GraphQL error".to_owned(),
                status => status.to_string(),
            });
        }
        let request = self.describe(exchange);
        if details.is_empty() { request } else { format!("{request} ({})", details.join(", ")) }
    }

    fn describe(&self, exchange: &Exchange) -> String {
        format!("{} {}", exchange.method, self.public_path(&exchange.path))
    }

    /// Returns a path with `*` for each segment that may be an id or a secret.
    fn public_path(&self, path: &str) -> String {
        let segments = path.split('/').map(|segment| {
            let value = percent_decode_str(segment).decode_utf8_lossy();
            let is_version = value.starts_with('v') && value.len() <= VERSION_BYTES_MAX;
            let is_id = value.contains(|letter: char| letter.is_ascii_digit() || letter == '@');
            if is_id && !is_version || self.is_private("", &value) { "*" } else { segment }
        });
        Vec::from_iter(segments).join("/")
    }
}

fn count(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{plural}")
}

fn list(items: &BTreeSet<String>) -> String {
    let shown = Vec::from_iter(items.iter().take(LISTED_MAX).cloned()).join(", ");
    match items.len().saturating_sub(LISTED_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

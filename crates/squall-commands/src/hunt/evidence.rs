//! The runs of a hunt on servers that are saved and reported, although they are not findings.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::{Value, json};
use squall_history::Kind;
use squall_terminal::out::{escape_for_display, pluralize, quote_path, shell_quote};
use squall_terminal::secrets;
use squall_workbench::CheckedRun;
use squall_workbench::server_hunt::OneAtATime;
use squall_world::real::REJECTED_WRITES;

use super::report::{write_command_row, write_row};
use crate::test::server_report::SETTING_ADVICE;

/// Maximum number of operations whose responses are quoted.
const RESPONSES_MAX: usize = 4;
const FORBIDDEN_HINT: &str = "HTTP 403 often means that a session or a CSRF token is missing. \
    Check login and headers in the cluster file's [browser] table";

/// The first run in which an application had errors that are only warnings.
pub(crate) struct ErrorRun {
    pub(crate) dir: PathBuf,
    pub(crate) checked: CheckedRun,
}

/// A run at the start of a hunt in which no request succeeded, or every write was rejected.
pub(crate) struct FailedTrial {
    dir: PathBuf,
    requests: u64,
    has_successful_reads: bool,
    /// Whether writes were rejected with status 403.
    is_forbidden: bool,
    /// The first error of each operation.
    responses: BTreeMap<String, String>,
    /// The node and the text of each line that is quoted from a log.
    logs: Vec<(String, String)>,
}

impl ErrorRun {
    /// Appends the rows that follow the hunt's warnings.
    pub(super) fn write_rows(&self, out: &mut String) {
        let first = self.checked.application_errors().next();
        if let Some(result) = first.and_then(|(error, _)| OneAtATime::of(&self.checked, error)) {
            let is_alone = self.checked.application_errors().count() == 1;
            let name = first.filter(|_| !is_alone).map(|(error, _)| format!("{}: ", error.raw));
            let name = name.unwrap_or_default();
            write_row("", &format!("{}{}", escape_for_display(&name), result.describe()), out);
        }
        write_row("", SETTING_ADVICE, out);
        let dir = self.dir.to_string_lossy();
        write_command_row("", &format!("see {}/node-logs/", shell_quote(&dir)), out);
    }
}

impl FailedTrial {
    #[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a browser runs no servers"))]
    pub(crate) fn new(dir: PathBuf, checked: &CheckedRun, logs: Vec<(String, String)>) -> Self {
        let events = || checked.history.events.iter().filter(|event| event.process.is_client());
        let mut responses = BTreeMap::new();
        for event in events() {
            let Some(error) = &event.error else { continue };
            let text = error.as_pair().map_or(error, |(_, text)| text).as_text();
            let text = Vec::from_iter(text.unwrap_or_default().split_whitespace()).join(" ");
            responses.entry(event.f.to_string()).or_insert(text);
        }

        let requests = events().filter(|event| event.kind == Kind::Invoke).count() as u64;
        let mask = |(node, line): (String, String)| (node, secrets::mask(&line).into_owned());
        Self {
            dir,
            requests,
            has_successful_reads: events().any(|event| event.kind == Kind::Ok),
            is_forbidden: checked.goals.get(REJECTED_WRITES) == Some(&403),
            responses,
            logs: logs.into_iter().map(mask).collect(),
        }
    }

    pub(super) const fn closing_line(&self) -> &'static str {
        match self.has_successful_reads {
            true => "The hunt has stopped: it can test nothing until a write succeeds.",
            false => "The hunt has stopped: it can test nothing until a request succeeds.",
        }
    }

    pub(super) fn write_rows(&self, out: &mut String) {
        let requests = pluralize(self.requests, "request");
        let result = match self.has_successful_reads {
            true => "in which every write was rejected",
            false => "of which none succeeded",
        };
        write_row("tried", &format!("a trial run with {requests}, {result}"), out);
        for (index, (operation, text)) in self.responses.iter().take(RESPONSES_MAX).enumerate() {
            let name = if index == 0 { "response" } else { "" };
            write_row(name, &escape_for_display(&format!("{operation}: {text}")), out);
        }

        for (index, (node, line)) in self.logs.iter().enumerate() {
            let name = if index == 0 { "logged" } else { "" };
            write_row(name, &escape_for_display(&format!("{node}: {line}")), out);
        }
        if self.logs.is_empty() {
            write_row("logged", "nothing", out);
        }
        if self.is_forbidden {
            write_row("hint", FORBIDDEN_HINT, out);
            write_command_row("help", "squall help web-applications logins", out);
        }
        write_command_row("saved", &quote_path(&self.dir), out);
    }

    pub(super) fn to_json(&self) -> Value {
        let logged = self.logs.iter().map(|(node, line)| json!({ "node": node, "text": line }));
        json!({
            "run": self.dir, "requests": self.requests, "responses": self.responses,
            "logged": Vec::from_iter(logged),
        })
    }
}

//! Keeps secrets out of saved runs, reports and drafts. A system's data is never masked.
//!
//! One [`Masker`] serves all those files. It knows a secret in three ways:
//!
//! | by | example | module |
//! |---|---|---|
//! | value | any copy of `$DB_PASSWORD` | `registry`, `dictionary` |
//! | name | `password=…`, `API_KEY = "…"` | `names`, `labels`, `source` |
//! | shape | `ghp_…` | `formats` |
//!
//! Only output is masked, so a run's events, verdict and hash never depend on what is registered.
//! An input that a replay needs has [references](withhold) in place of its secrets.
//! `contributing/decisions/015-one-masker.md` explains why the rules are squall's own.

mod dictionary;
mod formats;
mod labels;
mod masker;
mod names;
mod project;
mod references;
mod registry;
mod search;
mod source;
#[cfg(test)]
mod tests;
mod variables;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

pub use self::masker::{MaskedLines, Masker};
pub use self::names::{find_secret_name, mentions_password, mentions_secret, split_name};
pub use self::project::register_project;
pub use self::references::{MissingSecrets, has_references, restore, restore_in_json, withhold};
pub use self::registry::{
    declare_public, register_arguments, register_command, register_secret_file, register_variable,
};
pub use self::variables::{mentions_variable, take_used_variables};

/// The text that replaces a secret.
pub const MASK: &str = "***";

static MASKS_TERMINAL: AtomicBool = AtomicBool::new(false);
static PAGE_KEYS: Mutex<Vec<String>> = Mutex::new(Vec::new());
static IS_IN_COURSE: OnceLock<fn() -> bool> = OnceLock::new();

/// Replaces each secret in a text with [`MASK`].
#[must_use]
pub fn mask(text: &str) -> Cow<'_, str> {
    Masker::new().text(text)
}

/// Like [`mask`], for the strings in JSON. Its layout and its numbers are kept.
#[must_use]
pub fn mask_json(json: &str) -> Cow<'_, str> {
    Masker::new().json(json)
}

/// Masks this process's reports and error messages from now on. The commands that run a system do
/// not call this, because they print the credentials of their demos.
pub fn mask_terminal() {
    MASKS_TERMINAL.store(true, Ordering::Relaxed);
}

/// Keeps the key of a page that this process serves from being masked in the terminal, since the
/// user needs it to open the page.
///
/// # Panics
/// If the key is empty.
pub fn show_page_key(key: &str) {
    assert!(!key.is_empty(), "an empty key would match everywhere");
    PAGE_KEYS.lock().unwrap_or_else(PoisonError::into_inner).push(key.to_owned());
}

fn find_page_key(text: &str) -> Option<Range<usize>> {
    let keys = PAGE_KEYS.lock().unwrap_or_else(PoisonError::into_inner);
    keys.iter().find_map(|key| text.find(key).map(|start| start..start + key.len()))
}

/// Registers a test for whether the user is taking the course, whose programs have sessions and
/// tokens that are not secret.
pub fn set_course_detector(is_in_course: fn() -> bool) {
    IS_IN_COURSE.get_or_init(|| is_in_course);
}

/// Masks prose or lines of JSON, if [`mask_terminal`] has been called.
pub(crate) fn mask_for_terminal(text: &str) -> Cow<'_, str> {
    if !MASKS_TERMINAL.load(Ordering::Relaxed) {
        text.into()
    } else if let Some(key) = find_page_key(text) {
        let [before, after] = [&text[..key.start], &text[key.end..]].map(mask_for_terminal);
        format!("{before}{}{after}", &text[key]).into()
    } else if text.starts_with('{') && text.trim_end().ends_with('}') {
        mask_json(text)
    } else {
        mask(text)
    }
}

fn is_in_course() -> bool {
    IS_IN_COURSE.get().is_some_and(|is_in_course| is_in_course())
}

//! Reads a Compose project without Compose, which a simulation must not need.
//!
//! **Internal to squall.** [`ProjectFiles::find`] locates the files and variables of a project, and
//! [`resolve`] merges them into the JSON that `docker compose config` would print.
//! `tests/compose/compare.py` compares the two.

mod complete;
mod document;
mod long_forms;
mod project_files;
mod resolve;
mod scalars;
mod schema;
mod variables;

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;
use squall_terminal::out::{escape_for_display, print_stderr};

pub use self::complete::{apply_env_files, split_commands};
pub use self::project_files::{
    PROFILES_VARIABLE, ProjectFiles, directory_of, display, find_override_file,
};
pub use self::resolve::{resolve, scalar_text};
pub use self::schema::check_references;
pub use self::variables::Variables;

/// Returns the elements of an array. Any other value has none.
pub fn array_items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Returns the fields of an object. Any other value has none.
pub fn object_fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Prints a difference from Docker. Every run of a hunt reads the file, so repetitions are dropped.
pub fn warn_once(text: String) {
    static SHOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

    let line = format!("squall: {}", escape_for_display(&text));
    if SHOWN.lock().unwrap_or_else(PoisonError::into_inner).insert(text) {
        print_stderr(&line);
    }
}

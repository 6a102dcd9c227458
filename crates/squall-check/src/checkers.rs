//! Named checkers that need no input other than a history.
//!
//! Each checker is an entry in [`CHECKERS`]. It recognizes its histories by their functions, and
//! uses a [`CheckSettings`] to resolve whatever the file format leaves ambiguous.

pub use crate::foreign::aliases::{rename_functions, with_checkable_results};
pub use crate::foreign::ambiguities::{Ambiguity, InferredSettings, TypeMismatch};
pub use crate::foreign::checker::{Checker, error_field, find_success_with_error, is_status_field};
pub use crate::foreign::registry::{CHECKERS, find, guess};
pub use crate::foreign::settings::CheckSettings;
pub use crate::foreign::summary::{HistorySummary, ValueDetails};

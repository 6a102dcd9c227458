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

// Former names, which released programs still use.
#[doc(hidden)]
#[deprecated]
pub use self::{
    Ambiguity as Doubt, CheckSettings as Reading, HistorySummary as Sight,
    InferredSettings as Guessed, TypeMismatch as OtherType, ValueDetails as Details,
    error_field as error_of_success, find_success_with_error as success_with_error,
    is_status_field as tells_outcome, with_checkable_results as with_answers,
};

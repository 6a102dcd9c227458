//! Named checkers that need no input other than a history.
//!
//! Each checker is an entry in [`CHECKERS`]. It recognizes its histories by their functions, and
//! uses a [`Reading`] to resolve whatever the file format leaves ambiguous.

pub use crate::foreign::checker::{Checker, error_of_success, success_with_error, tells_outcome};
pub use crate::foreign::doubts::{Doubt, Guessed, OtherType};
pub use crate::foreign::others::{rename_functions, with_answers};
pub use crate::foreign::reading::Reading;
pub use crate::foreign::registry::{CHECKERS, find, guess};
pub use crate::foreign::sight::{Details, Sight};

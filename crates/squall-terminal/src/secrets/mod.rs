//! Recognizes the names of secrets, whose values squall neither prints nor saves.

mod names;
mod values;

pub use self::names::{find_secret_name, is_secret_variable, mentions_password, mentions_secret};
pub use self::values::{has_values, mask_values, mask_values_in_json, register_value};

/// The text that replaces a secret.
pub const MASK: &str = "***";

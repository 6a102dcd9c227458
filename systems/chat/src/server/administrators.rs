//! Authorizes the deletion of messages, by a password or a token's claim.

use std::sync::Arc;

use axum::http::HeaderMap;
use sha2::{Digest, Sha256};
use squall_cluster::Failure;

use super::access::{User, bearer_credential};

/// The environment variable with the administrators' password for a chat without `--passwords`.
const PASSWORD_VARIABLE: &str = "CHAT_ADMIN_PASSWORD";
const PASSWORD_CHARS_MIN: usize = 16;

/// The error for a client without the right.
pub(super) const NOT_AN_ADMINISTRATOR: &str = "Only an administrator may delete messages";

/// A client's rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Participant,
    Administrator,
}

/// The clients without a token that are administrators.
#[derive(Clone, Debug)]
pub(crate) enum Administrators {
    Nobody,
    /// Those who send the password with this SHA-256 digest.
    WithPassword(Arc<[u8]>),
    /// All of them, since `--passwords` has admitted them.
    AllAdmitted,
}

impl Administrators {
    /// Reads the administrators' password, if it is set.
    pub(crate) fn from_environment() -> Result<Self, Failure> {
        let Some(password) = std::env::var_os(PASSWORD_VARIABLE) else { return Ok(Self::Nobody) };
        let password = password.to_string_lossy();
        let password = password.trim();
        if password.len() < PASSWORD_CHARS_MIN || !password.is_ascii() {
            return Err(Failure::configuration(format!(
                "{PASSWORD_VARIABLE} must have at least {PASSWORD_CHARS_MIN} characters, all ASCII"
            )));
        }
        Ok(Self::WithPassword(Sha256::digest(password)[..].into()))
    }

    /// Returns the role of an admitted client, given the user that its token names.
    pub(super) fn role(&self, user: Option<&User>, headers: &HeaderMap) -> Role {
        let is_administrator = match (user, self) {
            (Some(user), _) => user.admin,
            (None, Self::Nobody) => false,
            // The time that a comparison of digests takes reveals nothing about the password.
            (None, Self::WithPassword(digest)) => {
                bearer_credential(headers).is_some_and(|sent| Sha256::digest(sent)[..] == **digest)
            }
            (None, Self::AllAdmitted) => true,
        };
        if is_administrator { Role::Administrator } else { Role::Participant }
    }
}

//! Tokens that prove ownership of a name.

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use squall_node::{Refusal, code, hash_text};

use super::hub::ChatHub;
use crate::names::{DIGEST_EDITION, DIGEST_SEPARATOR};
use crate::{ChatResponse, Command};

/// Returns a random string with `N` bytes of entropy.
pub(super) fn random_token<const N: usize>() -> Result<String, getrandom::Error> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map(|()| HEXLOWER.encode(&bytes))
}

/// Claims a name. Without a token, the name is shared with everyone who has none.
pub(super) async fn claim_name(
    hub: &ChatHub,
    (name, token): (&str, Option<&str>),
    is_return: bool,
    edition: u64,
) -> Result<ChatResponse, Refusal> {
    if name.contains(DIGEST_SEPARATOR) {
        return Err(Refusal { code: code::PRECONDITION_FAILED, text: "invalid name".to_owned() });
    }
    let send = |user: &str, secret| {
        hub.execute(Command::Claim { user: user.to_owned(), secret, is_return })
    };
    let Some(token) = token else { return send(name, 0).await };
    let legacy = hash_text(token).max(1);
    if edition < DIGEST_EDITION {
        return send(name, legacy).await;
    }
    let user = format!("{name}{DIGEST_SEPARATOR}{}", HEXLOWER.encode(&Sha256::digest(token)));
    // The weak hash reaches the log only if the name may have been claimed with one.
    match send(&user, 0).await {
        Err(refusal) if refusal.is_state_error() => send(&user, legacy).await,
        answer => answer,
    }
}

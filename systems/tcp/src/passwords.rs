//! The exchange by which both ends of a connection to a member port show that they have a password
//! in common. It does no I/O; see `contributing/formats.md` for the frames.
//!
//! ```text
//! claimant                                      verifier
//!    │ ── greeting: nonce, audience ──────────────► │
//!    │ ◄───────────────────────── challenge: nonce ─ │
//!    │ ── proofs: one HMAC per password ──────────► │
//!    │ ◄──── confirmation: HMAC of the common one ── │
//! ```
//!
//! # Invariants
//!
//! - Every HMAC covers both nonces, so it is valid for one connection only.
//! - It covers the audience, so whoever takes over one member's address cannot relay the proofs
//!   that it receives to another member.
//! - The verifier sends no HMAC until it has seen a valid one, so connecting to a member yields
//!   nothing against which to test guesses.
//!
//! Later frames are neither signed nor encrypted. That takes TLS.

use std::fmt;
use std::sync::Arc;

use ring::hmac::{self, HMAC_SHA256, Key};
use ring::rand::{self, SystemRandom};

use crate::frame::decode_refusal;

/// The start of a hello with protocol version 3, which older members reject as such.
const GREETING: &[u8] = b"squalltc\x03\0\0\0";
const CHALLENGE: &[u8] = b"squallch";
const PROOFS: &[u8] = b"squallpr";
const CONFIRMATION: &[u8] = b"squallok";
const NONCE_BYTES: usize = 32;
const TAG_BYTES: usize = 32;
/// A claimant offers only this many of its passwords, so that its frame stays below the size limit
/// of a hello.
const PROOFS_MAX: usize = 1_024;

/// The passwords that open a member port.
#[derive(Clone)]
pub struct Passwords(Arc<[Key]>);

impl Passwords {
    /// Creates the set. If it is empty, nothing opens the port.
    #[must_use]
    pub fn new(passwords: &[&str]) -> Self {
        Self(passwords.iter().map(|text| Key::new(HMAC_SHA256, text.as_bytes())).collect())
    }

    /// Returns whether the set has no password.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Passwords").finish_non_exhaustive()
    }
}

/// The purpose of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// An operator's command, to any member.
    Operator,
    /// Another member's messages, to the member with this name.
    Member(String),
}

/// Whether a member accepts other members that show no password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Enforcement {
    Optional,
    Required,
}

/// The side that has opened the connection.
#[derive(Debug)]
pub(crate) struct Claimant {
    passwords: Passwords,
    /// The greeting, followed by the challenge once it has arrived.
    transcript: Vec<u8>,
    has_sent_proofs: bool,
}

/// A claimant's next step.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Send(Vec<u8>),
    Confirmed(Enforcement),
    /// The verifier has refused, for this reason, or has sent an invalid frame.
    Failed(String),
}

impl Claimant {
    /// Starts an exchange. Also returns the first frame to send.
    pub(crate) fn begin(passwords: &Passwords, audience: &Audience) -> (Self, Vec<u8>) {
        let name = match audience {
            Audience::Operator => "",
            Audience::Member(name) => name,
        };
        let greeting = [GREETING, &new_nonce(), name.as_bytes()].concat();
        let transcript = greeting.clone();
        (Self { passwords: passwords.clone(), transcript, has_sent_proofs: false }, greeting)
    }

    pub(crate) fn receive(&mut self, frame: &[u8]) -> Progress {
        if let Some(reason) = decode_refusal(frame) {
            return Progress::Failed(reason);
        }
        let mut offered = self.passwords.0.iter().take(PROOFS_MAX);

        if !self.has_sent_proofs
            && frame.strip_prefix(CHALLENGE).is_some_and(|nonce| nonce.len() == NONCE_BYTES)
        {
            self.has_sent_proofs = true;
            self.transcript.extend_from_slice(frame);
            let (mut proofs, text) = (PROOFS.to_vec(), [PROOFS, &self.transcript].concat());
            for key in offered {
                proofs.extend_from_slice(hmac::sign(key, &text).as_ref());
            }
            return Progress::Send(proofs);
        }

        if self.has_sent_proofs
            && let Some([flag, tag @ ..]) = frame.strip_prefix(CONFIRMATION)
        {
            let text = [CONFIRMATION, &[*flag], &self.transcript].concat();
            if offered.any(|key| hmac::verify(key, &text, tag).is_ok()) {
                let enforcement =
                    if *flag == 0 { Enforcement::Optional } else { Enforcement::Required };
                return Progress::Confirmed(enforcement);
            }
        }
        Progress::Failed("the member did not show that it has one of the passwords".to_owned())
    }
}

/// The side that has accepted the connection, while it waits for the proofs.
#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) audience: Audience,
    /// The greeting and the challenge.
    transcript: Vec<u8>,
}

impl Verifier {
    /// Answers a greeting, and returns the challenge to send. Returns `None` for any other frame.
    pub(crate) fn begin(frame: &[u8]) -> Option<(Self, Vec<u8>)> {
        let audience = match frame.strip_prefix(GREETING)?.get(NONCE_BYTES..)? {
            [] => Audience::Operator,
            name => Audience::Member(String::from_utf8_lossy(name).into_owned()),
        };
        let challenge = [CHALLENGE, &new_nonce()].concat();
        Some((Self { audience, transcript: [frame, &challenge].concat() }, challenge))
    }

    /// Returns the confirmation to send, or `None` unless `frame` proves one of the `passwords`.
    pub(crate) fn confirm(
        &self,
        passwords: &Passwords,
        enforcement: Enforcement,
        frame: &[u8],
    ) -> Option<Vec<u8>> {
        // The time of these comparisons reveals nothing of use, since no challenge is repeated.
        let proofs = frame.strip_prefix(PROOFS)?.as_chunks::<TAG_BYTES>().0;
        let text = [PROOFS, &self.transcript].concat();
        let key = passwords.0.iter().find(|key| {
            let expected = hmac::sign(key, &text);
            proofs.iter().take(PROOFS_MAX).any(|proof| proof == expected.as_ref())
        })?;

        let head = [CONFIRMATION, &[u8::from(enforcement == Enforcement::Required)]].concat();
        let tag = hmac::sign(key, &[&head[..], &self.transcript].concat());
        Some([&head[..], tag.as_ref()].concat())
    }
}

fn new_nonce() -> [u8; NONCE_BYTES] {
    let nonce = rand::generate(&SystemRandom::new());
    nonce.expect("the operating system provides random numbers").expose()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs an exchange up to the proofs, which it returns.
    fn prove(passwords: &[&str]) -> (Claimant, Verifier, Vec<u8>) {
        let (mut claimant, greeting) =
            Claimant::begin(&Passwords::new(passwords), &Audience::Member("n2".to_owned()));
        let (verifier, challenge) = Verifier::begin(&greeting).unwrap();
        let Progress::Send(proofs) = claimant.receive(&challenge) else { panic!("no proofs") };
        (claimant, verifier, proofs)
    }

    fn confirm(verifier: &Verifier, passwords: &[&str], proofs: &[u8]) -> Option<Vec<u8>> {
        verifier.confirm(&Passwords::new(passwords), Enforcement::Required, proofs)
    }

    #[test]
    fn one_common_password_is_enough() {
        let (mut claimant, verifier, proofs) = prove(&["old", "current"]);
        assert_eq!(verifier.audience, Audience::Member("n2".to_owned()));
        assert_eq!(confirm(&verifier, &["new"], &proofs), None);
        assert_eq!(confirm(&verifier, &[], &proofs), None);

        let confirmation = confirm(&verifier, &["new", "current"], &proofs).unwrap();
        assert_eq!(claimant.receive(&confirmation), Progress::Confirmed(Enforcement::Required));
    }

    #[test]
    fn the_frames_of_one_exchange_are_invalid_in_another() {
        let (_, first, proofs) = prove(&["password"]);
        let (mut claimant, second, _) = prove(&["password"]);
        assert_eq!(confirm(&second, &["password"], &proofs), None);

        let confirmation = confirm(&first, &["password"], &proofs).unwrap();
        assert!(matches!(claimant.receive(&confirmation), Progress::Failed(_)));
    }
}

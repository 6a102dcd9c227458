//! The exchange of passwords with which a link begins.
//!
//! An older member, or one without passwords, ends that exchange by closing the connection. Unless
//! passwords are required already, the link then reconnects at once without them.

use std::io::ErrorKind;
use std::mem;

use squall_node::{Instant, PeerHint};

use super::{Link, State};
use crate::connection::{Connection, ReadStatus};
use crate::frame;
use crate::passwords::{Audience, Claimant, Enforcement, Passwords, Progress};

/// A peer that sends this many bytes without a complete frame is not a member.
const FRAME_BYTES_MAX: usize = 2 << 10;

#[derive(Debug)]
pub(super) struct LinkPasswords {
    passwords: Passwords,
    enforcement: Enforcement,
    /// Whether the next connection does without passwords.
    pub(super) skips_next: bool,
    /// The peer's setting, if it confirmed a password on the latest connection.
    peer_enforcement: Option<Enforcement>,
}

/// The reason why an exchange has ended without a confirmation.
enum Interruption {
    Refused(String),
    Closed(String),
}

impl Link {
    /// Offers passwords on future connections. If they are required, a connection that has done
    /// without them is closed.
    pub(crate) fn set_passwords(&mut self, passwords: Passwords, enforcement: Enforcement) {
        let peer_enforcement = self.peer_enforcement();
        if enforcement == Enforcement::Required
            && peer_enforcement.is_none()
            && matches!(self.state, State::Up(_))
        {
            self.back_off(self.up_since);
        }
        self.passwords =
            Some(LinkPasswords { passwords, enforcement, skips_next: false, peer_enforcement });
    }

    /// Returns the peer's setting, if it confirmed a password on the latest connection.
    pub(crate) fn peer_enforcement(&self) -> Option<Enforcement> {
        self.passwords.as_ref()?.peer_enforcement
    }

    /// Sends the first frame on a new connection.
    pub(super) fn on_connected(&mut self, mut connection: Connection, now: Instant) {
        let Some(own) = &mut self.passwords else { return self.send_hello(connection, now) };
        if mem::take(&mut own.skips_next) {
            assert!(own.enforcement == Enforcement::Optional, "a required password is not skipped");
            own.peer_enforcement = None;
            return self.send_hello(connection, now);
        }

        let audience = Audience::Member(self.hello.notice.recipient.clone().unwrap_or_default());
        let (claimant, greeting) = Claimant::begin(&own.passwords, &audience);
        frame::put_payload(connection.output_mut(), &greeting);
        self.state = State::Authenticating(connection, claimant, now);
    }

    /// Continues the exchange, if one is in progress. Returns a hint if the peer is unreachable.
    pub(super) fn continue_authentication(&mut self, now: Instant) -> Option<PeerHint> {
        let State::Authenticating(connection, claimant, _) = &mut self.state else { return None };
        let own = self.passwords.as_mut().expect("only a link with passwords authenticates");

        match exchange_frames(connection, claimant) {
            Ok(None) => return None,
            Ok(Some(enforcement)) => {
                own.peer_enforcement = Some(enforcement);
                if let State::Authenticating(connection, ..) =
                    mem::replace(&mut self.state, State::Down(now))
                {
                    self.send_hello(connection, now);
                }
                return None;
            }
            Err(_) if own.enforcement == Enforcement::Optional => {
                own.skips_next = true;
                self.state = State::Down(now);
                return None;
            }
            Err(Interruption::Refused(why)) => {
                self.record_rejection(format!("the exchange of passwords failed: {why}"));
            }
            Err(Interruption::Closed(why)) => self.reason = why,
        }
        self.back_off(now);
        Some(PeerHint::Disconnected)
    }
}

/// Answers the frames that have arrived. Returns the peer's setting once it has confirmed.
fn exchange_frames(
    connection: &mut Connection,
    claimant: &mut Claimant,
) -> Result<Option<Enforcement>, Interruption> {
    let filled = connection.fill_input(&mut [0; FRAME_BYTES_MAX]);
    while let Some((payload, used)) =
        frame::parse_frame(connection.unread_input()).map_err(Interruption::Closed)?
    {
        let progress = claimant.receive(payload);
        connection.consume(used);
        match progress {
            Progress::Send(proofs) => frame::put_payload(connection.output_mut(), &proofs),
            Progress::Confirmed(enforcement) => return Ok(Some(enforcement)),
            Progress::Failed(why) => return Err(Interruption::Refused(why)),
        }
    }

    let is_short = connection.unread_input().len() <= FRAME_BYTES_MAX;
    match filled {
        Ok(ReadStatus::Drained) if is_short && connection.flush().is_ok() => Ok(None),
        // The peer's certificate is invalid.
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            Err(Interruption::Closed(error.to_string()))
        }
        _ => Err(Interruption::Closed(
            "it closed the connection without showing a password, as older versions do".to_owned(),
        )),
    }
}

//! Decides when the member port requires a password, and checks those of incoming connections.
//!
//! A member with passwords always offers them. It accepts members without one only for as long as
//! its cluster may still have such members: during an upgrade, or while passwords are being added.
//!
//! # Invariants
//!
//! - The founders of a new cluster require passwords from the start.
//! - Any other member requires them once each member that has joined has confirmed one. A member
//!   that began with an empty directory also does as soon as one of those requires them.
//! - Operators need one from then on, and before that if every member has [`FEATURE_LEVEL`].
//! - The requirement is stored, and is never lifted.

use squall_node::{Duration, Instant};

use super::Runtime;
use super::connections::{ConnectionRole, InboundConnection};
use crate::directory::{DataDirectory, mark_passwords_required};
use crate::links::Link;
use crate::passwords::{Audience, Enforcement, Passwords, Verifier};

/// The feature level from which members and commands can show passwords.
const FEATURE_LEVEL: u32 = 5;
/// The time after which the log names the members that keep the port open.
const WARNING_DELAY: Duration = Duration::from_secs(10);
/// The interval between attempts to store the requirement.
const MARKER_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The state of a member that has passwords.
#[derive(Debug)]
pub(super) struct Protection {
    passwords: Passwords,
    enforcement: Enforcement,
    /// Whether the directory belonged to no cluster when the member started.
    is_new_directory: bool,
    /// When to try to store the requirement, or `None` if it is stored.
    marker_due: Option<Instant>,
    has_warned: bool,
}

/// The progress of an incoming connection in showing a password.
#[derive(Debug)]
pub(super) enum Authentication {
    None,
    Challenged(Verifier),
    Operator,
    Member,
}

impl Protection {
    pub(super) fn apply_to(&self, link: &mut Link) {
        link.set_passwords(self.passwords.clone(), self.enforcement);
    }
}

impl Runtime<'_> {
    /// Applies the member's passwords. This precedes all connections.
    pub(super) fn enable_passwords(&mut self, passwords: Passwords) {
        let is_marked = DataDirectory(&self.options.data).password_marker().is_some();
        let is_new_directory = self.directory.group == 0;
        let is_founder = is_new_directory
            && !self.directory.is_replacement
            && !self.directory.has_member_list
            && self.options.me < self.peers.list.founders;

        let protection = Protection {
            passwords,
            enforcement: match is_marked || is_founder {
                true => Enforcement::Required,
                false => Enforcement::Optional,
            },
            is_new_directory,
            marker_due: (!is_marked).then_some(Instant(0)),
            has_warned: false,
        };
        self.peers.links.iter_mut().flatten().for_each(|link| protection.apply_to(link));
        self.protection = Some(protection);
    }

    /// Begins to require passwords once the cluster allows it, and stores that.
    pub(super) fn update_protection(&mut self, now: Instant) {
        let Some(protection) = &self.protection else { return };
        if self.directory.group == 0 || protection.marker_due.is_none_or(|due| due > now) {
            return;
        }
        if protection.enforcement == Enforcement::Optional && !self.try_require_passwords(now) {
            return;
        }

        let marked = mark_passwords_required(&self.options.data);
        if let Some(protection) = &mut self.protection {
            protection.marker_due = marked.is_err().then_some(now + MARKER_RETRY_DELAY);
        }
        if let Err(error) = marked {
            self.log(format!("cannot record that the member port requires a password: {error}"));
        }
    }

    /// Requires passwords unless some member may have none. Returns whether it has done so.
    fn try_require_passwords(&mut self, now: Instant) -> bool {
        let Some(protection) = &mut self.protection else { return false };
        let mut unconfirmed = Vec::new();
        let mut is_required_elsewhere = false;
        for (at, link) in self.peers.links.iter().enumerate() {
            match link.as_ref().map(Link::peer_enforcement) {
                Some(None) if self.directory.directory_ids[at] != 0 => {
                    unconfirmed.push(self.options.members[at].name.as_str());
                }
                Some(Some(Enforcement::Required)) => is_required_elsewhere = true,
                _ => {}
            }
        }

        let follows_cluster = protection.is_new_directory && is_required_elsewhere;
        if !unconfirmed.is_empty() && !follows_cluster {
            if now.since(Instant(0)) > WARNING_DELAY && !protection.has_warned {
                protection.has_warned = true;
                (self.options.remark)(&format!(
                    "warning: the member port accepts members without a password until {} run \
                     this version, with one of this member's passwords",
                    unconfirmed.join(", ")
                ));
            }
            return false;
        }

        // Members that connected without a password reconnect with one.
        protection.enforcement = Enforcement::Required;
        self.peers.links.iter_mut().flatten().for_each(|link| protection.apply_to(link));
        let is_unproven = |inbound: &InboundConnection| {
            matches!(inbound.role, ConnectionRole::Member(_) | ConnectionRole::Pending)
                && !matches!(inbound.authentication, Authentication::Member)
        };
        let unproven = self.inbound.connections.iter().filter(|(_, inbound)| is_unproven(inbound));
        for token in unproven.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.disconnect(token);
        }
        (self.options.remark)("the member port now requires a password");
        true
    }

    /// Returns whether an operator's connection has yet to show a password.
    pub(super) fn operator_needs_password(&self, authentication: &Authentication) -> bool {
        !matches!(authentication, Authentication::Operator)
            && self.protection.as_ref().is_some_and(|protection| {
                protection.enforcement == Enforcement::Required
                    || self.peers.levels.common >= FEATURE_LEVEL
            })
    }

    /// Fails if a member's connection needs a password, and has shown none.
    pub(super) fn check_member_password(
        &self,
        authentication: &Authentication,
    ) -> Result<(), String> {
        let enforcement = self.protection.as_ref().map(|protection| protection.enforcement);
        if enforcement != Some(Enforcement::Required)
            || matches!(authentication, Authentication::Member)
        {
            return Ok(());
        }
        Err(format!(
            "{} requires a password on its member port; start every member with --passwords, and \
             with a version that has feature level {FEATURE_LEVEL}",
            self.options.members[self.options.me].name
        ))
    }

    /// Handles a frame if it belongs to the exchange of passwords, and returns the response.
    pub(super) fn authenticate(
        &self,
        authentication: &mut Authentication,
        frame: &[u8],
    ) -> Result<Option<Vec<u8>>, String> {
        let me = &self.options.members[self.options.me].name;
        match (&*authentication, &self.protection) {
            (Authentication::None, protection) => {
                let Some((verifier, challenge)) = Verifier::begin(frame) else { return Ok(None) };
                if protection.is_none() {
                    return Err(format!("a password was offered, but {me} has no --passwords"));
                }
                if matches!(&verifier.audience, Audience::Member(name) if name != me) {
                    return Err(format!(
                        "a member other than {me} was expected at this address; check the \
                         addresses in --members"
                    ));
                }
                *authentication = Authentication::Challenged(verifier);
                Ok(Some(challenge))
            }
            (Authentication::Challenged(verifier), Some(protection)) => {
                let confirmation =
                    verifier.confirm(&protection.passwords, protection.enforcement, frame);
                let confirmation = confirmation.ok_or_else(|| {
                    format!(
                        "wrong password: none of those offered is in the --passwords of {me}, \
                         apart from restricted keys"
                    )
                })?;
                *authentication = match verifier.audience {
                    Audience::Operator => Authentication::Operator,
                    Audience::Member(_) => Authentication::Member,
                };
                Ok(Some(confirmation))
            }
            _ => Ok(None),
        }
    }
}

//! Ownership of user names, and expiry of guest names.

use std::sync::Arc;

use squall_replica::Table;

/// Prefix of the names generated for clients that have not chosen one. Only the guest itself can
/// claim such a name, which reserves it.
pub(crate) const GUEST_PREFIX: &str = "user_";
/// Prefix of private rooms. Private messages go to the room named by this prefix followed by the
/// recipient's name.
pub(crate) const PRIVATE_PREFIX: char = '@';

/// The first edition that stores tokens as SHA-256 digests.
pub(crate) const DIGEST_EDITION: u64 = 3;
/// Separates a name from the digest of its token, in a claim and in [`NameRegistry::secrets`].
pub(crate) const DIGEST_SEPARATOR: char = '\0';
/// Marks a name whose token is stored as a digest, in a separate entry.
pub(crate) const HAS_DIGEST: u64 = u64::MAX;

/// How long a guest can be absent before its name and private messages expire.
pub const GUEST_MS: u64 = 24 * 60 * 60 * 1_000;
/// Interval between scans that check which guests are present.
const SCAN_INTERVAL_MS: u64 = 60 * 60 * 1_000;

/// The registry of claimed names.
///
/// - Every name in `guests` is also in `secrets`.
/// - A scan is scheduled whenever there are guests.
#[derive(Clone, Debug, Default)]
pub(crate) struct NameRegistry {
    /// The hash of each name's secret, or 0 if anyone may use the name.
    pub(crate) secrets: Table<Arc<str>, u64>,
    /// When each guest was last seen, on the group's clock.
    pub(crate) guests: Table<Arc<str>, u64>,
    /// Time of the next scan.
    pub(crate) next_scan_ms: u64,
}

impl NameRegistry {
    pub(crate) fn secret(&self, name: &str) -> Option<u64> {
        self.secrets.get(name).map(|(_, secret)| *secret)
    }

    /// Claims a name with a 64-bit secret. Returns whether the secret matches, or the name was free
    /// and is now taken.
    pub(crate) fn claim(&mut self, name: &str, secret: u64, is_return: bool) -> bool {
        let known = self.secret(name);
        if known.is_none() && !is_return {
            self.secrets.insert(name.into(), secret);
        }
        known.map_or(!is_return, |known| known == secret)
    }

    /// Like [`NameRegistry::claim`], but takes the digest of a token. A name with a 64-bit secret
    /// is migrated if `legacy` equals that secret; 0 never matches.
    pub(crate) fn claim_with_digest(
        &mut self,
        name: &str,
        digest: &str,
        legacy: u64,
        is_return: bool,
    ) -> bool {
        let entry = format!("{name}{DIGEST_SEPARATOR}{digest}");
        let is_granted = match self.secret(name) {
            Some(HAS_DIGEST) => return self.secret(&entry).is_some(),
            Some(known) => known != 0 && known == legacy,
            None => !is_return,
        };
        if is_granted {
            self.secrets.insert(name.into(), HAS_DIGEST);
            self.secrets.insert(entry.into(), HAS_DIGEST);
        }
        is_granted
    }

    /// Records that a guest is present.
    pub(crate) fn touch_guest(&mut self, name: &Arc<str>, now_ms: u64) {
        if self.guests.is_empty() {
            self.next_scan_ms = now_ms + SCAN_INTERVAL_MS;
        }
        self.guests.insert(Arc::clone(name), now_ms);
    }

    pub(crate) fn next_expiry_scan_ms(&self) -> Option<u64> {
        (!self.guests.is_empty()).then_some(self.next_scan_ms)
    }

    /// Scans the guests if a scan is due. Returns the names that have expired.
    pub(crate) fn expire_guests(
        &mut self,
        now_ms: u64,
        is_here: impl Fn(&str) -> bool,
    ) -> Vec<Arc<str>> {
        if self.next_expiry_scan_ms().is_none_or(|look_ms| now_ms < look_ms) {
            return Vec::new();
        }
        self.next_scan_ms = now_ms + SCAN_INTERVAL_MS;
        let here = self.guests.iter().filter(|(name, _)| is_here(name));
        let here: Vec<_> = here.map(|(name, _)| Arc::clone(name)).collect();
        for name in here {
            self.guests.insert(name, now_ms);
        }
        let is_gone = |(_, seen_ms): &&(Arc<str>, u64)| seen_ms + GUEST_MS <= now_ms;
        let gone = self.guests.iter().filter(is_gone).map(|(name, _)| Arc::clone(name));
        let gone: Vec<_> = gone.collect();
        for name in &gone {
            self.guests.remove(&name[..]);
            self.secrets.remove(&name[..]);
            let prefix = format!("{name}{DIGEST_SEPARATOR}");
            let next = self.secrets.range_from(&prefix[..]).next().map(|(it, _)| Arc::clone(it));
            if let Some(digest) = next.filter(|entry| entry.starts_with(&prefix)) {
                self.secrets.remove(&digest[..]);
            }
        }
        gone
    }
}

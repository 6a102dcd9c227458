//! Who owns which name, and when those of guests are free again.

use std::sync::Arc;

use squall_replica::Table;

/// How the names of those begin who have said none. Only a guest itself can say such a name, and
/// keeps it in this way.
pub(crate) const GUEST: &str = "user_";
/// What private messages are in: a room with this and the name of their receiver.
pub(crate) const PRIVATE: char = '@';

/// The first edition that stores tokens as SHA-256 digests.
pub(crate) const DIGEST_EDITION: u64 = 3;
/// Separates a name from the digest of its token, in a claim and in [`Names::secrets`].
pub(crate) const DIGEST: char = '\0';
/// The secret of a name whose token is stored as a digest, in a second entry.
pub(crate) const HAS_DIGEST: u64 = u64::MAX;

/// A guest that is away for so long loses its name, and the private messages with it.
pub const GUEST_MS: u64 = 24 * 60 * 60 * 1_000;
/// So often is looked which guests are there, all of them at once.
const LOOKED_EVERY_MS: u64 = 60 * 60 * 1_000;

/// All names that somebody has spoken in.
///
/// - Each name in `guests` is in `secrets`, too.
/// - There is a next look as long as there are guests.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    /// A hash of the secret that belongs to a name; 0: everybody may use it.
    pub(crate) secrets: Table<Arc<str>, u64>,
    /// When each guest was there last, as far as was looked, on the group's clock.
    pub(crate) guests: Table<Arc<str>, u64>,
    /// When to look again.
    pub(crate) look_ms: u64,
}

impl Names {
    pub(crate) fn secret(&self, name: &str) -> Option<u64> {
        self.secrets.get(name).map(|(_, secret)| *secret)
    }

    /// Whether this 64-bit secret is the name's, or the name was free and is now taken.
    pub(crate) fn claim(&mut self, name: &str, secret: u64, is_return: bool) -> bool {
        let known = self.secret(name);
        if known.is_none() && !is_return {
            self.secrets.insert(name.into(), secret);
        }
        known.map_or(!is_return, |known| known == secret)
    }

    /// Like [`Names::claim`] for the digest of a token. A name with a 64-bit secret is converted if
    /// `legacy` is that secret; 0 matches none.
    pub(crate) fn claim_with_digest(
        &mut self,
        name: &str,
        digest: &str,
        legacy: u64,
        is_return: bool,
    ) -> bool {
        let entry = format!("{name}{DIGEST}{digest}");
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

    /// A guest is there.
    pub(crate) fn meet(&mut self, name: &Arc<str>, now_ms: u64) {
        if self.guests.is_empty() {
            self.look_ms = now_ms + LOOKED_EVERY_MS;
        }
        self.guests.insert(Arc::clone(name), now_ms);
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        (!self.guests.is_empty()).then_some(self.look_ms)
    }

    /// Looks who is there, if it is time. Returns the guests whose names are free again.
    pub(crate) fn look(&mut self, now_ms: u64, is_here: impl Fn(&str) -> bool) -> Vec<Arc<str>> {
        if self.deadline().is_none_or(|look_ms| now_ms < look_ms) {
            return Vec::new();
        }
        self.look_ms = now_ms + LOOKED_EVERY_MS;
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
            let prefix = format!("{name}{DIGEST}");
            let next = self.secrets.range_from(&prefix[..]).next().map(|(it, _)| Arc::clone(it));
            if let Some(digest) = next.filter(|entry| entry.starts_with(&prefix)) {
                self.secrets.remove(&digest[..]);
            }
        }
        gone
    }
}

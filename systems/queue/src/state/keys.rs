//! Idempotency keys: putting a job again with the same key returns the original job.

use std::sync::Arc;

use squall_node::{hash_bytes, mix};

use super::job::Keyed;
use super::{Queue, Rule};
use crate::Reason;
use crate::command::Put;

/// How long a key is retained (one day).
pub const KEYS_MS: u64 = 24 * 60 * 60 * 1_000;
/// Maximum number of keys retained. Beyond it, the oldest are evicted.
pub const KEYS_MAX: usize = 1_000_000;

impl Queue {
    /// Returns the id of the job that was previously put with the same key, if any.
    pub(super) fn job_of_key(&self, put: &Put) -> Result<Option<u64>, Reason> {
        let keyed = self.keys.get(&put.key[..]).filter(|it| !self.is_old(it));
        let Some(keyed) = keyed.filter(|_| self.holds(Rule::Keys)) else { return Ok(None) };
        if keyed.digest == digest(put) { Ok(Some(keyed.id)) } else { Err(Reason::Conflict) }
    }

    /// Records the idempotency key of a new job, if it has one.
    pub(super) fn remember_key(&mut self, put: &Put, id: u64) {
        if put.key.is_empty() {
            return;
        }
        let (key, place): (Arc<str>, u64) = (Arc::from(&put.key[..]), self.next());
        let keyed = Keyed { id, digest: digest(put), place, put_ms: self.now_ms };
        if let Some(before) = self.keys.insert(Arc::clone(&key), keyed) {
            self.key_ages.remove(&before.place);
        }
        self.key_ages.insert(place, key);
        while let Some((place, oldest)) = self.key_ages.first() {
            let is_old = self.keys.get(&**oldest).is_none_or(|it| self.is_old(it));
            if !is_old && self.keys.len() <= KEYS_MAX {
                return;
            }
            let (place, oldest) = (*place, Arc::clone(oldest));
            self.key_ages.remove(&place);
            self.keys.remove(&*oldest);
        }
    }

    const fn is_old(&self, keyed: &Keyed) -> bool {
        self.now_ms >= keyed.put_ms.saturating_add(KEYS_MS)
    }
}

/// Hashes a job to detect key reuse. A client that crafts a collision loses only its own job.
fn digest(put: &Put) -> u64 {
    let names = mix(hash_bytes(put.tube.as_bytes())) ^ hash_bytes(put.kind.as_bytes());
    mix(hash_bytes(&put.body) ^ mix(names))
}

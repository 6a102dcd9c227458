//! Idempotency keys: putting a job again with the same key returns the original job.

use std::sync::Arc;

use squall_node::{hash_bytes, mix};

use super::job::IdempotencyRecord;
use super::{Queue, Rule};
use crate::Reason;
use crate::command::Put;

/// How long a key is retained (one day).
pub const KEYS_MS: u64 = 24 * 60 * 60 * 1_000;
/// Maximum number of keys retained. Beyond it, the oldest are evicted.
pub const KEYS_MAX: usize = 1_000_000;

impl Queue {
    /// Returns the id of the job that was previously put with the same key, if any.
    pub(super) fn find_job_by_key(&self, put: &Put) -> Result<Option<u64>, Reason> {
        let keyed = self.keys.get(&put.key[..]).filter(|it| !self.is_key_expired(it));
        let Some(keyed) = keyed.filter(|_| self.is_rule_enabled(Rule::Keys)) else {
            return Ok(None);
        };
        if keyed.digest == hash_job(put) { Ok(Some(keyed.id)) } else { Err(Reason::Conflict) }
    }

    /// Records the idempotency key of a new job, if it has one.
    pub(super) fn record_key(&mut self, put: &Put, id: u64) {
        if put.key.is_empty() {
            return;
        }
        let (key, sequence): (Arc<str>, u64) = (Arc::from(&put.key[..]), self.next_sequence());
        let keyed = IdempotencyRecord { id, digest: hash_job(put), sequence, put_ms: self.now_ms };
        if let Some(before) = self.keys.insert(Arc::clone(&key), keyed) {
            self.key_ages.remove(&before.sequence);
        }
        self.key_ages.insert(sequence, key);
        while let Some((sequence, oldest)) = self.key_ages.first() {
            let is_old = self.keys.get(&**oldest).is_none_or(|it| self.is_key_expired(it));
            if !is_old && self.keys.len() <= KEYS_MAX {
                return;
            }
            let (sequence, oldest) = (*sequence, Arc::clone(oldest));
            self.key_ages.remove(&sequence);
            self.keys.remove(&*oldest);
        }
    }

    const fn is_key_expired(&self, keyed: &IdempotencyRecord) -> bool {
        self.now_ms >= keyed.put_ms.saturating_add(KEYS_MS)
    }
}

/// Hashes a job to detect key reuse. A client that crafts a collision loses only its own job.
fn hash_job(put: &Put) -> u64 {
    let names = mix(hash_bytes(put.tube.as_bytes())) ^ hash_bytes(put.kind.as_bytes());
    mix(hash_bytes(&put.body) ^ mix(names))
}

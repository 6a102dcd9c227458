//! The server's record of calls with idempotency tokens.
//!
//! A token is `SESSION:NUMBER`. The server issues sessions, and the client numbers its calls. A
//! token can start a call only if the server can prove that it has never started one:
//!
//! - A session contains the server's epoch, so the sessions from before a restart are unknown.
//! - Discarding a result raises its session's floor, below which all numbers are unknown.

use std::collections::{BTreeMap, VecDeque};

use serde_json::Value;

use crate::message::{self, invalid_request};
use crate::{Encoding, Error};

/// The method that returns a new session. JSON-RPC reserves its prefix for extensions.
pub(crate) const OPEN_SESSION: &str = "rpc.session";
/// Maximum number of sessions. A further one replaces the oldest.
const SESSIONS_MAX: usize = 100_000;
/// Maximum size of all recorded calls. Beyond it, the oldest are discarded.
const BYTES_MAX: usize = 64 << 20;
/// The approximate size of a recorded call without its result.
const CALL_OVERHEAD_BYTES: usize = 128;

/// A session's serial number, and a call's number in that session.
pub(crate) type CallKey = (u64, u64);

#[derive(Debug)]
pub(crate) struct IdempotencyTable {
    epoch: u64,
    last_session: u64,
    /// The floor of each session.
    low_watermarks: BTreeMap<u64, u64>,
    /// Each call's encoded response, which is empty while it runs.
    calls: BTreeMap<CallKey, Vec<u8>>,
    /// The keys of `calls`, oldest first.
    order: VecDeque<CallKey>,
    bytes: usize,
}

/// The decision about a request with a token.
pub(crate) enum ClaimOutcome {
    /// The call is new, and must run.
    Run(CallKey),
    /// The call must not run; this is its result.
    Replay(Result<Value, Error>),
}

impl IdempotencyTable {
    pub(crate) fn new(epoch: u64) -> Self {
        let (low_watermarks, calls, order) = Default::default();
        Self { epoch, last_session: 0, low_watermarks, calls, order, bytes: 0 }
    }

    pub(crate) fn open_session(&mut self) -> String {
        if self.low_watermarks.len() >= SESSIONS_MAX {
            self.low_watermarks.pop_first();
        }
        self.last_session += 1;
        self.low_watermarks.insert(self.last_session, 0);
        format!("{:x}-{}", self.epoch, self.last_session)
    }

    pub(crate) fn claim(&mut self, token: &str) -> ClaimOutcome {
        let Some((epoch, key)) = parse_token(token) else {
            let why = "token must be SESSION:NUMBER, with a session from rpc.session";
            return ClaimOutcome::Replay(Err(invalid_request(why)));
        };
        let unknown =
            || ClaimOutcome::Replay(Err(Error::new(Error::UNKNOWN_TOKEN, "Outcome unknown")));
        match self.calls.get(&key) {
            _ if epoch != self.epoch => unknown(),
            Some(response) if response.is_empty() => ClaimOutcome::Replay(Err(Error::new(
                Error::IN_PROGRESS,
                "The call is still running",
            ))),
            Some(response) => ClaimOutcome::Replay(
                Encoding::Json.decode(response).and_then(message::parse_response),
            ),
            None if self.low_watermarks.get(&key.0).is_some_and(|floor| key.1 >= *floor) => {
                self.calls.insert(key, Vec::new());
                self.order.push_back(key);
                self.add_bytes_and_evict(CALL_OVERHEAD_BYTES);
                ClaimOutcome::Run(key)
            }
            None => unknown(),
        }
    }

    pub(crate) fn finish(&mut self, key: CallKey, result: &Result<Value, Error>) {
        let Some(response) = self.calls.get_mut(&key) else { return };
        Encoding::Json.encode(&message::build_response(Value::Null, result.clone()), response);
        let bytes = response.len();
        self.add_bytes_and_evict(bytes);
    }

    fn add_bytes_and_evict(&mut self, bytes: usize) {
        self.bytes += bytes;
        while self.bytes > BYTES_MAX
            && let Some(key) = self.order.pop_front()
        {
            self.bytes -=
                CALL_OVERHEAD_BYTES + self.calls.remove(&key).map_or(0, |response| response.len());
            self.low_watermarks.entry(key.0).and_modify(|floor| *floor = (key.1 + 1).max(*floor));
        }
    }
}

fn parse_token(token: &str) -> Option<(u64, CallKey)> {
    let (session, number) = token.split_once(':')?;
    let (epoch, serial) = session.split_once('-')?;
    // The floor must be able to exceed every number.
    let number = number.parse().ok().filter(|number| *number < u64::MAX)?;
    Some((u64::from_str_radix(epoch, 16).ok()?, (serial.parse().ok()?, number)))
}

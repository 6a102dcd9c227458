//! Test clients for a real cluster. They record a history, which `squall-check` checks as a
//! `lin-kv` history.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use squall_history::{Event, History, Kind, Process, Value};
use squall_node::{Random, draw_key};

use crate::client::{Client, RedisReply};

/// The configuration of a test workload.
#[derive(Clone, Debug)]
pub struct Load {
    /// The members' addresses. A client moves to the next member after an error.
    pub members: Vec<SocketAddr>,
    /// Number of concurrent clients.
    pub clients: u64,
    /// Number of keys that the clients share.
    pub keys: u64,
    /// Seed for the clients' requests. It does not determine the responses.
    pub seed: u64,
    /// Request timeout, after which the outcome is recorded as unknown.
    pub patience: Duration,
}

/// A running workload.
#[derive(Debug)]
pub struct RunningLoad {
    load: Load,
    shared: Arc<SharedState>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Debug)]
struct SharedState {
    started_at: Instant,
    is_stopped: AtomicBool,
    writes: AtomicU64,
    history: Mutex<History>,
}

const DOMAIN: u64 = 0x6c6f_6164;
/// Delay after a failed request, so that a client does not spin.
const RETRY_DELAY: Duration = Duration::from_millis(10);

impl Load {
    /// Starts the clients.
    #[must_use]
    pub fn start(self) -> RunningLoad {
        let shared = Arc::new(SharedState {
            started_at: Instant::now(),
            is_stopped: AtomicBool::new(false),
            writes: AtomicU64::new(0),
            history: Mutex::new(History::default()),
        });
        let client = |number| {
            let (load, shared) = (self.clone(), Arc::clone(&shared));
            thread::spawn(move || Worker::new(load, shared, number).run())
        };
        let threads = (0..self.clients).map(client).collect();
        RunningLoad { load: self, shared, threads }
    }
}

impl RunningLoad {
    /// Returns the number of writes acknowledged so far.
    #[must_use]
    pub fn writes(&self) -> u64 {
        self.shared.writes.load(Ordering::Relaxed)
    }

    /// Stops the clients, reads every key at each member (retrying until a read succeeds), and
    /// returns the history.
    ///
    /// # Panics
    /// Panics if a client thread has panicked.
    #[must_use]
    pub fn stop(self) -> History {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().expect("clients do not panic");
        }
        let mut last = Worker::new(self.load.clone(), Arc::clone(&self.shared), self.load.clients);
        for key in 0..self.load.keys {
            for _ in &self.load.members {
                last.read_until_success(key);
                last.switch_member();
            }
        }
        std::mem::take(&mut *last.shared.history.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// A sequential worker. After a request with an unknown outcome, it continues under a new process
/// id.
struct Worker {
    load: Load,
    shared: Arc<SharedState>,
    process: u64,
    random: Random,
    member: usize,
    connection: Option<Client>,
    write_count: u64,
}

impl Worker {
    fn new(load: Load, shared: Arc<SharedState>, number: u64) -> Self {
        let random = Random::new(draw_key(load.seed, DOMAIN, number, 0));
        let member = usize::try_from(number).unwrap_or(0);
        Self { load, shared, process: number, random, member, connection: None, write_count: 0 }
    }

    fn run(mut self) {
        while !self.shared.is_stopped.load(Ordering::Relaxed) {
            let key = self.random.below(self.load.keys);
            // Every written value is unique, so each read identifies the write that it observed.
            self.write_count += 1;
            let new = self.write_count * (self.load.clients + 1) + self.process % self.load.clients;
            match self.random.below(4) {
                0 | 1 => {
                    self.send_request(
                        "write",
                        key,
                        Value::uint(new),
                        &[b"SET", &encode_value(key), &encode_value(new)],
                    );
                }
                2 => {
                    self.send_request("read", key, Value::Nil, &[b"GET", &encode_value(key)]);
                }
                _ => {
                    if let Some(Value::Int(old)) =
                        self.send_request("read", key, Value::Nil, &[b"GET", &encode_value(key)])
                    {
                        let pair = Value::list([Value::Int(old), Value::uint(new)]);
                        let old = old.to_string();
                        let request: [&[u8]; 4] =
                            [b"CAS", &encode_value(key), old.as_bytes(), &encode_value(new)];
                        self.send_request("cas", key, pair, &request);
                    }
                }
            }
        }
    }

    fn read_until_success(&mut self, key: u64) {
        while self.send_request("read", key, Value::Nil, &[b"GET", &encode_value(key)]).is_none() {}
    }

    /// Switches to the next member.
    fn switch_member(&mut self) {
        self.connection = None;
        self.member += 1;
    }

    fn record_event(&self, kind: Kind, f: &'static str, value: Value, error: Option<Value>) {
        let mut event = Event::new(kind, Process::Client(self.process.cast_signed()), f, value);
        event.time = u64::try_from(self.shared.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        event.error = error;
        self.shared.history.lock().unwrap_or_else(PoisonError::into_inner).push(event);
    }

    /// Sends a request, and records its invocation and completion. Returns the result if it
    /// succeeded.
    fn send_request(
        &mut self,
        f: &'static str,
        key: u64,
        value: Value,
        request: &[&[u8]],
    ) -> Option<Value> {
        let address = self.load.members[self.member % self.load.members.len()];
        let open = self.connection.take();
        let open = open.or_else(|| Client::connect(address, self.load.patience).ok());
        let Some(mut connection) = open else {
            self.switch_member();
            thread::sleep(RETRY_DELAY);
            return None;
        };
        let of_key = |value: &Value| Value::list([Value::uint(key), value.clone()]);
        self.record_event(Kind::Invoke, f, of_key(&value), None);
        let (kind, seen, error) = match connection.call(request) {
            Ok(RedisReply::Value(None)) => (Kind::Ok, Value::Nil, None),
            Ok(RedisReply::Value(Some(bytes))) => (Kind::Ok, parse_value(&bytes), None),
            Ok(RedisReply::Text(_) | RedisReply::Number(1)) => (Kind::Ok, value, None),
            Ok(RedisReply::Number(_)) => {
                (Kind::Fail, value, Some("it had another value".to_owned()))
            }
            Ok(RedisReply::Error(text)) if !text.starts_with("UNKNOWN") => {
                (Kind::Fail, value, Some(text))
            }
            Ok(other) => (Kind::Info, value, Some(format!("{other:?}"))),
            Err(error) => (Kind::Info, value, Some(error.to_string())),
        };
        self.record_event(kind, f, of_key(&seen), error.map(Value::str));
        if kind == Kind::Ok {
            self.shared.writes.fetch_add(u64::from(f != "read"), Ordering::Relaxed);
        }
        if kind == Kind::Ok || (kind, f) == (Kind::Fail, "cas") {
            self.connection = Some(connection);
            return (kind == Kind::Ok).then_some(seen);
        }
        if kind == Kind::Info {
            self.process += self.load.clients + 1;
        }
        self.switch_member();
        thread::sleep(RETRY_DELAY);
        None
    }
}

fn encode_value(number: u64) -> Vec<u8> {
    number.to_string().into_bytes()
}

/// Parses a value that was read. Only numbers are written, so anything else is kept as a string for
/// the checker to reject.
fn parse_value(bytes: &[u8]) -> Value {
    let text = String::from_utf8_lossy(bytes);
    text.parse::<u64>().map_or_else(|_| Value::str(text.into_owned()), Value::uint)
}

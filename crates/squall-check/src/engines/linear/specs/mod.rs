//! The built-in specifications, one per file, and their registry [`SPECS`].
//!
//! The value of an `ok` event is the argument or, if the operation returns something, a pair of
//! argument and response. For operations without an argument, it is just the response.

mod multi_register;

mod kv;

mod kv_delete;

mod set;

mod pn_counter;

mod fifo;

mod mutex;

mod owner_mutex;

mod reentrant;

mod fenced;

mod id_gen;

mod tso;

mod etcd_kv;

mod txn_map;

use squall_history::{History, Value};

use super::spec::{Call, OpParseError};
use super::{Options, check_register, check_spec};
use crate::base::verdict::Outcome;

pub use etcd_kv::EtcdKv;
pub use fenced::Fenced;
pub use fifo::{Fifo, Op as FifoOp};
pub use id_gen::IdGen;
pub use kv::Kv;
pub use kv_delete::KvDelete;
pub use multi_register::MultiRegister;
pub use mutex::Mutex;
pub use owner_mutex::OwnerMutex;
pub use pn_counter::PnCounter;
pub use reentrant::Reentrant;
pub use set::{Op as SetOp, Set};
pub use tso::Tso;
pub use txn_map::TxnMap;

/// Maximum hold count of the `reentrant` lock in the registry.
pub(crate) const REENTRANT_LIMIT: u32 = 2;

/// A specification that can be selected by name.
#[derive(Clone, Copy, Debug)]
pub struct NamedSpec {
    /// The specification's name.
    pub name: &'static str,
    /// A one-line description.
    pub help: &'static str,
    run: fn(&History, &Options) -> Outcome,
}

impl NamedSpec {
    /// Checks a history against this specification.
    #[must_use]
    pub fn check(&self, history: &History, options: &Options) -> Outcome {
        (self.run)(history, options)
    }
}

/// Looks up a specification by name.
#[must_use]
pub fn find_spec(name: &str) -> Option<&'static NamedSpec> {
    SPECS.iter().find(|spec| spec.name == name)
}

macro_rules! specs {
    ($($name:literal, $help:literal, $run:expr;)*) => {
        /// All named specifications.
        pub static SPECS: &[NamedSpec] = &[$(NamedSpec { name: $name, help: $help, run: $run }),*];
    };
}

specs! {
    "register", "a register: read, write",
        |history, options| check_register(history, options, false);
    "cas-register", "a register: read, write, cas [expected new]",
        |history, options| check_register(history, options, true);
    "multi-register", "several registers: atomic read and write of [key value] lists",
        |history, options| check_spec(&MultiRegister::new(options.nil_read), history, options);
    "kv", "a string per key: get, put, append; a missing key reads as \"\"",
        |history, options| check_spec(&Kv::default(), history, options);
    "kv-delete", "a value per key: get, put, delete, put-if-absent, get-and-set",
        |history, options| check_spec(&KvDelete, history, options);
    "set", "a set: add, remove, contains, read",
        |history, options| check_spec(&Set, history, options);
    "pn-counter", "a counter: add, read, add-and-get",
        |history, options| check_spec(&PnCounter, history, options);
    "fifo", "a queue: enqueue, dequeue, peek; an empty queue returns nil",
        |history, options| check_spec(&Fifo, history, options);
    "mutex", "a lock that any client may release: acquire, release, try-acquire",
        |history, options| check_spec(&Mutex, history, options);
    "owner-mutex", "a lock that only its holder may release: acquire, release, try-acquire",
        |history, options| check_spec(&OwnerMutex, history, options);
    "reentrant", "a lock that its holder may acquire twice: acquire, release, try-acquire",
        |history, options| check_spec(&Reentrant { limit: REENTRANT_LIMIT }, history, options);
    "fenced", "a lock with increasing fencing tokens: acquire, release",
        |history, options| check_spec(&Fenced, history, options);
    "id-gen", "a unique ID generator: next",
        |history, options| check_spec(&IdGen, history, options);
    "tso", "a source of strictly increasing timestamps: ts",
        |history, options| check_spec(&Tso, history, options);
    "etcd-kv", "a store with revisions: put, get, delete, txn",
        |history, options| check_spec(&EtcdKv, history, options);
    "txn-map", "atomic transactions of r, w and append on a map: txn",
        |history, options| check_spec(&TxnMap, history, options);
}

/// Estimates the size of a `BTreeMap` in bytes, assuming half-full nodes of eleven entries.
fn estimate_map_size<K, V>(len: usize) -> usize {
    const NODE_ENTRIES: usize = 11;
    const NODE_BYTES: usize = 32;
    (len / (NODE_ENTRIES / 2) + 1) * (NODE_ENTRIES * (size_of::<K>() + size_of::<V>()) + NODE_BYTES)
}

fn parse_integer(value: &Value) -> Result<i64, OpParseError> {
    value.as_int().ok_or(OpParseError::Shape("the value must be an integer"))
}

fn parse_bool(value: &Value) -> Result<bool, OpParseError> {
    match value {
        Value::Bool(bool) => Ok(*bool),
        _ => Err(OpParseError::Shape("the value must be true or false")),
    }
}

/// Returns the boolean response of an operation, if it has one.
fn parse_bool_response(call: &Call<'_>) -> Result<Option<bool>, OpParseError> {
    call.response()?.map(parse_bool).transpose()
}

/// A parsed lock operation.
enum LockCall {
    Acquire,
    Release,
    /// A `try-acquire` that found the lock held.
    Busy,
}

fn parse_lock_call(call: &Call<'_>) -> Result<LockCall, OpParseError> {
    match (call.f, call.result) {
        ("acquire", _) => Ok(LockCall::Acquire),
        ("release", _) => Ok(LockCall::Release),
        ("try-acquire", None | Some(Value::Nil)) => Ok(LockCall::Acquire),
        ("try-acquire", Some(taken)) => {
            parse_bool(taken).map(|taken| if taken { LockCall::Acquire } else { LockCall::Busy })
        }
        _ => Err(OpParseError::Shape("a lock supports only acquire, release and try-acquire")),
    }
}

//! Generates transaction histories from a model store that is either correct or has one bug.

use squall_history::{Event, History, Kind, Process, Value};

use crate::histories::Rng;

/// The number of keys in use at any time.
const KEYS: usize = 10;
/// The number of appends after which a key is replaced with a new one.
const APPENDS_MAX: i64 = 16;

/// A bug to inject into the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InjectedBug {
    None,
    /// One in `n` transactions reads lists that lack their last element.
    StaleOneIn(usize),
    /// A single transaction, halfway through the history, reads lists that lack their last element.
    StaleOnce,
    /// Halfway through the history, one transaction's appends are acknowledged but lost.
    LostAppend,
    /// Nine tenths of the way through the history, one read returns the initial state.
    InitialStateRead,
}

/// Keys, each with the value to append, or `None` for a read.
type MicroOps = Vec<(usize, Option<i64>)>;

/// A client's request, and its response once the transaction has taken effect.
struct Transaction {
    mops: MicroOps,
    response: Option<Value>,
}

struct Store {
    bug: InjectedBug,
    /// Whether a one-time bug has already occurred.
    has_bug_occurred: bool,
    is_register: bool,
    lists: Vec<Vec<Value>>,
    /// The number of appends requested for each key.
    appended: Vec<i64>,
    active: Vec<usize>,
}

impl Store {
    /// Generates a transaction's micro-operations. `share` is the fraction of the history generated
    /// so far.
    fn generate_request(&mut self, chance: &mut Rng, share: f64) -> MicroOps {
        let mut mops = Vec::new();
        if self.bug == InjectedBug::InitialStateRead && share > 0.9 && !self.has_bug_occurred {
            self.has_bug_occurred = true;
            // The first key has been inactive for a long time by now.
            mops.push((0, None));
        }
        for _ in 0..4 {
            let slot = chance.below(KEYS);
            let is_read = chance.below(2) == 0;
            if !is_read && self.appended[self.active[slot]] == APPENDS_MAX {
                self.active[slot] = self.lists.len();
                self.lists.push(Vec::new());
                self.appended.push(0);
            }
            let key = self.active[slot];
            self.appended[key] += i64::from(!is_read);
            mops.push((key, (!is_read).then_some(self.appended[key])));
        }
        mops
    }

    /// Executes a transaction atomically and returns its response.
    fn execute(&mut self, mops: &MicroOps, chance: &mut Rng, share: f64) -> Value {
        let is_next = share > 0.5 && !self.has_bug_occurred;
        let reads = mops.iter().filter(|(_, append)| append.is_none());
        let has_read = reads.clone().any(|(key, _)| !self.lists[*key].is_empty());
        let is_stale = match self.bug {
            InjectedBug::StaleOneIn(count) => chance.below(count) == 0,
            InjectedBug::StaleOnce => is_next && has_read,
            InjectedBug::None | InjectedBug::LostAppend | InjectedBug::InitialStateRead => false,
        };
        let loses = self.bug == InjectedBug::LostAppend && is_next && reads.count() < mops.len();
        self.has_bug_occurred |= is_stale || loses;
        let mut answer = Vec::new();
        for &(key, append) in mops {
            if let Some(value) = append.filter(|_| !loses) {
                self.lists[key].push(value.into());
            }
            let list = &self.lists[key];
            let seen = match self.bug {
                InjectedBug::InitialStateRead if self.has_bug_occurred && key == 0 => 0,
                _ => list.len().saturating_sub(usize::from(is_stale)),
            };
            // A register's value is modeled as the last element of its list.
            let found = match list[..seen].last() {
                last if self.is_register => last.cloned().unwrap_or_default(),
                _ => Value::from(list[..seen].to_vec()),
            };
            answer.push(self.encode_micro_op((key, append), found));
        }
        answer.into()
    }

    fn encode_micro_op(&self, (key, append): (usize, Option<i64>), found: Value) -> Value {
        let write = if self.is_register { "w" } else { "append" };
        let (name, value) = append.map_or(("r", found), |value| (write, value.into()));
        Value::list([name.into(), Value::uint(key as u64), value])
    }
}

/// Generates transactions of four micro-operations on a store that is strictly serializable apart
/// from `bug`.
pub(crate) fn transaction_history(
    operations: usize,
    clients: usize,
    bug: InjectedBug,
    is_register: bool,
) -> History {
    let mut chance = Rng(1);
    let mut history = History::default();
    let mut store = Store {
        bug,
        has_bug_occurred: false,
        is_register,
        lists: vec![Vec::new(); KEYS],
        appended: vec![0; KEYS],
        active: (0..KEYS).collect(),
    };
    let mut pending: Vec<Option<Transaction>> = (0..clients).map(|_| None).collect();
    let mut begun = 0;
    while begun < operations {
        let worker = chance.below(clients);
        let process = Process::Client(i64::try_from(worker).expect("the client count is small"));
        let share = begun as f64 / operations as f64;
        let Some(mut txn) = pending[worker].take() else {
            let mops = store.generate_request(&mut chance, share);
            let request = mops.iter().map(|&mop| store.encode_micro_op(mop, Value::Nil)).collect();
            history.push(Event::new(Kind::Invoke, process, "txn", request));
            pending[worker] = Some(Transaction { mops, response: None });
            begun += 1;
            continue;
        };
        if let Some(answer) = txn.response.take() {
            history.push(Event::new(Kind::Ok, process, "txn", answer));
            continue;
        }
        txn.response = Some(store.execute(&txn.mops, &mut chance, share));
        pending[worker] = Some(txn);
    }
    history
}

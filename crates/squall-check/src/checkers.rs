//! A registry of named checkers that need no input other than a history.
//!
//! Each checker is an entry in [`CHECKERS`]. It recognizes its histories by their functions, and
//! uses a [`Reading`] to resolve whatever the file format leaves ambiguous.

use std::collections::BTreeSet;

use squall_history::{Ending, Event, History, Operation, PROBLEMS_MAX, Problem, Value};

use crate::acknowledged::drop_acknowledgements;
use crate::anomaly::CERTAIN;
use crate::consistency::Model;
pub use crate::doubts::{Doubt, Guessed, OtherType};
use crate::faults;
use crate::isolation::micro_operation::{self, Function};
use crate::key_types::{self, Keys};
use crate::minimal::locks;
use crate::minimal::ties::{self, Traffics};
pub use crate::others::{rename_functions, with_answers};
pub use crate::sight::{Details, Sight};
use crate::sight::{known_keys, looks_keyed};
use crate::spellings::Answers;
use crate::store::Promise;
use crate::verdict::{Outcome, Reason, ReasonCode, Verdict};
use crate::{
    bank, chat, clocks, counter, echo, election, independent, isolation, kafka, lengths, linear,
    lock, minimal, nil_reads, outcomes, parallel, placement, presence, queue, refusals, set_full,
    spellings, store, unique_ids,
};

/// Settings for interpreting a history, taken from its file format or supplied by the user.
#[derive(Clone, Debug)]
pub struct Reading {
    /// See [`linear::NilRead`].
    pub nil_read: linear::NilRead,
    /// See [`linear::FailedCas`].
    pub failed_cas: linear::FailedCas,
    /// Whether values are `[key value]` pairs; `None` infers this from the history.
    pub is_keyed: Option<bool>,
    /// Whether the events are in real-time order. If not, only the order within each process is
    /// meaningful.
    pub has_real_time: bool,
    /// The consistency models to check transactions against. If empty, defaults to strict
    /// serializability, or to strong session serializability if there is no real-time order.
    pub models: Vec<Model>,
    /// Known facts about the registers in transactions. The initial values also apply to `register`
    /// and `txn-map`; there, the entry for the key nil is the default for all other keys.
    pub registers: isolation::Registers,
    /// See [`linear::Options::steps_max`].
    pub steps_max: u64,
    /// See [`linear::Options::memo_bytes_max`].
    pub memo_bytes_max: usize,
}

impl Reading {
    /// Returns the defaults for histories from Jepsen or squall: a nil read carries no information,
    /// a failed compare-and-set had no effect, and events are in real-time order.
    #[must_use]
    pub fn usual() -> Self {
        Self {
            nil_read: linear::NilRead::Any,
            failed_cas: linear::FailedCas::Drop,
            is_keyed: None,
            has_real_time: true,
            models: Vec::new(),
            registers: isolation::Registers::usual(),
            steps_max: linear::STEPS_USUAL,
            memo_bytes_max: linear::MEMO_BYTES_USUAL,
        }
    }

    /// Refines the settings from `history`: infers whether values have keys, and disables real-time
    /// order if there are no invocations, whatever the format. Numbers in the register facts are
    /// normalized as [`Checker::respell`] normalizes those in the history.
    #[must_use]
    pub fn of(mut self, history: &History) -> Self {
        let has_real_time = self.has_real_time && isolation::has_invocations(history);
        for (key, value) in &mut self.registers.initial {
            (*key, *value) = (spellings::unified(key), spellings::unified(value));
        }
        for (key, values) in &mut self.registers.version_order {
            *key = spellings::unified(key);
            *values = values.iter().map(spellings::unified).collect();
        }
        Self { has_real_time, is_keyed: Some(self.has_keys(history)), ..self }
    }

    /// Returns whether the history's values are `[key value]` pairs.
    #[must_use]
    pub fn has_keys(&self, history: &History) -> bool {
        self.is_keyed.unwrap_or_else(|| looks_keyed(history))
    }

    /// Returns the requested consistency models, or the default if there are none.
    #[must_use]
    pub fn models(&self) -> Vec<Model> {
        if !self.models.is_empty() {
            return self.models.clone();
        }
        let session = Model::named("strong-session-serializable").expect("the name is in `MODELS`");
        vec![if self.has_real_time { Model::STRICT_SERIALIZABLE } else { session }]
    }

    /// Runs `check` separately for each key if values have keys, and on the whole history
    /// otherwise.
    fn by_key(&self, history: &History, check: impl Fn(&History) -> Outcome) -> Outcome {
        if self.has_keys(history) { independent::by_key(history, check) } else { check(history) }
    }

    fn isolation(&self) -> isolation::Options {
        let usual = isolation::Options::models(self.models());
        isolation::Options { has_real_time: self.has_real_time, ..usual }
    }
}

/// A checker that can be selected by name.
#[derive(Debug)]
pub struct Checker {
    /// The name that selects the checker.
    pub name: &'static str,
    /// The guarantee that it checks, in one sentence.
    pub promise: &'static str,
    /// A synopsis of the supported functions and their arguments, with results after `->`.
    pub calls: &'static str,
    /// The names of the supported functions.
    pub functions: &'static [&'static str],
    /// Whether it checks transactions against the consistency models in [`Reading::models`].
    pub has_models: bool,
    /// Whether the identity of a client matters, as for a lock with an owner.
    pub has_owners: bool,
    /// Returns whether a history with this summary suits the checker. Its [`Details`] may override
    /// the result; see [`guess`].
    pub fits: fn(&Sight<'_>) -> bool,
    /// Computes the dependencies between operations, for history minimization.
    pub(crate) traffic: Traffics,
    /// Checks a history.
    pub check: fn(&History, &Reading) -> Outcome,
}

impl Checker {
    /// Returns whether `function` is one of the checker's [`functions`](Self::functions), or an
    /// alias of one.
    #[must_use]
    pub fn knows(&self, function: &str) -> bool {
        self.functions.contains(&function)
            || self.name == "register" && spellings::of_register(function).is_some()
    }

    /// Returns whether the checker applies to a history with this summary.
    fn is_for(&self, sight: &Sight<'_>, details: Details) -> bool {
        match self.name {
            "multi-register" => details.reads_names && sight.has_only(self.functions),
            "register" if details.collects || details.reads_names => false,
            // A `get` that finds nothing indicates a missing key, whether or not keys are named.
            "register"
                if details.names_no_key && !details.finds_nothing && !details.finds_empty =>
            {
                sight.functions.iter().all(|f| self.knows(f))
            }
            "kv" | "kv-delete" if details.has_revisions => false,
            "kv-delete" if details.finds_nothing && sight.has_only(&["get"]) => true,
            // Strings cannot be added to a counter.
            "counter" if details.adds_texts => false,
            "set-full" if details.adds_texts => sight.has_only(&["add", "broadcast", "read"]),
            _ => (self.fits)(sight),
        }
    }

    /// Returns whether the checker supports an event, based on its function or, for a transaction,
    /// its value.
    #[must_use]
    pub fn knows_event(&self, event: &Event) -> bool {
        let judges_transactions = self.has_models || self.name == "txn-map";
        // Elle's examples have no functions at all.
        event.f.is_empty()
            || self.knows(&event.f)
            || judges_transactions && micro_operation::is_transaction(&event.value)
    }

    /// Checks a history, and reports operations with unsupported functions as problems. These are
    /// skipped, so they could explain an apparent violation, and their own results go unchecked.
    #[must_use]
    pub fn judge(&self, history: &History, reading: &Reading) -> Outcome {
        let outcome = (self.check)(history, reading);
        let is_strange = |event: &Event| event.process.is_client() && !self.knows_event(event);
        if self.handles_unsupported() || !parallel::any(&history.events, is_strange) {
            return outcome;
        }
        let operations = history.operations();
        let strange = operations.list.iter().filter(|op| is_strange(op.invocation));
        let problem = |op: &Operation<'_>| {
            op.left_out(&format!("{} does not support the function `{}`", self.name, op.f()))
        };
        let strange: Vec<Problem> = strange.take(PROBLEMS_MAX).map(problem).collect();
        // An unknown bank operation might deposit money or open an account.
        let certain = if self.name == "bank" { &[] } else { CERTAIN };
        let mut outcome = outcome.capped_but(certain, strange);
        // The checker may already have reported some of these events itself.
        let mut told = BTreeSet::new();
        outcome.problems.retain(|problem| problem.event.is_none_or(|event| told.insert(event)));
        outcome
    }

    /// Returns whether the checker handles unsupported operations itself, as those with a
    /// sequential specification do. Locks are excluded because they have additional rules.
    fn handles_unsupported(&self) -> bool {
        let is_lock = self.functions.contains(&"acquire");
        self.name == "register" || linear::named(self.name).is_some() && !is_lock
    }

    /// Rewrites common alternative notations into the one that this checker expects: a bare key as
    /// a read's argument, a response without its key, integers written as `1.0`, and numeric keys
    /// written as JSON strings.
    pub fn respell(&self, history: &mut History) {
        self.respell_as(history, None);
    }

    /// Like [`Checker::respell`], for callers that know whether values have keys.
    pub fn respell_as(&self, history: &mut History, is_keyed: Option<bool>) {
        self.respell_values(history, is_keyed);
        if let Some(keys) = self.place_of_keys() {
            let are_there = |history: &History| {
                keys == Keys::InSteps || is_keyed.unwrap_or_else(|| looks_keyed(history))
            };
            key_types::unify_answered(history, keys, are_there);
        }
    }

    /// Returns where keys appear in this checker's values, or `None` if it has no keys.
    pub(crate) fn place_of_keys(&self) -> Option<Keys> {
        match self.has_models || self.name == "txn-map" {
            true => Some(Keys::InSteps),
            false => (!self.is_whole()).then_some(Keys::InPairs),
        }
    }

    fn respell_values(&self, history: &mut History, is_keyed: Option<bool>) {
        if self.name == "register" {
            spellings::name_as_register(history);
        }
        self.functions.contains(&"cas").then(|| crate::arguments::nest_cas(history));
        crate::arguments::take_from_completions(history);
        outcomes::doubt_successes(history);
        spellings::unify_numbers(history);
        let is_sum = ["counter", "g-counter", "pn-counter"].contains(&self.name);
        // The response to a transaction lists its steps, so it is never a bare acknowledgement.
        if !self.has_models {
            drop_acknowledgements(history, is_sum);
        }
        if self.name == "kv-delete" {
            spellings::answer_for_missing_keys(history);
        }
        let is_keyed = is_keyed.or_else(|| known_keys(history));
        if self.name == "fifo" {
            spellings::answer_for_empty_queues(history);
        }
        if ["set", "pn-counter"].contains(&self.name) {
            spellings::pair_with_arguments(history);
        } else if self.functions.contains(&"acquire") && is_keyed == Some(true) {
            spellings::name_released(history);
        }
        if self.functions.contains(&"acquire") && is_keyed.is_none() {
            independent::drop_clients(history);
        }
        let answers = match self.name {
            "kafka" => return spellings::number_keys(history),
            "register" | "fifo" | "counter" | "g-counter" => Answers::Values,
            _ if self.functions == KEYS => Answers::Values,
            "kv" | "kv-delete" => {
                if spellings::names_no_key(history) {
                    spellings::give_one_key(history);
                }
                spellings::pair_with_keys(history, true, Answers::Values);
                if self.name == "kv-delete" {
                    spellings::answer_with_nothing(history);
                    crate::arguments::empty_is_missing(history);
                }
                return;
            }
            "set" | "set-full" | "bank" => Answers::Collections,
            "fenced" | "owner-mutex" | "reentrant" | "mutex"
                if !independent::has_plain_names(history) =>
            {
                Answers::Values
            }
            "fenced" | "owner-mutex" | "reentrant" | "mutex" if is_keyed == Some(false) => {
                return independent::drop_names(history);
            }
            _ => return,
        };
        if is_keyed != Some(false) {
            spellings::pair_with_keys(history, is_keyed == Some(true), answers);
        }
    }

    /// Restores the arguments of appends whose completions hold the list's new length, as in Redis;
    /// otherwise such a history appears broken. Returns whether any were restored.
    pub fn restore_arguments(&self, history: &mut History) -> bool {
        self.name == "list-append" && lengths::restore_arguments(history)
    }

    /// Returns whether the checker always treats a history as a single object, never splitting it
    /// by key.
    pub(crate) fn is_whole(&self) -> bool {
        const WHOLE: [&str; 12] = [
            "placement",
            "etcd-kv",
            "kafka",
            "chat",
            "clocks",
            "election",
            "presence",
            "queue",
            "multi-register",
            "txn-map",
            "unique-ids",
            "echo",
        ];
        self.has_models || WHOLE.contains(&self.name)
    }

    /// Returns whether there is one object per key, that is, whether values are pairs or lock
    /// names.
    #[must_use]
    pub fn has_keys(&self, history: &History, reading: &Reading) -> bool {
        let are_names =
            self.functions.contains(&"acquire") && independent::has_plain_names(history);
        !self.is_whole() && (are_names || reading.has_keys(history))
    }

    /// Attaches a minimal counterexample to the first anomaly of each class in `outcome`, which
    /// must come from this checker. Takes about as long as checking a million events. Does nothing
    /// if the history has no invocations.
    pub fn find_cores(&self, history: &History, reading: &Reading, outcome: &mut Outcome) {
        if isolation::has_invocations(history) {
            minimal::add_to(outcome, self, history, reading);
        }
    }

    /// Returns the history without the operations in `gone` (indices of invocations) and all that
    /// depend on them. A valid history stays valid.
    #[must_use]
    pub fn leave_out(&self, history: &History, reading: &Reading, gone: &[u64]) -> History {
        minimal::leave_out(self, history, reading, gone)
    }
}

/// All checkers that need no input other than a history.
pub static CHECKERS: &[Checker] = &[
    Checker {
        name: "register",
        promise: "each key is a linearizable register",
        calls: "read -> VALUE, write VALUE, cas [EXPECTED NEW]; also r, get, w, set, put",
        functions: &["read", "write", "cas"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["read", "write", "cas"]) && sight.has_one(&["write", "cas"]),
        traffic: ties::register,
        check: |history, reading| {
            if !reading.has_real_time {
                return not_timed();
            }
            let options = options(reading, reading.has_keys(history));
            let outcome = linear::check_from(history, &options, &reading.registers.initial);
            let outcome = refusals::judged(outcome, history, reading, &options);
            nil_reads::of_registers(outcome, history, reading)
        },
    },
    Checker {
        name: "kv",
        promise: "each key is a linearizable string with get, put and append",
        calls: "get -> STRING, put STRING, append STRING",
        functions: &["get", "put", "append"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            sight.has_only(&["get", "put", "append"])
                && sight.has_one(&["get", "append"])
                && !sight.puts_others
        },
        traffic: ties::texts,
        check: |history, reading| object("kv", history, reading),
    },
    Checker {
        name: "kv-delete",
        promise: "each key is a linearizable value that can be deleted",
        calls: "get -> VALUE, put VALUE, delete -> BOOLEAN, put-if-absent VALUE -> BOOLEAN, \
                get-and-set VALUE -> OLD",
        functions: &["get", "put", "delete", "put-if-absent", "get-and-set"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let calls = ["get", "put", "delete", "put-if-absent", "get-and-set"];
            sight.has_only(&calls) && sight.has_one(&calls[1..])
        },
        traffic: ties::state,
        check: |history, reading| object("kv-delete", history, reading),
    },
    Checker {
        name: "etcd-kv",
        promise: "a linearizable key-value store with revisions, as in etcd",
        calls: "put, get, delete, txn, with etcd's responses",
        functions: &["put", "get", "delete", "txn"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let calls = ["put", "get", "delete"];
            sight.has_only(&["put", "get", "delete", "txn"]) && sight.has_one(&calls)
        },
        traffic: ties::whole,
        check: |history, reading| whole("etcd-kv", history, reading),
    },
    Checker {
        name: "list-append",
        promise: "transactions on lists satisfy their consistency model",
        calls: "txn [[:append KEY VALUE] [:r KEY LIST] …]",
        functions: &["txn"],
        has_models: true,
        has_owners: false,
        fits: |sight| sight.has_only(&["txn", ""]) && sight.appends,
        traffic: ties::transactions,
        check: |history, reading| isolation::list_append(history, &reading.isolation()),
    },
    Checker {
        name: "rw-register",
        promise: "transactions on registers satisfy their consistency model",
        calls: "txn [[:w KEY VALUE] [:r KEY VALUE] …]",
        functions: &["txn"],
        has_models: true,
        has_owners: false,
        fits: |sight| sight.has_only(&["txn", ""]) && sight.writes,
        traffic: ties::transactions,
        check: |history, reading| {
            let registers = with_initial_of_each(history, reading);
            isolation::rw_register(history, &reading.isolation(), &registers)
        },
    },
    Checker {
        name: "kafka",
        promise: "every message sent to a log is polled once and in order",
        calls: "send, poll, txn (sends and polls), assign, subscribe, crash, commit_offsets, \
                list_committed_offsets",
        functions: LOG,
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let moves = sight.has_one(&["send", "poll"]) || sight.polls;
            let consumers = sight.has_one(&["commit_offsets", "list_committed_offsets"]);
            sight.has_only(LOG) && (moves || consumers)
        },
        traffic: kafka::traffic,
        check: |history, _| kafka::check(history, &kafka::Options::default()),
    },
    Checker {
        name: "chat",
        promise: "all clients see the same messages in the same order, without gaps or duplicates",
        calls: "say, history, with maps as values",
        functions: CHAT_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(CHAT_FUNCTIONS) && sight.has_one(&["say"]),
        traffic: chat::traffic,
        check: |history, reading| {
            if reading.has_real_time { chat::check(history) } else { not_timed() }
        },
    },
    Checker {
        name: "clocks",
        promise: "a cause has a smaller timestamp than its effect",
        calls: "post, diary, with the target node in the field \"node\"",
        functions: &["post", "diary"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["post", "diary"]) && sight.has_one(&["diary"]),
        traffic: clocks::traffic,
        check: |history, _| clocks::check(history),
    },
    Checker {
        name: "election",
        promise: "each term has at most one leader, and all nodes eventually agree on it",
        calls: "leader -> {TERM, LEADER}, with the target node in the field \"node\"",
        functions: &["leader"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["leader"]),
        traffic: ties::nothing,
        check: |history, reading| {
            if reading.has_real_time { election::check(history) } else { not_timed() }
        },
    },
    Checker {
        name: "presence",
        promise: "active users are listed as online, and long-inactive users are not",
        calls: "alive, with a user; online -> a list of users",
        functions: &["alive", "online"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["alive", "online"]) && sight.has_one(&["alive"]),
        traffic: presence::traffic,
        check: |history, reading| {
            let faults = faults::recorded(history);
            let options = presence::Options { faults, ..presence::Options::default() };
            if reading.has_real_time { presence::check(history, &options) } else { not_timed() }
        },
    },
    Checker {
        fits: |sight| {
            sight.has_only(KEYS) && sight.has_one(&["delete"]) && sight.has_one(&["write"])
        },
        ..of_store(Promise::Linearizable, |it, how| keys(it, Promise::Linearizable, how))
    },
    of_store(Promise::Fresh, |history, reading| keys(history, Promise::Fresh, reading)),
    of_store(Promise::Durable, |history, reading| keys(history, Promise::Durable, reading)),
    of_store(Promise::Eventual, |history, reading| keys(history, Promise::Eventual, reading)),
    Checker {
        name: "placement",
        promise: "each key maps to one server, load is even, and adding a server moves few keys",
        calls: "place, with a key and servers -> the same fields plus the chosen server",
        functions: &["place"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["place"]),
        traffic: placement::traffic,
        check: |history, _| placement::check(history),
    },
    Checker {
        name: "queue",
        promise: "every accepted job is processed, by one worker at a time",
        calls: "enqueue, dequeue, complete, fail, heartbeat, dead_letters, with maps as values",
        functions: QUEUE_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(QUEUE_FUNCTIONS) && sight.has_one(&["complete"]),
        traffic: queue::traffic,
        check: |history, reading| {
            if reading.has_real_time { queue::check(history) } else { not_timed() }
        },
    },
    Checker {
        name: "fifo",
        promise: "a linearizable queue: first in, first out",
        calls: "enqueue VALUE, dequeue -> VALUE, peek -> VALUE; nil if the queue is empty",
        functions: &["enqueue", "dequeue", "peek"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let calls = ["enqueue", "dequeue", "peek"];
            sight.has_only(&calls) && sight.has_one(&calls[..2])
        },
        traffic: ties::queue,
        check: |history, reading| object("fifo", history, reading),
    },
    Checker {
        name: "fenced",
        promise: "one client at a time holds the lock, and fencing tokens increase",
        calls: "acquire -> TOKEN, release, write [TOKEN VALUE]",
        functions: &["acquire", "release", "write"],
        has_models: false,
        has_owners: true,
        fits: |sight| {
            sight.has_only(&["acquire", "release", "write"])
                && sight.has_one(&["acquire"])
                && sight.acquires_tokens
        },
        traffic: locks::owned,
        check: |history, reading| locks(lock::Kind::Fenced, history, reading),
    },
    Checker {
        name: "owner-mutex",
        promise: "one client at a time holds the lock, and only the holder releases it",
        calls: "acquire, release, try-acquire -> BOOLEAN; the value names the lock",
        functions: &["acquire", "release", "try-acquire"],
        has_models: false,
        has_owners: true,
        fits: |sight| {
            let locks = ["acquire", "release", "try-acquire"];
            sight.has_only(&locks) && sight.has_one(&["acquire", "try-acquire"])
        },
        traffic: locks::owned,
        check: |history, reading| locks(lock::Kind::Owner, history, reading),
    },
    Checker {
        name: "reentrant",
        promise: "one client at a time holds the lock, and may acquire it twice",
        calls: "acquire, release, try-acquire -> BOOLEAN; the value names the lock",
        functions: &["acquire", "release", "try-acquire"],
        has_models: false,
        has_owners: true,
        // Its histories are indistinguishable from those of a non-reentrant lock.
        fits: |_| false,
        traffic: locks::owned,
        check: |history, reading| locks(lock::Kind::Reentrant, history, reading),
    },
    Checker {
        name: "mutex",
        promise: "one client at a time acquires the lock, and any client may release it",
        calls: "acquire, release, try-acquire -> BOOLEAN; the value names the lock",
        functions: &["acquire", "release", "try-acquire"],
        has_models: false,
        has_owners: false,
        // Its histories are indistinguishable from those of a lock that only its holder may
        // release.
        fits: |_| false,
        traffic: locks::anybody,
        check: |history, reading| locks(lock::Kind::Mutex, history, reading),
    },
    Checker {
        name: "set-full",
        promise: "every acknowledged element is eventually read",
        calls: "add ELEMENT or broadcast ELEMENT, read -> ELEMENTS",
        functions: &["add", "broadcast", "write", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let adds = ["add", "broadcast"];
            let is_set = sight.reads_lists || sight.has_one(&["broadcast"]);
            sight.has_only(&["add", "broadcast", "read"]) && sight.has_one(&adds) && is_set
        },
        traffic: ties::set,
        check: |history, reading| {
            let calls = |f: &&&str| history.events.iter().any(|event| event.f == **f);
            let add = ["broadcast", "add", "write"].iter().find(calls).copied().unwrap_or("add");
            let is_whole = history.is_whole();
            let options =
                set_full::Options { add: add.into(), is_whole, ..set_full::Options::g_set() };
            reading.by_key(history, |part| set_full::check(part, &options))
        },
    },
    Checker {
        name: "counter",
        promise: "final reads return the sum of all additions",
        calls: "add NUMBER, read -> NUMBER; final reads have the field \"final\": true",
        functions: &["add", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["add", "read"]) && sight.has_one(&["add"]),
        traffic: ties::state,
        check: |history, reading| {
            reading.by_key(history, |part| counter::check(part, &counter::Options::default()))
        },
    },
    Checker {
        name: "g-counter",
        promise: "final reads return the sum, and no client sees the counter decrease",
        calls: "add NUMBER, read -> NUMBER; final reads have the field \"final\": true",
        functions: &["add", "read"],
        has_models: false,
        has_owners: false,
        // Its histories are indistinguishable from those of a counter that may decrease.
        fits: |_| false,
        traffic: ties::state,
        check: |history, reading| {
            let options = counter::Options { is_grow_only: true, ..counter::Options::default() };
            reading.by_key(history, |part| counter::check(part, &options))
        },
    },
    Checker {
        name: "bank",
        promise: "the total of all accounts never changes, and no balance is negative",
        calls: "transfer, read -> {ACCOUNT BALANCE, …}",
        functions: &["transfer", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["transfer", "read"]) && sight.has_one(&["transfer"]),
        traffic: ties::nothing,
        check: |history, reading| {
            reading.by_key(history, |part| bank::check(part, &bank::Options::default()))
        },
    },
    Checker {
        name: "set",
        promise: "a linearizable set",
        calls: "add, remove, contains ELEMENT -> [ELEMENT BOOLEAN], read -> ELEMENTS",
        functions: &["add", "remove", "contains", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            sight.has_only(&["add", "remove", "contains", "read"])
                && sight.has_one(&["remove", "contains"])
        },
        traffic: ties::state,
        check: |history, reading| object("set", history, reading),
    },
    Checker {
        name: "pn-counter",
        promise: "a linearizable counter",
        calls: "add NUMBER, read -> NUMBER, add-and-get NUMBER -> [NUMBER NUMBER]",
        functions: &["add", "read", "add-and-get"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            sight.has_only(&["add", "read", "add-and-get"]) && sight.has_one(&["add-and-get"])
        },
        traffic: ties::state,
        check: |history, reading| object("pn-counter", history, reading),
    },
    Checker {
        name: "id-gen",
        promise: "a linearizable source of unique ids",
        calls: "next -> ID",
        functions: &["next"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["next"]),
        traffic: ties::nothing,
        check: |history, reading| object("id-gen", history, reading),
    },
    Checker {
        name: "tso",
        promise: "a linearizable timestamp source: every number is greater than all earlier ones",
        calls: "ts -> NUMBER",
        functions: &["ts"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["ts"]),
        traffic: ties::nothing,
        check: |history, reading| object("tso", history, reading),
    },
    Checker {
        name: "multi-register",
        promise: "linearizable registers that are read and written together",
        calls: "read [[KEY VALUE] …], write [[KEY VALUE] …]",
        functions: &["read", "write"],
        has_models: false,
        has_owners: false,
        // Only `Details` can distinguish it from a register whose values are lists.
        fits: |_| false,
        traffic: ties::whole,
        check: |history, reading| {
            let judge = |reading: &Reading| whole("multi-register", history, reading);
            nil_reads::of_several(judge(reading), history, reading, judge)
        },
    },
    Checker {
        name: "txn-map",
        promise: "strictly serializable transactions on a map, decided by search",
        calls: "txn [[:w KEY VALUE] [:append KEY VALUE] [:r KEY VALUE] …]",
        functions: &["txn"],
        has_models: false,
        has_owners: false,
        // list-append and rw-register check the same guarantee, and handle far longer histories.
        fits: |_| false,
        traffic: ties::transactions,
        check: |history, reading| {
            if reading.registers.initial.is_empty() || !reading.has_real_time {
                return whole("txn-map", history, reading);
            }
            let initial = with_initial_of_each(history, reading).initial.into_iter().collect();
            let map = linear::Begun { spec: linear::specs::TxnMap, initial };
            linear::check_spec(&map, history, &options(reading, false))
        },
    },
    Checker {
        name: "unique-ids",
        promise: "all ids are unique",
        calls: "generate -> ID",
        functions: &["generate"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["generate"]),
        traffic: ties::nothing,
        check: |history, _| unique_ids::check(history, &unique_ids::Options::default()),
    },
    Checker {
        name: "echo",
        promise: "every reply contains the message that was sent",
        calls: "echo MESSAGE -> MESSAGE",
        functions: &["echo"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.has_only(&["echo"]),
        traffic: ties::nothing,
        check: |history, _| {
            let faults = faults::recorded(history);
            echo::check(history, &echo::Options { faults })
        },
    },
];

/// The functions of a key-value store.
const KEYS: &[&str] = &["read", "write", "delete"];

/// Returns the checker for a store guarantee. It is never guessed by default, since a history
/// cannot show that the guarantee is weaker than linearizability.
const fn of_store(promise: Promise, check: fn(&History, &Reading) -> Outcome) -> Checker {
    Checker {
        name: promise.checker(),
        promise: promise.text(),
        calls: "read -> VALUE, write VALUE, delete; final reads have the field \"final\": true",
        functions: KEYS,
        has_models: false,
        has_owners: false,
        fits: |_| false,
        traffic: ties::store,
        check,
    }
}

fn keys(history: &History, promise: Promise, reading: &Reading) -> Outcome {
    if !reading.has_real_time {
        return not_timed();
    }
    store::check(history, promise, &options(reading, reading.has_keys(history)))
}

/// The functions of a chat.
const CHAT_FUNCTIONS: &[&str] = &["say", "history"];
/// The functions of a work queue.
const QUEUE_FUNCTIONS: &[&str] =
    &["enqueue", "dequeue", "complete", "fail", "heartbeat", "dead_letters", "crash"];

/// The functions of a Kafka-style log.
const LOG: &[&str] = &[
    "send",
    "poll",
    "txn",
    "assign",
    "subscribe",
    "crash",
    "commit_offsets",
    "list_committed_offsets",
    "debug-topic-partitions",
];

/// Returns the register facts, with the default initial value expanded to every key in the history.
fn with_initial_of_each(history: &History, reading: &Reading) -> isolation::Registers {
    let mut registers = reading.registers.clone();
    let of_all = registers.initial.iter().position(|(key, _)| key.is_nil());
    let Some((_, value)) = of_all.map(|at| registers.initial.remove(at)) else { return registers };
    let mut keys: BTreeSet<&Value> = BTreeSet::new();
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        let steps = event.value.as_list().unwrap_or_default().iter();
        keys.extend(steps.filter_map(|step| step.as_list()?.get(1)));
    }
    for key in keys {
        if !registers.initial.iter().any(|(own, _)| own == key) {
            registers.initial.push((key.clone(), value.clone()));
        }
    }
    registers
}

/// Checks an object against the named sequential specification.
fn object(name: &str, history: &History, reading: &Reading) -> Outcome {
    if !reading.has_real_time {
        return not_timed();
    }
    let options = options(reading, reading.has_keys(history));
    linear::named(name).expect("the name is in `SPECS`").check(history, &options)
}

/// Checks a single object whose values are lists rather than `[key value]` pairs.
fn whole(name: &str, history: &History, reading: &Reading) -> Outcome {
    object(name, history, &Reading { is_keyed: Some(false), ..reading.clone() })
}

/// Checks a lock, or one lock per key if values have keys.
fn locks(kind: lock::Kind, history: &History, reading: &Reading) -> Outcome {
    if !reading.has_real_time {
        return not_timed();
    }
    if let Some(paired) = independent::with_names_as_keys(history, kind == lock::Kind::Fenced) {
        return lock::check(&paired, kind, &options(reading, true));
    }
    lock::check(history, kind, &options(reading, reading.has_keys(history)))
}

/// Returns the outcome for a history without real-time order, which linearizability requires.
fn not_timed() -> Outcome {
    let text = "linearizability depends on real-time order, but this format records only the order \
         within each session";
    let how = "record a line of type `invoke` when an operation begins and another line when it \
         ends; list-append and rw-register can check transactions without them";
    let mut outcome = Outcome::new(Verdict::NotExercised, []);
    outcome.reason = Some(Reason::new(ReasonCode::NoRealTime, text, how));
    outcome
}

fn options(reading: &Reading, is_keyed: bool) -> linear::Options {
    let Reading { nil_read, failed_cas, steps_max, memo_bytes_max, .. } = *reading;
    let usual = linear::Options::register();
    linear::Options { is_keyed, nil_read, failed_cas, steps_max, memo_bytes_max, ..usual }
}

/// Returns the first `ok` completion that also carries an error. [`Checker::respell`] marks such
/// operations as unsuccessful.
#[must_use]
pub fn success_with_error(history: &History) -> Option<&Event> {
    let is_it =
        |event: &&Event| event.process.is_client() && outcomes::error_of_success(event).is_some();
    parallel::parts(&history.events, |part| part.iter().find(is_it)).into_iter().flatten().next()
}

/// Returns the name and value of the field that reports an error in an `ok` completion.
#[must_use]
pub fn error_of_success(event: &Event) -> Option<(&str, &Value)> {
    outcomes::error_of_success(event)
}

/// Returns whether a field is a recognized status field, which only reports how a request ended.
#[must_use]
pub fn tells_outcome(field: &str, value: &Value) -> bool {
    Ending::of_field(field, value).is_some()
}

/// Returns the checker with this name. `cas-register` is an alias of `register`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Checker> {
    let name = if name == "cas-register" { "register" } else { name };
    CHECKERS.iter().find(|checker| checker.name == name)
}

/// Returns the first checker that fits the history. Transactions are recognized by their values,
/// regardless of function names.
#[must_use]
pub fn guess(history: &History) -> Option<&'static Checker> {
    match micro_operation::writes_of(history) {
        Some(Function::Append) => return find("list-append"),
        Some(Function::Write) => return find("rw-register"),
        Some(Function::Read) | None => {}
    }
    let (sight, details) = Sight::with_details(history);
    if sight.functions.is_empty() {
        return None;
    }
    let fits = CHECKERS.iter().find(|checker| checker.is_for(&sight, details));
    // Fall back to the only checker that supports all functions, if there is exactly one. Ignore
    // aliases if reads return collections, since the object may not be a register.
    let knows = |one: &Checker, f: &str| match details.collects {
        true => one.functions.contains(&f),
        false => one.knows(f),
    };
    let mut able = CHECKERS.iter().filter(|one| sight.functions.iter().all(|f| knows(one, f)));
    fits.or_else(|| able.next().filter(|_| able.next().is_none()))
}

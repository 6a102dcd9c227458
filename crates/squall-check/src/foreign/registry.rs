//! The table of named checkers, and the guess of which one suits a history.

use std::collections::BTreeSet;

use squall_history::{History, Value};

use super::checker::Checker;
use super::properties::{self, CheckerProperties};
use super::settings::CheckSettings;
use super::summary::HistorySummary;
use super::{append_lengths, failed_cas, independent, nil_reads, normalize};
use crate::base::faults;
use crate::base::micro_operation::{self, MicroOpKind};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Verdict};
use crate::engines::dependencies::{self, locks};
use crate::engines::{isolation, linear};
use crate::models::sessions::{self, Guarantee};
use crate::models::store::{self, StoreGuarantee};
use crate::models::{
    bank, chat, clocks, counter, echo, election, kafka, lock, placement, presence, queue, set_full,
    unique_ids,
};

/// All checkers that need no input other than a history.
pub static CHECKERS: &[Checker] = &[
    Checker {
        name: "register",
        promise: "each key is a linearizable register",
        calls: "read -> VALUE, write VALUE, cas [EXPECTED NEW]; also r, get, w, set, put",
        functions: &["read", "write", "cas"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            sight.uses_only(&["read", "write", "cas"]) && sight.uses_any(&["write", "cas"])
        },
        traits: CheckerProperties {
            is_register: true,
            has_initial: true,
            has_unique_sources: true,
            pair: properties::pair_value_responses,
            fits_override: properties::fits_register,
            has_suspicious_nil_reads: nil_reads::is_register_suspicious,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::register_data_flow,
        check: |history, reading| {
            if !reading.has_real_time {
                return no_real_time_outcome();
            }
            let options = linear_options(reading, reading.has_keys(history));
            let outcome = linear::check_from(history, &options, &reading.registers.initial);
            let outcome = failed_cas::check_failed_cas(outcome, history, reading, &options);
            nil_reads::annotate_register_outcome(outcome, history, reading)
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
            sight.uses_only(&["get", "put", "append"])
                && sight.uses_any(&["get", "append"])
                && !sight.puts_others
        },
        traits: CheckerProperties {
            is_map: true,
            pair: properties::normalize_map_values,
            fits_override: |_, details| details.has_revisions.then_some(false),
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::string_data_flow,
        check: |history, reading| check_object("kv", history, reading),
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
            sight.uses_only(&calls) && sight.uses_any(&calls[1..])
        },
        traits: CheckerProperties {
            is_map: true,
            has_missing_keys: true,
            normalize: normalize::convert_missing_key_errors,
            pair: properties::normalize_map_values_with_deletes,
            fits_override: |sight, details| {
                let finds_nothing = details.finds_nothing && sight.uses_only(&["get"]);
                details.has_revisions.then_some(false).or(finds_nothing.then_some(true))
            },
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::object_data_flow,
        check: |history, reading| check_object("kv-delete", history, reading),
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
            sight.uses_only(&["put", "get", "delete", "txn"]) && sight.uses_any(&calls)
        },
        traits: CheckerProperties { is_single_object: true, ..CheckerProperties::PLAIN },
        data_flow: dependencies::unkeyed_data_flow,
        check: |history, reading| check_single_object("etcd-kv", history, reading),
    },
    Checker {
        name: "list-append",
        promise: "transactions on lists satisfy their consistency model",
        calls: "txn [[:append KEY VALUE] [:r KEY LIST] …]",
        functions: &["txn"],
        has_models: true,
        has_owners: false,
        fits: |sight| sight.uses_only(&["txn", ""]) && sight.appends,
        traits: CheckerProperties {
            restore: append_lengths::restore_arguments,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::transaction_data_flow,
        check: |history, reading| isolation::list_append(history, &reading.isolation_options()),
    },
    Checker {
        name: "rw-register",
        promise: "transactions on registers satisfy their consistency model",
        calls: "txn [[:w KEY VALUE] [:r KEY VALUE] …]",
        functions: &["txn"],
        has_models: true,
        has_owners: false,
        fits: |sight| sight.uses_only(&["txn", ""]) && sight.writes,
        traits: CheckerProperties { has_initial: true, ..CheckerProperties::PLAIN },
        data_flow: dependencies::transaction_data_flow,
        check: |history, reading| {
            let registers = expand_initial_values(history, reading);
            isolation::rw_register(history, &reading.isolation_options(), &registers)
        },
    },
    Checker {
        name: "kafka",
        promise: "every message sent to a log is polled once and in order",
        calls: "send, poll, txn (sends and polls), assign, subscribe, crash, commit_offsets, \
                list_committed_offsets",
        functions: LOG_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |sight| {
            let moves = sight.uses_any(&["send", "poll"]) || sight.polls;
            let consumers = sight.uses_any(&["commit_offsets", "list_committed_offsets"]);
            sight.uses_only(LOG_FUNCTIONS) && (moves || consumers)
        },
        traits: CheckerProperties {
            is_single_object: true,
            pair: |history, _| normalize::convert_keys_to_numbers(history),
            ..CheckerProperties::PLAIN
        },
        data_flow: kafka::data_flow,
        check: |history, _| kafka::check(history, &kafka::Options::default()),
    },
    Checker {
        name: "chat",
        promise: "all clients see the same messages in the same order, without gaps or duplicates",
        calls: "say, history, with maps as values",
        functions: CHAT_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(CHAT_FUNCTIONS) && sight.uses_any(&["say"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: chat::DISPLAY_FIELDS,
            ..CheckerProperties::PLAIN
        },
        data_flow: chat::data_flow,
        check: |history, reading| {
            if reading.has_real_time { chat::check(history) } else { no_real_time_outcome() }
        },
    },
    Checker {
        name: "clocks",
        promise: "a cause has a smaller timestamp than its effect",
        calls: "post, diary, with the target node in the field \"node\"",
        functions: &["post", "diary"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["post", "diary"]) && sight.uses_any(&["diary"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: clocks::DISPLAY_FIELDS,
            ..CheckerProperties::PLAIN
        },
        data_flow: clocks::data_flow,
        check: |history, _| clocks::check(history),
    },
    Checker {
        name: "election",
        promise: "each term has at most one leader, and all nodes eventually agree on it",
        calls: "leader -> {TERM, LEADER}, with the target node in the field \"node\"",
        functions: &["leader"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["leader"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: election::DISPLAY_FIELDS,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::no_data_flow,
        check: |history, reading| {
            if reading.has_real_time { election::check(history) } else { no_real_time_outcome() }
        },
    },
    Checker {
        name: "presence",
        promise: "active users are listed as online, and long-inactive users are not",
        calls: "alive, with a user; online -> a list of users",
        functions: &["alive", "online"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["alive", "online"]) && sight.uses_any(&["alive"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: presence::REPORT_FIELDS,
            needs_times: true,
            ..CheckerProperties::PLAIN
        },
        data_flow: presence::data_flow,
        check: |history, reading| {
            let faults = faults::recorded_fault_spans(history);
            let options = presence::Options { faults, ..presence::Options::default() };
            if reading.has_real_time {
                presence::check(history, &options)
            } else {
                no_real_time_outcome()
            }
        },
    },
    Checker {
        fits: |sight| {
            sight.uses_only(KV_FUNCTIONS)
                && sight.uses_any(&["delete"])
                && sight.uses_any(&["write"])
        },
        ..store_checker(StoreGuarantee::Linearizable, |it, how| {
            check_store(it, StoreGuarantee::Linearizable, how)
        })
    },
    store_checker(StoreGuarantee::Fresh, |history, reading| {
        check_store(history, StoreGuarantee::Fresh, reading)
    }),
    store_checker(StoreGuarantee::Durable, |history, reading| {
        check_store(history, StoreGuarantee::Durable, reading)
    }),
    store_checker(StoreGuarantee::Eventual, |history, reading| {
        check_store(history, StoreGuarantee::Eventual, reading)
    }),
    session_checker(Guarantee::Sequential, |it, how| {
        check_sessions(it, Guarantee::Sequential, how)
    }),
    session_checker(Guarantee::Causal, |it, how| check_sessions(it, Guarantee::Causal, how)),
    session_checker(Guarantee::ReadYourWrites, |it, how| {
        check_sessions(it, Guarantee::ReadYourWrites, how)
    }),
    session_checker(Guarantee::MonotonicReads, |it, how| {
        check_sessions(it, Guarantee::MonotonicReads, how)
    }),
    Checker {
        name: "placement",
        promise: "each key maps to one server, load is even, and adding a server moves few keys",
        calls: "place, with a key and servers -> the same fields plus the chosen server",
        functions: &["place"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["place"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: placement::REPORT_FIELDS,
            ..CheckerProperties::PLAIN
        },
        data_flow: placement::data_flow,
        check: |history, _| placement::check(history),
    },
    Checker {
        name: "queue",
        promise: "every accepted job is processed, by one worker at a time",
        calls: "enqueue, dequeue, complete, fail, heartbeat, dead_letters, with maps as values",
        functions: QUEUE_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(QUEUE_FUNCTIONS) && sight.uses_any(&["complete"]),
        traits: CheckerProperties {
            is_single_object: true,
            display_fields: queue::REPORT_FIELDS,
            needs_times: true,
            ..CheckerProperties::PLAIN
        },
        data_flow: queue::data_flow,
        check: |history, reading| {
            if reading.has_real_time { queue::check(history) } else { no_real_time_outcome() }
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
            sight.uses_only(&calls) && sight.uses_any(&calls[..2])
        },
        traits: CheckerProperties {
            normalize: normalize::convert_empty_queue_errors,
            pair: properties::pair_value_responses,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::queue_data_flow,
        check: |history, reading| check_object("fifo", history, reading),
    },
    Checker {
        name: "fenced",
        promise: "one client at a time holds the lock, and fencing tokens increase",
        calls: "acquire -> TOKEN, release, write [TOKEN VALUE]",
        functions: &["acquire", "release", "write"],
        has_models: false,
        has_owners: true,
        fits: |sight| {
            sight.uses_only(&["acquire", "release", "write"])
                && sight.uses_any(&["acquire"])
                && sight.acquires_tokens
        },
        traits: CheckerProperties {
            without_tokens: Some("owner-mutex"),
            ..CheckerProperties::LOCK
        },
        data_flow: locks::owned_lock_data_flow,
        check: |history, reading| check_locks(lock::Kind::Fenced, history, reading),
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
            sight.uses_only(&locks) && sight.uses_any(&["acquire", "try-acquire"])
        },
        traits: CheckerProperties {
            lenient_alternatives: &["mutex", "reentrant"],
            ..CheckerProperties::LOCK
        },
        data_flow: locks::owned_lock_data_flow,
        check: |history, reading| check_locks(lock::Kind::Owner, history, reading),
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
        traits: CheckerProperties::LOCK,
        data_flow: locks::owned_lock_data_flow,
        check: |history, reading| check_locks(lock::Kind::Reentrant, history, reading),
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
        traits: CheckerProperties::LOCK,
        data_flow: locks::unowned_lock_data_flow,
        check: |history, reading| check_locks(lock::Kind::Mutex, history, reading),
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
            let is_set = sight.reads_lists || sight.uses_any(&["broadcast"]);
            sight.uses_only(&["add", "broadcast", "read"]) && sight.uses_any(&adds) && is_set
        },
        traits: CheckerProperties {
            has_unique_sources: true,
            stricter: Some("set"),
            pair: properties::pair_collection_responses,
            fits_override: |sight, details| {
                details.adds_texts.then(|| sight.uses_only(&["add", "broadcast", "read"]))
            },
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::set_data_flow,
        check: |history, reading| {
            let calls = |f: &&&str| history.events.iter().any(|event| event.f == **f);
            let add = ["broadcast", "add", "write"].iter().find(calls).copied().unwrap_or("add");
            let is_whole = history.is_complete();
            let options =
                set_full::Options { add: add.into(), is_whole, ..set_full::Options::g_set() };
            reading.check_by_key(history, |part| set_full::check(part, &options))
        },
    },
    Checker {
        name: "counter",
        promise: "final reads return the sum of all additions",
        calls: "add NUMBER, read -> NUMBER; final reads have the field \"final\": true",
        functions: &["add", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["add", "read"]) && sight.uses_any(&["add"]),
        traits: CheckerProperties {
            stricter: Some("pn-counter"),
            // Strings cannot be added to a counter.
            fits_override: |_, details| details.adds_texts.then_some(false),
            ..CheckerProperties::SUM
        },
        data_flow: dependencies::object_data_flow,
        check: |history, reading| {
            reading.check_by_key(history, |part| counter::check(part, &counter::Options::default()))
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
        traits: CheckerProperties::SUM,
        data_flow: dependencies::object_data_flow,
        check: |history, reading| {
            let options = counter::Options { is_grow_only: true, ..counter::Options::default() };
            reading.check_by_key(history, |part| counter::check(part, &options))
        },
    },
    Checker {
        name: "bank",
        promise: "the total of all accounts never changes, and no balance is negative",
        calls: "transfer, read -> {ACCOUNT BALANCE, …}",
        functions: &["transfer", "read"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["transfer", "read"]) && sight.uses_any(&["transfer"]),
        traits: CheckerProperties {
            // An unknown operation might deposit money or open an account.
            certain_classes: &[],
            pair: properties::pair_collection_responses,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::no_data_flow,
        check: |history, reading| {
            reading.check_by_key(history, |part| bank::check(part, &bank::Options::default()))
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
            sight.uses_only(&["add", "remove", "contains", "read"])
                && sight.uses_any(&["remove", "contains"])
        },
        traits: CheckerProperties {
            with_results: Some("set"),
            normalize: normalize::pair_with_arguments,
            pair: properties::pair_collection_responses,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::object_data_flow,
        check: |history, reading| check_object("set", history, reading),
    },
    Checker {
        name: "pn-counter",
        promise: "a linearizable counter",
        calls: "add NUMBER, read -> NUMBER, add-and-get NUMBER -> [NUMBER NUMBER]",
        functions: &["add", "read", "add-and-get"],
        has_models: false,
        has_owners: false,
        fits: |sight| {
            sight.uses_only(&["add", "read", "add-and-get"]) && sight.uses_any(&["add-and-get"])
        },
        traits: CheckerProperties {
            normalize: normalize::pair_with_arguments,
            pair: |_, _| {},
            ..CheckerProperties::SUM
        },
        data_flow: dependencies::object_data_flow,
        check: |history, reading| check_object("pn-counter", history, reading),
    },
    Checker {
        name: "id-gen",
        promise: "a linearizable source of unique ids",
        calls: "next -> ID",
        functions: &["next"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["next"]),
        traits: CheckerProperties::PLAIN,
        data_flow: dependencies::no_data_flow,
        check: |history, reading| check_object("id-gen", history, reading),
    },
    Checker {
        name: "tso",
        promise: "a linearizable timestamp source: every number is greater than all earlier ones",
        calls: "ts -> NUMBER",
        functions: &["ts"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["ts"]),
        traits: CheckerProperties::PLAIN,
        data_flow: dependencies::no_data_flow,
        check: |history, reading| check_object("tso", history, reading),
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
        traits: CheckerProperties {
            is_single_object: true,
            fits_override: |sight, details| {
                Some(details.reads_names && sight.uses_only(&["read", "write"]))
            },
            has_suspicious_nil_reads: nil_reads::is_multi_register_suspicious,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::unkeyed_data_flow,
        check: |history, reading| {
            let judge =
                |reading: &CheckSettings| check_single_object("multi-register", history, reading);
            nil_reads::annotate_multi_register_outcome(judge(reading), history, reading, judge)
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
        traits: CheckerProperties {
            is_single_object: true,
            has_transactions: true,
            has_initial: true,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::transaction_data_flow,
        check: |history, reading| {
            if reading.registers.initial.is_empty() || !reading.has_real_time {
                return check_single_object("txn-map", history, reading);
            }
            let initial = expand_initial_values(history, reading).initial.into_iter().collect();
            let map = linear::WithInitialState { spec: linear::specs::TxnMap, initial };
            linear::check_spec(&map, history, &linear_options(reading, false))
        },
    },
    Checker {
        name: "unique-ids",
        promise: "all ids are unique",
        calls: "generate -> ID",
        functions: &["generate"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["generate"]),
        traits: CheckerProperties { is_single_object: true, ..CheckerProperties::PLAIN },
        data_flow: dependencies::no_data_flow,
        check: |history, _| unique_ids::check(history, &unique_ids::Options::default()),
    },
    Checker {
        name: "echo",
        promise: "every reply contains the message that was sent",
        calls: "echo MESSAGE -> MESSAGE",
        functions: &["echo"],
        has_models: false,
        has_owners: false,
        fits: |sight| sight.uses_only(&["echo"]),
        traits: CheckerProperties { is_single_object: true, ..CheckerProperties::PLAIN },
        data_flow: dependencies::no_data_flow,
        check: |history, _| {
            let faults = faults::recorded_fault_spans(history);
            echo::check(history, &echo::Options { faults })
        },
    },
];

/// The functions of a key-value store.
const KV_FUNCTIONS: &[&str] = &["read", "write", "delete"];

/// Returns the checker for a store guarantee. It is never guessed by default, since a history
/// cannot show that the guarantee is weaker than linearizability.
const fn store_checker(
    promise: StoreGuarantee,
    check: fn(&History, &CheckSettings) -> Outcome,
) -> Checker {
    Checker {
        name: promise.checker(),
        promise: promise.text(),
        calls: "read -> VALUE, write VALUE, delete; final reads have the field \"final\": true",
        functions: KV_FUNCTIONS,
        has_models: false,
        has_owners: false,
        fits: |_| false,
        traits: CheckerProperties {
            pair: properties::pair_value_responses,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::store_data_flow,
        check,
    }
}

/// Returns the checker for a guarantee about sessions, which is never guessed either.
const fn session_checker(
    guarantee: Guarantee,
    check: fn(&History, &CheckSettings) -> Outcome,
) -> Checker {
    Checker {
        name: guarantee.name(),
        promise: guarantee.text(),
        calls: "read -> VALUE, write VALUE; each value is written once per key",
        functions: &["read", "write"],
        has_models: false,
        has_owners: true,
        fits: |_| false,
        traits: CheckerProperties {
            pair: properties::pair_value_responses,
            is_single_object: true,
            ..CheckerProperties::PLAIN
        },
        data_flow: dependencies::store_data_flow,
        check,
    }
}

fn check_sessions(history: &History, guarantee: Guarantee, reading: &CheckSettings) -> Outcome {
    sessions::check(history, guarantee, &linear_options(reading, reading.has_keys(history)))
}

fn check_store(history: &History, promise: StoreGuarantee, reading: &CheckSettings) -> Outcome {
    if !reading.has_real_time {
        return no_real_time_outcome();
    }
    store::check(history, promise, &linear_options(reading, reading.has_keys(history)))
}

/// The functions of a chat.
const CHAT_FUNCTIONS: &[&str] = &["say", "history"];
/// The functions of a work queue.
const QUEUE_FUNCTIONS: &[&str] =
    &["enqueue", "dequeue", "complete", "fail", "heartbeat", "dead_letters", "crash"];

/// The functions of a Kafka-style log.
const LOG_FUNCTIONS: &[&str] = &[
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
fn expand_initial_values(history: &History, reading: &CheckSettings) -> isolation::Registers {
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
fn check_object(name: &str, history: &History, reading: &CheckSettings) -> Outcome {
    if !reading.has_real_time {
        return no_real_time_outcome();
    }
    let options = linear_options(reading, reading.has_keys(history));
    linear::find_spec(name).expect("the name is in `SPECS`").check(history, &options)
}

/// Checks a single object whose values are lists rather than `[key value]` pairs.
fn check_single_object(name: &str, history: &History, reading: &CheckSettings) -> Outcome {
    check_object(name, history, &CheckSettings { is_keyed: Some(false), ..reading.clone() })
}

/// Checks a lock, or one lock per key if values have keys.
fn check_locks(kind: lock::Kind, history: &History, reading: &CheckSettings) -> Outcome {
    if !reading.has_real_time {
        return no_real_time_outcome();
    }
    if let Some(paired) = independent::with_names_as_keys(history, kind == lock::Kind::Fenced) {
        return lock::check(&paired, kind, &linear_options(reading, true));
    }
    lock::check(history, kind, &linear_options(reading, reading.has_keys(history)))
}

/// Returns the outcome for a history without real-time order, which linearizability requires.
fn no_real_time_outcome() -> Outcome {
    let text = "linearizability depends on real-time order, but this format records only the order \
         within each session";
    let how = "record a line of type `invoke` when an operation begins and another line when it \
         ends; list-append and rw-register can check transactions without them";
    let mut outcome = Outcome::new(Verdict::NotExercised, []);
    outcome.reason = Some(Reason::new(ReasonCode::NoRealTime, text, how));
    outcome
}

fn linear_options(reading: &CheckSettings, is_keyed: bool) -> linear::Options {
    let CheckSettings { nil_read, failed_cas, steps_max, memo_bytes_max, .. } = *reading;
    let usual = linear::Options::register();
    linear::Options { is_keyed, nil_read, failed_cas, steps_max, memo_bytes_max, ..usual }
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
    match micro_operation::detect_write_kind(history) {
        Some(MicroOpKind::Append) => return find("list-append"),
        Some(MicroOpKind::Write) => return find("rw-register"),
        Some(MicroOpKind::Read) | None => {}
    }
    let (sight, details) = HistorySummary::with_details(history);
    if sight.functions.is_empty() {
        return None;
    }
    let fits = CHECKERS.iter().find(|checker| checker.applies_to(&sight, details));
    // Fall back to the only checker that supports all functions, if there is exactly one. Ignore
    // aliases if reads return collections, since the object may not be a register.
    let knows = |one: &Checker, f: &str| match details.collects {
        true => one.functions.contains(&f),
        false => one.supports_function(f),
    };
    let mut able = CHECKERS.iter().filter(|one| sight.functions.iter().all(|f| knows(one, f)));
    fits.or_else(|| able.next().filter(|_| able.next().is_none()))
}

//! Correct objects, implemented independently of the specifications, and generators of client
//! histories for them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use squall_history::{Event, History, Kind, Process, Value};

/// A pseudorandom number generator with a long period (Vigna's SplitMix64).
pub(crate) struct SplitMix64(pub u64);

impl SplitMix64 {
    pub(crate) fn random_below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^= z >> 31;
        usize::try_from(z % bound as u64).expect("less than a usize")
    }

    fn random_int(&mut self, bound: usize) -> i64 {
        i64::try_from(self.random_below(bound)).expect("small")
    }

    fn random_value(&mut self, bound: usize) -> Value {
        Value::Int(self.random_int(bound))
    }

    fn choose(&mut self, words: &[&'static str]) -> &'static str {
        words[self.random_below(words.len())]
    }
}

/// A simulated object. `generate_request` builds a request from a unique number, and `respond`
/// returns the response for a client, or `None` to refuse.
pub(crate) struct SimulatedObject<T> {
    generate_request: fn(&mut SplitMix64, i64) -> (&'static str, Value),
    respond: fn(&mut T, i64, &str, &Value) -> Option<Value>,
}

struct PendingOp {
    f: &'static str,
    argument: Value,
    /// The response or refusal, once the operation has taken effect.
    response: Option<Option<Value>>,
}

impl<T: Default> SimulatedObject<T> {
    /// Generates a history of up to `ops_max` operations by two to four clients. If `is_split` is
    /// set, two separate objects respond, and occasionally one applies a request that it refused or
    /// repeats an earlier response.
    pub(crate) fn generate_history(
        &self,
        chance: &mut SplitMix64,
        ops_max: usize,
        is_split: bool,
    ) -> History {
        let clients = 2 + chance.random_below(3);
        let ops = 2 + chance.random_below(ops_max - 1);
        let mut history = History::default();
        let mut objects = [T::default(), T::default()];
        let mut ids: Vec<i64> = (0..).take(clients).collect();
        let mut pending: Vec<Option<PendingOp>> = (0..clients).map(|_| None).collect();
        let mut begun = 0;
        let mut said: Vec<(&str, Value, Value)> = Vec::new();
        for _ in 0..ops * 4 {
            let client = chance.random_below(clients);
            let process = Process::Client(ids[client]);
            let Some(mut op) = pending[client].take() else {
                if begun < ops {
                    begun += 1;
                    let fresh = i64::try_from(begun).expect("few");
                    let (f, argument) = (self.generate_request)(chance, fresh);
                    history.push(Event::new(Kind::Invoke, process, f, argument.clone()));
                    pending[client] = Some(PendingOp { f, argument, response: None });
                }
                continue;
            };
            let Some(answer) = op.response.take() else {
                let which = if is_split { chance.random_below(2) } else { 0 };
                let answer = (self.respond)(&mut objects[which], ids[client], op.f, &op.argument);
                pending[client] = Some(PendingOp { response: Some(answer), ..op });
                continue;
            };
            let mut same = said.iter().filter(|(f, to, _)| (*f, to) == (op.f, &op.argument));
            let answer = match same.next() {
                Some((.., again)) if is_split && chance.random_below(2) == 0 => Some(again.clone()),
                _ => answer,
            };
            if let Some(answer) = &answer {
                said.push((op.f, op.argument.clone(), answer.clone()));
            }
            let (kind, value) = match answer {
                _ if chance.random_below(8) == 0 => (Kind::Info, op.argument),
                Some(_) if is_split && chance.random_below(12) == 0 => (Kind::Fail, op.argument),
                Some(answer) => (Kind::Ok, answer),
                None => (Kind::Fail, op.argument),
            };
            if kind == Kind::Info {
                ids[client] += 10;
            }
            history.push(Event::new(kind, process, op.f, value));
        }
        history
    }
}

type Map = BTreeMap<Value, Value>;

fn pair(a: impl Into<Value>, b: impl Into<Value>) -> Value {
    Value::list([a.into(), b.into()])
}

fn split_pair(value: &Value) -> (Value, Value) {
    let (a, b) = value.as_pair().expect("a pair");
    (a.clone(), b.clone())
}

fn collection_items(value: &Value) -> &[Value] {
    value.as_list().expect("a list")
}

pub(crate) fn register() -> SimulatedObject<Value> {
    SimulatedObject {
        generate_request: |chance, fresh| match chance.choose(&["read", "read", "write", "cas"]) {
            "write" => ("write", fresh.into()),
            "cas" => {
                let recent = Value::Int(fresh - 1 - chance.random_int(3));
                ("cas", pair(if chance.random_below(3) == 0 { Value::Nil } else { recent }, fresh))
            }
            read => (read, Value::Nil),
        },
        respond: |value, _, f, argument| {
            match f {
                "read" => return Some(value.clone()),
                "write" => *value = argument.clone(),
                _ => {
                    let (from, to) = split_pair(argument);
                    if *value != from {
                        return None;
                    }
                    *value = to;
                }
            }
            Some(argument.clone())
        },
    }
}

pub(crate) fn multi_register() -> SimulatedObject<Map> {
    SimulatedObject {
        generate_request: |chance, fresh| {
            let f = chance.choose(&["read", "write"]);
            let first = chance.random_int(3);
            let keys = if chance.random_below(2) == 0 {
                vec![first]
            } else {
                vec![first, (first + 1) % 3]
            };
            let value = if f == "read" { Value::Nil } else { Value::Int(fresh % 4) };
            (f, keys.into_iter().map(|key| pair(key, value.clone())).collect())
        },
        respond: |map, _, f, argument| {
            Some(if f == "read" {
                let read = |item: &Value| {
                    let (key, _) = split_pair(item);
                    pair(key.clone(), map.get(&key).cloned().unwrap_or_default())
                };
                collection_items(argument).iter().map(read).collect()
            } else {
                map.extend(collection_items(argument).iter().map(split_pair));
                argument.clone()
            })
        },
    }
}

pub(crate) fn kv() -> SimulatedObject<BTreeMap<Value, String>> {
    SimulatedObject {
        generate_request: |chance, _| {
            let f = chance.choose(&["get", "get", "get", "put", "append", "append"]);
            let text = chance.choose(&["a", "b", "c", "ab", ""]);
            let value = if f == "get" { Value::Nil } else { text.into() };
            (f, pair(chance.random_int(4) / 3, value))
        },
        respond: |map, _, f, argument| {
            let (key, text) = split_pair(argument);
            let own = map.entry(key.clone()).or_default();
            match f {
                "get" => return Some(pair(key, own.as_str())),
                "put" => text.as_text().expect("a text").clone_into(own),
                _ => own.push_str(text.as_text().expect("a text")),
            }
            Some(argument.clone())
        },
    }
}

/// Like [`kv`], but most words identify their writer, as in many stores' test suites.
pub(crate) fn kv_with_unique_values() -> SimulatedObject<BTreeMap<Value, String>> {
    let generate_request = |chance: &mut SplitMix64, fresh: i64| {
        let f = chance.choose(&["get", "get", "get", "put", "append", "append", "append"]);
        let word = match chance.random_below(12) {
            0 => String::new(),
            // Occasionally repeat the previous word.
            1 | 2 => format!("{};", fresh - 1),
            _ => format!("{fresh};"),
        };
        let value = if f == "get" { Value::Nil } else { word.into() };
        (f, pair(chance.random_int(4) / 3, value))
    };
    SimulatedObject { generate_request, ..kv() }
}

pub(crate) fn kv_delete() -> SimulatedObject<Map> {
    SimulatedObject {
        generate_request: |chance, _| {
            let f = chance.choose(&["get", "put", "delete", "put-if-absent", "get-and-set"]);
            let has_argument = !["get", "delete"].contains(&f);
            let value = if has_argument { chance.random_value(3) } else { Value::Nil };
            (f, pair(chance.random_int(2), value))
        },
        respond: |map, _, f, argument| {
            let (key, value) = split_pair(argument);
            let own = map.get(&key).cloned().unwrap_or_default();
            let answer = match f {
                "get" => own,
                "put" => {
                    map.insert(key.clone(), value.clone());
                    value
                }
                "delete" => map.remove(&key).is_some().into(),
                "put-if-absent" => {
                    if own.is_nil() {
                        map.insert(key.clone(), value.clone());
                    }
                    pair(value, own.is_nil())
                }
                _ => {
                    map.insert(key.clone(), value.clone());
                    pair(value, own)
                }
            };
            Some(pair(key, answer))
        },
    }
}

fn apply_set_op(set: &mut BTreeSet<Value>, _: i64, f: &str, argument: &Value) -> Option<Value> {
    let element = argument.clone();
    Some(match f {
        // For every other element, the response omits whether it was new.
        "add" if element.as_int().is_some_and(|int| int % 2 == 0 || int > 90) => {
            set.insert(element.clone());
            element
        }
        "add" => pair(element.clone(), set.insert(element)),
        "remove" => pair(element.clone(), set.remove(&element)),
        "contains" => pair(element.clone(), set.contains(&element)),
        _ => set.iter().cloned().collect(),
    })
}

pub(crate) fn set() -> SimulatedObject<BTreeSet<Value>> {
    SimulatedObject {
        generate_request: |chance, _| {
            let f = chance.choose(&["add", "add", "add", "remove", "contains", "contains", "read"]);
            (f, if f == "read" { Value::Nil } else { chance.random_value(3) })
        },
        respond: apply_set_op,
    }
}

pub(crate) fn grow_only_set() -> SimulatedObject<BTreeSet<Value>> {
    SimulatedObject {
        generate_request: |chance, fresh| match chance.choose(&["add", "read"]) {
            "add" => ("add", Value::Int(100 + fresh)),
            read => (read, Value::Nil),
        },
        respond: apply_set_op,
    }
}

pub(crate) fn pn_counter() -> SimulatedObject<i64> {
    SimulatedObject {
        generate_request: |chance, _| {
            let f = chance.choose(&["add", "read", "add-and-get"]);
            (f, if f == "read" { Value::Nil } else { Value::Int(chance.random_int(5) - 2) })
        },
        respond: |count, _, f, argument| {
            *count += argument.as_int().unwrap_or(0);
            Some(match f {
                "add" => argument.clone(),
                "read" => Value::Int(*count),
                _ => pair(argument.clone(), *count),
            })
        },
    }
}

pub(crate) fn fifo_queue(is_unique: bool) -> SimulatedObject<VecDeque<Value>> {
    const FUNCTIONS: &[&str] = &["enqueue", "enqueue", "enqueue", "dequeue", "dequeue", "peek"];
    SimulatedObject {
        generate_request: if is_unique {
            |chance, fresh| match chance.choose(&FUNCTIONS[..5]) {
                "enqueue" => ("enqueue", Value::Int(fresh)),
                f => (f, Value::Nil),
            }
        } else {
            |chance, _| match chance.choose(FUNCTIONS) {
                "enqueue" => ("enqueue", chance.random_value(3)),
                f => (f, Value::Nil),
            }
        },
        respond: |queue, _, f, argument| {
            Some(match f {
                "enqueue" => {
                    queue.push_back(argument.clone());
                    argument.clone()
                }
                "dequeue" => queue.pop_front().unwrap_or_default(),
                _ => queue.front().cloned().unwrap_or_default(),
            })
        },
    }
}

fn random_lock_request(chance: &mut SplitMix64, _: i64) -> (&'static str, Value) {
    (chance.choose(&["acquire", "acquire", "release", "release", "try-acquire"]), Value::Nil)
}

pub(crate) fn mutex() -> SimulatedObject<bool> {
    SimulatedObject {
        generate_request: random_lock_request,
        respond: |is_taken, _, f, _| {
            let was_taken = std::mem::replace(is_taken, f != "release");
            match f {
                "try-acquire" => Some((!was_taken).into()),
                "acquire" => (!was_taken).then_some(Value::Nil),
                _ => was_taken.then_some(Value::Nil),
            }
        },
    }
}

/// The holder of a lock and its hold count.
#[derive(Default)]
pub(crate) struct LockState {
    holder: i64,
    count: usize,
}

fn apply_lock_op(held: &mut LockState, client: i64, f: &str, limit: usize) -> Option<Value> {
    let is_mine = held.count == 0 || held.holder == client;
    if f == "release" {
        let is_held = is_mine && 0 < held.count;
        held.count -= usize::from(is_held);
        return is_held.then_some(Value::Nil);
    }
    let is_got = is_mine && held.count < limit;
    if is_got {
        *held = LockState { holder: client, count: held.count + 1 };
    }
    if f == "acquire" { is_got.then_some(Value::Nil) } else { Some(is_got.into()) }
}

pub(crate) fn owner_mutex(limit: usize) -> SimulatedObject<LockState> {
    SimulatedObject {
        generate_request: random_lock_request,
        respond: if limit == 1 {
            |held, client, f, _| apply_lock_op(held, client, f, 1)
        } else {
            |held, client, f, _| apply_lock_op(held, client, f, 2)
        },
    }
}

pub(crate) fn fenced_lock() -> SimulatedObject<(LockState, i64)> {
    SimulatedObject {
        generate_request: |chance, _| (chance.choose(&["acquire", "release"]), Value::Nil),
        respond: |(held, token), client, f, _| {
            let answer = apply_lock_op(held, client, f, 1)?;
            if f == "release" {
                return Some(answer);
            }
            *token += 1;
            Some(Value::Int(*token))
        },
    }
}

pub(crate) fn id_generator() -> SimulatedObject<i64> {
    SimulatedObject {
        generate_request: |_, _| ("next", Value::Nil),
        respond: |last, client, _, _| {
            *last += 1 + client % 3;
            Some(Value::Int(*last))
        },
    }
}

pub(crate) fn timestamp_oracle() -> SimulatedObject<i64> {
    SimulatedObject { generate_request: |_, _| ("ts", Value::Nil), ..id_generator() }
}

/// A store that records every change as a revision, a key and a value (nil for a deletion).
#[derive(Default)]
pub(crate) struct RevisionStore {
    changes: Vec<(i64, Value, Value)>,
    revision: i64,
}

impl RevisionStore {
    /// Returns a key's value, modification revision, creation revision and version.
    fn get(&self, key: &Value) -> [Value; 4] {
        let mine: Vec<_> = self.changes.iter().filter(|(_, k, _)| k == key).collect();
        let since = mine.iter().rposition(|(.., value)| value.is_nil()).map_or(0, |at| at + 1);
        let [first, .., last] = mine[since..] else {
            let Some((at, _, value)) = mine.get(since) else {
                return [Value::Nil, Value::Int(0), Value::Int(0), Value::Int(0)];
            };
            return [value.clone(), Value::Int(*at), Value::Int(*at), Value::Int(1)];
        };
        let count = mine.len() - since;
        [last.2.clone(), Value::Int(last.0), Value::Int(first.0), Value::uint(count as u64)]
    }

    /// Deletes the keys in `from..to` and returns how many existed. The only keys are 0, 1 and 2.
    fn delete(&mut self, from: i64, to: i64, revision: i64) -> i64 {
        let keys = (from..to).filter(|key| !self.get(&Value::Int(*key))[0].is_nil());
        let gone: Vec<_> = keys.map(|key| (revision, Value::Int(key), Value::Nil)).collect();
        self.changes.extend(gone.iter().cloned());
        i64::try_from(gone.len()).expect("few")
    }

    fn current_revision(&self) -> i64 {
        self.revision + 1
    }
}

pub(crate) fn etcd_kv() -> SimulatedObject<RevisionStore> {
    SimulatedObject {
        generate_request: |chance, fresh| {
            let key = chance.random_int(2);
            match chance.random_below(6) {
                0 | 1 => ("put", pair(key, fresh)),
                2 | 3 => ("get", key.into()),
                4 if chance.random_below(2) == 0 => ("delete", pair(0, 2)),
                4 => ("delete", key.into()),
                _ => {
                    let compared =
                        Value::list(["version".into(), "=".into(), key.into(), 0.into()]);
                    let put = Value::list(["put".into(), key.into(), fresh.into()]);
                    let last = Value::list([chance.choose(&["get", "delete"]).into(), key.into()]);
                    (
                        "txn",
                        Value::list([vec![compared].into(), vec![put].into(), vec![last].into()]),
                    )
                }
            }
        },
        respond: |changes, _, f, argument| {
            let next = changes.current_revision() + 1;
            let answer = match f {
                "get" => {
                    let now = [Value::Int(changes.current_revision())];
                    changes.get(argument).into_iter().chain(now).collect()
                }
                "put" => {
                    let (key, value) = split_pair(argument);
                    changes.changes.push((next, key, value));
                    changes.revision += 1;
                    next.into()
                }
                "delete" => {
                    let (from, to) = argument.as_int().map_or_else(|| (0, 2), |key| (key, key + 1));
                    let count = changes.delete(from, to, next);
                    changes.revision += count.min(1);
                    Value::from(vec![count, changes.current_revision()])
                }
                _ => {
                    let parts = collection_items(argument);
                    let key = collection_items(&collection_items(&parts[0])[0])[2].clone();
                    let is_new = changes.get(&key)[0].is_nil();
                    let act =
                        collection_items(&collection_items(&parts[if is_new { 1 } else { 2 }])[0]);
                    let result = match act[0].as_text() {
                        Some("put") => {
                            changes.changes.push((next, key, act[2].clone()));
                            changes.revision += 1;
                            Value::Nil
                        }
                        Some("get") => changes.get(&key).into_iter().collect(),
                        _ => {
                            let key = key.as_int().expect("a number");
                            let count = changes.delete(key, key + 1, next);
                            changes.revision += count.min(1);
                            count.into()
                        }
                    };
                    Value::list([
                        is_new.into(),
                        changes.current_revision().into(),
                        vec![result].into(),
                    ])
                }
            };
            Some(pair(argument.clone(), answer))
        },
    }
}

pub(crate) fn txn_map() -> SimulatedObject<Map> {
    SimulatedObject {
        generate_request: |chance, fresh| {
            // Key 2 holds a list; the other keys hold scalars.
            let access = |chance: &mut SplitMix64| {
                let key = chance.random_int(3);
                let write = if key == 2 { "append" } else { "w" };
                let f = chance.choose(&["r", write]);
                let value = if f == "r" { Value::Nil } else { Value::Int(fresh) };
                Value::list([f.into(), key.into(), value])
            };
            let count = 1 + chance.random_below(3);
            ("txn", (0..count).map(|_| access(chance)).collect())
        },
        respond: |map, _, _, argument| {
            let run = |access: &Value| {
                let [f, key, value] = collection_items(access) else { panic!("three parts") };
                match f.as_text() {
                    Some("r") => {
                        let own = map.get(key).cloned().unwrap_or_default();
                        return Value::list([f.clone(), key.clone(), own]);
                    }
                    Some("w") => drop(map.insert(key.clone(), value.clone())),
                    _ => {
                        let own = map.get(key).and_then(Value::as_list).unwrap_or_default();
                        let own = own.iter().chain([value]).cloned().collect();
                        map.insert(key.clone(), own);
                    }
                }
                access.clone()
            };
            Some(collection_items(argument).iter().map(run).collect())
        },
    }
}

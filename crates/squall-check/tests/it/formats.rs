//! Writes the same history in every format, and checks that each verdict matches an exhaustive
//! search.
//!
//! Keys and values use the same few numbers, so only the format distinguishes them.

use squall_check::Verdict;
use squall_check::checkers::{self, Ambiguity, CheckSettings, InferredSettings};
use squall_check::linear::NilRead;
use squall_harness::quick_or_thorough;
use squall_history::formats::{self, edn};
use squall_history::{Event, History, Kind, Process, Value, jsonl, text};

fn history_count() -> u64 {
    quick_or_thorough(400, 2_000)
}

const OPS_MAX: u64 = 8;
const CLIENTS: usize = 3;

/// The random number generator for one history.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn below(&mut self, bound: u64) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound).expect("a small bound")
    }
}

/// The object stored under a key: an integer register or a string.
#[derive(Clone, Copy, PartialEq)]
enum Object {
    Register,
    /// A register whose keys and values may be numbers, numeric strings or nil.
    Mixed,
    Text,
}

impl Object {
    fn random_key(self, draws: &mut Rng) -> Value {
        let key = self.random_value(draws);
        if key.is_nil() { self.random_key(draws) } else { key }
    }

    /// Returns a random value, which may equal a key.
    fn random_value(self, draws: &mut Rng) -> Value {
        let number = i64::try_from(draws.below(3)).expect("a small number") + 1;
        match self {
            Self::Register => number.into(),
            Self::Text => number.to_string().into(),
            Self::Mixed => match draws.below(5) {
                0 => Value::Nil,
                1 | 2 => number.to_string().into(),
                _ => number.into(),
            },
        }
    }

    fn initial_value(self) -> Value {
        if self == Self::Text { "".into() } else { Value::Nil }
    }

    fn functions(self) -> [&'static str; 4] {
        match self {
            Self::Register | Self::Mixed => ["read", "write", "cas", "read"],
            Self::Text => ["get", "put", "append", "get"],
        }
    }
}

/// An operation on one key.
#[derive(Clone, Debug)]
struct Op {
    process: i64,
    f: &'static str,
    key: Value,
    argument: Value,
    /// The result of a read.
    result: Value,
    outcome: Kind,
    start: usize,
    end: usize,
}

impl Op {
    fn is_read(&self) -> bool {
        matches!(self.f, "read" | "get")
    }

    /// Returns the state after this operation, or `None` if the operation is illegal in `state`.
    fn step(&self, state: &Value) -> Option<Value> {
        match self.f {
            // A read that returns nil matches any state.
            "read" => (self.result.is_nil() || self.result == *state).then(|| state.clone()),
            "get" => (self.result == *state).then(|| state.clone()),
            "cas" => {
                let (from, to) = self.argument.as_pair().expect("a pair");
                (from == state).then(|| to.clone())
            }
            "append" => {
                let texts = [state, &self.argument].map(|text| text.as_text().expect("a text"));
                Some(texts.concat().into())
            }
            _ => Some(self.argument.clone()),
        }
    }
}

/// Generates operations of a few clients on two keys. Some responses are wrong.
fn generate_operations(object: Object, seed: u64) -> Vec<Op> {
    let mut draws = Rng(seed);
    let keys = [object.random_key(&mut draws), object.random_key(&mut draws)];
    let mut states = vec![object.initial_value(); 2];
    let mut free_from = [0; CLIENTS];
    let mut ops = Vec::new();
    for at in 0..2 + draws.below(OPS_MAX - 1) {
        let client = draws.below(CLIENTS as u64);
        let which = if keys[0] == keys[1] { 0 } else { draws.below(2) };
        // Start with a read, which shows how each format encodes keys, and a write, which
        // identifies the model.
        let f = object.functions()[if at < 2 { at } else { draws.below(4) }];
        let argument = match f {
            "cas" => {
                Value::list([object.random_value(&mut draws), object.random_value(&mut draws)])
            }
            "read" | "get" => Value::Nil,
            _ => object.random_value(&mut draws),
        };
        // Each operation takes effect at a distinct time, but may overlap with others.
        let moment = 100 * (at + 2);
        let start = (moment - draws.below(150)).max(free_from[client]);
        let end = (moment + draws.below(150)).max(start) + 1;
        free_from[client] = end + 1;
        let mut op = Op {
            process: i64::try_from(client).expect("a small number"),
            f,
            key: keys[which].clone(),
            argument,
            result: Value::Nil,
            outcome: Kind::Ok,
            start: start * CLIENTS + client,
            end: end * CLIENTS + client,
        };
        if op.is_read() {
            op.result = states[which].clone();
            if draws.below(8) == 0 {
                op.result = object.random_value(&mut draws);
            }
        }
        match op.step(&states[which]) {
            Some(after) => states[which] = after,
            None if op.f == "cas" => op.outcome = Kind::Fail,
            None => {}
        }
        ops.push(op);
    }
    ops
}

/// Returns whether the operations on each key have a valid linearization.
fn is_linearizable(object: Object, ops: &[Op]) -> bool {
    fn can_linearize(left: &[&Op], state: &Value) -> bool {
        let first_end = left.iter().map(|op| op.end).min();
        left.is_empty()
            || left.iter().enumerate().any(|(at, op)| {
                let others = || [&left[..at], &left[at + 1..]].concat();
                Some(op.start) < first_end
                    && op.step(state).is_some_and(|after| can_linearize(&others(), &after))
            })
    }
    ops.iter().all(|one| {
        let same = ops.iter().filter(|op| op.key == one.key && op.outcome == Kind::Ok);
        can_linearize(&same.collect::<Vec<_>>(), &object.initial_value())
    })
}

/// The location of the key in an event.
#[derive(Clone, Copy, Debug, PartialEq)]
enum KeyPosition {
    /// In every value: `[KEY VALUE]`.
    Paired,
    /// In the request, but not in the response.
    RequestOnly,
    /// Like [`KeyPosition::RequestOnly`], but a read's argument is the bare key.
    Bare,
    /// In a separate field.
    Field,
    /// In a separate field of the invocation only.
    RequestField,
}

/// Returns the events in order, each with its key if the key goes in a separate field.
fn to_events(ops: &[Op], keys: KeyPosition) -> Vec<(Option<Value>, Event)> {
    let mut moments: Vec<(usize, &Op, Kind)> = Vec::new();
    for op in ops {
        moments.extend([(op.start, op, Kind::Invoke), (op.end, op, op.outcome)]);
    }
    moments.sort_by_key(|(moment, ..)| *moment);
    let event = |(_, op, kind): (usize, &Op, Kind)| {
        let is_asked = kind == Kind::Invoke;
        let value = if op.is_read() && !is_asked { &op.result } else { &op.argument };
        let pair = Value::list([op.key.clone(), value.clone()]);
        let (field, value) = match keys {
            KeyPosition::Field => (Some(&op.key), value.clone()),
            KeyPosition::RequestField => (is_asked.then_some(&op.key), value.clone()),
            KeyPosition::Bare if op.is_read() && is_asked => (None, op.key.clone()),
            KeyPosition::RequestOnly | KeyPosition::Bare if !is_asked => (None, value.clone()),
            KeyPosition::Paired | KeyPosition::RequestOnly | KeyPosition::Bare => (None, pair),
        };
        (field.cloned(), Event::new(kind, Process::Client(op.process), op.f, value))
    };
    moments.into_iter().map(event).collect()
}

/// Formats each event as a line of JSON or EDN.
fn format_lines(events: &[(Option<Value>, Event)], is_edn: bool) -> String {
    let line = |(key, event): &(Option<Value>, Event)| {
        let Event { kind, process, f, value, .. } = event;
        let (kind, process) = (kind.as_str(), process.to_value().to_edn());
        if is_edn {
            let key = key.as_ref().map_or(String::new(), |key| format!(" :key {},", key.to_edn()));
            let value = value.to_edn();
            return format!(
                "{{:process {process}, :type :{kind}, :f :{f},{key} :value {value}}}\n"
            );
        }
        let key = key.as_ref().map_or(String::new(), |key| format!("\"key\":{},", key.to_json()));
        let value = value.to_json();
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",{key}\"value\":{value}}}\n"
        )
    };
    events.iter().map(line).collect()
}

/// Formats each operation as a line of JSON, in arbitrary order.
fn format_spans(ops: &[Op]) -> String {
    let line = |op: &Op| {
        let Op { process, f, key, argument, result, outcome, start, end } = op;
        let value = if op.is_read() { result } else { argument };
        let (key, value, kind) = (key.to_json(), value.to_json(), outcome.as_str());
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":{key},\
             \"value\":{value},\"call\":{start},\"return\":{end}}}\n"
        )
    };
    ops.iter().rev().map(line).collect()
}

/// Returns the name and text of every encoding of the history.
fn all_encodings(ops: &[Op]) -> Vec<(String, String)> {
    let paired =
        History::new(to_events(ops, KeyPosition::Paired).into_iter().map(|(_, event)| event));
    let mut all = vec![
        ("our JSON lines".to_owned(), jsonl::write(&paired)),
        ("EDN tuples".to_owned(), edn::write(&paired)),
        ("history.txt".to_owned(), text::write(&paired)),
    ];
    all.push(("whole operations".to_owned(), format_spans(ops)));
    for keys in
        [KeyPosition::RequestOnly, KeyPosition::Bare, KeyPosition::Field, KeyPosition::RequestField]
    {
        for is_edn in [false, true] {
            let name = format!("{} with keys {keys:?}", if is_edn { "EDN" } else { "JSON" });
            all.push((name, format_lines(&to_events(ops, keys), is_edn)));
        }
    }
    all
}

/// Checks a history the way `squall check` does, and returns the checker's name and the verdict.
fn check_text(text: &str) -> (&'static str, Verdict) {
    let format = formats::detect(text.as_bytes()).expect("a form");
    let mut history = (format.read)(text.as_bytes()).expect("a history").history;
    let checker = checkers::guess(&history).expect("a checker");
    checker.normalize(&mut history);
    let reading =
        CheckSettings { nil_read: NilRead::Any, ..CheckSettings::standard() }.infer_from(&history);
    let verdict = (checker.check)(&history, &reading).verdict;
    let guessed = InferredSettings { model: true, keys: true };
    let doubt = checker.find_ambiguity(&history, &reading, verdict, guessed);
    // The checker may ask whether keys that differ only in type are the same key. Here they are
    // distinct.
    assert!(matches!(doubt, None | Some(Ambiguity::KeyTypes)), "{doubt:?}:\n{text}");
    (checker.name, verdict)
}

fn assert_all_formats_match_oracle(object: Object, checker: &str) {
    let mut counts = [0, 0];
    for seed in 0..history_count() {
        let ops = generate_operations(object, seed);
        let is_right = is_linearizable(object, &ops);
        counts[usize::from(is_right)] += 1;
        for (form, text) in all_encodings(&ops) {
            let (name, verdict) = check_text(&text);
            assert_eq!(name, checker, "{form}, seed {seed}:\n{text}");
            assert_eq!(
                verdict != Verdict::Broken,
                is_right,
                "{form}, seed {seed}: {verdict:?}\n{text}"
            );
        }
    }
    assert!(counts.iter().all(|count| 100 * count > 15 * history_count()), "{counts:?}");
}

#[test]
fn register_verdict_is_the_same_in_every_format() {
    assert_all_formats_match_oracle(Object::Register, "register");
}

#[test]
fn numbers_and_numeric_strings_are_distinct_keys_and_values() {
    assert_all_formats_match_oracle(Object::Mixed, "register");
}

/// The formats include Porcupine's log, which is EDN with a separate key field.
#[test]
fn kv_verdict_is_the_same_in_every_format() {
    assert_all_formats_match_oracle(Object::Text, "kv");
}

//! Generates histories of any length from models of correct systems.

use squall_history::{Event, History, Kind, Process, Value};

/// A pseudorandom number generator with a long period (Vigna's SplitMix64).
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^= z >> 31;
        usize::try_from(z % bound as u64).expect("the result is below a usize bound")
    }
}

/// A client's pending operation, and its response once it has taken effect.
struct PendingOp {
    f: &'static str,
    key: usize,
    argument: Value,
    response: Option<Option<Value>>,
}

/// The parameters of a generated register history.
#[derive(Clone, Copy)]
pub(crate) struct RegisterParams {
    /// The number of concurrent clients.
    pub(crate) clients: usize,
    /// The number of operations per thousand whose outcome is unknown.
    pub(crate) unknown_per_thousand: usize,
    /// The number of keys. With more than one, values are key-value pairs.
    pub(crate) keys: usize,
    /// Whether every write uses a unique value and compare-and-set is omitted. Otherwise, there are
    /// five distinct values.
    pub(crate) is_unique: bool,
    /// Whether one read, halfway through the history, returns a value that was overwritten long
    /// ago.
    pub(crate) has_stale_read: bool,
}

impl RegisterParams {
    pub(crate) const DEFAULT: Self = Self {
        clients: 10,
        unknown_per_thousand: 0,
        keys: 1,
        is_unique: false,
        has_stale_read: false,
    };
}

pub(crate) fn generate_register_history(operations: usize, shape: RegisterParams) -> History {
    let RegisterParams { clients, unknown_per_thousand, keys, is_unique, has_stale_read } = shape;
    let mut chance = Rng(1);
    let mut history = History::default();
    let mut states = vec![Value::Nil; keys];
    let mut is_to_lie = has_stale_read;
    let keyed = |key: usize, value: Value| match keys {
        1 => value,
        _ => Value::list([Value::uint(key as u64), value]),
    };
    let mut ids: Vec<i64> = (0..).take(clients).collect();
    let mut pending: Vec<Option<PendingOp>> = (0..clients).map(|_| None).collect();
    let mut begun = 0;
    while begun < operations {
        let worker = chance.below(clients);
        let process = Process::Client(ids[worker]);
        let Some(mut op) = pending[worker].take() else {
            let key = chance.below(keys);
            let value = |chance: &mut Rng| match is_unique {
                true => Value::uint(begun as u64),
                false => Value::uint(chance.below(5) as u64),
            };
            let (f, argument) = match chance.below(if is_unique { 2 } else { 3 }) {
                0 => ("read", Value::Nil),
                1 => ("write", value(&mut chance)),
                _ => ("cas", Value::list([value(&mut chance), value(&mut chance)])),
            };
            history.push(Event::new(Kind::Invoke, process, f, keyed(key, argument.clone())));
            pending[worker] = Some(PendingOp { f, key, argument, response: None });
            begun += 1;
            continue;
        };
        let Some(answer) = op.response.take() else {
            let mut answer = apply_operation(&mut states[op.key], &op);
            if is_to_lie && op.f == "read" && begun > operations / 2 {
                // Return the first value that was ever read.
                let mut reads = history.events.iter();
                let first = reads.find(|event| event.f == "read" && !event.value.is_nil());
                answer = first.map(|event| event.value.clone());
                is_to_lie = false;
            }
            op.response = Some(answer);
            pending[worker] = Some(op);
            continue;
        };
        let (kind, value) = match answer {
            _ if chance.below(1000) < unknown_per_thousand => (Kind::Info, op.argument),
            Some(value) => (Kind::Ok, value),
            None => (Kind::Fail, op.argument),
        };
        if kind == Kind::Info {
            ids[worker] += i64::try_from(clients).expect("the client count is small");
        }
        history.push(Event::new(kind, process, op.f, keyed(op.key, value)));
    }
    history
}

fn apply_operation(state: &mut Value, op: &PendingOp) -> Option<Value> {
    match (op.f, op.argument.as_pair()) {
        ("read", _) => Some(state.clone()),
        ("cas", Some((from, to))) if state == from => {
            *state = to.clone();
            Some(op.argument.clone())
        }
        ("cas", _) => None,
        _ => {
            *state = op.argument.clone();
            Some(op.argument.clone())
        }
    }
}

/// Generates a set history with adds from ten clients and twenty full reads, the last five of which
/// are final.
pub(crate) fn generate_set_history(operations: usize) -> History {
    let mut history = History::default();
    let between = operations.div_ceil(15);
    let mut elements: Vec<Value> = Vec::new();
    let read = |history: &mut History, elements: &[Value], client: i64, is_final: bool| {
        for (kind, value) in
            [(Kind::Invoke, Value::Nil), (Kind::Ok, Value::from(elements.to_vec()))]
        {
            let mut event = Event::new(kind, Process::Client(client), "read", value);
            event.is_final = is_final;
            history.push(event);
        }
    };
    for element in (0..).take(operations) {
        let process = Process::Client(element % 10);
        for kind in [Kind::Invoke, Kind::Ok] {
            history.push(Event::new(kind, process.clone(), "broadcast", Value::Int(element)));
        }
        elements.push(Value::Int(element));
        if elements.len().is_multiple_of(between) {
            read(&mut history, &elements, 11, false);
        }
    }
    for client in 20..25 {
        read(&mut history, &elements, client, true);
    }
    history
}

pub(crate) fn generate_id_history(operations: usize) -> History {
    let mut history = History::default();
    for id in (0..).take(operations) {
        let process = Process::Client(id % 10);
        history.push(Event::new(Kind::Invoke, process.clone(), "generate", Value::Nil));
        history.push(Event::new(Kind::Ok, process, "generate", format!("n{}-{id}", id % 5).into()));
    }
    history
}

/// Generates a valid log history with ten keys and ten clients. Half of the operations send a
/// message, and the rest poll up to 20 messages from one key. At the end, every client polls the
/// remaining messages.
pub(crate) fn generate_log_history(operations: usize) -> History {
    let mut chance = Rng(4);
    let mut history = History::default();
    let mut ends = [0_i64; 10];
    let mut positions = [[0_i64; 10]; 10];
    for number in 0..operations + 100 {
        let rest = number.checked_sub(operations);
        let (client, key) = match rest {
            Some(rest) => (rest / 10, rest % 10),
            None => (chance.below(10), chance.below(10)),
        };
        let process = Process::Client(i64::try_from(client).expect("few"));
        let name = Value::str(key.to_string());
        let (f, request, answered) = if rest.is_none() && chance.below(2) == 0 {
            let message = ends[key];
            ends[key] += 1;
            let sent =
                |value: Value| Value::list([Value::list(["send".into(), name.clone(), value])]);
            let pair = Value::from(vec![message * 3, message]);
            ("send", sent(Value::Int(message)), sent(pair))
        } else {
            let from = positions[client][key];
            let to = if rest.is_some() { ends[key] } else { ends[key].min(from + 20) };
            positions[client][key] = to;
            let pairs = (from..to).map(|message| Value::from(vec![message * 3, message]));
            let polled = Value::map([(name, pairs.collect())]);
            let poll = |polled: Option<Value>| {
                Value::list([Value::list([Value::from("poll")].into_iter().chain(polled))])
            };
            ("poll", poll(None), poll(Some(polled)))
        };
        for (kind, value) in [(Kind::Invoke, request), (Kind::Ok, answered)] {
            let mut event = Event::new(kind, process.clone(), f, value);
            event.is_final = rest.is_some();
            history.push(event);
        }
    }
    history
}

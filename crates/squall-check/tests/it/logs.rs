//! Simulates a correct multi-key log with producers and consumers, and records their history.

use std::collections::BTreeMap;

use squall_history::{Event, History, Kind, Process, Value};

use crate::simulated_objects::SplitMix64;

/// A message that was sent or polled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MessageOp {
    pub is_send: bool,
    pub key: i64,
    pub value: i64,
    pub offset: Option<i64>,
}

/// A client action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientAction {
    /// Micro-operations: a send, or a poll of any number of messages.
    MicroOps(Vec<Vec<MessageOp>>),
    Assign(Vec<i64>),
    Crash,
}

/// An operation, with the positions of its events in the history.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub process: i64,
    pub act: ClientAction,
    pub kind: Kind,
    pub start: usize,
    pub end: usize,
    pub is_final: bool,
}

impl Call {
    pub(crate) fn message_ops(&self) -> impl Iterator<Item = &MessageOp> {
        let mops = if let ClientAction::MicroOps(mops) = &self.act { &mops[..] } else { &[] };
        mops.iter().flatten()
    }

    pub(crate) fn message_ops_mut(&mut self) -> Vec<&mut MessageOp> {
        let mops =
            if let ClientAction::MicroOps(mops) = &mut self.act { &mut mops[..] } else { &mut [] };
        mops.iter_mut().flatten().collect()
    }

    pub(crate) fn sends(&self) -> impl Iterator<Item = &MessageOp> {
        self.message_ops().filter(|step| step.is_send)
    }

    pub(crate) fn polls(&self) -> impl Iterator<Item = &MessageOp> {
        self.message_ops().filter(|step| !step.is_send)
    }

    fn function_name(&self) -> &'static str {
        match &self.act {
            ClientAction::Assign(_) => "assign",
            ClientAction::Crash => "crash",
            ClientAction::MicroOps(mops) => match &mops[..] {
                [mop] if mop.first().is_some_and(|step| step.is_send) => "send",
                [_] => "poll",
                _ => "txn",
            },
        }
    }

    /// Returns the value of the completion if `with_results` is set, or else that of the
    /// invocation.
    fn event_value(&self, with_results: bool) -> Value {
        let int = |int: Option<i64>| int.map_or(Value::Nil, Value::Int);
        let pair = |step: &MessageOp| Value::list([int(step.offset), Value::Int(step.value)]);
        match &self.act {
            ClientAction::Assign(keys) => keys.iter().copied().map(Value::Int).collect(),
            ClientAction::Crash => Value::Nil,
            ClientAction::MicroOps(mops) => mops
                .iter()
                .map(|mop| match &mop[..] {
                    [step] if step.is_send => {
                        let plain = Value::Int(step.value);
                        let value = if with_results { pair(step) } else { plain };
                        Value::list(["send".into(), Value::Int(step.key), value])
                    }
                    _ if !with_results => Value::list(["poll".into()]),
                    polled => {
                        let mut keys: Vec<(Value, Vec<Value>)> = Vec::new();
                        for step in polled {
                            let key = Value::Int(step.key);
                            match keys.iter_mut().find(|(known, _)| *known == key) {
                                Some((_, list)) => list.push(pair(step)),
                                None => keys.push((key, vec![pair(step)])),
                            }
                        }
                        let map = keys.into_iter().map(|(key, list)| (key, Value::from(list)));
                        Value::list(["poll".into(), Value::map(map)])
                    }
                })
                .collect(),
        }
    }
}

/// Builds a history from `calls`. Pending operations have no completion, and unsuccessful ones
/// record their partial results.
pub(crate) fn build_history(calls: &[Call]) -> History {
    let mut events: Vec<(usize, Event)> = Vec::new();
    for call in calls {
        let process = Process::Client(call.process);
        let mut asked = Event::new(
            Kind::Invoke,
            process.clone(),
            call.function_name(),
            call.event_value(false),
        );
        asked.is_final = call.is_final;
        events.push((call.start, asked));
        if call.end != usize::MAX {
            let value = call.event_value(true);
            let mut completion = Event::new(call.kind, process, call.function_name(), value);
            completion.is_final = call.is_final;
            events.push((call.end, completion));
        }
    }
    events.sort_by_key(|(place, _)| *place);
    History::new(events.into_iter().map(|(_, event)| event))
}

/// Parameters of a generated history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HistoryParams {
    pub keys: usize,
    pub ops: usize,
    /// Whether operations may be lost, fail or have an unknown outcome.
    pub has_faults: bool,
    /// Whether every client polls all messages at the end.
    pub has_end: bool,
}

#[derive(Default)]
struct Client {
    process: i64,
    /// Number of messages consumed from each assigned key.
    positions: BTreeMap<i64, usize>,
    pending: Option<(Call, bool)>,
}

/// A simulated log, with the offset and value of each key's messages.
struct SimulatedLog<'c> {
    chance: &'c mut SplitMix64,
    keys: Vec<Vec<(i64, i64)>>,
    next_value: Vec<i64>,
    event_position: usize,
    calls: Vec<Call>,
}

/// Generates the operations that the clients of a correct log observe.
pub(crate) fn generate_valid_calls(chance: &mut SplitMix64, shape: HistoryParams) -> Vec<Call> {
    let mut clients: Vec<Client> =
        (0..3).map(|process| Client { process, ..Client::default() }).collect();
    let mut log = SimulatedLog {
        chance,
        keys: vec![Vec::new(); shape.keys],
        next_value: vec![1; shape.keys],
        event_position: 0,
        calls: Vec::new(),
    };
    let mut begun = 0;
    while begun < shape.ops || clients.iter().any(|client| client.pending.is_some()) {
        let at = log.chance.random_below(clients.len());
        let client = &mut clients[at];
        log.event_position += 1;
        match client.pending.take() {
            None if begun < shape.ops => {
                begun += 1;
                let call = log.begin_call(client);
                client.pending = Some((call, false));
            }
            None => {}
            Some((mut call, false)) => {
                // The request either takes effect or is lost. A lost request cannot succeed.
                if shape.has_faults && log.chance.random_below(10) == 0 {
                    call.kind =
                        if log.chance.random_below(2) == 0 { Kind::Fail } else { Kind::Info };
                } else {
                    log.apply(&mut call, client);
                }
                client.pending = Some((call, true));
            }
            Some((mut call, true)) => {
                call.end = log.event_position;
                if call.kind == Kind::Ok && shape.has_faults && log.chance.random_below(12) == 0 {
                    call.kind = Kind::Info;
                }
                if matches!(call.act, ClientAction::Crash) {
                    call.kind = Kind::Info;
                }
                if call.kind == Kind::Info {
                    let process = client.process + 10;
                    *client = Client { process, ..Client::default() };
                }
                log.calls.push(call);
            }
        }
    }
    if shape.has_end {
        log.run_final_phase(&mut clients);
    }
    log.calls.sort_by_key(|call| call.start);
    log.calls
}

impl SimulatedLog<'_> {
    fn begin_call(&mut self, client: &Client) -> Call {
        let key = |chance: &mut SplitMix64, keys: usize| {
            i64::try_from(chance.random_below(keys)).expect("few")
        };
        let count = self.keys.len();
        let act = match self.chance.random_below(12) {
            0..5 => ClientAction::MicroOps(vec![self.generate_send()]),
            5..8 => ClientAction::MicroOps(vec![Vec::new()]),
            8..10 => {
                let mops = (0..1 + self.chance.random_below(3)).map(|_| {
                    match self.chance.random_below(2) {
                        0 => Vec::new(),
                        _ => self.generate_send(),
                    }
                });
                ClientAction::MicroOps(mops.collect())
            }
            10 if self.chance.random_below(4) == 0 => ClientAction::Crash,
            _ => {
                let mut keys: Vec<i64> = client.positions.keys().copied().collect();
                keys.retain(|_| self.chance.random_below(3) > 0);
                keys.push(key(self.chance, count));
                keys.push(key(self.chance, count));
                keys.sort_unstable();
                keys.dedup();
                ClientAction::Assign(keys)
            }
        };
        let process = client.process;
        Call {
            process,
            act,
            kind: Kind::Ok,
            start: self.event_position,
            end: usize::MAX,
            is_final: false,
        }
    }

    fn generate_send(&mut self) -> Vec<MessageOp> {
        let at = self.chance.random_below(self.keys.len());
        let value = self.next_value[at];
        self.next_value[at] += 1;
        let key = i64::try_from(at).expect("few");
        vec![MessageOp { is_send: true, key, value, offset: None }]
    }

    /// Applies an operation atomically: first its polls, then its sends.
    fn apply(&mut self, call: &mut Call, client: &mut Client) {
        match &mut call.act {
            ClientAction::Crash => {}
            ClientAction::Assign(keys) => {
                let old = std::mem::take(&mut client.positions);
                client.positions =
                    keys.iter().map(|key| (*key, old.get(key).copied().unwrap_or(0))).collect();
            }
            ClientAction::MicroOps(mops) => {
                for mop in mops.iter_mut().filter(|mop| mop.is_empty()) {
                    for (&key, position) in &mut client.positions {
                        let at = usize::try_from(key).expect("small");
                        let rest = &self.keys[at][*position..];
                        let count = self.chance.random_below(4).min(rest.len());
                        *position += count;
                        mop.extend(rest[..count].iter().map(|&(offset, value)| MessageOp {
                            is_send: false,
                            key,
                            value,
                            offset: Some(offset),
                        }));
                    }
                }
                for step in mops.iter_mut().flatten().filter(|step| step.is_send) {
                    let log = &mut self.keys[usize::try_from(step.key).expect("small")];
                    let next = log.last().map_or(0, |(offset, _)| offset + 1);
                    let gap = i64::try_from(self.chance.random_below(3)).expect("small");
                    step.offset = Some(next + gap);
                    log.push((next + gap, step.value));
                }
            }
        }
    }

    /// Runs the final phase: every client crashes, restarts with all keys assigned, and polls until
    /// it has caught up.
    fn run_final_phase(&mut self, clients: &mut [Client]) {
        let keys: Vec<i64> = (0..).take(self.keys.len()).collect();
        for client in clients {
            let mut client = Client { process: client.process + 10, ..Client::default() };
            let mut acts = vec![ClientAction::Assign(keys.clone())];
            while let Some(act) = acts.pop() {
                self.event_position += 2;
                let (start, end) = (self.event_position, self.event_position + 1);
                let process = client.process;
                let mut call = Call { process, act, kind: Kind::Ok, start, end, is_final: true };
                self.apply(&mut call, &mut client);
                self.calls.push(call);
                let had = |key: &i64| client.positions.get(key).copied();
                let len = |key: &i64| self.keys[usize::try_from(*key).expect("small")].len();
                if keys.iter().any(|key| had(key) != Some(len(key))) {
                    acts.push(ClientAction::MicroOps(vec![Vec::new()]));
                }
            }
        }
    }
}

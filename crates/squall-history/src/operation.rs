//! Pairs invocations and completions into operations.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use squall_collections::sort;

use crate::event::{Event, History, Kind, Process};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// An invocation and, if there is one, its completion.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'h> {
    /// The invocation, or the completion if the history lacks the invocation.
    pub invocation: &'h Event,
    /// The `ok`, `fail` or `info` event, or `None` if the operation was still open at the end.
    pub completion: Option<&'h Event>,
    /// The position of the invocation in the history. Missing invocations (E03) are assigned
    /// positions as if they were present.
    pub start: usize,
    /// The position of the completion, if it is `ok` or `fail`. *a* precedes *b* when `a.end <
    /// b.start`. An operation without an end is concurrent with everything after its start.
    pub end: Option<usize>,
}

impl<'h> Operation<'h> {
    /// Returns whether the history contains the invocation, and not only the completion.
    #[must_use]
    pub fn has_invocation(&self) -> bool {
        self.invocation.kind == Kind::Invoke
    }

    /// Returns `Ok`, `Fail`, or `Info` for any unknown outcome, including an open operation.
    #[inline]
    #[must_use]
    pub fn outcome(&self) -> Kind {
        self.completion.map_or(Kind::Info, |completion| completion.kind)
    }

    /// Returns the function name.
    #[must_use]
    pub fn f(&self) -> &'h str {
        &self.invocation.f
    }

    /// Returns the value of the `ok` event, which includes the result. Falls back to the
    /// invocation's value if the operation did not succeed or its `ok` has no value.
    #[inline]
    #[must_use]
    pub fn value(&self) -> &'h Value {
        match self.completion {
            Some(completion) if completion.kind == Kind::Ok && !completion.value.is_nil() => {
                &completion.value
            }
            _ => &self.invocation.value,
        }
    }

    /// Returns the completion's error, if any.
    #[must_use]
    pub fn error(&self) -> Option<&'h Value> {
        self.completion.and_then(|completion| completion.error.as_ref())
    }

    /// Returns whether the operation belongs to the final phase.
    #[must_use]
    pub fn is_final(&self) -> bool {
        self.invocation.is_final || self.completion.is_some_and(|completion| completion.is_final)
    }

    /// Returns a problem (E05) for a value that does not have the shape that a checker needs.
    #[must_use]
    pub fn malformed_value_problem(&self, hint: &str) -> Problem {
        let event = self.last_event();
        Problem::for_event(ProblemCode::E05, event.index, &event.summary(), hint)
    }

    /// Like [`Operation::malformed_value_problem`], for an operation that may have affected others;
    /// see [`Problem::hides_operations`].
    #[must_use]
    pub fn hidden_operations_problem(&self, hint: &str) -> Problem {
        Problem { hides_operations: true, ..self.malformed_value_problem(hint) }
    }

    /// Returns the completion, or the invocation if there is none.
    #[must_use]
    pub fn last_event(&self) -> &'h Event {
        self.completion.unwrap_or(self.invocation)
    }
}

/// The clients' operations, and any problems found while pairing their events.
#[derive(Clone, Debug, Default)]
pub struct Operations<'h> {
    /// The operations in order of invocation.
    pub list: Vec<Operation<'h>>,
    /// Problems E03, E04, E06 and E07, at most [`PROBLEMS_MAX`] per code.
    pub problems: Vec<Problem>,
    /// The total number of problems per code.
    pub problems_count: BTreeMap<ProblemCode, usize>,
}

/// Maximum number of problems stored per code. Further ones are only counted.
pub const PROBLEMS_MAX: usize = 20;

/// A compact form of [`Operations`] that uses less than half the memory. Each [`Operation`] is
/// built on demand.
#[derive(Clone, Debug, Default)]
pub struct PackedOperations<'h> {
    events: &'h [Event],
    list: Vec<PackedOperation>,
    /// See [`Operations::problems`].
    pub problems: Vec<Problem>,
    /// See [`Operations::problems_count`].
    pub problems_count: BTreeMap<ProblemCode, usize>,
}

impl<'h> PackedOperations<'h> {
    /// Returns the number of operations.
    #[must_use]
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Returns whether there are no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Returns the operation at index `number`, in order of invocation.
    #[inline]
    #[must_use]
    pub fn get(&self, number: usize) -> Option<Operation<'h>> {
        self.list.get(number).map(|packed| packed.unpack(self.events))
    }

    /// Iterates over the operations in order of invocation.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = Operation<'h>> {
        self.list.iter().map(|packed| packed.unpack(self.events))
    }
}

/// An operation as positions in its history, with [`NO_POSITION`] for missing events.
#[derive(Clone, Copy, Debug)]
struct PackedOperation {
    invocation: u32,
    completion: u32,
    start: u32,
    end: u32,
}

/// The sentinel for a missing position.
const NO_POSITION: u32 = u32::MAX;

fn pack_index(place: usize) -> u32 {
    u32::try_from(place).expect("a history has fewer than 2^32 events")
}

impl PackedOperation {
    #[inline]
    fn unpack(self, events: &[Event]) -> Operation<'_> {
        let known = |place: u32| (place != NO_POSITION).then_some(place as usize);
        Operation {
            invocation: &events[self.invocation as usize],
            completion: known(self.completion).map(|place| &events[place]),
            start: self.start as usize,
            end: known(self.end),
        }
    }
}

impl History {
    /// Pairs invocations with completions, ignoring nemesis events.
    ///
    /// Inconsistent events only ever widen an operation's interval:
    ///
    /// - A completion without an invocation (E03), as in a log whose start is missing, may have
    ///   begun at any time after its process's previous completion. If it is a `fail`, it is
    ///   dropped.
    /// - A second invocation by a process makes its earlier operation `info` (E04), even if that
    ///   completes later. From then on, a completion ends the later operation only if it matches no
    ///   other, by function and by any echoed argument. If it matches several, all of them stay
    ///   open.
    /// - A process that continues after `info` is also reported (E07).
    #[must_use]
    pub fn operations(&self) -> Operations<'_> {
        let packed = self.packed_operations();
        let list = packed.iter().collect();
        Operations { list, problems: packed.problems, problems_count: packed.problems_count }
    }

    /// Like [`History::operations`], but uses less memory.
    #[must_use]
    pub fn packed_operations(&self) -> PackedOperations<'_> {
        let paired = PackedOperations { events: &self.events, ..PackedOperations::default() };
        let mut pairing = PairingState { paired, unpaired: Vec::new(), invoked_functions: None };
        // Most operations have two events. Leave headroom for open ones, which have only one, since
        // growing the list would double its memory.
        pairing.paired.list.reserve(self.events.len() / 2 + self.events.len() / 16 + 1);
        let mut clients = ClientTable {
            numbered: Vec::with_capacity(INITIAL_CAPACITY),
            ..ClientTable::default()
        };
        let mut index_last = None;
        for (place, event) in self.events.iter().enumerate() {
            if index_last.is_some_and(|last| event.index <= last) {
                let hint = "`index` is out of order; the order of the events was used";
                pairing.paired.add_problem(ProblemCode::E06, (place, event), hint);
            }
            index_last = Some(event.index);
            if !event.process.is_client() {
                continue;
            }
            let client = clients.get_or_insert(&event.process);
            if event.kind == Kind::Invoke {
                pairing.handle_invocation(client, place, event);
            } else {
                pairing.handle_completion(client, place, event);
            }
        }
        pairing.shift_for_missing_invocations();
        pairing.paired
    }
}

/// The state of pairing in progress.
struct PairingState<'h> {
    paired: PackedOperations<'h>,
    /// The list indices of operations without an invocation.
    unpaired: Vec<usize>,
    /// All invoked functions. Computed the first time that a completion's function differs from its
    /// invocation's.
    invoked_functions: Option<BTreeSet<&'h str>>,
}

impl<'h> PairingState<'h> {
    fn handle_invocation(&mut self, client: &mut ClientState, place: usize, event: &Event) {
        let list = &mut self.paired.list;
        let before = std::mem::replace(&mut client.activity, ProcessActivity::Open(list.len()));
        let invocation = pack_index(place);
        list.push(PackedOperation {
            invocation,
            completion: NO_POSITION,
            start: invocation,
            end: NO_POSITION,
        });
        match before {
            ProcessActivity::Idle => {}
            ProcessActivity::Open(at) => {
                client.left_open.push(at);
                client.may_overlap = true;
                let hint = if event.process == Process::Missing {
                    "another operation is still open, and there is no `process` field to tell \
                     clients apart"
                } else {
                    "the process already has an open operation"
                };
                self.paired.add_problem(ProblemCode::E04, (place, event), hint);
            }
            ProcessActivity::Retired => {
                client.may_overlap = true;
                let hint = "the process continued after `info`";
                self.paired.add_problem(ProblemCode::E07, (place, event), hint);
            }
        }
    }

    fn handle_completion(&mut self, client: &mut ClientState, place: usize, event: &Event) {
        let is_over = event.kind != Kind::Info;
        match self.match_completion(client, event) {
            CompletionMatch::Last(at) => {
                let operation = &mut self.paired.list[at];
                operation.completion = pack_index(place);
                operation.end = if is_over { operation.completion } else { NO_POSITION };
                client.activity =
                    if is_over { ProcessActivity::Idle } else { ProcessActivity::Retired };
            }
            CompletionMatch::Unpaired => self.add_unpaired(client, place, event),
            CompletionMatch::Ambiguous => {}
        }
        if is_over && client.activity == ProcessActivity::Idle {
            client.idle_since = place + 1;
        }
    }

    /// Determines which of a process's operations a completion ends.
    fn match_completion(&mut self, client: &mut ClientState, event: &Event) -> CompletionMatch {
        let open = match client.activity {
            ProcessActivity::Open(at) => Some(at),
            ProcessActivity::Idle | ProcessActivity::Retired => None,
        };
        if client.left_open.is_empty() {
            return match open {
                Some(at) if !self.belongs_to_other_operation(at, event) => {
                    CompletionMatch::Last(at)
                }
                _ => CompletionMatch::Unpaired,
            };
        }
        let invocation = |at: usize| &self.paired.events[self.paired.list[at].invocation as usize];
        let fits = |at: &usize| can_pair_events(invocation(*at), event);
        let mut others = (0..client.left_open.len()).filter(|&at| fits(&client.left_open[at]));
        match (open.filter(fits), others.next(), others.next()) {
            (Some(own), None, _) => return CompletionMatch::Last(own),
            (None, None, _) => return CompletionMatch::Unpaired,
            (None, Some(other), None) => {
                client.left_open.remove(other);
            }
            (None, Some(_), Some(_)) => {}
            (Some(own), Some(_), _) => {
                client.left_open.push(own);
                client.activity = ProcessActivity::Idle;
            }
        }
        CompletionMatch::Ambiguous
    }

    /// Returns whether a completion's function belongs to a different operation. A function that is
    /// never invoked is treated as an alias, such as `write_ok` for `write`.
    fn belongs_to_other_operation(&mut self, at: usize, event: &Event) -> bool {
        let events = self.paired.events;
        if events[self.paired.list[at].invocation as usize].f == event.f || event.f.is_empty() {
            return false;
        }
        let invoked = || events.iter().filter(|event| event.kind == Kind::Invoke);
        let begun = self
            .invoked_functions
            .get_or_insert_with(|| invoked().map(|event| &*event.f).collect());
        begun.contains(&*event.f)
    }

    fn add_unpaired(&mut self, client: &mut ClientState, place: usize, event: &Event) {
        let hint = "this completion has no invocation";
        self.paired.add_problem(ProblemCode::E03, (place, event), hint);
        if event.kind == Kind::Fail {
            return;
        }
        // If the process overlaps its operations, earlier completions do not bound this one's
        // start. Its operations are still ordered, so this one's result is discarded.
        let start = if client.may_overlap { 0 } else { pack_index(client.idle_since) };
        let invocation = pack_index(place);
        let completion = if client.may_overlap { NO_POSITION } else { invocation };
        let end = if event.kind == Kind::Ok { completion } else { NO_POSITION };
        self.unpaired.push(self.paired.list.len());
        self.paired.list.push(PackedOperation { invocation, completion, start, end });
        if event.kind == Kind::Info && client.activity == ProcessActivity::Idle {
            client.activity = ProcessActivity::Retired;
        }
    }

    /// Shifts positions to make room for the missing invocations. Each is inserted before the event
    /// at its operation's provisional start.
    fn shift_for_missing_invocations(&mut self) {
        let list = &mut self.paired.list;
        sort::by_key(&mut self.unpaired, |&at| list[at].start);
        let begins: Vec<u32> = self.unpaired.iter().map(|&at| list[at].start).collect();
        if begins.is_empty() {
            return;
        }
        let moved =
            |place: u32| place + pack_index(begins.partition_point(|&begin| begin <= place));
        for operation in list.iter_mut() {
            operation.start = moved(operation.start);
            if operation.end != NO_POSITION {
                operation.end = moved(operation.end);
            }
        }
        for ((before, &at), begin) in (0..).zip(&self.unpaired).zip(&begins) {
            list[at].start = begin + before;
        }
        sort::by_key(list, |operation| operation.start);
    }
}

/// Returns whether a completion may belong to an invocation: the function and any echoed argument
/// must match.
fn can_pair_events(request: &Event, answer: &Event) -> bool {
    request.f == answer.f && are_values_compatible(&request.value, &answer.value)
}

/// Returns whether `answered` is compatible with `sent`. Values of different kinds always are,
/// since one is not an echo of the other. That includes nil, which is a placeholder or a missing
/// result.
fn are_values_compatible(sent: &Value, answered: &Value) -> bool {
    match (sent, answered) {
        (Value::List(sent), Value::List(answered)) => sent
            .iter()
            .zip(answered.iter())
            .all(|(sent, answered)| are_values_compatible(sent, answered)),
        _ => sent == answered || discriminant(sent) != discriminant(answered),
    }
}

impl History {
    /// Renames each process that continues after `info` or without a completion, so that `0`
    /// becomes `0/2`. Some harnesses reuse the number, although the earlier operation may still
    /// take effect.
    pub fn rename_reused_processes(&mut self) {
        // Per process: its current suffix, and whether its last operation may still take effect.
        let mut incarnations: BTreeMap<Process, (u32, bool)> = BTreeMap::new();
        for event in self.events.iter_mut().filter(|event| event.process.is_client()) {
            let (incarnations, is_over) =
                incarnations.entry(event.process.clone()).or_insert((1, false));
            if event.kind == Kind::Invoke && std::mem::replace(is_over, true) {
                *incarnations += 1;
            } else if matches!(event.kind, Kind::Ok | Kind::Fail) {
                *is_over = false;
            }
            if *incarnations > 1 {
                event.process = event.process.with_incarnation('/', *incarnations);
            }
        }
    }
}

/// The state of a process during pairing.
#[derive(Clone, Default)]
struct ClientState {
    activity: ProcessActivity,
    /// The position just after the process's last completion.
    idle_since: usize,
    /// Whether the process ever invoked an operation while an earlier one could still take effect.
    may_overlap: bool,
    /// Operations that a later invocation overlapped, and that have no unambiguous completion yet.
    left_open: Vec<usize>,
}

/// The operation that a completion belongs to.
enum CompletionMatch {
    /// The process's most recent operation, by list index.
    Last(usize),
    /// An operation without an invocation.
    Unpaired,
    /// An operation that stays open, because it was abandoned earlier or the match is ambiguous.
    Ambiguous,
}

/// The current activity of a process.
#[derive(Clone, Copy, Default, PartialEq)]
enum ProcessActivity {
    #[default]
    Idle,
    /// The operation at this list index is open.
    Open(usize),
    /// The last operation ended with `info`, so the process should not appear again.
    Retired,
}

/// The state of all processes seen so far.
#[derive(Default)]
struct ClientTable<'h> {
    /// Processes with small numbers, indexed directly. Almost all are, and every event needs a
    /// lookup.
    numbered: Vec<ClientState>,
    others: BTreeMap<&'h Process, ClientState>,
}

/// Process numbers below this limit are indexed directly.
const DIRECT_INDEX_MAX: usize = 1 << 16;
/// The initial capacity, which is enough for most histories.
const INITIAL_CAPACITY: usize = 512;

impl<'h> ClientTable<'h> {
    fn get_or_insert(&mut self, process: &'h Process) -> &mut ClientState {
        let number = match process {
            Process::Client(number) => usize::try_from(*number).ok(),
            Process::Named(_) | Process::Nemesis(_) | Process::Missing => None,
        };
        let Some(number) = number.filter(|&number| number < DIRECT_INDEX_MAX) else {
            return self.others.entry(process).or_default();
        };
        if self.numbered.len() <= number {
            self.numbered.resize(number + 1, ClientState::default());
        }
        &mut self.numbered[number]
    }
}

impl PackedOperations<'_> {
    fn add_problem(&mut self, code: ProblemCode, (place, event): (usize, &Event), hint: &str) {
        let count = self.problems_count.entry(code).or_default();
        *count += 1;
        if *count <= PROBLEMS_MAX {
            let problem = Problem::for_event(code, event.index, &event.summary(), hint);
            self.problems.push(Problem { event_position: Some(place), ..problem });
        }
    }
}

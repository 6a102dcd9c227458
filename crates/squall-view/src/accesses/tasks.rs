//! Groups calls into tasks, without any help from the application.
//!
//! A replay for a story observes the cause of most calls (`causes.rs`). Any other call gets the
//! likeliest of its node's open handlers (`guesses.rs`), which is certain only in three cases:
//!
//! - The call carries the ID of that handler's request.
//! - It continues a transaction that the handler has certainly begun.
//! - Nothing was observed on its node, no other handler is open, and none may have outlived its
//!   request. Nor does the node ever make that call as background work.

use squall_collections::{SortedMap, SortedSet};

use super::Attempt;
use super::activity::{Activity, Kind};
use super::causes::{self, Cause};
use super::guesses::{Evidence, Guesser, Handler};

/// The name under which the calls of drivers are recorded.
const DRIVER: &str = "driver";
/// The limit on a node's open handlers. Beyond it, the oldest one is closed.
const HANDLERS_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct Task {
    /// The request of one of squall's clients that it serves.
    pub(crate) request: Option<u64>,
    pub(crate) is_retry: bool,
    pub(crate) is_background: bool,
    pub(crate) start_ms: i64,
    /// Its calls, including those that are only guessed.
    pub(crate) calls: Vec<usize>,
}

#[derive(Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) task: usize,
    /// The call that its node was serving.
    pub(crate) parent: Option<usize>,
    /// Whether its task was observed or proven. Otherwise it is a guess.
    pub(crate) is_certain: bool,
    /// Whether its receiver has used data on another node to serve it.
    pub(crate) is_relayed: bool,
}

pub(super) struct Assigned {
    pub(super) tasks: Vec<Task>,
    /// The origin of each line that is a call.
    pub(super) origins: Vec<Option<Origin>>,
    /// The origins of the other lines that have a handler, which their tasks do not list.
    pub(super) file_origins: SortedMap<usize, Origin>,
}

#[derive(Default)]
struct Assignment<'a> {
    lines: &'a [Activity],
    tasks: Vec<Task>,
    origins: Vec<Option<Origin>>,
    /// The task of each observed cause.
    observed_tasks: SortedMap<Cause<'a>, usize>,
    /// The open handlers of each node that makes calls.
    handlers: SortedMap<&'a str, Vec<Handler<'a>>>,
    guesser: Guesser<'a>,
    /// The nodes that have observed calls.
    observed_nodes: SortedSet<&'a str>,
    /// The time from which a node may be working on a request that has no open handler.
    unsettled_ms: SortedMap<&'a str, i64>,
    /// The calls that are certain only because no other request was open, with their statements.
    unrivaled: SortedMap<usize, &'a str>,
}

/// Finds the task of each call. `attempts` is in chronological order.
pub(super) fn assign(lines: &[Activity], attempts: &[Attempt]) -> Assigned {
    let causes = causes::find(lines, attempts);
    let mut state = Assignment { lines, origins: vec![None; lines.len()], ..Assignment::default() };
    state.guesser.lines = lines;

    // A `BEGIN` is recognized by the statement that follows it.
    let mut first_statements = SortedMap::new();
    for (call, cause) in lines.iter().zip(&causes).filter(|(line, _)| !line.site.is_empty()) {
        first_statements.entry(call.transaction).or_insert(call);
        state.handlers.entry(&call.node).or_default();
        state.observed_nodes.extend(cause.map(|_| call.node.as_str()));
    }

    let mut file_origins = SortedMap::new();
    let mut pending = attempts.iter().enumerate().peekable();
    for (index, (line, cause)) in lines.iter().zip(causes).enumerate() {
        while let Some((number, attempt)) = pending.next_if(|(_, next)| next.start_ms <= line.ms) {
            state.receive_request(number, attempt);
        }
        if line.kind == Kind::Crash {
            if let Some(handlers) = state.handlers.get_mut(line.node.as_str()) {
                handlers.clear();
            }
        } else if line.kind == Kind::Call && line.executed_ms().unwrap_or(line.ms) >= 0 {
            let first = first_statements.get(&line.transaction).copied().unwrap_or(line);
            state.add_call(index, if line.site.is_empty() { first } else { line }, cause);
        } else if let (Kind::File, Some(cause)) = (line.kind, cause) {
            file_origins.insert(index, state.observed_origin(cause, line));
        }
    }
    state.doubt_background_statements();
    Assigned { tasks: state.tasks, origins: state.origins, file_origins }
}

impl<'a> Assignment<'a> {
    fn add_task(&mut self, task: Task) -> usize {
        self.tasks.push(task);
        self.tasks.len() - 1
    }

    fn open(&mut self, node: &'a str, handler: Handler<'a>) {
        if handler.may_continue || handler.end_ms.is_none() {
            self.unsettled_ms.entry(node).or_insert(handler.start_ms);
        }
        if let Some(handlers) = self.handlers.get_mut(node) {
            let request = self.tasks[handler.task].request;
            handlers.push(Handler { ready_ms: handler.start_ms, request, ..handler });
        }
    }

    fn receive_request(&mut self, number: usize, attempt: &'a Attempt) {
        let &Attempt { request, start_ms, end_ms, may_continue, is_retry, .. } = attempt;
        let task =
            self.add_task(Task { request: Some(request), is_retry, start_ms, ..Task::default() });
        self.observed_tasks.insert(Cause::Attempt(number), task);

        let arguments = &attempt.arguments;
        let handler =
            Handler { task, arguments, start_ms, end_ms, may_continue, ..Handler::default() };
        self.open(&attempt.node, handler);
    }

    fn receive_call(&mut self, index: usize, mut origin: Origin) {
        let call = &self.lines[index];
        let Some(start_ms) = call.arrived_ms else { return };

        // Each call of a driver is a request of its own.
        if call.node == DRIVER && self.handlers.contains_key(call.to.as_str()) {
            self.tasks[origin.task].calls.pop();
            origin.task = self.add_task(Task { start_ms, calls: vec![index], ..Task::default() });
            origin.is_certain = true;
            self.origins[index] = Some(origin);
            self.unrivaled.remove(&index);
        }

        let handler = Handler {
            task: origin.task,
            parent: Some(index),
            arguments: &call.text,
            start_ms,
            end_ms: call.executed_ms(),
            is_doubtful: !origin.is_certain,
            ..Handler::default()
        };
        self.open(&call.to, handler);
    }

    /// Returns the origin of a line whose handler was observed.
    fn observed_origin(&mut self, cause: Cause<'a>, line: &Activity) -> Origin {
        let parent = if let Cause::Call(call) = cause { Some(call) } else { None };
        let inherited = parent.and_then(|call| self.origins[call]).filter(|own| own.is_certain);
        let known = inherited.map(|origin| origin.task);

        // If the caller's task is only a guess, the handler is a task of its own.
        let task = known.or(self.observed_tasks.get(&cause).copied()).unwrap_or_else(|| {
            let request = parent.and_then(|call| self.lines[call].request);
            let start_ms = line.handler.map_or(line.ms, |handler| handler.ms);
            let task = self.add_task(Task { request, start_ms, ..Task::default() });
            self.observed_tasks.insert(cause, task);
            task
        });
        Origin { task, parent, is_certain: true, is_relayed: false }
    }

    fn add_call(&mut self, index: usize, statement: &'a Activity, cause: Option<Cause<'a>>) {
        let call = &self.lines[index];
        let Some(mut handlers) = self.handlers.remove(call.node.as_str()) else { return };
        handlers.retain(|handler| handler.is_open(call.ms));
        handlers.drain(..handlers.len().saturating_sub(HANDLERS_MAX));

        let (position, is_certain) = match cause {
            Some(Cause::Worker(worker)) => self.find_round(&mut handlers, call, statement, worker),
            Some(cause) => (self.find_observed(&mut handlers, call, cause), true),
            None => self.guess(&mut handlers, index, statement),
        };
        let handler = &mut handlers[position];
        handler.calls.push(index);
        handler.ready_ms = call.returned_ms().unwrap_or(i64::MAX);

        let Handler { task, parent, is_background, .. } = *handler;
        let origin = Origin { task, parent, is_certain, is_relayed: false };
        self.origins[index] = Some(origin);
        self.tasks[task].calls.push(index);
        if !call.site.is_empty() {
            if is_background {
                self.guesser.background.insert((&call.node, call.statement()));
            } else if let Some(parent) = parent.and_then(|call| self.origins[call].as_mut()) {
                parent.is_relayed = true;
            }
        }

        self.guesser.connections.insert(call.connection);
        self.handlers.insert(&call.node, handlers);
        self.receive_call(index, origin);
    }

    /// Returns the position of an observed handler, which may outlive its request.
    fn find_observed(
        &mut self,
        handlers: &mut Vec<Handler<'a>>,
        call: &Activity,
        cause: Cause<'a>,
    ) -> usize {
        let Origin { task, parent, .. } = self.observed_origin(cause, call);
        let open = handlers.iter().position(|own| (own.task, own.parent) == (task, parent));
        open.unwrap_or_else(|| {
            let request = self.tasks[task].request;
            handlers.push(Handler {
                task,
                parent,
                request,
                start_ms: call.ms,
                ..Handler::default()
            });
            handlers.len() - 1
        })
    }

    /// Returns the position of the handler of an observed worker's call, which is certain.
    fn find_round(
        &mut self,
        handlers: &mut Vec<Handler<'a>>,
        call: &'a Activity,
        statement: &'a Activity,
        worker: u64,
    ) -> (usize, bool) {
        // A worker may serve requests in a way that was not recognized.
        let ranking = self.guesser.rank(handlers, call, statement);
        if let Some(&(position, _)) = ranking.first()
            && !handlers[position].is_background
            && self.is_proven(&ranking, &handlers[position], call)
        {
            return (position, true);
        }

        if let Some(position) = handlers.iter().position(|own| own.worker == Some(worker)) {
            let evidence = self.guesser.weigh(&handlers[position], call, statement, true);
            if !self.guesser.begins_round(&handlers[position], statement, evidence) {
                return (position, true);
            }
            handlers.remove(position);
        }
        (self.begin_round(handlers, call, Some(worker)), true)
    }

    /// Returns the position of the likeliest handler, and whether it is certain.
    fn guess(
        &mut self,
        handlers: &mut Vec<Handler<'a>>,
        index: usize,
        statement: &'a Activity,
    ) -> (usize, bool) {
        let call = &self.lines[index];
        let node = call.node.as_str();
        let ranking = self.guesser.rank(handlers, call, statement);
        let requests = handlers.iter().filter(|own| !own.is_background && own.start_ms <= call.ms);
        let requests = requests.count();
        let may_eliminate = !self.observed_nodes.contains(node) && ranking.len() <= 1;

        let best = ranking.first().copied();
        let best =
            best.filter(|(at, evidence)| !handlers[*at].is_background || !evidence.is_blocked());
        let Some((position, evidence)) = best else {
            return (self.begin_round(handlers, call, None), may_eliminate && requests == 0);
        };
        let handler = &handlers[position];
        if handler.is_background && self.guesser.begins_round(handler, statement, evidence) {
            handlers.remove(position);
            return (self.begin_round(handlers, call, None), may_eliminate && requests == 0);
        }

        if self.is_proven(&ranking, handler, call) {
            return (position, true);
        } else if handler.is_background {
            return (position, may_eliminate && requests == 0);
        }
        let is_settled = self.unsettled_ms.get(node).is_none_or(|ms| *ms >= handler.start_ms);
        let is_unrivaled = may_eliminate && requests == 1 && is_settled && !handler.is_doubtful;
        if is_unrivaled {
            self.unrivaled.insert(index, statement.statement());
        }
        (position, is_unrivaled)
    }

    /// Returns whether an ID or a transaction ties a call to the first handler of a ranking.
    fn is_proven(
        &self,
        ranking: &[(usize, Evidence)],
        handler: &Handler<'_>,
        call: &Activity,
    ) -> bool {
        let evidence = ranking[0].1;
        let has_only_id =
            evidence.has_its_id && ranking[1..].iter().all(|(_, own)| !own.has_its_id);

        // Handlers that share a connection by mistake also share its transactions.
        let is_exclusive = ranking[1..].iter().all(|(_, own)| !own.shares_transaction)
            && (call.worker.is_none() || call.boundary.is_some());
        let has_begun = handler.calls.iter().any(|earlier| {
            self.lines[*earlier].transaction == call.transaction
                && self.origins[*earlier].is_some_and(|origin| origin.is_certain)
                && !self.unrivaled.contains_key(earlier)
        });
        has_only_id || has_begun && is_exclusive
    }

    fn begin_round(
        &mut self,
        handlers: &mut Vec<Handler<'a>>,
        call: &Activity,
        worker: Option<u64>,
    ) -> usize {
        let start_ms = call.ms;
        let task = self.add_task(Task { is_background: true, start_ms, ..Task::default() });
        handlers.push(Handler {
            task,
            start_ms,
            is_background: true,
            worker,
            ..Handler::default()
        });
        handlers.len() - 1
    }

    /// Withdraws the certainty of unrivaled calls that a worker could have made, and of the calls
    /// that have inherited their task.
    fn doubt_background_statements(&mut self) {
        for (index, line) in self.lines.iter().enumerate() {
            let Some(origin) = self.origins[index] else { continue };
            let may_be_background = self.unrivaled.get(&index).is_some_and(|statement| {
                self.guesser.background.contains(&(line.node.as_str(), *statement))
            });
            let parent = origin.parent.and_then(|call| self.origins[call]);
            let inherits_doubt = line.request.is_none()
                && parent.is_some_and(|parent| parent.task == origin.task && !parent.is_certain);
            if may_be_background || inherits_doubt {
                self.origins[index] = Some(Origin { is_certain: false, ..origin });
            }
        }
    }
}

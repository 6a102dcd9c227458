//! A small job queue: jobs are put, leased and completed. Completions are published in order.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{Form, Refusal, Wire, WireError, code, mix};
use squall_replica::{
    ApplyContext, Owner, Service, SnapshotSource, State, StateOperation, not_yet,
};

/// The topic for jobs that were added or released.
const JOBS_TOPIC: u64 = 1;
/// The topic for completed jobs.
const DONE_TOPIC: u64 = 2;

/// A message that consists of a name and a list of numbers:
///
/// - `put JOB`, `done JOB`;
/// - `take WAIT_MS LEASE_MS TICKET`, which returns `taken JOB`; each ticket can be used once;
/// - `used`, which returns the tickets that have been used;
/// - `news WAIT_MS FROM`, which returns `news JOB…`: the completed jobs from position `FROM` on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BoardMessage(pub(crate) Cow<'static, str>, pub(crate) Vec<u64>);

impl Wire for BoardMessage {
    fn name(&self) -> Cow<'static, str> {
        self.0.clone()
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.1.iter().for_each(|&number| put_u64(out, number));
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        let (mut from, mut numbers) = (Reader::new(body), Vec::new());
        while !from.rest().is_empty() {
            numbers.push(from.u64()?);
        }
        Ok(Self(name.to_owned().into(), numbers))
    }
}

/// The state machine: ready jobs, leased jobs with their owners and deadlines, and completed jobs.
#[derive(Clone, Debug, Default)]
pub(crate) struct JobBoard {
    ready: BTreeSet<u64>,
    leased: BTreeMap<u64, (Owner, u64)>,
    done: Vec<u64>,
    tickets: BTreeSet<u64>,
    disconnected: BTreeSet<Owner>,
    touched: Vec<u64>,
}

/// A read-only query.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BoardQuery {
    CompletedJobs(usize),
    UsedTickets,
}

impl JobBoard {
    fn requeue(&mut self, jobs: Vec<u64>) {
        for job in jobs {
            self.leased.remove(&job);
            if self.ready.insert(job) {
                self.touched.push(JOBS_TOPIC);
            }
        }
    }

    fn leased_jobs_matching(&self, is_meant: impl Fn(&(Owner, u64)) -> bool) -> Vec<u64> {
        self.leased.iter().filter(|(_, taken)| is_meant(taken)).map(|(&job, _)| job).collect()
    }
}

impl Service for JobBoard {
    type Message = BoardMessage;
    type State = Self;

    fn initial() -> Self {
        Self::default()
    }

    fn ask(request: &BoardMessage) -> Result<StateOperation<Self>, Refusal> {
        let wait_ms = request.1.first().copied().unwrap_or(0);
        Ok(match request.0.as_ref() {
            "take" => {
                StateOperation::Wait { topics: vec![JOBS_TOPIC], wait_ms, command: request.clone() }
            }
            "news" => {
                let query = BoardQuery::CompletedJobs(usize::try_from(request.1[1]).unwrap());
                StateOperation::Follow { topics: vec![DONE_TOPIC], wait_ms, query }
            }
            "used" => StateOperation::Read(BoardQuery::UsedTickets),
            _ => StateOperation::Change(request.clone()),
        })
    }

    fn answer(answer: BoardMessage) -> BoardMessage {
        answer
    }
}

impl State for JobBoard {
    type Command = BoardMessage;
    type Answer = BoardMessage;
    type Query = BoardQuery;
    type View = Self;

    const KNOWS_OWNERS: bool = true;

    fn apply(
        &mut self,
        _at: ApplyContext,
        _command: &BoardMessage,
    ) -> Result<BoardMessage, Refusal> {
        unreachable!("it is always known who asks")
    }

    fn apply_for(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        command: &BoardMessage,
    ) -> Result<BoardMessage, Refusal> {
        let BoardMessage(name, numbers) = command;
        match name.as_ref() {
            "put" => {
                let job = numbers[0];
                if !self.leased.contains_key(&job) && !self.done.contains(&job) {
                    self.requeue(vec![job]);
                }
                Ok(command.clone())
            }
            "take" => {
                let job = self.ready.pop_first().ok_or_else(not_yet)?;
                assert!(!self.disconnected.contains(who), "{who:?} has left and takes {job}");
                if let Some(&ticket) = numbers.get(2) {
                    assert!(self.tickets.insert(ticket), "ticket {ticket} was used twice");
                }
                self.leased.insert(job, (who.clone(), at.time_ms + numbers[1]));
                Ok(BoardMessage("taken".into(), vec![job]))
            }
            _ => {
                let job = numbers[0];
                if self.done.contains(&job) {
                    return Ok(command.clone());
                }
                if self.leased.get(&job).is_none_or(|(owner, _)| owner != who) {
                    let text = "somebody else has it".to_owned();
                    return Err(Refusal { code: code::PRECONDITION_FAILED, text });
                }
                self.leased.remove(&job);
                self.done.push(job);
                self.touched.push(DONE_TOPIC);
                Ok(command.clone())
            }
        }
    }

    fn is_too_early(&self, _who: &Owner, command: &BoardMessage) -> bool {
        command.0 == "take" && self.ready.is_empty()
    }

    fn deadline(&self) -> Option<u64> {
        self.leased.values().map(|&(_, until_ms)| until_ms).min()
    }

    fn tick(&mut self, at: ApplyContext) {
        let over = self.leased_jobs_matching(|&(_, until_ms)| until_ms <= at.time_ms);
        self.requeue(over);
    }

    fn left(&mut self, _at: ApplyContext, who: &Owner) {
        let theirs = self.leased_jobs_matching(|(owner, _)| owner == who);
        self.requeue(theirs);
        self.disconnected.insert(who.clone());
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        topics.append(&mut self.touched);
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, question: &BoardQuery) -> Result<BoardMessage, Refusal> {
        let BoardQuery::CompletedJobs(from) = *question else {
            return Ok(BoardMessage("used".into(), view.tickets.iter().copied().collect()));
        };
        let news = view.done.get(from..).filter(|news| !news.is_empty()).ok_or_else(not_yet)?;
        Ok(BoardMessage("news".into(), news.to_vec()))
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let mut out = Vec::new();
        put_u64(&mut out, view.ready.len() as u64);
        view.ready.iter().for_each(|&job| put_u64(&mut out, job));
        put_u64(&mut out, view.leased.len() as u64);
        for (job, (owner, until_ms)) in &view.leased {
            put_u64(&mut out, *job);
            put_owner(&mut out, owner);
            put_u64(&mut out, *until_ms);
        }
        put_u64(&mut out, view.done.len() as u64);
        view.done.iter().for_each(|&job| put_u64(&mut out, job));
        put_u64(&mut out, view.tickets.len() as u64);
        view.tickets.iter().for_each(|&ticket| put_u64(&mut out, ticket));
        put_u64(&mut out, view.disconnected.len() as u64);
        view.disconnected.iter().for_each(|owner| put_owner(&mut out, owner));
        sink(&out);
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let mut board = Self::default();
        for _ in 0..from.u64()? {
            board.ready.insert(from.u64()?);
        }
        for _ in 0..from.u64()? {
            let (job, owner) = (from.u64()?, read_owner(from)?);
            board.leased.insert(job, (owner, from.u64()?));
        }
        for _ in 0..from.u64()? {
            board.done.push(from.u64()?);
        }
        for _ in 0..from.u64()? {
            board.tickets.insert(from.u64()?);
        }
        for _ in 0..from.u64()? {
            board.disconnected.insert(read_owner(from)?);
        }
        Ok(board)
    }

    fn digest(&self) -> u64 {
        self.done.iter().fold(self.ready.len() as u64, |sum, &job| mix(sum ^ job))
    }
}

fn put_owner(out: &mut Vec<u8>, owner: &Owner) {
    put_bytes(out, owner.client.as_bytes());
    put_u64(out, owner.first);
}

fn read_owner(from: &mut SnapshotSource<'_>) -> Result<Owner, WireError> {
    let client = String::from_utf8(from.bytes()?).unwrap();
    Ok(Owner { client, first: from.u64()? })
}

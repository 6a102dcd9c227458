//! Client sessions, which make a request take effect only once however often it is retried
//! (Ongaro's dissertation, §6.3).

use alloc::collections::BTreeMap;

use alloc::vec::Vec;

use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{ActorId, Refusal, WireError, code, error_body, scan_error};
use squall_raft::{Index, Rule};

use crate::presence::Presence;
use crate::recent::Recent;
use crate::record::{
    CommandRecord, Departure, Event, Record, Seat, Turn, put_named_message, records, word,
};
use crate::state::{Applied, Owner, Source, State};

/// Maximum number of sessions. The least recently active one is evicted, so a retry from its client
/// may take effect twice.
pub const SESSIONS_MAX: usize = 10_000;
/// Maximum number of cached responses to one client's blocking requests while an earlier one is
/// still waiting. At the limit, the earlier request ends with an unknown outcome.
const DONE_MAX: usize = 100;
/// Written in place of the time at the start of a snapshot to mark data that older versions cannot
/// read.
const MORE: u64 = u64::MAX;
/// Like [`MORE`], which it precedes, for a snapshot that contains a member list.
const MEMBER_LIST: u64 = u64::MAX - 1;

type Answer<S> = Result<<S as State>::Answer, Refusal>;

/// A state and the last response to each of its clients. Sessions are replicated and included in
/// snapshots, because every new leader needs them.
#[derive(Clone, Debug)]
pub(crate) struct Sessions<S: State> {
    pub(crate) state: S,
    /// The group clock as of the last entry.
    pub(crate) time_ms: u64,
    clients: Recent<Session<S::Answer>>,
    /// The sessions of blocking requests.
    waits: Recent<Settled<S::Answer>>,
    /// The connected clients, if the state tracks owners.
    pub(crate) presence: Presence,
    /// The version and the encoding of the latest member list. The version is 0 if there is none.
    pub(crate) member_list: (u64, Vec<u8>),
    /// The disabled rule, if any; see [`Rule`].
    pub(crate) without: Option<Rule>,
    /// The client whose command is being applied. It is a field only so that its buffer is reused.
    owner: Owner,
}

#[derive(Clone, Debug)]
struct Session<A> {
    number: u64,
    answer: Result<A, Refusal>,
}

/// - Requests below `open_from` have finished and are forgotten.
/// - `done` holds the responses to the later requests that have taken effect.
#[derive(Clone, Debug)]
struct Settled<A> {
    open_from: u64,
    done: BTreeMap<u64, Result<A, Refusal>>,
}

/// The outcome of a command.
pub(crate) enum Outcome<A> {
    /// The command has just taken effect.
    First(Result<A, Refusal>),
    /// The command is a duplicate, and this was the original response.
    Again(Result<A, Refusal>),
    /// The client has since sent a newer request, and no longer expects a response.
    Old,
}

impl<S: State> Sessions<S> {
    pub(crate) fn new(state: S, without: Option<Rule>) -> Self {
        let (clients, waits, presence) = (Recent::new(), Recent::new(), Presence::default());
        let (member_list, owner) = ((0, Vec::new()), Owner::default());
        Self { state, time_ms: 0, clients, waits, presence, member_list, without, owner }
    }

    /// Returns a copy for [`Sessions::apply_ahead`]. It starts without sessions, which would be
    /// expensive to copy.
    pub(crate) fn fork(&self) -> Option<Self> {
        let (time_ms, presence) = (self.time_ms, self.presence.clone());
        Some(Self { time_ms, presence, ..Self::new(self.state.fork()?, self.without) })
    }

    /// Applies an entry to a fork of `base`, which must not have applied any entry that the fork
    /// has not.
    pub(crate) fn apply_ahead(
        &mut self,
        base: &Self,
        index: Index,
        entry: &[u8],
    ) -> Result<(), WireError> {
        for record in records(entry) {
            let record = record?;
            if let Record::Command(CommandRecord { client, .. }) = record {
                self.clients.borrow_from(&base.clients, client);
                self.waits.borrow_from(&base.waits, client);
            }
            self.apply(index, &record)?;
        }
        Ok(())
    }

    /// Returns the ID of the client's last applied command, or 0 if it is unknown.
    pub(crate) fn last_of(&self, client: &str) -> u64 {
        self.last_of_hash(squall_node::hash_text(client))
    }

    /// Like [`Sessions::last_of`], given the hash of the client's name.
    pub(crate) fn last_of_hash(&self, client: u64) -> u64 {
        let once = self.clients.get_by_hash(client).map_or(0, |session| session.number);
        let waited = self.waits.get_by_hash(client).and_then(|it| it.done.last_key_value());
        once.max(waited.map_or(0, |(&number, _)| number))
    }

    /// Returns the outcome of a blocking request, or `None` if it has none yet.
    pub(crate) fn outcome_of(&self, client: &str, number: u64) -> Option<Outcome<S::Answer>> {
        let known = self.waits.get(client)?;
        match known.done.get(&number) {
            Some(answer) => Some(Outcome::Again(answer.clone())),
            None => (number < known.open_from).then_some(Outcome::Old),
        }
    }

    /// Applies a record, unless it duplicates an earlier request. Fails if its command is invalid.
    pub(crate) fn apply(
        &mut self,
        index: Index,
        record: &Record<'_>,
    ) -> Result<Outcome<S::Answer>, WireError> {
        let (Record::Command(CommandRecord { time_ms, .. }) | Record::Event(_, time_ms)) = record;
        // A new leader's clock may be behind its predecessor's.
        self.time_ms = self.time_ms.max(*time_ms);
        let at = Applied { index, time_ms: self.time_ms };
        match record {
            Record::Command(command) => return self.apply_command(at, command),
            Record::Event(event, _) => self.apply_event(at, event),
        }
        Ok(Outcome::Old)
    }

    fn apply_event(&mut self, at: Applied, event: &Event) {
        match event {
            // An entry before this one may have moved the deadline.
            Event::Tick if self.state.deadline().is_some_and(|due| due <= at.time_ms) => {
                self.state.tick(at);
            }
            Event::Tick => {}
            Event::Departure(Departure::Client { member, owner, last }) => {
                self.leave(at, *member, owner, *last);
            }
            Event::Departure(Departure::Era { member, era }) => {
                for owner in self.presence.let_go(*member, *era) {
                    self.state.left(at, &owner);
                }
            }
            Event::MemberList(version, list) if *version == self.member_list.0 + 1 => {
                self.member_list = (*version, list.clone());
            }
            Event::MemberList(..) => {}
            Event::Restored => {
                self.presence.clear().iter().for_each(|owner| self.state.left(at, owner));
                (self.clients, self.waits) = (Recent::new(), Recent::new());
                self.member_list = (0, Vec::new());
            }
            Event::Resumed(unix_us) => self.state.resume(at, *unix_us),
        }
    }

    fn apply_command(
        &mut self,
        at: Applied,
        record: &CommandRecord<'_>,
    ) -> Result<Outcome<S::Answer>, WireError> {
        let CommandRecord { client, seat, .. } = *record;
        if seat.is_some_and(|seat| self.presence.is_over(seat)) {
            let text =
                "this member was presumed dead, and its client sessions were closed: try again";
            let refusal = Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: text.into() };
            return Ok(Outcome::First(Err(refusal)));
        }
        let Some(number) = record.number.filter(|_| Rule::Sessions.holds(self.without)) else {
            return self.execute(at, record).map(Outcome::First);
        };
        if let Some(Seat { turn: Turn::Again { open_from, is_last }, .. }) = seat {
            if let Some(outcome) = self.outcome_of(client, number) {
                return Ok(outcome);
            }
            let answer = self.execute(at, record)?;
            // `not_yet` is cached only for the final attempt, since a retry may succeed.
            if is_last || !is_not_yet(&answer) {
                self.settle((at.index, client), number, open_from, answer.clone());
            }
            return Ok(Outcome::First(answer));
        }
        if let Some(session) = self.clients.get(client) {
            if session.number == number {
                return Ok(Outcome::Again(session.answer.clone()));
            }
            if session.number > number {
                return Ok(Outcome::Old);
            }
        }
        let answer = self.execute(at, record)?;
        if !is_not_yet(&answer) {
            self.clients.put(client, at.index, Session { number, answer: answer.clone() });
        }
        Ok(Outcome::First(answer))
    }

    /// Applies a command to the state.
    fn execute(&mut self, at: Applied, record: &CommandRecord<'_>) -> Result<Answer<S>, WireError> {
        let CommandRecord { client, first, seat, command, .. } = *record;
        if !S::KNOWS_OWNERS
            && let Some(answer) = self.state.apply_encoded(at, command.name, command.body)
        {
            return Ok(answer);
        }
        self.owner.client.clear();
        self.owner.client.push_str(client);
        self.owner.first = first;
        let answer = self.state.apply_for(at, &self.owner, &command.decode()?);
        if let Some(seat) = seat.filter(|_| S::KNOWS_OWNERS && answer.is_ok()) {
            self.presence.enter(&self.owner, seat);
        }
        Ok(answer)
    }

    /// Caches the response to a blocking request, and drops the responses that are no longer
    /// needed.
    fn settle(
        &mut self,
        (at, client): (Index, &str),
        number: u64,
        open_from: u64,
        answer: Answer<S>,
    ) {
        let known = self.waits.take(client);
        let Settled { open_from: before, mut done } =
            known.unwrap_or(Settled { open_from: 0, done: BTreeMap::new() });
        let mut open_from = before.max(open_from);
        done = done.split_off(&open_from);
        done.insert(number, answer);
        if done.len() > DONE_MAX
            && let Some((first, _)) = done.pop_first()
        {
            open_from = first + 1;
        }
        self.waits.put(client, at, Settled { open_from, done });
    }

    /// Handles a client's departure. Any of its requests that are still in flight will be rejected.
    fn leave(&mut self, at: Applied, member: ActorId, owner: &Owner, last: u64) {
        let is_later = |session: &Session<_>| session.number > last;
        if !self.clients.get(&owner.client).is_some_and(is_later) {
            let answer = Err(unknown("the client has left"));
            self.clients.put(&owner.client, at.index, Session { number: last, answer });
        }
        let open_from = last.saturating_add(1);
        if self.waits.get(&owner.client).is_none_or(|it| it.open_from < open_from) {
            // Keep the responses of a later client with the same name.
            let known = self.waits.take(&owner.client);
            let done = known.map_or_else(BTreeMap::new, |mut it| it.done.split_off(&open_from));
            self.waits.put(&owner.client, at.index, Settled { open_from, done });
        }
        self.presence.leave(member, owner);
        self.state.left(at, owner);
    }

    /// Writes the first part of a snapshot: everything except the state, which follows.
    pub(crate) fn snapshot(&self, sink: &mut dyn FnMut(&[u8])) {
        let mut out = Vec::new();
        if let (version @ 1.., list) = &self.member_list {
            put_u64(&mut out, MEMBER_LIST);
            put_u64(&mut out, *version);
            put_bytes(&mut out, list);
        }
        if !self.waits.is_empty() || !self.presence.is_empty() {
            put_u64(&mut out, MORE);
            self.presence.encode(&mut out);
            self.snapshot_waits(&mut out, sink);
        }
        put_u64(&mut out, self.time_ms);
        let is_kept = Rule::SnapshotSessions.holds(self.without);
        put_u64(&mut out, if is_kept { self.clients.len() as u64 } else { 0 });
        for (client, at, session) in self.clients.iter().filter(|_| is_kept) {
            put_bytes(&mut out, client.as_bytes());
            put_u64(&mut out, session.number);
            put_u64(&mut out, at.0);
            put_bytes(&mut out, &encode_answer::<S>(&session.answer));
            sink(&out);
            out.clear();
        }
        sink(&out);
    }

    fn snapshot_waits(&self, out: &mut Vec<u8>, sink: &mut dyn FnMut(&[u8])) {
        put_u64(out, self.waits.len() as u64);
        for (client, at, settled) in self.waits.iter() {
            put_bytes(out, client.as_bytes());
            put_u64(out, at.0);
            put_u64(out, settled.open_from);
            put_u64(out, settled.done.len() as u64);
            for (number, answer) in &settled.done {
                put_u64(out, *number);
                put_bytes(out, &encode_answer::<S>(answer));
            }
            sink(out);
            out.clear();
        }
    }

    /// Reads the first part of a snapshot. The caller then restores the rest into `state`.
    pub(crate) fn restore(
        from: &mut Source<'_>,
        state: S,
        without: Option<Rule>,
    ) -> Result<Self, WireError> {
        let (mut waits, mut presence) = (Recent::new(), Presence::default());
        let (mut time_ms, mut member_list) = (from.u64()?, (0, Vec::new()));
        if time_ms == MEMBER_LIST {
            member_list = (from.u64()?, from.bytes()?);
            time_ms = from.u64()?;
        }
        if time_ms == MORE {
            presence = Presence::decode(from)?;
            restore_waits::<S>(from, &mut waits)?;
            time_ms = from.u64()?;
        }
        let mut clients = Recent::new();
        for _ in 0..from.u64()? {
            let client = from.text()?;
            let (number, at) = (from.u64()?, Index(from.u64()?));
            let answer = decode_answer::<S>(&from.bytes()?)?;
            clients.put(&client, at, Session { number, answer });
        }
        let restored = Self::new(state, without);
        Ok(Self { time_ms, clients, waits, presence, member_list, ..restored })
    }
}

fn restore_waits<S: State>(
    from: &mut Source<'_>,
    waits: &mut Recent<Settled<S::Answer>>,
) -> Result<(), WireError> {
    for _ in 0..from.u64()? {
        let (client, at) = (from.text()?, Index(from.u64()?));
        let (open_from, count) = (from.u64()?, from.u64()?);
        let mut done = BTreeMap::new();
        for _ in 0..count {
            done.insert(from.u64()?, decode_answer::<S>(&from.bytes()?)?);
        }
        waits.put(&client, at, Settled { open_from, done });
    }
    Ok(())
}

/// Returns whether the response is `not_yet`: the request had no effect, but may succeed later.
fn is_not_yet<A>(answer: &Result<A, Refusal>) -> bool {
    matches!(answer, Err(refusal) if refusal.code == code::NOT_YET)
}

fn encode_answer<S: State>(answer: &Answer<S>) -> Vec<u8> {
    let mut out = Vec::new();
    match answer {
        Ok(answer) => {
            out.push(1);
            put_named_message(&mut out, answer);
        }
        Err(refusal) => {
            out.push(0);
            error_body(refusal, &mut out);
        }
    }
    out
}

fn decode_answer<S: State>(bytes: &[u8]) -> Result<Answer<S>, WireError> {
    let mut from = Reader::new(bytes);
    match from.u8()? {
        0 => Ok(Err(scan_error(from.rest()))),
        _ => word(&mut from).map(Ok),
    }
}

/// Returns an indefinite error: the request may or may not have taken effect.
pub(crate) fn unknown(text: &str) -> Refusal {
    Refusal { code: code::TIMEOUT, text: text.into() }
}

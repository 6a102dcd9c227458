//! Client sessions, which make a request take effect only once however often it is retried
//! (Ongaro's dissertation, §6.3).

use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::binary::{Reader, put_bytes, put_u64};
use squall_node::{ActorId, Refusal, WireError, code, scan_error, write_error_body};
use squall_raft::{Index, Rule};

use crate::clock_offsets::{ClockOffsets, ClockReading, WALL_CLOCK};
use crate::large_responses::{LargeResponse, LargeResponses, large_size, released_response};
use crate::presence::ClientPresence;
use crate::recent::RecentClients;
use crate::record::{
    CommandRecord, Departure, Event, IdPolicy, Origin, Record, RequestMode, decode_records,
    put_named_message, read_named_message,
};
use crate::state::{ApplyContext, Owner, SnapshotSource, State};

/// Maximum number of sessions. The least recently active one is evicted, so a retry from its client
/// may take effect twice.
pub const SESSIONS_MAX: usize = 10_000;
/// Maximum number of cached responses to one client's blocking requests while an earlier one is
/// still waiting. At the limit, the earlier request ends with an unknown outcome.
const CACHED_RESPONSES_MAX: usize = 100;
/// The typical size of a session in a snapshot.
const SESSION_BYTES: usize = 128;
/// Written in place of the time at the start of a snapshot to mark data that older versions cannot
/// read.
const EXTENSION_MARKER: u64 = u64::MAX;
/// Like [`EXTENSION_MARKER`], which it precedes, for a snapshot that contains a member list.
const MEMBER_LIST_MARKER: u64 = u64::MAX - 1;
/// Precedes both other markers in a snapshot that contains [`ClockOffsets`].
const CLOCKS_MARKER: u64 = u64::MAX - 2;

type CommandResult<S> = Result<<S as State>::Answer, Refusal>;

/// A state and the last response to each of its clients. Sessions are replicated and included in
/// snapshots, because every new leader needs them.
#[derive(Clone, Debug)]
pub(crate) struct Sessions<S: State> {
    pub(crate) state: S,
    /// The group clock as of the last entry.
    pub(crate) time_ms: u64,
    pub(crate) clock_offsets: ClockOffsets,
    clients: RecentClients<Session<S::Answer>>,
    /// The sessions of blocking requests.
    blocking: RecentClients<BlockingSession<S::Answer>>,
    pub(crate) large_responses: LargeResponses,
    /// The connected clients, if the state tracks owners.
    pub(crate) presence: ClientPresence,
    /// The version and the encoding of the latest member list. The version is 0 if there is none.
    pub(crate) member_list: (u64, Vec<u8>),
    /// The disabled rule, if any; see [`Rule`].
    pub(crate) disabled_rule: Option<Rule>,
    /// The client whose command is being applied. It is a field only so that its buffer is reused.
    owner: Owner,
}

#[derive(Clone, Debug)]
struct Session<A> {
    last_request_id: u64,
    response: Result<A, Refusal>,
}

/// - Requests below `open_from` have finished and are forgotten.
/// - `responses` holds the responses to the later requests that have taken effect.
#[derive(Clone, Debug)]
struct BlockingSession<A> {
    open_from: u64,
    responses: SortedMap<u64, Result<A, Refusal>>,
}

/// The outcome of a command.
pub(crate) enum Outcome<A> {
    /// The command has just taken effect.
    Applied(Result<A, Refusal>),
    /// The command is a duplicate, and this was the original response.
    Duplicate(Result<A, Refusal>),
    /// The client has since sent a newer request, and no longer expects a response.
    Superseded,
}

impl<S: State> Sessions<S> {
    pub(crate) fn new(state: S, disabled_rule: Option<Rule>) -> Self {
        Self {
            state,
            time_ms: 0,
            clock_offsets: ClockOffsets::default(),
            clients: RecentClients::new(),
            blocking: RecentClients::new(),
            large_responses: LargeResponses::default(),
            presence: ClientPresence::default(),
            member_list: (0, Vec::new()),
            disabled_rule,
            owner: Owner::default(),
        }
    }

    /// Returns the approximate size of what [`Sessions::snapshot`] writes.
    pub(crate) fn snapshot_bytes(&self) -> usize {
        (self.clients.len() + self.blocking.len()) * SESSION_BYTES
    }

    /// Frees a response that was removed from `large_responses`, if it is still stored.
    pub(crate) fn release(&mut self, listed: &LargeResponse) {
        let LargeResponse { client, request_id, is_blocking, .. } = listed;
        let stored = match is_blocking {
            true => self.blocking.get_mut(client).and_then(|it| it.responses.get_mut(request_id)),
            false => (self.clients.get_mut(client))
                .filter(|session| session.last_request_id == *request_id)
                .map(|session| &mut session.response),
        };
        stored.into_iter().for_each(|response| *response = released_response());
    }

    /// Returns a copy for [`Sessions::apply_speculatively`]. It starts without sessions, which
    /// would be expensive to copy.
    pub(crate) fn fork(&self) -> Option<Self> {
        Some(Self {
            time_ms: self.time_ms,
            clock_offsets: self.clock_offsets.clone(),
            presence: self.presence.clone(),
            ..Self::new(self.state.fork()?, self.disabled_rule)
        })
    }

    /// Applies an entry to a fork of `base`, which must not have applied any entry that the fork
    /// has not. The fork already reflects the first `skipped` records.
    pub(crate) fn apply_speculatively(
        &mut self,
        base: &Self,
        index: Index,
        entry: &[u8],
        skipped: usize,
    ) -> Result<(), WireError> {
        for record in decode_records(entry).skip(skipped) {
            let record = record?;
            if let Record::Command(CommandRecord { client, .. }) = record {
                self.clients.copy_if_absent(&base.clients, client);
                self.blocking.copy_if_absent(&base.blocking, client);
            }
            self.apply(index, &record)?;
        }
        Ok(())
    }

    /// Records on a fork that a request has been [evaluated in place](State::evaluate_in_place).
    pub(crate) fn record_evaluated(&mut self, at: ApplyContext, client: &str, number: u64) {
        self.time_ms = at.time_ms;
        // A fork must recognize duplicates, but never responds to them.
        let response = Err(indefinite_error(""));
        self.clients.put(client, at.index, Session { last_request_id: number, response });
    }

    /// Returns the ID of the client's last applied command, or 0 if it is unknown.
    pub(crate) fn last_request_id(&self, client: &str) -> u64 {
        self.last_request_id_by_hash(squall_node::hash_text(client))
    }

    /// Like [`Sessions::last_request_id`], given the hash of the client's name.
    pub(crate) fn last_request_id_by_hash(&self, client: u64) -> u64 {
        let once = self.clients.get_by_hash(client).map_or(0, |session| session.last_request_id);
        let waited = self.blocking.get_by_hash(client).and_then(|it| it.responses.last_key_value());
        once.max(waited.map_or(0, |(&number, _)| number))
    }

    /// Returns the outcome of a request that does not block, unless it can still take effect.
    pub(crate) fn earlier_outcome(&self, client: &str, number: u64) -> Option<Outcome<S::Answer>> {
        let session = self.clients.get(client)?;
        if session.last_request_id == number {
            return Some(Outcome::Duplicate(session.response.clone()));
        }
        (session.last_request_id > number).then_some(Outcome::Superseded)
    }

    /// Returns the outcome of a blocking request, or `None` if it has none yet.
    pub(crate) fn blocking_outcome(&self, client: &str, number: u64) -> Option<Outcome<S::Answer>> {
        let known = self.blocking.get(client)?;
        match known.responses.get(&number) {
            Some(answer) => Some(Outcome::Duplicate(answer.clone())),
            None => (number < known.open_from).then_some(Outcome::Superseded),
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
        let at = ApplyContext { index, time_ms: self.time_ms };
        match record {
            Record::Command(command) => return self.apply_command(at, command),
            Record::Event(event, _) => self.apply_event(at, event),
        }
        Ok(Outcome::Superseded)
    }

    fn apply_event(&mut self, at: ApplyContext, event: &Event) {
        match event {
            // An entry before this one may have moved the deadline.
            Event::Tick if self.state.deadline().is_some_and(|due| due <= at.time_ms) => {
                self.state.tick(at);
            }
            Event::Tick => {}
            Event::Departure(Departure::Client { member, owner, last }) => {
                self.handle_departure(at, *member, owner, *last);
            }
            Event::Departure(Departure::Era { member, era }) => {
                for owner in self.presence.end_eras_up_to(*member, *era) {
                    self.state.left(at, &owner);
                }
            }
            Event::MemberList(version, list) if *version == self.member_list.0 + 1 => {
                self.member_list = (*version, list.clone());
            }
            Event::MemberList(..) => {}
            Event::Restored => {
                self.presence.clear().iter().for_each(|owner| self.state.left(at, owner));
                (self.clients, self.blocking) = (RecentClients::new(), RecentClients::new());
                self.member_list = (0, Vec::new());
            }
            Event::Resumed(unix_us, ids) => {
                // Only the wall clock can measure the time since the backup. Logs from before
                // feature level 5 have no readings, and must apply as they did.
                if !self.clock_offsets.is_empty() {
                    let reading = ClockReading::exact(WALL_CLOCK, (unix_us / 1_000).cast_signed());
                    self.count_downtime(at.index, &[reading]);
                }
                let at = ApplyContext { time_ms: self.time_ms, ..at };
                self.state.on_backup_restored(at, *unix_us);
                if *ids == IdPolicy::Skip {
                    self.state.skip_issued_ids(*unix_us);
                }
            }
            Event::Clocks(readings) => self.count_downtime(at.index, readings),
        }
    }

    /// Advances the group clock by the time that it has missed according to `readings`.
    fn count_downtime(&mut self, index: Index, readings: &[ClockReading]) {
        let downtime_ms = self.clock_offsets.count_downtime(readings, self.time_ms);
        self.time_ms += downtime_ms;
        let at = ApplyContext { index, time_ms: self.time_ms };
        if downtime_ms > 0 {
            self.state.on_downtime(at, downtime_ms);
        }

        // Reads wait for this entry, but not for a later tick.
        self.apply_event(at, &Event::Tick);
    }

    fn apply_command(
        &mut self,
        at: ApplyContext,
        record: &CommandRecord<'_>,
    ) -> Result<Outcome<S::Answer>, WireError> {
        let CommandRecord { client, seat: origin, .. } = *record;
        if origin.is_some_and(|origin| self.presence.has_era_ended(origin)) {
            let text =
                "this member was presumed dead, and its client sessions were closed: try again";
            let refusal = Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: text.into() };
            return Ok(Outcome::Applied(Err(refusal)));
        }
        let Some(last_request_id) =
            record.number.filter(|_| Rule::Sessions.is_enabled(self.disabled_rule))
        else {
            return self.execute(at, record).map(Outcome::Applied);
        };
        if let Some(Origin { mode: RequestMode::Attempt { open_from, is_last }, .. }) = origin {
            if let Some(outcome) = self.blocking_outcome(client, last_request_id) {
                return Ok(outcome);
            }
            let answer = self.execute(at, record)?;
            // `not_yet` is cached only for the final attempt, since a retry may succeed.
            if is_last || !is_not_yet_refusal(&answer) {
                self.cache_blocking_response(
                    (at.index, client),
                    last_request_id,
                    open_from,
                    answer.clone(),
                );
            }
            return Ok(Outcome::Applied(answer));
        }
        if let Some(outcome) = self.earlier_outcome(client, last_request_id) {
            return Ok(outcome);
        }
        let answer = self.execute(at, record)?;
        if let Some(bytes) = large_size::<S>(&answer) {
            self.large_responses.add(client, last_request_id, false, bytes);
        }
        if !is_not_yet_refusal(&answer) {
            self.clients.put(
                client,
                at.index,
                Session { last_request_id, response: answer.clone() },
            );
        }
        Ok(Outcome::Applied(answer))
    }

    /// Applies a command to the state.
    fn execute(
        &mut self,
        at: ApplyContext,
        record: &CommandRecord<'_>,
    ) -> Result<CommandResult<S>, WireError> {
        let CommandRecord { client, first, seat: origin, command, .. } = *record;
        if !S::KNOWS_OWNERS
            && let Some(answer) = self.state.apply_encoded(at, command.name, command.body)
        {
            return Ok(answer);
        }
        self.owner.client.clear();
        self.owner.client.push_str(client);
        self.owner.first = first;
        let answer = self.state.apply_for(at, &self.owner, &command.decode()?);
        if let Some(origin) = origin.filter(|_| S::KNOWS_OWNERS && answer.is_ok()) {
            self.presence.add_client(&self.owner, origin);
        }
        Ok(answer)
    }

    /// Caches the response to a blocking request, and drops the responses that are no longer
    /// needed.
    fn cache_blocking_response(
        &mut self,
        (at, client): (Index, &str),
        number: u64,
        open_from: u64,
        answer: CommandResult<S>,
    ) {
        if let Some(bytes) = large_size::<S>(&answer) {
            self.large_responses.add(client, number, true, bytes);
        }
        let known = self.blocking.remove(client);
        let BlockingSession { open_from: before, mut responses } =
            known.unwrap_or(BlockingSession { open_from: 0, responses: SortedMap::new() });
        let mut open_from = before.max(open_from);
        responses = responses.split_off(&open_from);
        responses.insert(number, answer);
        if responses.len() > CACHED_RESPONSES_MAX
            && let Some((first, _)) = responses.pop_first()
        {
            open_from = first + 1;
        }
        self.blocking.put(client, at, BlockingSession { open_from, responses });
    }

    /// Handles a client's departure. Any of its requests that are still in flight will be rejected.
    fn handle_departure(&mut self, at: ApplyContext, member: ActorId, owner: &Owner, last: u64) {
        let is_later = |session: &Session<_>| session.last_request_id > last;
        if !self.clients.get(&owner.client).is_some_and(is_later) {
            let response = Err(indefinite_error("the client has left"));
            self.clients.put(&owner.client, at.index, Session { last_request_id: last, response });
        }
        let open_from = last.saturating_add(1);
        if self.blocking.get(&owner.client).is_none_or(|it| it.open_from < open_from) {
            // Keep the responses of a later client with the same name.
            let known = self.blocking.remove(&owner.client);
            let responses =
                known.map_or_else(SortedMap::new, |mut it| it.responses.split_off(&open_from));
            self.blocking.put(&owner.client, at.index, BlockingSession { open_from, responses });
        }
        self.presence.remove_client(member, owner);
        self.state.left(at, owner);
    }

    /// Writes the first part of a snapshot: everything except the state, which follows.
    pub(crate) fn snapshot(&self, sink: &mut dyn FnMut(&[u8])) {
        let mut out = Vec::new();
        if !self.clock_offsets.is_empty() {
            put_u64(&mut out, CLOCKS_MARKER);
            self.clock_offsets.encode(&mut out);
        }
        if let (version @ 1.., list) = &self.member_list {
            put_u64(&mut out, MEMBER_LIST_MARKER);
            put_u64(&mut out, *version);
            put_bytes(&mut out, list);
        }
        if !self.blocking.is_empty() || !self.presence.is_empty() {
            put_u64(&mut out, EXTENSION_MARKER);
            self.presence.encode(&mut out);
            self.snapshot_blocking_sessions(&mut out, sink);
        }
        put_u64(&mut out, self.time_ms);
        let is_saved = Rule::SnapshotSessions.is_enabled(self.disabled_rule);
        put_u64(&mut out, if is_saved { self.clients.len() as u64 } else { 0 });
        for (client, at, session) in self.clients.iter().filter(|_| is_saved) {
            put_bytes(&mut out, client.as_bytes());
            put_u64(&mut out, session.last_request_id);
            put_u64(&mut out, at.0);
            put_bytes(&mut out, &encode_response::<S>(&session.response));
            sink(&out);
            out.clear();
        }
        sink(&out);
    }

    fn snapshot_blocking_sessions(&self, out: &mut Vec<u8>, sink: &mut dyn FnMut(&[u8])) {
        put_u64(out, self.blocking.len() as u64);
        for (client, at, settled) in self.blocking.iter() {
            put_bytes(out, client.as_bytes());
            put_u64(out, at.0);
            put_u64(out, settled.open_from);
            put_u64(out, settled.responses.len() as u64);
            for (number, answer) in &settled.responses {
                put_u64(out, *number);
                put_bytes(out, &encode_response::<S>(answer));
            }
            sink(out);
            out.clear();
        }
    }

    /// Reads the first part of a snapshot. The caller then restores the rest into `state`.
    pub(crate) fn restore(
        from: &mut SnapshotSource<'_>,
        state: S,
        without: Option<Rule>,
    ) -> Result<Self, WireError> {
        let (mut blocking, mut presence) = (RecentClients::new(), ClientPresence::default());
        let (mut time_ms, mut member_list) = (from.u64()?, (0, Vec::new()));
        let mut clock_offsets = ClockOffsets::default();
        if time_ms == CLOCKS_MARKER {
            clock_offsets = ClockOffsets::decode(from)?;
            time_ms = from.u64()?;
        }
        if time_ms == MEMBER_LIST_MARKER {
            member_list = (from.u64()?, from.bytes()?);
            time_ms = from.u64()?;
        }
        if time_ms == EXTENSION_MARKER {
            presence = ClientPresence::decode(from)?;
            restore_blocking_sessions::<S>(from, &mut blocking)?;
            time_ms = from.u64()?;
        }
        let mut clients = RecentClients::new();
        for _ in 0..from.u64()? {
            let client = from.read_string()?;
            let (last_request_id, at) = (from.u64()?, Index(from.u64()?));
            let response = decode_response::<S>(&from.bytes()?)?;
            clients.put(&client, at, Session { last_request_id, response });
        }
        let restored = Self::new(state, without);
        Ok(Self { time_ms, clock_offsets, clients, blocking, presence, member_list, ..restored })
    }
}

fn restore_blocking_sessions<S: State>(
    from: &mut SnapshotSource<'_>,
    waits: &mut RecentClients<BlockingSession<S::Answer>>,
) -> Result<(), WireError> {
    for _ in 0..from.u64()? {
        let (client, at) = (from.read_string()?, Index(from.u64()?));
        let (open_from, count) = (from.u64()?, from.u64()?);
        let mut responses = SortedMap::new();
        for _ in 0..count {
            responses.insert(from.u64()?, decode_response::<S>(&from.bytes()?)?);
        }
        waits.put(&client, at, BlockingSession { open_from, responses });
    }
    Ok(())
}

/// Returns whether the response is `not_yet`: the request had no effect, but may succeed later.
fn is_not_yet_refusal<A>(answer: &Result<A, Refusal>) -> bool {
    matches!(answer, Err(refusal) if refusal.code == code::NOT_YET)
}

fn encode_response<S: State>(answer: &CommandResult<S>) -> Vec<u8> {
    let mut out = Vec::new();
    match answer {
        Ok(_) if large_size::<S>(answer).is_some() => {
            return encode_response::<S>(&released_response());
        }
        Ok(answer) => {
            out.push(1);
            put_named_message(&mut out, answer);
        }
        Err(refusal) => {
            out.push(0);
            write_error_body(refusal, &mut out);
        }
    }
    out
}

fn decode_response<S: State>(bytes: &[u8]) -> Result<CommandResult<S>, WireError> {
    let mut from = Reader::new(bytes);
    match from.u8()? {
        0 => Ok(Err(scan_error(from.rest()))),
        // Earlier versions stored large responses too.
        _ => read_named_message(&mut from).map(Ok).map(|response| {
            if large_size::<S>(&response).is_some() { released_response() } else { response }
        }),
    }
}

/// Returns an indefinite error: the request may or may not have taken effect.
pub(crate) fn indefinite_error(text: &str) -> Refusal {
    Refusal { code: code::TIMEOUT, text: text.into() }
}

//! `election`: Raft's leader election (Ongaro and Ousterhout 2014, §5.2), without a log.
//!
//! - Terms are numbered. A node votes at most once per term, and a candidate with votes from a
//!   majority becomes the leader.
//! - The leader sends regular heartbeats. A node that receives none for a while starts an election
//!   in a new term.
//! - A node that sees a higher term adopts it. The term and vote are written to disk before any
//!   message reveals them.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use squall_collections::SortedSet;
use squall_node::{
    ActorId, Ctx, Duration, Form, Input, Never, Node, View, Wire, WireError, to_json_string,
};

use squall_workload::decode;
use squall_workload::rules::{Rule, Rules};

/// The heartbeat interval.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum election timeout, and the maximum random jitter added to it.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);
const ELECTION_JITTER: Duration = Duration::from_millis(500);
const VOTE_CELL: &str = "vote";

const ONE_VOTE: Rule = Rule {
    name: "one-vote",
    without: "a node votes for every candidate that asks",
    anomaly: "two-leaders",
    flags: "--latency 100",
};
const MAJORITY: Rule = Rule {
    name: "majority",
    without: "two votes are enough, regardless of the cluster size",
    anomaly: "two-leaders",
    flags: "--latency 100 --nemesis partition",
};
const DURABLE: Rule = Rule {
    name: "durable",
    without: "the term and vote are stored only in memory",
    anomaly: "term-went-back",
    flags: "--nemesis kill",
};
const STEP_DOWN: Rule = Rule {
    name: "step-down",
    without: "a leader ignores higher terms",
    anomaly: "no-leader",
    flags: "--nemesis partition",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[ONE_VOTE, MAJORITY, DURABLE, STEP_DOWN];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

/// The persistent state: the current term and vote.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
struct Vote {
    term: u64,
    for_whom: Option<u32>,
}

/// The leader election node.
#[derive(Clone, Debug, Default)]
pub struct Election {
    rules: Rules,
    vote: Vote,
    role: Role,
    leader: Option<ActorId>,
    votes: SortedSet<ActorId>,
}

/// Messages exchanged with clients and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A client's request for the current leader.
    Leader,
    /// The current term and the name of its leader, if known.
    LeaderOk(u64, Option<String>),
    /// A candidate's request for a vote in the given term.
    RequestVote(u64),
    /// The voter's term, and whether it granted its vote.
    Vote(u64, bool),
    /// A heartbeat from the leader of the given term.
    Heartbeat(u64),
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The election timeout has expired.
    Impatient,
    /// A heartbeat is due.
    Beat,
}

impl Election {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are anything other than `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    fn reset_election_timer(ctx: &mut Ctx<'_, Self>) {
        let chance = ctx.random().below(ELECTION_JITTER.0);
        ctx.arm(Duration(ELECTION_TIMEOUT.0 + chance), Timer::Impatient);
    }

    /// Durably sets the term and vote. Returns `false` if the disk is full.
    fn persist_vote(&mut self, ctx: &mut Ctx<'_, Self>, vote: Vote) -> bool {
        let bytes = serde_json::to_vec(&vote).expect("a term and a vote serialize to JSON");
        let is_stored =
            !self.rules.is_enabled(&DURABLE) || ctx.disk().put(VOTE_CELL, &bytes).is_ok();
        if is_stored {
            self.vote = vote;
        }
        is_stored
    }

    fn become_role(&mut self, ctx: &mut Ctx<'_, Self>, role: Role) {
        if self.role != role {
            self.role = role;
            let term = self.vote.term;
            ctx.note(role_name(role), |view| view.set("term", term));
        }
    }

    /// Starts an election in a new term.
    fn start_election(&mut self, ctx: &mut Ctx<'_, Self>) {
        Self::reset_election_timer(ctx);
        let vote = Vote { term: self.vote.term + 1, for_whom: Some(ctx.me().0) };
        if self.role == Role::Leader || !self.persist_vote(ctx, vote) {
            return;
        }
        self.become_role(ctx, Role::Candidate);
        self.leader = None;
        self.votes = [ctx.me()].into();
        self.broadcast(ctx, &Message::RequestVote(vote.term));
        self.check_majority(ctx);
    }

    fn broadcast(&self, ctx: &mut Ctx<'_, Self>, message: &Message) {
        ctx.peers().into_iter().for_each(|peer| ctx.send(peer, message));
    }

    fn check_majority(&mut self, ctx: &mut Ctx<'_, Self>) {
        let count = ctx.members().len();
        let majority = count / 2 + 1;
        let enough = if self.rules.is_enabled(&MAJORITY) { majority } else { majority.min(2) };
        if self.role == Role::Candidate && self.votes.len() >= enough {
            self.become_role(ctx, Role::Leader);
            self.leader = Some(ctx.me());
            self.send_heartbeats(ctx);
        }
    }

    fn send_heartbeats(&self, ctx: &mut Ctx<'_, Self>) {
        if self.role == Role::Leader {
            self.broadcast(ctx, &Message::Heartbeat(self.vote.term));
            ctx.arm(HEARTBEAT_INTERVAL, Timer::Beat);
        }
    }

    /// Adopts `term` if it is higher than the current one. Returns `false` if it cannot be
    /// persisted.
    fn observe_term(&mut self, ctx: &mut Ctx<'_, Self>, term: u64) -> bool {
        let stays = self.role == Role::Leader && !self.rules.is_enabled(&STEP_DOWN);
        if term <= self.vote.term || stays {
            return true;
        }
        let is_stored = self.persist_vote(ctx, Vote { term, for_whom: None });
        if is_stored {
            self.become_role(ctx, Role::Follower);
            self.leader = None;
        }
        is_stored
    }

    /// Handles a message from another node.
    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, body: &Message) {
        let (Message::RequestVote(term) | Message::Vote(term, _) | Message::Heartbeat(term)) =
            *body
        else {
            return;
        };
        if !self.observe_term(ctx, term) {
            return;
        }
        let is_current = term == self.vote.term;
        match *body {
            Message::RequestVote(_) => {
                let is_free = self.vote.for_whom.is_none_or(|voted| voted == from.0);
                let may_vote = is_current && (is_free || !self.rules.is_enabled(&ONE_VOTE));
                let grants =
                    may_vote && self.persist_vote(ctx, Vote { term, for_whom: Some(from.0) });
                if grants {
                    Self::reset_election_timer(ctx);
                }
                ctx.send(from, &Message::Vote(self.vote.term, grants));
            }
            // The sender voted for this node.
            Message::Vote(_, true) if is_current => {
                self.votes.insert(from);
                self.check_majority(ctx);
            }
            // The sender is the leader of the current term.
            Message::Heartbeat(_) if is_current => {
                if self.role != Role::Leader {
                    self.become_role(ctx, Role::Follower);
                    self.leader = Some(from);
                }
                Self::reset_election_timer(ctx);
            }
            _ => {}
        }
    }
}

const fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

impl Node for Election {
    type Message = Message;
    type Timer = Timer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => {
                match ctx.disk().get(VOTE_CELL) {
                    Ok(None) => {}
                    Ok(Some(bytes)) => match serde_json::from_slice(&bytes) {
                        Ok(vote) => self.vote = vote,
                        Err(error) => return ctx.halt(format!("the vote is damaged: {error}")),
                    },
                    // A node that has lost its vote could vote twice in a term.
                    Err(error) => return ctx.halt(format!("the vote cannot be read: {error}")),
                }
                Self::reset_election_timer(ctx);
            }
            Input::Message { from, body: Message::Leader } => {
                let leader = self.leader.and_then(|id| ctx.name(id).map(str::to_owned));
                ctx.reply(from, &Message::LeaderOk(self.vote.term, leader));
            }
            Input::Message { from, body } => self.handle_message(ctx, from.actor, &body),
            Input::Timer(Timer::Impatient) => self.start_election(ctx),
            Input::Timer(Timer::Beat) => self.send_heartbeats(ctx),
            Input::Synced(_)
            | Input::Reply { .. }
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("role", role_name(self.role));
        out.set("term", self.vote.term);
    }
}

#[derive(Deserialize)]
struct MessageFields {
    term: u64,
    #[serde(default)]
    granted: bool,
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Leader => "leader",
            Self::LeaderOk(..) => "leader_ok",
            Self::RequestVote(_) => "request_vote",
            Self::Vote(..) => "vote",
            Self::Heartbeat(_) => "heartbeat",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let fields = match self {
            Self::Leader => String::new(),
            Self::LeaderOk(term, leader) => {
                let leader = leader.as_deref().map_or_else(|| "null".to_owned(), to_json_string);
                format!(",\"term\":{term},\"leader\":{leader}")
            }
            Self::RequestVote(term) | Self::Heartbeat(term) => format!(",\"term\":{term}"),
            Self::Vote(term, granted) => format!(",\"term\":{term},\"granted\":{granted}"),
        };
        out.extend_from_slice(format!("{{\"type\":\"{}\"{fields}}}", self.name()).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        let fields = || decode::<MessageFields>(body);
        Ok(match name {
            "leader" => Self::Leader,
            "request_vote" => Self::RequestVote(fields()?.term),
            "vote" => {
                let MessageFields { term, granted } = fields()?;
                Self::Vote(term, granted)
            }
            "heartbeat" => Self::Heartbeat(fields()?.term),
            _ => return Err(WireError::UnknownName),
        })
    }
}

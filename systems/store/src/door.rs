//! A member's Redis port. It supports the commands of `squall-raft-kv`, and also reports which
//! members serve which slots.

use squall_node::{Field, Outgoing, Refusal, View};
use squall_raft_kv::message::{Dialect, Looks, Word};
use squall_raft_kv::words::{Change, Question, Transaction};
use squall_replica::groups::Message;
use squall_tcp::{Door, Step, Takes};

use crate::cluster;

/// The cluster's protocol adapter, which wraps that of a single-group member.
#[derive(Clone, Debug)]
pub(crate) struct ClusterDoor<D> {
    pub(crate) door: D,
    /// The address at which clients reach this member.
    pub(crate) address: String,
}

impl<D: Door<Message = squall_replica::Message<Word>, Client = Dialect>> Door for ClusterDoor<D> {
    type Message = Message<Word>;
    type Client = Dialect;

    fn decode(&self, client: &mut Dialect, bytes: &[u8]) -> Step<Message<Word>> {
        client.join_cluster();
        match self.door.decode(client, bytes) {
            Step::More => Step::More,
            Step::Ask { used, request: squall_replica::Message::Client(word) } => {
                // Commands on all groups take several routes, so they run alone.
                // A message must not overtake the writes that it announces, in other groups.
                let starts_publishing =
                    word.is_plain() && word.publishes() && !client.has_just_published();
                if (is_on_all_keys(&word) || starts_publishing) && !client.serialize() {
                    return Step::Say { used: 0, bytes: Vec::new() };
                }
                Step::Ask { used, request: at_level(client, with_keys(client, word)) }
            }
            Step::Ask { used, .. } => Step::Say { used, bytes: Vec::new() },
            Step::Say { used, bytes } => Step::Say { used, bytes },
            Step::Look { used } => match client.looks() {
                looks @ (Looks::Meet | Looks::Forget) => {
                    let (whom, joins) = (client.named().to_owned(), looks == Looks::Meet);
                    Step::Ask { used, request: Message::Seat { whom, joins } }
                }
                _ => Step::Look { used },
            },
            Step::Close { bytes } => Step::Close { bytes },
        }
    }

    fn encode(&self, client: &Dialect, answer: Result<Message<Word>, Refusal>, out: &mut Vec<u8>) {
        self.door.encode(client, inner(answer), out);
    }

    fn is_direct(&self, request: &Message<Word>) -> bool {
        matches!(request, Message::Client(word) | Message::At(_, word) if word.is_plain())
    }

    fn is_slow(&self, request: &Message<Word>) -> bool {
        matches!(request, Message::Client(word) | Message::At(_, word) if word.is_slow_read())
    }

    fn transcode(
        &self,
        client: &mut Dialect,
        number: u64,
        response: &Outgoing,
        out: &mut Vec<u8>,
    ) -> bool {
        self.door.transcode(client, number, response, out)
    }

    fn shared_version(&self) -> u64 {
        self.door.shared_version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        self.door.share(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        self.door.hear_shared(member, data);
    }

    fn asked(&self, client: &mut Dialect, number: u64) {
        self.door.asked(client, number);
    }

    fn answer(
        &self,
        client: &mut Dialect,
        number: u64,
        answer: Result<Message<Word>, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Message<Word>> {
        match self.door.answer(client, number, inner(answer), out)? {
            squall_replica::Message::Anyway(read) => Some(Message::Anyway(read)),
            squall_replica::Message::Client(read) => Some(at_level(client, read)),
            _ => unreachable!("the Redis port sends only client requests"),
        }
    }

    fn serves_half_closed(&self) -> bool {
        self.door.serves_half_closed()
    }

    fn overflow(&self) -> Vec<u8> {
        self.door.overflow()
    }

    fn takes(&self, client: &Dialect) -> Takes {
        self.door.takes(client)
    }

    fn announce(&self, client: &Dialect, news: &Message<Word>, out: &mut Vec<u8>) {
        if let Message::Client(news) = news
            && client.listens()
        {
            self.door.announce(client, &squall_replica::Message::Client(news.clone()), out);
        }
    }

    fn full(&self) -> Vec<u8> {
        self.door.full()
    }

    fn summary(&self, node: &View) -> Option<String> {
        node.fields.iter().find_map(|(name, field)| match field {
            Field::Text(led) if name == "leads" => {
                Some(format!("this member now leads {led} groups"))
            }
            _ => None,
        })
    }

    fn show(&self, client: &Dialect, node: &View, out: &mut Vec<u8>) {
        match client.looks() {
            Looks::Info => self.door.show(client, node, out),
            looks => cluster::show(out, looks, node, &self.address, client.is_third()),
        }
    }
}

const fn at_level(client: &Dialect, word: Word) -> Message<Word> {
    match client.level() {
        Some(level) => Message::At(level, word),
        None => Message::Client(word),
    }
}

const fn is_on_all_keys(word: &Word) -> bool {
    matches!(
        word,
        Word::Ask(Question::DbSize | Question::Keys(_) | Question::Scan { .. })
            | Word::Change(Change::FlushAll | Change::Announce(Some(_)))
    )
}

/// Attaches the watched keys to a `WATCH`, so that it is routed to their group. Only that group
/// knows the log index at which the watch starts.
fn with_keys(client: &Dialect, word: Word) -> Word {
    if word != Word::Change(Change::Watch) {
        return word;
    }
    let keys = Word::Ask(Question::Exists(client.watching().to_vec()));
    Word::Exec(Transaction { watched: Vec::new(), words: vec![word, keys] })
}

/// Converts a response to the message type of the single-group adapter.
fn inner(answer: Result<Message<Word>, Refusal>) -> Result<squall_replica::Message<Word>, Refusal> {
    answer.map(|message| match message {
        Message::Client(Word::Results(Some(results))) => match results.first() {
            Some(Ok(Word::Watched(since))) => {
                squall_replica::Message::Client(Word::Watched(*since))
            }
            _ => squall_replica::Message::Client(Word::Results(Some(results))),
        },
        Message::Client(word) => squall_replica::Message::Client(word),
        _ => squall_replica::Message::Elsewhere,
    })
}

//! `MULTI`, `EXEC` and `WATCH` of one connection.

use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::commands::{self, wrong_arity};
use super::pipeline::LocalReplies;
use crate::message::Word;
use crate::words::{Change, Question, Transaction};

/// Commands of one transaction: everybody waits while they take effect.
const COMMANDS_MAX: usize = 50_000;
/// Bytes that a command takes in the log beside its arguments, at most.
const COMMAND_BYTES: usize = 64;

/// What a connection has said since `MULTI`, and which keys it watches.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    open: Option<Open>,
    watched: Vec<(Vec<u8>, u64)>,
    /// Keys of a `WATCH` that has no answer yet, and the number of that request; no keys for one
    /// that waits.
    asked: Option<(Vec<Vec<u8>>, Option<u64>)>,
}

/// Commands that wait for `EXEC`.
#[derive(Clone, Debug, Default)]
struct Open {
    words: Vec<Word>,
    local: LocalReplies,
    bytes: usize,
    /// One of them was refused: nothing will be done.
    is_refused: bool,
}

/// What becomes of a command.
pub(super) enum Heard {
    /// It is answered at once.
    Reply(Reply<'static>),
    /// The same, with an error.
    Error(String),
    /// A transaction that needs no node.
    Local(LocalReplies),
    /// The node answers; the replies of a transaction are merged with these.
    Ask(Word, LocalReplies),
}

impl Session {
    /// Takes a command that belongs to a transaction. `None`: it does not.
    pub(super) fn hear(&mut self, name: &str, args: &[&[u8]], is_third: bool) -> Option<Heard> {
        let error = |text: &str| Some(Heard::Error(text.to_owned()));
        match (name, args) {
            ("quit" | "reset", _) => None,
            ("multi" | "exec" | "discard" | "unwatch", [_, ..]) | ("watch", []) => {
                self.refuse();
                Some(Heard::Error(wrong_arity(name)))
            }
            ("multi", _) if self.open.is_some() => error("ERR MULTI calls can not be nested"),
            ("multi", _) => {
                self.open = Some(Open::default());
                Some(Heard::Reply(Reply::Simple("OK")))
            }
            ("watch", _) if self.open.is_some() => error("ERR WATCH inside MULTI is not allowed"),
            ("watch", _) => {
                self.asked = Some((args.iter().map(|key| key.to_vec()).collect(), None));
                Some(Heard::Ask(Word::Change(Change::Watch), Vec::new()))
            }
            ("exec" | "discard", _) if self.open.is_none() => {
                Some(Heard::Error(format!("ERR {} without MULTI", name.to_uppercase())))
            }
            ("discard", _) => {
                *self = Self::default();
                Some(Heard::Reply(Reply::Simple("OK")))
            }
            ("exec", _) => Some(self.exec()),
            _ if self.open.is_some() => Some(self.queue(name, args, is_third)),
            ("unwatch", _) => {
                self.watched.clear();
                Some(Heard::Reply(Reply::Simple("OK")))
            }
            _ => None,
        }
    }

    fn refuse(&mut self) {
        if let Some(open) = &mut self.open {
            open.is_refused = true;
        }
    }

    fn exec(&mut self) -> Heard {
        let Self { open, watched, .. } = std::mem::take(self);
        let Open { words, local, is_refused, .. } = open.unwrap_or_default();
        if is_refused {
            let text = "EXECABORT Transaction discarded because of previous errors.";
            return Heard::Error(text.to_owned());
        }
        if words.is_empty() && watched.is_empty() {
            return Heard::Local(local);
        }
        Heard::Ask(Word::Exec(Transaction { watched, words }), local)
    }

    /// A command that nobody knows, or that lacks arguments, ends the transaction: nothing of it
    /// will be done. Other mistakes are answered in their place, and the rest has its effect.
    fn queue(&mut self, name: &str, args: &[&[u8]], is_third: bool) -> Heard {
        let word = match commands::asked(name, args) {
            Some(Ok(
                Word::Ask(Question::Keys(_) | Question::Scan { .. })
                | Word::Change(Change::Announce(_)),
            ))
            | None => Err(format!("ERR '{name}' is not supported in a transaction")),
            Some(Err(text)) if text != wrong_arity(name) => match text.strip_prefix("ERR ") {
                Some(why) => Ok(Word::Refuse(why.to_owned())),
                None => Err(text),
            },
            Some(word) => word,
        };
        let Some(open) = &mut self.open else { unreachable!("only a transaction has a queue") };
        let bytes: usize = args.iter().map(|arg| arg.len() + COMMAND_BYTES).sum();
        open.bytes += bytes + COMMAND_BYTES;
        let position = open.words.len() + open.local.len();
        let is_long = open.bytes > REQUEST_BYTES_MAX || position == COMMANDS_MAX;
        if let Some(reply) = local_reply(name, args).filter(|_| !is_long) {
            let mut bytes = Vec::new();
            write_reply(&mut bytes, reply, is_third);
            open.local.push((position, bytes));
            return Heard::Reply(Reply::Simple("QUEUED"));
        }
        match word {
            Ok(word) if !is_long => {
                if !open.is_refused {
                    open.words.push(word);
                }
                Heard::Reply(Reply::Simple("QUEUED"))
            }
            word => {
                *open = Open { is_refused: true, ..Open::default() };
                Heard::Error(word.err().unwrap_or_else(|| "ERR the transaction is too long".into()))
            }
        }
    }

    /// The request that is being asked may wait for long, and the next ones come after it.
    pub(super) fn wait(&mut self) {
        self.asked = Some((Vec::new(), None));
    }

    /// Whether the next command depends on an answer that has not come.
    pub(super) const fn waits(&self) -> bool {
        matches!(self.asked, Some((_, Some(_))))
    }

    /// Keys of a `WATCH` that has no answer yet.
    pub(super) fn watching(&self) -> &[Vec<u8>] {
        self.asked.as_ref().map_or(&[], |(keys, _)| keys)
    }

    /// The last request got this number.
    pub(super) fn asked(&mut self, number: u64) {
        if let Some((_, known)) = &mut self.asked {
            known.get_or_insert(number);
        }
    }

    /// The node has answered a request. `since`: where a watch begins, if it was one.
    pub(super) fn answered(&mut self, number: u64, since: Option<u64>) {
        if let Some((keys, _)) = self.asked.take_if(|(_, known)| *known == Some(number))
            && let Some(since) = since
        {
            self.watched.extend(keys.into_iter().map(|key| (key, since)));
        }
    }
}

/// The reply to a command that a transaction may contain and that needs no node.
fn local_reply<'a>(name: &str, args: &[&'a [u8]]) -> Option<Reply<'a>> {
    match (name, args) {
        ("ping", []) => Some(Reply::Simple("PONG")),
        ("ping" | "echo", [text]) => Some(Reply::Bulk(text)),
        ("unwatch", []) | ("select", [b"0"]) => Some(Reply::Simple("OK")),
        _ => None,
    }
}

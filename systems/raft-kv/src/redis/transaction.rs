//! Per-connection state for `MULTI`, `EXEC` and `WATCH`.

use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::commands;
use super::pipeline::LocalReplies;
use crate::commands::{Context, wrong_arity};
use crate::message::Word;
use crate::words::databases::SELECT;
use crate::words::{Change, Question, Transaction};

/// Maximum number of commands per transaction, since all other clients wait while it executes.
const COMMANDS_MAX: usize = 50_000;
/// Upper bound on the size of a command in the log, excluding its arguments.
const COMMAND_BYTES: usize = 64;

/// A connection's queued commands and watched keys.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    open: Option<Open>,
    watched: Vec<(Vec<u8>, u64)>,
    /// The keys and request number of an outstanding `WATCH`. For a blocking command, the key list
    /// is empty.
    asked: Option<(Vec<Vec<u8>>, Option<u64>)>,
    /// The database that the outstanding transaction selects, if it takes effect.
    selects: Option<u8>,
}

/// Commands queued until `EXEC`.
#[derive(Clone, Debug, Default)]
struct Open {
    words: Vec<Word>,
    local: LocalReplies,
    bytes: usize,
    /// The database that the commands so far have selected.
    database: Option<u8>,
    /// Whether a command was refused, which aborts the transaction.
    is_refused: bool,
}

/// The result of handling a transaction command.
pub(super) enum Handled {
    /// An immediate reply.
    Reply(Reply<'static>),
    /// An immediate error.
    Error(String),
    /// A transaction that needs no node.
    Local(LocalReplies),
    /// A request for the node, with the local replies to merge into a transaction's results.
    Ask(Word, LocalReplies),
}

impl Session {
    /// Handles a command that controls or belongs to a transaction. Returns `None` for any other
    /// command.
    pub(super) fn hear(&mut self, name: &str, args: &[&[u8]], context: Context) -> Option<Handled> {
        let error = |text: &str| Some(Handled::Error(text.to_owned()));
        match (name, args) {
            ("quit" | "reset", _) => None,
            ("multi" | "exec" | "discard" | "unwatch", [_, ..]) | ("watch", []) => {
                self.refuse();
                Some(Handled::Error(wrong_arity(name)))
            }
            ("multi", _) if self.open.is_some() => error("ERR MULTI calls can not be nested"),
            ("multi", _) => {
                self.open = Some(Open::default());
                Some(Handled::Reply(Reply::Simple("OK")))
            }
            ("watch", _) if self.open.is_some() => error("ERR WATCH inside MULTI is not allowed"),
            ("watch", _) => {
                self.asked = Some((args.iter().map(|key| key.to_vec()).collect(), None));
                Some(Handled::Ask(Word::Change(Change::Watch), Vec::new()))
            }
            ("exec" | "discard", _) if self.open.is_none() => {
                Some(Handled::Error(format!("ERR {} without MULTI", name.to_uppercase())))
            }
            ("discard", _) => {
                *self = Self::default();
                Some(Handled::Reply(Reply::Simple("OK")))
            }
            ("exec", _) => Some(self.exec()),
            _ if self.open.is_some() => Some(self.queue(name, args, context)),
            ("unwatch", _) => {
                self.watched.clear();
                Some(Handled::Reply(Reply::Simple("OK")))
            }
            _ => None,
        }
    }

    fn refuse(&mut self) {
        if let Some(open) = &mut self.open {
            open.is_refused = true;
        }
    }

    fn exec(&mut self) -> Handled {
        let Self { open, watched, .. } = std::mem::take(self);
        let Open { words, local, is_refused, database, .. } = open.unwrap_or_default();
        if is_refused {
            let text = "EXECABORT Transaction discarded because of previous errors.";
            return Handled::Error(text.to_owned());
        }
        if words.is_empty() && watched.is_empty() {
            return Handled::Local(local);
        }
        if database.is_some() {
            self.wait();
            self.selects = database;
        }
        Handled::Ask(Word::Exec(Transaction { watched, words }), local)
    }

    /// Queues a command. An unknown command or a wrong number of arguments aborts the whole
    /// transaction. Other errors are reported in the command's position, and the remaining commands
    /// still run.
    fn queue(&mut self, name: &str, args: &[&[u8]], context: Context) -> Handled {
        let database =
            self.open.as_ref().and_then(|open| open.database).unwrap_or(context.database);
        let word = match commands::asked(name, args, Context { database, ..context }) {
            Some(Ok(
                Word::Ask(Question::Keys(_) | Question::Scan { .. })
                | Word::Change(Change::Announce(_)),
            ))
            | None => Err(format!("ERR '{name}' is not supported in a transaction")),
            Some(Err(text)) if !aborts(&text) => match text.strip_prefix("ERR ") {
                Some(why) => Ok(Word::Refuse(why.to_owned())),
                None => Err(text),
            },
            Some(word) => word,
        };
        let Some(open) = &mut self.open else {
            unreachable!("commands are queued only inside a transaction")
        };
        let bytes: usize = args.iter().map(|arg| arg.len() + COMMAND_BYTES).sum();
        open.bytes += bytes + COMMAND_BYTES;
        let position = open.words.len() + open.local.len();
        let is_long = open.bytes > REQUEST_BYTES_MAX || position == COMMANDS_MAX;
        let mut bytes = Vec::new();
        let selected = word.as_ref().ok().and_then(|word| word.selected_by(SELECT));
        open.database = selected.filter(|it| *it != database).or(open.database);
        let redundant = (selected == Some(database)).then_some(Reply::Simple("OK"));
        match (local_reply(name, args).or(redundant), &word) {
            (Some(reply), _) => write_reply(&mut bytes, reply, context.is_third),
            // As in Redis, this does not abort the transaction.
            (None, Err(text)) if text.starts_with("NOSCRIPT") => {
                write_reply(&mut bytes, Reply::Error(text), context.is_third);
            }
            (None, _) if name == "time" && args.is_empty() => bytes = super::scripts::time(),
            (None, _) => {}
        }
        if !bytes.is_empty() && !is_long {
            open.local.push((position, bytes));
            return Handled::Reply(Reply::Simple("QUEUED"));
        }
        match word {
            Ok(word) if !is_long => {
                if !open.is_refused {
                    open.words.push(word);
                }
                Handled::Reply(Reply::Simple("QUEUED"))
            }
            word => {
                *open = Open { is_refused: true, ..Open::default() };
                Handled::Error(
                    word.err().unwrap_or_else(|| "ERR the transaction is too long".into()),
                )
            }
        }
    }

    /// Marks the current request as blocking, so that later requests wait for it.
    pub(super) fn wait(&mut self) {
        self.asked = Some((Vec::new(), None));
    }

    /// Returns whether the next command must wait for an outstanding response.
    pub(super) const fn waits(&self) -> bool {
        matches!(self.asked, Some((_, Some(_))))
    }

    /// Returns the keys of the outstanding `WATCH`.
    pub(super) fn watching(&self) -> &[Vec<u8>] {
        self.asked.as_ref().map_or(&[], |(keys, _)| keys)
    }

    /// Records the number assigned to the most recent request.
    pub(super) fn asked(&mut self, number: u64) {
        if let Some((_, known)) = &mut self.asked {
            known.get_or_insert(number);
        }
    }

    /// Records the node's response to a request. For a `WATCH`, `since` is the log index at which
    /// the watch starts.
    /// Returns the database that the request has selected, should it have taken effect.
    pub(super) fn answered(&mut self, number: u64, since: Option<u64>) -> Option<u8> {
        let (keys, _) = self.asked.take_if(|(_, known)| *known == Some(number))?;
        if let Some(since) = since {
            self.watched.extend(keys.into_iter().map(|key| (key, since)));
        }
        self.selects.take()
    }
}

/// Returns whether an error concerns the command as a whole, and not one of its arguments.
fn aborts(error: &str) -> bool {
    error.starts_with("ERR wrong number of arguments")
        || error.starts_with("ERR unknown subcommand")
}

/// Returns the reply to a command that is allowed in a transaction and does not involve the node.
pub(super) fn local_reply<'a>(name: &str, args: &[&'a [u8]]) -> Option<Reply<'a>> {
    match (name, args) {
        ("ping", []) => Some(Reply::Simple("PONG")),
        ("ping" | "echo", [text]) => Some(Reply::Bulk(text)),
        ("unwatch", []) => Some(Reply::Simple("OK")),
        _ => None,
    }
}

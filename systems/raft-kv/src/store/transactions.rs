//! Execution of requests in the selected database, alone or as part of a transaction or a script.

use squall_node::{Refusal, code};
use squall_replica::State;

use super::changes::response_size;
use super::queries::RESPONSE_BYTES_MAX;
use super::{Store, command_error, not_a_request_error};
use crate::commands::{Args, CommandSpec, Handler, KeyPositions, split_call};
use crate::message::Command;
use crate::operations::databases::START_IN_DATABASE;
use crate::operations::level1::{
    EFFECTS, EFFECTS_LEVEL_3, REPEATED_SCRIPT, SCRIPT, for_each_write,
};
use crate::operations::{Change, Query, Reply, Transaction};

/// A transaction that adds more data than this is rolled back. The limit is the same on every
/// replica, unlike the memory limit, so it can be enforced while the entry is applied.
pub(super) const TRANSACTION_GROWTH_MAX: usize = 256 << 20;

/// Plain writes with at most this many arguments in total stay far below the limits on a
/// transaction's growth and replies. A larger transaction is prepared for a rollback.
const PLAIN_ARGUMENTS_MAX: usize = 10_000;

/// A watch token has the number of its database above this bit, and a log index below.
const DATABASE_SHIFT: u32 = 56;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::typed_read("watch", -2, |_| Ok(Command::Change(Change::Watch)))
        .with_keys(KeyPositions::ALL),
    CommandSpec::global_update(EFFECTS, 3, Store::apply_effects).with_feature_level(1),
    CommandSpec::global_update(EFFECTS_LEVEL_3, 3, Store::apply_effects).with_feature_level(3),
    CommandSpec::global_update(SCRIPT, -4, |_, _, _| Err(not_a_request_error()))
        .with_counted_keys(3)
        .with_feature_level(1),
    CommandSpec::global_update(REPEATED_SCRIPT, -4, |_, _, _| Err(not_a_request_error()))
        .with_counted_keys(3)
        .with_feature_level(4),
];

pub(super) fn watch_token(database: u8, index: u64) -> u64 {
    u64::from(database) << DATABASE_SHIFT | index
}

const fn split_watch_token(token: u64) -> (u8, u64) {
    (token.to_be_bytes()[0], token & ((1 << DATABASE_SHIFT) - 1))
}

impl Store {
    /// Executes a command, and frees as much garbage as it adds data, so that the member does not
    /// grow while it has any.
    pub(super) fn execute(&mut self, command: &Command) -> Result<Command, Refusal> {
        if self.garbage_bytes() == 0 {
            return self.dispatch(command);
        }

        let bytes_before = self.bytes();
        let answer = self.dispatch(command);
        self.free_garbage(self.bytes().saturating_sub(bytes_before));
        answer
    }

    fn dispatch(&mut self, command: &Command) -> Result<Command, Refusal> {
        match command {
            Command::Exec(transaction) => {
                return match command.split_database() {
                    (0, _) => self.execute_transaction(transaction),
                    (number, command) => {
                        self.selected = number;
                        self.execute(command)
                    }
                };
            }
            Command::Change(Change::FlushAll | Change::Announce(Some(_))) => {
                self.others
                    .values_mut()
                    .try_for_each(|database| database.execute(command).map(drop))?;
                return self.first.execute(command);
            }
            Command::Change(Change::Call(words)) => {
                if let Some((CommandSpec { name, handler: Handler::Global(update), .. }, args)) =
                    split_call(words)
                {
                    return update(self, name, args).map(Command::Reply);
                }
            }
            _ => {}
        }
        let answer = self.database_mut(self.selected).execute(command);
        self.collect_events(self.selected);
        answer
    }

    /// Moves the start of each watch past any flush that did not affect its key.
    pub(super) fn prepare_watches(&self, transaction: &mut Transaction) {
        for (key, token) in &mut transaction.watched {
            let (number, since) = split_watch_token(*token);
            if let Some(database) = self.database(number) {
                *token = watch_token(number, database.watches.skip_unrelated_flush(key, since));
            }
        }
    }

    /// Executes a transaction atomically, or aborts it if a watched key has changed.
    fn execute_transaction(&mut self, transaction: &Transaction) -> Result<Command, Refusal> {
        let has_changed = |(key, token): &(Vec<u8>, u64)| {
            let (number, since) = split_watch_token(*token);
            self.database(number).is_some_and(|it| {
                it.watches.has_changed(key, since) || it.deadlines.is_expired(key)
            })
        };
        if transaction.watched.iter().any(has_changed) {
            return Ok(Command::Results(None));
        }
        // While a copy for the rollback exists, every write has to copy a path of its table.
        if !may_roll_back(transaction) {
            let results = transaction.words.iter().map(|word| self.execute_nested(word));
            return Ok(Command::Results(Some(results.collect())));
        }
        let before = self.clone();
        let (mut left, mut results) = (RESPONSE_BYTES_MAX, Vec::new());
        for word in &transaction.words {
            let result = self.execute_nested(word);
            let Some(rest) = left.checked_sub(result.as_ref().map_or(0, response_size)) else {
                *self = before;
                return Err(command_error(
                    "the replies would be too long: the transaction was rolled back",
                ));
            };
            left = rest;
            if self.data_bytes() > before.data_bytes() + TRANSACTION_GROWTH_MAX {
                *self = before;
                return Err(command_error(
                    "the transaction adds more than 256 MiB, so it was rolled back",
                ));
            }
            results.extend(word.as_call(START_IN_DATABASE).is_none().then_some(result));
        }
        Ok(Command::Results(Some(results)))
    }

    /// Executes a command of a transaction or a script, where it never blocks.
    pub(super) fn execute_nested(&mut self, word: &Command) -> Result<Command, Refusal> {
        let result = match word {
            Command::Get(key) => self.execute_query(&Query::Get(key.clone())),
            Command::Ask(question) => self.execute_query(question),
            Command::Refuse(why) => Err(command_error(why)),
            Command::Exec(_) => Err(not_a_request_error()),
            command => self.execute(command),
        };
        match result {
            Err(refusal) if refusal.code == code::NOT_YET => Ok(Command::Reply(Reply::NoList)),
            result => result,
        }
    }

    /// Repeats a script's writes. A database that it selects stays selected only until it ends.
    fn apply_effects(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let ([reply, writes], selected) = (args, self.selected) else {
            return Err(not_a_request_error());
        };
        // The script has already seen each result, which is the same on every member.
        let decoded = for_each_write(writes, &mut |write| drop(self.execute_nested(write)));
        self.selected = selected;
        decoded.map_err(|_| not_a_request_error())?;
        Ok(Reply::from_encoded(reply.clone()))
    }
}

fn may_roll_back(transaction: &Transaction) -> bool {
    let arguments: Option<usize> = transaction.words.iter().map(plain_write_arguments).sum();
    arguments.is_none_or(|count| count > PLAIN_ARGUMENTS_MAX)
}

/// Returns the number of keys and elements in a [plain write](CommandSpec::is_plain_write), or
/// `None` for any other command.
fn plain_write_arguments(command: &Command) -> Option<usize> {
    match command {
        Command::Set { .. }
        | Command::Change(
            Change::Set { gives_old: false, .. } | Change::IncrBy { .. } | Change::Expire { .. },
        ) => Some(1),
        Command::Del(words) | Command::Change(Change::MSet { pairs: words, .. }) => {
            Some(words.len())
        }
        Command::Change(Change::Call(words)) => {
            split_call(words)?.0.is_plain_write.then_some(words.len())
        }
        _ => None,
    }
}

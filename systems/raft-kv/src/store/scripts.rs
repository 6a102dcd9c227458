//! Evaluates requests on the leader: turns scripts into their effects, and enforces the
//! [limits](super::limits) that must not leave a request half applied.

use squall_node::{Duration, Wire};
use squall_replica::{ApplyContext, Evaluation, Progress};
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::counts::has_count;
use super::limits::{Limit, VALUE_TOO_LARGE};
use super::transactions::TRANSACTION_GROWTH_MAX;
use super::{Store, VALUE_BYTES_MAX, is_removal_only};
use crate::commands::{Context, command_keys, split_call};
use crate::message::Command;
use crate::operations::databases::SELECT;
use crate::operations::level1::{REPEATED_SCRIPT, SCRIPT};
use crate::operations::{Change, Query};
use crate::redis::{Script, Subscribers, translate_for_script, write_result};
use crate::script::{Runner, run, spawn_background, try_run_inline};
use crate::slots::slot;

impl Store {
    /// Replaces each script in a command with its effects. If that takes long, it starts over on
    /// another thread.
    pub(super) fn begin_script_evaluation(
        &self,
        at: ApplyContext,
        command: &mut Command,
    ) -> Progress<Command> {
        // Running a command on a copy of the store takes time that grows with the data.
        if has_count(command) {
            let mut copy = self.clone();
            copy.selected = command.split_database().0;
            let command = match command {
                Command::Exec(transaction) => &mut transaction.words[1],
                command => command,
            };
            copy.databases_mut().for_each(|database| database.deadlines.advance_clock(at.time_ms));
            copy.fit_count(command, true);
            return Progress::Done(Evaluation { may_free_space: true, ..Evaluation::default() });
        }
        if !command.has_command_matching(&|word| word.as_call(SCRIPT).is_some()) {
            return Progress::Done(self.evaluate_scripts(at, command));
        }
        let mut evaluated = command.clone();
        let inline = self.try_evaluate_scripts(at, &mut evaluated, try_run_inline, INLINE_TIME_MAX);
        if let Some(evaluation) = inline {
            *command = evaluated;
            return Progress::Done(evaluation);
        }
        let (store, mut command, subscribers) =
            (self.clone(), command.clone(), Subscribers::current());
        Progress::Running(Box::new(spawn_background(move || {
            subscribers.set_current();
            let evaluation = store.evaluate_scripts(at, &mut command);
            (command, evaluation)
        })))
    }

    /// Replaces each script in a command with its effects.
    pub(super) fn evaluate_scripts(&self, at: ApplyContext, command: &mut Command) -> Evaluation {
        let runner: Runner = |job, commands| Some(run(job, commands));
        let evaluation = self.try_evaluate_scripts(at, command, runner, Duration(u64::MAX));
        evaluation.expect("this runner never gives up")
    }

    /// Gives up if the runner does, or if a script would start after `patience`. If any script
    /// exceeds a limit, the whole command is replaced with an error.
    fn try_evaluate_scripts(
        &self,
        at: ApplyContext,
        command: &mut Command,
        runner: Runner,
        patience: Duration,
    ) -> Option<Evaluation> {
        let mut copy = self.clone();
        copy.begin_entry(at);
        let is_transaction = matches!(command.split_database().1, Command::Exec(_));
        let sources: Vec<Vec<u8>> = command.repeated_script_sources();
        let words = match &mut *command {
            Command::Exec(transaction) => &mut transaction.words[..],
            command => std::slice::from_mut(command),
        };
        let mut budget = ScriptBudget { elapsed: Duration::ZERO, bytes_left: REQUEST_BYTES_MAX };
        let (mut may_free_space, mut exceeded) = (true, None);
        for word in words {
            let repeated = || Script::decode_repeated(word.as_call(REPEATED_SCRIPT)?, &sources);
            if let Some(script) = word.as_call(SCRIPT).and_then(Script::decode).or_else(repeated) {
                if budget.elapsed > patience {
                    return None;
                }
                match copy.run_script(&script, &mut budget, runner)? {
                    Ok((reply, writes)) => {
                        may_free_space &= writes.iter().all(is_removal_only);
                        *word = Command::from_effects(reply, writes);
                    }
                    Err(limit) => {
                        exceeded = Some(limit);
                        break;
                    }
                }
            } else {
                may_free_space &= is_removal_only(word);
                // Later scripts must see the write. The log entry produces its result.
                copy.fit_count(word, !is_transaction);
                let limit = Limit::exceeded_in(&copy.execute_nested(word));
                if let Some(limit) = limit.filter(|_| is_transaction) {
                    exceeded = Some(limit.to_owned());
                    break;
                }
            }
        }
        if let Some(limit) = exceeded {
            let text = match is_transaction {
                true => "EXECABORT the transaction had no effect, because it exceeded a limit",
                false => "ERR the script had no effect, because it exceeded a limit",
            };
            let text = format!("{text}: {limit}");
            *command = Command::from_effects(error_reply(&text), Vec::new());
            return Some(Evaluation { took: budget.elapsed, growth: 0, may_free_space: true });
        }
        let growth = copy.data_bytes().saturating_sub(self.data_bytes());
        Some(Evaluation { took: budget.elapsed, growth, may_free_space })
    }

    /// Returns a script's reply and its writes. Otherwise, returns the limit that it exceeded,
    /// and this copy of the store must be discarded.
    fn run_script(
        &mut self,
        script: &Script<'_>,
        budget: &mut ScriptBudget,
        runner: Runner,
    ) -> Option<Result<ScriptEffects, String>> {
        let (mut writes, mut bytes, mut exceeded) = (Vec::new(), 0, None);
        let (data_bytes, selected) = (self.data_bytes(), self.selected);
        let is_too_much = |store: &Self, bytes: usize| {
            bytes > budget.bytes_left || store.data_bytes() > data_bytes + TRANSACTION_GROWTH_MAX
        };
        let mut commands = |words: Vec<Vec<u8>>| {
            if words.iter().any(|word| word.len() > VALUE_BYTES_MAX) {
                exceeded = Some(VALUE_TOO_LARGE);
                return error_reply("ERR the value is too large");
            }
            let mut command = match translate_command(script, &words, self.selected) {
                Ok(_) if is_too_much(self, bytes) => return error_reply("ERR too many writes"),
                Ok(command) => command,
                Err(reply) => return reply,
            };
            if self.others.is_empty() && self.selected == 0 {
                command.replace_flushdb_with_flushall();
            }
            let is_redundant = command.selected_database(SELECT) == Some(self.selected);
            self.fit_count(&mut command, false);
            let (result, mut reply) = (self.execute_nested(&command), Vec::new());
            exceeded = exceeded.or(Limit::exceeded_in(&result));
            write_result(&mut reply, &result);
            if !is_redundant && (!is_read(&command) || command.selected_database(SELECT).is_some())
            {
                let mut encoded = Vec::new();
                command.encode(&mut encoded);
                bytes += encoded.len() + WRITE_OVERHEAD_BYTES;
                writes.push(command);
            }
            reply
        };
        let (outcome, took) = match budget.elapsed < TRANSACTION_TIME_MAX {
            true => runner(script.job, &mut commands)?,
            false => (Err("the time of its transaction".to_owned()), Default::default()),
        };
        let outcome = exceeded.map_or(outcome, |limit| Err(limit.to_owned()));
        let outcome = outcome.and_then(|reply| match is_too_much(self, bytes + reply.len()) {
            true => Err("the size of its writes and its reply".to_owned()),
            false => Ok(reply),
        });
        self.selected = selected;
        budget.elapsed = Duration(budget.elapsed.0 + u64::try_from(took.as_nanos()).unwrap_or(0));
        Some(outcome.map(|reply| {
            budget.bytes_left -= bytes + reply.len();
            (reply, writes)
        }))
    }
}

/// A script's reply and its writes.
type ScriptEffects = (Vec<u8>, Vec<Command>);

/// A transaction whose scripts take longer starts over in the background.
const INLINE_TIME_MAX: Duration = Duration::from_millis(30);
/// A transaction fails if one of its scripts would start after this long.
const TRANSACTION_TIME_MAX: Duration = Duration::from_secs(5);
/// The size of a write in the log, apart from its arguments.
const WRITE_OVERHEAD_BYTES: usize = 16;

/// The time that a command's scripts have taken, and the space that remains in its log entry.
struct ScriptBudget {
    elapsed: Duration,
    bytes_left: usize,
}

fn error_reply(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    write_reply(&mut out, Reply::Error(text), false);
    out
}

fn is_read(command: &Command) -> bool {
    match command {
        Command::Change(Change::Call(words)) => {
            split_call(words).is_some_and(|(it, _)| !it.is_write)
        }
        _ => {
            matches!(
                command,
                Command::Get(_) | Command::Ask(_) | Command::Change(Change::Ttl { .. })
            )
        }
    }
}

/// Translates a script's command. Returns the reply instead if it does not involve the state.
fn translate_command(
    script: &Script<'_>,
    words: &[Vec<u8>],
    database: u8,
) -> Result<Command, Vec<u8>> {
    let context = Context { is_resp3: false, is_in_cluster: script.is_in_cluster, database };
    let command = translate_for_script(words, context)?;
    let is_on_all_keys = matches!(
        command,
        Command::Ask(Query::DbSize | Query::Keys(_) | Query::Scan { .. })
            | Command::Change(Change::FlushAll)
    );
    let own = script.job.keys.first().map(|key| slot(key));
    let is_foreign =
        || is_on_all_keys || command_keys(words).iter().any(|key| Some(slot(key)) != own);
    if script.is_readonly && !is_read(&command) {
        Err(error_reply("ERR Write commands are not allowed from read-only scripts."))
    } else if script.is_in_cluster && is_foreign() {
        Err(error_reply("ERR Script attempted to access a non local key in a cluster node"))
    } else {
        Ok(command)
    }
}

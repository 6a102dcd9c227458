//! Runs scripts on the leader, and turns them into their effects.

use squall_node::{Duration, Wire};
use squall_replica::{ApplyContext, Evaluation, Progress};
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::transactions::TRANSACTION_GROWTH_MAX;
use super::{Store, is_removal_only};
use crate::commands::{Context, command_keys, split_call};
use crate::message::Command;
use crate::operations::databases::SELECT;
use crate::operations::level1::SCRIPT;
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
        let mut evaluated = command.clone();
        if let Some(evaluation) = self.try_evaluate_scripts(at, &mut evaluated, try_run_inline) {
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
        let evaluation =
            self.try_evaluate_scripts(at, command, |job, commands| Some(run(job, commands)));
        evaluation.expect("this runner never gives up")
    }

    fn try_evaluate_scripts(
        &self,
        at: ApplyContext,
        command: &mut Command,
        runner: Runner,
    ) -> Option<Evaluation> {
        let mut copy = self.clone();
        copy.begin_entry(at);
        let words = match command {
            Command::Exec(transaction) => &mut transaction.words[..],
            command => std::slice::from_mut(command),
        };
        let mut budget = ScriptBudget { elapsed: Duration::ZERO, bytes_left: REQUEST_BYTES_MAX };
        let mut may_free_space = true;
        for word in words {
            if let Some(script) = word.as_call(SCRIPT).and_then(Script::decode) {
                let (reply, writes) = copy.run_script(&script, &mut budget, runner)?;
                may_free_space &= writes.iter().all(is_removal_only);
                *word = Command::from_effects(reply, writes);
            } else {
                may_free_space &= is_removal_only(word);
                // Later scripts must see the write. The log entry produces its result.
                copy.execute_nested(word).ok();
            }
        }
        let growth = copy.data_bytes().saturating_sub(self.data_bytes());
        Some(Evaluation { took: budget.elapsed, growth, may_free_space })
    }

    /// Returns a script's reply and its writes. If it exceeds a limit, they are undone.
    fn run_script(
        &mut self,
        script: &Script<'_>,
        budget: &mut ScriptBudget,
        runner: Runner,
    ) -> Option<(Vec<u8>, Vec<Command>)> {
        let (before, mut writes, mut bytes) = (self.clone(), Vec::new(), 0);
        let is_too_much = |store: &Self, bytes: usize| {
            bytes > budget.bytes_left
                || store.data_bytes() > before.data_bytes() + TRANSACTION_GROWTH_MAX
        };
        let mut commands = |words: Vec<Vec<u8>>| {
            let mut command = match translate_command(script, &words, self.selected) {
                Ok(_) if is_too_much(self, bytes) => return error_reply("ERR too many writes"),
                Ok(command) => command,
                Err(reply) => return reply,
            };
            if self.others.is_empty() && self.selected == 0 {
                command.replace_flushdb_with_flushall();
            }
            let is_redundant = command.selected_database(SELECT) == Some(self.selected);
            let (result, mut reply) = (self.execute_nested(&command), Vec::new());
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
        let outcome = outcome.and_then(|reply| match is_too_much(self, bytes + reply.len()) {
            true => Err("the size of its writes and its reply".to_owned()),
            false => Ok(reply),
        });
        self.selected = before.selected;
        budget.elapsed = Duration(budget.elapsed.0 + u64::try_from(took.as_nanos()).unwrap_or(0));
        Some(match outcome {
            Ok(reply) => {
                budget.bytes_left -= bytes + reply.len();
                (reply, writes)
            }
            Err(limit) => {
                *self = before;
                let text =
                    format!("ERR the script had no effect, because it exceeded a limit: {limit}");
                (error_reply(&text), Vec::new())
            }
        })
    }
}

/// No further script of a transaction starts after this long.
const TRANSACTION_TIME_MAX: Duration = Duration::from_millis(100);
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

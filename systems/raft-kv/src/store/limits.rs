//! The errors for limits that Redis does not have.
//!
//! In Redis, a command that fails in a transaction or a script does not undo the others, so clients
//! send only commands that cannot fail. If one of them exceeds a limit here, nothing may take
//! effect. The leader finds that out by evaluating the request before it logs it.

use squall_node::Refusal;

use super::command_error;
use crate::commands::split_call;
use crate::message::Command;
use crate::operations::{Change, Query};

#[cfg(feature = "doors")]
pub(super) const VALUE_TOO_LARGE: &str = "a value would be too large (8 MiB)";

#[derive(Clone, Copy, Debug)]
pub(super) enum Limit {
    ReplyElements,
    ReplyKeys,
    StringSize,
    BitOffset,
    SetOperands,
    BitOperands,
    LcsOperands,
    KeysListed,
    PatternSize,
    PatternSteps,
    FloatDigits,
    HashFloatDigits,
}

impl Limit {
    const fn text(self) -> &'static str {
        match self {
            Self::ReplyElements => "the reply would be too long: request fewer elements",
            Self::ReplyKeys => "the reply would be too long: request fewer keys",
            Self::StringSize => "string exceeds maximum allowed size (proto-max-bulk-len)",
            Self::BitOffset => "bit offset is not an integer or out of range",
            Self::SetOperands => "the sets have too many members for one command",
            Self::BitOperands => "the sources of BITOP are too large",
            Self::LcsOperands => "the strings are too long for LCS",
            Self::KeysListed => "there are too many keys for KEYS: use SCAN",
            Self::PatternSize => "the pattern is too long",
            Self::PatternSteps => "the pattern is too complex",
            Self::FloatDigits => "value has more digits than INCRBYFLOAT supports",
            Self::HashFloatDigits => "value has more digits than HINCRBYFLOAT supports",
        }
    }

    pub(super) fn error(self) -> Refusal {
        command_error(self.text())
    }

    /// Returns the description of the limit that a command has exceeded, if any.
    #[cfg(feature = "doors")]
    pub(super) fn exceeded_in(result: &Result<Command, Refusal>) -> Option<&'static str> {
        const ALL: [Limit; 12] = [
            Limit::ReplyElements,
            Limit::ReplyKeys,
            Limit::StringSize,
            Limit::BitOffset,
            Limit::SetOperands,
            Limit::BitOperands,
            Limit::LcsOperands,
            Limit::KeysListed,
            Limit::PatternSize,
            Limit::PatternSteps,
            Limit::FloatDigits,
            Limit::HashFloatDigits,
        ];
        let refusal = result.as_ref().err()?;
        Some(match ALL.into_iter().find(|limit| limit.text() == refusal.text)? {
            Self::ReplyElements | Self::ReplyKeys => "a reply would be too long (12 MiB)",
            Self::StringSize | Self::BitOffset => VALUE_TOO_LARGE,
            limit => limit.text(),
        })
    }
}

/// Returns whether a request is a transaction that a limit could leave half applied.
pub(super) fn may_apply_in_part(request: &Command) -> bool {
    let Command::Exec(transaction) = request.split_database().1 else { return false };
    let is_read = |word: &Command| matches!(word, Command::Get(_) | Command::Ask(_));
    let words = &transaction.words;
    words.len() > 1 && words.iter().any(may_exceed_limit) && !words.iter().all(is_read)
}

fn may_exceed_limit(command: &Command) -> bool {
    match command {
        Command::Ask(Query::MGet(_) | Query::Call(_))
        | Command::Change(
            Change::Append { .. } | Change::SetRange { .. } | Change::IncrByFloat { .. },
        ) => true,
        Command::Change(Change::Call(words)) => split_call(words).is_some_and(|(command, _)| {
            let is_bounded = matches!(
                command.name,
                "setbit" | "bitfield" | "hincrbyfloat" | "xclaim" | "xautoclaim"
            );
            is_bounded || command.copies || !command.is_write && !command.is_internal()
        }),
        _ => false,
    }
}

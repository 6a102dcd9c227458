//! Translation of Redis commands into node requests.

use crate::commands::{self, Context, ParseResult};
use crate::message::Command;
use crate::operations::{Change, EventClasses};

/// Translates a command into a request, or returns `None` if the node does not handle it.
pub(super) fn parse_command(name: &str, args: &[&[u8]], context: Context) -> Option<ParseResult> {
    match commands::find_command(name.as_bytes()) {
        Some(command) if !command.is_internal() => Some(command.parse_args(args, context)),
        _ => parse_config(name, args),
    }
}

/// Translates `CONFIG GET` and `CONFIG SET` for the one setting that is part of the replicated
/// state.
fn parse_config(name: &str, args: &[&[u8]]) -> Option<ParseResult> {
    let is = |arg: &[u8], expected: &str| arg.eq_ignore_ascii_case(expected.as_bytes());
    let ("config", [verb, setting, rest @ ..]) = (name, args) else { return None };
    let classes = match rest {
        _ if !is(setting, EventClasses::SETTING) => return None,
        [] if is(verb, "get") => Ok(None),
        [letters] if is(verb, "set") => EventClasses::parse(letters).map(Some).ok_or_else(|| {
            "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - \
             Invalid event class character. Use 'Ag$lshzxeKEtd'."
                .to_owned()
        }),
        _ => return None,
    };
    Some(classes.map(|classes| Command::Change(Change::Announce(classes))))
}

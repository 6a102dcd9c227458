//! `COMMAND`, from which cluster clients learn how to find a request's keys and route it.

use squall_wire::resp::{Reply, write_reply};

use crate::commands::{self, CommandSpec, command_keys};

/// Handles `COMMAND` and those of its subcommands that clients need.
pub(super) fn handle_command_info(args: &[&[u8]], is_resp3: bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut say = |reply: Reply<'_>| write_reply(&mut out, reply, is_resp3);
    let all = || commands::to_owned_args().filter(|command| !command.is_internal());
    let find = |name: &[u8]| {
        commands::find_command(&name.to_ascii_lowercase()).filter(|it| !it.is_internal())
    };
    let what = args.first().map(|what| what.to_ascii_lowercase());
    let asked: Vec<_> = match what.as_deref() {
        None => all().map(Some).collect(),
        Some(b"info") => args[1..].iter().map(|name| find(name)).collect(),
        Some(b"count") => {
            say(Reply::Integer(i64::try_from(all().count()).unwrap_or(i64::MAX)));
            return out;
        }
        Some(b"getkeys") => {
            let words: Vec<_> = args[1..].iter().map(|word| word.to_vec()).collect();
            say(Reply::Array(command_keys(&words).len()));
            command_keys(&words).into_iter().for_each(|key| say(Reply::Bulk(key)));
            return out;
        }
        // Other subcommands, such as `DOCS`, only serve interactive help.
        Some(_) => Vec::new(),
    };
    say(Reply::Array(asked.len()));
    for command in asked {
        let Some(CommandSpec { name, arity, is_write, keys, tips, .. }) = command else {
            say(Reply::Null);
            continue;
        };
        say(Reply::Array(10));
        say(Reply::Bulk(name.as_bytes()));
        say(Reply::Integer(*arity));
        let is_movable = keys.is_movable();
        say(Reply::Array(1 + usize::from(is_movable)));
        say(Reply::Simple(if *is_write { "write" } else { "readonly" }));
        if is_movable {
            say(Reply::Simple("movablekeys"));
        }
        [keys.first, keys.last, keys.step].into_iter().for_each(|it| say(Reply::Integer(it)));
        // ACL categories, tips, key specifications and subcommands.
        say(Reply::Array(0));
        say(Reply::Array(tips.len()));
        tips.iter().for_each(|tip| say(Reply::Bulk(tip.as_bytes())));
        say(Reply::Array(0));
        say(Reply::Array(0));
    }
    out
}

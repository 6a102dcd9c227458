//! `COMMAND`, from which cluster clients learn how to find a request's keys and route it.

use squall_wire::resp::{Reply, write_reply};

use crate::commands::{self, CommandSpec, command_keys};
use crate::operations::level1::PUBLISH;

/// Handles `COMMAND` and those of its subcommands that clients need.
pub(super) fn command_info_reply(args: &[&[u8]], is_resp3: bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut emit = |reply: Reply<'_>| write_reply(&mut out, reply, is_resp3);
    let all = || commands::all_commands().filter(|command| !command.is_internal());
    let find = |name: &[u8]| {
        commands::find_command(&name.to_ascii_lowercase()).filter(|it| !it.is_internal())
    };
    let what = args.first().map(|what| what.to_ascii_lowercase());
    let specs: Vec<_> = match what.as_deref() {
        None => all().map(Some).collect(),
        Some(b"info") => args[1..].iter().map(|name| find(name)).collect(),
        Some(b"count") => {
            emit(Reply::Integer(i64::try_from(all().count()).unwrap_or(i64::MAX)));
            return out;
        }
        Some(b"getkeys") => {
            let words: Vec<_> = args[1..].iter().map(|arg| arg.to_vec()).collect();
            emit(Reply::Array(command_keys(&words).len()));
            command_keys(&words).into_iter().for_each(|key| emit(Reply::Bulk(key)));
            return out;
        }
        // Other subcommands, such as `DOCS`, only serve interactive help.
        Some(_) => Vec::new(),
    };
    emit(Reply::Array(specs.len()));
    for command in specs {
        let Some(CommandSpec { name, arity, is_write, keys, tips, .. }) = command else {
            emit(Reply::Null);
            continue;
        };
        emit(Reply::Array(10));
        emit(Reply::Bulk(name.as_bytes()));
        emit(Reply::Integer(*arity));
        let flags = [
            Some(if *is_write { "write" } else { "readonly" }),
            keys.is_movable().then_some("movablekeys"),
            // Cluster clients route such a command by its channel.
            (*name == PUBLISH).then_some("pubsub"),
        ];
        emit(Reply::Array(flags.iter().flatten().count()));
        flags.into_iter().flatten().for_each(|flag| emit(Reply::Simple(flag)));
        [keys.first, keys.last, keys.step].into_iter().for_each(|it| emit(Reply::Integer(it)));
        // ACL categories, tips, key specifications and subcommands.
        emit(Reply::Array(0));
        emit(Reply::Array(tips.len()));
        tips.iter().for_each(|tip| emit(Reply::Bulk(tip.as_bytes())));
        emit(Reply::Array(0));
        emit(Reply::Array(0));
    }
    out
}

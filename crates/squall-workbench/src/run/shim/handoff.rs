//! `squall __launch PROGRAM ARG…`, which a server's shell executes in place of an interpreter.
//!
//! Only the shell knows the program's final arguments and environment. This process passes them to
//! squall in the call `launch`. squall then either kills it and uses a warm process, or tells it to
//! execute the program.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::Command;

use squall_world::{Invocation, LaunchCall};

/// The first argument.
pub const SUBCOMMAND: &str = "__launch";
/// The variable that makes the shim of Node.js prepare for running further servers.
const REUSE_VARIABLE: &str = "SQUALL_REUSE";

/// Offers a command to squall, and then executes it. Returns only the reason why it cannot.
#[must_use]
pub fn run(args: &[OsString]) -> io::Error {
    let Some((program, arguments)) = args.split_first() else {
        return io::ErrorKind::InvalidInput.into();
    };
    let mut command = Command::new(program);
    if offer(args).is_some_and(|response| response.ends_with(" 1\n")) {
        command.env(REUSE_VARIABLE, "1");
    }
    command.args(arguments).exec()
}

/// Returns squall's response, unless the command cannot be described, or has no channel.
fn offer(args: &[OsString]) -> Option<String> {
    let text = |word: OsString| word.into_string().ok();
    let env = std::env::vars_os().map(|(name, value)| text(name).zip(text(value)));
    let invocation = Invocation {
        args: args.iter().cloned().map(text).collect::<Option<_>>()?,
        cwd: std::env::current_dir().ok()?,
        env: env.collect::<Option<_>>()?,
    };
    let payload = serde_json::to_string(&LaunchCall::from_this_process(invocation).ok()?).ok()?;

    let mut channel = File::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
    write!(channel, "{} launch\n{payload}", payload.len()).ok()?;
    let mut response = String::new();
    BufReader::new(channel).read_line(&mut response).ok()?;
    Some(response)
}

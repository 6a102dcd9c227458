//! Shows text that is longer than the terminal in the user's pager.

use std::env;
use std::io::{self, IsTerminal, Write};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::SIGINT;
use terminal_size::{Height, terminal_size_of};

use crate::exit::Failure;
use crate::out::print_verbatim;

/// The default options of `less`: show colors, leave the text on the screen, and name the keys.
const LESS_OPTIONS: &str = "-FRX -PsSpace for more, b to go back, q to quit";
/// The shell's exit codes for a command that it cannot execute or find.
const NOT_STARTED: [i32; 2] = [126, 127];

/// Prints `text` to stdout, through `$PAGER` or `less` if it does not fit the terminal. An empty
/// `$PAGER` turns paging off.
pub fn print_paged(text: &str) -> Result<(), Failure> {
    let is_long = terminal_size_of(io::stdout())
        .is_some_and(|(_, Height(rows))| text.lines().count() >= usize::from(rows));
    let is_dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
    let has_reader = io::stdin().is_terminal() && env::var_os("CI").is_none() && !is_dumb;
    if is_long && has_reader && run_pager(text).unwrap_or(false) {
        return Ok(());
    }
    print_verbatim(text)
}

/// Returns whether a pager showed the text.
fn run_pager(text: &str) -> io::Result<bool> {
    let mut command = match env::var_os("PAGER") {
        Some(pager) if pager.is_empty() => return Ok(false),
        Some(pager) => {
            let mut shell = Command::new("/bin/sh");
            shell.arg("-c").arg(pager);
            shell
        }
        None => Command::new("less"),
    };
    let options = env::var("LESS").map_or(LESS_OPTIONS.to_owned(), |own| format!("-R {own}"));
    // `less` would show the symbols as bytes if the locale is not set.
    command.env("LESS", options).env("LESSCHARSET", "utf-8");
    // Ctrl-C belongs to the pager. If it ended squall, the shell and the pager would share the
    // keyboard.
    let is_closed = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register_conditional_default(SIGINT, Arc::clone(&is_closed))?;
    let status = command.stdin(Stdio::piped()).spawn().and_then(|mut pager| {
        // The write fails if the user quits early.
        pager.stdin.take().map(|mut input| writeln!(input, "{}", text.trim_end()));
        pager.wait()
    });
    is_closed.store(true, Ordering::SeqCst);
    Ok(status?.code().is_none_or(|code| !NOT_STARTED.contains(&code)))
}

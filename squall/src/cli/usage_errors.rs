//! Error messages and corrections for invalid command lines.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::CommandFactory;
use clap::error::ErrorKind;
use squall_commands::cli::parse_error_line;
use squall_world::faults::parse_list;

use super::Cli;
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr, shell_quote};
use squall_terminal::suggestions::is_typo;

/// Reports a usage error in one line and returns exit code 64, overriding clap's default. Help and
/// version requests return 0.
pub(crate) fn report_usage_error(error: &clap::Error, args: &[OsString]) -> ExitCode {
    match error.kind() {
        ErrorKind::DisplayHelp => {
            super::help::print(args).map_or_else(|it| it.report(), |()| ExitCode::SUCCESS)
        }
        _ if args.get(1).is_some_and(|it| it == "help") && super::help::is_page(&args[2..]) => {
            super::help::print_page(&args[2..])
                .map_or_else(|it| it.report(), |()| ExitCode::SUCCESS)
        }
        ErrorKind::DisplayVersion => match error.print() {
            Err(why) if why.kind() != std::io::ErrorKind::BrokenPipe => Failure::from(why).report(),
            _ => ExitCode::SUCCESS,
        },
        _ => Failure::usage(parse_error_line(error, &Cli::command())).report(),
    }
}

/// Replaces Unicode dashes before a known flag with ASCII hyphens. Such dashes are common in pasted
/// text.
pub(crate) fn normalize_dashes(args: Vec<OsString>) -> Vec<OsString> {
    let command = Cli::command();
    let mut flags: Vec<String> = Vec::new();
    for verb in command.get_subcommands() {
        flags.extend(verb.get_arguments().filter_map(|arg| arg.get_long()).map(str::to_owned));
    }
    flags.push("faults".to_owned());
    let is_dash = |c: char| matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}');
    let mut is_over = false;
    let mend = |arg: OsString| {
        is_over |= arg == "--";
        let Some(text) = arg.to_str().filter(|_| !is_over) else { return arg };
        let name = text.trim_start_matches(is_dash);
        let dashes = &text[..text.len() - name.len()];
        let flag = name.split('=').next().unwrap_or(name);
        let is_short = ["w", "n"].contains(&flag);
        if dashes.is_ascii() || !(is_short || flags.iter().any(|known| known == flag)) {
            return arg;
        }
        let dashes = if is_short { "-" } else { "--" };
        print_stderr(&format!(
            "squall: {text:?} starts with a Unicode dash; treating it as {dashes}{name}"
        ));
        OsString::from(format!("{dashes}{name}"))
    };
    args.into_iter().map(mend).collect()
}

/// Flags that take a comma-separated list.
const LIST_FLAGS: &[&str] = &[
    "--nemesis",
    "--faults",
    "--nodes",
    "--consistency-models",
    "--consistency",
    "--members",
    "--vary",
];

/// Removes spaces around the commas in a list, so that `--nemesis partition, kill` is parsed as one
/// list rather than two arguments.
pub(crate) fn normalize_lists(args: Vec<OsString>) -> Vec<OsString> {
    let mut mended: Vec<OsString> = Vec::with_capacity(args.len());
    let (mut is_over, mut is_list) = (false, false);
    for arg in args {
        is_over |= arg == "--";
        let Some(text) = arg.to_str().filter(|_| !is_over) else {
            is_list = false;
            mended.push(arg);
            continue;
        };
        let before = mended.last().and_then(|last| last.to_str()).unwrap_or_default();
        let goes_on = is_list && (before.ends_with(',') || text.starts_with(','));
        if goes_on && !text.starts_with('-') {
            let whole = format!("{before}{}", trim_items(text));
            mended.pop();
            mended.push(whole.into());
            continue;
        }
        is_list = LIST_FLAGS.contains(&before) && !text.starts_with('-')
            || text.split_once('=').is_some_and(|(flag, _)| LIST_FLAGS.contains(&flag));
        mended.push(if is_list { trim_items(text).into() } else { arg });
    }
    mended
}

fn trim_items(list: &str) -> String {
    list.split(',').map(str::trim).collect::<Vec<_>>().join(",")
}

/// Returns an error message if faults are separated by spaces instead of commas. Otherwise the
/// second fault would be passed to the node as an argument and never injected.
pub(crate) fn check_fault_separators(args: &[OsString]) -> Option<String> {
    let ours = args.iter().take_while(|arg| *arg != "--").filter_map(|arg| arg.to_str());
    let ours: Vec<&str> = ours.collect();
    let at = ours.iter().position(|arg| *arg == "--nemesis")?;
    let faults = ours[at + 1..].iter().take_while(|arg| !arg.is_empty() && parse_list(arg).is_ok());
    let faults: Vec<&str> = faults.map(|arg| arg.trim_matches(',')).collect();
    (faults.len() > 1)
        .then(|| format!("separate faults with commas: --nemesis {}", faults.join(",")))
}

/// Returns an error message if `--command` is followed by flags of that command, as in
/// `--command python3 -m unittest`. Otherwise they would be reported as squall's own.
pub(crate) fn check_command_quotes(args: &[OsString]) -> Option<String> {
    let words: Vec<&str> = args.iter().filter_map(|arg| arg.to_str()).collect();
    let at =
        words.iter().take_while(|word| **word != "--").position(|word| *word == "--command")?;
    let (program, rest) = words[at + 1..].split_first()?;
    if program.starts_with('-') || program.contains(' ') {
        return None;
    }

    // The command presumably extends to the next flag that is, or resembles, one of the verb's.
    let cli = Cli::command();
    let verb = cli.find_subcommand(words.get(1)?)?;
    let mut flags = vec!["help"];
    for arg in verb.get_arguments() {
        flags.extend(arg.get_long().into_iter().chain(arg.get_all_aliases().into_iter().flatten()));
    }
    let is_own = |word: &str| {
        let name = word.strip_prefix("--").and_then(|flag| flag.split('=').next());
        word == "-h" || name.is_some_and(|name| is_typo(name, &flags))
    };
    let arguments: Vec<&str> = rest.iter().copied().take_while(|word| !is_own(word)).collect();

    let flag = arguments.iter().find(|word| word.starts_with('-') && **word != "--")?;
    let quoted = arguments.iter().map(|word| shell_quote(word));
    let command = quoted.fold((*program).to_owned(), |command, word| format!("{command} {word}"));
    let message = format!(
        "unexpected {flag}: if it belongs to the command, put quotes around the whole command, as \
         in --command {}",
        shell_quote(&command)
    );
    flags.contains(&"command").then(|| escape_for_display(&message).into_owned())
}

//! One-line messages for invalid command lines.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use squall_terminal::suggestions::unknown_name_message;

/// Flags that users may expect, each with the reason why it is not supported.
const UNSUPPORTED_FLAGS: &[(&str, &str)] =
    &[("--compat-latency", "each message is delayed independently and never waits for another")];

/// Formats an error from the parser of `command` as a single line.
#[must_use]
pub fn parse_error_line(error: &clap::Error, command: &clap::Command) -> String {
    let of = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => Some(text.as_str()),
        _ => None,
    };
    match (error.kind(), of(ContextKind::InvalidArg), of(ContextKind::InvalidSubcommand)) {
        (ErrorKind::UnknownArgument, Some(flag), _) if flag.starts_with('-') => {
            if let Some((_, why)) = UNSUPPORTED_FLAGS.iter().find(|(known, _)| *known == flag) {
                return format!("unsupported flag {flag}: {why}");
            }
            let near = of(ContextKind::SuggestedArg);
            let hint = near.map_or_else(String::new, |near| format!(" did you mean {near}?"));
            format!("unknown flag {flag};{hint} --help lists all flags")
        }
        (ErrorKind::UnknownArgument, Some(arg), _) => {
            format!("unexpected argument {arg:?}")
        }
        (ErrorKind::InvalidSubcommand, _, Some(verb)) => {
            let verbs = command.get_subcommands().filter(|verb| !verb.is_hide_set());
            let mut verbs: Vec<_> = verbs.map(clap::Command::get_name).collect();
            verbs.sort_unstable();
            unknown_name_message("command", verb, &verbs)
        }
        _ => {
            let text = error.to_string();
            let lines = text.lines().map(str::trim).take_while(|line| !line.is_empty());
            let text = lines.collect::<Vec<_>>().join(" ");
            text.trim_start_matches("error: ").to_owned()
        }
    }
}

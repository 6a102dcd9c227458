//! `squall completions` and `squall man`, which are generated from the definitions of the commands.

use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Command, CommandFactory, ValueHint};
use clap_complete::Shell;
use squall_terminal::exit::Failure;
use squall_terminal::files::{self, OutputKind};
use squall_terminal::out::{print_stdout, print_verbatim};
use squall_workbench::nodes::NODES;
use squall_workbench::workloads::WORKLOADS;
use squall_world::faults::FAULTS;

use super::Cli;

pub(super) const COMPLETIONS_EXAMPLES: &str = "\
Examples:
  source <(squall completions zsh)       in ~/.zshrc, after compinit
  eval \"$(squall completions bash)\"      in ~/.bashrc
  squall completions fish | source       in ~/.config/fish/config.fish";

pub(super) const MAN_EXAMPLES: &str = "\
Examples:
  squall man ~/.local/share/man/man1     then: man squall, man squall-hunt";

/// The generator starts each page with this definition of an apostrophe.
const MAN_PAGE: OutputKind = OutputKind {
    writer: "squall man",
    description: "a manual page",
    is_own: |text| text.starts_with(".ie \\n(.g .ds Aq \\(aq\n.el .ds Aq '\n.TH squall"),
};

/// Prints the completion script.
pub(crate) fn print_completions(shell: Shell) -> Result<u8, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut documented_command(), "squall", &mut script);
    print_verbatim(&String::from_utf8_lossy(&script)).map(|()| 0)
}

/// Writes one page for each command.
pub(crate) fn write_man_pages(dir: &Path) -> Result<u8, Failure> {
    let failed = |error| Failure::cannot_create(format!("{}: {error}", dir.display()));
    let pages = render_man_pages().map_err(failed)?;
    for (name, _) in &pages {
        MAN_PAGE.check_fixed_name(&dir.join(name))?;
    }

    fs::create_dir_all(dir).map_err(failed)?;
    for (name, text) in pages {
        files::replace(&dir.join(name), &text).map_err(failed)?;
    }
    print_stdout(&format!("Wrote squall.1 and a page for each command to {}.", dir.display()))?;
    Ok(0)
}

/// Returns the name and the text of each page.
fn render_man_pages() -> io::Result<Vec<(OsString, Vec<u8>)>> {
    let staging = tempfile::tempdir()?;
    clap_mangen::generate_to(documented_command(), staging.path())?;

    let mut pages = Vec::new();
    for page in fs::read_dir(staging.path())? {
        let page = page?;
        pages.push((page.file_name(), fs::read(page.path())?));
    }
    Ok(pages)
}

/// Returns the public commands, with the known values of their arguments. The real parser does not
/// list those, because it also accepts lists, abbreviations and paths.
fn documented_command() -> Command {
    let all = Cli::command().mut_subcommand("hunt", squall_commands::cli::hunt::group_by_subject);
    let public = all.get_subcommands().filter(|it| !it.is_hide_set()).map(|command| {
        let name = command.get_name().to_owned();
        with_known_values(command.clone(), &name)
    });
    Command::new("squall")
        .version(env!("CARGO_PKG_VERSION"))
        .about(all.get_about().cloned().unwrap_or_default())
        .after_help(super::help::EXAMPLES)
        .subcommands(public)
}

/// Adds the known values to `command`, which is the top-level command `top` or lies below it.
fn with_known_values(command: Command, top: &str) -> Command {
    let describe = |arg: Arg| {
        // The man pages would omit the descriptions of flags that `-h` hides.
        let arg = arg.hide_short_help(false);
        let values = known_values(top, arg.get_id().as_str());
        let kind = arg.get_value_names().and_then(<[_]>::first).map(|name| name.as_str());
        match kind {
            _ if !values.is_empty() => arg.value_parser(PossibleValuesParser::new(values)),
            Some("DIR") => arg.value_hint(ValueHint::DirPath),
            Some("FILE" | "[NODE=]FILE" | "RUN") => arg.value_hint(ValueHint::AnyPath),
            _ => arg,
        }
    };
    command.mut_args(describe).mut_subcommands(|inner| with_known_values(inner, top))
}

fn known_values(top: &str, id: &str) -> Vec<PossibleValue> {
    let described = |(name, help): (String, String)| PossibleValue::new(name).help(help);
    match (top, id) {
        (_, "words" | "workload") => {
            WORKLOADS.iter().map(|it| PossibleValue::new(it.name).help(it.help)).collect()
        }
        (_, "nemesis") => {
            FAULTS.iter().map(|it| PossibleValue::new(it.name).help(it.help)).collect()
        }
        (_, "implementation") => NODES.iter().map(|it| it.name.into()).collect(),
        (_, "language") => squall_learn::new::language_names().map(Into::into).collect(),
        ("learn", "lesson" | "session") => squall_learn::lesson_names().map(described).collect(),
        ("learn", "path") => squall_learn::path_names().map(Into::into).collect(),
        ("demo", "name") => squall_commands::demo::names().into_iter().map(Into::into).collect(),
        ("doc", "folder") => {
            squall_commands::doc::topic_names().into_iter().map(Into::into).collect()
        }
        ("run", "system") => {
            crate::systems::system_summaries().into_iter().map(described).collect()
        }
        _ => Vec::new(),
    }
}

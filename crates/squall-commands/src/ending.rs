//! The end of a report: where its run is saved, the commands that examine it, and the next step.
//!
//! The run's path appears once. Each command is complete, comes last on its line so that it can be
//! pasted, and is labelled with its own name.

use std::path::Path;

use squall_terminal::exit::Failure;
use squall_terminal::out::{COLUMNS, Painter, print_report_in_parts, quote_path};

use crate::hunt::{write_command_row, write_row};
use crate::runs;
use crate::test::report::MARGIN;

/// The run directory of a command without `--store`.
const DEFAULT_STORE: &str = "store";
const LATEST: &str = "latest";

/// A report for people.
pub(crate) struct ReportText {
    pub(crate) body: String,
    /// The next steps and the closing line, which a terminal always shows last.
    pub(crate) ending: String,
}

impl ReportText {
    pub(crate) fn into_string(self) -> String {
        self.body + &self.ending
    }

    pub(crate) fn print(&self) -> Result<(), Failure> {
        print_report_in_parts(None, &|| (self.body.clone(), self.ending.clone()))
    }
}

/// Prints a report that takes a while to format. Its headline appears at once.
pub(crate) fn print_slow(headline: &str, format: &dyn Fn() -> ReportText) -> Result<(), Failure> {
    print_report_in_parts(Some(headline), &|| {
        let ReportText { body, ending } = format();
        (body, ending)
    })
}

/// How the commands in a report name its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunNaming {
    /// As `latest` if it is the latest run, and otherwise by its path.
    Latest,
    /// By its path, because more runs may be saved before the report is read.
    Path,
}

impl RunNaming {
    /// Returns the argument that selects the run in `dir`, quoted for the shell.
    pub(crate) fn name(self, dir: &Path) -> String {
        let Some(run) = dir.canonicalize().ok().filter(|_| self == Self::Latest) else {
            return quote_path(dir);
        };
        let is_latest_in = |store: &Path| {
            let link = runs::resolve_link_files(&store.join(LATEST));
            link.canonicalize().is_ok_and(|latest| latest == run)
        };
        if is_latest_in(Path::new(DEFAULT_STORE)) {
            return LATEST.to_owned();
        }

        // Runs are saved in `STORE/WORKLOAD/TIME`.
        match dir.ancestors().nth(2).filter(|store| !store.as_os_str().is_empty()) {
            Some(store) if is_latest_in(store) => quote_path(&store.join(LATEST)),
            _ => quote_path(dir),
        }
    }
}

/// A command that a report offers.
pub(crate) struct Offer {
    subcommand: &'static str,
    /// The words that follow the subcommand in a sentence, as in "view in a browser". May be empty.
    purpose: &'static str,
    arguments: String,
}

impl Offer {
    pub(crate) fn new(
        subcommand: &'static str,
        purpose: &'static str,
        arguments: impl Into<String>,
    ) -> Self {
        Self { subcommand, purpose, arguments: arguments.into() }
    }

    pub(crate) fn command(&self) -> String {
        format!("squall {} {}", self.subcommand, self.arguments)
    }
}

/// Appends the path of a run, and lists those of `files` that it has.
pub(crate) fn write_location(dir: &Path, files: &[&str], out: &mut String) {
    write_command_row("saved in", &quote_path(dir), out);
    let files = Vec::from_iter(files.iter().copied().filter(|file| dir.join(file).exists()));
    if !files.is_empty() {
        write_row("files", &files.join(", "), out);
    }
}

/// Appends a row for each command. The purposes are left out if one would make a row too long.
pub(crate) fn write_offers(offers: &[Offer], out: &mut String) {
    let explained = || offers.iter().filter(|offer| !offer.purpose.is_empty());
    let width = explained().map(|offer| offer.purpose.len() + ":  ".len()).max().unwrap_or(0);
    let has_room = explained().all(|offer| MARGIN + width + offer.command().len() <= COLUMNS);

    for offer in offers {
        let mut text = offer.command();
        if has_room && !offer.purpose.is_empty() {
            text = format!("{:width$}{text}", format!("{}:", offer.purpose));
        }
        write_command_row(offer.subcommand, &text, out);
    }
}

/// Appends the step to take now, and the lines of its command.
pub(crate) fn write_next(step: &str, command: &[String], out: &mut String) {
    write_advice(&format!("{step}:"), out);
    for line in command {
        write_command_row("", line, out);
    }
}

/// Appends a next step that has no command.
pub(crate) fn write_advice(step: &str, out: &mut String) {
    let paint = Painter::stdout();
    out.push_str(&format!("  {} {}\n", paint.bold("next      "), paint.bold(step)));
}

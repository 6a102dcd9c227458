//! The `squall doctor` command, which checks this machine for the requirements of squall and its
//! nodes, and suggests fixes.

use std::env;
use std::fs::{self, File};
use std::io::IsTerminal;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use serde_json::json;
use squall_servers::{Unavailable, check_backend, check_power_loss};
use squall_world::knobs::Backend;

use crate::cli::{DoctorArgs, SERVE_PORT};
use squall_terminal::exit::{ENVIRONMENT, Failure};
use squall_terminal::out::{
    Painter, escape_for_display, format_thousands, is_interactive, print_stdout,
};

mod languages;

pub(crate) use self::languages::query_version;

/// The result of one check.
#[derive(Clone, Debug)]
struct CheckResult {
    name: &'static str,
    state: CheckStatus,
    /// Description of the result.
    text: String,
    /// Suggested fix, if any.
    help: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CheckStatus {
    Ok,
    /// An optional feature is unavailable.
    Unavailable,
    /// A requirement is missing, so squall cannot run.
    Missing,
}

impl CheckResult {
    fn ok(name: &'static str, text: impl Into<String>) -> Self {
        Self { name, state: CheckStatus::Ok, text: text.into(), help: None }
    }

    fn problem(
        state: CheckStatus,
        name: &'static str,
        text: impl Into<String>,
        help: &str,
    ) -> Self {
        Self { name, state, text: text.into(), help: Some(help.to_owned()) }
    }
}

/// Runs all checks and prints the results.
pub fn run(args: &DoctorArgs) -> Result<u8, Failure> {
    let mut all = vec![
        check_run_dir(Path::new(&args.store)),
        check_data_dirs(),
        check_open_file_limit(),
        check_procfs(),
        check_port(),
    ];
    all.extend([check_terminal(), check_locale()]);
    all.extend(languages::check_languages());
    all.extend(check_backends());
    let is_able = all.iter().all(|found| found.state != CheckStatus::Missing);
    let exit = if is_able { 0 } else { ENVIRONMENT };
    print_stdout(&if args.json {
        format_json_lines(&all, exit)
    } else {
        format_text(&all, is_able)
    })?;
    Ok(exit)
}

fn format_text(all: &[CheckResult], is_able: bool) -> String {
    let paint = Painter::stdout();
    let mut text = String::new();
    for CheckResult { name, state, text: what, help } in all {
        let mark = match state {
            CheckStatus::Ok => paint.success("✓ ok     "),
            CheckStatus::Unavailable => paint.warning("– absent "),
            CheckStatus::Missing => paint.failure("✗ missing"),
        };
        text.push_str(&format!("  {mark}  {name:<12} {}\n", escape_for_display(what)));
        if let Some(help) = help {
            text.push_str(&format!("{:26}{}\n", "", paint.faint(&escape_for_display(help))));
        }
    }
    let last = if is_able {
        "squall works here; try: squall test broadcast"
    } else {
        "squall cannot run here yet; see the missing items above"
    };
    format!("{text}\n{last}\n")
}

fn format_json_lines(all: &[CheckResult], exit: u8) -> String {
    let line = |found: &CheckResult| {
        let CheckResult { name, state, text, help } = found;
        let state = match state {
            CheckStatus::Ok => "ok",
            CheckStatus::Unavailable => "without",
            CheckStatus::Missing => "missing",
        };
        json!({ "v": 1, "type": "found", "name": name, "state": state, "text": text, "help": help })
    };
    let verdict = json!({ "v": 1, "type": "verdict", "verb": "doctor", "exit": exit });
    let lines = all.iter().map(line).chain([verdict]);
    lines.map(|line| line.to_string()).collect::<Vec<_>>().join("\n")
}

/// Checks that runs can be saved. The directory need not exist yet, and is not created.
fn check_run_dir(dir: &Path) -> CheckResult {
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let nearest = absolute.ancestors().find(|path| path.exists()).unwrap_or(&absolute);
    let label = dir.display();
    match check_writable(nearest) {
        Ok(()) => CheckResult::ok("store", format!("runs can be saved in {label}")),
        Err(error) => {
            let text = format!("runs cannot be saved in {label}: {}: {error}", nearest.display());
            CheckResult::problem(
                CheckStatus::Missing,
                "store",
                text,
                "choose a different directory with --store DIR",
            )
        }
    }
}

/// Checks that temporary data directories can be created for node processes.
fn check_data_dirs() -> CheckResult {
    let dir = env::temp_dir();
    match check_writable(&dir) {
        Ok(()) => {
            CheckResult::ok("homes", format!("nodes can store their files in {}", dir.display()))
        }
        Err(error) => {
            let text = format!("nodes cannot store their files in {}: {error}", dir.display());
            CheckResult::problem(
                CheckStatus::Missing,
                "homes",
                text,
                "set TMPDIR to a writable directory",
            )
        }
    }
}

fn check_writable(dir: &Path) -> std::io::Result<()> {
    let file: PathBuf = dir.join(format!(".squall-doctor-{}", std::process::id()));
    File::create_new(&file)?;
    fs::remove_file(file)
}

/// Recommended minimum for the open file limit. Node processes quickly exhaust a lower one.
const OPEN_FILES_MIN: u64 = 1_024;

/// Checks the limit after raising it, as every command that needs many files does.
fn check_open_file_limit() -> CheckResult {
    let problem = |text: String| {
        let help = "raise the hard limit, which ulimit -Hn shows, to 4096 or more";
        CheckResult::problem(CheckStatus::Unavailable, "open files", text, help)
    };
    match rlimit::increase_nofile_limit(crate::servers::OPEN_FILES_TARGET) {
        Ok(limit) if limit >= OPEN_FILES_MIN => {
            CheckResult::ok("open files", format!("up to {} at a time", format_thousands(limit)))
        }
        Ok(limit) => problem(format!("at most {limit} at a time, too few for large clusters")),
        Err(error) => problem(format!("cannot raise the limit: {error}")),
    }
}

fn check_procfs() -> CheckResult {
    if Path::new("/proc/self/stat").is_file() {
        return CheckResult::ok("/proc", "all processes started by nodes can be tracked");
    }
    let text = "processes that leave their node's process group will not be stopped";
    CheckResult::problem(
        CheckStatus::Unavailable,
        "/proc",
        text,
        "use Linux, or avoid starting daemons from nodes",
    )
}

/// Checks the back ends of `squall test --cluster`.
fn check_backends() -> Vec<CheckResult> {
    let namespaces = check_backend(Backend::Namespaces);
    let power = namespaces.clone().and_then(|()| check_power_loss(Backend::Namespaces));
    let remedy = "use the development container (squall help simulation on-a-mac); nodes and \
                  servers in Python, Node.js or Go do not need it";
    let layer = squall_servers::Simulation::check().map_err(|why| Unavailable { why, remedy });
    let (power, power_text) = match power {
        Err(_) if layer.is_ok() => {
            (Ok(()), "--cluster can discard unsynced writes in virtual time")
        }
        power => (power, "--cluster can discard unsynced writes"),
    };
    let layer_text = squall_servers::Simulation::caveat()
        .unwrap_or_else(|| "--clock virtual can run any program or server".to_owned());
    let checks = [
        ("simulation", layer, &*layer_text),
        (Backend::Namespaces.name(), namespaces, "--cluster can run any server"),
        ("power", power, power_text),
        (
            Backend::Compose.name(),
            check_backend(Backend::Compose),
            "--cluster can run Compose files in real time",
        ),
        (
            Backend::Proxies.name(),
            check_backend(Backend::Proxies),
            "--cluster can use loopback proxies",
        ),
    ];
    let result = |(name, check, text): (_, Result<(), Unavailable>, &str)| match check {
        Ok(()) => CheckResult::ok(name, text),
        Err(it) => CheckResult::problem(CheckStatus::Unavailable, name, it.why, it.remedy),
    };
    checks.into_iter().map(result).collect()
}

fn check_port() -> CheckResult {
    let free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    match (free(SERVE_PORT), free(0)) {
        (Ok(_), _) => CheckResult::ok("port", format!("{SERVE_PORT} is free for squall serve")),
        (Err(error), Ok(_)) => {
            let text = format!("{SERVE_PORT} cannot be used: {error}");
            CheckResult::problem(
                CheckStatus::Unavailable,
                "port",
                text,
                "squall serve -p 0 uses any free port",
            )
        }
        (Err(error), Err(_)) => {
            let text = format!("this machine cannot listen on 127.0.0.1: {error}");
            CheckResult::problem(
                CheckStatus::Missing,
                "port",
                text,
                "check that the loopback interface is up",
            )
        }
    }
}

fn check_terminal() -> CheckResult {
    let name = "terminal";
    if is_interactive(&std::io::stdout()) {
        return CheckResult::ok(name, "colors and a progress line are shown");
    }
    let (text, help) = if std::io::stdout().is_terminal() {
        ("plain text: CI, NO_COLOR or TERM=dumb is set", "unset them to enable colors")
    } else {
        ("plain text: the output is not a terminal", "run squall in a terminal to enable colors")
    };
    CheckResult::problem(CheckStatus::Unavailable, name, text, help)
}

/// Checks that the locale can display the symbols used in diagrams and verdicts.
fn check_locale() -> CheckResult {
    let set = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().filter_map(|name| env::var(name).ok());
    let locale = set.into_iter().find(|value| !value.is_empty()).unwrap_or_default();
    let is_utf8 = locale.to_ascii_lowercase().replace('-', "").contains("utf8");
    if is_utf8 {
        return CheckResult::ok("letters", format!("✓ ✗ → can be displayed ({locale})"));
    }
    let text = "the locale is not UTF-8, so ✓ ✗ → may not display correctly";
    CheckResult::problem(
        CheckStatus::Unavailable,
        "letters",
        text,
        if cfg!(target_os = "macos") { "export LANG=en_US.UTF-8" } else { "export LANG=C.UTF-8" },
    )
}

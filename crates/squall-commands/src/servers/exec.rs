//! `squall replay --at TIME --exec COMMAND`: looks inside a simulated cluster at one moment.

use std::io::{IsTerminal, Write};

use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{escape_for_display, print_stderr, print_stdout};
use squall_terminal::stop;
use squall_terminal::suggestions::unknown_name_message;
use squall_world::{ClockKind, Plan};

use crate::servers::simulation;
use crate::test::parse_seconds_as_ms;

/// Prints the command's output, and returns its exit code. The saved run is not changed.
pub(crate) fn run(plan: &Plan, at: &str, node: Option<&str>, command: &str) -> Result<u8, Failure> {
    if !plan.has_servers() || plan.clock != ClockKind::Virtual {
        return Err(Failure::usage("--exec needs a run of a cluster file in virtual time"));
    }
    let names: Vec<&str> = plan.nodes.iter().map(String::as_str).collect();
    let find = |name| {
        let index = names.iter().position(|it| *it == name);
        index.ok_or_else(|| Failure::usage(unknown_name_message("node", name, &names)))
    };
    let node = node.map(find).transpose()?;
    let at_ms = parse_seconds_as_ms("--at", at, 0)?;
    super::replay_inputs::warn_about_variables(plan)?;
    stop::install_handler();
    let output = match simulation::inspect(plan.clone(), at_ms, node, command) {
        _ if stop::is_requested() => return Ok(INTERRUPTED),
        output => output?,
    };
    if let Some(ms) = output.run_ended_ms {
        print_stderr(&format!(
            "squall: --at {} is after the end of the run at {}.{:03} s; the servers were idle from \
             then on",
            escape_for_display(at),
            ms / 1_000,
            ms % 1_000
        ));
    }
    if std::io::stdout().is_terminal() {
        for line in String::from_utf8_lossy(&output.bytes).lines() {
            print_stdout(&Vec::from_iter(line.split('\t').map(escape_for_display)).join("\t"))?;
        }
    } else {
        // A closed pipe, as with `| head`, is not an error.
        std::io::stdout().write_all(&output.bytes).ok();
    }
    output.exit.map_err(Failure::environment)
}

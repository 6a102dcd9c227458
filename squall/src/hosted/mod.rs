//! `squall run --bin`: runs a node that uses standard input and output as a cluster on real
//! sockets.
//!
//! **Internal to squall.** It runs a user's node. For squall's own systems, see `squall-cluster`;
//! for third-party servers, see `squall-servers`.
//!
//! ```text
//!                 ┌─ member n1 ──────────────┐
//! curl ── HTTP ──▶│ switch ◀── stdio ──▶ node │
//!                 └──┬────────────┬──────────┘
//!          JSON lines│over TCP    │
//!              other members   lin-kv, seq-kv, lww-kv, lin-tso
//! ```
//!
//! It has no supervisor of its own: the members run as real servers under `squall play --cluster`.

mod compose;
mod http;
mod links;
mod local;
mod member;
mod switch;

use std::path::PathBuf;

use squall_cluster::RunArgs;
use squall_commands::test::resolve_command;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_verbatim;
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::workloads::{self, WORKLOADS, Workload};

pub(crate) use self::member::{serve_service, serve_services};

/// The first member's HTTP port, unless `--port` is given.
const PORT: u16 = 8001;
/// The port on which members reach each other, and the services, inside containers.
const PEER_PORT: u16 = 17_001;
/// Maximum number of members on one machine.
const NODES_MAX: u16 = 25;

/// The user's program.
struct Program {
    path: PathBuf,
    args: Vec<String>,
    workload: &'static Workload,
}

/// Runs the program `bin` as the flags describe, and returns the exit code.
///
/// # Errors
/// Fails if the flags are invalid, or if the program does not start or exits.
pub(crate) fn run(bin: &str, args: &RunArgs) -> Result<u8, Failure> {
    let name = args.workload.as_deref().unwrap_or_default();
    let workload = workloads::find(name).ok_or_else(|| {
        let known: Vec<_> = WORKLOADS.iter().map(|workload| workload.name).collect();
        Failure::usage(unknown_name_message("workload", name, &known))
    })?;
    let (path, words) = resolve_command(bin, &args.args)?;
    let program = Program { path, args: words, workload };
    let port = match args.port[..] {
        [] => PORT,
        [port] if port.checked_add(args.node_count).is_some() => port,
        _ => return Err(Failure::usage("--port: expected one port, with room for all members")),
    };
    if !(1..=NODES_MAX).contains(&args.node_count) {
        return Err(Failure::usage(format!("--node-count must be between 1 and {NODES_MAX}")));
    }
    match &args.me {
        _ if args.print_compose => {
            print_verbatim(&compose::render_compose_file(&program, args.node_count, port)?)
                .map(|()| 0)
        }
        Some(me) => member::run(&program, args, me),
        None => local::run(&program, args, port),
    }
}

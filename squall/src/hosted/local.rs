//! Runs all members on this machine. They are real servers for `squall play --cluster`, which
//! supplies the page and the faults.

use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::{env, fs};

use clap::Parser;
use serde_json::Value;
use squall_cluster::RunArgs;
use squall_commands::cli::{Cli, Verb};
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, shell_quote};

use crate::hosted::http::request_types;
use crate::hosted::{PEER_PORT, Program, member};

/// The candidates for `--port 0`. They lie below the range that the system assigns, where any new
/// socket could take a member's port before that member starts, or while it is down.
const PORTS: Range<u16> = 10_000..30_000;

/// Returns a random port for the first member. A member whose port is in use gets another one.
fn draw_port() -> u16 {
    let [low, high, ..] = RandomState::new().hash_one(()).to_le_bytes();
    PORTS.start + u16::from_le_bytes([low, high]) % (PORTS.end - PORTS.start)
}

pub(crate) fn run(program: &Program, args: &RunArgs, port: u16) -> Result<u8, Failure> {
    let port = if port == 0 { draw_port() } else { port };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let services = listener.local_addr()?;
    let _services = member::start_services(listener)?;

    // Braces are doubled, so that they do not start placeholders.
    let quoted = |arg: &str| shell_quote(arg).replace('{', "{{").replace('}', "}}");
    let data = match &args.data {
        Some(data) => quoted(&std::path::absolute(data)?.to_string_lossy()) + "/{name}",
        None => "{dir}".to_owned(),
    };
    let command = format!(
        "{} run --bin {} -w {} --me {{name}} --members {{members}} --listen \
         {{ip}}:{{port}},{{ip}}:{{peer_port}} --services {services} --data {data} -- {}",
        quoted(&env::current_exe()?.to_string_lossy()),
        quoted(&program.path.to_string_lossy()),
        program.workload.name,
        program.args.iter().map(|arg| quoted(arg)).collect::<Vec<_>>().join(" "),
    );
    // A JSON string is also valid TOML.
    let text = format!(
        "workload = {:?}\nclient = \"node\"\n[nodes.n]\ncount = {}\nport = {port}\npeer_port = \
         {PEER_PORT}\nrun = {}\n",
        program.workload.name,
        args.node_count,
        Value::from(command)
    );
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("cluster.toml");
    fs::write(&file, text)?;

    let requests: Vec<_> =
        request_types(program.workload).iter().map(|it| format!("/{it}")).collect();
    print_stderr(&format!(
        "POST JSON to {}; squall doc {} lists the fields",
        requests.join(", "),
        program.workload.name
    ));
    let (file, page) = (file.to_string_lossy(), args.page.map(|port| format!("--page={port}")));
    let words = ["squall", "play", "--cluster", &file, "--network=proxies", "--keep-ports"];
    let words = words.into_iter().chain(["--rate=0", "--time-limit=24h"]).chain(page.as_deref());
    let switches = [args.no_page.then_some("--no-page"), args.no_open.then_some("--no-open")];
    match Cli::try_parse_from(words.chain(switches.into_iter().flatten())).map(|cli| cli.verb) {
        Ok(Some(Verb::Play(args))) => squall_commands::play::run(*args),
        other => unreachable!("the flags are valid: {other:?}"),
    }
}

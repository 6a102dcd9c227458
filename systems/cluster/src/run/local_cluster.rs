//! Runs all members on this machine, with their web page and terminal commands.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, IsTerminal, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use super::System;
use super::addresses::{Ports, allocate_ports};
use super::workers;
use crate::args::RunArgs;
use crate::members::{Launch, Members};
use crate::{Endpoint, PageArgs, Profile};
use squall_page::commands::is_exit;
use squall_page::{self as page, Port, SourceHandle};
use squall_terminal::browser::describe_page;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, print_stdout, quote_path, shell_quote};
use squall_terminal::stop;

/// How long to wait for the members to start listening.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for the first leader, which is needed only for the startup message.
const LEADER_TIMEOUT: Duration = Duration::from_secs(3);
/// How often to retry reading from the terminal, which fails in a background job.
const STDIN_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Starts all members and supervises them until they exit.
pub(super) fn run(system: &'static System, args: &RunArgs) -> Result<u8, Failure> {
    if let Some(dir) = &args.trace
        && fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some())
    {
        let text =
            format!("--trace {}: the directory is not empty; choose a new one", dir.display());
        return Err(Failure::cannot_create(text));
    }
    let data = system.data_dir(args);
    let is_new = !super::has_members(&data);
    let ports = allocate_ports(system, args)?;
    let profile = Profile { name: system.name, clients: &system.clients, panel: system.panel };
    let (members, watch) = Members::start(profile, build_launches(system, args, &ports)?)?;
    if let Some(code) = watch.wait_until_reachable(READY_TIMEOUT) {
        // The member has already printed its error.
        return Ok(code);
    }
    let page = PageArgs { page: args.page, no_page: args.no_page, no_open: args.no_open };
    let mut text = start_page_server(&members, profile, page)?;
    watch.wait_for_leader(LEADER_TIMEOUT);
    let leader =
        members.describe_leaders().unwrap_or_else(|| "No leader has been elected yet.".to_owned());
    let workers = match system.worker.is_some() && !args.no_workers {
        true => workers::start(system.name, &ports)?,
        false => Vec::new(),
    };
    text.push_str(&format!("{leader}\n\n{}", format_members(system, args, &ports)));
    if is_new {
        let data = quote_path(&data);
        text.push_str(&format!("\nThis is a new, empty cluster: {data} had no data.\n"));
    }
    text.push_str(&workers::format_workers(&workers));
    text.extend(format_first_request(system, &ports[0]).map(|lines| format!("\n{lines}")));
    text.push_str(&format!(
        // Scripts wait for the first words, which show that the cluster has started.
        "\nType what to do: kill n2, start n2, cut n1 n3, heal, {}, status.\nPress Ctrl-C to \
         stop the members. Their data is kept.",
        system.clients.example
    ));
    print_stdout(&text)?;
    members.set_workers(workers);
    members.discard_pending_events();
    spawn_command_reader(members);
    let code = watch.run_until_shutdown();
    args.trace.as_deref().map_or(Ok(()), merge_traces)?;
    Ok(code)
}

/// Starts the page if it is wanted, and returns a line with its address.
pub(super) fn start_page_server(
    members: &Members,
    profile: Profile,
    args: PageArgs,
) -> Result<String, Failure> {
    if args.no_page {
        return Ok(String::new());
    }
    let (panel, source) = (profile.panel.map(|panel| (panel.script, panel.style)), members.clone());
    let port = args.page.map_or(Port::Usual, Port::Exactly);
    match page::serve_with_panel(port, SourceHandle::start(move || Ok(source))?, panel) {
        Ok(address) => Ok(describe_page(&address, "the cluster") + "\n"),
        // The page was not requested explicitly, so only warn.
        Err(failure) if args.page.is_none() => {
            print_stderr(failure.text());
            Ok(String::new())
        }
        Err(failure) => Err(failure),
    }
}

/// Builds the command line of each member.
fn build_launches(
    system: &System,
    args: &RunArgs,
    ports: &[Ports],
) -> Result<Vec<Launch>, Failure> {
    let program =
        std::env::current_exe().map_err(|error| Failure::environment(error.to_string()))?;
    let names = (1..=ports.len()).map(|number| format!("n{number}"));
    let all: Vec<_> = names.clone().zip(ports).collect();
    let members: Vec<_> =
        all.iter().map(|(name, ports)| format!("{name}=127.0.0.1:{}", ports.peer_port)).collect();
    let data = system.data_dir(args);
    let launch = |(number, (name, ports)): (u16, &(String, &Ports))| {
        let clients = SocketAddr::from((Ipv4Addr::LOCALHOST, ports.client_ports[0]));
        let endpoints: Vec<_> =
            ports.client_ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let words = ["run", system.name, "--with-parent", "--me", name, "--members"];
        let mut command: Vec<_> = words.iter().map(Into::into).collect();
        command.extend([members.join(",").into(), "--listen".into(), endpoints.join(",").into()]);
        command.extend(["--data".into(), data.clone().into()]);
        if io::stderr().is_terminal() {
            // In a terminal, the parent reports these events as sentences instead.
            command.push("--followed".into());
        }
        if let Some(dir) = &args.trace {
            command.extend(["--trace".into(), dir.into()]);
        }
        if let Some(name) = &args.recover {
            command.extend(["--recover".into(), name.into()]);
        }
        if !args.allow_origin.is_empty() {
            command.extend(["--allow-origin".into(), args.allow_origin.join(",").into()]);
        }
        if let Some(founders) = args.founders {
            command.extend(["--founders".into(), founders.to_string().into()]);
        }
        command.extend(args.level.iter().map(|level| format!("--level={level}").into()));
        let memory = super::member::memory_limit(args, args.node_count);
        command.extend(memory.map(|bytes| format!("--max-memory={bytes}").into()));
        let is_later = starts_on_demand(args, number, &data.join(name));
        Launch { name: name.clone(), clients, program: program.clone(), args: command, is_later }
    };
    Ok((1..).zip(&all).map(launch).collect())
}

/// Returns whether a member starts only on demand. One that has joined before starts right away.
fn starts_on_demand(args: &RunArgs, number: u16, data: &Path) -> bool {
    args.founders.is_some_and(|founders| number > founders) && !data.exists()
}

/// Formats the members' client addresses and data directories for the terminal.
fn format_members(system: &System, args: &RunArgs, ports: &[Ports]) -> String {
    let mut text = format!("{}: {} members on this machine\n\n", system.name, ports.len());
    let data = system.data_dir(args);
    for (number, ports) in (1..).zip(ports) {
        let data = data.join(format!("n{number}"));
        let joins = match starts_on_demand(args, number, &data) {
            true => format!("    joins when you type: start n{number}"),
            false => String::new(),
        };
        let data = data.display().to_string();
        let endpoints = system.doors.iter().zip(&ports.client_ports);
        let endpoints: String =
            endpoints.map(|(it, port)| format!("{}{port}    ", it.client)).collect();
        text.push_str(&format!("  n{number}  {endpoints}{}{joins}\n", shell_quote(&data)));
    }
    text
}

/// Returns the lines that show a first request: the system's own, or else one to an additional HTTP
/// listener.
fn format_first_request(system: &System, first: &Ports) -> Option<String> {
    if let Some(setup) = system.setup {
        return Some(setup(first.client_ports[0]));
    }
    let mut others = system.doors.iter().zip(&first.client_ports).skip(1);
    let (endpoint, port) = others.find(|(it, _)| it.protocol == Endpoint::http(0).protocol)?;
    Some(format!("List the HTTP routes:\n\n  curl {}{port}/\n", endpoint.client))
}

/// Executes typed commands on a new thread until end of file.
pub(super) fn spawn_command_reader(members: Members) {
    thread::spawn(move || {
        stop::fail_background_reads();
        let (mut line, is_script) = (Vec::new(), !io::stdin().is_terminal());
        loop {
            line.clear();
            match io::stdin().lock().read_until(b'\n', &mut line) {
                Ok(0) => return,
                Ok(_) => {
                    let words = String::from_utf8_lossy(&line);
                    if execute_line(&members, words.trim(), is_script).is_err() {
                        return;
                    }
                }
                Err(_) => thread::sleep(STDIN_RETRY_DELAY),
            }
        }
    });
}

/// Executes one line. Lines from a script are echoed before their output.
fn execute_line(members: &Members, line: &str, is_script: bool) -> Result<(), Failure> {
    let is_remark = line.is_empty() || line.starts_with('#');
    if is_script {
        print_stdout(&if is_remark { line.to_owned() } else { format!("> {line}") })?;
    }
    if is_exit(line) {
        stop::request();
        return Ok(());
    }
    if is_remark { Ok(()) } else { members.execute_and_print(line) }
}

/// Merges the members' traces into one.
fn merge_traces(dir: &Path) -> Result<(), Failure> {
    let whole = dir.join("trace.jsonl");
    let merged = || -> io::Result<()> {
        let mut parts: Vec<PathBuf> =
            fs::read_dir(dir)?.map(|file| Ok(file?.path())).collect::<io::Result<_>>()?;
        parts.sort();
        let open = |part: &PathBuf| -> io::Result<Box<dyn BufRead>> {
            Ok(Box::new(BufReader::new(File::open(part)?)))
        };
        let parts = parts.iter().map(open).collect::<io::Result<_>>()?;
        let mut out = BufWriter::new(File::create(&whole)?);
        squall_history::merge(parts, &mut out)?;
        out.flush()
    };
    merged().map_err(|error| Failure::input_output(format!("{}: {error}", whole.display())))?;
    print_stdout(&format!("The merged trace is in {}", quote_path(&whole)))
}

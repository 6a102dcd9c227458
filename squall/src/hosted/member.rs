//! Runs one member, or the services that all members share.

use std::net::{SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use std::{env, fs, thread};

use serde_json::{Value, json};
use squall_cluster::{RunArgs, resolve_address, serve_failure};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;
use squall_terminal::stop;
use squall_web::{AccessControl, Limits};
use squall_workbench::services::STANDALONE;
use squall_workbench::setup_request;

use crate::hosted::http::{self, Endpoint};
use crate::hosted::switch::MessageRouter;
use crate::hosted::{PORT, Program, links};

/// How long a program may take to respond to `init`, and to the workload's setup request.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to check whether the program has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A running program, which is killed when this value is dropped.
pub(crate) struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).ok();
    }
}

impl Process {
    /// Fails if the program has exited.
    fn check_running(&mut self, name: &str) -> Result<(), Failure> {
        match self.0.try_wait()? {
            Some(status) if !stop::is_requested() => {
                Err(Failure::data(format!("the program of {name} ended with {status}")))
            }
            _ => Ok(()),
        }
    }

    /// Sends a request that the program must accept before it serves clients.
    fn send_setup_request(
        &mut self,
        switch: &Arc<MessageRouter>,
        name: &str,
        body: Value,
    ) -> Result<(), Failure> {
        let kind = body["type"].as_str().unwrap_or_default().to_owned();
        let ((sender, response), call) = (channel(), (Arc::clone(switch), name.to_owned()));
        thread::spawn(move || sender.send(call.0.call(&call.1, body, INIT_TIMEOUT)));
        loop {
            match response.recv_timeout(POLL_INTERVAL) {
                Err(RecvTimeoutError::Timeout) => self.check_running(name)?,
                Ok(Some(body)) if body["type"] != "error" => return Ok(()),
                Ok(Some(body)) => {
                    return Err(Failure::data(format!("{name} rejected {kind}: {body}")));
                }
                _ => return Err(Failure::data(format!("{name} did not respond to {kind}"))),
            }
        }
    }
}

fn init_message(name: &str, all: &[String]) -> Value {
    json!({ "type": "init", "node_id": name, "node_ids": all })
}

fn listen(address: SocketAddr, is_insecure: bool) -> Result<TcpListener, Failure> {
    if !address.ip().is_loopback() && !is_insecure {
        return Err(Failure::usage(format!(
            "other machines could reach {address}, and a program has no passwords or TLS; to \
             allow this, add --insecure"
        )));
    }
    squall_cluster::listen(address).map_err(serve_failure)
}

/// Runs the member `me` until its program exits, or the user interrupts it.
pub(crate) fn run(program: &Program, args: &RunArgs, me: &str) -> Result<u8, Failure> {
    let invalid = |text: &str| Failure::usage(format!("--members: {text:?} is not NAME=HOST:PORT"));
    let members = args.members.iter().map(|text| text.split_once('=').ok_or_else(|| invalid(text)));
    let members = members.collect::<Result<Vec<_>, _>>()?;
    let names: Vec<_> = members.iter().map(|(name, _)| (*name).to_owned()).collect();
    let index = names.iter().position(|name| name == me);
    let index = index.ok_or_else(|| Failure::usage(format!("--me: {me} is not in --members")))?;
    let clients = args.listen.first().cloned().unwrap_or_else(|| format!("127.0.0.1:{PORT}"));
    let own = args.listen.get(1).map_or(members[index].1, String::as_str);
    let (clients, peers) =
        (resolve_address(&clients)?, listen(resolve_address(own)?, args.insecure)?);
    let data = args.data.clone().unwrap_or_else(|| PathBuf::from(format!("{me}-data")));
    fs::create_dir_all(&data).map_err(|error| {
        Failure::cannot_create(format!("cannot create {}: {error}", data.display()))
    })?;
    stop::install_handler();

    let switch = Arc::new(MessageRouter::new(names.clone()));
    for (name, address) in members.iter().filter(|(name, _)| *name != me) {
        switch.add_route(name, links::dial(&switch, (*address).to_owned()));
    }
    if let Some(address) = &args.services {
        let outbox = links::dial(&switch, address.clone());
        STANDALONE.iter().for_each(|(name, _)| switch.add_route(name, outbox.clone()));
    }
    let mut command = Command::new(&program.path);
    command.args(&program.args).current_dir(&data).env("SQUALL_DATA", std::path::absolute(&data)?);
    let mut process = spawn(&switch, me, &mut command, &program.path)?;
    process.send_setup_request(&switch, me, init_message(me, &names))?;
    links::spawn_acceptor(&switch, peers);
    if let Some(request) = setup_request(program.workload, &names, index) {
        process.send_setup_request(
            &switch,
            me,
            serde_json::from_str(&request.body(0)).unwrap_or_default(),
        )?;
    }

    let listener = listen(clients, args.insecure)?;
    print_stdout(&format!("{me} listens on {}", listener.local_addr()?))?;
    let router = http::router(Endpoint { switch, node: me.to_owned(), workload: program.workload });
    let _server =
        squall_web::start_api(listener, router, Limits::default(), AccessControl::default())?;
    while !stop::is_requested() {
        process.check_running(me)?;
        thread::sleep(POLL_INTERVAL);
    }
    Ok(0)
}

fn spawn(
    switch: &Arc<MessageRouter>,
    name: &str,
    command: &mut Command,
    path: &Path,
) -> Result<Process, Failure> {
    let failed = |error| Failure::environment(format!("cannot run {}: {error}", path.display()));
    links::spawn(switch, name, command).map(Process).map_err(failed)
}

/// Starts the services behind `listener`. They run until the result is dropped.
pub(crate) fn start_services(listener: TcpListener) -> Result<Vec<Process>, Failure> {
    let (switch, squall) = (Arc::new(MessageRouter::new(Vec::new())), env::current_exe()?);
    let mut processes = Vec::new();
    for (name, _) in STANDALONE {
        let mut command = Command::new(&squall);
        // In its own process group, a service gets no Ctrl-C.
        command.args(["__service", name]).process_group(0);
        let mut process = spawn(&switch, name, &mut command, &squall)?;
        process.send_setup_request(&switch, name, init_message(name, &[(*name).to_owned()]))?;
        processes.push(process);
    }
    links::spawn_acceptor(&switch, listener);
    Ok(processes)
}

/// `squall run --serve-services`: serves the services until the user interrupts it.
///
/// # Errors
/// Fails if the address is invalid or in use.
pub(crate) fn serve_services(at: &str, is_insecure: bool) -> Result<u8, Failure> {
    stop::install_handler();
    let listener = listen(resolve_address(at)?, is_insecure)?;
    print_stdout(&format!("the services listen on {}", listener.local_addr()?))?;
    let _services = start_services(listener)?;
    while !stop::is_requested() {
        thread::sleep(POLL_INTERVAL);
    }
    Ok(0)
}

/// Runs one service on standard input and output.
///
/// # Errors
/// Fails if there is no such service, or if its output is closed.
pub(crate) fn serve_service(name: &str) -> Result<u8, Failure> {
    let found = STANDALONE.iter().find(|(known, _)| *known == name);
    let (_, serve) = found.ok_or_else(|| Failure::usage(format!("unknown service {name}")))?;
    serve().map(|()| 0).map_err(|error| Failure::input_output(error.to_string()))
}

//! `squall run SYSTEM`: runs real members, with sockets and files.

pub(crate) mod channel;

pub(crate) mod addresses;

mod member;

mod all;

mod compose;

pub(crate) mod entry;

mod chat;
mod http;
mod metrics;
mod queue;
mod raft_kv;
mod store;

mod workers;

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_store::server::Levels;
use squall_tcp::{Handle, Options};
use squall_web::Entry;

use crate::cli::{RunArgs, unknown};
use crate::exit::Failure;
use crate::out::say;
use crate::page::members::{KEYS, LEVELS, ROOMS, TASKS, ClientProfile};
use crate::stop;

/// Describes a system that can run on real machines.
struct System {
    name: &'static str,
    /// The system's client listeners. The page uses the first one.
    doors: &'static [Door],
    serve: Serve,
    /// The operations that the system's clients support.
    talk: &'static ClientProfile,
    /// Whether the system has tasks for workers.
    has_workers: bool,
    /// Whether the system advertises its members' addresses to clients.
    announces: bool,
    /// Whether members can join after the cluster has started.
    grows: bool,
}

/// A member's listener for one client protocol.
struct Door {
    protocol: &'static str,
    /// The default port of the first member. The others use the following ports.
    port: u16,
    /// The client command or URL prefix that is shown before the port.
    client: &'static str,
    /// Whether the protocol supports passwords.
    has_passwords: bool,
    /// Whether the listener is optional. It stays closed if the user chooses ports but none for it,
    /// or if its default port is in use.
    is_extra: bool,
}

impl Door {
    /// Returns an HTTP listener.
    const fn http(port: u16) -> Self {
        let client = "http://127.0.0.1:";
        Self { protocol: "HTTP", port, client, has_passwords: true, is_extra: false }
    }

    /// Returns a Redis listener. `client` is the command shown before the port.
    const fn redis(port: u16, client: &'static str) -> Self {
        Self { protocol: "Redis", port, client, has_passwords: true, is_extra: false }
    }

    const fn extra(self) -> Self {
        Self { is_extra: true, ..self }
    }
}

/// Runs a member. The callback receives the member's handle before it starts serving.
type Serve = fn(Start, &mut dyn FnMut(Handle)) -> Result<(), Failure>;

/// The configuration for starting a member.
struct Start {
    options: Options,
    /// The addresses of the listeners to open. The first is also in `options`.
    doors: Vec<SocketAddr>,
    /// The address to advertise to clients, if it differs from the first listener's.
    announced: Option<String>,
    entry: Entry,
    /// The number of founding members.
    founders: usize,
    levels: Levels,
}

/// All systems. One that implements `squall_system::System` needs only a single line here.
const SYSTEMS: &[System] = &[
    System::http::<squall_poll::Poll>(),
    System {
        name: "chat",
        doors: &[Door::http(8_081)],
        serve: chat::serve,
        talk: &ROOMS,
        has_workers: false,
        announces: true,
        grows: false,
    },
    System {
        name: "queue",
        doors: &[
            Door::http(3_000),
            Door {
                protocol: "beanstalk",
                port: 11_300,
                client: "beanstalk ",
                has_passwords: false,
                is_extra: false,
            },
        ],
        serve: queue::serve,
        talk: &TASKS,
        has_workers: true,
        announces: false,
        grows: false,
    },
    System {
        name: "raft-kv",
        doors: &[Door::redis(7_001, "redis-cli -p "), Door::http(3_101).extra()],
        serve: raft_kv::serve,
        talk: &KEYS,
        has_workers: false,
        announces: false,
        grows: false,
    },
    System {
        name: "store",
        doors: &[Door::redis(7_101, "redis-cli -c -p "), Door::http(4_001).extra()],
        serve: store::serve,
        talk: &LEVELS,
        has_workers: false,
        announces: true,
        grows: true,
    },
];

const NODES_MAX: u16 = 9;
/// A member that does not accept a connection within this time is unhealthy.
const PROBE_MAX: Duration = Duration::from_secs(2);

/// Returns the default data directory, which is named after the system unless that directory holds
/// a program. `squall new` uses the same name, so resetting the data would otherwise delete the
/// program. A data directory contains only member directories, with arbitrary names.
fn default_data_dir(at: &Path, system: &str) -> PathBuf {
    let inside = at.join(system).read_dir().into_iter().flatten().flatten();
    let inside: Vec<PathBuf> = inside.map(|entry| entry.path()).collect();
    let has_program = inside.iter().any(|path| path.is_file());
    let has_members = inside.iter().any(|path| path.join("LOCK").is_file());
    // `store` is also the name of the run directory of `squall test`.
    if (has_program || system == "store") && !has_members {
        format!("{system}-data").into()
    } else {
        system.into()
    }
}

impl System {
    /// Returns the directory that holds the members' data.
    fn data(&self, args: &RunArgs) -> PathBuf {
        args.data.clone().unwrap_or_else(|| default_data_dir(Path::new("."), self.name))
    }

    /// Returns the first member's ports, using defaults for those not given. 0 means any free port.
    fn ports(&self, args: &RunArgs) -> Vec<u16> {
        let chosen = |at: usize| match args.port[..] {
            [0] => Some(0),
            _ => args.port.get(at).copied(),
        };
        let is_chosen = !args.port.is_empty() || args.me.is_some();
        let doors = self.doors.iter().enumerate();
        let doors =
            doors.filter(|(at, door)| !(door.is_extra && is_chosen && chosen(*at).is_none()));
        doors.map(|(at, door)| chosen(at).unwrap_or(door.port)).collect()
    }
}

pub(crate) fn run(args: &RunArgs) -> Result<u8, Failure> {
    let Some(system) = SYSTEMS.iter().find(|system| system.name == args.system) else {
        let names: Vec<_> = SYSTEMS.iter().map(|system| system.name).collect();
        return Err(Failure::usage(unknown("system", &args.system, &names)));
    };
    if !(1..=NODES_MAX).contains(&args.node_count) {
        return Err(Failure::usage(format!("--node-count must be between 1 and {NODES_MAX}")));
    }
    if let Some(name) = &args.work_as {
        return workers::work(name, &args.listen, args.with_parent);
    }
    if args.probe {
        return probe(&args.listen);
    }
    if let Some(founders) = args.founders {
        check_founders(system, args, founders)?;
    }
    if !store::levels(&args.level)?.is_empty() && system.name != "store" {
        return Err(Failure::usage(format!(
            "--level: {} has no consistency levels; only store does",
            system.name
        )));
    }
    for (name, count) in [("--port", args.port.len()), ("--listen", args.listen.len())] {
        if count > system.doors.len() {
            let known: Vec<_> = system.doors.iter().map(|door| door.protocol).collect();
            let text = format!("{name}: {} supports only {}", system.name, known.join(" and "));
            return Err(Failure::usage(text));
        }
    }
    if args.me.is_none() {
        addresses::check_ports(&system.ports(args), args.node_count)?;
    }
    if args.print_compose {
        return say(&compose::compose(system, args)).map(|()| 0);
    }
    if let (None, Some(name)) = (&args.me, &args.recover) {
        is_among(name, &(1..=args.node_count).map(|n| format!("n{n}")).collect::<Vec<_>>())?;
    }
    stop::listen();
    match &args.me {
        Some(me) => member::run(system, args, me),
        None => all::run(system, args),
    }
}

/// Validates the number of founding members.
fn check_founders(system: &System, args: &RunArgs, founders: u16) -> Result<(), Failure> {
    if !system.grows {
        let text = format!("--founders: {} does not support membership changes", system.name);
        return Err(Failure::usage(text));
    }
    let all = if args.me.is_some() { args.members.len() } else { args.node_count.into() };
    if founders == 0 || usize::from(founders) > all {
        return Err(Failure::usage(format!(
            "--founders must be between 1 and {all}, the number of members"
        )));
    }
    Ok(())
}

/// Returns exit code 0 if every address accepts connections. Used for container health checks.
fn probe(addresses: &[String]) -> Result<u8, Failure> {
    let is_open = |address: &String| {
        let address = addresses::address(address)?;
        Ok(TcpStream::connect_timeout(&address, PROBE_MAX).is_ok())
    };
    let all = addresses.iter().map(is_open).collect::<Result<Vec<_>, Failure>>()?;
    Ok(u8::from(all.contains(&false)))
}

/// Checks that the name given to `--recover` is a member.
fn is_among(name: &str, names: &[String]) -> Result<(), Failure> {
    match names.iter().any(|it| it == name) {
        true => Ok(()),
        false => Err(Failure::usage(format!(
            "--recover {name}: unknown member; the members are {}",
            names.join(", ")
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_do_not_go_into_the_folder_of_a_program() {
        let at = std::env::temp_dir().join(format!("squall-usual-data-{}", std::process::id()));
        let folder = at.join("chat");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
        std::fs::create_dir_all(&folder).expect("the directory is created");
        std::fs::write(folder.join("chat.py"), "").expect("the file is written");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat-data"));
        std::fs::create_dir(folder.join("anna")).expect("the directory is created");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat-data"));
        std::fs::write(folder.join("anna/LOCK"), "").expect("the file is written");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
        std::fs::remove_file(folder.join("chat.py")).expect("the path exists");
        std::fs::remove_file(folder.join("anna/LOCK")).expect("the path exists");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
        std::fs::remove_dir_all(&at).expect("the path exists");
    }
}

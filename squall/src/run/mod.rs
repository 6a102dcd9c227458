//! `squall run SYSTEM`: real members, on sockets and files.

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
use crate::page::members::{KEYS, LEVELS, ROOMS, TASKS, Talk};
use crate::stop;

/// A system that runs on real machines.
struct System {
    name: &'static str,
    /// How clients reach it. The page uses the first door, too.
    doors: &'static [Door],
    serve: Serve,
    /// What clients do with it.
    talk: &'static Talk,
    /// Whether there is something to do for workers.
    has_workers: bool,
    /// Whether its clients are told where all members are.
    announces: bool,
    /// Whether members can come later.
    grows: bool,
}

/// Where clients reach a member in some protocol.
struct Door {
    protocol: &'static str,
    /// The usual port of the first member. The others have the next ones.
    port: u16,
    /// What people type before the port.
    client: &'static str,
    /// Whether clients can say a password there.
    has_passwords: bool,
    /// It has come later than the others: whoever chooses ports and does not name it has none, and
    /// nothing fails if its usual port is taken.
    is_extra: bool,
}

impl Door {
    /// That of a web server.
    const fn http(port: u16) -> Self {
        let client = "http://127.0.0.1:";
        Self { protocol: "HTTP", port, client, has_passwords: true, is_extra: false }
    }

    /// That of Redis clients, who type this before the port.
    const fn redis(port: u16, client: &'static str) -> Self {
        Self { protocol: "Redis", port, client, has_passwords: true, is_extra: false }
    }

    const fn extra(self) -> Self {
        Self { is_extra: true, ..self }
    }
}

/// Runs a member. The last argument gets the way to it before it begins.
type Serve = fn(Start, &mut dyn FnMut(Handle)) -> Result<(), Failure>;

/// A member that is to run.
struct Start {
    options: Options,
    /// Its doors, as far as they are to be open. `options` has the first one.
    doors: Vec<SocketAddr>,
    /// Where clients are told that it is, if that is not its first door.
    announced: Option<String>,
    entry: Entry,
    /// So many members begin the cluster.
    founders: usize,
    levels: Levels,
}

/// Every system. One that implements `squall_system::System` is a line.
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
/// A member that lets nobody connect for so long is not well.
const PROBE_MAX: Duration = Duration::from_secs(2);

/// The folder of a system's data, unless a program is there: `squall new` makes a folder of the
/// same name, and whoever deletes it to begin anew would delete the program. A folder with data has
/// only those of members, whatever their names are.
fn usual_data(at: &Path, system: &str) -> PathBuf {
    let inside = at.join(system).read_dir().into_iter().flatten().flatten();
    let inside: Vec<PathBuf> = inside.map(|entry| entry.path()).collect();
    let has_program = inside.iter().any(|path| path.is_file());
    let has_members = inside.iter().any(|path| path.join("LOCK").is_file());
    // `squall test` keeps its runs in a folder of that name.
    if (has_program || system == "store") && !has_members {
        format!("{system}-data").into()
    } else {
        system.into()
    }
}

impl System {
    /// Where the members keep their files.
    fn data(&self, args: &RunArgs) -> PathBuf {
        args.data.clone().unwrap_or_else(|| usual_data(Path::new("."), self.name))
    }

    /// The ports of the first member: those that were chosen, and the usual ones. 0: any that is
    /// free.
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
        return Err(Failure::usage(format!("--node-count must be from 1 to {NODES_MAX}")));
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
        return Err(Failure::usage(format!("--level: {} has no levels; store has", system.name)));
    }
    for (name, count) in [("--port", args.port.len()), ("--listen", args.listen.len())] {
        if count > system.doors.len() {
            let known: Vec<_> = system.doors.iter().map(|door| door.protocol).collect();
            let text = format!("{name}: {} speaks {} only", system.name, known.join(" and "));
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

/// Checks with how many members a cluster is to begin.
fn check_founders(system: &System, args: &RunArgs, founders: u16) -> Result<(), Failure> {
    if !system.grows {
        let text = format!("--founders: the members of {} do not change", system.name);
        return Err(Failure::usage(text));
    }
    let all = if args.me.is_some() { args.members.len() } else { args.node_count.into() };
    if founders == 0 || usize::from(founders) > all {
        return Err(Failure::usage(format!(
            "--founders must be from 1 to {all}, as many as there are"
        )));
    }
    Ok(())
}

/// Whether a member listens at all of these addresses, for the health checks of containers.
fn probe(addresses: &[String]) -> Result<u8, Failure> {
    let is_open = |address: &String| {
        let address = addresses::address(address)?;
        Ok(TcpStream::connect_timeout(&address, PROBE_MAX).is_ok())
    };
    let all = addresses.iter().map(is_open).collect::<Result<Vec<_>, Failure>>()?;
    Ok(u8::from(all.contains(&false)))
}

/// Checks the name of a member that recovers.
fn is_among(name: &str, names: &[String]) -> Result<(), Failure> {
    match names.iter().any(|it| it == name) {
        true => Ok(()),
        false => Err(Failure::usage(format!(
            "--recover {name}: there is no such member, but {}",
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
        assert_eq!(usual_data(&at, "chat"), Path::new("chat"));
        std::fs::create_dir_all(&folder).expect("a folder");
        std::fs::write(folder.join("chat.py"), "").expect("a file");
        assert_eq!(usual_data(&at, "chat"), Path::new("chat-data"));
        std::fs::create_dir(folder.join("anna")).expect("a folder");
        assert_eq!(usual_data(&at, "chat"), Path::new("chat-data"));
        std::fs::write(folder.join("anna/LOCK"), "").expect("a file");
        assert_eq!(usual_data(&at, "chat"), Path::new("chat"));
        std::fs::remove_file(folder.join("chat.py")).expect("it is there");
        std::fs::remove_file(folder.join("anna/LOCK")).expect("it is there");
        assert_eq!(usual_data(&at, "chat"), Path::new("chat"));
        std::fs::remove_dir_all(&at).expect("it is there");
    }
}

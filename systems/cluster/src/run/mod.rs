//! `squall run SYSTEM`: runs real members, with sockets and files.

pub(crate) mod access;
pub(crate) mod addresses;
mod compose;
mod last_start;
mod local_cluster;
pub(crate) mod member;
pub(crate) mod monitoring;
pub(crate) mod stateless;
mod workers;

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::Access;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_verbatim;
use squall_terminal::suggestions::unknown_name_message;
use squall_terminal::{drain, stop};

use crate::args::RunArgs;
use crate::channel;
use crate::operations::{check_restore_is_complete, is_marked};
use crate::system::{Descriptor as System, Endpoint, StartConfig};

const NODES_MAX: u16 = 9;
/// A member that does not accept a connection within this time is unhealthy.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the default data directory, which is named after the system unless that directory holds
/// a program. `squall new` uses the same name, so resetting the data would otherwise delete the
/// program. A data directory contains only member directories, with arbitrary names.
///
/// Existing data takes precedence, so the choice does not change when the program is moved.
pub(crate) fn default_data_dir(at: &Path, system: &str) -> PathBuf {
    let alternative = alternative_data_dir(system);
    if has_members(&at.join(system)) {
        return system.into();
    }

    // `store` is also the name of the run directory of `squall test`.
    let has_program = list_directory(&at.join(system)).any(|path| path.is_file());
    if has_program || system == "store" || has_members(&at.join(&alternative)) {
        alternative
    } else {
        system.into()
    }
}

fn alternative_data_dir(system: &str) -> PathBuf {
    format!("{system}-data").into()
}

fn has_members(data: &Path) -> bool {
    list_directory(data).any(|path| path.join("LOCK").is_file() || is_marked(&path))
}

fn list_directory(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Fails if the default directory `used` would hide the data in the other one.
fn check_default_is_unambiguous(system: &str, used: &Path) -> Result<(), Failure> {
    let other = alternative_data_dir(system);
    if other == used || !has_members(&other) {
        return Ok(());
    }
    let (used, other) = (used.display(), other.display());
    Err(Failure::configuration(format!(
        "both {used}/ and {other}/ have members; pass --data {used} or pass --data {other}"
    )))
}

impl System {
    /// Returns the directory that holds the members' data.
    fn data_dir(&self, args: &RunArgs) -> PathBuf {
        args.data.clone().unwrap_or_else(|| default_data_dir(Path::new("."), self.name))
    }

    /// Returns the first member's ports, using defaults for those not given. 0 means any free port.
    fn ports(&self, args: &RunArgs) -> Vec<u16> {
        let chosen = |at: usize| match args.port[..] {
            [0] => Some(0),
            _ => args.port.get(at).copied(),
        };
        let is_chosen = !args.port.is_empty() || args.me.is_some();
        let endpoints = self.doors.iter().enumerate();
        let endpoints = endpoints
            .filter(|(at, endpoint)| !(endpoint.is_extra && is_chosen && chosen(*at).is_none()));
        endpoints.map(|(at, endpoint)| chosen(at).unwrap_or(endpoint.port)).collect()
    }
}

/// Runs the system that `args` names, and returns the exit code. `others` names the systems that
/// have their own flags.
pub fn run(systems: &[&'static System], others: &[&str], args: &RunArgs) -> Result<u8, Failure> {
    let system = find_system(systems, others, args.system.as_deref())?;
    let name = system.name;
    if !(1..=NODES_MAX).contains(&args.node_count) {
        return Err(Failure::usage(format!("--node-count must be between 1 and {NODES_MAX}")));
    }
    // The workers need the handler too, since the signal may be sent to the whole process group.
    if system.worker.is_some() {
        drain::install_handler()?;
    }
    if let Some(name) = &args.work_as {
        return workers::run_worker(system, name, &args.listen, args.with_parent);
    }
    if args.probe {
        return probe_addresses(&args.listen);
    }
    if args.jwt_secrets.is_some() && !system.accepts_tokens {
        return Err(Failure::usage(format!("--jwt-secrets: {name} does not accept tokens")));
    }
    if args.cluster_port.is_some() && system.cluster_port.is_none() {
        return Err(Failure::usage(format!("--cluster-port: {name} has no cluster clients")));
    }
    if let Some(founders) = args.founders {
        check_founder_count(system, args, founders)?;
    }
    check_consistency_levels(systems, system, &args.level)?;
    for (name, count) in [("--port", args.port.len()), ("--listen", args.listen.len())] {
        if count > system.doors.len() {
            let known: Vec<_> = system.doors.iter().map(|endpoint| endpoint.protocol).collect();
            let text = format!("{name}: {} supports only {}", system.name, known.join(" and "));
            return Err(Failure::usage(text));
        }
    }
    if args.me.is_none() {
        addresses::check_ports(&system.ports(args), args.node_count)?;
    }
    if args.print_compose {
        return print_verbatim(&compose::render_compose_file(system, args)).map(|()| 0);
    }
    let names: Vec<_> = match &args.me {
        Some(me) => vec![me.clone()],
        None => (1..=args.node_count).map(|n| format!("n{n}")).collect(),
    };
    if let (None, Some(name)) = (&args.me, &args.recover) {
        check_is_member(name, &names)?;
    }
    let data = system.data_dir(args);
    if args.data.is_none() {
        check_default_is_unambiguous(name, &data)?;
    }
    names.iter().try_for_each(|name| check_restore_is_complete(&data, name))?;
    check_data_dir(&data)?;
    stop::install_handler();
    match &args.me {
        Some(me) => {
            access::make_new_files_private();
            member::run(system, args, me)
        }
        None => local_cluster::run(system, args),
    }
}

fn find_system(
    systems: &[&'static System],
    others: &[&str],
    name: Option<&str>,
) -> Result<&'static System, Failure> {
    let names: Vec<_> = systems.iter().map(|it| it.name).chain(others.iter().copied()).collect();
    let found = systems.iter().find(|system| Some(system.name) == name);
    found.copied().ok_or_else(|| {
        Failure::usage(match name {
            None => format!("name a system before its flags: {}", names.join(", ")),
            Some(name) if others.contains(&name) => {
                format!("put {name} before its flags: squall run {name} …")
            }
            Some(name) => unknown_name_message("system", name, &names),
        })
    })
}

/// Checks that a new data directory can be created, before a member takes that for a disk failure.
fn check_data_dir(dir: &Path) -> Result<(), Failure> {
    let absolute = std::path::absolute(dir)?;
    let parent = absolute.ancestors().find(|path| path.exists()).filter(|path| *path != absolute);
    match parent.map(|parent| rustix::fs::access(parent, Access::WRITE_OK)) {
        Some(Err(error)) => Err(Failure::input_output(format!(
            "cannot create the data directory {}: {error}; choose another one with --data DIR",
            dir.display()
        ))),
        Some(Ok(())) | None => Ok(()),
    }
}

fn check_consistency_levels(
    systems: &[&System],
    system: &System,
    levels: &[String],
) -> Result<(), Failure> {
    match system.check_levels {
        Some(check) => check(levels),
        None if levels.is_empty() => Ok(()),
        None => {
            let others = systems.iter().filter(|other| other.check_levels.is_some());
            let others = others.map(|other| other.name).collect::<Vec<_>>().join(", ");
            Err(Failure::usage(format!(
                "--level: {} has no consistency levels; only {others} does",
                system.name
            )))
        }
    }
}

/// Validates the number of founding members.
fn check_founder_count(system: &System, args: &RunArgs, founders: u16) -> Result<(), Failure> {
    if system.layout.is_none() {
        let text = format!("--founders: to grow {}, use `squall member add`", system.name);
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
fn probe_addresses(addresses: &[String]) -> Result<u8, Failure> {
    let is_open = |address: &String| {
        let address = addresses::resolve_address(address)?;
        Ok(TcpStream::connect_timeout(&address, PROBE_TIMEOUT).is_ok())
    };
    let all = addresses.iter().map(is_open).collect::<Result<Vec<_>, Failure>>()?;
    Ok(u8::from(all.contains(&false)))
}

/// Checks that the name given to `--recover` is a member.
fn check_is_member(name: &str, names: &[String]) -> Result<(), Failure> {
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
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let at = scratch.path().join("files");
        let dir = at.join("chat");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
        std::fs::create_dir_all(&dir).expect("the directory is created");
        std::fs::write(dir.join("chat.py"), "").expect("the file is written");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat-data"));
        std::fs::create_dir(dir.join("anna")).expect("the directory is created");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat-data"));
        std::fs::write(dir.join("anna/LOCK"), "").expect("the file is written");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
        std::fs::remove_file(dir.join("chat.py")).expect("the path exists");
        std::fs::remove_file(dir.join("anna/LOCK")).expect("the path exists");
        assert_eq!(default_data_dir(&at, "chat"), Path::new("chat"));
    }
}

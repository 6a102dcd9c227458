//! `squall run gossip`: agents that track which members of a group are alive. The protocol is in
//! `squall-swim`, and `docs/gossip.md` is the manual.
//!
//! **Internal to squall.**

mod agent;
mod api;
mod args;
mod local;
mod name_conflict;
mod wire;

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;

use squall_cluster::out::print_stdout;
use squall_cluster::{Failure, read_passwords, resolve_address, stop};
use squall_swim::{Identity, TEXT_BYTES_MAX};

use self::agent::Agent;
pub use self::args::{EXAMPLES, GossipArgs};
use self::wire::{Endpoint, Keyring};

/// The default port, for both UDP and HTTP.
const DEFAULT_PORT: u16 = 7301;
/// Minimum length of a key, since anyone who sees one packet can test guesses offline.
const KEY_BYTES_MIN: usize = 16;

/// Runs one agent, or a group of them on this machine, and returns the exit code.
///
/// # Errors
/// Fails if the flags are invalid or a port is in use.
pub fn run(args: &GossipArgs) -> Result<u8, Failure> {
    if args.me.is_none() && args.listen.is_none() && args.join.is_empty() {
        return local::run(args);
    }
    let listen = args.listen.as_deref().map(resolve_address).transpose()?;
    let listen = listen.unwrap_or_else(|| (Ipv4Addr::LOCALHOST, DEFAULT_PORT).into());
    let http = args.http.as_deref().map(resolve_address).transpose()?;
    let keys = load_keys(args, listen)?;
    if let Some(http) = http.filter(|http| !http.ip().is_loopback() && !args.insecure) {
        return Err(Failure::configuration(format!(
            "--http {http} would show the members to other machines; pass --insecure to allow that"
        )));
    }
    let unusable =
        |at: SocketAddr, error| Failure::environment(format!("cannot use {at}: {error}"));
    let socket = UdpSocket::bind(listen).map_err(|error| unusable(listen, error))?;
    let listen = socket.local_addr()?;
    let identity = build_identity(args, listen)?;
    // The default port may be in use for TCP if the system chose it for UDP.
    let own_port = SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port()));
    let is_any = http.is_none() && args.listen.as_ref().is_some_and(|it| it.ends_with(":0"));
    let listener = TcpListener::bind(http.unwrap_or(own_port)).or_else(|error| match is_any {
        true => TcpListener::bind((Ipv4Addr::LOCALHOST, 0)),
        false => Err(error),
    });
    let listener = listener.map_err(|error| unusable(http.unwrap_or(own_port), error))?;
    let (name, http) = (identity.name().to_owned(), listener.local_addr()?);

    stop::install_handler();
    let agent = Arc::new(Agent::new(identity, socket, keys, args.child.with_parent));
    let _api = api::start(listener, Arc::clone(&agent))?;
    agent.spawn_seed_resolver(args.join.clone());
    args.child.attach(Box::new(local::ChildAgent(Arc::clone(&agent))));
    if !args.child.with_parent {
        print_stdout(&format!("{name} gossips on {listen}; its view is at http://{http}/members"))?;
    }
    agent.run()?;
    Ok(0)
}

fn load_keys(args: &GossipArgs, listen: SocketAddr) -> Result<Keyring, Failure> {
    let Some(path) = &args.key else {
        if listen.ip().is_loopback() {
            return Ok(Keyring::new(&[String::new()]));
        }
        return Err(Failure::configuration(format!(
            "{listen} is reachable from other machines: pass --key FILE, with the same secret on \
             every member"
        )));
    };
    let secrets = read_passwords(path)?;
    if secrets.iter().any(|secret| secret.len() < KEY_BYTES_MIN) {
        let path = path.display();
        let text = format!("{path}: keys must be at least {KEY_BYTES_MIN} characters long");
        return Err(Failure::configuration(text));
    }
    Ok(Keyring::new(&secrets))
}

fn build_identity(args: &GossipArgs, listen: SocketAddr) -> Result<Identity, Failure> {
    let gossip = args.announce.as_deref().map_or(Ok(listen), resolve_address)?;
    if gossip.ip().is_unspecified() {
        return Err(Failure::usage(format!(
            "other members cannot reach {gossip}; pass this machine's address as --announce \
             HOST:PORT"
        )));
    }
    let name = args.me.clone().unwrap_or_else(|| gossip.to_string());
    let endpoint = Endpoint { gossip, service_port: args.service_port };
    let identity = Identity::new(&name, &endpoint.to_string());
    identity.filter(|_| wire::is_valid_name(&name)).ok_or_else(|| {
        Failure::usage(format!(
            "--me {name:?}: a name has 1 to {TEXT_BYTES_MAX} letters, digits or punctuation marks"
        ))
    })
}

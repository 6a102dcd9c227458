//! Runs the members of a system that has no replicated state, and therefore its own flags and its
//! own event loop. They get the same page, faults and terminal commands as the others.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;
use squall_terminal::stop;
use tokio::net::TcpSocket;

use super::local_cluster::{READY_TIMEOUT, spawn_command_reader, start_page_server};
use crate::channel::{Supervised, serve_parent_commands};
use crate::members::{Launch, Members};
use crate::{ClientProfile, Panel};

/// The description of a system for the page and the terminal.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// The name after `squall run`.
    pub name: &'static str,
    /// The requests that users and the demo load can make.
    pub clients: &'static ClientProfile,
    /// The system's own panel on the page.
    pub panel: Option<Panel>,
}

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct PageArgs {
    /// Port of the cluster page; 0 picks any free port [default: 7777, or the next free port].
    #[arg(long, value_name = "PORT")]
    pub page: Option<u16>,
    /// Do not serve the cluster page.
    #[arg(long, conflicts_with = "page")]
    pub no_page: bool,
    /// Do not open the page in a browser. This is the default.
    #[arg(long)]
    pub no_open: bool,
}

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Clone, Debug, clap::Args)]
pub struct ChildArgs {
    /// Take commands from the parent process, and exit when standard input is closed.
    #[arg(long, hide = true)]
    pub with_parent: bool,
    /// Initially drop all messages from these members.
    #[arg(long, hide = true, value_name = "LIST", value_delimiter = ',')]
    deaf_to: Vec<String>,
}

impl ChildArgs {
    /// Puts this process under its parent's control, if [`supervise`] started it.
    pub fn attach(&self, member: Box<dyn Supervised>) {
        if self.with_parent {
            member.deafen(self.deaf_to.clone());
            serve_parent_commands(member);
        }
    }
}

/// A TCP port on loopback that stays free for a member, even while that member is down.
#[derive(Debug)]
pub struct ReservedPort {
    /// The port's address.
    pub address: SocketAddr,
    _socket: Option<TcpSocket>,
}

impl ReservedPort {
    /// Reserves `port`, or any free one if it is 0.
    pub fn new(port: u16) -> Result<Self, Failure> {
        let failed = |error: io::Error| super::addresses::port_failure(port, &error);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let address = listener.and_then(|listener| listener.local_addr()).map_err(failed)?;
        Ok(Self { address, _socket: super::addresses::reserve_port(address.port()) })
    }
}

impl Launch {
    /// Describes a member that runs as `squall run SYSTEM --with-parent FLAGS`.
    pub fn new(
        system: &str,
        name: &str,
        clients: SocketAddr,
        flags: &[String],
    ) -> io::Result<Self> {
        let words = ["run", system, "--with-parent"].into_iter();
        let args = words.chain(flags.iter().map(String::as_str)).map(Into::into).collect();
        let (name, program) = (name.to_owned(), std::env::current_exe()?);
        Ok(Self { name, clients, program, args, is_later: false })
    }
}

/// Starts the members, prints `listing`, and supervises them. Returns the exit code.
pub fn supervise(
    profile: Profile,
    launches: Vec<Launch>,
    page: PageArgs,
    listing: &str,
) -> Result<u8, Failure> {
    stop::install_handler();
    let (members, watch) = Members::start(profile, launches)?;
    if let Some(code) = watch.wait_until_reachable(READY_TIMEOUT) {
        return Ok(code);
    }
    let (page, example) = (start_page_server(&members, profile, page)?, profile.clients.example);
    print_stdout(&format!(
        "{page}\n{listing}\nType what to do: {example}, status.\nPress Ctrl-C to stop."
    ))?;
    members.discard_pending_events();
    spawn_command_reader(members);
    Ok(watch.run_until_shutdown())
}

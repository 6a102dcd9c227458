//! An operator's connections to a cluster, which follow its leaders.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use clap::Args;
use squall_tcp::{Channel, Credentials, TlsConfig};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, is_interactive, print_stderr};

use super::protocol::{ClusterReport, Error, Request, call};
use crate::run::access::{member_port_passwords, read_passwords};

/// Advice for a user who has given some other address.
pub const ADDRESS_HINT: &str = "--at takes a member's address from --members. By default, that \
                                is its client port plus 10000.";
/// The interval between attempts, and their number while the cluster is unavailable.
const RETRY_DELAY: Duration = Duration::from_millis(200);
const ATTEMPTS_MAX: usize = 100;
/// Without a terminal, progress is printed after this many attempts, if it has changed.
const ATTEMPTS_PER_LINE: usize = 10;

/// The credentials for members that use TLS with each other.
#[derive(Debug, Args)]
pub struct TlsArgs {
    /// Use TLS, and trust the members' authority in this PEM file.
    #[arg(long, value_name = "FILE", global = true, requires_all = ["member_cert", "member_key"])]
    members_ca: Option<PathBuf>,
    /// PEM file with a certificate from that authority.
    #[arg(long, value_name = "FILE", global = true, requires = "members_ca")]
    member_cert: Option<PathBuf>,
    /// PEM file with the private key for --member-cert.
    #[arg(long, value_name = "FILE", global = true, requires = "members_ca")]
    member_key: Option<PathBuf>,
}

impl TlsArgs {
    /// Loads the credentials, if any were given.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub fn load(&self) -> Result<Option<TlsConfig>, Failure> {
        let (Some(ca), Some(cert), Some(key)) =
            (&self.members_ca, &self.member_cert, &self.member_key)
        else {
            return Ok(None);
        };
        let security = TlsConfig::read(cert, key, ca);
        security.map(Some).map_err(|error| Failure::configuration(error.to_string()))
    }

    /// Like [`TlsArgs::load`], but also reads the file of `--passwords`, if there is one.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub fn load_with_passwords(&self, passwords: Option<&Path>) -> Result<Credentials, Failure> {
        let lines = passwords.map(read_passwords).transpose()?;
        Ok(Credentials {
            tls: self.load()?,
            passwords: lines.as_deref().map(member_port_passwords),
        })
    }
}

/// A cluster, reached through one of its members.
#[derive(Debug)]
pub struct Session {
    /// The known addresses, starting with the member that sent `report`.
    addresses: Vec<String>,
    credentials: Credentials,
    pub(super) report: ClusterReport,
}

fn fetch_report(address: &str, credentials: &Credentials) -> io::Result<(Channel, ClusterReport)> {
    let mut channel = Channel::connect(address, credentials)?;
    let report = call(&mut channel, &Request::Report, &mut |_| Ok(()));
    Ok((channel, report.map_err(|error| io::Error::other(error.to_string()))?))
}

impl Session {
    /// Contacts the member at `HOST:PORT`.
    ///
    /// # Errors
    /// Fails as [`Channel::connect`] does.
    pub fn open(address: &str, credentials: Credentials) -> io::Result<Self> {
        let (_, report) = fetch_report(address, &credentials)?;
        Ok(Self { addresses: vec![address.to_owned()], credentials, report })
    }

    /// Like [`Session::open`], with advice on failure.
    ///
    /// # Errors
    /// Fails if the member cannot be reached.
    pub fn connect(address: &str, credentials: Credentials) -> Result<Self, Failure> {
        Self::open(address, credentials).map_err(|error| Self::connect_failure(address, &error))
    }

    /// Describes an error of [`Session::open`].
    #[must_use]
    pub fn connect_failure(address: &str, error: &io::Error) -> Failure {
        match error.kind() {
            ErrorKind::PermissionDenied => Failure::configuration(format!("{address}: {error}")),
            _ => Failure::input_output(format!("{address}: {error}\n{ADDRESS_HINT}")),
        }
    }

    /// Connects to the first known member, and updates the report.
    fn reconnect_and_refresh(&mut self) -> Result<Channel, Error> {
        for (_, member) in self.report.current_members() {
            if member.disk != 0 && !self.addresses.contains(&member.address) {
                self.addresses.push(member.address.clone());
            }
        }
        let address = &self.addresses[0];
        let (channel, report) =
            fetch_report(address, &self.credentials).map_err(|error| match error.kind() {
                ErrorKind::PermissionDenied => Error::Refused(format!("{address}: {error}")),
                _ => Error::Unavailable(format!("{address}: {error}")),
            })?;
        self.report = report;
        Ok(channel)
    }

    /// Connects to the leader of a group.
    pub(super) fn connect_to_leader(&mut self, group: u16) -> Result<Channel, Error> {
        let channel = self.reconnect_and_refresh()?;
        let ClusterReport { groups, list, me, .. } = &self.report;
        let leader = groups.get(usize::from(group)).and_then(|group| group.leader);
        if leader == Some(*me) {
            return Ok(channel);
        }
        let leader = leader.and_then(|leader| list.members.get(leader));
        let address =
            leader.ok_or_else(|| Error::Unavailable("there is no leader".into()))?.address.clone();
        self.addresses.retain(|other| *other != address);
        self.addresses.insert(0, address);
        self.reconnect_and_refresh()
    }

    /// Describes why the cluster stayed unavailable.
    fn unavailable_error(&self, why: &str) -> Failure {
        let down = self.report.current_members().filter(|(at, _)| !self.report.is_connected[*at]);
        let down: Vec<_> = down.map(|(_, member)| &member.name[..]).collect();
        let advice = match down.join(", ") {
            names if names.is_empty() => names,
            names => format!(
                "\nStart the unreachable members: {names}. If their disks are lost, see \"Recover \
                 from surviving members\" in `squall help operations`."
            ),
        };
        Failure::input_output(format!("the cluster is unavailable: {why}{advice}"))
    }

    /// Runs `act` on a group's leader, and repeats it while it may still succeed.
    pub(super) fn retry<T>(
        &mut self,
        group: u16,
        act: &mut dyn FnMut(&mut Channel) -> Result<T, Error>,
    ) -> Result<T, Failure> {
        let (mut attempts, mut status) = (0, StatusLine::new());
        let (mut polls, mut printed) = (0, String::new());
        let result = loop {
            match self.connect_to_leader(group).and_then(|mut channel| act(&mut channel)) {
                Ok(done) => break Ok(done),
                Err(Error::Refused(why)) => break Err(Failure::configuration(why)),
                Err(Error::Unavailable(why)) if attempts == ATTEMPTS_MAX => {
                    break Err(self.unavailable_error(&why));
                }
                Err(Error::Unavailable(why)) => {
                    status.set(&format!("waiting: {why}"));
                    attempts += 1;
                    self.addresses.rotate_left(1);
                }
                Err(Error::InProgress(what)) => {
                    (attempts, polls) = (0, polls + 1);
                    // The status line is cut at the terminal's width, so advice gets its own lines.
                    let (progress, advice) = what.split_once('\n').unwrap_or((&what, ""));
                    let line = if is_interactive(&io::stderr()) { advice } else { &what };
                    if polls % ATTEMPTS_PER_LINE == 0 && !line.is_empty() && line != printed {
                        status.clear();
                        print_stderr(line);
                        line.clone_into(&mut printed);
                    }
                    status.set(progress);
                }
            }
            thread::sleep(RETRY_DELAY);
        };
        status.clear();
        result
    }
}

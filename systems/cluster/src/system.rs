//! Everything that squall knows about one system.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use serde_json::Value;
use squall_node::Disk;
use squall_page::commands::OperationSignature;
use squall_replica::groups::Layout;
use squall_tcp::{Handle, Options};
use squall_terminal::exit::Failure;
use squall_view::Wording;
use squall_web::AccessControl;
use squall_web::client::Client;

use crate::members::load::StartClients;
use crate::members::request::Request;

/// The one description of a system, from which `squall run`, its help, its Compose file and its
/// page are derived. Start from [`Descriptor::new`], and set the fields that differ.
#[derive(Clone, Copy, Debug)]
pub struct Descriptor {
    /// The name after `squall run`.
    pub name: &'static str,
    /// A noun phrase for `squall run --help`.
    pub help: &'static str,
    /// The client listeners. The page uses the first one.
    pub doors: &'static [Endpoint],
    /// Runs one member.
    pub serve: Serve,
    /// The requests that users and the demo load can make.
    pub clients: ClientProfile,
    /// The system's own panel on the page.
    pub panel: Option<Panel>,
    /// Runs a worker, given its name and the members' URLs. `None` if the system has no workers.
    /// A system with workers must refuse new work in [drain mode](crate::drain).
    pub worker: Option<fn(&str, &[String]) -> !>,
    /// Validates the values of `--level`. `None` if the system has no consistency levels.
    pub check_levels: Option<LevelValidator>,
    /// Whether the system advertises its members' addresses to clients.
    pub announces: bool,
    /// Returns the default `--cluster-port` for a client port, if the system has that flag.
    pub cluster_port: Option<fn(u16) -> u16>,
    /// The groups of a sharded system, which also accepts `--founders`. `None` for a single group.
    pub layout: Option<Layout>,
    /// Restores the [`Contents`] of a system that keeps data outside its replicated state.
    pub restore: Option<RestoreContents>,
    /// Returns the lines that configure a client, given the first member's port.
    pub setup: Option<fn(u16) -> String>,
    /// Whether it serves other machines only with `--passwords`, even with `--insecure`.
    pub needs_passwords: bool,
    /// Whether it accepts `--jwt-secrets`.
    pub accepts_tokens: bool,
}

type LevelValidator = fn(&[String]) -> Result<(), Failure>;

impl Descriptor {
    /// Describes a system with a single group, whose clients are external programs.
    #[must_use]
    pub const fn new(
        name: &'static str,
        help: &'static str,
        endpoints: &'static [Endpoint],
        serve: Serve,
    ) -> Self {
        let (clients, panel, worker, check_levels) = (ClientProfile::EXTERNAL, None, None, None);
        Self {
            name,
            help,
            doors: endpoints,
            serve,
            clients,
            panel,
            worker,
            check_levels,
            announces: false,
            cluster_port: None,
            layout: None,
            restore: None,
            setup: None,
            needs_passwords: false,
            accepts_tokens: false,
        }
    }
}

/// The data that a running member keeps outside its replicated state. That state must be the
/// member's inner node 0.
pub trait Contents: Debug + Send + Sync {
    /// Returns whether some data still depends on the member at this position.
    ///
    /// # Errors
    /// Fails if the cluster is unavailable.
    fn depend_on(&self, member: usize) -> io::Result<bool>;

    /// Describes the work that remains before the member at this position can be removed, or
    /// returns `None` if there is none. `name` is the member's name.
    ///
    /// # Errors
    /// Fails if the cluster is unavailable.
    fn removal_progress(&self, member: usize, name: &str) -> io::Result<Option<String>> {
        Ok(self.depend_on(member)?.then(|| format!("moving data away from {name}")))
    }

    /// Returns the reason why the other members could not take over the data of the member at this
    /// position, if there is one. `name` is the member's name.
    ///
    /// # Errors
    /// Fails if the cluster is unavailable.
    fn removal_obstacle(&self, _member: usize, _name: &str) -> io::Result<Option<String>> {
        Ok(None)
    }

    /// Returns further metrics. This may block for a few seconds.
    fn gauges(&self) -> Vec<Gauge> {
        Vec::new()
    }

    /// Passes the records of a complete backup to `out`.
    ///
    /// # Errors
    /// Fails if `out` does, or if some data cannot be read. With [`io::ErrorKind::InvalidData`],
    /// the backup is not tried again.
    fn export(&self, out: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()>;
}

/// Writes one member's share of the exported records to its directory, given its position and the
/// number of members. Returns the replicated state, and the log index that it represents.
pub type RestoreContents = fn(
    &mut dyn Iterator<Item = io::Result<Vec<u8>>>,
    &Path,
    (usize, usize),
) -> io::Result<(Vec<u8>, u64)>;

/// Fails if the exported records could not be restored. It writes nothing.
pub type CheckContents = fn(&mut dyn Iterator<Item = io::Result<Vec<u8>>>) -> io::Result<()>;

/// A Prometheus gauge.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Gauge {
    /// The metric's full name.
    pub name: &'static str,
    /// Its description.
    pub help: &'static str,
    /// Its current value.
    pub value: i64,
}

impl Gauge {
    /// Creates a gauge.
    #[must_use]
    pub const fn new(name: &'static str, help: &'static str, value: i64) -> Self {
        Self { name, help, value }
    }
}

/// The stopped members from which [`Contents`] are rescued.
#[non_exhaustive]
pub struct SurvivingMembers<'s> {
    /// The files of the member with the latest replicated state, and the prefix of their names.
    pub disk: &'s mut dyn Disk,
    /// See `disk`.
    pub prefix: &'s str,
    /// The directories of all of them.
    pub directories: &'s [PathBuf],
}

impl Debug for SurvivingMembers<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Survivors").field("directories", &self.directories).finish_non_exhaustive()
    }
}

/// Like [`Contents::export`], but reads stopped members. Returns the names of the files that it had
/// to omit.
pub type RescueContents =
    fn(SurvivingMembers<'_>, &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<Vec<String>>;

/// A system's own section of the page. It replaces the table of responses and the request form.
#[derive(Clone, Copy, Debug)]
pub struct Panel {
    /// The field of the page's state that holds the panel's data.
    pub name: &'static str,
    /// A JavaScript module that exports `title` and `show(data, tools)`.
    pub script: &'static str,
    /// The panel's style sheet.
    pub style: &'static str,
    /// Fetches the data from the members' first listener, several times per second while a page is
    /// open. After `None` from every member, the page marks the previous data as out of date.
    pub fetch: fn(&mut Client) -> Option<Value>,
}

/// A member's listener for one client protocol.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint {
    /// The protocol's name.
    pub protocol: &'static str,
    /// The default port of the first member. The others use the following ports.
    pub port: u16,
    /// The client command or URL prefix that is shown before the port.
    pub client: &'static str,
    /// Whether the protocol supports passwords.
    pub has_passwords: bool,
    /// Whether the listener is optional. It stays closed if the user chooses ports but none for it,
    /// or if its default port is in use.
    pub is_extra: bool,
}

impl Endpoint {
    /// Returns an HTTP listener.
    pub const fn http(port: u16) -> Self {
        let client = "http://127.0.0.1:";
        Self { protocol: "HTTP", port, client, has_passwords: true, is_extra: false }
    }

    /// Returns a Redis listener. `client` is the command shown before the port.
    pub const fn redis(port: u16, client: &'static str) -> Self {
        Self { protocol: "Redis", port, client, has_passwords: true, is_extra: false }
    }

    /// Makes the listener optional.
    pub const fn optional(self) -> Self {
        Self { is_extra: true, ..self }
    }
}

/// Runs a member. The callback receives the member's handle before it starts serving.
pub type Serve = fn(StartConfig, &mut dyn FnMut(Handle)) -> Result<(), Failure>;

/// The configuration for starting a member.
#[derive(Debug)]
pub struct StartConfig {
    /// The members, and this member's files.
    pub options: Options,
    /// The addresses of the listeners to open. The first is also in `options`.
    pub doors: Vec<SocketAddr>,
    /// The address to advertise to clients, if it differs from the first listener's.
    pub announced: Option<String>,
    /// The value of `--cluster-port`.
    pub cluster_port: Option<u16>,
    /// The passwords and the certificate for clients.
    pub entry: AccessControl,
    /// The lines of `--passwords`, for protocols in which clients sign with them.
    pub passwords: Vec<String>,
    /// The number of founding members.
    pub founders: usize,
    /// The values of `--level`.
    pub levels: Vec<String>,
    /// The secrets that sign users' tokens, if `--jwt-secrets` was given.
    pub jwt_secrets: Vec<String>,
    /// The place for the member's [`Contents`], if it has any.
    pub contents: Arc<OnceLock<Box<dyn Contents>>>,
}

/// Describes a system's clients to the page and the terminal.
#[derive(Clone, Copy, Debug)]
pub struct ClientProfile {
    /// The operations that users can request.
    pub functions: &'static [OperationSignature],
    /// Parses a request from an operation name and its arguments.
    pub parse: RequestParser,
    /// Starts the load generator, or is `None` if the system has none.
    pub load: Option<StartClients>,
    /// Default requests per second while a page is open, or 0 for no load.
    pub page_rate: u64,
    /// The plural noun for the acknowledged operations, such as "writes".
    pub things: &'static str,
    /// Example commands.
    pub example: &'static str,
    /// The first thing to try, as suggested by the page.
    pub hint: &'static str,
    /// The page's table: `keys`, `rooms`, or by default `answers`.
    pub table: &'static str,
    /// Describes a successful operation on the page, where the generic wording does not fit.
    pub wording: Wording,
}

/// Parses a request, or returns a usage hint.
type RequestParser = fn(&str, &[String]) -> Result<Box<dyn Request>, String>;

impl ClientProfile {
    /// Clients of any system with HTTP routes. Requests are sent with `curl`, not from the page.
    pub const EXTERNAL: Self = Self {
        functions: &[],
        parse: |_, _| Err("send requests to this system over HTTP".to_owned()),
        load: None,
        page_rate: 0,
        things: "requests",
        example: "isolate n3",
        hint: "kill the leader.",
        table: "answers",
        wording: |_, _| None,
    };
}

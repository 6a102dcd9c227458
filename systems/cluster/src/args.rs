//! Arguments of `squall run`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

/// The examples in `squall run --help`.
pub const EXAMPLES: &str = "\
Examples:
  squall run queue                      three members, workers and a web page
  squall run raft-kv                    then connect with redis-cli -p 7001
  squall run raft-kv --print-compose > compose.yaml
  squall run --bin ./node.py -w g-set   your own node, with an HTTP endpoint
  squall run raft-kv --me n1 --listen 10.0.0.1:7001 --insecure \\
    --members n1=10.0.0.1:7101,n2=10.0.0.2:7101,n3=10.0.0.3:7101";

/// The flags that do not apply to a program.
const SYSTEM_ONLY_FLAGS: [&str; 15] = [
    "founders",
    "level",
    "recover",
    "max_memory",
    "trace",
    "no_workers",
    "announce",
    "metrics",
    "passwords",
    "tls_cert",
    "members_ca",
    "join",
    "new_cluster",
    "jwt_secrets",
    "allow_origin",
];

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("cluster").multiple(true)))]
pub struct RunArgs {
    /// The system to start.
    #[arg(index = 1, conflicts_with = "bin")]
    pub(crate) system: Option<String>,
    /// Number of members on this machine.
    #[arg(long, default_value_t = 3, value_name = "NUM")]
    pub node_count: u16,
    /// Number of founding members of the store; the others join when they are started [default:
    /// all].
    #[arg(long, value_name = "NUM")]
    pub(crate) founders: Option<u16>,
    /// Consistency level for keys that start with PREFIX, or for all keys: leader, stale, async, or
    /// a quorum from r1w1 to r3w3. May be repeated [default: leader].
    #[arg(long, value_name = "[PREFIX=]LEVEL")]
    pub(crate) level: Vec<String>,
    /// Client port of the first member, or a comma-separated list with one port per protocol. The
    /// other members use the following ports; 0 picks any free ports.
    #[arg(long, value_name = "PORT", value_delimiter = ',')]
    pub port: Vec<u16>,
    /// Data directory for the members [default: the system's name, or NAME-data if that directory
    /// contains unrelated files, or if only NAME-data has members].
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Recover a member that has lost its files, by rebuilding its state from all the other
    /// members.
    #[arg(long, value_name = "NAME")]
    pub(crate) recover: Option<String>,
    /// Port of the cluster page; 0 picks any free port [default: 7777, or the next free port].
    #[arg(long, value_name = "PORT", conflicts_with = "me")]
    pub page: Option<u16>,
    /// Do not serve the cluster page.
    #[arg(long, conflicts_with = "page")]
    pub no_page: bool,
    /// Do not open the page in a browser. Only --bin opens it by default.
    #[arg(long)]
    pub no_open: bool,
    /// Reject writes once a member's data uses this much memory, such as 512MiB; deletes still
    /// work. 0 disables the limit [default: a third of the memory allowed by the machine, cgroup or
    /// ulimit].
    #[arg(long, value_name = "SIZE", value_parser = parse_size_arg)]
    pub(crate) max_memory: Option<u64>,
    /// Write a trace for each member to this directory, and a merged trace after all members exit.
    #[arg(long, value_name = "DIR")]
    pub(crate) trace: Option<PathBuf>,
    /// Do not start the queue's demo workers, which take only sample tasks.
    #[arg(long, conflicts_with = "me")]
    pub(crate) no_workers: bool,
    /// Accept requests from web pages at this origin, such as `https://app.example.com`. May be
    /// repeated.
    #[arg(long, value_name = "ORIGIN", value_delimiter = ',', value_parser = parse_origin)]
    #[arg(conflicts_with = "print_compose")]
    pub(crate) allow_origin: Vec<String>,
    /// Print a Compose file that starts the same members as containers.
    #[arg(long)]
    pub print_compose: bool,

    /// Run this program as every member, instead of a system. It must be a node for squall test.
    #[arg(long, value_name = "FILE", requires = "workload", conflicts_with_all = SYSTEM_ONLY_FLAGS)]
    #[arg(help_heading = "Your own node")]
    pub bin: Option<String>,
    /// The workload whose requests the members accept over HTTP.
    #[arg(short, long, value_name = "NAME", requires = "bin", help_heading = "Your own node")]
    pub workload: Option<String>,
    /// With --me, the address (HOST:PORT) of lin-kv and the other services.
    #[arg(long, value_name = "ADDR", requires_all = ["bin", "me"], help_heading = "Your own node")]
    pub services: Option<String>,
    /// Run only lin-kv and the other services, at this address (HOST:PORT).
    #[arg(long, value_name = "ADDR", conflicts_with_all = ["system", "bin", "me"])]
    #[arg(help_heading = "Your own node")]
    pub serve_services: Option<String>,
    /// Arguments passed to the program.
    #[arg(last = true, value_name = "ARG", requires = "bin", help_heading = "Your own node")]
    #[arg(index = 2)]
    pub args: Vec<String>,

    /// Start only this member. Requires --members or --join.
    #[arg(long, value_name = "NAME", requires = "cluster", help_heading = "Single member")]
    pub me: Option<String>,
    /// Comma-separated list of all members as NAME=HOST:PORT, with the addresses that they use to
    /// reach each other.
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        requires = "me",
        group = "cluster",
        help_heading = "Single member"
    )]
    pub members: Vec<String>,
    /// Get the list of members from the member at this address (HOST:PORT), after `squall member
    /// add`. The list is stored, so this matters only for the first start.
    #[arg(long, value_name = "ADDR", requires = "me", group = "cluster")]
    #[arg(help_heading = "Single member")]
    pub(crate) join: Option<String>,
    /// Start with an empty data directory, although this member has run before. Pass it only once:
    /// it lets a member start without its data.
    #[arg(long, requires = "members", conflicts_with_all = ["join", "recover"])]
    #[arg(help_heading = "Single member")]
    pub(crate) new_cluster: bool,
    /// Address (HOST:PORT) to listen on for clients, or a comma-separated list with one address per
    /// protocol.
    #[arg(long, value_name = "ADDR", value_delimiter = ',', help_heading = "Single member")]
    pub listen: Vec<String>,
    /// Address (HOST:PORT) that clients use to reach this member, if it differs from --listen, for
    /// example behind a reverse proxy. The HTTP server accepts this host name, and the chat and the
    /// store advertise it. A public address requires --passwords or --insecure.
    #[arg(long, value_name = "ADDR", requires = "me", help_heading = "Single member")]
    pub(crate) announce: Option<String>,
    /// A second port of the store, to which it sends cluster clients, so that KEYS, DBSIZE and
    /// keyspace notifications are right for both kinds of client [default: chosen automatically on
    /// a loopback address without --announce, otherwise none].
    #[arg(long, value_name = "PORT", requires = "me", conflicts_with = "bin")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..), help_heading = "Single member")]
    pub(crate) cluster_port: Option<u16>,
    /// Serve the member's Prometheus metrics at http://ADDR/metrics, and the health checks
    /// /healthz and /readyz.
    #[arg(long, value_name = "ADDR", requires = "me", help_heading = "Single member")]
    pub(crate) metrics: Option<String>,
    /// Require a password from this file on every port (one per line; lines that begin with # are
    /// comments). Any two members need one in common.
    #[arg(long, value_name = "FILE", requires = "me", help_heading = "Single member")]
    pub(crate) passwords: Option<PathBuf>,
    /// Let users into the chat with JSON Web Tokens that are signed (HS256) with a secret from this
    /// file, one per line.
    #[arg(long, value_name = "FILE", requires = "passwords", help_heading = "Single member")]
    pub(crate) jwt_secrets: Option<PathBuf>,
    /// Require this audience (aud) in every token [default: chat, or none at all].
    #[arg(long, value_name = "NAME", requires = "jwt_secrets", help_heading = "Single member")]
    pub(crate) jwt_audience: Option<String>,
    /// Require this issuer (iss) in every token [default: any].
    #[arg(long, value_name = "NAME", requires = "jwt_secrets", help_heading = "Single member")]
    pub(crate) jwt_issuer: Option<String>,
    /// Use TLS for client connections, with the certificate in this PEM file.
    #[arg(
        long,
        value_name = "FILE",
        requires = "me",
        requires = "tls_key",
        help_heading = "Single member"
    )]
    pub(crate) tls_cert: Option<PathBuf>,
    /// PEM file with the private key for --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = "Single member")]
    pub(crate) tls_key: Option<PathBuf>,
    /// Use TLS between members, and accept only certificates signed by an authority in this PEM
    /// file. Each member presents --member-cert, or --tls-cert if that is not set.
    #[arg(long, value_name = "FILE", requires = "me", help_heading = "Single member")]
    pub(crate) members_ca: Option<PathBuf>,
    /// PEM file with a separate certificate for connections between members. It must name the host
    /// and allow both server and client authentication.
    #[arg(
        long,
        value_name = "FILE",
        requires = "members_ca",
        requires = "member_key",
        help_heading = "Single member"
    )]
    pub(crate) member_cert: Option<PathBuf>,
    /// PEM file with the private key for --member-cert.
    #[arg(long, value_name = "FILE", requires = "member_cert", help_heading = "Single member")]
    pub(crate) member_key: Option<PathBuf>,
    /// Allow unprotected access: from other machines without passwords or TLS, and, despite
    /// --passwords, to a loopback port whose protocol has none.
    #[arg(long, help_heading = "Single member")]
    pub insecure: bool,
    /// Run as a worker with this name, processing tasks from the queue at --listen.
    #[arg(long, hide = true, value_name = "NAME")]
    pub(crate) work_as: Option<String>,
    /// Exit with 0 if a member is listening at --listen, and with 1 otherwise.
    #[arg(long, hide = true, requires = "listen")]
    pub(crate) probe: bool,
    /// Exit when standard input is closed.
    #[arg(long, hide = true)]
    pub(crate) with_parent: bool,
    /// Suppress messages about events that the parent process already observes.
    #[arg(long, hide = true)]
    pub(crate) followed: bool,
    /// Initially drop all messages from these members.
    #[arg(long, hide = true, value_name = "LIST", value_delimiter = ',')]
    pub(crate) deaf_to: Vec<String>,
    /// Make the Nth disk sync fail.
    #[arg(long, hide = true, value_name = "N")]
    pub(crate) fail_sync: Option<u64>,
}

fn parse_size_arg(text: &str) -> Result<u64, String> {
    parse_size::parse_size(text).map_err(|_| "expected a size such as 512MiB or 2GB".to_owned())
}

/// Normalizes an origin to the form in which browsers send it.
fn parse_origin(text: &str) -> Result<String, String> {
    let text = text.trim().trim_end_matches('/').to_ascii_lowercase();
    let is_valid = |b: u8| b.is_ascii_alphanumeric() || b"-_.:[]".contains(&b);
    let (scheme, host) = text.split_once("://").unwrap_or_default();
    let port = match scheme {
        _ if host.is_empty() || !host.bytes().all(is_valid) => None,
        "http" => Some(":80"),
        "https" => Some(":443"),
        _ => None,
    };
    let port = port.ok_or("expected a scheme and a host, such as https://app.example.com")?;
    Ok(text.strip_suffix(port).unwrap_or(&text).to_owned())
}

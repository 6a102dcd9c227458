//! `squall run`.

use std::path::PathBuf;

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall run queue                        three members, three workers and their page; port 3000
  squall run raft-kv                      the same without workers; redis-cli -p 7001
  squall run raft-kv --print-compose > compose.yaml
  squall run raft-kv --me n1 --members n1=10.0.0.1:7101,n2=10.0.0.2:7101,n3=10.0.0.3:7101 \
--listen 10.0.0.1:7001 --insecure";

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// What to start: queue, a work queue over HTTP; chat, rooms over WebSockets; raft-kv, a
    /// key-value store for Redis clients; store, the same for clients of a Redis cluster; or poll,
    /// which counts votes and is the smallest system.
    pub(crate) system: String,
    /// Number of members on this machine.
    #[arg(long, default_value_t = 3, value_name = "NUM")]
    pub(crate) node_count: u16,
    /// So many members begin the store; the others join it when they are started [default: all].
    #[arg(long, value_name = "NUM")]
    pub(crate) founders: Option<u16>,
    /// How the store serves keys that begin with PREFIX, or all keys: leader, stale, async, or
    /// quorums from r1w1 to r3w3. May be repeated [default: leader].
    #[arg(long, value_name = "[PREFIX=]LEVEL")]
    pub(crate) level: Vec<String>,
    /// Port of the first member's clients, or one for each protocol, with commas; the other members
    /// have the next ones. 0: any that are free.
    #[arg(long, value_name = "PORT", value_delimiter = ',')]
    pub(crate) port: Vec<u16>,
    /// Where the members keep their files [default: the name of the system, or
    /// NAME-data if a folder of that name has other files].
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// The files of this member are lost: it learns everything again from all the others.
    #[arg(long, value_name = "NAME")]
    pub(crate) recover: Option<String>,
    /// Port of the page that shows the members; 0: any that is free. Usually 7777, or the next one
    /// that is free.
    #[arg(long, value_name = "PORT", conflicts_with = "me")]
    pub(crate) page: Option<u16>,
    /// Serve no page.
    #[arg(long, conflicts_with = "page")]
    pub(crate) no_page: bool,
    /// Refuse writes once a member's data takes this much memory, such as 512MiB; deletes still
    /// work. 0: no limit [default: a third of the memory of the machine, cgroup or ulimit].
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) max_memory: Option<u64>,
    /// Write down what happens: a trace for each member, and one of all when they have ended.
    #[arg(long, value_name = "DIR")]
    pub(crate) trace: Option<PathBuf>,
    /// Start no workers that do the tasks of a queue.
    #[arg(long, conflicts_with = "me")]
    pub(crate) no_workers: bool,
    /// Print a Compose file that starts the same members as containers.
    #[arg(long)]
    pub(crate) print_compose: bool,

    /// Start one member only: this one of --members.
    #[arg(long, value_name = "NAME", requires = "members", help_heading = "One member")]
    pub(crate) me: Option<String>,
    /// All members, with commas: NAME=HOST:PORT, where they reach each other.
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        requires = "me",
        help_heading = "One member"
    )]
    pub(crate) members: Vec<String>,
    /// Where its clients reach it: HOST:PORT, or one for each protocol, with commas.
    #[arg(long, value_name = "ADDR", value_delimiter = ',', help_heading = "One member")]
    pub(crate) listen: Vec<String>,
    /// The HOST:PORT by which clients reach this member if it differs from --listen, as behind a
    /// reverse proxy. HTTP accepts this host name, and the chat and the store advertise it.
    #[arg(long, value_name = "ADDR", requires = "me", help_heading = "One member")]
    pub(crate) announce: Option<String>,
    /// Serve figures of the member for Prometheus at http://ADDR/metrics.
    #[arg(long, value_name = "ADDR", requires = "me", help_heading = "One member")]
    pub(crate) metrics: Option<String>,
    /// Require a password from this file (one per line; lines that begin with # are comments).
    #[arg(long, value_name = "FILE", requires = "me", help_heading = "One member")]
    pub(crate) passwords: Option<PathBuf>,
    /// Clients connect by TLS, and see this certificate: a PEM file.
    #[arg(
        long,
        value_name = "FILE",
        requires = "me",
        requires = "tls_key",
        help_heading = "One member"
    )]
    pub(crate) tls_cert: Option<PathBuf>,
    /// The key of the certificate: a PEM file.
    #[arg(long, value_name = "FILE", requires = "tls_cert", help_heading = "One member")]
    pub(crate) tls_key: Option<PathBuf>,
    /// Use TLS between members, and accept only certificates signed by an authority in this PEM
    /// file. Each member presents --member-cert, or else --tls-cert.
    #[arg(long, value_name = "FILE", requires = "me", help_heading = "One member")]
    pub(crate) members_ca: Option<PathBuf>,
    /// A separate certificate for connections between members: a PEM file. It must name the host
    /// and allow both server and client authentication.
    #[arg(
        long,
        value_name = "FILE",
        requires = "members_ca",
        requires = "member_key",
        help_heading = "One member"
    )]
    pub(crate) member_cert: Option<PathBuf>,
    /// The key of --member-cert: a PEM file.
    #[arg(long, value_name = "FILE", requires = "member_cert", help_heading = "One member")]
    pub(crate) member_key: Option<PathBuf>,
    /// Let other machines reach it, although that is not protected.
    #[arg(long, help_heading = "One member")]
    pub(crate) insecure: bool,
    /// Do tasks under this name, for the queue at --listen.
    #[arg(long, hide = true, value_name = "NAME")]
    pub(crate) work_as: Option<String>,
    /// End with 0 if a member listens at --listen, and else with 1.
    #[arg(long, hide = true, requires = "listen")]
    pub(crate) probe: bool,
    /// End when standard input does.
    #[arg(long, hide = true)]
    pub(crate) with_parent: bool,
    /// Make no remarks about what the parent sees.
    #[arg(long, hide = true)]
    pub(crate) followed: bool,
    /// Begin without hearing these members.
    #[arg(long, hide = true, value_name = "LIST", value_delimiter = ',')]
    pub(crate) deaf_to: Vec<String>,
    /// Let the sync of this number fail.
    #[arg(long, hide = true, value_name = "N")]
    pub(crate) fail_sync: Option<u64>,
}

fn size(text: &str) -> Result<u64, String> {
    parse_size::parse_size(text).map_err(|_| "expected a size such as 512MiB or 2GB".to_owned())
}

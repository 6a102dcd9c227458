//! Arguments of `squall run gossip`.

use std::path::PathBuf;

use clap::value_parser;
use squall_cluster::{ChildArgs, PageArgs};

/// The examples in `squall run gossip --help`.
pub const EXAMPLES: &str = "\
Examples:
  squall run gossip               five agents and a web page; port 7301
  squall run gossip --me a --listen 127.0.0.1:7400 --join 127.0.0.1:7301
  squall run gossip --listen 10.0.0.2:7301 --join 10.0.0.1:7301 --key gossip.key";

const AGENT_HEADING: &str = "Single agent";
const LOCAL_ONLY: [&str; 4] = ["node_count", "port", "page", "no_page"];

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("agent").multiple(true).conflicts_with_all(LOCAL_ONLY))]
pub struct GossipArgs {
    /// Number of agents on this machine.
    #[arg(long, default_value_t = 5, value_name = "NUM")]
    #[arg(value_parser = value_parser!(u16).range(1..=20))]
    pub(crate) node_count: u16,
    /// Port of the first agent, for both UDP and HTTP. The others use the following ports; 0 picks
    /// any free ports.
    #[arg(
        long,
        default_value_t = crate::DEFAULT_PORT,
        value_parser = value_parser!(u16).range(..65_000)
    )]
    pub(crate) port: u16,
    #[command(flatten)]
    pub(crate) page: PageArgs,

    /// Start only one agent, with this name, which must be unique [default: its address].
    #[arg(long, value_name = "NAME", group = "agent", help_heading = AGENT_HEADING)]
    pub(crate) me: Option<String>,
    /// UDP address (HOST:PORT) for gossip [default: 127.0.0.1:7301].
    #[arg(long, value_name = "ADDR", group = "agent", help_heading = AGENT_HEADING)]
    pub(crate) listen: Option<String>,
    /// Comma-separated addresses (HOST:PORT) of any other agents. They are tried until one
    /// responds.
    #[arg(long, value_name = "ADDR", group = "agent", help_heading = AGENT_HEADING)]
    #[arg(value_delimiter = ',', value_parser = parse_seed)]
    pub(crate) join: Vec<String>,
    /// Address (HOST:PORT) that other agents use to reach this one, if it differs from --listen.
    #[arg(long, value_name = "ADDR", requires = "agent", help_heading = AGENT_HEADING)]
    pub(crate) announce: Option<String>,
    /// Authenticate packets with the secrets in this file, one per line. The first is used for
    /// sending, and all are accepted. Required unless --listen is a loopback address.
    #[arg(long, value_name = "FILE", requires = "agent", help_heading = AGENT_HEADING)]
    pub(crate) key: Option<PathBuf>,
    /// Port of this machine's own service, which balancers learn from the group.
    #[arg(long, value_name = "PORT", requires = "agent", help_heading = AGENT_HEADING)]
    pub(crate) service_port: Option<u16>,
    /// Address (HOST:PORT) of the HTTP API [default: 127.0.0.1, with the port of --listen].
    #[arg(long, value_name = "ADDR", requires = "agent", help_heading = AGENT_HEADING)]
    pub(crate) http: Option<String>,
    /// Allow an --http address that other machines can reach.
    #[arg(long, requires = "http", help_heading = AGENT_HEADING)]
    pub(crate) insecure: bool,
    #[command(flatten)]
    pub(crate) child: ChildArgs,
}

/// Checks only the form of an address, since its host may not exist yet.
fn parse_seed(text: &str) -> Result<String, String> {
    match text.trim().rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>())) {
        Some((host, Ok(1..))) if !host.is_empty() && !host.contains('/') => Ok(text.trim().into()),
        _ => Err("expected HOST:PORT, such as 10.0.0.1:7301".to_owned()),
    }
}

//! Arguments of `squall run balancer`.

use std::path::PathBuf;
use std::time::Duration;

use hyper::header::HeaderName;
use hyper::http::uri::{Authority, PathAndQuery};
use squall_balance::Policy;
use squall_cluster::{ChildArgs, Failure, PageArgs};

/// The examples in `squall run balancer --help`.
pub const EXAMPLES: &str = "\
Examples:
  squall run balancer             three demo back ends and a web page; port 8080
  squall run balancer --to 127.0.0.1:3000,127.0.0.1:3001,127.0.0.1:3002
  squall run balancer --to 10.0.0.5:80 --cache 1GiB --health /healthz
  squall run balancer --to 10.0.0.5:80 --listen 0.0.0.0:443 \\
    --tls-cert site.pem --tls-key site.key
  squall run balancer --members-from 127.0.0.1:7301 --policy hash";

const CACHE_BYTES_MIN: u64 = 1 << 20;

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("backends").conflicts_with("page"))]
#[command(group = clap::ArgGroup::new("operator_ports").multiple(true))]
pub struct BalancerArgs {
    /// Comma-separated back ends, each as HOST:PORT or NAME=HOST:PORT.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = parse_target)]
    #[arg(group = "backends")]
    pub(crate) to: Vec<Target>,
    /// Use the live members of a gossip group that have a --service-port. ADDR is an agent's HTTP
    /// address.
    #[arg(long, value_name = "ADDR", value_parser = parse_target, group = "backends")]
    pub(crate) members_from: Option<Target>,
    /// Port for clients, on 127.0.0.1; 0 picks any free port.
    #[arg(long, default_value_t = 8080, conflicts_with = "listen")]
    pub(crate) port: u16,
    /// Address (HOST:PORT) for clients.
    #[arg(long, value_name = "ADDR")]
    pub(crate) listen: Option<String>,
    /// Use TLS for client connections, with the certificate in this PEM file.
    #[arg(long, value_name = "FILE", requires = "backends", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// PEM file with the private key for --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// How to choose a back end.
    #[arg(long, value_enum, default_value_t = PolicyName::LeastLoaded)]
    pub(crate) policy: PolicyName,
    /// The key for --policy hash: path, client (its IP address) or the name of a header [default:
    /// path].
    #[arg(long, value_name = "KEY", value_parser = parse_hash_key)]
    hash_on: Option<HashKey>,
    /// Check each back end with GET PATH, which must return a status below 400 [default: only
    /// connect].
    #[arg(long, value_name = "PATH", value_parser = parse_path, requires = "backends")]
    pub(crate) health: Option<PathAndQuery>,
    /// The Host header of health checks [default: the back end's address].
    #[arg(long, value_name = "HOST", requires = "health")]
    pub(crate) health_host: Option<Authority>,
    /// How long a back end may take to respond, or a body may stall, in seconds.
    #[arg(long, value_name = "S", default_value = "60", value_parser = parse_seconds)]
    #[arg(requires = "backends")]
    pub(crate) timeout: Duration,
    /// Cache responses in this much memory [default: no cache; 256MiB if no size is given].
    #[arg(long, value_name = "SIZE", num_args = 0..=1, default_missing_value = "256MiB")]
    #[arg(value_parser = parse_size)]
    pub(crate) cache: Option<u64>,
    /// Address (HOST:PORT) of the API for status, draining and purging [default: 127.0.0.1, with
    /// the port for clients plus 10000].
    #[arg(long, value_name = "ADDR", group = "operator_ports")]
    pub(crate) admin: Option<String>,
    /// Serve Prometheus metrics at http://ADDR/metrics, and the health checks /healthz and /readyz,
    /// without the rest of the --admin API.
    #[arg(long, value_name = "ADDR", group = "operator_ports", requires = "backends")]
    pub(crate) metrics: Option<String>,
    /// Allow an --admin or --metrics address that other machines can reach.
    #[arg(long, requires = "operator_ports")]
    pub(crate) insecure: bool,
    /// Number of threads [default: number of cores].
    #[arg(long, value_name = "NUM", value_parser = clap::value_parser!(u8).range(1..))]
    #[arg(requires = "backends")]
    pub(crate) threads: Option<u8>,
    #[command(flatten)]
    pub(crate) page: PageArgs,
    #[command(flatten)]
    pub(crate) child: ChildArgs,
    /// Run as a demo back end with this name.
    #[arg(long, hide = true, value_name = "NAME")]
    pub(crate) demo_backend: Option<String>,
}

impl BalancerArgs {
    /// Returns the certificate's file and its key's, if the flags name them.
    pub(crate) fn certificate_files(&self) -> Option<[PathBuf; 2]> {
        Some([self.tls_cert.clone()?, self.tls_key.clone()?])
    }

    /// Returns the hash key, or `None` if the policy needs none.
    pub(crate) fn hash_key(&self) -> Result<Option<HashKey>, Failure> {
        match (self.policy, self.hash_on.clone()) {
            (PolicyName::Hash, key) => Ok(key.or(Some(HashKey::Path))),
            (_, None) => Ok(None),
            (_, Some(_)) => Err(Failure::usage("--hash-on requires --policy hash")),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum PolicyName {
    /// Each back end in turn.
    RoundRobin,
    /// The one with the fewest requests in flight.
    LeastLoaded,
    /// The less loaded of two random ones, which suits several balancers.
    TwoChoices,
    /// Consistent hashing: equal keys go to the same back end.
    Hash,
}

impl From<PolicyName> for Policy {
    fn from(name: PolicyName) -> Self {
        match name {
            PolicyName::RoundRobin => Self::RoundRobin,
            PolicyName::LeastLoaded => Self::LeastLoaded,
            PolicyName::TwoChoices => Self::TwoChoices,
            PolicyName::Hash => Self::Hash,
        }
    }
}

/// The part of a request that consistent hashing uses.
#[derive(Clone, Debug)]
pub(crate) enum HashKey {
    Path,
    Client,
    Header(HeaderName),
}

impl HashKey {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Path => "path",
            Self::Client => "client",
            Self::Header(name) => name.as_str(),
        }
    }
}

/// A back end's name and its `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) address: String,
}

fn parse_target(text: &str) -> Result<Target, String> {
    let (name, url) = text.split_once('=').map_or((None, text), |(name, url)| (Some(name), url));
    let (url, expected) = (url.trim(), "expected HOST:PORT, such as 127.0.0.1:3000");
    if url.starts_with("https://") {
        return Err("HTTPS is not supported here; only clients can use TLS".to_owned());
    }
    let address = url.strip_prefix("http://").unwrap_or(url).trim_end_matches('/');
    let authority: Authority = address.parse().map_err(|_| expected)?;
    let address = match authority.port_u16() {
        _ if address.contains('@') || authority.host().is_empty() => return Err(expected.into()),
        Some(1..) => address.to_owned(),
        None if url.starts_with("http://") && authority.host() == address => {
            format!("{address}:80")
        }
        _ => return Err(expected.into()),
    };
    Ok(Target { name: name.unwrap_or(&address).trim().to_owned(), address })
}

fn parse_hash_key(text: &str) -> Result<HashKey, String> {
    match text {
        "path" => Ok(HashKey::Path),
        "client" => Ok(HashKey::Client),
        _ => text.parse().map(HashKey::Header).map_err(|_| "not a header name".to_owned()),
    }
}

fn parse_path(text: &str) -> Result<PathAndQuery, String> {
    let path = text.parse().ok().filter(|_| text.starts_with('/'));
    path.ok_or_else(|| "expected a path such as /healthz".to_owned())
}

fn parse_seconds(text: &str) -> Result<Duration, String> {
    let (number, unit) = match text.strip_suffix("ms") {
        Some(number) => (number, 0.001),
        None => (text.strip_suffix('s').unwrap_or(text), 1.0),
    };
    let seconds = number.parse().map(|number: f64| number * unit).ok();
    let seconds = seconds.filter(|seconds| (0.001..=86_400.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or_else(|| "expected 1ms to 86400s".to_owned())
}

fn parse_size(text: &str) -> Result<u64, String> {
    let bytes = parse_size::parse_size(text).ok().filter(|bytes| *bytes >= CACHE_BYTES_MIN);
    bytes.ok_or_else(|| "expected a size of at least 1MiB, such as 512MiB or 2GB".to_owned())
}

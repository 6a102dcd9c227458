//! The store that is backed up or restored: its members, TLS, and retries.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, thread};

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use squall_collections::SortedSet;
use squall_replica::groups::SLOTS;

use super::databases::{DATABASE_MAX, select_database};
use crate::client::{Client, RedisReply};

/// Timeout of one request. It is longer than the member's own request timeout.
const TIMEOUT: Duration = Duration::from_secs(15);
/// An operation fails after this long without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Prefixes of the errors after which a retry may succeed.
const TRANSIENT_ERRORS: [&str; 5] = ["CLUSTERDOWN", "UNKNOWN", "MOVED", "TRYAGAIN", "LOADING"];

/// A host and port. Host names are resolved again for each connection.
pub(super) type Address = (String, u16);

/// A running store.
#[derive(Clone)]
pub struct Target {
    /// The member given by the user, followed by the members discovered through it.
    members: Vec<Address>,
    password: Option<Vec<u8>>,
    tls: Option<Arc<ClientConfig>>,
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("members", &self.members).finish_non_exhaustive()
    }
}

/// The slots of a group, and its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Shard {
    pub(super) first: u16,
    pub(super) last: u16,
    pub(super) leader: Address,
    /// Whether the store is a cluster, which has only database 0.
    pub(super) is_cluster: bool,
}

/// Why an attempt failed.
#[derive(Debug)]
pub(super) enum AttemptError {
    /// A member or a leader is unavailable.
    Transient(String),
    Fatal(io::Error),
}

impl From<io::Error> for AttemptError {
    /// Classifies a connection error.
    fn from(error: io::Error) -> Self {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(tls) => Self::fatal(format!("TLS: {tls}")),
            None => Self::Transient(error.to_string()),
        }
    }
}

impl From<AttemptError> for io::Error {
    fn from(failed: AttemptError) -> Self {
        match failed {
            AttemptError::Transient(why) => Self::other(why),
            AttemptError::Fatal(error) => error,
        }
    }
}

impl AttemptError {
    pub(super) fn fatal(why: impl Into<String>) -> Self {
        Self::Fatal(io::Error::other(why.into()))
    }

    /// Classifies an unexpected reply.
    pub(super) fn from_reply(answer: &RedisReply) -> Self {
        match answer {
            RedisReply::Error(text) if TRANSIENT_ERRORS.iter().any(|it| text.starts_with(it)) => {
                Self::Transient(text.clone())
            }
            RedisReply::Error(text) if text.starts_with("NOAUTH") => {
                Self::fatal(format!("{text} Pass --passwords FILE"))
            }
            RedisReply::Error(text) => Self::fatal(text),
            answer => Self::fatal(format!("unexpected reply: {answer:?}")),
        }
    }

    /// Adds the address of the failed member to the error.
    pub(super) fn with_address(self, (host, port): &Address) -> Self {
        match self {
            Self::Transient(why) => Self::Transient(format!("member {host}:{port}: {why}")),
            fatal @ Self::Fatal(_) => fatal,
        }
    }
}

/// Paces retries, and gives up after [`STALL_TIMEOUT`] without progress.
pub(super) struct RetryTimer {
    last_progress: Instant,
}

#[allow(clippy::disallowed_methods, reason = "a client of real members waits in real time")]
impl RetryTimer {
    pub(super) fn new() -> Self {
        Self { last_progress: Instant::now() }
    }

    pub(super) fn record_progress(&mut self) {
        self.last_progress = Instant::now();
    }

    /// Waits before the next attempt, or returns the error that ends the operation.
    pub(super) fn wait_or_fail(&self, failed: AttemptError) -> io::Result<()> {
        match failed {
            AttemptError::Transient(_) if self.last_progress.elapsed() < STALL_TIMEOUT => {
                thread::sleep(RETRY_DELAY);
                Ok(())
            }
            AttemptError::Transient(why) => {
                let seconds = STALL_TIMEOUT.as_secs();
                Err(io::Error::other(format!("no progress for {seconds} s; last error: {why}")))
            }
            AttemptError::Fatal(error) => Err(error),
        }
    }
}

impl Target {
    /// Creates a target for the store that has a member at this address, without TLS.
    #[must_use]
    pub fn new(host: &str, port: u16, password: Option<&[u8]>) -> Self {
        let password = password.map(<[u8]>::to_vec);
        Self { members: vec![(host.to_owned(), port)], password, tls: None }
    }

    pub(super) fn without_tls(at: SocketAddr, password: Option<&[u8]>) -> Self {
        Self::new(&at.ip().to_string(), at.port(), password)
    }

    /// Enables TLS, trusting the CA certificates in this PEM file, or the system's if none is
    /// given.
    ///
    /// # Errors
    /// Fails if the file cannot be read or contains no certificate.
    #[allow(deprecated, reason = "the replacement provider needs CMake and takes minutes to build")]
    pub fn with_tls(mut self, authorities: Option<&Path>) -> io::Result<Self> {
        let certificates = match authorities {
            Some(path) => CertificateDer::pem_file_iter(path)
                .and_then(Iterator::collect)
                .map_err(io::Error::other)?,
            None => rustls_native_certs::load_native_certs().certs,
        };
        let mut roots = RootCertStore::empty();
        if roots.add_parsable_certificates(certificates).0 == 0 {
            return Err(io::Error::other("no CA certificate found"));
        }
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?;
        self.tls = Some(Arc::new(config.with_root_certificates(roots).with_no_client_auth()));
        Ok(self)
    }

    /// Returns whether the member rejects plaintext connections. The probe is a `PING`, so the
    /// password is not sent.
    ///
    /// # Errors
    /// Fails if the member cannot be reached.
    pub fn requires_tls(&self) -> io::Result<bool> {
        match Client::connect(resolve(&self.members[0])?, TIMEOUT)?.call(&[b"PING"]) {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                Err(io::Error::new(ErrorKind::TimedOut, "no reply to PING"))
            }
            reply => Ok(reply.is_err()),
        }
    }

    /// Returns the number of keys in all databases of the store.
    ///
    /// # Errors
    /// Fails if the store refuses the connection or stays unavailable.
    pub fn count(&mut self) -> io::Result<i64> {
        self.connect_to_seed()?;
        let retries = RetryTimer::new();
        loop {
            match self.try_count_keys() {
                Ok(count) => return Ok(count),
                Err(failed) => retries.wait_or_fail(failed)?,
            }
        }
    }

    fn try_count_keys(&mut self) -> Result<i64, AttemptError> {
        let shards = self.discover_shards()?;
        if let [Shard { is_cluster: false, leader, .. }] = &shards[..] {
            let mut client = self.connect(leader)?;
            let size = |database| Ok(select_database(&mut client, database)?.unwrap_or(0));
            return (0..=DATABASE_MAX)
                .map(size)
                .sum::<Result<_, AttemptError>>()
                .map_err(|it| it.with_address(leader));
        }
        let leaders: SortedSet<_> = shards.iter().map(|shard| &shard.leader).collect();
        let count = |&leader| {
            self.count_led_keys(leader, &shards).map_err(|failed| failed.with_address(leader))
        };
        leaders.iter().map(count).sum()
    }

    /// Counts the keys that a member leads. Unless it agrees with `shards` before and after, the
    /// keys of a group might be counted by no member.
    fn count_led_keys(&self, member: &Address, shards: &[Shard]) -> Result<i64, AttemptError> {
        let mut client = self.connect(member)?;
        let before = query_shards(&mut client, member)?;
        let reply = client.call(&[b"DBSIZE"])?;
        let after = query_shards(&mut client, member)?;

        let is_confirmed = |shard: &Shard| before.contains(shard) && after.contains(shard);
        if !shards.iter().filter(|shard| shard.leader == *member).all(is_confirmed) {
            return Err(leader_changed_error());
        }
        match reply {
            RedisReply::Number(count) => Ok(count),
            reply => Err(AttemptError::from_reply(&reply)),
        }
    }

    /// Returns the member that is tried first.
    pub(super) fn seed(&self) -> &Address {
        &self.members[0]
    }

    /// Connects to the member given by the user. A failure at this early stage is not worth
    /// retrying.
    pub(super) fn connect_to_seed(&self) -> io::Result<Client> {
        Ok(self.connect(&self.members[0])?)
    }

    pub(super) fn connect(&self, member: &Address) -> Result<Client, AttemptError> {
        let secure = |config: &Arc<ClientConfig>| {
            let name = ServerName::try_from(member.0.clone()).map_err(io::Error::other)?;
            ClientConnection::new(Arc::clone(config), name).map_err(io::Error::other)
        };
        let tls = self.tls.as_ref().map(secure).transpose().map_err(AttemptError::Fatal)?;
        let mut client = Client::connect_with(resolve(member)?, TIMEOUT, tls)?;
        if let Some(password) = &self.password
            && let RedisReply::Error(text) = client.call(&[b"AUTH", password])?
        {
            return Err(AttemptError::fatal(text));
        }
        // Other consistency levels refuse most commands. A server without levels rejects this
        // command, which is harmless.
        client.call(&[b"SQ.LEVEL", b"leader"])?;
        Ok(client)
    }

    /// Connects to any known member, and returns it with the groups that it reports. If it fails,
    /// the next call tries another member.
    pub(super) fn connect_any(&mut self) -> Result<(Client, Vec<Shard>), AttemptError> {
        let member = self.members[0].clone();
        let found = self.connect(&member).and_then(|mut client| {
            let shards = query_shards(&mut client, &member)?;
            Ok((client, shards))
        });
        for shard in found.iter().flat_map(|(_, shards)| shards) {
            if !self.members.contains(&shard.leader) {
                self.members.push(shard.leader.clone());
            }
        }
        found.map_err(|failed| {
            self.members.rotate_left(1);
            failed.with_address(&member)
        })
    }

    /// Returns all groups of the store, or fails if any group has no leader.
    pub(super) fn discover_shards(&mut self) -> Result<Vec<Shard>, AttemptError> {
        let (_, shards) = self.connect_any()?;
        require_all_slots(&shards).map(|()| shards)
    }
}

pub(super) fn require_all_slots(shards: &[Shard]) -> Result<(), AttemptError> {
    let slots: u32 = shards.iter().map(|shard| u32::from(shard.last - shard.first) + 1).sum();
    if slots == u32::from(SLOTS) {
        Ok(())
    } else {
        Err(AttemptError::Transient("some keys have no leader".to_owned()))
    }
}

pub(super) fn leader_changed_error() -> AttemptError {
    AttemptError::Transient("the leader has changed".to_owned())
}

fn resolve(member: &Address) -> io::Result<SocketAddr> {
    let addresses: Vec<_> = member.to_socket_addrs()?.collect();
    let address = addresses.iter().find(|it| it.is_ipv4()).or(addresses.first());
    address.copied().ok_or_else(|| io::Error::other("the host name has no address"))
}

/// Returns the groups and their leaders, as seen by the member at `at`. A non-clustered server
/// leads all slots.
pub(super) fn query_shards(client: &mut Client, at: &Address) -> Result<Vec<Shard>, AttemptError> {
    let slots = match client.call(&[b"CLUSTER", b"SLOTS"])? {
        RedisReply::List(slots) => slots,
        RedisReply::Error(text) if text.contains("cluster support disabled") => {
            return Ok(vec![Shard {
                first: 0,
                last: SLOTS - 1,
                leader: at.clone(),
                is_cluster: false,
            }]);
        }
        answer => return Err(AttemptError::from_reply(&answer)),
    };
    let shard = |slots: &RedisReply| -> Option<Shard> {
        let RedisReply::List(parts) = slots else { return None };
        let [RedisReply::Number(first), RedisReply::Number(last), RedisReply::List(member), ..] =
            &parts[..]
        else {
            return None;
        };
        let [RedisReply::Value(Some(host)), RedisReply::Number(port), ..] = &member[..] else {
            return None;
        };
        let small = |number: &i64| u16::try_from(*number).ok();
        // A node of Redis Cluster that has no peers does not know its own address.
        let host =
            if host.is_empty() { at.0.clone() } else { String::from_utf8_lossy(host).into() };
        let leader = (host, small(port)?);
        (first <= last).then_some(Shard {
            first: small(first)?,
            last: small(last)?,
            leader,
            is_cluster: true,
        })
    };
    let shards: Option<Vec<_>> = slots.iter().map(shard).collect();
    shards.ok_or_else(|| AttemptError::fatal("CLUSTER SLOTS returned no addresses"))
}

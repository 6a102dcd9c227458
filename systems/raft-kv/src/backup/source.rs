//! Checks that a Redis server has all keys, from the start of a backup to its end.
//!
//! A server that lacks keys still answers `SCAN` without an error. Each server is therefore checked
//! before its first page of keys and after every page, and compared with its first check. A store's
//! members need no checks, since every read goes through a leader.

use std::io::{self, ErrorKind};

use squall_collections::{SortedMap, SortedSet};
use squall_replica::groups::SLOTS;

use super::target::{Address, AttemptError, Shard, Target};
use crate::client::{Client, RedisReply};

/// A replica that has received nothing for longer is cut off, even if its link is still open. By
/// default, a primary sends a ping every 10 s.
const SILENCE_SECONDS_MAX: u64 = 30;

/// The servers of one backup, as they were at their first checks.
pub(super) struct SourceMonitor {
    servers: SortedMap<Address, Identity>,
    /// The cluster's ID, if the source is one of squall's stores and has reported it.
    cluster_id: Option<u64>,
    /// The problems found so far, or `None` if a problem ends the backup.
    accepted: Option<SortedSet<String>>,
}

/// The properties of a server that must not change during a backup. Unknown ones are empty.
#[derive(Clone, Default)]
struct Identity {
    run_id: String,
    is_replica: bool,
    /// A replica's ID for the connection from its primary. Only a full synchronization changes it.
    link_id: String,
    /// The slot ranges that a node of Redis Cluster owns, or `None` outside a cluster.
    slots: Option<Vec<(u16, u16)>>,
}

/// The result of one check. Each problem is a phrase that follows the server's address.
#[derive(Default)]
struct Observation {
    identity: Identity,
    problems: Vec<String>,
}

impl SourceMonitor {
    pub(super) fn refusing() -> Self {
        Self { servers: SortedMap::new(), cluster_id: None, accepted: None }
    }

    pub(super) fn accepting() -> Self {
        Self { accepted: Some(SortedSet::new()), ..Self::refusing() }
    }

    pub(super) const fn cluster_id(&self) -> Option<u64> {
        self.cluster_id
    }

    pub(super) fn is_redis_cluster(&self) -> bool {
        self.servers.values().any(|server| server.slots.is_some())
    }

    /// Checks the server that `client` is connected to.
    pub(super) fn check(&mut self, client: &mut Client, at: &Address) -> Result<(), AttemptError> {
        if self.cluster_id.is_some() {
            return Ok(());
        }
        let info = query_text(client, &[b"INFO"])?;
        if let Some(info) = info.as_deref().filter(|info| field(info, "squall_version").is_some()) {
            let id = field(info, squall_tcp::CLUSTER_ID_FIELD).and_then(|id| id.parse().ok());
            self.cluster_id = id.filter(|id| *id != 0);
            return Ok(());
        }

        let mut now = match info {
            Some(info) => observe_info(&info),
            None => observe_role(client)?,
        };
        if now.identity.is_replica {
            let link = query_text(client, &[b"CLIENT", b"LIST", b"TYPE", b"master"])?;
            let link_id = link.as_deref().and_then(|link| link.split(' ').next());
            link_id.unwrap_or_default().clone_into(&mut now.identity.link_id);
        }
        if let Some(nodes) = query_text(client, &[b"CLUSTER", b"NODES"])? {
            observe_slots(&nodes, &mut now);
        }

        match self.servers.get(at) {
            Some(first) => now.problems.extend(first.change_to(&now.identity).map(str::to_owned)),
            None => drop(self.servers.insert(at.clone(), now.identity)),
        }
        let (host, port) = at;
        now.problems.iter().try_for_each(|problem| self.report(format!("{host}:{port} {problem}")))
    }

    /// Checks every primary of a Redis Cluster, and that they own all slots between them.
    pub(super) fn check_cluster(
        &mut self,
        target: &Target,
        shards: &[Shard],
    ) -> Result<(), AttemptError> {
        let primaries: SortedSet<_> = shards.iter().map(|shard| &shard.leader).collect();
        let mut is_owned = vec![false; usize::from(SLOTS)];
        for primary in primaries {
            let checked =
                target.connect(primary).and_then(|mut client| self.check(&mut client, primary));
            checked.map_err(|failed| failed.with_address(primary))?;

            // `shards` is the view of one node, which may be out of date.
            let ranges = self.servers.get(primary).and_then(|server| server.slots.as_ref());
            for &(first, last) in ranges.into_iter().flatten() {
                is_owned[usize::from(first)..=usize::from(last)].fill(true);
            }
        }

        match is_owned.into_iter().filter(|is_owned| *is_owned).count() {
            count if count == usize::from(SLOTS) => Ok(()),
            count => self.report(format!("the cluster serves only {count} of its {SLOTS} slots")),
        }
    }

    /// Returns the problems that did not end the backup.
    pub(super) fn into_accepted(self) -> Vec<String> {
        self.accepted.into_iter().flatten().collect()
    }

    fn report(&mut self, problem: String) -> Result<(), AttemptError> {
        let Some(accepted) = &mut self.accepted else {
            return Err(AttemptError::Fatal(io::Error::new(ErrorKind::ResourceBusy, problem)));
        };
        accepted.insert(problem);
        Ok(())
    }
}

impl Identity {
    /// Describes a change that invalidates the keys or the cursors read so far.
    fn change_to(&self, now: &Self) -> Option<&'static str> {
        if self.run_id != now.run_id {
            Some("restarted during the backup")
        } else if self.is_replica != now.is_replica {
            Some("changed its role during the backup")
        } else if self.link_id != now.link_id {
            Some("lost its link to its primary during the backup")
        } else if self.slots != now.slots {
            Some("gained or lost slots during the backup")
        } else {
            None
        }
    }
}

/// Returns the reply to a command, or `None` if the server has disabled or denied it.
fn query_text(client: &mut Client, command: &[&[u8]]) -> io::Result<Option<String>> {
    Ok(as_text(&client.call(command)?))
}

fn as_text(reply: &RedisReply) -> Option<String> {
    let RedisReply::Value(Some(bytes)) = reply else { return None };
    Some(String::from_utf8_lossy(bytes).into_owned())
}

fn field<'i>(info: &'i str, name: &str) -> Option<&'i str> {
    info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

fn observe_info(info: &str) -> Observation {
    let is_set = |name| field(info, name) == Some("1");
    let is_replica = field(info, "role") == Some("slave");
    let silence = field(info, "master_last_io_seconds_ago").and_then(|text| text.parse().ok());

    let problem = if is_set("master_sync_in_progress") {
        Some("is a replica that is still synchronizing with its primary".to_owned())
    } else if is_set("loading") || is_set("async_loading") {
        Some("is still loading its data".to_owned())
    } else if is_replica && field(info, "master_link_status") != Some("up") {
        Some("is a replica without a link to its primary".to_owned())
    } else if silence.is_some_and(|seconds: u64| seconds > SILENCE_SECONDS_MAX) {
        Some(format!("has received nothing from its primary for over {SILENCE_SECONDS_MAX} s"))
    } else {
        None
    };

    let run_id = field(info, "run_id").unwrap_or_default().to_owned();
    let identity = Identity { run_id, is_replica, ..Identity::default() };
    Observation { identity, problems: Vec::from_iter(problem) }
}

/// Like [`observe_info`], for a server that refuses `INFO`. The category `@dangerous` of an access
/// control list has both `INFO` and `ROLE`, but not `HELLO`.
fn observe_role(client: &mut Client) -> io::Result<Observation> {
    let mut query_words = |command: &[u8]| -> io::Result<Vec<String>> {
        let RedisReply::List(items) = client.call(&[command])? else { return Ok(Vec::new()) };
        Ok(items.iter().filter_map(as_text).collect())
    };
    let role = query_words(b"ROLE")?;
    let is_replica = match role.first() {
        Some(role) => role == "slave",
        None => query_words(b"HELLO")?.iter().any(|word| word == "replica"),
    };

    let problem = match role.last().map(String::as_str) {
        _ if !is_replica => None,
        Some("connected") => None,
        Some(_) => Some("is a replica without a link to its primary".to_owned()),
        None => {
            Some("is a replica whose link is unknown, since it refuses INFO and ROLE".to_owned())
        }
    };
    let identity = Identity { is_replica, ..Identity::default() };
    Ok(Observation { identity, problems: Vec::from_iter(problem) })
}

/// Adds the slots on the server's own line of `CLUSTER NODES`. Only that line shows migrations.
fn observe_slots(nodes: &str, observation: &mut Observation) {
    const FLAGS_FIELD: usize = 2;
    const SLOTS_FIELD: usize = 8;
    let is_own = |line: &&str| {
        line.split(' ').nth(FLAGS_FIELD).is_some_and(|flags| flags.contains("myself"))
    };
    let Some(line) = nodes.lines().find(is_own) else { return };

    // A word is `SLOT`, `FIRST-LAST`, `[SLOT->-NODE]` or `[SLOT-<-NODE]`.
    let (migrations, ranges): (Vec<_>, Vec<_>) =
        line.split(' ').skip(SLOTS_FIELD).partition(|word| word.starts_with('['));
    let parse_range = |word: &str| -> Option<(u16, u16)> {
        let (first, last) = word.split_once('-').unwrap_or((word, word));
        Some((first.parse().ok()?, last.parse().ok()?))
            .filter(|(first, last)| first <= last && *last < SLOTS)
    };
    observation.identity.slots = Some(ranges.into_iter().filter_map(parse_range).collect());

    if let Some((slot, direction)) = migrations.first().and_then(|word| word[1..].split_once('-')) {
        let verb = if direction.starts_with('>') { "migrating" } else { "importing" };
        observation.problems.push(format!("is {verb} slot {slot}"));
    }
}

//! Pipelining clients of a five-member store, while members are killed and a sixth joins.
//!
//! Each key has one writer, which alternates between `SET key n` and `GET key` with increasing `n`.
//! CI runs a few kills; `cargo xtask pipelines 50` runs more.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::{io, thread};

use squall_harness::{TIMEOUT, wait_until};
use squall_node::{Random, draw_key};
use squall_raft_kv::client::{Client, RedisReply};
use squall_raft_kv::slot;

use crate::members::{Cluster, round_count};
use crate::store::groups_per_leader;

const KEYS: u64 = 16;
/// Number of `SET`/`GET` pairs per pipeline.
const PAIRS: u64 = 400;

/// The values that a read of one key may return.
#[derive(Clone, Default)]
struct KeyState {
    /// The last value that was acknowledged or read.
    latest: u64,
    /// Writes with an unknown outcome on the current connection, which can only take effect in
    /// order.
    pending: Vec<u64>,
    /// Writes with an unknown outcome on earlier connections, which can take effect at any time.
    abandoned: Vec<u64>,
}

#[derive(Default)]
struct ReadCounters {
    reads: AtomicU64,
    errors: AtomicU64,
    stale: AtomicU64,
}

struct Writer<'a> {
    name: usize,
    /// Whether the writer acts like a cluster client, which sends `READONLY` first and routes each
    /// key to its leader.
    is_cluster_aware: bool,
    counts: &'a ReadCounters,
    keys: BTreeMap<String, KeyState>,
    connections: BTreeMap<SocketAddr, Client>,
    /// The member to which each key was last routed.
    routes: BTreeMap<String, SocketAddr>,
    next: u64,
}

impl Writer<'_> {
    fn connection(&mut self, address: SocketAddr) -> io::Result<&mut Client> {
        if !self.connections.contains_key(&address) {
            let mut client = Client::connect(address, TIMEOUT)?;
            if self.is_cluster_aware {
                client.call(&[b"READONLY"])?;
            }
            self.connections.insert(address, client);
        }
        Ok(self.connections.get_mut(&address).unwrap())
    }

    /// Fetches the slot map from `seed`, then sends one pipeline to each member involved.
    fn run_round(&mut self, seed: SocketAddr) -> io::Result<()> {
        let slots = self.connection(seed)?.call(&[b"CLUSTER", b"SLOTS"])?;
        let mut pipelines: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for _ in 0..PAIRS {
            self.next += 1;
            let key = format!("w{}:{}", self.name, self.next % KEYS);
            let leader = leader_for_key(&slots, &key).filter(|_| self.is_cluster_aware);
            let address = leader.unwrap_or(seed);
            if self.routes.insert(key.clone(), address) != Some(address) {
                let known = self.keys.entry(key.clone()).or_default();
                known.abandoned.append(&mut known.pending);
            }
            pipelines.entry(address).or_default().push((key, self.next.to_string()));
        }
        pipelines.into_iter().try_for_each(|(address, pairs)| self.send_pipeline(address, &pairs))
    }

    fn send_pipeline(&mut self, address: SocketAddr, pairs: &[(String, String)]) -> io::Result<()> {
        let requests = pairs.iter().flat_map(|(key, value)| {
            [vec![b"SET", key.as_bytes(), value.as_bytes()], vec![b"GET", key.as_bytes()]]
        });
        let requests: Vec<Vec<&[u8]>> = requests.collect();
        let answers = self.connection(address)?.pipeline(requests.iter().map(Vec::as_slice));
        for (at, (key, value)) in pairs.iter().enumerate() {
            let (known, value) = (self.keys.get_mut(key).unwrap(), value.parse().unwrap());
            let Ok(answers) = &answers else {
                known.abandoned.push(value);
                continue;
            };
            match &answers[2 * at] {
                RedisReply::Error(text) if text.starts_with("UNKNOWN") => known.pending.push(value),
                RedisReply::Error(_) => {}
                _ => known.latest = value,
            }
            let RedisReply::Value(read) = &answers[2 * at + 1] else {
                self.counts.errors.fetch_add(1, Relaxed);
                continue;
            };
            let read = read.as_ref().map_or(0, |it| str::from_utf8(it).unwrap().parse().unwrap());
            let is_next = read > known.latest && known.pending.contains(&read);
            if read == known.latest || is_next || known.abandoned.contains(&read) {
                known.latest = read;
            } else if self.counts.stale.fetch_add(1, Relaxed) < 10 {
                let (latest, set) = (known.latest, &answers[2 * at]);
                println!("{key}: read {read} after {latest}; SET {value} was {set:?}");
            }
            self.counts.reads.fetch_add(1, Relaxed);
        }
        answers.map(drop)
    }

    fn run(&mut self, members: &[SocketAddr], is_over: &AtomicBool) {
        let mut seeds = members.iter().cycle().skip(self.name).peekable();
        while !is_over.load(Relaxed) {
            if self.run_round(**seeds.peek().unwrap()).is_err() {
                self.connections.clear();
                self.routes.clear();
                seeds.next();
            }
        }
    }
}

fn leader_for_key(slots: &RedisReply, key: &str) -> Option<SocketAddr> {
    use RedisReply::{List, Number};
    let List(ranges) = slots else { return None };
    ranges.iter().find_map(|range| {
        let List(range) = range else { return None };
        let [Number(first), Number(last), List(leader), ..] = &range[..] else { return None };
        let Number(port) = leader[1] else { return None };
        let address = SocketAddr::from(([127, 0, 0, 1], u16::try_from(port).ok()?));
        (*first..=*last).contains(&slot(key.as_bytes()).into()).then_some(address)
    })
}

/// Stops the clients even if the test fails.
pub(crate) struct StopOnDrop<'a>(pub(crate) &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn pipelining_clients_see_no_stale_reads() {
    const FLAGS: &str = "--founders 5";
    let mut cluster = Cluster::for_system("store", 6);
    (0..5).for_each(|at| cluster.start(at, FLAGS));
    wait_until("all members lead", || groups_per_leader(&cluster, 0).len() == 5);
    let (members, is_over) = (cluster.addresses(), AtomicBool::new(false));
    let counts: [ReadCounters; 2] = Default::default();
    let progress = || {
        let goals = counts.each_ref().map(|it| it.reads.load(Relaxed) + 3 * PAIRS);
        wait_until("reads", || {
            counts.iter().zip(goals).all(|(it, goal)| it.reads.load(Relaxed) > goal)
        });
    };
    let kills = round_count(2);
    thread::scope(|scope| {
        let _stop = StopOnDrop(&is_over);
        for name in 0..4 {
            let (keys, connections, routes) = Default::default();
            let (is_cluster_aware, counts) = (name % 2 == 1, &counts[name % 2]);
            let mut writer =
                Writer { name, is_cluster_aware, counts, keys, connections, routes, next: 0 };
            let (members, is_over) = (&members, &is_over);
            scope.spawn(move || writer.run(members, is_over));
        }
        let (mut random, mut count) = (Random::new(draw_key(1, 0, 0, 0)), 5);
        for kill in 0..kills {
            if kill == kills / 2 {
                cluster.start(5, FLAGS);
                count = 6;
                wait_until("the newcomer leads", || groups_per_leader(&cluster, 0).len() == count);
            }
            progress();
            let victim = usize::try_from(random.below(count as u64)).unwrap();
            cluster.kill(victim);
            progress();
            cluster.start(victim, FLAGS);
            wait_until("it leads again", || groups_per_leader(&cluster, victim).len() == count);
        }
    });
    for (kind, ReadCounters { reads, errors, stale }) in
        ["plain", "cluster-aware"].iter().zip(&counts)
    {
        println!("{kind}: {reads:?} reads, {errors:?} errors, {stale:?} stale; {kills} kills");
    }
    assert_eq!(counts.map(|it| it.stale.into_inner()), [0, 0]);
}

//! Turns each target into one back end per address.

use std::collections::HashMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use squall_cluster::out::print_stderr;

use crate::args::Target;
use crate::backend::Endpoint;

/// How long the addresses of a name are used. The system's resolver does not report a TTL.
const TIME_TO_LIVE: Duration = Duration::from_secs(5);
/// Maximum number of back ends. Further ones are ignored, with a warning.
const BACKENDS_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Resolver {
    /// For each `HOST:PORT`, its sorted addresses and when they were looked up.
    cache: HashMap<String, (Vec<SocketAddr>, Instant)>,
    has_warned: bool,
}

impl Resolver {
    pub(super) fn endpoints(&mut self, targets: &[Target]) -> Vec<Endpoint> {
        self.cache.retain(|name, _| targets.iter().any(|target| target.address == *name));
        let mut endpoints = Vec::new();
        for target in targets {
            endpoints.extend(split_into_endpoints(target, self.resolve(&target.address)));
        }
        let is_too_many = endpoints.len() > BACKENDS_MAX;
        if !std::mem::replace(&mut self.has_warned, is_too_many) && is_too_many {
            print_stderr(&format!("squall: only the first {BACKENDS_MAX} back ends are used"));
        }
        endpoints.truncate(BACKENDS_MAX);
        endpoints
    }

    /// While a name does not resolve, its last addresses stay in use.
    fn resolve(&mut self, name: &str) -> Vec<SocketAddr> {
        let old = match self.cache.get(name) {
            Some((old, at)) if !old.is_empty() && at.elapsed() < TIME_TO_LIVE => {
                return old.clone();
            }
            known => known.map(|(old, _)| old.clone()),
        };
        let mut new: Vec<_> = name.to_socket_addrs().into_iter().flatten().collect();
        new.sort_unstable();
        new.dedup();
        if new.is_empty() {
            new = old.unwrap_or_default();
        } else if old.is_some_and(|old| old != new) {
            let list: Vec<_> = new.iter().map(|address| address.ip().to_string()).collect();
            print_stderr(&format!("{name} now resolves to {}.", list.join(", ")));
        }
        self.cache.insert(name.to_owned(), (new.clone(), Instant::now()));
        new
    }
}

/// Counts only the addresses of one family, IPv4 if there are any, since a server may have both. A
/// single server, such as `localhost`, is tried at all its addresses.
fn split_into_endpoints(target: &Target, addresses: Vec<SocketAddr>) -> Vec<Endpoint> {
    let has_ipv4 = addresses.iter().any(SocketAddr::is_ipv4);
    let servers: Vec<_> = addresses.iter().filter(|it| it.is_ipv4() == has_ipv4).copied().collect();
    let endpoint = |label, addresses| Endpoint { target: target.clone(), label, addresses };
    if servers.len() <= 1 {
        return vec![endpoint(target.name.clone(), addresses)];
    }
    servers.into_iter().map(|it| endpoint(format!("{} ({it})", target.name), vec![it])).collect()
}

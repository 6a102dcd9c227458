//! Keeps the set of back ends current, from DNS and from a gossip group.

mod dns;
mod gossip;

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use self::dns::Resolver;
use self::gossip::GossipDiscovery;
use crate::BalancerArgs;
use crate::proxy::Proxy;

const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Fills the pool, and starts a thread that updates it.
pub(crate) fn start(proxy: Arc<Proxy>, args: &BalancerArgs) {
    let mut group = args.members_from.as_ref().map(|agent| GossipDiscovery::new(&agent.address));
    let (mut targets, mut resolver) = (args.to.clone(), Resolver::default());
    let mut update = move || {
        if let Some(group) = &mut group {
            targets = group.poll(&proxy.pool.backends());
        }
        proxy.pool.set_endpoints(resolver.endpoints(&targets));
    };
    update();
    thread::spawn(move || {
        loop {
            thread::sleep(REFRESH_INTERVAL);
            update();
        }
    });
}

//! Takes the back ends from a gossip agent's list of members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use serde::Deserialize;
use squall_cluster::Client;
use squall_cluster::out::print_stderr;

use crate::args::Target;
use crate::backend::Backend;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a restarted agent may take to hear of all members, once it has heard of any.
const REJOIN_TIME: Duration = Duration::from_secs(60);

#[derive(Deserialize)]
struct Member {
    name: String,
    state: String,
    service: Option<String>,
}

impl Member {
    fn is_live(&self) -> bool {
        self.state == "alive" || self.state == "suspect"
    }
}

pub(super) struct GossipDiscovery {
    url: String,
    client: Client,
    was_reached: bool,
    /// By name: each service's address, and when there was last a reason to keep it.
    services: BTreeMap<String, (String, Instant)>,
}

impl GossipDiscovery {
    pub(super) fn new(agent: &str) -> Self {
        let url = format!("http://{agent}");
        let client = Client::new(vec![url.clone()]);
        Self { url, client, was_reached: true, services: BTreeMap::new() }
    }

    /// Returns the services. While the agent does not respond, the last list stays in use.
    pub(super) fn poll(&mut self, backends: &[Arc<Backend>]) -> Vec<Target> {
        let reply = self.client.request("/members", None, REQUEST_TIMEOUT).ok();
        let members = reply.and_then(|reply| Vec::deserialize(&reply.body["members"]).ok());
        if std::mem::replace(&mut self.was_reached, members.is_some()) && members.is_none() {
            let url = &self.url;
            print_stderr(&format!(
                "squall: {url}/members is unavailable; the back ends stay unchanged"
            ));
        }
        let before = self.targets();
        if let Some(members) = members {
            self.update(&members, backends);
        }
        let targets = self.targets();
        if targets != before {
            print_stderr(&format!("Back ends in the group: {}.", targets.len()));
        }
        targets
    }

    fn targets(&self) -> Vec<Target> {
        let services = self.services.iter();
        services.map(|(name, (at, _))| Target { name: name.clone(), address: at.clone() }).collect()
    }

    /// An agent that has just restarted, or that is cut off, is no evidence that a service is gone.
    /// Such a service stays for as long as it passes its health checks.
    fn update(&mut self, members: &[Member], backends: &[Arc<Backend>]) {
        let live = || members.iter().filter(|member| member.is_live());
        let (is_alone, now) = (live().count() <= 1, Instant::now());
        let has_services = live().any(|member| member.service.is_some());
        self.services.retain(|name, (_, confirmed)| {
            let is_up = backends.iter().any(|it| it.matches_name(name) && it.is_up.load(Relaxed));
            if is_alone {
                *confirmed = now;
            }
            match members.iter().find(|member| member.name == *name) {
                None => is_up && now - *confirmed < REJOIN_TIME,
                Some(member) => {
                    is_up
                        && is_alone
                        && !has_services
                        && !member.is_live()
                        && member.state != "left"
                }
            }
        });
        for Member { name, service, .. } in live() {
            self.services.extend(service.clone().map(|address| (name.clone(), (address, now))));
        }
    }
}

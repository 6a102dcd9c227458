//! A group of agents on this machine, with the cluster page.

use std::fmt::Write;
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value, json};
use squall_cluster::{
    Client, ClientProfile, Failure, Launch, Panel, Profile, ReservedPort, Supervised, lock,
    supervise,
};
use squall_swim::State;

use crate::GossipArgs;
use crate::agent::Agent;

/// How long the page waits for an agent's view. A paused agent never responds.
const VIEW_TIMEOUT: Duration = Duration::from_millis(200);
/// How often to try another free TCP port, if the UDP port with its number is in use.
const PORT_ATTEMPTS_MAX: usize = 20;

const PROFILE: Profile = Profile {
    name: "gossip",
    clients: &ClientProfile {
        example: "kill n2, start n2, pause n2, cut n1 n3, isolate n3, heal",
        hint: "kill a member, and watch the others suspect it.",
        ..ClientProfile::EXTERNAL
    },
    panel: Some(Panel {
        name: "views",
        script: include_str!("../panel/panel.js"),
        style: include_str!("../panel/panel.css"),
        fetch: fetch_member_lists,
    }),
};

/// Returns each agent's `/members`, or null if it does not respond.
fn fetch_member_lists(any: &mut Client) -> Option<Value> {
    let view = |url: &String| {
        let reply = Client::new(vec![url.clone()]).request("/members", None, VIEW_TIMEOUT);
        reply.map_or(Value::Null, |mut reply| reply.body["members"].take())
    };
    Some(any.members().iter().map(view).collect())
}

pub(crate) fn run(args: &GossipArgs) -> Result<u8, Failure> {
    let reserve = |at: u16| {
        let any =
            (0..PORT_ATTEMPTS_MAX).filter(|_| args.port == 0).flat_map(|_| ReservedPort::new(0));
        let free = { any }.find(|port| UdpSocket::bind(port.address).is_ok());
        free.map_or_else(|| ReservedPort::new(args.port + at * u16::from(args.port > 0)), Ok)
    };
    let ports = (0..args.node_count).map(reserve).collect::<Result<Vec<_>, _>>()?;
    let all = ports.iter().map(|port| port.address.to_string()).collect::<Vec<_>>().join(",");
    let mut listing = format!("gossip: {} agents on this machine\n\n", ports.len());
    let mut launches = Vec::new();
    for (number, ReservedPort { address, .. }) in (1..).zip(&ports) {
        let name = format!("n{number}");
        let flags =
            [format!("--me={name}"), format!("--listen={address}"), format!("--join={all}")];
        launches.push(Launch::new(PROFILE.name, &name, *address, &flags)?);
        writeln!(listing, "  {name}  http://{address}/members").ok();
    }
    supervise(PROFILE, launches, args.page, &listing)
}

/// An agent under the control of its parent process.
pub(crate) struct ChildAgent(pub(crate) Arc<Agent>);

impl Supervised for ChildAgent {
    fn status(&self) -> Option<String> {
        let state = lock(&self.0.state);
        let mut node = Map::new();
        for wanted in [State::Alive, State::Suspect, State::Dead] {
            let count = state.swim.members().filter(|claim| claim.state == wanted).count();
            node.extend((count > 0).then(|| (wanted.name().to_owned(), count.into())));
        }
        let members = state.swim.members().map(|claim| &claim.member);
        let sent = members.filter_map(|it| Some((it.name(), *state.sent.get(it.address())?)));
        Some(json!({ "node": node, "sent": sent.collect::<Value>() }).to_string())
    }

    fn deafen(&self, names: Vec<String>) {
        lock(&self.0.state).blocked_members = names;
    }
}

//! The demonstration: a balancer and three back ends on this machine, with the cluster page.

pub(crate) mod backend;
mod requests;

use std::fmt::Write;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use clap::ValueEnum;
use serde_json::{Value, json};
use squall_cluster::{
    Client, Failure, Launch, Panel, Profile, ReservedPort, Supervised, supervise,
};

use crate::BalancerArgs;
use crate::proxy::Proxy;

/// The balancer's name on the page. It is the first member.
const BALANCER_NAME: &str = "lb";
const BACKENDS: [&str; 3] = ["b1", "b2", "b3"];
const REQUEST_TIMEOUT: Duration = Duration::from_millis(200);

/// The URL of the balancer's admin API.
static ADMIN_URL: OnceLock<String> = OnceLock::new();

const PROFILE: Profile = Profile {
    name: "balancer",
    clients: &requests::CLIENTS,
    panel: Some(Panel {
        name: "backends",
        script: include_str!("../../panel/panel.js"),
        style: include_str!("../../panel/panel.css"),
        fetch: fetch_backends,
    }),
};

/// Returns the balancer's list of back ends, each with its own delay if it responds.
fn fetch_backends(members: &mut Client) -> Option<Value> {
    let get = |url: &String, path| {
        Client::new(vec![url.clone()]).request(path, None, REQUEST_TIMEOUT).ok()
    };
    let mut backends = get(ADMIN_URL.get()?, "/status")?.body["backends"].take();
    for (backend, url) in backends.as_array_mut()?.iter_mut().zip(&members.members()[1..]) {
        backend["delay_ms"] = get(url, backend::DELAY_PATH).map_or(Value::Null, |reply| reply.body);
    }
    Some(backends)
}

pub(crate) fn run(args: &BalancerArgs, listen: SocketAddr) -> Result<u8, Failure> {
    let admin = crate::admin_address(args, listen)?;
    if !listen.ip().is_loopback() || !admin.ip().is_loopback() {
        return Err(Failure::usage("the demonstration is local; name your back ends with --to"));
    }
    let (own, admin) = (ReservedPort::new(listen.port())?, ReservedPort::new(admin.port())?);
    let ports = BACKENDS.iter().map(|_| ReservedPort::new(0)).collect::<Result<Vec<_>, _>>()?;
    let policy = args.policy.to_possible_value().map(|name| name.get_name().to_owned());
    let policy = policy.unwrap_or_default();
    let mut flags = vec![
        format!("--listen={}", own.address),
        format!("--admin={}", admin.address),
        format!("--policy={policy}"),
        "--health=/healthz".to_owned(),
    ];
    flags.extend(args.hash_key()?.map(|key| format!("--hash-on={}", key.name())));
    flags.extend(args.cache.map(|bytes| format!("--cache={bytes}")));
    let admin = ADMIN_URL.get_or_init(|| format!("http://{}", admin.address));
    let mut listing = format!("balancer: {policy}, with three demo back ends\n\n");
    writeln!(listing, "  {BALANCER_NAME}  http://{}    status: {admin}/status", own.address).ok();
    let mut launches = Vec::new();
    for (name, ReservedPort { address, .. }) in BACKENDS.iter().zip(&ports) {
        flags.push(format!("--to={name}={address}"));
        let own = [format!("--demo-backend={name}"), format!("--listen={address}")];
        launches.push(Launch::new(PROFILE.name, name, *address, &own)?);
        writeln!(listing, "  {name}  http://{address}").ok();
    }
    launches.insert(0, Launch::new(PROFILE.name, BALANCER_NAME, own.address, &flags)?);
    supervise(PROFILE, launches, args.page, &listing)
}

/// The balancer under the control of its parent process.
pub(crate) struct BalancerChild(pub(crate) Arc<Proxy>);

impl Supervised for BalancerChild {
    fn status(&self) -> Option<String> {
        let backends = self.0.pool.backends();
        let up = backends.iter().filter(|backend| backend.is_healthy()).count();
        let sent =
            backends.iter().map(|it| (it.endpoint.label.as_str(), it.requests.load(Relaxed)));
        let node = json!({ "up": format!("{up} of {}", backends.len()) });
        Some(json!({ "node": node, "sent": sent.collect::<Value>() }).to_string())
    }

    /// The back ends cut their own links.
    fn deafen(&self, _: Vec<String>) {}
}

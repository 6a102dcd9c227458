//! Services: actors that any node can call at any time. Each has one file and one entry in
//! [`SERVICES`], and is an ordinary in-process node that is never partitioned.

mod kv;
mod lin_kv;
mod lin_tso;
mod lww_kv;
mod seq_kv;
mod timer;

use squall_node::{Ctx, Launcher, Node, Refusal, Sender};
use squall_world::{ClockKind, Host, Plan};

use crate::plan::nodes::{NodeSetup, kv::Message};

/// All services. Add new ones at the end, because a run's random draws depend on actor ids.
pub static SERVICES: &[Service] = &[
    Service {
        name: "lin-kv",
        help: "a linearizable map: read, write, cas",
        host: default_host::<lin_kv::LinKv>,
        is_local: false,
    },
    Service {
        name: "seq-kv",
        help: "a sequentially consistent map with stale reads: read, write, cas",
        host: default_host::<seq_kv::SeqKv>,
        is_local: false,
    },
    Service {
        name: "lww-kv",
        help: "an eventually consistent, last-write-wins map: read, write, cas",
        host: lww_kv_host,
        is_local: false,
    },
    Service {
        name: "lin-tso",
        help: "unique, increasing timestamps: ts",
        host: default_host::<lin_tso::LinTso>,
        is_local: false,
    },
    Service {
        name: "timer",
        help: "time and randomness for programs: sleep, cancel, now, random, seed",
        host: timer_host,
        is_local: true,
    },
];

/// The services that `squall run --bin` offers, each with a function that runs it on standard input
/// and output.
pub static STANDALONE: &[(&str, ServeFn)] = &[
    ("lin-kv", || serve(lin_kv::LinKv::default)),
    ("seq-kv", || serve(seq_kv::SeqKv::default)),
    ("lww-kv", || serve(|| lww_kv::LwwKv::new(1))),
    ("lin-tso", || serve(lin_tso::LinTso::default)),
];

type ServeFn = fn() -> Result<(), squall_stdio::ServeError>;

fn serve<N: Node>(make: fn() -> N) -> Result<(), squall_stdio::ServeError> {
    squall_stdio::serve(make, &squall_stdio::Options::from_environment()?)
}

/// The registry entry of a service.
#[derive(Clone, Copy, Debug)]
pub struct Service {
    /// The service's name, which is also its address.
    pub name: &'static str,
    /// A one-line description for `--help`.
    pub help: &'static str,
    /// Creates a host that runs the service inside a plan's World.
    pub host: fn(NodeSetup, &Plan) -> Box<dyn Host>,
    /// Whether the service is local to each node's machine. Local services exist only in runs with
    /// external programs, since built-in nodes get the same features from their runtime.
    pub is_local: bool,
}

/// Returns whether this is the name of a service that nodes reach over the network.
pub(crate) fn is_remote(name: &str) -> bool {
    SERVICES.iter().any(|service| service.name == name && !service.is_local)
}

fn default_host<N>(setup: NodeSetup, _: &Plan) -> Box<dyn Host>
where
    N: Node + Clone + Default + Send + Sync + 'static,
    N::Message: Clone,
{
    in_process_host(setup, N::default)
}

fn timer_host(setup: NodeSetup, plan: &Plan) -> Box<dyn Host> {
    let is_virtual = plan.clock == ClockKind::Virtual;
    in_process_host(setup, move || timer::TimerService::new(is_virtual))
}

fn lww_kv_host(setup: NodeSetup, plan: &Plan) -> Box<dyn Host> {
    let replicas = plan.knobs.nodes.lww_replicas.unwrap_or(lww_kv::DEFAULT_REPLICAS);
    let replicas = usize::try_from(replicas).unwrap_or(usize::MAX);
    in_process_host(setup, move || lww_kv::LwwKv::new(replicas))
}

fn in_process_host<N>(
    setup: NodeSetup,
    make: impl Fn() -> N + Send + Sync + 'static,
) -> Box<dyn Host>
where
    N: Node + Clone + Send + Sync + 'static,
    N::Message: Clone,
{
    setup.into_host(Launcher::cloneable(make))
}

/// Sends a key-value service's response or error to a client.
fn send_response<N: Node<Message = Message>>(
    ctx: &mut Ctx<'_, N>,
    client: Sender,
    answer: Result<Message, Refusal>,
) {
    match answer {
        Ok(answer) => ctx.reply(client, &answer),
        Err(refusal) => ctx.refuse(client, refusal.code, refusal.text),
    }
}

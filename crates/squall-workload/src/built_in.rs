//! Built-in nodes. The same node runs inside a World, and as a process that any Maelstrom harness
//! can test.

use std::sync::Arc;

use squall_node::task::{Async, AsyncNode};
use squall_node::{ActorId, Launcher, Node, Roster, Rules, WireError};
use squall_world::{DriverHost, Host};

use crate::Rule;

/// Declares a built-in node without rules or restrictions, given its workload, name, help text and
/// [`LaunchFn`] function.
#[macro_export]
macro_rules! built_in {
    ($workload:expr, $name:expr, $help:expr, $launch:expr $(,)?) => {{
        // Unlike a closure, a named function is compiled only in this crate, and not again in every
        // crate that copies the entry.
        #[inline(never)]
        fn launch(args: &[String]) -> Result<$crate::Launcher, String> {
            const LAUNCH: $crate::LaunchFn = $launch;
            LAUNCH(args)
        }
        $crate::BuiltInNode {
            workload: $workload,
            name: $name,
            help: $help,
            functions: None,
            model: None,
            promises: &[],
            rules: &[],
            host: |seat| launch(&seat.args).map(|launcher| seat.into_host(launcher)),
            serve: |args| $crate::serve(launch, args),
        }
    }};
}

/// Creates a built-in node from the arguments after `--`.
pub type LaunchFn = fn(&[String]) -> Result<Launcher, String>;

/// The registry entry of a built-in node.
#[derive(Clone, Copy, Debug)]
pub struct BuiltInNode {
    /// The workload that the node implements.
    pub workload: &'static str,
    /// The node's name for `--impl` and `squall node`.
    pub name: &'static str,
    /// A one-line description for `--help`.
    pub help: &'static str,
    /// The workload functions that the node supports, or `None` for all. Clients call only these.
    pub functions: Option<&'static [&'static str]>,
    /// The node's consistency model, if it is weaker than the workload's default.
    pub model: Option<&'static str>,
    /// Message types that make a commitment to another node, such as votes. They are used to
    /// trigger kills.
    pub promises: &'static [&'static str],
    /// The rules that `--without` can disable.
    pub rules: &'static [Rule],
    /// Creates a host that runs the node inside a World.
    pub host: fn(NodeSetup) -> Result<Box<dyn Host>, String>,
    /// Runs the node as a process on stdin and stdout until stdin is closed.
    pub serve: fn(&[String]) -> Result<(), ServeError>,
}

/// An error from running a built-in node as a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServeError {
    /// The node rejected its arguments (exit code 64).
    Arguments(String),
    /// An environment variable is invalid (exit code 78).
    Environment(String),
    /// An I/O error occurred on the disk, stdin or stdout (exit code 74).
    Failed(String),
}

/// The identity and configuration with which a node is created.
#[derive(Clone, Debug)]
pub struct NodeSetup {
    /// The node's id.
    pub me: ActorId,
    /// The names of nodes and services.
    pub roster: Arc<Roster>,
    /// All server nodes.
    pub members: Arc<[ActorId]>,
    /// The runtime rules, some of which a law-breaker may disable.
    pub rules: Rules,
    /// The arguments after `--` on the command line.
    pub args: Vec<String>,
}

impl NodeSetup {
    /// Creates the host that runs a node in this position.
    #[must_use]
    pub fn into_host(self, launcher: Launcher) -> Box<dyn Host> {
        DriverHost::from_launcher(self.me, self.roster, self.members, launcher, self.rules)
    }
}

/// Starts each incarnation from a copy of this handler-style node. Its World can be cloned.
pub fn handler_launcher<N>(node: N) -> Launcher
where
    N: Node + Clone + Send + Sync + 'static,
    N::Message: Clone,
{
    Launcher::cloneable(move || node.clone())
}

/// Starts each incarnation from a copy of this async node. Its World can be replayed but not
/// cloned.
pub fn async_launcher<A: AsyncNode + Clone + Send + Sync + 'static>(node: A) -> Launcher {
    Launcher::new(move || Async::new(node.clone()))
}

/// Runs a node on stdin and stdout until stdin is closed.
///
/// # Errors
/// If the arguments or the environment are invalid, or I/O fails.
pub fn serve(launch: LaunchFn, args: &[String]) -> Result<(), ServeError> {
    let launcher = launch(args).map_err(ServeError::Arguments)?;
    squall_stdio::Options::from_environment()
        .and_then(|options| squall_stdio::serve_launcher(&launcher, &options))
        .map_err(|error| match error {
            squall_stdio::ServeError::Environment { .. } => {
                ServeError::Environment(error.to_string())
            }
            _ => ServeError::Failed(error.to_string()),
        })
}

/// Rejects all arguments, for nodes that take none.
pub fn reject_args(args: &[String]) -> Result<(), String> {
    match args.first() {
        None => Ok(()),
        Some(arg) => Err(format!("this built-in node takes no arguments, got {arg:?}")),
    }
}

/// Deserializes a JSON message body.
pub fn decode<'b, T: serde::Deserialize<'b>>(body: &'b [u8]) -> Result<T, WireError> {
    serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
}

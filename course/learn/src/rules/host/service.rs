//! The interface between a rule's program and its network, if the program is a service.

use std::any::Any;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;
use squall_world::ProcessSpec;

use crate::rules::timeline::NodeEvent;

/// The sockets and the clock of a service, and its machine if it is simulated.
pub(crate) trait ServiceHarness: Any {
    fn now(&self) -> Duration;

    /// Lets time pass.
    fn wait(&self, time: Duration);

    fn address(&self) -> SocketAddr;

    fn is_listening(&self) -> bool;

    /// Sends a message on a client's WebSocket.
    fn send_frame(&self, client: &str, text: String);

    /// Waits for an event. May return early, so that the caller notices an exit.
    fn receive(&mut self, timeout: Duration) -> Option<Value>;

    /// Returns the real path of the simulated machine's directory, and its path on the machine.
    fn simulated_dir(&self) -> Option<(PathBuf, PathBuf)>;

    fn start_simulated(&self, spec: &ProcessSpec, incarnation: u32, log: PathBuf);

    fn kill_simulated(&self);

    /// Describes the exit of a simulated service or of a cluster's node since the last call.
    fn take_exit(&self) -> Option<String>;

    /// Returns the log that best explains a failure, if the rule runs a cluster.
    fn read_cluster_log(&self) -> Option<String>;

    /// Returns the name and the log of each node, if the rule runs a cluster.
    fn read_node_logs(&self) -> Option<Vec<(String, Vec<u8>)>>;

    /// Returns the events since the previous call. There are none in real time.
    fn take_node_events(&self) -> Vec<NodeEvent>;

    /// Returns whether the result of a rule may be due to the limits of the simulation.
    fn needs_another_engine(&self, has_passed: bool) -> bool;
}

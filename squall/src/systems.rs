//! The registry of systems.

use squall_cluster::Descriptor;

/// The systems that `squall run` can start.
pub(crate) static SYSTEMS: &[&Descriptor] = &[
    &squall_chat::DESCRIPTOR,
    &squall_poll::DESCRIPTOR,
    &squall_queue::DESCRIPTOR,
    &squall_raft_kv::DESCRIPTOR,
    &squall_store::DESCRIPTOR,
];

/// Lists the systems in the help of the argument that names one.
pub(crate) fn describe(argument: clap::Arg) -> clap::Arg {
    let width = SYSTEMS.iter().map(|system| system.name.len()).max().unwrap_or(0);
    let lines = SYSTEMS.iter().map(|system| format!("\n  {:width$}  {}", system.name, system.help));
    argument.help(format!("The system to start:{}", lines.collect::<String>()))
}

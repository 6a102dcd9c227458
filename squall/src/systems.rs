//! The registry of systems.

use crate::hosted;
use clap::Subcommand;
use squall_cluster::{CheckContents, Descriptor, Failure, RescueContents, RunArgs};
use squall_terminal::out::print_stdout;

/// The replicated systems, which share their flags.
pub(crate) static SYSTEMS: &[&Descriptor] = &[
    &squall_chat::DESCRIPTOR,
    &squall_files::DESCRIPTOR,
    &squall_poll::DESCRIPTOR,
    &squall_queue::DESCRIPTOR,
    &squall_raft_kv::DESCRIPTOR,
    &squall_store::DESCRIPTOR,
];

/// The systems that keep data outside their replicated state, and how to read it from survivors.
pub(crate) static RESCUE_READERS: &[(&str, RescueContents)] =
    &[("files", squall_files::export_from_survivors)];

/// The systems that keep data outside their replicated state, and how to check it in a backup.
pub(crate) static CONTENT_CHECKERS: &[(&str, CheckContents)] =
    &[("files", squall_files::check_backup)];

/// The systems without replicated state, each with its own flags.
#[derive(Debug, Subcommand)]
enum StatelessSystem {
    /// An HTTP load balancer and cache.
    #[command(after_help = squall_balancer::EXAMPLES)]
    Balancer(Box<squall_balancer::BalancerArgs>),
    /// Agents that track which members of a group are alive.
    #[command(after_help = squall_gossip::EXAMPLES)]
    Gossip(squall_gossip::GossipArgs),
}

#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    disable_help_subcommand = true,
    subcommand_value_name = "SYSTEM",
    subcommand_help_heading = "Systems with their own flags"
)]
pub(crate) struct RunCommand {
    #[command(subcommand)]
    stateless: Option<StatelessSystem>,
    #[command(flatten)]
    args: RunArgs,
}

pub(crate) const ENVIRONMENT_HELP: &str = "\
Environment variables of the queue (see squall help queue):
  MAX_JOB_BYTES                    Largest beanstalkd job [default: 65535]
  MAX_PENDING, MAX_BYTES           Limits on the number and total size of tasks
  LEASE_MS, REQUIRE_LEASE          Duration and enforcement of leases
  BACKOFF_BASE_MS, BACKOFF_MAX_MS  Delays between attempts

Environment variable of the chat (see squall help chat):
  CHAT_ADMIN_PASSWORD              Password for deleting messages in an open chat";

impl RunCommand {
    pub(crate) fn run(&self) -> Result<u8, Failure> {
        let args = &self.args;
        if std::env::args_os().len() == 2 {
            return print_stdout(&format_system_list()).map(|()| 0);
        }
        match (&self.stateless, &args.bin, &args.serve_services) {
            (Some(StatelessSystem::Balancer(args)), ..) => squall_balancer::run(args),
            (Some(StatelessSystem::Gossip(args)), ..) => squall_gossip::run(args),
            (_, Some(bin), _) => hosted::run(bin, args),
            (.., Some(address)) => hosted::serve_services(address, args.insecure),
            _ => squall_cluster::run(SYSTEMS, &["balancer", "gossip"], args),
        }
    }
}

/// Returns the name and the description of every system.
pub(crate) fn system_summaries() -> Vec<(String, String)> {
    let replicated = SYSTEMS.iter().map(|it| (it.name.to_owned(), it.help.to_owned()));
    let stateless = StatelessSystem::augment_subcommands(clap::Command::new("run"));
    let stateless = stateless.get_subcommands().map(|command| {
        let mut about = command.get_about().map(ToString::to_string).unwrap_or_default();
        about.get_mut(..1).into_iter().for_each(str::make_ascii_lowercase);
        (command.get_name().to_owned(), about)
    });
    replicated.chain(stateless).collect()
}

/// Returns the text that `squall run` prints without arguments.
fn format_system_list() -> String {
    let line = |(name, help)| format!("  squall run {name:<10}{help}\n");
    let lines: String = system_summaries().into_iter().map(line).collect();
    let title = "Each system starts on this machine, with a web page.";
    format!("{title}\n\n{lines}\nFor the flags: squall run -h")
}

/// Lists the systems in the help of the argument that names one.
pub(crate) fn add_systems_to_help(argument: clap::Arg) -> clap::Arg {
    let width = SYSTEMS.iter().map(|system| system.name.len()).max().unwrap_or(0);
    let lines = SYSTEMS.iter().map(|system| format!("\n  {:width$}  {}", system.name, system.help));
    argument.help(format!("The system to start:{}", lines.collect::<String>()))
}

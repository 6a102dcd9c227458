//! `squall member`, and the first start of a new member.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use squall_node::FEATURE_LEVEL;
use squall_tcp::{Credentials, MemberEntry, MemberList, MembershipState, Peer, ServeError};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;

use super::protocol::{ClusterReport, MemberProblem, MembershipChange, Request, call};
use super::session::{Session, TlsArgs};
use crate::run::addresses::parse_peer;
use crate::run::member::serve_failure;
use crate::system::Descriptor;

/// The examples in `squall member --help`.
pub const MEMBER_EXAMPLES: &str = "\
Examples:
  squall member list --at 10.0.0.1:7101
  squall member add n4=10.0.0.4:7101 --at 10.0.0.1:7101
  squall member remove n1 --at 10.0.0.2:7101";

#[expect(missing_docs, reason = "clap would show the text in the help")]
#[derive(Debug, Args)]
pub struct MemberArgs {
    #[command(subcommand)]
    action: Action,
    /// Address (HOST:PORT) of any running member, as in --members.
    #[arg(long, value_name = "ADDR", global = true)]
    at: Option<String>,
    /// Authenticate with a password from this file, if the members have --passwords.
    #[arg(long, value_name = "FILE", global = true)]
    passwords: Option<PathBuf>,
    #[command(flatten)]
    tls: TlsArgs,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the members with their roles.
    #[command(after_help = "Examples:\n  squall member list --at 10.0.0.1:7101")]
    List {
        /// Print one JSON object per member.
        #[arg(long)]
        json: bool,
    },
    /// Add a member. It votes once it has been started with --join and has caught up.
    #[command(after_help = "Examples:\n  squall member add n4=10.0.0.4:7101 --at 10.0.0.1:7101")]
    Add {
        /// The new member's name, and the address at which the others will reach it.
        #[arg(value_name = "NAME=HOST:PORT")]
        member: String,
    },
    /// Remove a member, running or not, after moving its data to the others.
    #[command(after_help = "Examples:\n  squall member remove n1 --at 10.0.0.2:7101")]
    Remove {
        /// The member's name.
        name: String,
    },
}

impl Session {
    fn change_membership(&mut self, change: MembershipChange) -> Result<MemberList, Failure> {
        let request = Request::Change(change);
        self.retry(0, &mut |channel| call(channel, &request, &mut |_| Ok(())))
    }
}

/// Runs `squall member`.
///
/// # Errors
/// Fails if the cluster is unavailable or refuses the change.
pub fn member(args: &MemberArgs) -> Result<u8, Failure> {
    let missing = || Failure::usage("pass the address of a running member: --at HOST:PORT");
    let at = args.at.as_deref().ok_or_else(missing)?;
    let mut session =
        Session::connect(at, args.tls.load_with_passwords(args.passwords.as_deref())?)?;
    let text = match &args.action {
        Action::List { json } => {
            // The leader knows best, but a cluster without one must be listed too.
            session.connect_to_leader(0).ok();
            format_member_list(&session.report, *json)
        }
        Action::Add { member } => {
            let Peer { name, address } = parse_peer(member, false)?;
            session.change_membership(MembershipChange::Add { name: name.clone(), address })?;
            format!(
                "{name} was added. Start it with the other members' flags, but with --join in \
                 place of --members:\n\n  squall run {} --me {name} --join {at} --listen HOST:PORT",
                session.report.system
            )
        }
        Action::Remove { name } => {
            session.change_membership(MembershipChange::Leave { name: name.clone() })?;
            session.change_membership(MembershipChange::Remove { name: name.clone() })?;
            format!("{name} was removed. Its data directory is no longer needed.")
        }
    };
    print_stdout(&text).map(|()| 0)
}

/// Returns a member's state and its role.
fn describe_member(report: &ClusterReport, (at, member): (usize, &MemberEntry)) -> [String; 2] {
    let groups = || report.groups.iter();
    let led = groups().filter(|group| group.leader == Some(at)).count();
    let memberships = || groups().filter_map(|group| group.members.as_ref());
    let votes = memberships().filter(|(voters, _)| voters.contains(&at)).count();
    let role = match (led, votes) {
        _ if report.groups.len() > 1 => format!("votes in {votes} groups, leads {led}"),
        (1, _) => "leader".to_owned(),
        (_, 1) => "voter".to_owned(),
        _ if memberships().any(|(_, learners)| learners.contains(&at)) => "learner".to_owned(),
        _ => "-".to_owned(),
    };
    let state = match member {
        MemberEntry { standing: MembershipState::Leaving, .. } => "leaving",
        MemberEntry { disk: 0, .. } if !report.is_connected[at] => "not started",
        _ if !report.is_connected[at] => "unreachable",
        _ if report.levels[at] < FEATURE_LEVEL => "older version",
        _ => report.problem(at).map_or("up", MemberProblem::name),
    };
    [state.to_owned(), role]
}

fn format_member_list(report: &ClusterReport, is_json: bool) -> String {
    let row = |member: (usize, &MemberEntry)| {
        let [state, role] = describe_member(report, member);
        [member.1.name.clone(), member.1.address.clone(), state, role]
    };
    let mut rows: Vec<_> = report.current_members().map(row).collect();
    if !is_json {
        rows.insert(0, ["member", "address", "state", "role"].map(str::to_owned));
    }
    let [a, b, c] = [0, 1, 2].map(|at| rows.iter().map(|row| row[at].len()).max().unwrap_or(0));
    let line = |[name, address, state, role]: &[String; 4]| match is_json {
        true => {
            json!({ "name": name, "address": address, "state": state, "role": role }).to_string()
        }
        false => format!("{name:a$}  {address:b$}  {state:c$}  {role}"),
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Stores the member list in the empty directory of a member that joins or recovers.
pub(crate) fn join_cluster(
    system: &Descriptor,
    (name, data): (&str, &Path),
    (address, credentials): (&str, &Credentials),
    recovers: bool,
) -> Result<MemberList, Failure> {
    let mut session = Session::open(address, credentials.clone()).map_err(|error| {
        let text = format!("--join {address}: {error}");
        match error.kind() {
            ErrorKind::PermissionDenied => Failure::configuration(text),
            _ => Failure::input_output(text),
        }
    })?;
    let (ours, theirs) = (system.name, &session.report.system);
    if ours != theirs {
        return Err(Failure::configuration(format!("--join {address} runs {theirs}, not {ours}")));
    }
    session.connect_to_leader(0).ok();
    let (list, cluster) = (session.report.list.clone(), session.report.cluster);
    if list.position(name).is_none() {
        return Err(Failure::configuration(format!(
            "{name} is not a member yet: squall member add {name}=HOST:PORT --at {address}"
        )));
    }
    let mut fetch = |disk| match recovers {
        true => Ok(list.clone()),
        false => session
            .change_membership(MembershipChange::Join { name: name.to_owned(), disk })
            .map_err(|failure| ServeError::Foreign(failure.into_text())),
    };
    MemberList::join_cluster(data, cluster, &mut fetch).map_err(serve_failure)
}

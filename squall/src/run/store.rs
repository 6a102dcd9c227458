//! The store whose keys are spread over groups: its Redis port.

use squall_store::server::{Cluster, Levels, serve as serve_member};
use squall_tcp::Handle;

use super::Start;
use super::raft_kv::serve_redis;
use crate::exit::Failure;

/// Runs a member.
pub(super) fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let address = start.announced.clone().unwrap_or_else(|| start.doors[0].to_string());
    let cluster = Cluster { founders: start.founders, address, levels: start.levels.clone() };
    serve_redis(start, ready, |options, knows, stop, ready| {
        serve_member(options, cluster, knows, stop, ready)
    })
}

/// What `--level` says: each is `LEVEL` for all keys, or `PREFIX=LEVEL`.
pub(super) fn levels(choices: &[String]) -> Result<Levels, Failure> {
    choices.iter().try_fold(Levels::new(), |levels, choice| {
        let (prefix, name) = choice.rsplit_once('=').unwrap_or(("", choice));
        let level = name.parse().map_err(|why| Failure::usage(format!("--level: {why}")))?;
        Ok(levels.with(prefix.as_bytes(), level))
    })
}

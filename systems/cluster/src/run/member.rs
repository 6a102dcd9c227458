//! Runs a single member in this process.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use squall_node::DiskError;
use squall_tcp::{
    Credentials, DataDirectory, Handle, MemberList, Options, Passwords, Peer, ServeError,
};

use super::access::{
    RequiredClaims, check_exposed_addresses, check_passwords_are_given, load_access_config,
    load_credentials, read_jwt_secrets, read_member_passwords,
};
use super::addresses::{check_name, listen, parse_peers, resolve_address};
use super::last_start::LastStart;
use super::monitoring::{MemberResources, Monitor, inspector};
use super::{Endpoint, StartConfig, System, channel, check_is_member};
use crate::args::RunArgs;
use crate::operations;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

/// Configures the member named `me` and runs it until it stops.
pub(super) fn run(system: &System, args: &RunArgs, me: &str) -> Result<u8, Failure> {
    let data = system.data_dir(args).join(me);
    check_passwords_are_given(args, &data)?;
    let passwords = args.passwords.as_deref().map_or(Ok(Vec::new()), read_member_passwords)?;
    let entry = load_access_config(args, &passwords)?;
    let credentials = load_credentials(args, &passwords)?;

    let (members, founders) = resolve_members(system, args, (me, &data), &credentials)?;
    check_member_passwords(&credentials, &members)?;
    let names: Vec<_> = members.iter().map(|peer| peer.name.clone()).collect();
    let place = names.iter().position(|name| name == me).ok_or_else(|| {
        Failure::usage(format!("--me {me} is not listed in --members: {}", names.join(", ")))
    })?;
    args.recover.as_ref().map_or(Ok(()), |name| check_is_member(name, &names))?;
    let own = resolve_address(&members[place].address)?;
    let endpoints = resolve_endpoints(system, args, own)?;
    let announced = args.announce.clone();
    announced.as_deref().map_or(Ok(()), check_announce_flag)?;
    let metrics = args.metrics.as_deref().map(resolve_address).transpose()?;
    let open = system.doors.iter().zip(endpoints.iter().copied());
    let open: Vec<_> = open.chain(metrics.map(|address| (&METRICS_ENDPOINT, address))).collect();
    check_exposed_addresses(args, &entry, &open, own)?;
    RequiredClaims::init_global(args);
    let memory_limit = memory_limit(args, 1).filter(|bytes| *bytes > 0);
    let resources = MemberResources { data_dir: data.clone(), memory_limit };
    let listener = metrics.map(listen).transpose().map_err(serve_failure)?;
    let contents = Arc::new(OnceLock::new());
    let mut monitor = listener.map(|listener| Monitor {
        listener,
        entry: entry.clone(),
        resources,
        contents: Arc::clone(&contents),
    });
    let mut watched = None;
    let options = build_options(args, (members, place), endpoints[0], data);
    let directory = DirectoryStart::check(system, args, &options)?;

    let mut ready = |handle: Handle| {
        directory.on_locked(&handle);
        credentials.tls.iter().for_each(|tls| handle.enable_tls(tls.clone()));
        credentials.passwords.iter().for_each(|keys| handle.enable_passwords(keys.clone()));
        supervise(&handle, args, memory_limit);
        operations::serve(system, handle.clone(), Arc::clone(&contents));
        if let Some(monitor) = monitor.take() {
            match monitor.serve(handle.clone()) {
                Ok(running) => watched = Some(running),
                Err(error) => print_stderr(&format!("squall: cannot serve metrics: {error}")),
            }
        }
        if args.with_parent {
            let replica = channel::SupervisedReplica(handle, names.clone());
            channel::serve_parent_commands(Box::new(replica));
        }
    };
    let start = StartConfig {
        options,
        doors: endpoints,
        announced,
        cluster_port: args.cluster_port,
        entry,
        passwords,
        founders,
        levels: args.level.clone(),
        jwt_secrets: read_jwt_secrets(args)?,
        contents: Arc::clone(&contents),
    };
    let ended = (system.serve)(start, &mut ready);
    drop(watched);
    ended.map(|()| 0)
}

/// Returns the addresses of the client listeners.
fn resolve_endpoints(
    system: &System,
    args: &RunArgs,
    own: SocketAddr,
) -> Result<Vec<SocketAddr>, Failure> {
    if !args.listen.is_empty() {
        return args.listen.iter().map(|text| resolve_address(text)).collect();
    }

    // With passwords, a protocol that has none is served only on request.
    let is_wanted = |at: usize| {
        args.passwords.is_none() || system.doors[at].has_passwords || at < args.port.len()
    };
    let ports = system.ports(args).into_iter().enumerate().take_while(|(at, _)| is_wanted(*at));
    Ok(ports.map(|(_, port)| SocketAddr::new(own.ip(), port)).collect())
}

/// The state of the data directory before the member opens it.
struct DirectoryStart {
    path: PathBuf,
    last_start: Option<LastStart>,
    /// Whether it has no data, although nothing in the flags says so.
    is_empty: bool,
}

impl DirectoryStart {
    /// Fails if the member would start empty by mistake.
    fn check(system: &System, args: &RunArgs, options: &Options) -> Result<Self, Failure> {
        let path = std::path::absolute(&options.data)?;
        // The parent of a local cluster reports that the cluster is new.
        if args.with_parent {
            return Ok(Self { path, last_start: None, is_empty: false });
        }

        // A member without a fixed member port is identified by its client port.
        let addresses = [options.members[options.me].address.clone(), options.clients.to_string()];
        let address = addresses.iter().find(|address| !address.ends_with(":0"));
        let last_start =
            address.and_then(|address| LastStart::locate(system.name, options, address, &path));

        // With --join, the cluster decides whether the directory may be empty.
        let is_expected = args.new_cluster || options.recovers || args.join.is_some();
        let is_empty = !is_expected && !DataDirectory(&path).has_data();
        if is_empty && let Some(last_start) = &last_start {
            last_start.check_is_first()?;
        }
        Ok(Self { path, last_start, is_empty })
    }

    /// Records the start, once the member has opened the directory and before it serves.
    fn on_locked(&self, handle: &Handle) {
        if self.is_empty {
            log(&format!("starting empty, because {} had no data", self.path.display()));
        }
        if let Err(error) = DataDirectory(&self.path).make_private() {
            log(&format!("warning: other users may be able to read this member's data: {error}"));
        }
        if let Some(Err(error)) = self.last_start.as_ref().map(LastStart::record) {
            log(&format!(
                "warning: cannot record this start, so one without data would not be refused: \
                 {error}. Set XDG_STATE_HOME to a writable directory outside the data's volume"
            ));
        }
        self.last_start.iter().for_each(|last_start| last_start.mark_if_alone(handle));
    }
}

/// Fails if the members could not authenticate each other.
fn check_member_passwords(credentials: &Credentials, members: &[Peer]) -> Result<(), Failure> {
    if members.len() > 1 && credentials.passwords.as_ref().is_some_and(Passwords::is_empty) {
        return Err(Failure::configuration(
            "--passwords has only restricted keys; add one without restrictions on every member, \
             with which the members authenticate each other",
        ));
    }
    Ok(())
}

/// Applies the flags that act on a running member, and starts inspecting it.
fn supervise(handle: &Handle, args: &RunArgs, memory_limit: Option<u64>) {
    let memory_limit = memory_limit.map(|bytes| bytes.try_into().unwrap_or(usize::MAX));
    memory_limit.iter().for_each(|bytes| handle.limit_memory(*bytes));
    handle.drain_before_stopping(squall_web::drain);
    inspector::start(handle.clone(), memory_limit, log);
    if !args.deaf_to.is_empty() {
        handle.drop_messages_from(args.deaf_to.clone());
    }
    if args.followed {
        handle.suppress_status_logs();
    }
}

fn build_options(
    args: &RunArgs,
    (members, me): (Vec<Peer>, usize),
    clients: SocketAddr,
    data: PathBuf,
) -> Options {
    MEMBER_NAME.get_or_init(|| members[me].name.clone());
    let recovers = args.recover.as_ref() == Some(&members[me].name);
    let (trace, fail_sync) = (args.trace.clone(), args.fail_sync);
    Options { members, me, clients, data, recovers, trace, fail_sync, remark: log }
}

/// Returns all members and the number of founders. They come from the data directory if the
/// membership has changed, and otherwise from the flags.
fn resolve_members(
    system: &System,
    args: &RunArgs,
    (me, data): (&str, &Path),
    credentials: &Credentials,
) -> Result<(Vec<Peer>, usize), Failure> {
    check_name(me)?;
    let given = parse_peers(&args.members)?;
    let list = match (MemberList::load(data).map_err(serve_failure)?, &args.join) {
        (Some(list), _) => list,
        (None, Some(at)) => {
            let recovers = args.recover.as_deref() == Some(me);
            operations::join_cluster(system, (me, data), (at, credentials), recovers)?
        }
        (None, None) => {
            let founders = args.founders.map_or(given.len(), usize::from);
            return Ok((given, founders));
        }
    };
    Ok((list.peers(&given).map_err(serve_failure)?, list.founders))
}

/// Returns the memory limit for each of `count` members that share this machine. The default leaves
/// room for snapshots, buffers and the log.
pub(super) fn memory_limit(args: &RunArgs, count: u16) -> Option<u64> {
    args.max_memory.or_else(|| Some(squall_tcp::available_memory()? / 3 / u64::from(count)))
}

/// Describes the metrics listener for the access check.
const METRICS_ENDPOINT: Endpoint = Endpoint::http(0);

/// Validates `--announce`, whose value ends up in clients' URLs and in the page's content security
/// policy.
fn check_announce_flag(address: &str) -> Result<(), Failure> {
    let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"-.:[]".contains(&b);
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    if port.is_none_or(|port| port == 0) || !address.bytes().all(is_allowed) {
        return Err(Failure::usage(format!("--announce: {address:?} is not a HOST:PORT address")));
    }
    Ok(())
}

/// The name of the member that runs in this process.
static MEMBER_NAME: OnceLock<String> = OnceLock::new();

/// Prints a log line with a timestamp and the member's name, since local members share a terminal.
fn log(text: &str) {
    let time = jiff::ZonedDateTime::now().strftime("%Y-%m-%d %H:%M:%S%.3f");
    print_stderr(&format!("{time} {}: {text}", MEMBER_NAME.get().map_or("", String::as_str)));
}

/// Converts a member's error into its exit code and message.
#[must_use]
pub fn serve_failure(error: ServeError) -> Failure {
    let text = error.to_string();
    match error {
        ServeError::Address(..) | ServeError::Taken(..) => Failure::environment(text),
        ServeError::Foreign(_) => Failure::configuration(text),
        ServeError::Disk(DiskError::Corrupt(_)) | ServeError::Damaged(..) => Failure::data(text),
        ServeError::Disk(_) | ServeError::Full(_) | ServeError::Halted(..) | ServeError::Io(_) => {
            Failure::input_output(text)
        }
    }
}

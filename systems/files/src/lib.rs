//! `squall run files`: file storage with an S3 API. The storage logic is in `squall-shards`, and
//! `docs/files.md` is the manual.
//!
//! **Internal to squall.**
//!
//! ```text
//! S3 client → s3 → Store → host ─┬→ disk                    (this member's shards)
//!                                └→ node → index, or → node → disk   (of another member)
//! ```
//!
//! Garbage is collected only once the index is known to match the shards (`supervisor.rs`).

mod contents;
mod disk;
mod expiry;
mod host;
mod node;
mod page;
mod s3;
mod supervisor;

use std::sync::{Arc, OnceLock};
use std::{io, thread};

use squall_cluster::{
    Descriptor, Endpoint, Failure, StartConfig, health_routes, listen, serve_failure, stop,
};
use squall_node::Duration;
use squall_shards::{Config, Membership, Store};
use squall_tcp::{Handle, Member, MemberList, NoProtocol};
use tokio::runtime;
use tokio::sync::mpsc;

pub use self::contents::{check_backup, export_from_survivors};
use self::disk::Disk;
use self::host::RealHost;
use self::node::{FilesNode, IncomingShardRequest};
use self::s3::{Credentials, Server};
use self::supervisor::{MemberStatus, Supervisor};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: page::CLIENT_PROFILE,
    panel: Some(page::PANEL),
    setup: Some(client_setup_help),
    needs_passwords: true,
    restore: Some(contents::restore),
    ..Descriptor::new("files", "file storage for S3 clients", &[Endpoint::http(9000)], serve)
};

const CONFIG: Config = Config {
    me: 0,
    members: 0,
    extent_bytes: 2 << 20,
    small_bytes: 128 << 10,
    shard_timeout: Duration::from_secs(30),
    ping_interval: Duration::from_secs(1),
    pass_interval: Duration::from_secs(60),
    scrub_interval: Duration::from_secs(7 * 86_400),
    grace: Duration::from_secs(600),
    background_rate: 50 << 20,
    repairs_max: 4,
};
/// Maximum number of other members' requests that wait for the disk. Further ones fail.
const REQUESTS_MAX: usize = 4_096;

fn client_setup_help(port: u16) -> String {
    let (key, secret) = s3::DEFAULT_CREDENTIALS;
    format!(
        "Configure a client:\n\n  export AWS_ENDPOINT_URL=http://127.0.0.1:{port} \
         AWS_REGION=us-east-1\n  export AWS_ACCESS_KEY_ID={key} AWS_SECRET_ACCESS_KEY={secret}\n  \
         aws s3 mb s3://photos\n"
    )
}

fn serve(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let StartConfig { options, entry, passwords, contents, .. } = start;
    let credentials = Credentials::new(&passwords, options.clients)?;
    let too_many = |_| Failure::usage("files supports at most 255 members");
    let members = u8::try_from(options.members.len()).map_err(too_many)?;
    let config = Config { me: u8::try_from(options.me).map_err(too_many)?, members, ..CONFIG };
    let names = options.members.iter().map(|member| member.name.clone()).collect();
    let (address, data, log) = (options.clients, options.data.clone(), options.remark);
    let had_index = disk::has_index(&data);
    if !options.recovers {
        disk::check_index_exists(&data)?;
    }
    let expects_shards = had_index || options.recovers;
    let ((requests, incoming), shards) = (mpsc::channel(REQUESTS_MAX), Arc::new(OnceLock::new()));
    let node = |recovers| FilesNode::new(recovers, requests.clone(), Arc::clone(&shards));
    let member = Member::open_as(DESCRIPTOR.name, options, node, NoProtocol::default());
    let member = member.map_err(serve_failure)?;

    let disk = Arc::new(Disk::open(&data, expects_shards, log)?);
    if expects_shards && !had_index {
        disk.begin_rebuild()?;
    }
    shards.get_or_init(|| Arc::clone(&disk));
    let founders = || Membership { active: (0..members).collect(), retired: Vec::new() };
    let list = MemberList::load(&data).map_err(serve_failure)?;
    let membership = list.as_ref().map_or_else(founders, supervisor::shard_membership);
    let (facts, handle) = (Arc::new(MemberStatus::new(membership, &disk)), member.handle());
    let host = RealHost::new(config.me, Arc::clone(&facts), handle.clone(), Arc::clone(&disk), log);
    let store = Store::new(host.clone(), config);
    let runtime = start_store(Arc::clone(&store), host, incoming)?;
    contents.get_or_init(|| Box::new(contents::FileContents(Arc::clone(&store), runtime.clone())));

    let server = Server::new(
        Arc::clone(&store),
        Arc::clone(&disk),
        (credentials, entry.tls.is_some()),
        names,
    );
    let router = s3::router(server, health_routes(handle.clone()));
    let web = squall_web::start_raw(listen(address).map_err(serve_failure)?, router, entry.tls)?;
    ready(member.handle());
    Supervisor { handle, status: Arc::clone(&facts), disk, store, runtime, data }.start();
    let ended = member.run(stop::flag());
    drop(web);
    ended.map_err(serve_failure)?;
    facts.failure.get().map_or(Ok(()), |why| Err(Failure::configuration(why.clone())))
}

/// Runs the store's background work, and the other members' requests, on a thread of their own.
fn start_store(
    store: Arc<Store>,
    host: RealHost,
    incoming: mpsc::Receiver<IncomingShardRequest>,
) -> io::Result<runtime::Handle> {
    let runtime = runtime::Builder::new_current_thread().enable_time().build()?;
    runtime.spawn(Arc::clone(&store).run_maintenance());
    let handle = runtime.handle().clone();
    let serve = move || runtime.block_on(host.serve(incoming, store));
    thread::Builder::new().name("shards".into()).spawn(serve).map(|_| handle)
}

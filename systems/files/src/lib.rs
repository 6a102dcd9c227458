//! `squall run files`: file storage with an S3 API. The storage logic is in `squall-shards`, and
//! `docs/files.md` is the manual.
//!
//! ```text
//! S3 client → s3 → Store → host ─┬→ disk                    (this member's shards)
//!                                └→ node → index, or → node → disk   (of another member)
//! ```

mod contents;
mod disk;
mod host;
mod node;
mod page;
mod s3;

use std::sync::{Arc, Mutex};
use std::thread;

use squall_cluster::{Descriptor, Door, Failure, Start, listen, serve_failure, stop};
use squall_node::Duration;
use squall_shards::{Config, Membership, Store};
use squall_tcp::{Closed, Handle, Member, MemberList};
use tokio::runtime::Builder;
use tokio::sync::mpsc;

use self::disk::Disk;
use self::host::RealHost;
use self::node::FilesNode;
use self::s3::{Credentials, Server};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: page::CLIENTS,
    panel: Some(page::PANEL),
    setup: Some(setup),
    needs_passwords: true,
    restore: Some(contents::restore),
    ..Descriptor::new("files", "file storage for S3 clients", &[Door::http(9000)], serve)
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

fn setup(port: u16) -> String {
    let (key, secret) = s3::DEFAULT_CREDENTIALS;
    format!(
        "Configure a client:\n\n  export AWS_ENDPOINT_URL=http://127.0.0.1:{port} \
         AWS_REGION=us-east-1\n  export AWS_ACCESS_KEY_ID={key} AWS_SECRET_ACCESS_KEY={secret}\n  \
         aws s3 mb s3://photos\n"
    )
}

fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let Start { options, entry, passwords, contents, .. } = start;
    let credentials = Credentials::new(&passwords, options.clients)?;
    let too_many = |_| Failure::usage("files supports at most 255 members");
    let members = u8::try_from(options.members.len()).map_err(too_many)?;
    let config = Config { me: u8::try_from(options.me).map_err(too_many)?, members, ..CONFIG };
    let names = options.members.iter().map(|member| member.name.clone()).collect();
    let (address, data, log) = (options.clients, options.data.clone(), options.remark);
    let (requests, incoming) = mpsc::channel(REQUESTS_MAX);
    let node = |recovers| FilesNode::new(recovers, requests.clone());
    let member = Member::open_as(DESCRIPTOR.name, options, node, Closed::default());
    let member = member.map_err(serve_failure)?;

    let disk = Arc::new(Disk::open(data.join("shards"), log)?);
    let founders = || Membership { active: (0..members).collect(), retired: Vec::new() };
    let list = MemberList::load(&data).map_err(serve_failure)?;
    let membership =
        Arc::new(Mutex::new(list.as_ref().map_or_else(founders, contents::membership)));
    let place = (config.me, Arc::clone(&membership));
    let host = RealHost::new(place, member.requests(), Arc::clone(&disk), log);
    let store = Store::new(host.clone(), config);
    let runtime = Builder::new_current_thread().enable_time().build()?;
    runtime.spawn(Arc::clone(&store).keep_up());
    contents
        .get_or_init(|| Box::new(contents::Files(Arc::clone(&store), runtime.handle().clone())));
    thread::Builder::new()
        .name("shards".into())
        .spawn(move || runtime.block_on(host.serve(incoming)))?;

    let router = s3::router(Server::new(store, disk, credentials, names));
    let web = squall_web::start_raw(listen(address).map_err(serve_failure)?, router, entry.tls)?;
    ready(member.handle());
    contents::follow(member.handle(), membership);
    let ended = member.run(stop::flag());
    drop(web);
    ended.map_err(serve_failure)
}

//! Runs the services of a Compose file as machines.
//!
//! Each service joins the network of a holder container, whose only interface leads to the switch.
//! Its address and its links therefore survive restarts, and its image needs no changes.
//!
//! A simulation needs no container. It starts from `squall-compose` and `simulated.rs`.

mod addresses;
mod bind_mounts;
mod container;
mod file;
mod image;
mod replicas;
mod simulated;
pub(crate) mod stop_signal;
mod volumes;

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use squall_images::{capture_output, docker_version, run_docker};
use squall_world::LockedSpawn;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use self::bind_mounts::MountCopies;
pub(crate) use self::bind_mounts::copy_tree;
use self::container::{Container, ContainerJob};
pub use self::file::{ComposeFile, Service};
pub use self::simulated::SimulatedService;
pub(crate) use self::volumes::memory_dir;
use crate::protocol::HolderRole;
use crate::switch::{Address, RETRANSMISSION_LIMIT};
use crate::{Change, Exit, Status};

/// Waits for stdin to close, then removes the project named `$1` and its directory `$2`. `$3` is
/// the role that removes the copies of bind mounts, which may belong to other users. The remaining
/// arguments are the Compose command. The last line of input names a process group to kill first.
const CLEANUP_SCRIPT: &str = r#"
project=$1 dir=$2 clear=$3
shift 3
while read -r line; do running=$line; done
[ -z "$running" ] || kill -9 "-$running"
docker ps --all --quiet --filter "name=^/?$project-" | xargs docker rm --force --volumes
"$@" --project-name "$project" --file "$dir/compose.json" down --volumes --rmi local
rm -rf "$dir/binds" || docker run --rm --pull=never --network=none --user=0 --entrypoint=/squall \
  --volume "$dir:/project" "$project" __holder "$clear"
docker image rm "$project"
rm -rf "$dir"
"#;

/// Runs a blocking job on another thread.
async fn run_blocking(
    job: impl FnOnce() -> Result<String, String> + Send + 'static,
) -> Result<String, String> {
    spawn_blocking(job).await.map_err(|error| error.to_string())?
}

/// Returns the command that runs Compose, after checking that an engine responds.
pub(crate) fn find_compose_command() -> Result<&'static [&'static str], String> {
    docker_version()?;
    let commands: [&'static [&'static str]; 2] = [&["docker", "compose"], &["docker-compose"]];
    let works =
        |it: &&[&str]| capture_output(Command::new(it[0]).args(&it[1..]).arg("version")).is_ok();
    commands.into_iter().find(works).ok_or_else(|| "Docker Compose is not installed".to_owned())
}

/// Returns the loopback address at which a running service of the Compose project in `directory`
/// publishes a port, or `None` if it is not running or does not publish the port.
///
/// # Errors
/// Fails if Compose is unavailable.
pub fn published_address(
    directory: &Path,
    service: &str,
    port: u16,
) -> Result<Option<SocketAddr>, String> {
    let compose = find_compose_command()?;
    let mut command = Command::new(compose[0]);
    command.args(&compose[1..]).args(["port", service, &port.to_string()]).current_dir(directory);
    let printed = capture_output(&mut command).unwrap_or_default();
    let mut addresses = printed.lines().filter_map(|line| line.trim().parse::<SocketAddr>().ok());
    let local =
        addresses.find(|it| it.port() != 0 && (it.ip().is_loopback() || it.ip().is_unspecified()));
    Ok(local
        .map(|it| if it.ip().is_loopback() { it } else { (Ipv4Addr::LOCALHOST, it.port()).into() }))
}

/// A step in starting the services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComposeStep {
    /// Builds the images that have a Dockerfile.
    Build,
    /// Pulls the images that are still missing.
    Pull,
    /// Starts the containers in the order of their dependencies.
    Start,
}

/// The containers of one run.
#[derive(Debug)]
pub(crate) struct Project {
    file: ComposeFile,
    dir: PathBuf,
    image: String,
    /// Removes the project when its stdin closes, even if squall is killed.
    cleanup_process: std::cell::RefCell<Child>,
    /// Each service's queue of changes, which Docker must apply in order.
    changes: Vec<UnboundedSender<ContainerJob>>,
    containers: Vec<Container>,
    /// Whether Compose has begun to start the services, but has not succeeded.
    is_starting: Cell<bool>,
}

impl Project {
    /// Prepares the project. Each service's output will be appended to its file in `logs`.
    pub(crate) async fn create(
        file: ComposeFile,
        logs: Vec<PathBuf>,
        exits: UnboundedSender<Exit>,
    ) -> io::Result<Self> {
        let dir = tempfile::TempDir::with_prefix("squall-")?.keep();
        let ([_, clear], mut cleanup_process) =
            (HolderRole::Clear("/project/binds".into()).args(), Command::new("/bin/sh"));
        cleanup_process
            .args(["-c", CLEANUP_SCRIPT, "sh", &file.project])
            .arg(&dir)
            .arg(clear)
            .args(file.command);
        cleanup_process.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let cleanup_process = cleanup_process.process_group(0).spawn_locked()?.into();
        let copies = file.mount_copies(dir.join("binds"));
        fs::write(dir.join("compose.json"), file.rewrite_for_test(&copies).to_string())?;
        let recreation_lock = Arc::default();
        let container = |(node, log)| Container {
            name: file.container_name(node),
            node,
            log,
            exits: exits.clone(),
            recreation_lock: Arc::clone(&recreation_lock),
        };
        let containers: Vec<_> = logs.into_iter().enumerate().map(container).collect();
        let changes = containers.iter().cloned().map(Container::spawn_controller).collect();
        let (image, is_starting) = Default::default();
        let mut project =
            Self { file, dir, image, cleanup_process, changes, containers, is_starting };
        let (tag, context) = (project.file.project.clone(), project.dir.join("image"));
        let built = run_blocking(move || {
            let image = image::build(&tag, &context)?;
            copy_mount_sources(&copies, &image, &tag).map(|()| image)
        });
        project.image = built.await.map_err(io::Error::other)?;
        Ok(project)
    }

    /// Returns the command that starts the holder of a service.
    pub(crate) fn holder_command(&self, node: usize, addresses: &[Vec<Address>]) -> Command {
        let mut command = Command::new("docker");
        command.args([
            "run",
            "--interactive",
            "--rm",
            "--pull=never",
            "--network=none",
            "--user=0",
        ]);
        command.args(["--cap-add=NET_ADMIN", "--device=/dev/net/tun", "--log-driver=none"]);
        command.args(["--name", &self.file.holder_name(node)]);
        command.args(["--hostname", &self.file.services[node].hostname]);
        for (service, own) in self.file.services.iter().zip(addresses) {
            let ip = own[0].ip;
            command.args(service.aliases.iter().map(|name| format!("--add-host={name}:{ip}")));
        }
        if Path::new(RETRANSMISSION_LIMIT.path).exists() {
            let (name, value) = (RETRANSMISSION_LIMIT.name, RETRANSMISSION_LIMIT.value);
            command.arg(format!("--sysctl={name}={value}"));
        }
        command.args(["--entrypoint=/squall", &self.image]);
        command.args(HolderRole::Container(addresses[node].clone()).args());
        command
    }

    /// Runs a step in starting the services. Compose's output is appended to `log`.
    pub(crate) async fn run_step(&self, step: ComposeStep, log: &Path) -> io::Result<()> {
        let mut command = self.file.compose_command(&self.dir.join("compose.json"));
        match step {
            // An image that already exists may be out of date.
            ComposeStep::Build => command.arg("build"),
            ComposeStep::Pull => match self.file.missing_images() {
                missing if missing.is_empty() => return Ok(()),
                missing => command.arg("pull").args(missing),
            },
            ComposeStep::Start => {
                let started = self.file.services.iter().filter(|it| !it.is_on_demand);
                command.args(["up", "--detach"]).args(started.map(|it| &it.name))
            }
        };
        let log = File::options().create(true).append(true).open(log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let mut child = command.process_group(0).spawn_locked()?;
        self.write_to_cleanup_process(&child.id().to_string());
        self.is_starting.set(step == ComposeStep::Start);
        let status = spawn_blocking(move || child.wait()).await??;
        self.write_to_cleanup_process("");
        if !status.success() {
            return Err(io::Error::other("Compose could not start the services"));
        }
        if self.is_starting.take() {
            let is_started = |it: &&Container| !self.file.services[it.node].is_on_demand;
            self.containers.iter().filter(is_started).for_each(|it| it.spawn_monitor(0));
        }
        Ok(())
    }

    /// Runs the command of a service in a new container.
    pub(crate) async fn run_service(&self, node: usize, log: &Path) -> io::Result<Status> {
        let mut command = self.file.compose_command(&self.dir.join("compose.json"));
        let name = format!("{}-{:x}", self.file.container_name(node), crate::nonce());
        command.args(["run", "--rm", "-T", "--no-deps", "--name", &name]);

        let log = File::options().create(true).append(true).open(log)?;
        command.arg(&self.file.services[node].name).process_group(0);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let status = spawn_blocking(move || command.status_locked()).await??;
        Ok(Status::Code(status.code().unwrap_or(1)))
    }

    fn write_to_cleanup_process(&self, line: &str) {
        if let Some(stdin) = &mut self.cleanup_process.borrow_mut().stdin {
            io::Write::write_all(stdin, format!("{line}\n").as_bytes()).ok();
        }
    }

    pub(crate) fn queue_change(&self, node: usize, change: Change) {
        self.changes[node].send(ContainerJob::Apply(change)).ok();
    }

    /// Replaces a service's container by a new one, which has its volumes and is not running yet.
    pub(crate) fn queue_replacement(&self, node: usize) {
        let mut command = self.file.compose_command(&self.dir.join("compose.json"));
        command.args(["up", "--no-start", "--force-recreate", "--no-deps", "--no-build"]);
        command.arg(&self.file.services[node].name);
        self.changes[node].send(ContainerJob::Replace(Box::new(command))).ok();
    }

    /// Waits until Docker has applied all changes to a service.
    pub(crate) async fn wait_for_changes(&self, node: usize) {
        let (sender, done) = oneshot::channel();
        self.changes[node].send(ContainerJob::Notify(sender)).ok();
        done.await.ok();
    }

    /// Saves a service's output if Compose failed before squall began to follow it.
    pub(crate) fn save_log(&self, node: usize) -> io::Result<()> {
        if self.is_starting.get() {
            let log = File::create(&self.containers[node].log)?;
            let mut command = Command::new("docker");
            command
                .args(["logs", "--tail=100000", &self.file.container_name(node)])
                .process_group(0);
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).status_locked()?;
        }
        Ok(())
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        // Waiting closes its stdin.
        self.cleanup_process.get_mut().wait().ok();
    }
}

/// Copies the sources of bind mounts. A container does it, because it can read all of their files
/// and keep their owners.
fn copy_mount_sources(copies: &MountCopies, image: &str, project: &str) -> Result<(), String> {
    fs::create_dir(&copies.dir).map_err(|error| error.to_string())?;
    // Docker creates a source that does not exist.
    for (index, source) in copies.sources.iter().enumerate().filter(|(_, it)| it.exists()) {
        let mut command = Command::new("docker");
        command.args(["run", "--rm", "--pull=never", "--network=none", "--user=0"]);
        command.args(["--entrypoint=/squall", &format!("--name={project}--copy")]);
        command.arg(format!("--volume={}:/original:ro", source.display()));
        command.arg(format!("--volume={}:/copies", copies.dir.display()));
        let role =
            HolderRole::Copy { from: "/original".into(), to: format!("/copies/{index}").into() };
        capture_output(command.arg(image).args(role.args())).map_err(|why| {
            let why = why.trim_start_matches("squall: ");
            format!("cannot copy the bind mount {}: {why}", source.display())
        })?;
    }
    Ok(())
}

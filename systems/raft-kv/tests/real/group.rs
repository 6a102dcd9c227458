//! A group of in-process members with its own temporary directory.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use squall_harness::{free_address, wait_for_value};
use squall_raft_kv::client::{Client, RedisReply};
use squall_raft_kv::server::serve;
use squall_tcp::{Options, Peer, ServeError};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Group {
    pub(crate) dir: PathBuf,
    peers: Vec<Peer>,
    pub(crate) clients: Vec<SocketAddr>,
    running: Vec<Option<RunningMember>>,
}

struct RunningMember {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Result<(), ServeError>>,
}

impl Group {
    /// Creates a group of three members and starts them all.
    pub(crate) fn start(name: &str) -> Self {
        let mut group = Self::new(name, &["n0", "n1", "n2"]);
        (0..3).for_each(|at| group.start_member(at));
        group
    }

    /// Creates a group without starting any members.
    pub(crate) fn new(name: &str, members: &[&str]) -> Self {
        let dir = tempfile::TempDir::with_prefix(name).expect("a temporary directory").keep();
        let free: Vec<SocketAddr> = (0..2 * members.len()).map(|_| free_address()).collect();
        let (inside, clients) = free.split_at(members.len());
        let peer = |(name, address): (&&str, &SocketAddr)| Peer {
            name: (*name).to_owned(),
            address: address.to_string(),
        };
        let peers = members.iter().zip(inside).map(peer).collect();
        let running = members.iter().map(|_| None).collect();
        Self { dir, peers, clients: clients.to_vec(), running }
    }

    pub(crate) fn data_dir(&self, at: usize) -> PathBuf {
        self.dir.join(&self.peers[at].name)
    }

    /// Starts or restarts a member.
    pub(crate) fn start_member(&mut self, at: usize) {
        let options = Options {
            members: self.peers.clone(),
            me: at,
            clients: self.clients[at],
            data: self.data_dir(at),
            recovers: false,
            trace: None,
            fail_sync: None,
            remark: |_| {},
        };
        let stop = Arc::new(AtomicBool::new(false));
        let is_over = Arc::clone(&stop);
        let outcome = thread::spawn(move || serve(options, None, &is_over, &mut |_, _| {}));
        self.running[at] = Some(RunningMember { stop, thread: outcome });
    }

    pub(crate) fn stop_member(&mut self, at: usize) {
        if let Some(running) = self.running[at].take() {
            running.stop.store(true, Ordering::Relaxed);
            running.thread.join().unwrap().unwrap();
        }
    }

    /// Waits for a member to stop by itself, and returns its error message.
    pub(crate) fn wait_for_error(&mut self, at: usize) -> String {
        let running = self.running[at].take().unwrap();
        wait_for_value("it stops by itself", || running.thread.is_finished().then_some(()));
        running.thread.join().unwrap().unwrap_err().to_string()
    }

    /// Retries a request to a member until the response is not an error.
    pub(crate) fn request_with_retry(&self, at: usize, parts: &[&str]) -> RedisReply {
        let bytes: Vec<&[u8]> = parts.iter().map(|part| part.as_bytes()).collect();
        wait_for_value(&parts.join(" "), || {
            let answer = Client::connect(self.clients[at], TIMEOUT).ok()?.call(&bytes).ok()?;
            Some(answer).filter(|answer| !matches!(answer, RedisReply::Error(_)))
        })
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for running in self.running.iter_mut().filter_map(Option::take) {
            running.stop.store(true, Ordering::Relaxed);
            running.thread.join().ok();
        }
        fs::remove_dir_all(&self.dir).ok();
    }
}

/// Copies the files in a directory.
pub(crate) fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

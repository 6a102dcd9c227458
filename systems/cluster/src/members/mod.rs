//! Controls a cluster of real member processes on this machine, from the page and the terminal.
//!
//! ```text
//! page     ─┐                    ┌─ process of n1
//! terminal ─┼─ command → Cluster ┼─ process of n2
//!           │  ← rows, sentences └─ process of n3
//! ```
//!
//! Members are polled for their status 20 times per second, or less often while no page is open. A
//! link is cut at the receiver, which is given a list of peers to ignore. `channel.rs` defines
//! the protocol for both.

pub(crate) mod cluster;
mod commands;
mod cuts;
mod event_log;
mod final_check;
pub mod load;
mod panel;
mod process;
pub(crate) mod request;
mod summary;
mod supervisor;
mod worker;

use std::sync::atomic::AtomicI64;
use std::sync::mpsc::SendError;
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use squall_view::SentenceKind;

use self::cluster::Cluster;
use self::commands::CommandOutput;
use self::load::LoadGenerator;
use crate::{ClientProfile, Profile};
use squall_page::{PollRequest, PollResponse, RunSource};
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stdout};

pub use self::process::Launch;
pub(crate) use self::supervisor::Supervisor;
pub(crate) use self::worker::Worker;

/// How long a page waits for the response to a request. Later responses appear in the event list.
const PAGE_TIMEOUT: Duration = Duration::from_millis(300);
/// The reply to a page when the response takes longer.
const TIMEOUT_REPLY: &str = "This is taking a while; the result will appear in the event list.";
/// The command that a page sends automatically when it opens. Users type `load 12` instead, which
/// continues without a page.
const PAGE_LOAD_COMMAND: &str = "load while watched";

/// A shared handle for observing the members and injecting faults.
#[derive(Clone, Debug)]
pub(crate) struct Members {
    system: Profile,
    clients: &'static ClientProfile,
    cluster: Arc<Mutex<Cluster>>,
    load: Arc<OnceLock<LoadGenerator>>,
    /// Ensures that the panel's polling is started only once.
    panel_poller_started: Arc<Once>,
    /// The number of requests that the user has sent.
    request_count: Arc<AtomicI64>,
    /// Held while printing to the terminal.
    terminal_lock: Arc<Mutex<()>>,
}

impl Members {
    /// Starts all members of a system. Their output goes to the returned [`Supervisor`].
    pub(crate) fn start(system: Profile, all: Vec<Launch>) -> Result<(Self, Supervisor), Failure> {
        let (events, inbox) = mpsc::channel();
        let cluster = Arc::new(Mutex::new(Cluster::start(all, system.clients.wording, events)?));
        let members = Self {
            system,
            clients: system.clients,
            cluster,
            load: Arc::default(),
            panel_poller_started: Arc::new(Once::new()),
            request_count: Arc::default(),
            terminal_lock: Arc::default(),
        };
        Ok((members.clone(), Supervisor::new(members, inbox)))
    }

    fn lock_cluster(&self) -> MutexGuard<'_, Cluster> {
        lock(&self.cluster)
    }

    /// Adds workers to the cluster, so that commands can target them too.
    pub(crate) fn set_workers(&self, workers: Vec<Worker>) {
        self.lock_cluster().workers = workers;
    }

    /// Returns a sentence that names the current leader or leaders.
    pub(crate) fn describe_leaders(&self) -> Option<String> {
        let cluster = self.lock_cluster();
        if let Some(shares) = cluster.describe_leader_distribution() {
            return Some(shares);
        }
        cluster.leader().map(|(name, term)| format!("{name} leads in term {term}."))
    }

    /// Executes a typed command and prints the result.
    pub(crate) fn execute_and_print(&self, words: &str) -> Result<(), Failure> {
        let done = self.execute(words);
        self.print_pending_events()?;
        match done {
            Ok(CommandOutput::Published(_)) => Ok(()),
            Ok(CommandOutput::Response(text)) => print_stdout(&text),
            Err(why) => print_stdout(&escape_for_display(&why)),
        }
    }

    /// Discards the events that have not been printed yet.
    pub(crate) fn discard_pending_events(&self) {
        self.lock_cluster().event_log.take_pending();
    }

    /// Prints the events since the last call.
    pub(crate) fn print_pending_events(&self) -> Result<(), Failure> {
        let _terminal = self.terminal_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let news = self.lock_cluster().event_log.take_pending();
        news.iter().try_for_each(|sentence| print_stdout(sentence))
    }
}

/// Locks a mutex, even if another thread panicked while holding it.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RunSource for Members {
    fn about(&self) -> Value {
        let cluster = self.lock_cluster();
        let members = &cluster.members;
        let count = members.len();
        json!({
            "kind": "run",
            "workload": self.system.name,
            "table": self.clients.table,
            "keyed": self.clients.functions.iter().any(|(_, args)| args.contains(&"key")),
            "hint": self.clients.hint,
            "panel": self.system.panel.map(|panel| panel.name),
            "cluster": format!("{count} members on this machine"),
            "clock": "wall",
            "addresses": members.iter().map(|it| it.launch.clients.to_string()).collect::<Vec<_>>(),
            "functions": self.clients.functions.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
            "can": if self.clients.load.is_some() { &["load", "finish"][..] } else { &[] },
        })
    }

    fn look(&mut self, request: PollRequest) -> PollResponse {
        if let Some(load) = self.load.get() {
            load.record_page_poll();
        }
        if let Some(panel) = self.system.panel {
            self.panel_poller_started
                .call_once(|| panel::spawn_panel_poller(Arc::clone(&self.cluster), panel));
        }
        self.lock_cluster().poll_updates(request)
    }

    fn act(&mut self, _at: Option<u64>, words: &str) -> Result<String, String> {
        if words == PAGE_LOAD_COMMAND {
            return Ok(self.start_background_load());
        }
        let (members, words) = (self.clone(), words.to_owned());
        let (answer, done) = mpsc::channel();
        // Use a separate thread, so that other pages can poll while a member is slow to respond.
        thread::spawn(move || {
            // The page has stopped waiting. A success is already in the event list, but an error
            // would be lost.
            if let Err(SendError(Err(why))) = answer.send(members.execute(&words)) {
                members
                    .lock_cluster()
                    .event_log
                    .add_sentence(SentenceKind::Refused, &format!("{words}: {why}"));
            }
        });
        match done.recv_timeout(PAGE_TIMEOUT) {
            Ok(done) => {
                done.map(|(CommandOutput::Published(text) | CommandOutput::Response(text))| text)
            }
            Err(_) => Ok(TIMEOUT_REPLY.to_owned()),
        }
    }
}

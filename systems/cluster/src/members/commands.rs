//! Executes commands from the page and the terminal on the members.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use squall_view::SentenceKind;

use super::Members;
use super::cluster::Cluster;
use super::cuts::{both_directions, boundary_links};
use super::load::LoadGenerator;
use super::request::{Invocation, Request};
use squall_page::commands::Action;
use squall_page::quoting::unquote_arguments;
use squall_terminal::now;
use squall_terminal::out::format_thousands;
use squall_terminal::stop;

/// Timeout for a member's response.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How often to retry connecting to a member that has just started.
const CONNECT_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Maximum number of tasks to add at once, which is the queue's capacity.
const TASKS_MAX: u64 = 10_000;

/// The result of a command.
pub(super) enum CommandOutput {
    /// A sentence that has already been published in the event log.
    Published(String),
    /// A response for the caller only.
    Response(String),
}

/// Sleeps for `time`, or until shutdown is requested.
fn sleep_unless_stopped(time: Duration) {
    let deadline = now().saturating_add(time);
    while now() < deadline && !stop::is_requested() {
        thread::sleep(deadline.saturating_sub(now()).min(CONNECT_RETRY_DELAY));
    }
}

impl Members {
    /// Parses and executes a command.
    pub(super) fn execute(&self, words: &str) -> Result<CommandOutput, String> {
        let mut cluster = self.lock_cluster();
        if let Some(done) = cluster.execute_worker_command(words) {
            return done;
        }
        let leader = cluster.leader().map(|(name, _)| name);
        let action = Action::parse(words, &cluster.names, self.clients.functions, leader)?;
        let before = cluster.event_log.pending_count();
        let failed = |error: io::Error| format!("command failed: {error}");
        match action {
            Action::Ask { node, f, args } => {
                let signature = self.clients.functions.iter().find(|(name, _)| *name == f);
                let (_, names) = signature.expect("only known operations are parsed");
                let request = (self.clients.parse)(&f, &unquote_arguments(names, &args))?;
                let at = cluster.names.iter().position(|name| *name == node).unwrap_or(0);
                drop(cluster);
                return Ok(CommandOutput::Response(self.send_request(at, &*request)));
            }
            Action::Load(rate) => {
                drop(cluster);
                return self.set_load(rate).map(CommandOutput::Published);
            }
            Action::Put(count) => {
                drop(cluster);
                return self.enqueue_tasks(count).map(CommandOutput::Published);
            }
            Action::Finish => {
                drop(cluster);
                return self.run_final_check().map(CommandOutput::Published);
            }
            Action::Wait(time) => {
                drop(cluster);
                sleep_unless_stopped(time);
                return Ok(CommandOutput::Published(String::new()));
            }
            Action::Help(text) => {
                let more = self.clients.example.split(", ").filter(|it| !text.contains(it));
                let all: Vec<_> =
                    [text.as_str()].into_iter().chain(more).chain(["wait 2s"]).collect();
                return Ok(CommandOutput::Response(all.join(", ")));
            }
            Action::Status => {
                return Ok(CommandOutput::Response(cluster.summary(self.clients.things)));
            }
            action => cluster.apply(&action).map_err(failed)??,
        }
        Ok(CommandOutput::Published(cluster.event_log.pending_text_from(before)))
    }

    /// Sends a user's request to a member and describes the outcome.
    fn send_request(&self, at: usize, request: &dyn Request) -> String {
        let process = -1 - self.request_count.fetch_add(1, Ordering::Relaxed);
        let asking = Invocation { process, at, request };
        let address = {
            let mut cluster = self.lock_cluster();
            cluster.record_invocation(asking, 0);
            cluster.members[at].launch.clients
        };
        self.await_listener(at, address);
        let known = request.ask(address, TIMEOUT);
        self.lock_cluster().record_completion(asking, &known, 0)
    }

    /// Waits for a newly started member to open its client port, so that the request is not
    /// refused.
    fn await_listener(&self, at: usize, address: SocketAddr) {
        let deadline = now() + TIMEOUT;
        let runs = || self.lock_cluster().members[at].is_paused() == Some(false);
        let is_closed = || {
            let stream = TcpStream::connect_timeout(&address, TIMEOUT);
            stream.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
        };
        while now() < deadline && is_closed() && runs() {
            thread::sleep(CONNECT_RETRY_DELAY);
        }
    }

    /// Sets the rate of the background load.
    fn set_load(&self, rate: u64) -> Result<String, String> {
        let load = self.load_generator()?;
        let text = match rate {
            0 => "The background load has stopped.".to_owned(),
            _ => format!(
                "The background load is now {} requests per second.",
                format_thousands(rate)
            ),
        };
        let mut cluster = self.lock_cluster();
        if rate > 0 {
            cluster.discard_final_check()?;
        }
        cluster.event_log.add_sentence(SentenceKind::Phase, &text);
        drop(cluster);
        load.set_rate(rate);
        Ok(text)
    }

    /// Adds tasks. Their outcome is reported later.
    fn enqueue_tasks(&self, count: u64) -> Result<String, String> {
        if !(1..=TASKS_MAX).contains(&count) {
            return Err(format!(
                "the number of tasks must be between 1 and {}",
                format_thousands(TASKS_MAX)
            ));
        }
        let load = self.load_generator()?;
        self.lock_cluster().discard_final_check()?;
        load.enqueue_tasks(count);
        let text = match count {
            1 => "Adding 1 task.".to_owned(),
            _ => format!("Adding {} tasks.", format_thousands(count)),
        };
        self.lock_cluster().event_log.add_sentence(SentenceKind::Phase, &text);
        Ok(text)
    }

    /// Starts a light load that runs while a page is open, unless the user has already set a load.
    pub(super) fn start_background_load(&self) -> String {
        let rate = self.clients.page_rate;
        if rate == 0 || self.load.get().is_some() {
            return String::new();
        }
        let Ok(load) = self.load_generator() else { return String::new() };
        let text =
            format!("The background load is {rate} requests per second while a page is open.");
        self.lock_cluster().event_log.add_sentence(SentenceKind::Phase, &text);
        load.set_rate_while_page_open(rate);
        text
    }

    fn load_generator(&self) -> Result<&LoadGenerator, String> {
        let begin = self
            .clients
            .load
            .ok_or("there is no load generator for this system; send requests with curl")?;
        Ok(self.load.get_or_init(|| LoadGenerator::new(Arc::clone(&self.cluster), begin)))
    }
}

impl Cluster {
    /// Executes a command that targets a worker. Returns `None` if it targets something else.
    fn execute_worker_command(&mut self, words: &str) -> Option<Result<CommandOutput, String>> {
        let name = words.split_whitespace().nth(1)?;
        let worker = self.workers.iter_mut().find(|it| it.name().eq_ignore_ascii_case(name))?;
        let action = match Action::parse(words, &[worker.name().to_owned()], &[], None) {
            Ok(action) => action,
            Err(why) => return Some(Err(why)),
        };
        Some(match worker.execute(&action) {
            Ok(Ok(text)) => {
                let breaks = matches!(action, Action::Kill(_) | Action::Pause(_));
                self.event_log.add_sentence(
                    if breaks { SentenceKind::Fault } else { SentenceKind::Heal },
                    &text,
                );
                Ok(CommandOutput::Published(text))
            }
            Ok(Err(why)) => Err(why),
            Err(error) => Err(format!("command failed: {error}")),
        })
    }

    /// Applies an action to members or links. The outer error is an OS error; the inner one
    /// explains why the action does not apply.
    fn apply(&mut self, action: &Action) -> io::Result<Result<(), String>> {
        let place = |name: &String| self.names.iter().position(|it| it == name).unwrap_or(0);
        let (is_done, why) = match action {
            Action::Kill(name) => {
                let at = place(name);
                (self.kill(at)?, format!("{name} is not running"))
            }
            Action::Start(name) => {
                let at = place(name);
                let runs = self.is_alive(at);
                if !runs {
                    self.start_member(at)?;
                }
                (!runs, format!("{name} is already running"))
            }
            Action::Restart(name) => {
                let at = place(name);
                self.kill(at)?;
                self.start_member(at)?;
                (true, String::new())
            }
            Action::Pause(name) => {
                let at = place(name);
                let why = if self.is_alive(at) { "is already paused" } else { "is not running" };
                (self.set_paused(at, true)?, format!("{name} {why}"))
            }
            Action::Resume(name) => {
                let at = place(name);
                (self.set_paused(at, false)?, format!("{name} is not paused"))
            }
            Action::Isolate(_) | Action::Cut { .. } | Action::Heal(_) => self.change_links(action),
            _ => (false, "this command needs a simulated cluster, not real members".to_owned()),
        };
        Ok(if is_done { Ok(()) } else { Err(why) })
    }

    fn change_links(&mut self, action: &Action) -> (bool, String) {
        let mut count = 0;
        self.change_cuts(|cuts, nodes| {
            let changes: Vec<_> = match action {
                Action::Isolate(names) => {
                    cuts.cut_links(boundary_links(names, nodes), nodes).into_iter().collect()
                }
                Action::Cut { from, to, is_one_way: true } => {
                    cuts.cut_links([(from.clone(), to.clone())].into(), nodes).into_iter().collect()
                }
                Action::Cut { from, to, .. } => {
                    cuts.cut_links(both_directions(from, to).into(), nodes).into_iter().collect()
                }
                Action::Heal(names) => cuts.heal(names, nodes),
                _ => Vec::new(),
            };
            count = changes.len();
            changes
        });
        let why = match action {
            Action::Heal(_) => "no matching link is cut",
            Action::Isolate(names) if names.len() >= self.names.len() => {
                "there are no other members"
            }
            _ => "those links are already cut",
        };
        (count > 0, why.to_owned())
    }
}

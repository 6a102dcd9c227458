//! Runs an engine in a child process for as long as a page's WebSocket is open.
//!
//! The child reads one request per line. Its events share one pipe with all other output, so that
//! they stay in order, and start with a record separator as in RFC 7464.

use std::io::{self, BufRead, BufReader, PipeReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{env, thread};

use axum::extract::ws::{Message, WebSocket};
use rustix::process::{Pid, Signal, getpgrp, getpid, kill_process_group};
use serde_json::json;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_verbatim;
use squall_terminal::stop;
use squall_world::{LockedSpawn, with_spawn_lock};
use tokio::sync::mpsc::{Receiver, Sender, channel};

use crate::course::Lesson;
use crate::engine::{Engine, LessonCommand, Request};

const EVENT_PREFIX: char = '\x1e';
/// Beyond this many unsent events, the child waits for the page.
const QUEUED_EVENTS_MAX: usize = 64;
/// A longer line is split. The rows of a whole run are one line.
const LINE_BYTES_MAX: u64 = 256 << 20;
/// How long a child may take to stop its programs. After that it is killed, and its guards do so.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The entry point of the child. The end of its input interrupts it, as Ctrl-C does.
#[doc(hidden)]
pub fn run_engine_process() -> Result<u8, Failure> {
    stop::install_handler();
    let (requests, inbox) = mpsc::channel();
    thread::spawn(move || {
        io::stdin().lines().map_while(Result::ok).try_for_each(|line| requests.send(line)).ok();
        stop::request();
        // No guard covers a compiler or an installer, but those are in the group that this leads.
        if getpgrp() == getpid() {
            kill_process_group(getpid(), Signal::TERM).ok();
        }
    });

    let print_event = |event: &str| drop(print_verbatim(&format!("{EVENT_PREFIX}{event}\n")));
    let mut engine = Engine::new(env::current_dir()?, print_event);
    while !stop::is_requested() {
        match inbox.recv_timeout(POLL_INTERVAL) {
            Ok(request) => engine.handle(&request),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    engine.end_run();
    Ok(0)
}

/// Passes requests and events between a page and a new child, until either ends.
pub(super) async fn relay(mut socket: WebSocket, home: PathBuf) {
    let error = match spawn_engine(&home) {
        Err(error) => format!("cannot start squall: {error}; restart squall learn --web"),
        Ok((requests, mut events)) => loop {
            tokio::select! {
                event = events.recv() => {
                    let Some(event) = event else { return };
                    if socket.send(event.into()).await.is_err() {
                        return;
                    }
                }
                message = socket.recv() => match message {
                    Some(Ok(Message::Text(text))) if is_allowed(&text) => {
                        requests.send(text.to_string()).ok();
                    }
                    Some(Ok(Message::Text(_))) => break "the lesson has no such command".to_owned(),
                    Some(Ok(Message::Close(_)) | Err(_)) | None => return,
                    Some(Ok(_)) => {}
                },
            }
        },
    };
    socket.send(json!({ "type": "error", "message": error }).to_string().into()).await.ok();
}

/// Allows only the lesson's own commands, since flags such as `--store` can name any directory.
fn is_allowed(request: &str) -> bool {
    match serde_json::from_str(request) {
        _ if request.contains('\n') => false,
        Ok(Request::Command { lesson, line }) => {
            Lesson::find(&lesson).is_ok_and(|it| LessonCommand::is_offered(it, &line))
        }
        Ok(Request::Figure { source, .. }) => crate::figures::all().any(|it| it.source == source),
        parsed => parsed.is_ok(),
    }
}

/// Returns the channels to and from a new child. Dropping the first stops the child.
fn spawn_engine(home: &Path) -> io::Result<(mpsc::Sender<String>, Receiver<String>)> {
    let (output, writer) = with_spawn_lock(io::pipe)?;
    let child = Command::new(env::current_exe()?)
        .arg("__engine")
        .current_dir(home)
        .stdin(Stdio::piped())
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .process_group(0)
        .spawn_locked()?;

    let (requests, request_queue) = mpsc::channel();
    let (events, event_queue) = channel(QUEUED_EVENTS_MAX);
    thread::spawn(move || feed_and_reap(child, &request_queue));
    thread::spawn(move || forward_output(output, &events));
    Ok((requests, event_queue))
}

fn feed_and_reap(mut child: Child, requests: &mpsc::Receiver<String>) {
    if let Some(mut stdin) = child.stdin.take() {
        requests.iter().try_for_each(|request| writeln!(stdin, "{request}")).ok();
    }

    let closed_at = Instant::now();
    while matches!(child.try_wait(), Ok(None)) {
        if closed_at.elapsed() > EXIT_TIMEOUT {
            kill_process_group(Pid::from_child(&child), Signal::KILL).ok();
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Reads to the end even if the page has left, so that the child never blocks.
fn forward_output(output: PipeReader, events: &Sender<String>) {
    let mut reader = BufReader::new(output);
    let mut bytes = Vec::new();
    while let Ok(1..) = reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes) {
        // A compiler's last line may lack its newline, so text can precede an event.
        let line = String::from_utf8_lossy(&bytes);
        let (text, event) = line.rsplit_once(EVENT_PREFIX).unwrap_or((&line, ""));
        if !text.is_empty() {
            let output = json!({ "type": "output", "text": text.trim_end() });
            events.blocking_send(output.to_string()).ok();
        }
        if !event.is_empty() {
            events.blocking_send(event.to_owned()).ok();
        }
        bytes.clear();
    }
}

//! Carries lines between a switch and its programs and TCP connections.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream, ToSocketAddrs};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;
use std::time::Duration;

use crate::hosted::switch::{BACKLOG_MAX, MessageRouter, Outbox};

/// Maximum length of a message. A longer one is split, and its parts are rejected.
const LINE_BYTES_MAX: u64 = 16 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a failed attempt to connect. Messages sent meanwhile are lost.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);

/// Routes the lines of `input` until it ends.
fn route_lines(switch: &MessageRouter, input: impl Read, back: Option<&Outbox>) {
    let mut input = BufReader::new(input);
    loop {
        let mut line = Vec::new();
        if !matches!((&mut input).take(LINE_BYTES_MAX).read_until(b'\n', &mut line), Ok(1..)) {
            return;
        }
        if !line.trim_ascii().is_empty() {
            switch.route(String::from_utf8_lossy(line.trim_ascii()).into_owned(), back);
        }
    }
}

fn write_lines(mut output: impl Write, lines: impl IntoIterator<Item = String>) -> io::Result<()> {
    lines.into_iter().try_for_each(|line| output.write_all((line + "\n").as_bytes()))
}

/// Starts a program, and connects it to the switch as `name`.
pub(crate) fn spawn(
    switch: &Arc<MessageRouter>,
    name: &str,
    command: &mut Command,
) -> io::Result<Child> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (stdin, stdout) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    let ((outbox, lines), switch) = (sync_channel(BACKLOG_MAX), Arc::clone(switch));
    switch.add_route(name, outbox);
    thread::spawn(move || write_lines(stdin, lines));
    thread::spawn(move || route_lines(&switch, stdout, None));
    Ok(child)
}

/// Routes the messages of all connections to `listener`, in the background.
pub(crate) fn spawn_acceptor(switch: &Arc<MessageRouter>, listener: TcpListener) {
    let switch = Arc::clone(switch);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let Ok(output) = stream.try_clone() else { continue };
            let ((back, lines), switch) = (sync_channel(BACKLOG_MAX), Arc::clone(&switch));
            stream.set_nodelay(true).ok();
            squall_web::enable_keep_alive(&stream);
            thread::spawn(move || write_lines(output, lines));
            thread::spawn(move || route_lines(&switch, stream, Some(&back)));
        }
    });
}

/// Returns the queue for `address`. It connects when there is something to send.
pub(crate) fn dial(switch: &Arc<MessageRouter>, address: String) -> Outbox {
    let ((outbox, lines), switch) = (sync_channel(BACKLOG_MAX), Arc::clone(switch));
    thread::spawn(move || {
        while let Ok(first) = lines.recv() {
            if connect_and_send(&switch, &address, first, &lines).is_err() {
                thread::sleep(RECONNECT_DELAY);
                lines.try_iter().for_each(drop);
            }
        }
    });
    outbox
}

/// Connects, and sends `first` and all further lines. Fails only if it cannot connect.
fn connect_and_send(
    switch: &Arc<MessageRouter>,
    address: &str,
    first: String,
    rest: &Receiver<String>,
) -> io::Result<()> {
    // A container's address may change when it restarts, so it is resolved each time.
    let mut addresses = address.to_socket_addrs()?;
    let stream = addresses.find_map(|it| TcpStream::connect_timeout(&it, CONNECT_TIMEOUT).ok());
    let stream = stream.ok_or(io::ErrorKind::NotConnected)?;
    stream.set_nodelay(true)?;
    let (input, switch) = (stream.try_clone()?, Arc::clone(switch));
    thread::spawn(move || {
        route_lines(&switch, &input, None);
        input.shutdown(Shutdown::Both)
    });
    write_lines(&stream, [first].into_iter().chain(rest)).ok();
    stream.shutdown(Shutdown::Both).ok();
    Ok(())
}

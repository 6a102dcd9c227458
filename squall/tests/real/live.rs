//! `squall run` with its web page: typed commands and clicks act on real members, and their results
//! are reported.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::members::until;
use crate::shell::Shell;

const PATIENCE: Duration = Duration::from_secs(60);

/// A cluster whose terminal and page are controlled by the test.
struct Live {
    shell: Shell,
    child: Child,
    said: Receiver<String>,
    page: SocketAddr,
    key: String,
    leader: String,
}

impl Live {
    fn start() -> Self {
        Self::of("raft-kv")
    }

    fn of(system: &str) -> Self {
        let mut live = Self::begin(system);
        live.leader = live.hears(" leads in term ")[..2].to_owned();
        live.hears("Their data is kept");
        live
    }

    fn begin(system: &str) -> Self {
        let shell = Shell::new();
        let mut command = shell.command(&format!("run {system} --port 0 --page 0"));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (says, said) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).all(|line| says.send(line).is_ok()));
        let page = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut live = Self { shell, child, said, page, key: String::new(), leader: String::new() };
        // The first line of output holds the page's address and key.
        let first = live.said.recv_timeout(PATIENCE).unwrap();
        let address = first.strip_prefix("http://").and_then(|it| it.split_once(' ')).unwrap().0;
        let (address, key) = address.split_once("/?key=").unwrap();
        (live.page, live.key) = (address.parse().unwrap(), key.to_owned());
        live
    }

    fn types(&mut self, words: &str) {
        let mut input = self.child.stdin.as_ref().unwrap();
        input.write_all(format!("{words}\n").as_bytes()).unwrap();
    }

    /// Waits for an output line that contains `part`.
    #[track_caller]
    fn hears(&self, part: &str) -> String {
        let mut others = Vec::new();
        loop {
            match self.said.recv_timeout(PATIENCE) {
                Ok(line) if line.contains(part) => return line,
                Ok(line) => others.push(line),
                Err(error) => panic!("{part:?} was not said: {error}; {others:#?}"),
            }
        }
    }

    /// Sends an HTTP request to the page. Returns the status line and the body.
    fn asks(&self, request: &str, headers: &str, body: &str) -> (String, String) {
        let mut stream = TcpStream::connect(self.page).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let (page, length) = (self.page, body.len());
        let head = format!(
            "{request} HTTP/1.1\r\nhost: {page}\r\nconnection: close\r\n{headers}content-length: \
             {length}\r\n\r\n{body}"
        );
        stream.write_all(head.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.lines().next().unwrap().to_owned(), body.to_owned())
    }

    fn clicks(&self, words: &str) -> (String, String) {
        let headers = format!("x-squall-key: {}\r\norigin: http://{}\r\n", self.key, self.page);
        self.asks("POST /act", &headers, &format!("{{\"at\":null,\"words\":\"{words}\"}}"))
    }

    fn looks(&self) -> Value {
        serde_json::from_str(&self.asks("GET /rows", "", "").1).unwrap()
    }

    fn awaits_writes(&self) {
        let acknowledged = || self.looks()["verdict"]["counts"]["acknowledged"].as_u64();
        until("writes", || acknowledged() > Some(20));
    }

    /// Returns the name of a follower.
    fn follower(&self) -> &'static str {
        if self.leader == "n1" { "n2" } else { "n1" }
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        // The members exit with their parent.
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

#[test]
fn killing_the_leader_from_the_page_loses_no_writes() {
    let mut live = Live::start();
    live.types("load 100");
    live.awaits_writes();
    // Opening a page has no effect on a load that is already running.
    assert_eq!(live.clicks("load while watched").1, "");
    let (leader, follower) = (live.leader.clone(), live.follower());
    let killed = format!("{leader} was killed.");
    assert_eq!(
        live.clicks(&format!("kill {leader}")),
        ("HTTP/1.1 200 OK".to_owned(), killed.clone())
    );
    assert_eq!(live.hears("was killed"), killed);
    assert!(!live.hears(" leads in term ").starts_with(&leader));
    live.types(&format!("set x 7 at {follower}"));
    assert_eq!(live.hears("You "), format!("You wrote x = 7 at {follower}."));
    live.types(&format!("get x at {leader}"));
    assert_eq!(
        live.hears("You "),
        format!("You were refused by {leader}: the member is not running.")
    );
    live.types("finish");
    live.hears(&format!("{leader} was restarted."));
    assert!(live.hears("acknowledged").ends_with("none were lost."));
    let seen = live.looks();
    assert_eq!((&seen["about"]["kind"], &seen["verdict"]["word"]), (&"run".into(), &"held".into()));
    assert!(seen["verdict"]["counts"]["acknowledged"].as_u64().unwrap() > 0, "{seen}");
    // A page that missed the response finds the result in the verdict and in the event rows.
    let finished = &seen["verdict"]["finished"];
    assert_eq!(finished["word"], "held", "{seen}");
    assert!(seen["rows"].as_array().unwrap().iter().any(|row| row[3] == finished["text"]));
    live.types("load 100");
    live.hears("The background load is now 100");
    assert!(live.looks()["verdict"]["finished"].is_null(), "it is not finished any more");
    let has_row =
        |letter: &str| seen["rows"].as_array().unwrap().iter().any(|row| row[0] == letter);
    assert!(["a", "v", "x", "h"].into_iter().all(has_row), "{seen}");
}

#[test]
fn script_pauses_during_wait() {
    let mut live = Live::start();
    let (at, begun) = (live.leader.clone(), Instant::now());
    live.types(&format!("wait 300ms\nget x at {at}"));
    live.hears("You ");
    assert!(begun.elapsed() >= Duration::from_millis(300));
}

#[test]
fn opening_the_page_starts_a_load_that_leaves_other_keys_alone() {
    let mut live = Live::start();
    let at = live.leader.clone();
    live.types(&format!("set load:3 mine at {at}"));
    live.hears("You wrote");
    let said = live.clicks("load while watched").1;
    assert_eq!(said, "The background load is 12 requests per second while a page is open.");
    assert_eq!(live.hears("The background load"), said);
    let acknowledged = || live.looks()["verdict"]["counts"]["acknowledged"].as_u64();
    until("writes", || acknowledged() > Some(0));
    live.types(&format!("get load:3 at {at}"));
    assert!(live.hears("You read").contains("mine"));
    live.types(&format!("set squall-load:3 mine at {at}"));
    live.hears("is reserved for the background load");
}

#[test]
fn isolated_member_refuses_requests_until_healed() {
    let mut live = Live::start();
    let (leader, follower) = (live.leader.clone(), live.follower());
    live.types(&format!("set x 1 at {leader}\nisolate {leader}"));
    live.hears("was isolated");
    assert!(!live.hears(" leads in term ").starts_with(&leader));
    live.types(&format!("set x 2 at {follower}\nget x at {leader}"));
    assert_eq!(live.hears("You "), format!("You wrote x = 2 at {follower}."));
    assert!(live.hears("You ").starts_with(&format!("You were refused by {leader}: ")));
    live.types("heal");
    live.hears("was reconnected");
    live.types("finish");
    live.hears("there is nothing to check");
    live.types(&format!("pause {follower}\nstatus"));
    live.hears(&format!("{follower}  paused"));
    live.types(&format!("resume {follower}"));
    live.hears("was resumed");
}

/// Linux never assigns a bound port to a socket that requests an ephemeral one.
#[cfg(target_os = "linux")]
#[test]
fn port_of_a_killed_member_stays_reserved() {
    let mut live = Live::begin("raft-kv");
    let listed = live.hears("  n1  ");
    let port = listed.split_whitespace().find_map(|word| word.parse::<u16>().ok()).unwrap();
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    live.types("kill n1");
    live.hears("n1 was killed");
    until("nobody listens", || TcpStream::connect(address).is_err());
    // Bind without `SO_REUSEADDR`, which `TcpListener` would set.
    let taken = tokio::net::TcpSocket::new_v4().unwrap().bind(address);
    assert_eq!(taken.unwrap_err().kind(), std::io::ErrorKind::AddrInUse);
    live.types("start n1");
    until("it listens again", || TcpStream::connect(address).is_ok());
}

#[test]
fn member_that_exits_reports_the_reason() {
    let mut live = Live::start();
    live.types("kill n1");
    live.hears("n1 was killed");
    let folder = live.shell.path("raft-kv/n1");
    fs::remove_dir_all(&folder).unwrap();
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("thesis.txt"), "mine").unwrap();
    live.types("start n1");
    let last = live.hears("n1 exited unexpectedly");
    assert!(last.contains("found thesis.txt"), "{last}");
    live.types("get x at n2");
    live.hears("You read x");
}

/// The load generator detects lost data through its own reads, without assuming any outcome.
#[test]
fn missing_acknowledged_writes_are_counted_as_lost() {
    let mut live = Live::start();
    live.types("load 200");
    live.awaits_writes();
    live.types("kill n1\nkill n2\nkill n3");
    live.hears("n3 was killed");
    fs::remove_dir_all(live.shell.path("raft-kv")).unwrap();
    live.types("start n1\nstart n2\nstart n3\nfinish");
    let last = live.hears("acknowledged writes");
    assert!(last.starts_with("Of ") && last.ends_with(" were lost."), "{last}");
    let verdict = &live.looks()["verdict"];
    assert_eq!(
        (&verdict["word"], &verdict["class"]),
        (&"broken".into(), &"not-linearizable".into())
    );
    assert!(verdict["counts"]["lost"].as_u64() > Some(0), "{verdict}");
}

#[test]
fn typed_messages_are_posted_to_a_chat_room() {
    let mut live = Live::of("chat");
    live.types("say lobby hello there at n1");
    assert_eq!(live.hears("You "), "You said hello there in lobby, as message 1 at n1.");
    live.types("say lobby bye at n3\nhistory lobby at n2");
    live.hears("You said bye");
    let seen = r#"You read "hello there" by Anonymous, "bye" by Anonymous in lobby at n2."#;
    assert_eq!(live.hears("You "), seen);
    live.types("history attic at n1");
    assert_eq!(live.hears("You "), "You found nothing in attic at n1.");
    live.types("say the/attic boo at n1");
    assert_eq!(live.hears("You "), "You were refused by n1: Invalid room name.");
    live.types("say lobby at n1");
    live.hears("say lobby hello at n1");
    live.types("kill n1\nsay lobby again at n1");
    assert_eq!(live.hears("You "), "You were refused by n1: the member is not running.");
}

#[test]
fn chat_loses_no_messages_when_killed_under_load() {
    let mut live = Live::of("chat");
    live.types("load 100");
    live.awaits_writes();
    let leader = live.leader.clone();
    live.types(&format!("kill {leader}"));
    live.hears(" leads in term ");
    let acknowledged = || live.looks()["verdict"]["counts"]["acknowledged"].as_u64();
    let before = acknowledged();
    until("messages go on", || acknowledged() > before.map(|count| count + 20));
    live.types("finish");
    let last = live.hears("messages were acknowledged");
    assert!(last.ends_with("none were lost."), "{last}");
    assert_eq!(live.looks()["verdict"]["word"], "held");
}

#[test]
fn missing_messages_are_counted_as_lost() {
    let mut live = Live::of("chat");
    live.types("load 100");
    live.awaits_writes();
    live.types("kill n1\nkill n2\nkill n3");
    live.hears("n3 was killed");
    fs::remove_dir_all(live.shell.path("chat")).unwrap();
    live.types("start n1\nstart n2\nstart n3\nfinish");
    let last = live.hears("acknowledged messages");
    assert!(last.starts_with("Of ") && last.ends_with(" were lost."), "{last}");
    assert_eq!(live.looks()["verdict"]["word"], "broken");
}

#[test]
fn new_member_gets_its_share_of_keys_under_load() {
    let mut live = Live::begin("store --node-count 4 --founders 3");
    live.hears("n1 4, n2 4, n3 4");
    live.types("load 100");
    live.awaits_writes();
    live.types("start n4");
    let mut moved = 0;
    while moved < 9 {
        let said = live.hears("copies have moved");
        let (before, _) = said.split_once(" of 36 copies").unwrap();
        moved += before.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
    }
    assert_eq!(moved, 9, "a quarter, and nothing else");
    live.types("finish");
    assert!(live.hears("acknowledged").ends_with("none were lost."));
}

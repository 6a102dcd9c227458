//! `squall run` with its web page: typed commands and clicks act on real members, and their results
//! are reported.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use squall_harness::{ChildGuard, TIMEOUT, wait_for_value, wait_until};

use crate::shell::Shell;

/// Reads the startup message of `squall run`, and returns the first leader and all lines. After a
/// slow election, the leader is announced after the message instead of within it.
pub(crate) fn read_startup_message(output: &Receiver<String>) -> (String, Vec<String>) {
    let mut lines: Vec<String> = Vec::new();
    loop {
        let line =
            output.recv_timeout(TIMEOUT).unwrap_or_else(|error| panic!("{error}: {lines:#?}"));
        lines.push(line);

        let is_complete = lines.iter().any(|line| line.contains("Their data is kept"));
        let announcement = lines.iter().find(|line| line.contains(" leads in term "));
        if is_complete && let Some(announcement) = announcement {
            let leader = announcement[..2].to_owned();
            return (leader, lines);
        }
    }
}

/// A cluster whose terminal and page are controlled by the test.
struct LiveCluster {
    /// The members exit with this process, which must end before its directory is removed.
    child: ChildGuard,
    shell: Shell,
    output: Receiver<String>,
    page: SocketAddr,
    key: String,
    leader: String,
}

impl LiveCluster {
    fn start() -> Self {
        Self::start_system("raft-kv")
    }

    fn start_system(system: &str) -> Self {
        let mut live = Self::spawn(system);
        live.leader = read_startup_message(&live.output).0;
        live
    }

    fn spawn(system: &str) -> Self {
        let shell = Shell::new();
        let mut command = shell.command(&format!("run {system} --port 0 --page 0"));
        let mut child = ChildGuard::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (says, output) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).all(|line| says.send(line).is_ok()));
        let page = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut live =
            Self { shell, child, output, page, key: String::new(), leader: String::new() };
        // The first line of output holds the page's address and key.
        let first = live.output.recv_timeout(TIMEOUT).unwrap();
        let address = first.strip_prefix("http://").and_then(|it| it.split_once(' ')).unwrap().0;
        let (address, key) = address.split_once("/?key=").unwrap();
        (live.page, live.key) = (address.parse().unwrap(), key.to_owned());
        live
    }

    fn type_line(&mut self, words: &str) {
        let mut input = self.child.stdin.as_ref().unwrap();
        input.write_all(format!("{words}\n").as_bytes()).unwrap();
    }

    /// Waits for an output line that contains `part`.
    #[track_caller]
    fn wait_for_line(&self, part: &str) -> String {
        let mut others = Vec::new();
        loop {
            match self.output.recv_timeout(TIMEOUT) {
                Ok(line) if line.contains(part) => return line,
                Ok(line) => others.push(line),
                Err(error) => panic!("{part:?} was not said: {error}; {others:#?}"),
            }
        }
    }

    /// Repeats an idempotent request until it succeeds, and returns the response. A member refuses
    /// requests during a slow election.
    fn request_until_served(&mut self, words: &str) -> String {
        wait_for_value(words, || {
            self.type_line(words);
            let line = self.wait_for_line("You");
            ["You read", "You wrote", "You found"]
                .iter()
                .any(|it| line.starts_with(it))
                .then_some(line)
        })
    }

    /// Sends an HTTP request to the page. Returns the status line and the body.
    fn http_request(&self, request: &str, headers: &str, body: &str) -> (String, String) {
        let mut stream = TcpStream::connect(self.page).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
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

    fn post_action(&self, words: &str) -> (String, String) {
        let headers = format!("x-squall-key: {}\r\norigin: http://{}\r\n", self.key, self.page);
        self.http_request("POST /act", &headers, &format!("{{\"at\":null,\"words\":\"{words}\"}}"))
    }

    fn fetch_rows(&self) -> Value {
        serde_json::from_str(&self.http_request("GET /rows", "", "").1).unwrap()
    }

    fn wait_for_writes(&self) {
        let acknowledged = || self.fetch_rows()["verdict"]["counts"]["acknowledged"].as_u64();
        wait_until("writes", || acknowledged() > Some(20));
    }

    /// Returns the name of a follower.
    fn follower(&self) -> &'static str {
        if self.leader == "n1" { "n2" } else { "n1" }
    }
}

#[test]
fn killing_the_leader_from_the_page_loses_no_writes() {
    let mut live = LiveCluster::start();
    live.type_line("load 100");
    live.wait_for_writes();
    // Opening a page has no effect on a load that is already running.
    assert_eq!(live.post_action("load while watched").1, "");
    let (leader, follower) = (live.leader.clone(), live.follower());
    let killed = format!("{leader} was killed.");
    assert_eq!(
        live.post_action(&format!("kill {leader}")),
        ("HTTP/1.1 200 OK".to_owned(), killed.clone())
    );
    assert_eq!(live.wait_for_line("was killed"), killed);
    assert!(!live.wait_for_line(" leads in term ").starts_with(&leader));
    let response = live.request_until_served(&format!("set x 7 at {follower}"));
    assert_eq!(response, format!("You wrote x = 7 at {follower}."));
    live.type_line(&format!("get x at {leader}"));
    assert_eq!(
        live.wait_for_line("You "),
        format!("You were refused by {leader}: the member is not running.")
    );
    live.type_line("finish");
    live.wait_for_line(&format!("{leader} was restarted."));
    assert!(live.wait_for_line("acknowledged").ends_with("none were lost."));
    let seen = live.fetch_rows();
    assert_eq!((&seen["about"]["kind"], &seen["verdict"]["word"]), (&"run".into(), &"held".into()));
    assert!(seen["verdict"]["counts"]["acknowledged"].as_u64().unwrap() > 0, "{seen}");
    // A page that missed the response finds the result in the verdict and in the event rows.
    let finished = &seen["verdict"]["finished"];
    assert_eq!(finished["word"], "held", "{seen}");
    assert!(seen["rows"].as_array().unwrap().iter().any(|row| row[3] == finished["text"]));
    live.type_line("load 100");
    live.wait_for_line("The background load is now 100");
    assert!(live.fetch_rows()["verdict"]["finished"].is_null(), "it is not finished any more");
    let has_row =
        |letter: &str| seen["rows"].as_array().unwrap().iter().any(|row| row[0] == letter);
    assert!(["a", "v", "x", "h"].into_iter().all(has_row), "{seen}");
}

#[test]
fn script_pauses_during_wait() {
    let mut live = LiveCluster::start();
    let (at, begun) = (live.leader.clone(), Instant::now());
    live.type_line(&format!("wait 300ms\nget x at {at}"));
    live.wait_for_line("You ");
    assert!(begun.elapsed() >= Duration::from_millis(300));
}

#[test]
fn opening_the_page_starts_a_load_that_leaves_other_keys_alone() {
    let mut live = LiveCluster::start();
    let at = live.leader.clone();
    live.request_until_served(&format!("set load:3 mine at {at}"));
    let said = live.post_action("load while watched").1;
    assert_eq!(said, "The background load is 12 requests per second while a page is open.");
    assert_eq!(live.wait_for_line("The background load"), said);
    let acknowledged = || live.fetch_rows()["verdict"]["counts"]["acknowledged"].as_u64();
    wait_until("writes", || acknowledged() > Some(0));
    live.type_line(&format!("get load:3 at {at}"));
    assert!(live.wait_for_line("You read").contains("mine"));
    live.type_line(&format!("set squall-load:3 mine at {at}"));
    live.wait_for_line("is reserved for the background load");
}

#[test]
fn isolated_member_refuses_requests_until_healed() {
    let mut live = LiveCluster::start();
    let (leader, follower) = (live.leader.clone(), live.follower());
    live.type_line(&format!("set x 1 at {leader}\nisolate {leader}"));
    live.wait_for_line("was isolated");
    assert!(!live.wait_for_line(" leads in term ").starts_with(&leader));
    let response = live.request_until_served(&format!("set x 2 at {follower}"));
    assert_eq!(response, format!("You wrote x = 2 at {follower}."));
    live.type_line(&format!("get x at {leader}"));
    assert!(live.wait_for_line("You ").starts_with(&format!("You were refused by {leader}: ")));
    live.type_line("heal");
    live.wait_for_line("was reconnected");
    live.type_line("finish");
    live.wait_for_line("there is nothing to check");
    live.type_line(&format!("pause {follower}\nstatus"));
    live.wait_for_line(&format!("{follower}  paused"));
    live.type_line(&format!("resume {follower}"));
    live.wait_for_line("was resumed");
}

/// Linux never assigns a bound port to a socket that requests an ephemeral one.
#[cfg(target_os = "linux")]
#[test]
fn port_of_a_killed_member_stays_reserved() {
    let mut live = LiveCluster::spawn("raft-kv");
    let listed = live.wait_for_line("  n1  ");
    let port = listed.split_whitespace().find_map(|word| word.parse::<u16>().ok()).unwrap();
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    live.type_line("kill n1");
    live.wait_for_line("n1 was killed");
    wait_until("nobody listens", || TcpStream::connect(address).is_err());
    // Bind without `SO_REUSEADDR`, which `TcpListener` would set.
    let taken = tokio::net::TcpSocket::new_v4().unwrap().bind(address);
    assert_eq!(taken.unwrap_err().kind(), std::io::ErrorKind::AddrInUse);
    live.type_line("start n1");
    wait_until("it listens again", || TcpStream::connect(address).is_ok());
}

#[test]
fn member_that_exits_reports_the_reason() {
    let mut live = LiveCluster::start();
    live.type_line("kill n1");
    live.wait_for_line("n1 was killed");
    let dir = live.shell.path("raft-kv/n1");
    fs::remove_dir_all(&dir).unwrap();
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("thesis.txt"), "mine").unwrap();
    live.type_line("start n1");
    let last = live.wait_for_line("n1 exited unexpectedly");
    assert!(last.contains("found thesis.txt"), "{last}");
    assert!(live.request_until_served("get x at n2").starts_with("You read x"));
}

/// The load generator detects lost data through its own reads, without assuming any outcome.
#[test]
fn missing_acknowledged_writes_are_counted_as_lost() {
    let mut live = LiveCluster::start();
    live.type_line("load 200");
    live.wait_for_writes();
    live.type_line("kill n1\nkill n2\nkill n3");
    live.wait_for_line("n3 was killed");
    fs::remove_dir_all(live.shell.path("raft-kv")).unwrap();
    live.type_line("start n1\nstart n2\nstart n3\nfinish");
    let last = live.wait_for_line("acknowledged writes");
    assert!(last.starts_with("Of ") && last.ends_with(" were lost."), "{last}");
    let verdict = &live.fetch_rows()["verdict"];
    assert_eq!(
        (&verdict["word"], &verdict["class"]),
        (&"broken".into(), &"not-linearizable".into())
    );
    assert!(verdict["counts"]["lost"].as_u64() > Some(0), "{verdict}");
}

#[test]
fn typed_keys_and_values_keep_their_exact_text() {
    let mut live = LiveCluster::start_system("raft-kv --no-open");
    for (command, response) in [
        (r#"set "my key" 007 at n1"#, "You wrote my key = 007 at n1."),
        (r#"get "my key" at n1"#, "You read my key = 007 at n1."),
        ("get my at n1", "You read my = nothing at n1."),
        (r#"set größe "" at n1"#, r#"You wrote größe = "" at n1."#),
        (r#"set x say "hi" at n1"#, r#"You wrote x = say "hi" at n1."#),
    ] {
        assert_eq!(live.request_until_served(command), response);
    }
}

#[test]
fn finish_restarts_killed_workers_and_waits_for_their_tasks() {
    let mut live = LiveCluster::start_system("queue");
    live.type_line("kill worker-1\nkill worker-2\nkill worker-3\nput 3\nfinish");
    live.wait_for_line("worker-3 restarted.");
    let result = live.wait_for_line("acknowledged");
    assert_eq!(result, "3 tasks were acknowledged, and none were lost.");
}

#[test]
fn typed_messages_are_posted_to_a_chat_room() {
    let mut live = LiveCluster::start_system("chat");
    for member in ["n1", "n2", "n3"] {
        live.request_until_served(&format!("history lobby at {member}"));
    }
    live.type_line("say lobby hello there at n1");
    assert_eq!(live.wait_for_line("You "), "You said hello there in lobby, as message 1 at n1.");
    live.type_line("say lobby bye at n3\nhistory lobby at n2");
    live.wait_for_line("You said bye");
    let seen = r#"You read "hello there" by Anonymous, "bye" by Anonymous in lobby at n2."#;
    assert_eq!(live.wait_for_line("You "), seen);
    live.type_line("history attic at n1");
    assert_eq!(live.wait_for_line("You "), "You found nothing in attic at n1.");
    live.type_line("say the/attic boo at n1");
    assert_eq!(live.wait_for_line("You "), "You were refused by n1: Invalid room name.");
    live.type_line("say lobby at n1");
    live.wait_for_line("say lobby hello at n1");
    live.type_line("kill n1\nsay lobby again at n1");
    assert_eq!(live.wait_for_line("You "), "You were refused by n1: the member is not running.");
}

#[test]
fn chat_loses_no_messages_when_killed_under_load() {
    let mut live = LiveCluster::start_system("chat");
    live.type_line("load 100");
    live.wait_for_writes();
    let leader = live.leader.clone();
    live.type_line(&format!("kill {leader}"));
    live.wait_for_line(" leads in term ");
    let acknowledged = || live.fetch_rows()["verdict"]["counts"]["acknowledged"].as_u64();
    let before = acknowledged();
    wait_until("messages go on", || acknowledged() > before.map(|count| count + 20));
    live.type_line("finish");
    let last = live.wait_for_line("messages were acknowledged");
    assert!(last.ends_with("none were lost."), "{last}");
    assert_eq!(live.fetch_rows()["verdict"]["word"], "held");
}

#[test]
fn missing_messages_are_counted_as_lost() {
    let mut live = LiveCluster::start_system("chat");
    live.type_line("load 100");
    live.wait_for_writes();
    live.type_line("kill n1\nkill n2\nkill n3");
    live.wait_for_line("n3 was killed");
    fs::remove_dir_all(live.shell.path("chat")).unwrap();
    live.type_line("start n1\nstart n2\nstart n3\nfinish");
    let last = live.wait_for_line("acknowledged messages");
    assert!(last.starts_with("Of ") && last.ends_with(" were lost."), "{last}");
    assert_eq!(live.fetch_rows()["verdict"]["word"], "broken");
}

#[test]
#[ignore = "slow: several seconds"]
fn new_member_gets_its_share_of_keys_under_load() {
    let mut live = LiveCluster::spawn("store --node-count 4 --founders 3");
    live.wait_for_line("n1 4, n2 4, n3 4");
    live.type_line("load 100");
    live.wait_for_writes();
    live.type_line("start n4");
    let mut moved = 0;
    while moved < 9 {
        let said = live.wait_for_line("copies have moved");
        let (before, _) = said.split_once(" of 36 copies").unwrap();
        moved += before.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
    }
    assert_eq!(moved, 9, "a quarter, and nothing else");
    live.type_line("finish");
    assert!(live.wait_for_line("acknowledged").ends_with("none were lost."));
}

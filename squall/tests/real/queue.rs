//! Tests `squall run queue` with `curl`, Python and Node.js clients, while workers and members are
//! killed.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;

use serde_json::{Value, json};
use squall_harness::{ChildGuard, TIMEOUT, free_port, wait_until};
use squall_queue::client::{Client, Reply};

use crate::doc_examples::find_code_block;
use crate::http_requests::{send, wait_until_ready};
use crate::live::read_startup_message;
use crate::robustness::exchange_bytes;
use crate::shell::Shell;
use crate::starters::run_shell_command;

/// A queue cluster whose terminal is controlled by the test.
struct QueueCluster {
    /// The members exit with this process, which must end before its directory is removed.
    child: ChildGuard,
    shell: Shell,
    output: Receiver<String>,
    leader: String,
    /// Each member's base URL, such as `http://127.0.0.1:3000`.
    members: Vec<String>,
    /// Each member's beanstalk port.
    beanstalk: Vec<String>,
}

impl QueueCluster {
    fn start(flags: &str, settings: &[(&str, &str)]) -> Self {
        let shell = Shell::new();
        let mut command = shell.command(&format!("run queue --port 0 --no-page {flags}"));
        command.envs(settings.iter().copied());
        let mut child = ChildGuard::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (says, output) = mpsc::channel();
        thread::spawn(move || lines.map_while(Result::ok).all(|line| says.send(line).is_ok()));
        let (leader, message) = read_startup_message(&output);
        let mut queue =
            Self { shell, child, output, leader, members: Vec::new(), beanstalk: Vec::new() };
        for name in ["n1", "n2", "n3"] {
            let line =
                message.iter().find(|line| line.contains(&format!("  {name}  http"))).unwrap();
            let mut words = line.split_whitespace().map(str::to_owned);
            queue.members.push(words.nth(1).unwrap());
            queue.beanstalk.push(words.nth(1).unwrap());
        }
        for member in &queue.members {
            wait_until_ready(member.trim_start_matches("http://").parse().unwrap(), "/stats");
        }
        queue
    }

    /// Waits for an output line that contains `part`.
    #[track_caller]
    fn wait_for_line(&self, part: &str) -> String {
        loop {
            let line = self.output.recv_timeout(TIMEOUT);
            let line = line.unwrap_or_else(|error| panic!("{part:?} was not said: {error}"));
            if line.contains(part) {
                return line;
            }
        }
    }

    fn type_line(&mut self, words: &str) {
        let mut input = self.child.stdin.as_ref().unwrap();
        input.write_all(format!("{words}\n").as_bytes()).unwrap();
    }

    /// Returns the base URL of a follower.
    fn follower(&self) -> &str {
        &self.members[usize::from(self.leader == "n1")]
    }

    /// Sends a request to a follower: a POST if there is a body, or else a GET.
    fn request(&self, path: &str, body: Option<Value>) -> Reply {
        let mut client = Client::new(vec![self.follower().to_owned()]);
        client.request(path, body.as_ref(), TIMEOUT).unwrap()
    }

    /// Returns a counter from `/stats`.
    fn counter(&self, name: &str) -> u64 {
        self.request("/stats", None).body[name].as_u64().unwrap_or(0)
    }
}

/// The example from the README. Each task appends a line to a file, and `worker-1` is killed before
/// it completes any task.
#[test]
#[ignore = "needs curl"]
fn tasks_complete_once_when_a_worker_and_the_leader_are_killed() {
    let mut queue = QueueCluster::start("--no-workers", &[]);
    queue.shell.run("new python worker").assert_code(0);
    let worker = queue.shell.read("worker/worker.py");
    let effect = "if WORKER_ID == \"worker-1\":\n        time.sleep(1000)\n    \
                  with open(\"effects\", \"a\") as effects:\n        \
                  effects.write(task[\"idempotencyKey\"] + \"\\n\")";
    let changed = worker
        .replace("time.sleep(random.uniform(0.1, 0.3))", effect)
        .replace("LEASE_MS = 10_000", "LEASE_MS = 1_000");
    assert!(changed.contains(effect) && changed.contains("1_000"), "{worker}");
    fs::write(queue.shell.path("worker/worker.py"), changed).unwrap();
    let start = |number: u8| {
        let mut command = Command::new("./worker.py");
        command.current_dir(queue.shell.path("worker")).env("QUEUE_URL", queue.members.join(","));
        command.env("WORKER_ID", format!("worker-{number}")).stdout(Stdio::null());
        ChildGuard::spawn(&mut command)
    };
    let mut workers = vec![start(1)];
    let post = format!(
        "for i in $(seq 100); do curl -sS --retry 9 --retry-all-errors -H \"Idempotency-Key: \
         order-$i\" -d '{{\"type\":\"email\",\"payload\":{{\"to\":\"you\"}}}}' {}/task || exit 1; \
         done",
        queue.follower()
    );
    let dir = queue.shell.path("");
    let posting = thread::spawn(move || run_shell_command(&post, &dir));
    wait_until("worker-1 has a task", || queue.counter("processing") == 1);
    workers.extend([start(2), start(3)]);
    wait_until("others work", || queue.counter("completed") > 10);
    // Equivalent to `kill -9`.
    drop(workers.remove(0));
    queue.type_line(&format!("kill {}", queue.leader));
    assert!(posting.join().unwrap());
    wait_until("every task is done", || queue.counter("completed") == 100);
    let effects = queue.shell.read("worker/effects");
    let mut effects: Vec<_> = effects.lines().collect();
    effects.sort_by_key(|line| (line.len(), *line));
    let expected: Vec<_> = (1..=100).map(|number| format!("order-{number}")).collect();
    assert_eq!(effects, expected);
    // The killed worker's lease expires, as may the leases of tasks that were in transit when the
    // leader died.
    let expired = queue.counter("expiredLeases");
    assert!((1..=3).contains(&expired), "{expired}");
}

#[test]
fn demo_workers_take_only_sample_tasks() {
    let mut queue = QueueCluster::start("", &[]);
    queue.type_line("help");
    queue.wait_for_line("put 100, kill worker-2");
    let task = json!({ "type": "email", "payload": { "to": "you" } });
    queue.request("/task", Some(task.clone()));
    let mut beanstalk = TcpStream::connect(format!("127.0.0.1:{}", queue.beanstalk[0])).unwrap();
    beanstalk.write_all(b"put 0 0 60 2\r\nhi\r\n").unwrap();
    wait_until("both real tasks wait", || queue.counter("pending") == 2);

    // The real tasks are older, so a worker that could take them would do so first.
    let id = queue.request("/samples/task", Some(task)).body["taskId"].as_str().unwrap().to_owned();
    let look = || queue.request(&format!("/task/{id}"), None).body;
    wait_until("it is done", || look()["status"] == "completed");
    assert_eq!(look()["result"], json!({ "sent": true, "to": "you" }));
    queue.request("/samples/task", Some(json!({ "type": "fail", "payload": 1, "maxRetries": 1 })));
    let letters = || queue.request("/samples/dlq", None).body;
    wait_until("it is a dead letter", || letters()["total"] == 1);
    let letter = letters()["tasks"][0]["id"].as_str().unwrap().to_owned();
    let delete = |id: &str| {
        let mut client = Client::new(vec![queue.members[0].clone()]);
        client.send(("DELETE", &format!("/dlq/{id}")), None, TIMEOUT).unwrap().status < 400
    };
    assert!(!delete(&id), "it is no dead letter");
    assert!(delete(&letter));
    assert_eq!(letters()["total"], 0);
    assert_eq!(queue.request(&format!("/task/{letter}"), None).status, 404);
    assert_eq!(queue.request("/pending", None).body["total"], 2);
}

#[test]
fn own_workers_are_not_given_sample_tasks() {
    let mut queue = QueueCluster::start("--no-workers", &[]);
    queue.type_line("put 2");
    queue.wait_for_line("Sample tasks will wait");
    wait_until("the samples wait", || queue.counter("pending") == 2);

    assert_eq!(queue.request("/dequeue", Some(json!({}))).status, 204);
    let port = format!("127.0.0.1:{}", queue.beanstalk[0]).parse().unwrap();
    let heard = exchange_bytes(port, b"list-tubes\r\nreserve-with-timeout 0\r\n", true);
    assert_eq!(String::from_utf8_lossy(&heard), "OK 14\r\n---\n- default\n\r\nTIMED_OUT\r\n");
    assert_eq!(queue.request("/samples/dequeue", Some(json!({}))).body["sample"], true);
}

/// A waiting worker gets the next task, no matter which member receives it.
#[test]
#[ignore = "needs Node.js"]
fn node_and_python_need_only_their_standard_library() {
    let queue = QueueCluster::start("--no-workers", &[]);
    let [first, second, third] = &queue.members[..] else { panic!("three members") };
    let script = format!(
        "const post = (url, body) => fetch(url, {{ method: 'POST', body: JSON.stringify(body) \
         }});\nconst waiting = post('{first}/dequeue', {{ workerId: 'w', waitMs: 20000 }});\n\
         await post('{second}/task', {{ type: 'a', payload: 'ä' }});\nconst task = await \
         (await waiting).json();\nconst done = await post(`{third}/complete/${{task.id}}`, {{ \
         lease: task.lease, result: 7 }});\nif (task.payload !== 'ä' || done.status !== 200) \
         throw new Error(JSON.stringify(task));"
    );
    fs::write(queue.shell.path("fetch.mjs"), script).unwrap();
    assert!(run_shell_command("node fetch.mjs", &queue.shell.path("")));
    let script = format!(
        "import json, urllib.request\ndef post(url, body):\n    data = \
         json.dumps(body).encode()\n    return json.load(urllib.request.urlopen(url, \
         data))\npost('{first}/task', dict(type='a', payload=[1]))\ntask = \
         post('{second}/dequeue', dict(workerId='w'))\nassert task['payload'] == [1], \
         task\nassert post('{third}/fail/' + task['id'], dict(lease=task['lease']['token'], \
         error='no'))['retries'] == 1\n"
    );
    fs::write(queue.shell.path("post.py"), script).unwrap();
    assert!(run_shell_command("python3 post.py", &queue.shell.path("")));
}

/// Jobs from beanstalk clients have no retry backoff. One that always fails must not starve the
/// others.
#[test]
fn repeatedly_failing_job_does_not_starve_others() {
    let queue = QueueCluster::start("--no-workers", &[]);
    let mut client = TcpStream::connect(format!("127.0.0.1:{}", queue.beanstalk[0])).unwrap();
    client.write_all(b"put 0 0 600 6\r\npoison\r\n").unwrap();
    let mut answer = String::new();
    BufReader::new(client).read_line(&mut answer).unwrap();
    assert!(answer.starts_with("INSERTED"), "{answer}");
    queue.request("/task", Some(json!({ "type": "a", "payload": 1 })));
    let take =
        || queue.request("/dequeue", Some(json!({ "workerId": "w", "waitMs": 20_000 }))).body;
    let poison = take();
    assert_eq!(poison["payload"], "poison");
    let path = format!("/fail/{}", poison["id"].as_str().unwrap());
    let said = queue.request(&path, Some(json!({ "lease": poison["lease"]["token"] }))).body;
    assert_eq!((&said["status"], &said["retries"]), (&json!("pending"), &json!(1)));
    assert_eq!(take()["payload"], 1);
    assert_eq!(take()["payload"], "poison");
}

/// Uses unmodified third-party beanstalkd clients.
#[test]
#[ignore = "needs greenstalk and jackd"]
fn beanstalkd_clients_see_the_same_tasks() {
    let queue = QueueCluster::start("--no-workers", &[]);
    let port = &queue.beanstalk[1];
    queue.request("/task", Some(json!({ "type": "a", "payload": { "to": "you" } })));
    let script = format!(
        "import greenstalk\nwith greenstalk.Client(('127.0.0.1', {port})) as client:\n    \
         job = client.reserve(timeout=20)\n    assert job.body == '{{\"to\":\"you\"}}', \
         job.body\n    client.bury(job)\n    assert client.kick(9) == 1\n    put = \
         client.put('later', priority=9, delay=60, ttr=60)\n    assert \
         client.stats_job(put)['state'] == 'delayed'\n"
    );
    fs::write(queue.shell.path("client.py"), script).unwrap();
    assert!(run_shell_command("python3 client.py", &queue.shell.path("")));
    let script = format!(
        "const Jackd = require('jackd');\n(async () => {{\n  const client = new (Jackd.default \
         ?? Jackd)({{ host: '127.0.0.1', port: {port}, autoReconnect: false }});\n  \
         const job = await client.reserve();\n  if (String(job.payload) !== \
         '{{\"to\":\"you\"}}') throw new Error(job.payload);\n  await \
         client.delete(job.id);\n  await client.quit();\n}})();"
    );
    fs::write(queue.shell.path("client.cjs"), script).unwrap();
    assert!(run_shell_command("node client.cjs", &queue.shell.path("")));
}

#[test]
fn invalid_requests_get_errors_and_lose_no_tasks() {
    let settings = [("MAX_PENDING", "2"), ("REQUIRE_LEASE", "1")];
    let queue = QueueCluster::start("--no-workers", &settings);
    let task = || Some(json!({ "type": "a", "payload": 1 }));
    let error = |path: &str, body: Option<Value>, status: u16, text: &str| {
        let reply = queue.request(path, body);
        assert_eq!((reply.status, reply.body["error"].as_str()), (status, Some(text)), "{path}");
    };
    error("/task", Some(json!({ "type": "a" })), 400, "type and payload required");
    error("/task", Some(json!({ "type": "", "payload": 1 })), 400, "type and payload required");
    error("/task", Some(json!([1])), 400, "Invalid JSON");
    // These payloads would break a worker's JSON parser, as would any list that contains them.
    for payload in
        ["\"\\ud83d\"".to_owned(), "1e999".to_owned(), "[".repeat(200) + &"]".repeat(200)]
    {
        let body = format!("{{\"type\":\"a\",\"payload\":{payload}}}");
        let address = queue.members[0].trim_start_matches("http://").parse().unwrap();
        let (_, error) = send(address, &format!("POST /task {body}"), "").unwrap();
        assert!(error.to_string().contains("cannot be read by workers"), "{payload}: {error}");
    }
    error("/task", Some("1".repeat(2 << 20).into()), 413, "Body too large");
    let keyed = |kind: &str| Some(json!({ "type": kind, "payload": 1, "idempotencyKey": "k" }));
    let [first, again] = [0; 2].map(|_| queue.request("/task", keyed("a")));
    assert_eq!((first.status, &first.body["taskId"]), (202, &again.body["taskId"]));
    assert_eq!(again.body["duplicate"], true);
    error("/task", keyed("b"), 409, "Idempotency key used for another task");
    assert_eq!(queue.request("/task", task()).status, 202);
    error("/task", task(), 429, "Queue full");
    let taken = queue.request("/dequeue", Some(json!({ "workerId": "w" }))).body;
    let path = |verb: &str| format!("/{verb}/{}", taken["id"].as_str().unwrap());
    let token = taken["lease"]["token"].as_u64().unwrap();
    error(&path("complete"), Some(json!({})), 428, "Lease required");
    error(&path("complete"), Some(json!({ "lease": token - 1 })), 409, "Stale lease");
    error(&path("heartbeat"), Some(json!({ "lease": "x" })), 400, "Invalid lease");
    error("/complete/task-99", Some(json!({ "lease": 1 })), 404, "Task not found");
    error("/complete/..%2Fx", Some(json!({ "lease": 1 })), 404, "Task not found");
    for _ in 0..2 {
        assert_eq!(queue.request(&path("complete"), Some(json!({ "lease": token }))).status, 200);
    }
    assert_eq!((queue.counter("pending"), queue.counter("completed")), (1, 1));
}

#[test]
fn the_files_of_one_system_are_refused_by_another() {
    let shell = Shell::new();
    let line = |system: &str| {
        let (peers, clients) = (free_port(), free_port());
        let all = format!("--members a=127.0.0.1:{peers} --listen 127.0.0.1:{clients}");
        format!("run {system} --me a --data files {all}")
    };
    let member = ChildGuard::spawn(shell.command(&line("queue")).stderr(Stdio::null()));
    let names = || fs::read_dir(shell.path("files/a")).into_iter().flatten().flatten();
    let has_voted = || names().any(|it| it.file_name().to_string_lossy().starts_with("vote"));
    wait_until("it has files", has_voted);
    drop(member);
    let ended = shell.run(&line("raft-kv"));
    ended.assert_code(78);
    assert!(ended.stderr.contains("this directory belongs to queue, not to raft-kv"), "{ended:#?}");
}

/// A standalone member that requires TLS and a password.
struct SecuredMember {
    _member: ChildGuard,
    shell: Shell,
    port: u16,
}

const PASSWORD: &str = "correct horse battery staple";

impl SecuredMember {
    /// Starts a member of `system`.
    fn start(system: &str) -> Self {
        let shell = Shell::new();
        let certificate = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
                           -nodes -days 2 -subj /CN=localhost -addext \
                           subjectAltName=DNS:localhost -keyout key.pem -out cert.pem";
        assert!(run_shell_command(certificate, &shell.path("")));
        fs::write(shell.path("passwords"), format!("another one, for nobody\n{PASSWORD}\n"))
            .unwrap();
        let (peers, port) = (free_port(), free_port());
        let line = format!(
            "run {system} --me a --members a=127.0.0.1:{peers} --listen 127.0.0.1:{port} \
             --passwords passwords --tls-cert cert.pem --tls-key key.pem"
        );
        let member = ChildGuard::spawn(shell.command(&line).stderr(Stdio::null()));
        Self { _member: member, shell, port }
    }

    /// Runs a shell command and returns its standard output.
    fn shell_output(&self, command: &str) -> String {
        let mut shell = Command::new("sh");
        let output = shell.args(["-c", command]).current_dir(self.shell.path("")).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
#[ignore = "needs curl and openssl"]
fn queue_rejects_requests_without_the_password() {
    let member = SecuredMember::start("queue");
    let curl = |flags: &str| {
        let url = format!("https://localhost:{}/stats", member.port);
        member.shell_output(&format!("curl -s --cacert cert.pem {flags} {url}"))
    };
    let known = format!("-H 'Authorization: Bearer {PASSWORD}'");
    wait_until("it answers", || curl(&known).contains("\"pending\":0"));
    assert_eq!(curl(""), "{\"error\":\"Password required\"}");
    assert_eq!(curl("-H 'Authorization: Bearer x'"), "{\"error\":\"Wrong password\"}");
    assert_eq!(member.shell_output(&format!("curl -s http://localhost:{}/stats", member.port)), "");
}

#[test]
#[ignore = "needs openssl"]
fn redis_clients_authenticate_over_tls() {
    let member = SecuredMember::start("raft-kv");
    let talk = |words: &str| {
        let port = member.port;
        let tls = format!("openssl s_client -quiet -CAfile cert.pem -connect localhost:{port}");
        // The command exits when the member closes the connection.
        member.shell_output(&format!("printf '{words}QUIT\\r\\n' | timeout 20 {tls} 2>/dev/null"))
    };
    let auth = format!("*2\\r\\n$4\\r\\nAUTH\\r\\n${}\\r\\n{PASSWORD}\\r\\n", PASSWORD.len());
    wait_until("it answers", || talk(&format!("{auth}SET x 7\\r\\n")) == "+OK\r\n".repeat(3));
    assert_eq!(talk("GET x\\r\\n"), "-NOAUTH Authentication required.\r\n+OK\r\n");
    assert!(talk("HELLO 3\\r\\nGET x\\r\\n").starts_with("-NOAUTH HELLO"));
    assert!(talk("AUTH default wrong\\r\\nGET x\\r\\n").starts_with("-WRONGPASS"));
    assert_eq!(
        talk(&format!("{auth}GET x\\r\\nRESET\\r\\nGET x\\r\\n")).matches("NOAUTH").count(),
        1
    );
}

#[test]
fn publicly_reachable_member_requires_authentication() {
    let shell = Shell::new();
    let run = |own: &str, door: &str, flags: &str| {
        let (own, door) = (format!("{own}:{}", free_port()), format!("{door}:{}", free_port()));
        shell.run(&format!("run queue --me a --members a={own} --listen {door} {flags}"))
    };
    let (here, everywhere) = ("127.0.0.1", "0.0.0.0");
    let door = run(here, everywhere, "");
    assert!(door.assert_code(78).stderr.contains("pass --passwords, --tls-cert"), "{door:#?}");
    let own = run(everywhere, here, "");
    assert!(own.assert_code(78).stderr.contains("pass --members-ca"), "{own:#?}");
    fs::write(shell.path("short"), "secret\n").unwrap();
    let short = run(here, everywhere, "--passwords short");
    assert!(short.assert_code(78).stderr.contains("16 characters"), "{short:#?}");
}

/// Creates a CA and signed certificates with the commands from the manual, adapted to loopback
/// addresses.
pub(crate) fn create_certificates(dir: &Path) {
    let manual = include_str!("../../../docs/queue.md");
    let lines = find_code_block(manual, "sh", "openssl").replace("=10.0.0.", "=127.0.0.");
    fs::create_dir(dir).unwrap();
    assert!(run_shell_command(&format!("set -e\n{lines}"), dir));
}

#[test]
#[ignore = "needs curl and openssl"]
fn members_accept_only_peers_with_a_trusted_certificate() {
    let shell = Shell::new();
    create_certificates(&shell.path("own"));
    create_certificates(&shell.path("foreign"));
    let members = [1, 2, 3].map(|n| format!("n{n}=127.0.0.{n}:{}", free_port())).join(",");
    let ports = [1, 2, 3].map(|_| free_port());
    let start = |at: usize, signed: &str| {
        let (n, port) = (at + 1, ports[at]);
        let line = format!(
            "run queue --me n{n} --members {members} --listen 127.0.0.{n}:{port} \
             --tls-cert {signed}/n{n}.pem --tls-key {signed}/n{n}.key --members-ca {signed}/ca.pem"
        );
        ChildGuard::spawn(shell.command(&line).stderr(Stdio::null()))
    };
    let (_first, second, third) = (start(0, "own"), start(1, "own"), start(2, "own"));
    let adds = || {
        let task = "-H 'Content-Type: application/json' -d '{\"type\":\"email\",\"payload\":1}'";
        let url = format!("https://127.0.0.1:{}/task", ports[0]);
        run_shell_command(&format!("curl -sf --cacert own/ca.pem {task} {url}"), &shell.path(""))
    };
    wait_until("they know each other", adds);
    // The third member restarts with a certificate from another CA, and is rejected.
    drop(third);
    let third = start(2, "foreign");
    drop(second);
    wait_until("the first one is alone", || !adds());
    assert!(!adds());
    drop(third);
    let _third = start(2, "own");
    wait_until("two are a majority", adds);
}

#[test]
fn the_largest_beanstalkd_job_can_be_raised() {
    let queue = QueueCluster::start("--no-workers", &[("MAX_JOB_BYTES", "4194304")]);
    let mut client = TcpStream::connect(format!("127.0.0.1:{}", queue.beanstalk[0])).unwrap();
    let mut replies = BufReader::new(client.try_clone().unwrap()).lines();
    for (size, expected) in [(4_194_305, "JOB_TOO_BIG"), (4_194_304, "INSERTED")] {
        let request = format!("put 0 0 60 {size}\r\n{}\r\n", "x".repeat(size));
        client.write_all(request.as_bytes()).unwrap();
        let reply = replies.next().unwrap().unwrap();
        assert!(reply.starts_with(expected), "{reply}");
    }
    client.write_all(b"reserve\r\n").unwrap();
    assert_eq!(replies.nth(1).unwrap().unwrap().len(), 4_194_304);
}

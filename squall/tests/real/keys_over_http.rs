//! The HTTP API of the key-value stores, tested with Python's standard library alongside a Redis
//! client.

use std::process::{Command, Stdio};

use squall_harness::{ChildGuard, TIMEOUT, free_port, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::shell::{CommandOutput, Shell};

const CLIENT_SCRIPT: &str = r#"
import json, sys
from urllib.error import HTTPError
from urllib.request import Request, urlopen

def ask(method, path, body=None, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    try:
        with urlopen(Request(sys.argv[1] + path, body, headers, method=method)) as answer:
            return answer.status, json.load(answer)
    except HTTPError as error:
        return error.code, json.load(error)

ada = {"name": "Ada", "born": 1815.0, "big": 12345678901234567890}
text = json.dumps(ada).encode()
missing = (404, {"error": "Key not found", "key": "user:1"})
assert ask("GET", "/key/user:1") == missing
assert ask("PUT", "/key/user%3A1", text) == (200, {"success": True, "key": "user:1", "value": ada})
assert ask("GET", "/key/user:1") == (200, {"key": "user:1", "value": ada})
assert ask("PUT", "/key/user:1", b"1", If_None_Match="*")[0] == 412
assert ask("PUT", "/key/new", b"1", If_Match="*")[0] == 412
assert ask("PUT", "/key/new", b"1", If_Match="7")[0] == 400
assert ask("DELETE", "/key/user:1", If_Match="*")[0] == 400
assert ask("DELETE", "/key/user:1") == (200, {"success": True, "key": "user:1"})
assert ask("DELETE", "/key/user:1") == missing
for body in [None, b"", b"{", b"hello"]:
    assert ask("PUT", "/key/new", body) == (400, {"error": "Invalid JSON"}), body
assert ask("GET", "/key/new")[0] == 404
assert ask("PUT", "/key/a/b", b"null")[0] == 200
assert ask("GET", "/key/a%2Fb") == (200, {"key": "a/b", "value": None})
assert ask("PUT", "/key/short?ttl=0", b"1")[0] == 400
assert ask("PUT", "/key/short?tll=9", b"1")[1]["error"] == "Invalid query"
assert ask("GET", "/key/%ff")[1]["error"] == "Invalid key"
assert ask("PUT", "/key/new", b"[" * 200 + b"]" * 200)[0] == 400
long = "x" * 2_000_000
assert ask("PUT", "/key/long", json.dumps(long).encode())[0] == 200
assert ask("GET", "/key/long")[1]["value"] == long
assert ask("PUT", "/key/short?ttl=100", b"1")[0] == 200
assert ask("GET", "/key/greeting") == (200, {"key": "greeting", "value": "hello"})
assert ask("GET", "/key/list")[0] == 409
assert ask("GET", "/status")[0] == 200
assert ask("GET", "/")[1]["routes"][0].startswith("PUT /key/")
assert ask("GET", "/nothing") == (404, {"error": "Not found"})
print("done")
"#;

#[test]
fn keys_are_read_and_written_over_http() {
    for system in ["raft-kv", "store"] {
        let shell = Shell::new();
        let [peers, clients, web] = [free_port(), free_port(), free_port()];
        let line = format!(
            "run {system} --me a --members a=127.0.0.1:{peers} \
             --listen 127.0.0.1:{clients},127.0.0.1:{web}"
        );
        let _member = ChildGuard::spawn(shell.command(&line).stderr(Stdio::null()));
        let ask = |parts: &[&[u8]]| {
            let address = format!("127.0.0.1:{clients}").parse().unwrap();
            Client::connect(address, TIMEOUT)?.call(parts)
        };
        wait_until("a client of Redis writes", || {
            matches!(ask(&[b"SET", b"greeting", b"hello"]), Ok(RedisReply::Text(_)))
        });
        ask(&[b"RPUSH", b"list", b"1"]).unwrap();
        let url = format!("http://127.0.0.1:{web}");
        let output = Command::new("python3").args(["-c", CLIENT_SCRIPT, &url]).output().unwrap();
        CommandOutput::from_output(system, output).assert_code(0).assert_stdout_contains("done");
        let Ok(RedisReply::Number(left)) = ask(&[b"TTL", b"short"]) else { panic!("it expires") };
        assert!((1..=100).contains(&left), "{left}");
    }
}

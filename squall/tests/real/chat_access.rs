//! Tests a protected chat with tokens that PyJWT issues.

use std::fs;

use squall_harness::wait_until;

use crate::members::Cluster;
use crate::starters::run_shell_command;

const CLIENT: &str = r#"
import json, sys, time, urllib.error, urllib.request
import jwt
from websockets.sync.client import connect

first, second = sys.argv[1:]
SECRET, FRONT = open("secrets").read().strip(), "https://app.example"
ROOM = "/rooms/lobby/messages"

def token(name, secret=SECRET, algorithm="HS256", **claims):
    return jwt.encode({"sub": name, "exp": int(time.time()) + 600, **claims}, secret, algorithm)

def ask(method, path, credential=None, body=None, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    if credential: headers["Authorization"] = f"Bearer {credential}"
    data = body and json.dumps(body).encode()
    try:
        got = urllib.request.urlopen(urllib.request.Request(
            f"http://{first}{path}", data, headers, method=method))
    except urllib.error.HTTPError as error:
        got = error
    return got.status, got.read().decode(), got.headers

def until(chat, kind):
    while (frame := json.loads(chat.recv(30)))["type"] != kind: pass
    return frame["data"]

for wrong in [
    None, "a.b.c", token("ada", "x" * 32), token("ada", exp=1), token("ada", None, "none"),
    token("ada", aud="billing"), token("ada", nbf=2**40), jwt.encode({"sub": "ada"}, SECRET),
    token("ada", exp=int(time.time() * 1000)),
]:
    assert ask("GET", ROOM, wrong)[0] == 401, wrong

ada, admin = token("ada"), token("root", admin=True, aud="chat")
with connect(f"ws://{second}/ws?access_token={ada}", origin=FRONT) as chat:
    chat.send(json.dumps({"type": "hello", "user": "ben"}))
    assert until(chat, "error")["code"] == "forbidden"
    chat.send(json.dumps({"type": "hello", "user": "ada"}))
    chat.send(json.dumps({"type": "join", "room": "lobby"}))
    until(chat, "history")
    assert ask("POST", ROOM, ada, {"sender": "ben", "content": "forged"})[0] == 403
    assert ask("POST", ROOM, ada, {"content": "regrettable"})[0] == 200
    assert until(chat, "message")["content"] == "regrettable"
    assert ask("DELETE", f"{ROOM}/1", ada)[0] == 403
    chat.send(json.dumps({"type": "clear_history", "room": "lobby"}))
    assert until(chat, "error")["code"] == "forbidden"
    assert "regrettable" in ask("GET", ROOM, ada)[1]
    deadline = time.monotonic() + 30
    # The members first have to agree that all of them support deletion.
    while (status := ask("DELETE", f"{ROOM}/1", admin)[0]) == 503 and time.monotonic() < deadline:
        pass
    assert status == 200, status
    assert until(chat, "deleted") == {"room": "lobby", "sequence": 1}
assert "regrettable" not in ask("GET", ROOM, ada)[1]
assert ask("DELETE", f"{ROOM}/2", admin)[0] == 404
with connect(f"ws://{second}/ws?access_token={admin}") as chat:
    chat.send(json.dumps({"type": "clear_history", "room": "lobby"}))
    until(chat, "history")
assert json.loads(ask("GET", ROOM, ada)[1])["messages"] == []

status, _, headers = ask("OPTIONS", ROOM, Origin=FRONT, Access_Control_Request_Method="POST")
assert (status, headers["Access-Control-Allow-Origin"]) == (204, FRONT)
assert ask("GET", ROOM, ada, Origin=FRONT)[2]["Access-Control-Allow-Origin"] == FRONT
assert ask("GET", ROOM, ada, Origin="https://other.example")[0] == 403
"#;

#[test]
#[ignore = "needs curl, PyJWT and websockets"]
fn signed_tokens_admit_users_and_let_administrators_delete() {
    let mut cluster = Cluster::for_system("chat", 3);
    let dir = cluster.shell.path("");
    fs::write(dir.join("passwords"), "correct-horse-battery\n").unwrap();
    fs::write(dir.join("secrets"), "a secret that is long enough for HS256\n").unwrap();
    fs::write(dir.join("client.py"), CLIENT).unwrap();
    let flags = "--passwords passwords --jwt-secrets secrets --allow-origin https://app.example";
    (0..3).for_each(|at| cluster.start(at, flags));
    for address in cluster.addresses() {
        let rooms = format!("curl -sf --oauth2-bearer correct-horse-battery {address}/rooms");
        wait_until("the chat answers", || run_shell_command(&rooms, &dir));
    }
    let [first, second, _] = cluster.addresses()[..] else { panic!("three members") };
    assert!(run_shell_command(&format!("python3 client.py {first} {second}"), &dir));
}

//! Tests `squall run chat` with third-party clients: Python's `websockets`, Node.js's `ws` and
//! `curl`.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use squall_harness::{free_port, wait_until};

use crate::members::Cluster;
use crate::starters::run_shell_command;

/// A Python client that sends messages through one member and resumes on another.
const PYTHON_CLIENT: &str = r#"
import asyncio, json, sys, websockets

async def main(first, second):
    async def until(chat, kind):
        while True:
            frame = json.loads(await asyncio.wait_for(chat.recv(), 20))
            if frame["type"] == kind:
                return frame["data"]

    async with websockets.connect(first) as ada:
        say = lambda **frame: ada.send(json.dumps(frame))
        await say(type="hello", user="ada")
        token = (await until(ada, "connected"))
        token = (await until(ada, "connected"))["token"]
        await say(type="join", room="lobby")
        await until(ada, "history")
        for _ in range(2):
            await say(type="message", data={"room": "lobby", "content": "hi", "clientMsgId": "1"})
            assert (await until(ada, "ack"))["sequence"] == 1
        await say(type="message", data={"room": "lobby", "content": "bye", "clientMsgId": "2"})
        await until(ada, "ack")
    async with websockets.connect(second) as chat:
        await chat.send(json.dumps({"type": "hello", "user": "ada"}))
        assert (await until(chat, "error"))["code"] == "auth"
        await chat.send(json.dumps({"type": "hello", "user": "ada", "token": token}))
        await until(chat, "connected")
        await chat.send(json.dumps({"type": "resume", "room": "lobby", "last_seq": 1}))
        await until(chat, "resumed")
        message = await until(chat, "message")
        assert (message["sequence"], message["content"]) == (2, "bye"), message

asyncio.run(main(*sys.argv[1:]))
"#;

/// Clients that reconnect to another member: a user misses no private message, and a guest's resent
/// message is stored once.
const RECONNECT_SCRIPT: &str = r#"
import asyncio, json, sys, websockets

async def main(first, second):
    async def ask(chat, kind, **frame):
        await chat.send(json.dumps(frame))
        while True:
            got = json.loads(await asyncio.wait_for(chat.recv(), 20))
            if got["type"] == kind: return got["data"]

    def hello(chat, kind="connected", **who): return ask(chat, kind, type="hello", **who)
    def say(chat, **data):
        return ask(chat, "ack", type="message", data={"room": "r", "clientMsgId": "1", **data})

    async with websockets.connect(first) as ben, websockets.connect(second) as guest:
        json.loads(await ben.recv())
        known = await hello(ben, user="ben")
        name = json.loads(await guest.recv())["data"]["user"]
        token = (await hello(guest, user=name))["token"]
        await ask(guest, "history", type="join", room="r")
        place = await say(guest, content="hi")
        away = {"type": "private", "to": "ben", "clientMsgId": "2"}
        await ben.close()
        await ask(guest, "ack", **away, content="while you were away")
    async with websockets.connect(second) as ben, websockets.connect(first) as guest:
        await ben.recv()
        await ben.send(json.dumps({"type": "hello", **known}))
        got = await ask(ben, "private", type="ping")
        assert (got["from"], got["content"]) == (name, "while you were away"), got
        await guest.recv()
        assert (await hello(guest, "error", user=name))["code"] == "auth"
        await hello(guest, user=name, token=token)
        error = await ask(guest, "error", type="message",
            data={"room": "r", "content": "hi", "clientMsgId": "1"})
        assert (error["code"], error["clientMsgId"]) == ("not_joined", "1"), error
        await ask(guest, "resumed", type="resume", room="r", last_seq=0)
        assert await say(guest, content="hi") == place
        await ask(guest, "ack", type="private", to=name, content="to myself", clientMsgId="3")

asyncio.run(main(*sys.argv[1:]))
"#;

const NODE_JS_CLIENT: &str = r#"
const WebSocket = require("ws");
const chat = new WebSocket(process.argv[2]);
const say = (frame) => chat.send(JSON.stringify(frame));
chat.on("open", () => say({ type: "join", username: "tim" }));
chat.on("message", (text) => {
  const frame = JSON.parse(text);
  if (/tim has joined/.test(frame.content)) say({ type: "message", content: "from node" });
  if (frame.username === "tim" && frame.content === "from node") process.exit(0);
});
setTimeout(() => process.exit(1), 20000);
"#;

#[test]
#[ignore = "needs curl, websockets and ws"]
fn third_party_clients_can_chat_through_any_member() {
    let mut cluster = Cluster::for_system("chat", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let dir = cluster.shell.path("");
    let [first, second, third] = cluster.addresses()[..] else { panic!("three members") };
    let messages = format!("curl -sf 'http://{third}/rooms/lobby/messages'");
    wait_until("the chat answers", || run_shell_command(&messages, &dir));
    fs::write(dir.join("chat.py"), PYTHON_CLIENT).unwrap();
    assert!(run_shell_command(&format!("python3 chat.py ws://{first}/ws ws://{second}/"), &dir));
    assert!(run_shell_command(&format!("{messages} | grep '\"sequence\":2'"), &dir));
    // The name is now registered, and this request cannot supply its token.
    let address = format!("http://{first}/rooms/lobby/messages");
    let (status, error) = curl(&[&address, "-d", r#"{"sender": "ada", "content": "hi"}"#]);
    assert_eq!(status, "403", "{error}");
    fs::write(dir.join("away.py"), RECONNECT_SCRIPT).unwrap();
    assert_eq!(curl(&[&format!("{address}/1"), "-X", "DELETE"]).0, "403");
    assert!(run_shell_command(&format!("python3 away.py ws://{first}/ws ws://{second}/ws"), &dir));
    fs::write(dir.join("chat.cjs"), NODE_JS_CLIENT).unwrap();
    assert!(run_shell_command(&format!("node chat.cjs ws://{third}/ws"), &dir));
    let other =
        format!("curl -s -o /dev/null -w '%{{http_code}}' -H 'Origin: http://evil' {first}");
    assert!(run_shell_command(&format!("test $({other}) = 403"), &dir));
}

/// Runs `curl` with `arguments`, and returns the response status and body.
fn curl(arguments: &[&str]) -> (String, Value) {
    let mut curl = Command::new("curl");
    let output = curl.args(["-s", "-w", "\n%{http_code}"]).args(arguments).output().unwrap();
    let said = String::from_utf8(output.stdout).unwrap();
    let (body, status) = said.rsplit_once('\n').unwrap();
    (status.to_owned(), serde_json::from_str(body).unwrap_or_default())
}

#[test]
#[ignore = "needs curl"]
fn messages_can_be_posted_without_a_websocket() {
    let mut cluster = Cluster::for_system("chat", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let addresses = cluster.addresses();
    let room = |at: usize| format!("http://{}/rooms/lobby/messages", addresses[at]);
    let post = |at: usize, message: &str| curl(&[&room(at), "-d", message]);
    let hi = r#"{"sender": "ada", "content": "hi", "clientMsgId": "a-1"}"#;
    wait_until("the chat answers", || post(0, hi).0 == "200");
    // A resent message is deduplicated, even by another member.
    let first = json!({ "room": "lobby", "sequence": 1, "clientMsgId": "a-1" });
    assert_eq!(post(1, hi), ("200".to_owned(), first));
    let second = json!({ "room": "lobby", "sequence": 2 });
    assert_eq!(post(2, r#"{"sender": " ada ", "content": "bye"}"#), ("200".to_owned(), second));
    let (_, messages) = curl(&[&format!("{}?since=0", room(0))]);
    let said = messages["messages"].as_array().unwrap().iter();
    let said: Vec<_> = said.map(|it| (it["user"].as_str(), it["content"].as_str())).collect();
    assert_eq!(said, [(Some("ada"), Some("hi")), (Some("ada"), Some("bye"))]);

    let long = json!({ "sender": "ada", "content": "é".repeat(4_001) }).to_string();
    for (status, message) in [
        ("400", "nonsense"),
        ("400", r#"{"content": "hi"}"#),
        ("400", r#"{"sender": "ada"}"#),
        ("400", r#"{"sender": "System", "content": "hi"}"#),
        ("400", r#"{"sender": "ada", "content": 7}"#),
        ("400", &long),
        // A guest's name is reserved for that guest.
        ("403", r#"{"sender": "user_1", "content": "hi"}"#),
    ] {
        let (heard, error) = post(0, message);
        assert_eq!(heard, status, "{message}: {error}");
        assert!(error["error"].is_string(), "{message}: {error}");
    }
    for query in ["since=abc", "limit=-1"] {
        let (status, error) = curl(&[&format!("{}?{query}", room(0))]);
        assert_eq!((&status[..], &error["error"]), ("400", &json!("Invalid query")), "{error}");
    }
    let private = format!("http://{}/rooms/@ada/messages", addresses[0]);
    assert_eq!(curl(&[&private, "-d", hi]).0, "400");
    assert_eq!(curl(&[&room(0), "-d", hi, "-H", "Origin: http://evil"]).0, "403");
    (0..2).for_each(|at| cluster.kill(at));
    let (status, error) = post(2, hi);
    assert_eq!((&status[..], error.get("outcome")), ("503", None), "nothing was said: {error}");
}

/// In a container, a member's listening address differs from the address that clients use.
#[test]
#[ignore = "needs curl"]
fn member_announces_its_client_address() {
    let mut cluster = Cluster::for_system("chat", 1);
    let [announced, foreign] = [free_port(), free_port()];
    cluster.start(0, &format!("--announce 127.0.0.1:{announced}"));
    let (dir, address) = (cluster.shell.path(""), cluster.addresses()[0]);
    let page = |port| format!("curl -sif -H 'Origin: http://localhost:{port}' http://{address}/");
    wait_until("its other pages may ask", || run_shell_command(&page(announced), &dir));
    let policy = format!("connect-src.* ws://127.0.0.1:{announced}");
    assert!(run_shell_command(&format!("{} | grep '{policy}'", page(announced)), &dir));
    assert!(!run_shell_command(&page(foreign), &dir));
    let compose = cluster.shell.run("run chat --print-compose").assert_code(0).stdout.clone();
    for port in 8081..=8083 {
        assert!(compose.contains(&format!("\"--announce\", \"127.0.0.1:{port}\"")), "{compose}");
        assert!(compose.contains(&format!("\"127.0.0.1:{port}:8081\"")), "{compose}");
    }
}

/// One client for each of the course's three chat steps, using that step's protocol.
const COURSE_CLIENTS: &str = r#"
import asyncio, json, sys, time, websockets

async def say(chat, **frame): await chat.send(json.dumps(frame))

async def until(chat, seconds=20, **wanted):
    def fits(frame): return all(frame.get(name) == value for name, value in wanted.items())
    async with asyncio.timeout(seconds):
        while not fits(frame := json.loads(await chat.recv())): pass
    return frame

async def first(url):
    async with websockets.connect(url) as ben, websockets.connect(url) as shy:
        await say(ben, type="join", username="ben", content="", timestamp=0)
        await until(ben, type="message", username="System", content="ben has joined the chat")
        # Whoever says nothing is asked who it is, and may speak all the same.
        asked = await until(shy, type="message", username="System")
        assert "Who are you" in asked["content"], asked
        await say(shy, type="message", username="ben", content="boo", timestamp=0)
        for chat in [ben, shy]:
            await until(chat, type="message", username="Anonymous", content="boo")
        await say(shy, type="private", **{"from": "eve", "to": "ben"}, content="psst")
        got = await until(ben, type="private", content="psst", to="ben")
        assert got["from"] == "Anonymous" and got["timestamp"] > 0, got
        await say(ben, type="leave", username="ben")
        await until(shy, type="message", username="System", content="ben has left the chat")

async def second(url):
    async with websockets.connect(url) as eve, websockets.connect(url) as dan:
        await say(eve, type="nonsense")
        await until(eve, error="Invalid message format")
        await say(eve, type="subscribe", room="news", userId="eve")
        assert (await until(eve, type="subscribed", room="news"))["sequence"] == 0
        # Who publishes need not subscribe.
        await say(dan, type="publish", room="news", sender="dan", content="hi")
        got = await until(eve, type="message", room="news", sender="dan", content="hi", sequence=1)
        assert got["id"] and got["timestamp"] > 0, got
        await say(dan, type="subscribe", room="news", userId="dan")
        await until(eve, type="presence", userId="dan", action="join")
        await say(dan, type="unsubscribe", room="news")
        await until(eve, type="presence", userId="dan", action="leave")
        await say(eve, type="get_history", room="news")
        assert len((await until(eve, type="history", room="news"))["messages"]) == 1

async def third(url):
    async with websockets.connect(url) as ada, websockets.connect(url) as tom:
        begun = time.time() * 1000 - 1000
        async def ask(chat, kind, **frame):
            await say(chat, **frame)
            return (await until(chat, type=kind))["data"]
        hello = (await until(ada, type="connected"))["data"]
        assert hello["user"] == "user_" + hello["clientId"][:8], hello
        await until(tom, type="connected")
        await ask(ada, "connected", type="hello", user="Ada Lovelace")
        await ask(tom, "connected", type="hello", user="Ada")
        await ask(ada, "history", type="join", room="r")
        await until(ada, type="presence")
        await say(tom, type="join", room="r")
        notice = (await until(ada, type="notice"))["data"]
        assert (notice["room"], notice["user"], notice["event"]) == ("r", "Ada", "joined"), notice
        for user in (await ask(ada, "presence", type="presence", room="r"))["users"]:
            assert user["status"] == "online" and user["lastSeen"] > begun, user
        # A name may have a space: the receiver is a field of its own.
        note = {"type": "private", "content": "for you alone", "clientMsgId": "1"}
        await ask(tom, "ack", to="Ada Lovelace", **note)
        assert (await until(ada, type="private"))["data"]["from"] == "Ada"
        error = await ask(tom, "error", to="Ada Byron", **note)
        assert (error["code"], error["clientMsgId"]) == ("no_such_user", "1"), error
        text = {"room": "r", "content": "hi", "clientMsgId": "1"}
        assert (await ask(ada, "ack", type="message", data=text))["sequence"] == 1
        # Whoever never stops typing has stopped.
        await say(tom, type="typing", room="r", isTyping=True)
        for is_typing in [True, False]:
            assert (await until(ada, type="typing"))["data"]["isTyping"] == is_typing
        await until(ada, 40, type="heartbeat")
        await say(tom, type="leave", room="r")
        assert (await until(ada, type="notice"))["data"]["event"] == "left"

async def main(url): await asyncio.gather(first(url), second(url), third(url))

asyncio.run(main(sys.argv[1]))
"#;

#[test]
#[ignore = "needs curl and websockets"]
fn clients_from_every_course_step_work() {
    let mut cluster = Cluster::for_system("chat", 1);
    cluster.start(0, "");
    let dir = cluster.shell.path("");
    let address = cluster.addresses()[0];
    wait_until("the chat answers", || {
        run_shell_command(&format!("curl -sf 'http://{address}/rooms'"), &dir)
    });
    fs::write(dir.join("steps.py"), COURSE_CLIENTS).unwrap();
    assert!(run_shell_command(&format!("python3 steps.py ws://{address}/"), &dir));
}

/// Sends invalid input on fresh connections while another client keeps chatting. Uses raw bytes for
/// frames that a WebSocket library would refuse to send.
const INVALID_INPUT_SCRIPT: &str = r#"
import asyncio, json, os, struct, sys, websockets

def frame(payload, opcode=1, masked=True):
    size = len(payload)
    head = bytes([0x80 | opcode])
    bit = 0x80 if masked else 0
    if size < 126: head += bytes([bit | size])
    elif size < 65536: head += bytes([bit | 126]) + struct.pack(">H", size)
    else: head += bytes([bit | 127]) + struct.pack(">Q", size)
    key = os.urandom(4)
    if not masked: return head + payload
    return head + key + bytes(b ^ key[i % 4] for i, b in enumerate(payload))

async def raw(address):
    host, port = address.split(":")
    reader, writer = await asyncio.open_connection(host, int(port))
    writer.write(f"GET /ws HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\n"
        "Upgrade: websocket\r\n"
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
    assert b"101" in await reader.readuntil(b"\r\n\r\n")
    return reader, writer

async def end(reader):
    said = b""
    try:
        while got := await asyncio.wait_for(reader.read(65536), 20): said += got
    except ConnectionResetError: pass
    # The rest is ASCII.
    return struct.unpack(">H", said.split(b"\x88")[1][1:3])[0]

async def main(address):
    url = f"ws://{address}/ws"
    async with websockets.connect(url) as ada:
        count = 0
        async def talk():
            nonlocal count
            count += 1
            await ada.send(json.dumps({"type": "message", "data":
                {"room": "r", "content": str(count), "clientMsgId": str(count)}}))
            while True:
                got = json.loads(await asyncio.wait_for(ada.recv(), 20))
                if got["type"] == "ack": return
        await ada.send('{"type":"join","room":"r"}')
        await talk()
        # What can be answered is.
        async with websockets.connect(url) as ben:
            async def refused(text, why):
                await ben.send(text)
                while True:
                    got = json.loads(await asyncio.wait_for(ben.recv(), 20))
                    if got["type"] == "error": break
                assert why in got["data"]["message"], got
            for text in ["", "[", "7", '"x"', "[]", '{"type":7}', '{"type":"' + "x" * 60000 + '"}']:
                await refused(text, "Invalid message format")
            for room in ["", ".", "../etc/passwd", "a/b", "a b", "\u0000", "x" * 65, "@ada"]:
                await refused(json.dumps({"type": "join", "room": room}), "Invalid room name")
            await refused('{"type":"message","data":{"room":"r","content":"hi"}}', "Not subscribed")
            await ben.send('{"type":"join","room":"r"}')
            await refused('{"type":"message","data":{"room":"r","content":""}}', "4,000 characters")
            await refused('{"type":"hello","user":"system"}', "reserved")
            for kind in ["history", "resume"]:
                for at in [2**64 - 1, 2**64]:
                    wish = {"type": kind, "room": "r", "since": at, "last_seq": at}
                    await ben.send(json.dumps(wish))
            # With "r", this makes 50 rooms.
            for at in range(49):
                await ben.send(json.dumps({"type": "resume", "room": f"r{at}", "last_seq": 0}))
            await ben.send('{"type":"resume","room":"extra","last_seq":0}')
            while "Too many rooms" not in await asyncio.wait_for(ben.recv(), 20): pass
            await refused('{"type":"join","room":"extra"}', "Too many rooms")
        # What cannot ends that connection.
        join = frame(b'{"type":"join","room":"r"}')
        for bytes_, code in [
            (frame(b"\xff\xfe"), 1007), (frame(b"{}", opcode=2), 1003),
            (frame(b"{}", masked=False), 1002), (frame(b"{}", opcode=5), 1002),
            (b"GET / HTTP/1.1\r\n\r\n", 1002), (frame(b"\x03\xe8", opcode=8), 1000),
        ]:
            reader, writer = await raw(address)
            writer.write(bytes_)
            assert (got := await end(reader)) == code, (bytes_[:20], got)
            writer.close()
        async with websockets.connect(url) as ben:
            await ben.send("x" * 65537)
            try:
                while True: await asyncio.wait_for(ben.recv(), 20)
            except websockets.ConnectionClosed as closed: assert closed.rcvd.code == 1009, closed
        for cut in range(len(join)):
            reader, writer = await raw(address)
            writer.write(join[:cut])
            writer.close()
        await talk()
        # A client that never reads costs the others nothing.
        reader, writer = await raw(address)
        writer.write(join)
        for _ in range(300): await talk()
        writer.close()

asyncio.run(main(sys.argv[1]))
"#;

#[test]
#[ignore = "needs curl and websockets"]
fn invalid_input_is_rejected_without_affecting_other_clients() {
    let mut cluster = Cluster::for_system("chat", 1);
    cluster.start(0, "");
    let dir = cluster.shell.path("");
    let address = cluster.addresses()[0];
    let rooms = format!("curl -sf 'http://{address}/rooms'");
    wait_until("the chat answers", || run_shell_command(&rooms, &dir));
    fs::write(dir.join("nonsense.py"), INVALID_INPUT_SCRIPT).unwrap();
    assert!(run_shell_command(&format!("python3 nonsense.py {address}"), &dir));
    assert!(run_shell_command(&format!("{rooms} | grep '\"sequence\":302'"), &dir));
}

/// The server crashes between two lines of input. Each line must be stored exactly once.
#[test]
#[ignore = "needs curl, websockets and npm"]
fn bundled_clients_fail_over_to_another_server() {
    let mut cluster = Cluster::for_system("chat", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let dir = cluster.shell.path("");
    let addresses = cluster.addresses();
    let servers: Vec<_> = addresses.iter().map(|address| format!("ws://{address}/ws")).collect();
    let servers = servers.join(",");
    let has = |count: usize| {
        let messages = format!("curl -sf 'http://{}/rooms/lobby/messages'", addresses[2]);
        run_shell_command(
            &format!("test $({messages} | grep -o '\"sequence\"' | wc -l) = {count}"),
            &dir,
        )
    };
    wait_until("the chat answers", || has(0));
    let mut said = 0;
    let install = "npm install --silent --fetch-retries=0 --fetch-timeout=10000";
    for (language, program, prepare) in [
        ("python", "python3 python/chat.py", "python3 -c 'import websockets'".to_owned()),
        (
            "typescript",
            "node typescript/chat.js",
            format!("cd typescript && {install} && npm run build"),
        ),
    ] {
        cluster.shell.run(&format!("new {language} chat-client --dir {language}")).assert_code(0);
        assert!(run_shell_command(&prepare, &dir), "{prepare}");
        let mut client = Command::new("sh")
            .args(["-c", &format!("exec {program} {language}")])
            .current_dir(&dir)
            .env("CHAT_URL", &servers)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut typed = client.stdin.take().unwrap();
        typed.write_all(b"one\n").unwrap();
        wait_until("the first line is said", || has(said + 1));
        cluster.kill(0);
        typed.write_all(b"two\n").unwrap();
        drop(typed);
        let heard = client.wait_with_output().unwrap();
        let heard = String::from_utf8(heard.stdout).unwrap();
        assert!(heard.contains(&format!("#lobby {language}: one\n")), "{heard}");
        said += 2;
        assert!(has(said), "{language}");
        cluster.start(0, "");
    }
}

/// A named user reconnects to a member that has no quorum. The requests complete once the quorum is
/// restored, and a resent message is stored once.
const NO_QUORUM_SCRIPT: &str = r#"
import asyncio, json, pathlib, sys, websockets

async def main(address):
    async def until(chat, *kinds):
        got = {}
        while not got.keys() >= set(kinds):
            frame = json.loads(await asyncio.wait_for(chat.recv(), 30))
            got[frame["type"]] = frame["data"]
        return got

    async def say(chat, **frame): await chat.send(json.dumps(frame))
    said = {"type": "message", "data": {"room": "r", "content": "hi", "clientMsgId": "1"}}
    hello = {"type": "hello", "user": "ada", "token": "a secret"}
    async with websockets.connect(address) as ada:
        await ada.recv()
        await say(ada, **hello)
        await say(ada, type="join", room="r")
        await until(ada, "history")
        await say(ada, **said)
        place = (await until(ada, "ack"))["ack"]
    pathlib.Path("said").touch()
    while not pathlib.Path("alone").exists(): await asyncio.sleep(0.01)
    async with websockets.connect(address) as ada:
        await ada.recv()
        for frame in hello, {"type": "resume", "room": "r", "last_seq": 0}, said:
            await say(ada, **frame)
            error = (await until(ada, "error"))["error"]
            assert error["code"] == "unavailable", error
        assert error["clientMsgId"] == "1", error
        pathlib.Path("told").touch()
        got = await until(ada, "connected", "resumed", "message")
        assert got["connected"]["user"] == got["message"]["user"] == "ada", got
        await say(ada, **said)
        assert (await until(ada, "ack"))["ack"] == place

asyncio.run(main(*sys.argv[1:]))
"#;

#[test]
#[ignore = "needs curl and websockets"]
fn member_without_a_quorum_completes_requests_later() {
    let mut cluster = Cluster::for_system("chat", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    let dir = cluster.shell.path("");
    let address = cluster.addresses()[0];
    wait_until("the chat answers", || {
        run_shell_command(&format!("curl -sf 'http://{address}/rooms'"), &dir)
    });
    fs::write(dir.join("alone.py"), NO_QUORUM_SCRIPT).unwrap();
    let client = Command::new("python3")
        .args(["alone.py", &format!("ws://{address}/ws")])
        .current_dir(&dir)
        .spawn();
    let mut client = client.unwrap();
    wait_until("a message is there", || dir.join("said").exists());
    [1, 2].into_iter().for_each(|at| cluster.kill(at));
    fs::write(dir.join("alone"), "").unwrap();
    wait_until("nobody gets a name", || dir.join("told").exists());
    [1, 2].into_iter().for_each(|at| cluster.start(at, ""));
    assert!(client.wait().unwrap().success());
}

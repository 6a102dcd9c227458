use postgres_protocol::IsNull;
use postgres_protocol::message::frontend;
use squall_node::Random;

use super::*;

/// Decodes bursts that alternate between the client and the server.
fn decode(bursts: &[&[u8]]) -> Vec<String> {
    let mut decoder = Decoder::default();
    for (index, burst) in bursts.iter().enumerate() {
        let to = 1 - index % 2;
        let transfer = Transfer {
            end: to as u64,
            to,
            starts_burst: true,
            length: burst.len(),
            bytes: burst[..burst.len().min(MESSAGE_BYTES_MAX)].to_vec(),
        };
        decoder.add_transfer(index, index % 2, &transfer);
    }
    let text = |it: Message| it.text.unwrap_or(format!("{} bytes", it.bytes));
    let describe =
        |it: Call| format!("{} => {}", text(it.request), it.response.map(text).unwrap_or_default());
    decoder.finish().into_iter().map(describe).collect()
}

fn from_server(messages: &[(u8, &[u8])]) -> Vec<u8> {
    let length = |body: &[u8]| u32::try_from(body.len() + 4).unwrap().to_be_bytes();
    messages.iter().flat_map(|(tag, body)| [&[*tag][..], &length(body), body].concat()).collect()
}

/// A login, and then `sql` twice in one pipeline, of which the first fails.
fn postgres_session(sql: &str) -> Vec<Vec<u8>> {
    let [mut start, mut password, mut pipeline, mut commit] = Default::default();
    frontend::startup_message([("user", "app")], &mut start).unwrap();
    frontend::password_message(b"hunter2", &mut password).unwrap();
    frontend::parse("s", sql, [23, 25], &mut pipeline).unwrap();
    for _ in 0..2 {
        let values = [&5_i32.to_be_bytes()[..], b"hunter2"];
        let bound = frontend::bind(
            "",
            "s",
            [1, 0],
            values,
            |value, out| {
                out.extend_from_slice(value);
                Ok(IsNull::No)
            },
            [],
            &mut pipeline,
        );
        assert!(bound.is_ok());
        frontend::execute("", 0, &mut pipeline).unwrap();
    }
    frontend::sync(&mut pipeline);
    frontend::query("COMMIT", &mut commit).unwrap();
    vec![
        start.to_vec(),
        from_server(&[(b'R', &[0, 0, 0, 3])]),
        password.to_vec(),
        from_server(&[(b'R', &[0; 4]), (b'Z', b"I")]),
        pipeline.to_vec(),
        from_server(&[(b'E', b"Mdeadlock\0\0"), (b'Z', b"E")]),
        commit.to_vec(),
        from_server(&[(b'C', b"ROLLBACK\0"), (b'Z', b"I")]),
    ]
}

fn decode_owned(bursts: &[Vec<u8>]) -> Vec<String> {
    decode(&Vec::from_iter(bursts.iter().map(Vec::as_slice)))
}

#[test]
fn statements_have_their_parameters_and_keep_their_results_after_an_error() {
    let calls = decode_owned(&postgres_session("UPDATE t SET name = $2\n WHERE id = $1"));
    let results = ["ERROR: deadlock", "not run, because an earlier statement failed"];
    let updates = results.map(|it| format!("UPDATE t SET name = 'hunter2' WHERE id = 5 => {it}"));
    assert_eq!(calls, [&updates[0], &updates[1], "COMMIT => ROLLBACK"]);
}

#[test]
fn secrets_are_masked_in_every_protocol() {
    let ok = b"HTTP/1.1 200 OK\r\nSet-Cookie: hunter2\r\nContent-Length: 0\r\n\r\n";
    let post =
        |body: &str| format!("POST /u HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    for calls in [
        decode_owned(&postgres_session("INSERT INTO users (id, password) VALUES ($1, $2)")),
        decode_owned(&postgres_session("ALTER ROLE app PASSWORD 'hunter2'")),
        decode_owned(&postgres_session("ALTER ROLE app PASSWORD $x$hunter2$x$")),
        decode(&[b"GET / HTTP/1.1\r\nAuthorization: Basic hunter2\r\nX-Key: hunter2\r\n\r\n", ok]),
        decode(&[b"GET /u?api_key=hunter2 HTTP/1.1\r\n\r\n", ok]),
        decode(&[post(r#"{"user":{"Password":"hunter2"}}"#).as_bytes(), ok]),
        decode_owned(&postgres_session("/* it's new */ ALTER ROLE app PASSWORD 'hunter2'")),
        decode_owned(&postgres_session("UPDATE cards SET pin = 4711")),
        decode(&[post(r#"[["password","hunter2"],{"userPin":4711}]"#).as_bytes(), ok]),
        decode(&[post(r#"{"name":"accessKey","value":"hunter2"}"#).as_bytes(), ok]),
        decode(&[post("user=a&pass=hunter2").as_bytes(), ok]),
        decode(&[post("postgres://app:hunter2@db/x").as_bytes(), ok]),
        decode(&[b"*2\r\n$4\r\nauth\r\n$7\r\nhunter2\r\n", b"+OK\r\n"]),
        decode(&[b"GET secret\r\n", b"$7\r\nhunter2\r\n"]),
        decode(&[b"HGETALL u\r\n", b"%1\r\n$8\r\npassword\r\n$7\r\nhunter2\r\n"]),
    ] {
        let text = calls.concat();
        assert!(
            text.contains("***") && !text.contains("hunter2") && !text.contains("4711"),
            "{text}"
        );
    }
}

#[test]
fn decoding_resumes_after_a_huge_or_deeply_nested_response() {
    let get = b"GET /a HTTP/1.1\r\n\r\n";
    let huge =
        [&b"HTTP/1.1 200 OK\r\nContent-Length: 999999\r\n\r\n"[..], &vec![0; 999_999]].concat();
    let chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n";
    assert_eq!(
        decode(&[get, &huge, get, chunked]),
        ["GET /a => 200 (999999 bytes)", "GET /a => 200 hi"]
    );
    let calls = decode(&[b"GET a\r\n", &b"*1\r\n".repeat(10_000), b"GET b\r\n", b"$-1\r\n"]);
    assert_eq!(calls, ["GET a => 40000 bytes", "GET b => nil"]);
    let calls = decode(&[b"GET a\r\n", &b"*2\r\n$0\r\nxx".repeat(6_000)]);
    assert_eq!(calls, ["GET a => 60000 bytes"]);
}

#[test]
fn selecting_a_secret_column_does_not_hide_the_condition() {
    let calls = decode_owned(&postgres_session("SELECT password FROM users WHERE name = $2"));
    assert!(calls[0].contains("name = 'hunter2'"), "{calls:?}");
}

#[test]
fn damaged_sessions_give_bounded_text() {
    let redis = [&b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n"[..], b"%1\r\n~1\r\n,1.5\r\n*2\r\n:1\r\n_\r\n"];
    let http = [
        &b"PUT /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n"[..],
        b"HTTP/1.1 200 OK\r\n\r\n{}",
    ];
    let sessions = [
        postgres_session("SELECT $1, $2"),
        redis.map(Vec::from).into(),
        http.map(Vec::from).into(),
        recording(include_str!("recordings/grpc.txt")),
        recording(include_str!("recordings/mysql-text.txt")),
        recording(include_str!("recordings/mysql-prepared.txt")),
    ];
    for seed in 0..12_000 {
        let mut random = Random::new(seed);
        let mut bursts = random.pick(&sessions).unwrap().clone();
        let rarity = bursts.concat().len() as u64 / 3;
        for byte in bursts.iter_mut().flatten() {
            if random.below(rarity) == 0 {
                *byte = *random.pick(b"\0\x01\xff\n-9*%$EZ").unwrap();
            }
        }
        assert!(decode_owned(&bursts).concat().len() < 2_000, "seed {seed}");
    }
}

/// Reads the bursts of a recording, in which `>` marks the client's lines of hexadecimal digits.
fn recording(text: &str) -> Vec<Vec<u8>> {
    let mut bursts = vec![Vec::new()];
    for line in text.lines() {
        if line.starts_with('>') != (bursts.len() % 2 == 1) {
            bursts.push(Vec::new());
        }
        let bytes = (2..line.len()).step_by(2).map(|at| u8::from_str_radix(&line[at..at + 2], 16));
        bursts.last_mut().unwrap().extend(bytes.map(Result::unwrap));
    }
    bursts
}

#[test]
fn calls_of_grpcio_have_their_methods_and_statuses() {
    assert_eq!(
        decode_owned(&recording(include_str!("recordings/grpc.txt"))),
        [
            "/shop.Ledger/Charge {1: request-1, 2: …, 3: 250} => {1: charge-1, 2: 750}",
            "/shop.Ledger/Charge {1: request-2, 2: …, 3: 5000} => \
             FAILED_PRECONDITION: insufficient funds: 7.50 € left",
            "/shop.Ledger/Charge {1: request-3, 2: …, 3: 42} => {1: charge-2, 2: 708}",
            "/shop.Ledger/History {1: …} => {1: charge-1, 2: 750}",
            "{1: charge-2, 2: 708}, for /shop.Ledger/History => ",
        ]
    );
}

#[test]
fn truncated_header_fields_are_shown_by_their_size() {
    for length in 0..=u8::MAX {
        let frame = [0, 0, 2, 1, 4, 0, 0, 0, 1, 0, length];
        let burst = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame].concat();
        assert_eq!(decode(&[&burst]), ["11 bytes => "]);
    }
}

#[test]
fn statements_of_pymysql_have_their_results() {
    let calls = decode_owned(&recording(include_str!("recordings/mysql-text.txt")));
    assert_eq!(
        calls[calls.len() - 4..],
        [
            "SELECT * FROM charge ORDER BY id => (1, 'request-1', NULL, 2.5, \
             '2026-01-02 03:04:05.000') (2, 'request-2', 'gift', 40, NULL)",
            "UPDATE charge SET amount = amount + 1 WHERE id = 2 => 1 row",
            "INSERT INTO charge (id, request) VALUES (1, 'request-3') => \
             ERROR: Duplicate entry '1' for key 'PRIMARY'",
            "COMMIT => ",
        ]
    );
}

#[test]
fn prepared_statements_of_mysql2_have_their_parameters() {
    let calls = decode_owned(&recording(include_str!("recordings/mysql-prepared.txt")));
    let first = "(10, 'request-10', NULL, 12.5, '2026-03-04 05:06:07.089000')";
    let second = "(11, 'request-11', 'café', -0.25, '2026-03-04 05:06:07.089000')";
    assert_eq!(
        calls[..4],
        [
            format!("INSERT INTO charge VALUES {first} => 1 row"),
            format!("INSERT INTO charge VALUES {second} => 1 row"),
            format!("SELECT * FROM charge WHERE id >= 10 ORDER BY id => {first} {second}"),
            "UPDATE charge SET note = 'paid' WHERE id = 10 => 1 row".to_owned(),
        ]
    );
}

#[test]
fn mysql_passwords_are_masked() {
    for sql in ["CREATE USER app IDENTIFIED BY 'hunter2'", r#"UPDATE t SET `password` = "hunter2""#]
    {
        let mut bursts = recording(include_str!("recordings/mysql-text.txt"));
        let header = [u8::try_from(sql.len() + 1).unwrap(), 0, 0, 0, 3];
        *bursts.last_mut().unwrap() = [&header, sql.as_bytes()].concat();
        let call = decode_owned(&bursts).pop().unwrap();
        assert!(call.contains("***") && !call.contains("hunter2"), "{call}");
    }
}

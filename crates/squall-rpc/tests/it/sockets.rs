//! The transports, with good and malformed input.

use serde_json::{Value, json};
use squall_rpc::{Client, Context, Encoding, Error, Outcome, net};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::{DemoClient, serve};

#[tokio::test]
async fn concurrent_calls_work_over_every_transport_and_encoding() {
    for encoding in [Encoding::Json, Encoding::MessagePack] {
        let (http, tcp) = serve().await;
        let http = net::Http::new(&format!("http://{http}"), encoding).unwrap();
        let mut calls = JoinSet::new();
        for client in [Client::new(http), Client::new(net::Tcp::new(tcp, encoding))] {
            let (demo, context) = (DemoClient(client), Context::default());
            let value = json!({ "ü": [1.5, null, u64::MAX, "x".repeat(100_000)] });
            assert_eq!(demo.echo(context, value.clone()).await, Ok(value));
            let panicked = demo.subtract(context, i64::MIN, 1).await.unwrap_err();
            assert_eq!(
                (panicked.code, panicked.outcome),
                (Error::INTERNAL_ERROR, Outcome::Unknown)
            );
            for demo in vec![demo; 50] {
                calls.spawn(async move { demo.add(context, 1).await.unwrap() });
            }
        }
        let mut sums = calls.join_all().await;
        sums.sort_unstable();
        assert_eq!(sums, Vec::from_iter(1..=100));
    }
}

async fn exchange(stream: &mut TcpStream, length: usize, message: &[u8]) -> Value {
    stream.write_u32(length.try_into().unwrap()).await.unwrap();
    stream.write_all(message).await.unwrap();
    let mut response = vec![0; stream.read_u32().await.unwrap() as usize];
    stream.read_exact(&mut response).await.unwrap();
    Encoding::detect(&response).decode(&response).unwrap()
}

#[tokio::test]
async fn a_malformed_frame_gets_an_error_and_the_connection_goes_on() {
    let mut stream = TcpStream::connect(serve().await.1).await.unwrap();
    let unknown = br#"{"jsonrpc":"2.0","id":1,"method":"add","params":{"delta":1,"dry":true}}"#;
    let cases: [(&[u8], i64); 7] = [
        (b"", Error::PARSE_ERROR),
        (&[b'['; 100_000], Error::PARSE_ERROR),
        (&[0x91; 100_000], Error::PARSE_ERROR),
        (b"\xdd\xff\xff\xff\xff", Error::PARSE_ERROR),
        (b"\x80\x80", Error::PARSE_ERROR),
        (br#"{"jsonrpc":"2.0","id":1,"method":"add","token":"x"}"#, Error::INVALID_REQUEST),
        (unknown, Error::INVALID_PARAMS),
    ];
    for (message, code) in cases {
        assert_eq!(exchange(&mut stream, message.len(), message).await["error"]["code"], code);
    }
    let valid = br#"{"jsonrpc":"2.0","id":1,"method":"add","params":[1]}"#;
    assert_eq!(exchange(&mut stream, valid.len(), valid).await["result"], 1);
    let oversized = exchange(&mut stream, net::MESSAGE_BYTES_MAX + 1, b"").await;
    assert_eq!(oversized["error"]["code"], Error::INVALID_REQUEST);
}

#[tokio::test]
async fn a_call_to_a_closed_port_is_not_executed() {
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let transport = net::Tcp::new(closed.local_addr().unwrap().to_string(), Encoding::Json);
    let soon =
        Context::default().with_deadline(net::now() + squall_rpc::Duration::from_millis(100));
    let error = DemoClient(Client::new(transport)).sum(soon, 1, 2, 3).await.unwrap_err();
    assert_eq!(error.outcome, Outcome::NotExecuted, "{error}");
}

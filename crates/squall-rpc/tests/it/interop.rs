//! Interoperation with `jayson`, an unmodified JSON-RPC library for Node.js.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use squall_rpc::{Client, Context, Encoding, Error, Outcome, net};

use crate::{DemoClient, serve};

fn node_js_command(script: &str) -> Command {
    let mut command = Command::new("node");
    command.args(["-e", script]);
    command
}

#[tokio::test]
#[ignore = "needs Node.js and jayson"]
async fn jayson_calls_our_server() {
    let script = "
        const client = require('jayson/promise').Client.http(process.argv[1]);
        const batch = [
          client.request('add', [2], 1, false),
          client.request('add', { delta: 3 }, 2, false),
        ];
        (async () => {
          console.log((await client.request('subtract', [42, 23])).result);
          console.log((await client.request('add', [0])).error.code);
          console.log((await client.request(batch)).map((it) => it.result).join());
        })();";
    let mut command = node_js_command(script);
    command.arg(format!("http://{}/", serve().await.0));
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "19\n7\n2,5\n", "{output:?}");
}

#[tokio::test]
#[ignore = "needs Node.js and jayson"]
async fn our_client_calls_jayson() {
    let script = "
        let sum = 0;
        const server = new (require('jayson').Server)({
          subtract: (args, done) => done(null, args.minuend - args.subtrahend),
          add: (args, done) =>
            args.delta ? done(null, (sum += args.delta)) : done({ code: 7, message: 'no' }),
        }).http();
        server.listen(0, '127.0.0.1', () => console.log(server.address().port));
        process.stdin.on('end', process.exit).resume();";
    let mut command = node_js_command(script);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let port = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let transport = net::Http::new(&format!("http://127.0.0.1:{port}"), Encoding::Json).unwrap();
    let (demo, context) = (DemoClient(Client::new(transport)), Context::default());
    assert_eq!(demo.subtract(context, 42, 23).await, Ok(19));
    assert_eq!((demo.add(context, 2).await, demo.add(context, 3).await), (Ok(2), Ok(5)));
    assert_eq!(demo.add(context, 0).await.unwrap_err().outcome, Outcome::Failed);
    assert_eq!(demo.get_data(context).await.unwrap_err().code, Error::METHOD_NOT_FOUND);
    child.kill().and_then(|()| child.wait()).unwrap();
}

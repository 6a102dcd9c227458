//! Behind proxies, a health check connects to its node's real port without being a bypass.

use std::fs;

use super::run_cluster_test;
use crate::shell::{CommandOutput, Shell};

/// Responds to every request with 200. Its arguments are its port, and optionally a port to which
/// it keeps a connection open.
const SERVER: &str = r#"
import socket, sys, threading

def serve(link):
    with link:
        if link.recv(4096):
            link.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")

peers = [socket.create_connection(("127.0.0.1", int(port))) for port in sys.argv[2:]]
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],)).start()
"#;
const PROBE: &str = "import socket, sys; socket.create_connection(('127.0.0.1', int(sys.argv[1])))";
const DATABASE: &str = "peer_port = 5000
run = 'echo {peer_port} > db.port; exec python3 -S server.py {peer_port}'
healthcheck = { test = 'python3 -S probe.py {peer_port}', interval = '50ms' }";

/// Tests an application that keeps a connection to `database_port`.
fn test_behind_proxies(database: &str, database_port: &str) -> CommandOutput {
    let shell = Shell::new();
    let file = format!(
        "check = 'true'
operations.visit = {{}}
http.visit = {{ ask = 'POST /', 200 = {{}} }}
[nodes.app]
port = 8000
run = 'exec python3 -S server.py {{port}} {database_port}'
depends_on = ['db']
[nodes.db]
{database}"
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("server.py"), SERVER).unwrap();
    fs::write(shell.path("probe.py"), PROBE).unwrap();
    run_cluster_test(&shell, "test.toml --network proxies --time-limit 0.3 --recovery 0")
}

// Observations: bypass
#[test]
fn a_health_check_is_not_a_bypass_but_a_connection_to_the_real_port_is() {
    test_behind_proxies(DATABASE, "{db.port}").assert_code(0);

    let ended = test_behind_proxies(DATABASE, "$(cat db.port)");
    ended.assert_code(2).assert_stdout_contains("SQ17");
}

#[test]
#[ignore = "needs redis-server"]
fn the_built_in_redis_passes_behind_proxies() {
    test_behind_proxies("use = 'redis'", "{db.port}").assert_code(0);
}

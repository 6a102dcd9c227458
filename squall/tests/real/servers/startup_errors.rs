//! The error of a start-up that fails has the reason, even if only a server has logged it.

use std::fs;

use crate::shell::Shell;

/// Responds with 500, and logs why. With an argument, it is a client of that address instead.
const SHOP: &str = r#"
import socket, sys, traceback

if not sys.argv[2:]:
    host, port = sys.argv[1].split(":")
    link = socket.create_connection((host, int(port)))
    link.sendall(b"POST /products HTTP/1.0\r\n\r\n")
    sys.exit(link.recv(99).decode().strip())

listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    with listener.accept()[0] as link:
        if link.recv(4096):
            try:
                {}["tax_rate"]
            except KeyError:
                traceback.print_exc()
            link.sendall(b"HTTP/1.0 500 Oops\r\n\r\n")
"#;

/// Returns the error of a hunt, which must not blame the clock.
#[track_caller]
fn hunt_error(settings: &str, limit: &str) -> String {
    let shell = Shell::new();
    let requests = "check = 'true'\noperations.buy = {}\nhttp.buy = { ask = 'POST /', 200 = {} }";
    fs::write(shell.path("cluster.toml"), format!("{settings}\n{requests}")).unwrap();
    fs::write(shell.path("shop.py"), SHOP).unwrap();

    let ended = shell.run(&format!("hunt --cluster cluster.toml --seed 1 --jobs 1 {limit}"));
    let error = &ended.assert_code(69).stderr;
    assert!(!error.contains("real time") && !error.contains("virtual time"), "{error}");
    error.clone()
}

#[test]
fn a_failed_setup_shows_the_applications_exception() {
    let settings = "setup = 'python3 -S shop.py {shop}'
nodes.shop = { port = 8000, run = 'python3 -S shop.py {ip} {port}' }";
    let error = hunt_error(settings, "--budget 10");
    assert!(error.contains("setup failed"), "{error}");
    assert!(error.contains("shop logged KeyError: 'tax_rate'"), "{error}");
}

#[test]
fn a_server_that_cannot_start_shows_its_log_in_a_hunt_without_a_budget() {
    let settings = "nodes.shop = { port = 8000, run = 'echo no license; exit 3' }";
    let error = hunt_error(settings, "--runs 1");
    assert!(error.contains("its log ends with:\n  no license"), "{error}");
}

#[test]
fn a_failed_health_check_shows_the_log_of_its_server() {
    let settings = "nodes.shop = { port = 8000, run = 'python3 -S shop.py {ip} {port}' }
nodes.db.run = 'echo waiting for a lock; exec sleep 600'
nodes.db.healthcheck = { test = 'echo no response; exit 1', retries = 2 }";
    let error = hunt_error(settings, "--runs 1");
    assert!(error.contains("no response"), "{error}");
    assert!(error.contains("the log of db ends with:\n  waiting for a lock"), "{error}");
}

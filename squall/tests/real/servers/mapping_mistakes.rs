//! A value that no response has is a mistake in the mapping. One that only some lack is not.

use std::fs;

use crate::shell::{CommandOutput, Shell};

/// A cart that exists after its first `POST`, or always at `/always`. Only every Nth `GET` has a
/// total, and the first has no items.
const SERVER: &str = r#"
import itertools, json, socket, sys

period, items, reads = int(sys.argv[1]), [], itertools.count()
listener = socket.create_server((sys.argv[2], int(sys.argv[3])), backlog=64)
while True:
    with listener.accept()[0] as link:
        request = link.recv(4096)
        if request.startswith(b"POST"):
            items = [{"name": "tea"}]
        body = {"items": items}
        if request.startswith(b"GET"):
            read = next(reads)
            if read == 0:
                body["items"] = []
            if read % period == 0:
                body["total"] = 3
        status = 200 if items or b"/always" in request else 404
        if request:
            link.sendall(f"HTTP/1.0 {status} X\r\n\r\n{json.dumps(body)}".encode())
"#;
const HUNT: &str = "hunt --cluster test.toml --nemesis none --seed 1 --jobs 1 --runs 2";
const TEST: &str = "test --cluster test.toml --seed 1 --time-limit 1 --recovery 0";

/// The mapping of `view` is on line 1.
/// It is not `read_only`, since final reads are retried for 30 s.
fn cart(period: u32, path: &str, success: &str) -> Shell {
    let shell = Shell::new();
    let file = format!(
        "http.view = {{ ask = 'GET {path}', 200 = {success}, 404 = 'key-does-not-exist' }}
http.add = {{ ask = 'POST /', 200 = {{}} }}
operations = {{ add = {{}}, view = {{ weight = 3 }} }}
check = 'true'
init_timeout = '2s'
nodes.cart = {{ port = 8000, run = 'exec python3 -S cart.py {period} {{ip}} {{port}}' }}"
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("cart.py"), SERVER).unwrap();
    shell
}

fn make_view_read_only(shell: &Shell) {
    let file = shell.read("test.toml").replace("weight = 3", "read_only = true");
    fs::write(shell.path("test.toml"), file).unwrap();
}

#[track_caller]
fn assert_mistake(ended: &CommandOutput, value: &str) {
    let error = format!("test.toml:1: no response to view with status 200 has {value}");
    assert!(ended.assert_code(65).stderr.contains(&error), "{ended:#?}");
    assert!(ended.stderr.contains("the first was: HTTP 200 {"), "{ended:#?}");
}

#[test]
fn a_misspelled_result_is_an_error_in_the_file() {
    let shell = cart(1, "/", "{ total = '/totl' }");
    assert_mistake(&shell.run(HUNT), r#"a value at "/totl""#);
    assert_mistake(&shell.run(&format!("{TEST} --clock virtual")), r#"a value at "/totl""#);
}

#[test]
fn a_misspelled_result_is_an_error_in_real_time() {
    let ended = cart(1, "/", "{ total = '/totl' }").run(&format!("{TEST} --network proxies"));
    assert_mistake(&ended, r#"a value at "/totl""#);
}

#[test]
#[ignore = "slow: several seconds"]
fn a_misspelled_result_ends_a_long_run_in_real_time() {
    let shell = cart(1, "/", "{ total = '/totl' }");
    make_view_read_only(&shell);
    let ended = super::run_cluster_test(&shell, "test.toml --network proxies --time-limit 1h");
    assert_mistake(&ended, r#"a value at "/totl""#);
}

#[test]
fn a_misspelled_result_that_fails_the_start_up_is_an_error_in_the_file() {
    let shell = cart(1, "/always", "{ total = '/totl' }");
    make_view_read_only(&shell);
    assert_mistake(&shell.run(HUNT), r#"a value at "/totl""#);
}

#[test]
fn an_empty_list_does_not_hide_a_misspelled_field_of_its_elements() {
    let ended = cart(1, "/always", "{ names = '/items/*/nam' }").run(HUNT);
    assert_mistake(&ended, r#"a value at "/items/*/nam""#);
}

#[test]
fn a_misspelled_condition_is_an_error_in_the_file() {
    let ended = cart(1, "/", "{ when = { '/totl' = 3 } }").run(HUNT);
    assert_mistake(&ended, "a value that its cases test");
}

#[test]
fn a_server_that_omits_a_result_from_most_responses_is_not_excused() {
    let test = format!("{TEST} --clock virtual");
    cart(1, "/", "{ total = '/total' }").run(&test).assert_code(0);

    let ended = cart(5, "/always", "{ total = '/total' }").run(&test);
    ended.assert_code(1).assert_stdout_contains("mostly-refused");
}

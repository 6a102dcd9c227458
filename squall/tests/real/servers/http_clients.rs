//! The requests that the clients of a mapping send, and the responses that they accept.

use std::fs;

use crate::shell::{CommandOutput, Shell};

const SETTINGS: &str = r#"check = "true"
init_timeout = "3s"
nodes.app = { port = 8000, run = "python3 server.py {port}" }
"#;
const TEST: &str = "test --cluster cluster.toml --engine shims --seed 1 --time-limit 1 \
                    --recovery 0 --rate 40 --nemesis none";

/// Tests `http_clients.py` with these tables.
fn run_with(tables: &str) -> (Shell, CommandOutput) {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("http_clients.py")).unwrap();
    fs::write(shell.path("cluster.toml"), format!("{SETTINGS}{tables}")).unwrap();
    let ended = shell.run(TEST);
    (shell, ended)
}

/// Returns the tables of an operation without arguments, for which 200 is a success.
fn operation(name: &str, request: &str) -> String {
    format!("[operations.{name}]\n[http.{name}]\n{request}\n200 = {{}}\n")
}

/// Returns an operation that the server redirects with this status.
fn redirected(method: &str, status: u16) -> String {
    let request = format!("ask = '{method} /redirect/{status}'\ntext = 'note'");
    operation(&format!("{method}{status}"), &request)
}

#[track_caller]
fn assert_logged(shell: &Shell, line: &str) {
    let log = shell.read("store/latest/node-logs/app.log");
    assert!(log.contains(&format!("{line}\n")), "{line:?} is not in {log}");
}

/// Asserts that some requests ended with an error that has this text, and that all of them have an
/// unknown outcome.
#[track_caller]
fn assert_unknown(shell: &Shell, text: &str) {
    let history = shell.read("store/latest/history.edn");
    let events = Vec::from_iter(history.lines().filter(|event| event.contains(text)));
    assert!(!events.is_empty(), "{text:?} is not in {history}");
    assert!(events.iter().all(|event| event.contains(":type :info")), "{history}");
}

#[test]
fn a_form_is_not_posted_again_after_301_and_other_methods_are_kept() {
    let cases = [
        ("POST", 301, "GET", ""),
        ("POST", 302, "GET", ""),
        ("POST", 307, "POST", "note"),
        ("POST", 308, "POST", "note"),
        ("PUT", 301, "PUT", "note"),
        ("PUT", 303, "GET", ""),
        ("DELETE", 302, "DELETE", "note"),
    ];
    let operations = cases.map(|(method, status, ..)| redirected(method, status));
    let (shell, ended) = run_with(&format!("[browser]\n{}", operations.concat()));
    ended.assert_code(0);

    for (method, status, next_method, body) in cases {
        assert_logged(&shell, &format!("{next_method} /after/{method}%20{status} [{body}]"));
    }
}

#[test]
fn a_client_that_is_not_a_browser_does_not_repeat_a_write_after_301() {
    let (shell, _) = run_with(&[redirected("POST", 301), redirected("POST", 307)].concat());

    assert_logged(&shell, "POST /after/POST%20307 [note]");
    assert_unknown(&shell, "HTTP 301");
}

#[test]
#[ignore = "slow: several runs of servers"]
fn a_write_in_a_redirect_loop_is_not_recorded_as_refused() {
    let operations = operation("save", "ask = 'POST /save'");
    for (table, limit) in [("[browser]\n", 20), ("", 5)] {
        let (shell, _) = run_with(&format!("{table}{operations}"));
        assert_unknown(&shell, &format!("redirected more than {limit} times"));
    }
}

#[test]
fn a_browser_sends_the_headers_that_csrf_checks_need() {
    let operations = [
        operation("form", "ask = 'POST /redirect/303'\npage = '/edit?id=1'\nform = { a = 'b' }"),
        operation("script", "ask = 'DELETE /script'"),
        operation("foreign", "ask = 'POST /foreign'\nheaders.Origin = 'http://other.test'"),
    ];
    let (shell, ended) = run_with(&operations.concat());
    ended.assert_code(0);

    // The simulated server has this port on its own machine.
    let site = format!("http://localhost:{}", 8000);
    for line in [
        format!("/edit?id=1 from - {site}/ same-origin navigate"),
        format!("/redirect/303 from {site} {site}/edit?id=1 same-origin navigate"),
        format!("/after/POST%20303 from - {site}/edit?id=1 same-origin navigate"),
        format!("/script from {site} {site}/ same-origin cors"),
        "/foreign from http://other.test - - -".to_owned(),
    ] {
        assert_logged(&shell, &line);
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn an_endless_response_ends_with_an_error_that_names_the_limit() {
    let (shell, _) = run_with(&operation("export", "ask = 'POST /export'"));
    assert_unknown(&shell, "the response exceeds squall's limit of 64 MiB");
}

#[test]
#[ignore = "slow: several runs of servers"]
fn an_id_of_more_than_64_bits_is_recorded_and_passed_on_exactly() {
    let operations = r#"
[operations]
order = {}
pay = { args = { order = { from = "order.id" } } }
[http]
order = { ask = "POST /orders", 200 = { id = "/id" } }
pay = { ask = "POST /pay/{order}", body = { id = "{order}", text = "{order.text}" }, 200 = {} }
"#;
    let id = (1_u128 << 100) + 1;
    for table in ["[browser]", ""] {
        let (shell, ended) = run_with(&format!("{table}{operations}"));
        ended.assert_code(0);

        assert_logged(&shell, &format!(r#"POST /pay/{id} [{{"id":{id},"text":"{id}"}}]"#));
        assert!(shell.read("store/latest/history.edn").contains(&format!("\"{id}\"")));
    }
}

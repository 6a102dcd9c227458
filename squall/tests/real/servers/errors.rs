//! An application's errors without faults: 5xx responses and unhandled exceptions.

use std::fs;

use crate::notes::observes;
use crate::shell::{CommandOutput, Shell};

const SERVER: &str = include_str!("erring_server.py");

/// `statuses` are further lines of the mapping.
fn forum(behavior: &str, settings: &str, statuses: &str) -> Shell {
    let shell = Shell::new();
    let file = format!(
        r#"{settings}
nodes.app.port = 8000
nodes.app.run = "exec python3 -S server.py {behavior} {{dir}} {{ip}} {{port}}"
operations.reply.args = {{ post = "hot-key" }}
[http.reply]
ask = "POST /{{post}}"
200 = {{}}
{statuses}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("server.py"), SERVER).unwrap();
    shell
}

fn test(shell: &Shell, flags: &str) -> CommandOutput {
    let load = "--time-limit 0.8 --rate 100 --recovery 0.1";
    shell.run(&format!("test --cluster test.toml --clock virtual --seed 1 {load} {flags}"))
}

fn hunt(shell: &Shell, flags: &str) -> CommandOutput {
    shell.run(&format!("hunt --cluster test.toml --seed 1 --jobs 1 {flags}"))
}

/// Asserts that a report has a text, wherever its lines are broken.
#[track_caller]
fn assert_says(ended: &CommandOutput, text: &str) {
    let report = Vec::from_iter(ended.stdout.split_whitespace()).join(" ");
    assert!(report.contains(text), "{text:?} is not in:\n{}", ended.stdout);
}

/// Returns the end of a message about the exception that a statement of the server raises.
fn place_of(statement: &str) -> String {
    let index = SERVER.lines().position(|line| line.contains(statement)).unwrap();
    format!("(at server.py:{})", index + 1)
}

#[test]
fn a_race_that_gives_status_500_is_found_without_a_check() {
    let shell = forum("races", "", "");
    let found = hunt(&shell, "--runs 3");
    found.assert_code(1);
    assert_says(&found, "got HTTP 500, and app logged LookupError: duplicate post");
    assert_says(&found, &place_of("raise LookupError"));
    assert_says(&found, "does not occur when the requests come one at a time");
    assert_says(&found, "needs no faults;");

    // The timeline has the failed request and its rival.
    let timeline = found.stdout.split("server-error:").next().unwrap();
    assert!(timeline.matches("reply post=").count() >= 2, "{timeline}");

    shell.run("replay latest").assert_code(1).assert_stdout_contains("identical run");
    assert_says(shell.run("analyze latest").assert_code(1), "one at a time");
}

#[test]
fn an_error_that_needs_no_race_also_occurs_one_at_a_time() {
    let ended = test(&forum("fails-on-repeats", "", ""), "--json");
    let errors = ended.assert_code(1).verdict()["errors"].clone();
    assert_eq!(errors.as_array().unwrap().len(), 1, "{errors}");
    assert_eq!(errors[0]["one_at_a_time"], "same-error");
    assert!(errors[0]["what"].as_str().unwrap().ends_with(&place_of("raise KeyError")));
}

#[test]
fn the_requests_are_also_repeated_one_at_a_time_in_real_time() {
    let shell = forum("fails-on-repeats", "", "");
    let flags = "--time-limit 0.5 --rate 100 --recovery 0 --json";
    let ended = super::run_cluster_test(&shell, &format!("test.toml {flags}"));
    assert_eq!(ended.assert_code(1).verdict()["errors"][0]["one_at_a_time"], "same-error");
}

// Observations: tolerated-error
#[test]
#[ignore = "slow: several seconds"]
fn a_tolerated_error_is_a_warning_that_quotes_the_pages_title() {
    let settings = "check = 'true'\nfail_on_errors = false";
    let shell = forum("races-silently", settings, "");
    let ended = test(&shell, "");
    assert_says(ended.assert_code(0), "reply got HTTP 500 Server Error (500)");
    assert_says(&ended, "Apart from the error marked with ! above");

    let verdict = hunt(&shell, "--runs 1 --nemesis none --json").assert_code(0).verdict();
    assert_eq!(verdict["errors"][0]["one_at_a_time"], "no-error");
    let warning = "the operation reply got HTTP 500 Server Error (500)";
    assert_eq!(verdict["warnings"][0]["exception"], warning);
    assert_eq!(verdict["observations"][0]["kind"], "tolerated-error");

    let correct = hunt(&forum("correct", settings, ""), "--runs 1 --nemesis none --json");
    assert_eq!(correct.assert_code(0).verdict()["observations"], serde_json::json!([]));
}

#[test]
#[ignore = "slow: several runs of servers"]
fn only_djangos_error_page_gets_advice_about_django() {
    let ended = test(&forum("races-silently", "", ""), "");
    assert_says(&ended, "in the logs. Django prints none with DEBUG = False");

    let ended = test(&forum("has-bad-gateway", "init_timeout = '1s'", ""), "");
    assert_says(&ended, "in the logs. If status 502 is a regular outcome");
}

#[test]
fn an_exception_in_a_thread_counts_although_every_request_succeeds() {
    let ended = test(&forum("fails-in-thread", "", ""), "");
    assert_says(ended.assert_code(1), "logged an unhandled exception: ValueError: no address");
}

#[test]
#[ignore = "slow: several seconds"]
fn handled_exceptions_probes_mapped_statuses_and_a_slow_start_are_not_errors() {
    for (behavior, statuses) in [("correct", ""), ("races", "500 = 'unknown'"), ("starts-late", "")]
    {
        let ended = test(&forum(behavior, "", statuses), "--json");
        assert_eq!(ended.assert_code(0).verdict()["errors"], serde_json::json!([]), "{behavior}");
    }
}

#[test]
fn a_status_whose_body_matches_no_case_is_unexpected() {
    let statuses = "500 = { contains = 'busy', error = 'unavailable' }";
    test(&forum("races", "", statuses), "").assert_code(1);
}

#[test]
fn errors_after_a_fault_do_not_count() {
    let faults = "faults = [{ do = 'kill', at = '300ms', for = '100ms' }]\ninit_timeout = '2s'";
    let ended = test(&forum("fails-after-restart", faults, ""), "");
    assert_says(ended.assert_code(2), "from app: HTTP 500 Server Error (500)");
    assert_says(&ended, "held the application has no errors before the first fault");
}

#[test]
fn a_hunt_stops_if_no_request_succeeds() {
    let shell = forum("forbids", "check = 'true'\ninit_timeout = '2s'", "");
    let ended = hunt(&shell, "--runs 50");
    assert_says(ended.assert_code(2), "reply: HTTP 403");
    assert_says(&ended, "app: Forbidden (CSRF cookie not set.)");
    assert_says(&ended, "The hunt has stopped");
}

#[test]
fn a_check_that_fails_before_the_load_shows_the_applications_exception() {
    let ended = hunt(&forum("correct", "check = 'false'", ""), "--runs 1");
    ended.assert_code(69);
    assert!(ended.stderr.contains("app logged IndexError"), "{}", ended.stderr);
    assert!(!ended.stderr.contains("real time"), "{}", ended.stderr);
}

#[test]
#[ignore = "slow: several runs of servers"]
fn an_accepted_error_passes_and_is_listed() {
    let shell = forum("races", "accept = ['duplicate post']", "");
    assert_says(test(&shell, "").assert_code(0), "accepted the operation reply got HTTP 500");

    let verdict = hunt(&shell, "--runs 1 --nemesis none --json").assert_code(0).verdict();
    assert_eq!(verdict["accepted"]["duplicate post"], 1);
    test(&forum("races", "accept = ['another error']", ""), "").assert_code(1);
}

// Observations: unlisted-status
#[test]
#[ignore = "slow: several seconds"]
fn an_unlisted_status_is_inconclusive_until_the_mapping_gives_its_meaning() {
    let shell = forum("conflicts", "", "");
    let remedy = "add 409 = \"refused\" to the table http.reply";
    assert_says(test(&shell, "").assert_code(2), remedy);
    assert_says(hunt(&shell, "--runs 1 --nemesis none").assert_code(2), remedy);

    let listed = test(&forum("conflicts", "", "409 = 'refused'"), "--json");
    let responses = listed.assert_code(0).verdict()["responses"]["reply"].clone();
    assert!(responses["200"].as_u64() > Some(0) && responses["409"].as_u64() > Some(0));

    let declared = test(&forum("conflicts", "", "409 = 'bug'"), "");
    assert_says(declared.assert_code(1), "reply got HTTP 409");
}

// Observations: application-error
#[test]
fn a_request_that_never_ends_is_a_violation_but_a_slow_one_is_not() {
    let hung = hunt(&forum("hangs", "", ""), "--runs 1 --nemesis none --no-shrink");
    assert_says(hung.assert_code(1), "reply got no response within 20 s");

    let slow = hunt(&forum("stalls", "", ""), "--runs 1 --nemesis none");
    assert_says(slow.assert_code(0), "1 unanswered");
}

#[test]
fn a_connection_that_closes_without_a_response_is_inconclusive() {
    let remedy = "accept = [\"reply got a broken response\"]";
    assert_says(test(&forum("disconnects", "", ""), "").assert_code(2), remedy);
    test(&forum("disconnects", remedy, ""), "").assert_code(0);
}

// Observations: missed-injection, policy-restart, skipped-tests
#[test]
#[ignore = "slow: several runs of servers"]
fn an_application_passes_with_a_note_on_each_harmless_event() {
    let pause = "{ do = 'pause', at = '100ms', for = '50ms' }";
    let reset = "{ do = 'reset', at = '300ms', for = '50ms' }";
    let worker =
        |script: &str| format!("nodes.worker = {{ run = '{script}', restart = 'always' }}");
    let driver = |summary: &str| format!("drivers.api.run = 'echo {summary} in 0.01s'");
    for (kind, noted, plain) in [
        ("missed-injection", format!("faults = [{pause}, {reset}]"), format!("faults = [{pause}]")),
        (
            "policy-restart",
            worker("test -f seen && sleep 9999; sleep 0.5; : > seen; false"),
            worker("sleep 9999"),
        ),
        ("skipped-tests", driver("1 passed, 2 skipped"), driver("1 passed")),
    ] {
        let test = "test --cluster test.toml --clock virtual --seed 1 --time-limit 1 --recovery 2";
        assert!(observes(&forum("correct", &noted, ""), test, kind), "{kind}");
        assert!(!observes(&forum("correct", &plain, ""), test, kind), "{kind}");
    }
}

//! How `squall check` reports corrupt or truncated files, and files that are not histories. The
//! tests use real bytes and check each error code and location.

use std::fs;

use crate::shell::{CommandOutput, Shell};

const W: &str = r#"{"type":"invoke","process":0,"f":"write","value":1}"#;
const W_OK: &str = r#"{"type":"ok","process":0,"f":"write","value":1}"#;
const R: &str = r#"{"type":"invoke","process":1,"f":"read","value":null}"#;
const R_OK: &str = r#"{"type":"ok","process":1,"f":"read","value":1}"#;
/// A compare-and-set without its new value. Its index is unrelated to its line number.
const CAS: &str = r#"{"index":5000,"type":"invoke","process":2,"f":"cas","value":7}"#;
const HEADER: &str = r#"{"v":1,"type":"history"}"#;
const R_INFO: &str = r#"{"type":"info","process":1,"f":"read","value":null}"#;

/// A file's contents and name, with the expected exit code and output fragments.
struct Case {
    bytes: Vec<u8>,
    name: &'static str,
    exit: i32,
    expected_output: &'static [&'static str],
}

fn case(
    name: &'static str,
    lines: &[&str],
    exit: i32,
    expected_output: &'static [&'static str],
) -> Case {
    let bytes = lines.iter().flat_map(|line| [line, "\n"]).collect::<String>().into_bytes();
    Case { bytes, name, exit, expected_output }
}

fn cases() -> Vec<Case> {
    let whole = [W, W_OK, R, R_OK].map(|line| format!("{line}\n")).concat();
    let cut = whole.as_bytes()[..whole.len() - 20].to_vec();
    let mut not_utf8 = whole.clone().into_bytes();
    not_utf8.splice(10..10, [0xff, 0xfe]);
    let mut nul = whole.clone().into_bytes();
    nul.splice(60..60, [0, 0]);
    let large = "x".repeat(1 << 20);
    let large = [W, R].map(|line| line.replace("\"value\":1", &format!("\"value\":\"{large}\"")));
    let large_ok = [W_OK, R_OK].map(|line| line.replace(":1}", ":2}"));
    let raw = |name, bytes, exit, expected_output| Case { bytes, name, exit, expected_output };
    vec![
        case("words.jsonl", &[W, "no JSON", W_OK], 65, &["E01", "line 2"]),
        raw("utf8.jsonl", not_utf8, 65, &["E01", "line 1", "column 11"]),
        raw("nul.jsonl", nul, 65, &["E01", "line 2"]),
        raw("empty.jsonl", Vec::new(), 65, &["is empty"]),
        raw("blank.edn", b" \n\n".to_vec(), 65, &["is empty"]),
        case(
            "type.jsonl",
            &[W, r#"{"type":"maybe","process":0,"f":"read"}"#],
            65,
            &["E02", "line 2"],
        ),
        case("lonely.jsonl", &[W, W_OK, R_OK, R, R_OK], 2, &["E03 at line 3", "completion"]),
        case("twice.jsonl", &[W, W, W_OK, R, R_OK], 2, &["E04 at line 2", "open operation"]),
        case("shape.jsonl", &[HEADER, W, W_OK, R, R_OK, "", CAS], 2, &["E05 at line 7"]),
        case("retired.jsonl", &[W, W_OK, R, R_INFO, R, R_OK], 2, &["E07 at line 5"]),
        raw("cut.jsonl", cut, 2, &["E09", "cut off"]),
        case("large.jsonl", &[&large[0], &large_ok[0], &large[1], &large_ok[1]], 1, &["broken"]),
        case(
            "stranger.json",
            &[r#"{"op":"write","client":0,"value":3}"#],
            65,
            &["JSON", "`type` is missing", r#"an event looks like {"type":"invoke","process":0"#],
        ),
        raw("page.html", b"<html></html>".to_vec(), 65, &["is not a history"]),
        raw("image.edn", vec![0x89, b'P', b'N', b'G', 0, 1, 2, 3], 65, &["is not a history"]),
        raw("open.edn", b"{:process 0, :type :invoke".to_vec(), 65, &["E01", "line 1"]),
    ]
}

#[test]
fn skipping_bad_lines_prevents_a_held_verdict() {
    let shell = Shell::new();
    let lines = [W, "no JSON", W_OK, "{\"type\":\"maybe\"}", R, R_OK, ""].join("\n");
    fs::write(shell.path("bad.jsonl"), &lines).unwrap();
    let ended = shell.run("check bad.jsonl");
    assert!(ended.assert_code(65).stderr.contains("--skip-bad-lines"), "{ended:#?}");
    let ended = shell.run("check bad.jsonl --skip-bad-lines");
    ended.assert_code(2).assert_stdout_contains("2 lines that are not events were skipped");
    ended.assert_stdout_contains("E01 at line 2").assert_stdout_contains("E02 at line 4");
    // A violation in the remaining lines is still reported.
    fs::write(shell.path("bad.jsonl"), lines.replace(R_OK, &R_OK.replace(":1}", ":2}"))).unwrap();
    shell.run("check bad.jsonl --skip-bad-lines").assert_code(1);
}

#[test]
fn skipped_invocation_may_explain_a_read() {
    let shell = Shell::new();
    let damaged = W.replace("\"f\":", "\"f\"");
    let named =
        |line: &str| line.replace("\"process\":0", "\"process\":\"a\"").replace(":1}", ":\"x\"}");
    let [lost, found] = [named(&damaged), named(R_OK)];
    assert!(!lost.contains(|c: char| c.is_ascii_digit()));
    for (name, lines) in [
        ("write", [&damaged, W_OK, R, R_OK]),
        ("both", [&damaged, "", R, R_OK]),
        ("words", [&lost, "", R, &found]),
    ] {
        fs::write(shell.path(name), lines.join("\n") + "\n").unwrap();
        let ended = shell.run(&format!("check {name} --skip-bad-lines --model register"));
        ended.assert_code(2).assert_stdout_contains("E01 at line 1");
    }
}

#[test]
fn lines_before_a_history_can_be_skipped() {
    let shell = Shell::new();
    let edn = "{:type :invoke, :process 0, :f :write, :value 3}\n";
    let text = format!("started\n{edn}{}", edn.replace("invoke", "ok"));
    fs::write(shell.path("begun.edn"), text).unwrap();
    let ended = shell.run("check begun.edn");
    assert!(ended.assert_code(65).stderr.contains("--skip-bad-lines"), "{ended:#?}");
    let ended = shell.run("check begun.edn --skip-bad-lines");
    ended
        .assert_code(2)
        .assert_stdout_contains("an EDN history")
        .assert_stdout_contains("E02 at line 1");
}

#[test]
fn corruption_is_reported_with_its_code_and_location() {
    let shell = Shell::new();
    for Case { bytes, name, exit, expected_output } in cases() {
        fs::write(shell.path(name), bytes).unwrap();
        let ended = shell.run(&format!("check {name}"));
        ended.assert_code(exit);
        let said = format!("{}{}", ended.stdout, ended.stderr);
        for word in expected_output {
            assert!(said.contains(word), "{name} without {word:?}: {ended:#?}");
        }
        assert!(said.len() < 4_000, "{name}: {} bytes are too much to read", said.len());
    }
}

/// UTF-16, as written by PowerShell and old editors, is accepted from both a file and a pipe.
#[test]
fn utf_16_files_are_accepted() {
    let shell = Shell::new();
    let event = |fields: &str| format!("{{:process 0, {fields}}}\r\n");
    let edn = [
        event(":type :invoke, :f :write, :value 1"),
        event(":type :ok, :f :write, :value 1"),
        event(":type :invoke, :f :read, :value nil"),
        event(":type :ok, :f :read, :value 9"),
    ];
    let edn = edn.concat();
    let json = [W, W_OK, R, &R_OK.replace(":1}", ":2}"), ""].join("\r\n");
    let array = format!("[{}]", json.trim_end().replace("\r\n", ",\r\n"));
    for (name, text) in [("history.edn", &edn), ("history.jsonl", &json), ("history.json", &array)]
    {
        fs::write(shell.path(name), format!("\u{feff}{text}")).unwrap();
        shell.run(&format!("check {name}")).assert_code(1).assert_stdout_contains("broken");

        for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let bytes: Vec<u8> =
                format!("\u{feff}{text}").encode_utf16().flat_map(to_bytes).collect();
            fs::write(shell.path(name), &bytes[2..]).unwrap();
            let unmarked = shell.run(&format!("check {name}"));
            assert!(unmarked.assert_code(65).stderr.contains("UTF-16 without a byte order mark"));

            fs::write(shell.path(name), bytes).unwrap();
            shell.run(&format!("check {name}")).assert_code(1).assert_stdout_contains("broken");
            let mut command = shell.command("check -");
            command.stdin(fs::File::open(shell.path(name)).unwrap());
            CommandOutput::from_output("check -", command.output().unwrap())
                .assert_code(1)
                .assert_stdout_contains("broken");
        }
    }
}

#[test]
fn lines_that_end_with_a_carriage_return_are_not_read_as_one_comment() {
    let shell = Shell::new();
    fs::write(shell.path("history.jsonl"), ["# A comment", W, W_OK, ""].join("\r")).unwrap();
    let checked = shell.run("check history.jsonl --format jsonl");
    assert!(checked.assert_code(65).stderr.contains("carriage return"), "{checked:?}");
}

/// Line order determines event order. For concatenated logs, a note warns that this may be wrong.
#[test]
fn concatenated_logs_are_checked_in_line_order_with_a_note() {
    let shell = Shell::new();
    let at = |line: &str, time: u32| line.replace('}', &format!(",\"time\":{time}}}"));
    let again = |line: &str| line.replace(":1}", ":2}");
    let writes = [at(W, 10), at(W_OK, 20), at(&again(W), 50), at(&again(W_OK), 60)];
    let joined = [&writes[..], &[at(R, 30), at(R_OK, 40), String::new()]].concat().join("\n");
    fs::write(shell.path("joined.jsonl"), joined).unwrap();
    let ended = shell.run("check joined.jsonl");
    ended
        .assert_code(1)
        .assert_stdout_contains("E06 at line 6")
        .assert_stdout_contains("`time` runs backwards");
    ended.assert_stdout_contains("sort the lines by `time`");
}

#[test]
fn last_line_needs_no_newline() {
    let shell = Shell::new();
    let lines = [
        "0\t:invoke\t:write\t5",
        "0\t:ok\t:write\t5",
        "1\t:invoke\t:read\tnil",
        "1\t:ok\t:read\t6",
    ];
    for before in ["", "INFO  jepsen.util - ", "INFO [2022-01-02 03:04:05,678] main - jepsen.util "]
    {
        let text = lines.map(|line| format!("{before}{line}")).join("\n");
        fs::write(shell.path("history"), text).unwrap();
        shell.run("check history").assert_code(1).assert_stdout_contains("it was used as is");
    }
}

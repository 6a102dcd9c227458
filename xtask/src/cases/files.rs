//! Cases for `squall check`, one history file each.

use super::Case;

const HELD: &[i32] = &[0];
const BROKEN: &[i32] = &[1];
/// The exit code when the model cannot be inferred from the file and `--model` is required.
const NEEDS_MODEL: &[i32] = &[65];

const fn held_case(command_line: &'static str) -> Case {
    Case { command_line, exit_codes: HELD, expected_output: &["held"], forbidden_output: &[] }
}

const fn broken_case(command_line: &'static str, expected_output: &'static [&'static str]) -> Case {
    Case { command_line, exit_codes: BROKEN, expected_output, forbidden_output: &[] }
}

pub(super) const CASES: &[Case] = &[
    broken_case("check {}/check/read-answers-value-equal-to-key.jsonl", &["broken"]),
    broken_case("check {}/check/transactions-by-other-names-stale-read.edn", &["broken"]),
    broken_case(
        "check {}/check/transactions-by-other-names-stale-read.edn --model list-append",
        &["broken"],
    ),
    held_case("check {}/check/transactions-by-other-names-good-writes.edn --model rw-register"),
    held_case("check {}/check/transactions-by-other-names-good-writes.edn"),
    broken_case("check {}/check/no-final-newline.log", &["broken"]),
    broken_case("check {}/check/no-final-newline.txt", &["broken"]),
    held_case("check {}/check/key-field-cas-from-key.jsonl"),
    held_case("check {}/check/get-answers-value-equal-to-key.jsonl --model kv-delete"),
    held_case("check {}/check/read-without-nil-history.edn"),
    held_case("check {}/check/read-without-nil-history.jsonl"),
    held_case("check {}/check/long-fork-as-register-history.edn"),
    Case {
        command_line: "check {}/check/reads-of-collections-inserts.edn",
        exit_codes: NEEDS_MODEL,
        expected_output: &["--model"],
        forbidden_output: &[],
    },
    Case {
        command_line: "check {}/check/reads-of-collections-rows.edn",
        exit_codes: NEEDS_MODEL,
        expected_output: &["--model"],
        forbidden_output: &[],
    },
    broken_case("check {}/check/register-initial-value-history.edn", &["--initial 0"]),
    held_case("check {}/check/register-initial-value-history.edn --initial 0"),
    held_case("check {}/check/register-initial-value-empty-text.jsonl --initial '\"\"'"),
    held_case("check {}/check/number-1-read-as-1.0.jsonl"),
    broken_case("check {}/check/number-1-read-as-text.jsonl", &["written as a number"]),
    broken_case("check {}/check/edn-char.edn", &["broken"]),
    held_case("check {}/check/edn-inst.edn"),
    held_case("check {}/check/edn-surrogate.edn"),
    held_case("check {}/check/edn-object-literal-history.edn"),
    broken_case("check {}/check/powershell-utf16.jsonl", &["read 1, but the value was 2"]),
    broken_case("check {}/check/two-client-logs-joined.jsonl", &["backwards"]),
    Case {
        command_line: "check {}/check/put-append-only.jsonl",
        exit_codes: HELD,
        expected_output: &["key-value|kv"],
        forbidden_output: &["--model"],
    },
    Case {
        command_line: "check {}/check/jepsen-log-lines-gmt.log",
        exit_codes: &[0, 1, 2],
        expected_output: &["1 operation from 1 client"],
        forbidden_output: &["is no history", "not a history"],
    },
    Case {
        command_line: "check {}/check/jepsen-log-lines-jepsen.log",
        exit_codes: &[0, 1, 2],
        expected_output: &["1 operation from 1 client"],
        forbidden_output: &["is no history", "not a history"],
    },
    held_case("check {}/check/multi-register-with-initial-writes.edn"),
    Case {
        command_line: "check {}/check/null-read-after-seen-value.jsonl",
        exit_codes: HELD,
        expected_output: &["--nil-read"],
        forbidden_output: &[],
    },
    Case {
        command_line: "check {}/check/value-was-nil.jsonl",
        exit_codes: BROKEN,
        expected_output: &["value was 0"],
        forbidden_output: &["value was nil"],
    },
    Case {
        command_line: "check {}/check/etcd_060.log",
        exit_codes: BROKEN,
        expected_output: &["broken"],
        forbidden_output: &["value was nil"],
    },
    broken_case("check {}/check/stale-read-not-shown.edn", &["T10"]),
    broken_case("check {}/check/index-out-of-order.edn", &["broken"]),
];

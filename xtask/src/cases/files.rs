//! Cases for `squall check`, one history file each.

use super::Case;

const HELD: &[i32] = &[0];
const BROKEN: &[i32] = &[1];
/// The exit code when the model cannot be inferred from the file and `--model` is required.
const ASKS: &[i32] = &[65];

const fn held(line: &'static str) -> Case {
    Case { line, codes: HELD, says: &["held"], never: &[] }
}

const fn broken(line: &'static str, says: &'static [&'static str]) -> Case {
    Case { line, codes: BROKEN, says, never: &[] }
}

pub(super) const CASES: &[Case] = &[
    broken("check {}/check/read-answers-value-equal-to-key.jsonl", &["broken"]),
    broken("check {}/check/transactions-by-other-names-stale-read.edn", &["broken"]),
    broken(
        "check {}/check/transactions-by-other-names-stale-read.edn --model list-append",
        &["broken"],
    ),
    held("check {}/check/transactions-by-other-names-good-writes.edn --model rw-register"),
    held("check {}/check/transactions-by-other-names-good-writes.edn"),
    broken("check {}/check/no-final-newline.log", &["broken"]),
    broken("check {}/check/no-final-newline.txt", &["broken"]),
    held("check {}/check/key-field-cas-from-key.jsonl"),
    held("check {}/check/get-answers-value-equal-to-key.jsonl --model kv-delete"),
    held("check {}/check/read-without-nil-history.edn"),
    held("check {}/check/read-without-nil-history.jsonl"),
    held("check {}/check/long-fork-as-register-history.edn"),
    Case {
        line: "check {}/check/reads-of-collections-inserts.edn",
        codes: ASKS,
        says: &["--model"],
        never: &[],
    },
    Case {
        line: "check {}/check/reads-of-collections-rows.edn",
        codes: ASKS,
        says: &["--model"],
        never: &[],
    },
    broken("check {}/check/register-initial-value-history.edn", &["--initial 0"]),
    held("check {}/check/register-initial-value-history.edn --initial 0"),
    held("check {}/check/register-initial-value-empty-text.jsonl --initial '\"\"'"),
    held("check {}/check/number-1-read-as-1.0.jsonl"),
    broken("check {}/check/number-1-read-as-text.jsonl", &["written as a number"]),
    broken("check {}/check/edn-char.edn", &["broken"]),
    held("check {}/check/edn-inst.edn"),
    held("check {}/check/edn-surrogate.edn"),
    held("check {}/check/edn-object-literal-history.edn"),
    broken("check {}/check/powershell-utf16.jsonl", &["read 1, but the value was 2"]),
    broken("check {}/check/two-client-logs-joined.jsonl", &["backwards"]),
    Case {
        line: "check {}/check/put-append-only.jsonl",
        codes: HELD,
        says: &["key-value|kv"],
        never: &["--model"],
    },
    Case {
        line: "check {}/check/jepsen-log-lines-gmt.log",
        codes: &[0, 1, 2],
        says: &["1 operation from 1 client"],
        never: &["is no history", "not a history"],
    },
    Case {
        line: "check {}/check/jepsen-log-lines-jepsen.log",
        codes: &[0, 1, 2],
        says: &["1 operation from 1 client"],
        never: &["is no history", "not a history"],
    },
    held("check {}/check/multi-register-with-initial-writes.edn"),
    Case {
        line: "check {}/check/null-read-after-seen-value.jsonl",
        codes: HELD,
        says: &["--nil-read"],
        never: &[],
    },
    Case {
        line: "check {}/check/value-was-nil.jsonl",
        codes: BROKEN,
        says: &["value was 0"],
        never: &["value was nil"],
    },
    Case {
        line: "check {}/check/etcd_060.log",
        codes: BROKEN,
        says: &["broken"],
        never: &["value was nil"],
    },
    broken("check {}/check/stale-read-not-shown.edn", &["T10"]),
    broken("check {}/check/index-out-of-order.edn", &["broken"]),
];

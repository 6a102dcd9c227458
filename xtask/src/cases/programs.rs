//! Cases for `squall test`: node programs and shell commands.

use super::Case;

const INCONCLUSIVE: &[i32] = &[2];

pub(super) const CASES: &[Case] = &[
    Case {
        command_line: "test --bin {}/nodes/no-cas.py -w lin-kv --node-count 1 --concurrency 2n \
               --rate 100 --time-limit 4 --recovery 1",
        exit_codes: INCONCLUSIVE,
        expected_output: &["cas"],
        forbidden_output: &["Everything looks good"],
    },
    Case {
        command_line: "test --bin {}/nodes/no-write.py -w lin-kv --node-count 1 --concurrency 2n \
               --rate 100 --time-limit 4 --recovery 1",
        exit_codes: INCONCLUSIVE,
        expected_output: &["write"],
        forbidden_output: &["Everything looks good"],
    },
    Case {
        command_line: "test --bin {}/nodes/kafka-without-listing.py -w kafka --node-count 1 \
               --concurrency 2n --time-limit 15 --rate 100 --recovery 1",
        exit_codes: &[1, 2, 76],
        expected_output: &["list_committed_offsets"],
        forbidden_output: &["assign was not answered"],
    },
    Case {
        command_line: "test --bin {}/nodes/kafka-silent.py -w kafka --node-count 1 \
               --concurrency 2n --time-limit 3 --rate 20 --seed 3",
        exit_codes: &[1, 2, 76],
        expected_output: &["answer"],
        forbidden_output: &["Everything looks good"],
    },
    Case {
        command_line: "test --bin {}/nodes/cas-without-from.py -w echo --node-count 1 \
               --time-limit 3 --seed 1 --recovery 1",
        exit_codes: &[0],
        expected_output: &["held"],
        forbidden_output: &[],
    },
    Case {
        command_line: "test --bin {}/nodes/txn-zero.py -w txn-rw-register --node-count 1 \
               --time-limit 3 --rate 100 --concurrency 2n --consistency-models read-uncommitted \
               --availability total --seed 1 --recovery 1",
        exit_codes: &[0],
        expected_output: &["note", "null"],
        forbidden_output: &[],
    },
    Case {
        command_line: "test --bin {}/nodes/slow-start.py -w echo --node-count 1 --time-limit 1 \
               --seed 1",
        exit_codes: &[76],
        expected_output: &["--init-timeout"],
        forbidden_output: &["flush"],
    },
    Case {
        command_line: "test -w g-counter --rate 1 --time-limit 20 --seed 1 --retries 3 \
               --nemesis pause",
        exit_codes: &[0],
        expected_output: &["held"],
        forbidden_output: &[],
    },
    Case {
        command_line: "test -w broadcast --rate 10 --time-limit 3 --recovery 1 --seed 8 \
               --nemesis partition-bridge",
        exit_codes: &[0, 2],
        expected_output: &["held|not exercised"],
        forbidden_output: &[],
    },
    Case {
        command_line: "test -w txn-list-append --time-limit 20 --rate 50 --latency 5 \
               --nemesis kill --seeds 0..30",
        exit_codes: &[0],
        expected_output: &["held"],
        forbidden_output: &["broken "],
    },
    Case {
        command_line: "doc errors",
        exit_codes: &[0],
        expected_output: &["errors"],
        forbidden_output: &[],
    },
];

/// Cases that run as shell commands. `$ROOT` is the repository root.
pub(super) const SHELL_CASES: &[Case] = &[
    Case {
        command_line: "squall test -w echo --bin $ROOT/tests/nodes/beginner.py --time-limit 2 \
               --recovery 1 -- one-name",
        exit_codes: &[76],
        expected_output: &["n0"],
        forbidden_output: &["Everything looks good"],
    },
    Case {
        command_line: "squall new python unique-ids && squall test -w unique-ids \
               --bin unique-ids/node.py --node-count 3 --time-limit 2 --recovery 1",
        exit_codes: &[1],
        expected_output: &["broken"],
        forbidden_output: &[],
    },
    Case {
        command_line: "squall new typescript echo && cd echo && npm install --silent && \
               npm run build && squall test -w echo --bin ./node.js --node-count 1 \
               --time-limit 2 --recovery 1",
        exit_codes: &[0],
        expected_output: &["held"],
        forbidden_output: &["error TS"],
    },
];

//! Cases for `squall test`: node programs and shell commands.

use super::Case;

const TRIED: &[i32] = &[2];

pub(super) const CASES: &[Case] = &[
    Case {
        line: "test --bin {}/nodes/no-cas.py -w lin-kv --node-count 1 --concurrency 2n --rate 100 \
               --time-limit 4 --recovery 1",
        codes: TRIED,
        says: &["cas"],
        never: &["Everything looks good"],
    },
    Case {
        line: "test --bin {}/nodes/no-write.py -w lin-kv --node-count 1 --concurrency 2n \
               --rate 100 --time-limit 4 --recovery 1",
        codes: TRIED,
        says: &["write"],
        never: &["Everything looks good"],
    },
    Case {
        line: "test --bin {}/nodes/kafka-without-listing.py -w kafka --node-count 1 \
               --concurrency 2n --time-limit 15 --rate 100 --recovery 1",
        codes: &[1, 2, 76],
        says: &["list_committed_offsets"],
        never: &["assign was not answered"],
    },
    Case {
        line: "test --bin {}/nodes/kafka-silent.py -w kafka --node-count 1 --concurrency 2n \
               --time-limit 3 --rate 20 --seed 3",
        codes: &[1, 2, 76],
        says: &["answer"],
        never: &["Everything looks good"],
    },
    Case {
        line: "test --bin {}/nodes/cas-without-from.py -w echo --node-count 1 --time-limit 3 \
               --seed 1 --recovery 1",
        codes: &[0],
        says: &["held"],
        never: &[],
    },
    Case {
        line: "test --bin {}/nodes/txn-zero.py -w txn-rw-register --node-count 1 --time-limit 3 \
               --rate 100 --concurrency 2n --consistency-models read-uncommitted \
               --availability total --seed 1 --recovery 1",
        codes: &[0],
        says: &["note", "null"],
        never: &[],
    },
    Case {
        line: "test --bin {}/nodes/slow-start.py -w echo --node-count 1 --time-limit 1 --seed 1",
        codes: &[76],
        says: &["--init-timeout"],
        never: &["flush"],
    },
    Case {
        line: "test -w g-counter --rate 1 --time-limit 20 --seed 1 --retries 3 --nemesis pause",
        codes: &[0],
        says: &["held"],
        never: &[],
    },
    Case {
        line: "test -w broadcast --rate 10 --time-limit 3 --recovery 1 --seed 8 \
               --nemesis partition-bridge",
        codes: &[0, 2],
        says: &["held|not exercised"],
        never: &[],
    },
    Case {
        line: "test -w txn-list-append --time-limit 20 --rate 50 --latency 5 --nemesis kill \
               --seeds 0..30",
        codes: &[0],
        says: &["held"],
        never: &["broken "],
    },
    Case { line: "doc errors", codes: &[0], says: &["errors"], never: &[] },
];

/// Cases that run as shell commands. `$ROOT` is the repository root.
pub(super) const SHELL: &[Case] = &[
    Case {
        line: "squall test -w echo --bin $ROOT/tests/nodes/beginner.py --time-limit 2 \
               --recovery 1 -- one-name",
        codes: &[76],
        says: &["n0"],
        never: &["Everything looks good"],
    },
    Case {
        line: "squall new python unique-ids && squall test -w unique-ids --bin unique-ids/node.py \
               --node-count 3 --time-limit 2 --recovery 1",
        codes: &[1],
        says: &["broken"],
        never: &[],
    },
    Case {
        line: "squall new typescript echo && cd echo && npm install --silent && npm run build && \
               squall test -w echo --bin ./node.js --node-count 1 --time-limit 2 --recovery 1",
        codes: &[0],
        says: &["held"],
        never: &["error TS"],
    },
];

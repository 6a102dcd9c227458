// Calls each function with ordinary and with wrong arguments: main.cjs MODE FILE DIRECTORY.
//
// In the mode `record`, it writes the outcomes to FILE. In `compare`, it reports those that
// differ. In `draw`, it only reports random values.
"use strict";

const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { inspect } = require("node:util");

const { CALLS } = require("./calls.cjs");
const { fingerprint, listFunctions } = require("./functions.cjs");
const { perform, takeChanges } = require("./outcomes.cjs");
const { drawRandomValues, findRealTime } = require("./readings.cjs");

/** No file is open as 77, and no number here is a standard stream. */
const WRONG_VALUES = [undefined, null, true, -1, 2.5, 77, Number.NaN, 2 ** 53, 9n, "", "text"];
WRONG_VALUES.push(Symbol("wrong"), [], {});
/** The number of calls after which time passes, so that the shim sees no busy loop. */
const CALLS_PER_TURN = 10;

const KNOWN_DIFFERENCES = [
  // A server's shim performs these native jobs in several calls, which fail in another way.
  /^fs#0 cpSync\(1: ''\)$/,
  /#0 readFile\(1\.flag: 77\)$/,
  // Node.js 26.10 throws an uncaught error here, and names the path of a directory that is read.
  // The shim follows 26.15.
  /#0 opendir\(1\.bufferSize: /,
  /#2 readFile\(ordinary\)$/,
];

/** The replaced functions that this test does not call, because other tests compare them. */
const TESTED_ELSEWHERE = [
  // `../../servers/check.py` and `check_node.py` exercise these through sockets and `http`.
  /^binding:(cares|tcp|udp)_wrap\./,
  /^http\./,
  /MessagePort\.prototype\./,
  /^(process\.(_kill|ppid|emit|std(in|out|err)\b)|os\.(cpus|networkInterfaces))/,
  /^perf_hooks\.monitorEventLoopDelay$/,
  // The calls of `fs` end in these.
  /^binding:fs\./,
  // These are wrappers that only add a record or a checkpoint.
  /^(child_process|node:sqlite)\./,
  // `readings.cjs` reads these.
  /^(Timeout\.prototype\._|global\.Event\.prototype\.timeStamp$|.*\.timeOrigin$)/,
];

/** Yields a label and the arguments for an ordinary call, and for each way to get it wrong. */
function* vary(call) {
  const count = call.args().length;
  yield ["ordinary", call.args()];

  for (let position = 0; position < count; position++) {
    if (call.fixed?.includes(position)) continue;
    if (!call.fixed) yield [`${position} arguments`, call.args().slice(0, position)];

    const argument = call.args()[position];
    const fields = argument?.constructor === Object ? Object.keys(argument) : [];
    for (const wrong of WRONG_VALUES) {
      yield [`${position}: ${inspect(wrong)}`, call.args().with(position, wrong)];
      for (const field of fields) {
        const args = call.args();
        args[position][field] = wrong;
        yield [`${position}.${field}: ${inspect(wrong)}`, args];
      }
    }
  }
}

/** Some wrong arguments are valid, but would fill the disk or give a file away. */
function isHarmful({ name, hasFiles }, args) {
  const resizes = /truncate|write/.test(name) && args.includes(2 ** 53);
  const changesOwner = /chown/.test(name) && args.slice(1).includes(77);
  return hasFiles && (resizes || changesOwner);
}

async function performAll() {
  const outcomes = {};
  let count = 0;
  for (const call of CALLS) {
    for (const [variation, args] of vary(call)) {
      if (isHarmful(call, args)) continue;
      outcomes[`${call.label} ${call.name}(${variation})`] = await perform(call, args);
      if (++count % CALLS_PER_TURN === 0 && mode !== "record") await sleep(1);
    }
  }
  return outcomes;
}

/** Returns the functions that `CALLS` has, or that a method of theirs calls. */
async function listCalled() {
  const called = new Set();
  for (const { owner, create, name, hasFiles } of CALLS) {
    if (!owner && hasFiles) continue;
    let holder = owner ?? (await create());
    while (!Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder);
    called.add(describeMember(holder, name));
  }
  return called;
}

function describeMember(holder, name) {
  const { get, value } = Object.getOwnPropertyDescriptor(holder, name);
  return value ?? (holder.constructor?.prototype === holder ? get : holder[name]);
}

async function compare(recorded, outcomes) {
  const failures = [];
  for (const [label, expected] of Object.entries(recorded.outcomes)) {
    if (outcomes[label] === expected || KNOWN_DIFFERENCES.some((it) => it.test(label))) continue;
    failures.push(`${label}\n    real: ${expected}\n    shim: ${outcomes[label]}`);
  }

  const called = await listCalled();
  const replaced = [];
  for (const [path, member] of listFunctions()) {
    if (fingerprint(member) === recorded.functions[path]) continue;
    replaced.push(path);
    // A proxy that the test does not call is a refusal.
    const isCovered = called.has(member) || fingerprint(member) === "proxy";
    const isKnown = path in recorded.functions && !TESTED_ELSEWHERE.some((it) => it.test(path));
    if (isKnown && !isCovered) failures.push(`${path} is replaced, but calls.cjs lacks it`);
  }

  failures.push(...(await findRealTime()));
  return { calls: Object.keys(outcomes).length, replaced, failures };
}

async function main() {
  if (mode === "draw") return { values: drawRandomValues() };

  fs.mkdirSync(`${directory}/scratch`);
  process.chdir(`${directory}/scratch`);
  takeChanges();
  const outcomes = await performAll();
  if (mode === "compare") return compare(JSON.parse(fs.readFileSync(file, "utf8")), outcomes);

  const functions = Array.from(listFunctions(), ([path, member]) => [path, fingerprint(member)]);
  fs.writeFileSync(file, JSON.stringify({ outcomes, functions: Object.fromEntries(functions) }));
  return {};
}

const [mode, file, directory] = process.argv.slice(2);
process.removeAllListeners("warning");
main().then((report) => {
  for (const [key, value] of Object.entries(report)) {
    for (const item of [value].flat()) console.error(`report ${JSON.stringify([key, item])}`);
  }
  console.error('report ["end", true]');
  process.exit(0);
});

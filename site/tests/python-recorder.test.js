// Tests the recorder in the Python runtime alone, without a browser or squall's WebAssembly.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { FS, runtime } from "./pyodide.js";

const REPOSITORY = fileURLToPath(new URL("../..", import.meta.url));
const PREFIX = '{"src":"","dest":"timer","body":{"type":"recording"';
const INIT = { type: "init", node_id: "n0", node_ids: ["n0", "n1", "n2"] };

copyModules("runtimes/python", "/tmp/loader");
copyModules("runtimes/python/squall_recorder", "/tmp/loader/squall_recorder");
// The hooks share some modules with the shim, and then replace its `__init__.py`.
copyModules("runtimes/python/squall_shim", "/tmp/loader/squall_hooks");
copyModules("runtimes/python/squall_hooks", "/tmp/loader/squall_hooks");
copyModules("tests/debugger/python", "/tmp/packages");
copyModules("nodes/python", "/tmp/project");

function copyModules(source, target) {
  FS.mkdirTree(target);
  for (const name of readdirSync(REPOSITORY + source).filter((it) => it.endsWith(".py"))) {
    FS.writeFile(`${target}/${name}`, readFileSync(`${REPOSITORY}${source}/${name}`));
  }
}

/** Runs a plain and two recorded incarnations in turns. Returns the recorded lines of each turn. */
function record(source, bodies) {
  FS.writeFile("/tmp/project/node.py", source);
  const programs = ["", "recorder", "recorder"].map((parts) => {
    const env = {
      PYTHONPATH: "/tmp/loader:/tmp/packages",
      SQUALL_PARTS: parts,
      SQUALL_RECORD: JSON.stringify({ root: "/tmp/project" }),
      SQUALL_TIMER: "1",
      SQUALL_TURNS: "1",
    };
    return runtime.start({ program: "/tmp/project/node.py", args: [], cwd: "/tmp", env });
  });

  const turns = bodies.map((body, id) => {
    const input = `${JSON.stringify({ src: "c1", dest: "n0", body: { ...body, msg_id: id } })}\n`;
    const [plain, first, second] = programs.map((program) => program.turn(input));
    const lines = first.stdout.split("\n");
    const stdout = lines.filter((line) => !line.startsWith(PREFIX)).join("\n");
    assert.deepEqual({ ...first, stdout }, plain);
    assert.deepEqual(second, first);
    return lines.slice(0, -1);
  });
  for (const program of programs) program.stop();
  return turns;
}

function eventsOf(lines, kind) {
  return lines
    .filter((line) => line.startsWith(PREFIX))
    .flatMap((line) => JSON.parse(line).body.events)
    .filter((event) => event[0] === kind);
}

/** Runs code with the helpers of the native tests. */
function python(code, input) {
  const cwd = `${REPOSITORY}tests/debugger/python`;
  return execFileSync("python3", ["-c", code], { cwd, input, encoding: "utf8" });
}

test("a library node's events precede the end of their turn", () => {
  const lesson = readdirSync(`${REPOSITORY}lessons`).find((name) => name.startsWith("40-"));
  const source = readFileSync(`${REPOSITORY}lessons/${lesson}/solution/python/node.py`);
  const turns = record(source, [INIT, { type: "write", key: 1, value: 2 }]);

  for (const lines of turns) assert.equal(JSON.parse(lines.at(-1)).body.type, "turn");
  const types = eventsOf(turns[1], "send").map((event) => event[3]);
  assert.deepEqual(types, ["store", "store", "write_ok"]);
  const hasClosure = eventsOf(turns[1], "call").some((event) => event[5] > 1);
  assert.ok(hasClosure);
});

test("a plain program is recorded in silent turns, and up to its kill", () => {
  const source = `import json, sys, time
def main():
    count = 0
    for line in sys.stdin:
        count += 1
        if count == 2: print(json.dumps({"dest": "c1", "body": {"type": "ok"}}), flush=True)
        if count == 3: time.sleep(1)
main()`;
  const turns = record(source, [INIT, {}, {}]);

  const statements = turns.map((lines) => eventsOf(lines, "line").map((event) => event[2]));
  assert.deepEqual(statements[1], [4, 5, 6, 7, 3]);
  assert.deepEqual(statements[2], [4, 5, 7, 8]);
  assert.deepEqual(eventsOf(turns[1], "send"), [["send", 2, "c1", "ok"]]);
  assert.deepEqual(eventsOf(turns.flat(), "return"), []);
});

test("a message keeps its identity through a generator that waits for input", () => {
  const source = `import json, sys
def bodies():
    for line in sys.stdin:
        yield json.loads(line)["body"]
for body in bodies():
    pass`;
  const [, lines] = record(source, [INIT, {}]);

  assert.equal(eventsOf(lines, "parse")[0][1], 2);
  assert.deepEqual(eventsOf(lines, "part")[0].slice(2), [2, ["body"]]);
  assert.deepEqual(eventsOf(lines, "give"), [["give", 2, 2, "value"]]);
  assert.deepEqual(eventsOf(lines, "take"), [["take", 1, 2]]);
});

test("the mirror of a generated program is true", () => {
  const program = python("import generator; print(generator.generate(0, 100))");
  // The oracle inspects its caller, so it must not run as a resumable function. It must not
  // see the runtime's own `hash` either.
  const source = program.replace("def main():", "check = staticmethod(check)\ndel hash\n$&");
  const [lines] = record(source, [INIT]);

  const checker = "import recordings, sys; print(recordings.Recording(list(sys.stdin)).checks)";
  assert.equal(python(checker, lines.join("\n")), "100\n");
});

test("a crash and an endless recursion keep their tracebacks", () => {
  const [crash] = record("def fail():\n    return {}[1]\nfail()", [INIT]);
  assert.deepEqual(eventsOf(crash, "throw"), [["throw", 2, "KeyError: 1", 1]]);

  const [recursion] = record("def again():\n    again()\nagain()", [INIT]);
  assert.deepEqual(eventsOf(recursion, "stop"), [["stop", "its calls are nested too deeply"]]);
});

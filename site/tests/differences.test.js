// Evaluates the same code in the site's interpreters and in the installed CPython and Node.js.
// Each difference must be gone, or be named at its line. These tests need no browser or export.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "smol-toml";
import { FS, runtime } from "./pyodide.js";
import { createRuntime } from "./quickjs.js";

const DIR = "/tmp/course/lesson";
const env = { PYTHONHASHSEED: "7" };
const { python, javascript } = parse(
  readFileSync(`${import.meta.dirname}/differences.toml`, "utf8"),
);
const startJavaScript = createRuntime(FS);
FS.mkdirTree(DIR);

function run(start, name, code) {
  FS.writeFile(`${DIR}/${name}`, code);
  const program = start({ program: `${DIR}/${name}`, args: [], cwd: DIR, env });
  const { stdout, stderr, warnings = [] } = program.turn("");
  program.stop();
  return stdout + stderr + warnings.join("\n");
}

const runPython = (code) => run(runtime.start, "node.py", code);
const runJavaScript = (code) => run(startJavaScript, "node.ts", code);
const runInstalled = (program, ...args) =>
  execFileSync(program, args, { encoding: "utf8", env: { PATH: process.env.PATH, ...env } });

for (const [name, code] of Object.entries(python.same)) {
  test(`as in CPython: ${name}`, () => {
    assert.equal(runPython(code), runInstalled("python3", "-c", code));
  });
}

for (const [code, message] of python.named) {
  test(`a difference from CPython is named at its line: ${JSON.stringify(code)}`, () => {
    const text = runPython(code);
    assert.ok(text.includes(message), text);
    assert.match(text, new RegExp(`node.py(:|", line )${code.split("\n").length}\\b`));
  });
}

test("a set of node names is not sorted by accident", () => {
  for (const names of ["n0 n1 n2", "n1 n2 n3", "n0 n1 n2 n3 n4", "n1 n2 n3 n4 n5"]) {
    const order = runPython(`print(*set("${names}".split()))`);
    assert.match(order, /^n\d /);
    assert.notEqual(order.trim(), names);
  }
});

for (const [name, code] of Object.entries(javascript.same)) {
  test(`as in Node.js: ${name}`, () => {
    assert.equal(runJavaScript(code), runInstalled(process.execPath, "-e", code));
  });
}

test("a method that Node.js 26 lacks fails at its line", () => {
  const text = runJavaScript("const terms = [1, 2];\nMath.sumPrecise(terms);");
  assert.match(text, /sumPrecise is not a function.*node\.ts:2:/s);
});

// The loader refuses an old Node.js, which a wrapper script can hide from squall's own check.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const LOADER = fileURLToPath(new URL("../../../runtimes/node/preload.cjs", import.meta.url));
const REASON = /runs on Node\.js 24\.1\.0, but squall needs Node\.js 26 or later \(install/;

/** Returns the arguments that run the loader with other versions. @param {object} versions */
function imitate(versions) {
  const descriptor = JSON.stringify({ value: versions });
  const pretend = `Object.defineProperty(process, "versions", ${descriptor})`;
  return ["-e", `${pretend}; require(${JSON.stringify(LOADER)}); console.log("started")`];
}

/** @param {string} parts @param {object} versions */
function load(parts, versions = { node: "24.1.0" }) {
  const env = { SQUALL_PARTS: parts };
  return spawnSync(process.execPath, imitate(versions), { env, input: "", encoding: "utf8" });
}

test("the hooks and the recorder stop the program", () => {
  for (const parts of ["file-hooks", "course-hooks", "recorder", "debugger"]) {
    const { status, stdout, stderr } = load(parts);
    assert.deepEqual([status, stdout], [69, ""]);
    assert.match(stderr, REASON);
  }
});

test("a node's shim reports an escape", () => {
  assert.match(JSON.parse(load("shim").stdout).body.own, REASON);
});

test("a server's shim reports an escape", () => {
  // The channel is standard input, so the shell redirects that to standard output.
  const command = ["-c", '"$@" 0>&1 | cat', "sh", process.execPath, ...imitate({ node: "24.1.0" })];
  const env = { PATH: process.env.PATH, SQUALL_PARTS: "service" };
  const [head, reason] = spawnSync("sh", command, { env, encoding: "utf8" }).stdout.split("\n");

  assert.equal(head, `${reason.length} escape`);
  assert.match(reason, REASON);
});

test("Bun is not mistaken for an old Node.js", () => {
  assert.equal(load("course-hooks", { node: "24.1.0", bun: "1.5.0" }).stdout, "started\n");
});

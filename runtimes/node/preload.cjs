// Loads the parts that `loader.rs` asks for. NODE_OPTIONS runs this file before the program.
"use strict";

const OLDEST_VERSION = 26;
const EXIT_UNAVAILABLE = 69;
/** The feature in `versions.txt` to which each part belongs. @type {Record<string, string>} */
const FEATURES = {
  shim: "shim",
  service: "server-shim",
  "file-hooks": "hooks",
  "course-hooks": "hooks",
  recorder: "recorder",
};

const parts = (process.env.SQUALL_PARTS || "").split(" ");
const isVirtual = parts.includes("shim") || process.env.SQUALL_TURNS === "1";

/** Stops the program. For a shim that is an escape, so squall can use another clock. Every version
 * must be able to parse this file. @param {string} reason */
function refuse(reason) {
  const { readSync, writeSync } = require("fs");
  if (parts.includes("service")) {
    writeSync(0, `${Buffer.byteLength(reason)} escape\n${reason}`);
    readSync(0, Buffer.alloc(1), 0, 1, null);
  } else if (parts.includes("shim")) {
    sendToTimer({ type: "turn", read: 0, wake: -1, own: `it ${reason}` });
    while (readSync(0, Buffer.alloc(1), 0, 1, null) > 0);
  }
  writeSync(2, `squall: this program ${reason}\n`);
  process.exit(EXIT_UNAVAILABLE);
}

/** Runs the program without a part that only observes it.
 * @param {string} part @param {string} reason */
function leaveOut(part, reason) {
  parts.splice(parts.indexOf(part), 1);
  if (part === "recorder" && !parts.includes("service")) {
    sendToTimer({ type: "recording", events: [["stop", `it ${reason}`]] });
  } else {
    require("fs").writeSync(2, `squall: this program ${reason}\n`);
  }
}

/** @param {object} body */
function sendToTimer(body) {
  require("fs").writeSync(1, `${JSON.stringify({ src: "", dest: "timer", body })}\n`);
}

/** Refuses an old Node.js, and tests one that is newer than those that squall knows. */
function checkVersion() {
  const major = Number.parseInt(process.versions.node, 10);
  const runs = `runs on Node.js ${process.versions.node}`;
  if (major < OLDEST_VERSION) {
    const needed = `squall needs Node.js ${OLDEST_VERSION} or later`;
    refuse(`${runs}, but ${needed} (install it from https://nodejs.org)`);
  }

  const [, newest, ...path] = (process.env.SQUALL_SELF_TEST || "").split(" ");
  if (!newest || major <= Number(newest)) return;
  for (const part of parts.filter((name) => name in FEATURES)) {
    const failure = require("./self_test.cjs").findFailure(FEATURES[part], path.join(" "));
    const reason = `${runs}, on which squall's ${FEATURES[part]} failed its self-test: ${failure}`;
    if (failure && (part === "shim" || part === "service")) refuse(reason);
    else if (failure) leaveOut(part, reason);
  }
}

/** Each part wraps the functions of the earlier ones, so the order matters. */
function install() {
  const hasShim = parts.includes("shim");
  const hasFileHooks = parts.includes("file-hooks");
  const syncLog = parts.includes("course-hooks") && process.env.SQUALL_SYNC_LOG;

  if (parts.includes("debugger")) require("./hooks/debugger.cjs").install(hasShim);
  if (isVirtual) require("./hooks/virtual_syncs.cjs").install();
  if (syncLog || hasFileHooks) require("./hooks/file_jobs.cjs").splitWrites();
  if (syncLog) require("./hooks/syncs.cjs").install(syncLog);
  if (hasFileHooks) require("./hooks/checkpoints.cjs").install();
  if (hasFileHooks && process.env.SQUALL_NATIVE_WRITES) {
    require("./hooks/native_writes.cjs").install(hasShim);
  }
  if (hasShim) require("./shim/index.cjs");
  if (parts.includes("service")) require("./service/index.cjs");

  // npm has no shim. It passes the channel and the settings on to the server that it starts.
  const isScriptRunner = parts.includes("service") && !(Symbol.for("squall.service") in globalThis);
  if (parts.includes("recorder") && !isScriptRunner) require("./recorder/index.cjs");
  require("node:module").syncBuiltinESMExports();
}

// Bun and Deno imitate Node.js, but lack the native bindings that the parts replace.
if (!process.versions.bun && !process.versions.deno) {
  checkVersion();
  install();
}

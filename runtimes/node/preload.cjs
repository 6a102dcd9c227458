// Loads the parts that `loader.rs` asks for. NODE_OPTIONS runs this file before the program.
"use strict";

const OLDEST_VERSION = 26;
const EXIT_UNAVAILABLE = 69;

const parts = (process.env.SQUALL_PARTS || "").split(" ");
const isVirtual = parts.includes("shim") || process.env.SQUALL_TURNS === "1";

/** Reports an old Node.js, and exits. Every version must be able to parse this file. */
function refuseVersion() {
  const { readSync, writeSync } = require("fs");
  const reason =
    `runs on Node.js ${process.versions.node}, but squall needs Node.js ${OLDEST_VERSION} or ` +
    "later (install it from https://nodejs.org)";

  // A shim reports an escape, and waits for squall to stop the program.
  if (parts.includes("service")) {
    writeSync(0, `${reason.length} escape\n${reason}`);
    readSync(0, Buffer.alloc(1), 0, 1, null);
  } else if (parts.includes("shim")) {
    const body = { type: "turn", read: 0, wake: -1, own: `it ${reason}` };
    writeSync(1, `${JSON.stringify({ src: "", dest: "timer", body })}\n`);
    while (readSync(0, Buffer.alloc(1), 0, 1, null) > 0);
  }
  writeSync(2, `squall: this program ${reason}\n`);
  process.exit(EXIT_UNAVAILABLE);
}

// Bun and Deno report the version of Node.js that they imitate.
const isNodeJs = !process.versions.bun && !process.versions.deno;
if (isNodeJs && Number.parseInt(process.versions.node, 10) < OLDEST_VERSION) refuseVersion();

// Each part wraps the functions of the earlier ones, so the order matters.
if (parts.includes("debugger")) require("./hooks/debugger.cjs").install(parts.includes("shim"));
if (isVirtual) require("./hooks/virtual_syncs.cjs").install();
const syncLog = parts.includes("course-hooks") && process.env.SQUALL_SYNC_LOG;
if (syncLog || parts.includes("file-hooks")) require("./hooks/write_file.cjs").install();
if (syncLog) require("./hooks/syncs.cjs").install(syncLog);
if (parts.includes("file-hooks")) require("./hooks/checkpoints.cjs").install();
if (parts.includes("file-hooks") && process.env.SQUALL_NATIVE_WRITES) {
  require("./hooks/native_writes.cjs").install(parts.includes("shim"));
}
if (parts.includes("shim")) require("./shim/index.cjs");
if (parts.includes("service")) require("./service/index.cjs");
// npm has no shim. It passes the channel and the settings on to the server that it starts.
const isScriptRunner = parts.includes("service") && !(Symbol.for("squall.service") in globalThis);
if (parts.includes("recorder") && !isScriptRunner) require("./recorder/index.cjs");
require("node:module").syncBuiltinESMExports();

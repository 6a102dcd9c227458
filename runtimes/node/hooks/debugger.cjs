// Opens the inspector for `squall replay --step`. `debugging.rs` describes the report.
"use strict";

const fs = require("node:fs");
const { isMainThread } = require("node:worker_threads");

const { hook } = require("../patches.cjs");

const POLL_INTERVAL_MS = 1;

/** The inspector cannot interrupt the shim's blocking read, but it can interrupt `Atomics.wait`. */
function pollStandardInput() {
  const { wait } = Atomics;
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));

  // Creating the stream makes the descriptor non-blocking.
  void process.stdin;
  hook(fs, "readSync", (real, fd, ...args) => {
    for (;;) {
      try {
        return real(fd, ...args);
      } catch (error) {
        if (fd !== 0 || /** @type {NodeJS.ErrnoException} */ (error).code !== "EAGAIN") throw error;
        wait(cell, 0, 0, POLL_INTERVAL_MS);
      }
    }
  });
}

/** Must run before the shim is installed. @param {boolean} hasShim */
function install(hasShim) {
  const reportPath = process.env.SQUALL_DEBUGGER;
  if (!reportPath || !isMainThread) return;

  // The user may have opened it with `--inspect`.
  const inspector = require("node:inspector");
  if (!inspector.url()) inspector.open(0, "127.0.0.1");
  const address = new URL(String(inspector.url())).host;
  fs.writeFileSync(reportPath, JSON.stringify({ kind: "inspector", address }));

  if (hasShim) pollStandardInput();
}

module.exports = { install };

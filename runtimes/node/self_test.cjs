// Asks squall whether a feature works on a version of Node.js that it does not list.
"use strict";

const { binding } = require("./patches.cjs");

/** Returns the reason why the feature cannot be used, or else nothing.
 * @param {string} feature @param {string} squall */
function findFailure(feature, squall) {
  if (!squall) return "only the squall command can test it";

  // `child_process` would load `net` before the servers' shim has replaced its binding.
  const output = { type: "pipe", readable: false, writable: true };
  const result = binding("spawn_sync").spawn({
    file: squall,
    args: [squall, "__self-test", "node", feature, process.execPath],
    envPairs: Object.entries(process.env).map(([name, value]) => `${name}=${value}`),
    stdio: [{ type: "ignore" }, { ...output }, { ...output }],
  });
  const reason = (result.output ?? []).join(" ").trim().replace(/\s+/g, " ");
  return reason || (result.status === 0 ? "" : "the self-test was interrupted");
}

module.exports = { findFailure };

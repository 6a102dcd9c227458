// Runs an unmodified server in virtual time. `runtimes/services.md` specifies the protocol.
//
// The parts replace the native bindings below `net`, `dgram`, `dns` and `fs`, so validation,
// buffering and error messages remain those of Node.js. Those modules copy their bindings and
// `setImmediate` when they are loaded, so each part must be installed before its module loads.
"use strict";

/** Returns whether this process is npm, about to run a script. The script inherits the channel. */
function isScriptRunner() {
  const [, program = "", ...args] = process.argv;
  const command = args.find((argument) => !argument.startsWith("-")) ?? "";
  return /\/npm(-cli\.js)?$/.test(program) && ["start", "run", "run-script"].includes(command);
}

/** Keeps compiled code between a server's many start-ups. Returns a function that saves it. */
function enableCompileCache() {
  const modules = Object(require("node:module"));
  const directory = process.env.SQUALL_COMPILE_CACHE;
  if (!directory) return () => {};
  modules.enableCompileCache(directory);
  return modules.flushCompileCache;
}

function install() {
  const saveCompiledCode = enableCompileCache();
  const originalFileFunctions = { ...require("../patches.cjs").binding("fs") };
  const channel = require("./channel.cjs");
  const loop = require("./loop.cjs");
  const timers = require("../shim/timers.cjs");
  timers.useImmediates(loop);
  timers.install();

  const clocks = require("../shim/clocks.cjs");
  const randomness = require("../shim/randomness.cjs");
  const machine = require("./machine.cjs");
  machine.install();
  require("../shim/measurements.cjs").install();
  clocks.install();
  randomness.install();
  for (const part of [timers, clocks]) part.begin(globalThis);

  // Node.js would save the code when it exits, but a server is always killed.
  loop.install(saveCompiledCode);
  require("./runtime.cjs").install();
  const escapes = require("./escapes.cjs");
  escapes.install();
  require("./files.cjs").install();
  require("./directories.cjs").install();
  require("./async_files.cjs").install();
  const fileJobs = require("../hooks/file_jobs.cjs");
  fileJobs.splitReads();
  fileJobs.splitWrites();
  escapes.refuseUnknownFileFunctions(originalFileFunctions);
  require("./dns.cjs").install();
  require("./udp.cjs").install();
  require("./tcp.cjs").install();
  require("./http.cjs").install();

  const value = { onCall: channel.onCall, record: channel.record };
  Object.defineProperty(globalThis, Symbol.for("squall.service"), { value });

  const begin = () => {
    machine.begin(channel.start(randomness.mixSeed));
    timers.restart();
    clocks.restart();
    randomness.begin(globalThis);
    require("./data_directory.cjs").begin();
    require("./file_times.cjs").begin();
    require("./handle.cjs").begin();
  };
  begin();
  if (process.env.SQUALL_REUSE) require("./reuse.cjs").install(begin);
}

if (isScriptRunner()) {
  // Otherwise npm would contact its registry.
  process.env.npm_config_update_notifier = "false";
} else if (require("node:worker_threads").isMainThread) {
  install();
}

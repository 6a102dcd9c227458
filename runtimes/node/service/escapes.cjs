// Detects the operations that a node may perform, but that would take a server outside its
// simulated machine.
"use strict";

const { binding } = require("../patches.cjs");
const shared = require("../shim/escapes.cjs");
const { reportEscape } = require("./channel.cjs");

const { optionalModule, refuse } = shared;

/** The functions of the file binding that change nothing, and have no asynchronous form. */
const HARMLESS_FILE_FUNCTIONS = [
  ...["cpSyncCheckPaths", "existsSync", "getFormatOfExtensionlessFile", "internalModuleStat"],
  ...["legacyMainResolve", "FSReqCallback", "FileHandle", "StatWatcher"],
];

/** These take effect before the program's first statement. */
function refuseLoaders() {
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
  if (/\/tsx(\/dist\/cli\.[cm]?js)?$/.test(process.argv[1] ?? "") || /[ =]tsx\b/.test(options)) {
    reportEscape("runs tsx and its subprocess (use `node FILE.ts` instead)");
  }
  if (/--(experimental-)?loader\b/.test(options)) {
    reportEscape("uses a module loader, which runs in a worker thread");
  }
}

function refuseSockets() {
  refuse(binding("pipe_wrap").Pipe.prototype, ["open"], "uses a pipe that it has inherited");
  refuse(binding("js_stream"), ["JSStream"], "uses TLS or HTTP/2");
  refuse(binding("inspector"), ["open"], "opens the inspector's port");
}

function refuseNativeFiles() {
  refuse(require("node:fs"), ["openAsBlob", "openAsBlobSync"], "reads a file as a Blob");

  // SQLite makes its own system calls.
  refuse(optionalModule("node:sqlite"), ["DatabaseSync", "Database"], "uses SQLite");
}

function install() {
  shared.install();
  refuseLoaders();
  refuseSockets();
  refuseNativeFiles();
}

/** Refuses each function of the file binding that the shim has left as it was. Any release of
 * Node.js can add one, which would change files without a report.
 * @param {Record<string, unknown>} original the binding's members before the shim */
function refuseUnknownFileFunctions(original) {
  const native = binding("fs");
  for (const [name, member] of Object.entries(original)) {
    if (typeof member !== "function" || native[name] !== member) continue;
    if (HARMLESS_FILE_FUNCTIONS.includes(name)) continue;

    // `fs` has already copied the class of a job.
    const reason = `calls Node.js's native file function ${name}`;
    if (name.endsWith("Job")) refuse(member.prototype, ["run"], reason);
    else refuse(native, [name], reason);
  }
}

module.exports = { install, refuseUnknownFileFunctions };

// Logs how much of each file is durable. `sync_log.rs` describes the records.
//
// The hooks are in the native binding, where all forms of `fs` end. So they record the calls that
// Node.js makes, after it has checked and interpreted the program's arguments.
"use strict";

const fs = require("node:fs");

const { binding, hook } = require("../patches.cjs");

const { closeSync, fstatSync, lstatSync, openSync, readdirSync, statSync, writeSync } = fs;
const { O_DSYNC, O_RDWR, O_SYNC, O_WRONLY } = fs.constants;
const native = binding("fs");
let log = -1;
let hasFiles = false;
/** @type {(isAsynchronous: boolean) => void} */
let beforeSync = () => {};

/** @param {string} kind @param {number | string | Buffer} file @param {number} [length] */
function record(kind, file, length) {
  try {
    const options = /** @type {const} */ ({ bigint: true });
    const status = typeof file === "number" ? fstatSync(file, options) : statSync(file, options);
    if (!status.isFile() && !status.isDirectory()) return;
    hasFiles = true;
    writeSync(log, `${kind} ${status.ino} ${length ?? status.size}\n`);
  } catch {
    // The program's own call reports a bad argument.
  }
}

/** Returns the records about an entry of the data directory, and everything below it.
 * @param {string} data @param {string} path @returns {string} */
function listNames(data, path) {
  const status = lstatSync(`${data}/${path}`, { bigint: true });
  const names = status.isDirectory() ? readdirSync(`${data}/${path}`) : [];
  const below = names.map((name) => listNames(data, `${path}/${name}`));
  return `name ${status.ino} 0 ${path}\n${below.join("")}`;
}

/** @param {string} data */
function recordCheckpoint(data) {
  writeSync(log, `checkpoint 0 0\n${listNames(data, ".")}`);
}

/** @param {number} fd @param {number} flags */
function recordOpen(fd, flags) {
  if (log < 0 || !(flags & (O_WRONLY | O_RDWR))) return;
  record(flags & (O_SYNC | O_DSYNC) ? "synchronous" : "open", fd);
}

/** Observes the result of a native function, whichever form its caller uses.
 * @param {string} name @param {(result: any, ...args: any[]) => void} observe */
function afterSuccess(name, observe) {
  hook(native, name, (real, ...args) => {
    const request = args.at(-1);
    /** @param {unknown} result */
    const pass = (result) => {
      observe(result, ...args);
      return result;
    };

    if (request === native.kUsePromises) return real(...args).then(pass);
    if (!request?.oncomplete) return pass(real(...args));
    hook(request, "oncomplete", (complete, ...results) => {
      if (!results[0]) pass(results[1]);
      complete(...results);
    });
    return real(...args);
  });
}

function hookFiles() {
  afterSuccess("open", (fd, _path, flags) => recordOpen(fd, flags));
  afterSuccess("openFileHandle", (handle, _path, flags) => recordOpen(handle.fd, flags));
  afterSuccess("mkstemp", ([, file]) => record("open", file.fd ?? file));
  afterSuccess("copyFile", (_result, _source, target) => record("open", target, 0));

  // These are recorded at once. A write that follows without waiting may reach the file first.
  hook(native, "ftruncate", (real, ...args) => {
    record("open", args[0], args[1]);
    return real(...args);
  });
  for (const name of ["fsync", "fdatasync"]) {
    hook(native, name, (real, ...args) => {
      beforeSync(args.length > 1);
      record("sync", args[0]);
      return real(...args);
    });
  }

  // Node.js writes a string in one native call, but a buffer with the functions above.
  hook(native, "writeFileUtf8", (real, file, text, flag, mode) => {
    if (typeof file === "number") return real(file, text, flag, mode);
    return fs.writeFileSync(file, Buffer.from(text), { flag, mode });
  });
}

/** Another program may sync a file that this one has written. */
function hookPrograms() {
  let childProcess;
  try {
    childProcess = require("node:child_process");
  } catch {
    // In the browser, a program cannot start another one.
    return;
  }

  for (const name of ["execFile", "execFileSync", "execSync", "spawn", "spawnSync"]) {
    hook(childProcess, name, (real, ...args) => {
      if (hasFiles) writeSync(log, "untracked-all 0 0\n");
      return real(...args);
    });
  }
}

/** Opens the log. A launcher calls this again for each copy. @param {string} path */
function begin(path) {
  if (log >= 0) closeSync(log);
  // The log must not have a record about itself.
  log = -1;
  log = openSync(path, "a");
}

/** Sets the function that runs before each sync. @param {typeof beforeSync} handler */
function onSync(handler) {
  beforeSync = handler;
}

/** @param {string} path */
function install(path) {
  begin(path);
  Reflect.set(process, Symbol.for("squall.syncs"), { begin, onSync, recordCheckpoint });
  hookFiles();
  hookPrograms();
}

module.exports = { install };

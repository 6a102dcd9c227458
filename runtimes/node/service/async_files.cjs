// Performs the asynchronous file operations in the I/O phase of the virtual event loop.
//
// An operation takes effect only then, so a response that does not await it can overtake it. The
// native signatures of the synchronous operations differ between versions of Node.js, so this file
// calls the public ones.
"use strict";

const fs = { ...require("node:fs") };

const { binding, wrap } = require("./bindings.cjs");
const { hideRealPath } = require("./data_directory.cjs");
const { beginSync } = require("./files.cjs");
const loop = require("./loop.cjs");

/** @typedef {(error: unknown, result?: unknown) => void} Callback */

const native = binding("fs");
/** The result of the latest synchronous call of the binding. @type {any} */
let nativeResult;

/** Returns the native result behind a public function's result. `stat` reuses its array.
 * @param {unknown} result */
const unconverted = (result) => result && nativeResult.slice();

/** The public functions that take the same arguments as the native ones. */
const DIRECT = [
  ...["access", "close", "copyFile", "fchmod", "fchown", "ftruncate", "futimes", "chmod", "chown"],
  ...["lchown", "link", "lutimes", "open", "read", "readlink", "rename", "rmdir", "unlink"],
  "utimes",
];

/** The other operations, with their native arguments and results.
 * @type {Record<string, (...args: any[]) => unknown>} */
const ADAPTED = {
  fstat: (fd, bigint) => unconverted(fs.fstatSync(fd, { bigint })),
  lstat: (path, bigint) => unconverted(fs.lstatSync(path, { bigint })),
  stat: (path, bigint, throwIfNoEntry = true) =>
    unconverted(fs.statSync(path, { bigint, throwIfNoEntry })),
  statfs: (path, bigint) => unconverted(fs.statfsSync(path, { bigint })),
  mkdir: (path, mode, recursive) => fs.mkdirSync(path, { mode, recursive }),
  mkdtemp: (...args) => native.mkdtemp(...args),
  openFileHandle: (path, flags, mode) => new FileHandle(fs.openSync(path, flags, mode)),
  readBuffers: fs.readvSync,
  readdir: (path, encoding, withFileTypes) =>
    unconverted(fs.readdirSync(path, { encoding, withFileTypes })),
  readdirRecursive: (...args) => native.readdirRecursive(...args),
  realpath: fs.realpathSync.native,
  symlink: (target, path) => fs.symlinkSync(target, path),
  writeBuffer: fs.writeSync,
  writeBuffers: fs.writevSync,
  writeString: fs.writeSync,
};

/** @param {() => unknown} operation @param {Callback} callback */
function perform(operation, callback) {
  loop.complete(() => {
    let result;
    try {
      result = operation();
    } catch (error) {
      return callback(error);
    }
    if (result === undefined) callback(null);
    else callback(null, result);
  });
}

/** Other callbacks run while the sync is in progress.
 * @param {number} fd @param {string} syscall @param {Callback} callback */
function performSync(fd, syscall, callback) {
  /** @type {() => number} */
  let advance;
  const resume = () => {
    let delay;
    try {
      advance ??= beginSync(fd, syscall);
      delay = advance();
    } catch (error) {
      return callback(error);
    }
    if (delay > 0) loop.after(delay, resume);
    else callback(null);
  };
  loop.complete(resume);
}

/** @param {(callback: Callback) => void} start */
const toPromise = (start) =>
  new Promise((resolve, reject) => {
    start((error, result) => (error ? reject(error) : resolve(result)));
  });

/** The native class closes its file in the thread pool, or during a garbage collection. */
class FileHandle {
  /** @param {number} fd */
  constructor(fd) {
    this.fd = fd;
  }

  close() {
    return toPromise((callback) => perform(() => this.closeSync(), callback));
  }

  closeSync() {
    fs.closeSync(this.releaseFD());
  }

  releaseFD() {
    const { fd } = this;
    this.fd = -1;
    return fd;
  }

  getAsyncId() {
    return 0;
  }
}

/** @param {unknown} argument */
const isRequest = (argument) =>
  argument === native.kUsePromises || argument instanceof native.FSReqCallback;

/** @param {Function} operation @param {unknown[]} args */
function callSynchronously(operation, args) {
  try {
    nativeResult = operation.apply(native, args);
    return nativeResult;
  } catch (error) {
    throw hideRealPath(error);
  }
}

/** Diverts the asynchronous calls of a native function.
 * @param {string} name @param {(args: any[], callback: Callback) => void} start */
function divert(name, start) {
  wrap(native, name, (operation) => (...args) => {
    const index = args.findIndex(isRequest);
    if (index < 0) return callSynchronously(operation, args);

    const [request] = args.splice(index, 1);
    if (request === native.kUsePromises) return toPromise((callback) => start(args, callback));
    return start(args, (...results) => request.oncomplete(...results));
  });
}

function install() {
  const direct = DIRECT.map((name) => [name, Reflect.get(fs, `${name}Sync`)]);
  for (const [name, operation] of [...direct, ...Object.entries(ADAPTED)]) {
    divert(name, (args, callback) => perform(() => operation(...args), callback));
  }
  for (const name of ["fsync", "fdatasync"]) {
    divert(name, ([fd], callback) => performSync(fd, name, callback));
  }
}

module.exports = { install };

// Performs the asynchronous file operations in the I/O phase of the virtual event loop.
//
// An operation takes effect only then, so a response that does not await it can overtake it. It is
// the same native function, called without its request, so Node.js converts the result itself.
"use strict";

const { closeSync, writeSync } = require("node:fs");

const { binding, hook } = require("../patches.cjs");
const { hideRealPath } = require("./data_directory.cjs");
const { throwIfInvalid } = require("./errors.cjs");
const { beginSync, real } = require("./files.cjs");
const loop = require("./loop.cjs");

/** @typedef {(error: unknown, result?: unknown) => void} Callback */
/** @typedef {(...args: any[]) => any} Operation */

const native = binding("fs");

/** The native functions whose synchronous form only lacks the request. */
const DIRECT = [
  ...["access", "chmod", "chown", "close", "copyFile", "fchmod", "fchown", "ftruncate", "futimes"],
  ...["lchown", "link", "lutimes", "mkdir", "mkdtemp", "open", "read", "readBuffers", "readdir"],
  ...["readdirRecursive", "readlink", "realpath", "rename", "rmdir", "symlink", "unlink", "utimes"],
  ...["mkstemp", "writeBuffers"],
];

/** The others. All forms of `stat` reuse one array, and a write does not throw its error.
 * @type {Record<string, Operation>} */
const ADAPTED = {
  fstat: (fd, bigint) => native.fstat(fd, bigint, undefined, false).slice(),
  lstat: (path, bigint) => native.lstat(path, bigint, undefined, true).slice(),
  stat: (path, bigint, throwIfNoEntry = true) =>
    native.stat(path, bigint, undefined, throwIfNoEntry)?.slice(),
  statfs: (path, bigint) => native.statfs(path, bigint).slice(),
  openFileHandle: (path, flags, mode) => new FileHandle(native.open(path, flags, mode)),
  writeBuffer: writeSync,
  writeString: writeSync,
};

/** Native code checks some arguments, and throws before it starts an operation. Each of these makes
 * the same check, without an effect. @type {Record<string, Operation>} */
const CHECKS = {
  access: (_path, mode) => native.access("", mode),
  copyFile: (_source, _target, mode) => real.copyFile.call(native, "", "", mode),
};
/** The functions whose first argument is a descriptor, which native code checks too. */
const TAKE_DESCRIPTOR = [
  ...["close", "fchmod", "fchown", "fdatasync", "fstat", "fsync", "ftruncate", "futimes"],
  ...["read", "readBuffers", "writeBuffer", "writeBuffers", "writeString"],
];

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
    closeSync(this.releaseFD());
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

/** @param {string} name @param {any[]} args */
function checkArguments(name, args) {
  if (name in CHECKS) throwIfInvalid(() => CHECKS[name](...args));

  const [fd] = args;
  const isPlain = typeof fd === "number" && fd >= 0 && (fd | 0) === fd;
  if (!isPlain && TAKE_DESCRIPTOR.includes(name)) throwIfInvalid(() => ADAPTED.fstat(fd, false));
}

/** Diverts the asynchronous calls of a native function.
 * @param {string} name @param {(args: any[], callback: Callback) => void} start */
function divert(name, start) {
  hook(native, name, (operation, ...args) => {
    const index = args.findIndex(isRequest);
    if (index < 0) {
      try {
        return operation(...args);
      } catch (error) {
        throw hideRealPath(error);
      }
    }

    const [request] = args.splice(index, 1);
    checkArguments(name, args);
    if (request === native.kUsePromises) return toPromise((callback) => start(args, callback));
    return start(args, (...results) => {
      if (typeof request.oncomplete === "function") request.oncomplete(...results);
    });
  });
}

function install() {
  for (const name of [...DIRECT, ...Object.keys(ADAPTED)]) {
    /** @type {Operation} */
    const operation = ADAPTED[name] ?? ((...args) => native[name](...args));
    divert(name, (args, callback) => perform(() => operation(...args), callback));
  }
  for (const name of ["fsync", "fdatasync"]) {
    divert(name, ([fd], callback) => performSync(fd, name, callback));
  }

  // For a promise, the native function returns a handle instead of a descriptor.
  hook(native, "mkstemp", (create, ...args) => {
    const result = create(...args);
    if (args.at(-1) !== native.kUsePromises) return result;
    return result.then((/** @type {any[]} */ [path, fd]) => [path, new FileHandle(fd)]);
  });
}

module.exports = { install };

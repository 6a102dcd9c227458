// Reports each change of a file, and replaces each sync.
//
// All forms of `fs` end in the synchronous functions of one native binding, because
// `async_files.cjs` performs the asynchronous operations with them.
"use strict";

const fs = require("node:fs");
const { resolve } = require("node:path");

const { binding, hook } = require("../patches.cjs");
const scheduler = require("../shim/scheduler.cjs");
const channel = require("./channel.cjs");
const { fileError } = require("./errors.cjs");
const times = require("./file_times.cjs");

const { O_APPEND, O_CREAT, O_DSYNC, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = fs.constants;
const { closeSync, fstatSync, openSync, writeSync } = fs;
const STANDARD_ERROR = 2;

/** A file that is open for writing. Its position is NaN if that is unknown.
 * @typedef {{inode: bigint, flags: number, position: number}} OpenFile */

const native = binding("fs");
/** The native functions before they are replaced. @type {Record<string, Function>} */
const real = { ...native };
/** @type {Map<number, OpenFile>} */
const openFiles = new Map();

/** @param {string | Uint8Array} path */
const absolute = (path) => resolve(typeof path === "string" ? path : Buffer.from(path).toString());

/** A write stores its error in its last argument instead of throwing it.
 * @param {any[]} args */
const hasFailed = (args) => args.at(-1)?.errno !== undefined;

/** Asks whether a path may change, and throws the disk's error if not.
 * @param {string} syscall @param {string} path */
function beginChange(syscall, path) {
  const { status } = channel.call("change", path);
  if (status !== "ok") throw fileError(status, syscall, path);
}

/** Reports the calls of a function that changes the path in one of its arguments.
 * @param {string} name @param {number} pathIndex @param {string} syscall */
function reportPathChanges(name, pathIndex, syscall = name) {
  hook(native, name, (operation, ...args) => {
    const path = absolute(args[pathIndex]);
    beginChange(syscall, path);
    const result = operation(...args);
    times.touchPath(path);
    channel.call("changed", path);
    return result;
  });
}

function reportRenames() {
  hook(native, "rename", (rename, ...args) => {
    const paths = args.slice(0, 2).map(absolute);
    for (const path of paths) beginChange("rename", path);
    rename(...args);
    channel.call("renamed", paths.join("\0"));
  });
}

function reportOpening() {
  hook(native, "open", (open, ...args) => {
    const path = absolute(args[0]);
    const flags = args[1];
    if (/^\/dev\/u?random$/.test(path)) channel.reportEscape(`reads ${path}`);
    if (path === "/dev/stdin" || path === "/dev/fd/0") args[0] = "/dev/null";
    if (!(flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC))) return open(...args);

    beginChange("open", path);
    const fd = open(...args);
    const status = fstatSync(fd, { bigint: true });
    if (status.isFile() && flags & (O_WRONLY | O_RDWR)) {
      openFiles.set(fd, { inode: status.ino, flags, position: 0 });
    }
    if (status.size === 0n) times.touch(status.ino);
    channel.call("changed", path);
    return fd;
  });

  hook(native, "close", (close, ...args) => {
    openFiles.delete(args[0]);
    return args[0] === 0 ? undefined : close(...args);
  });
}

/** @param {OpenFile} file @param {string} syscall */
function beginWrite(file, syscall) {
  const { status } = channel.call(`write ${file.inode}`);
  if (status !== "ok") throw fileError(status, syscall);
}

/** Returns whether an operation ignores the position of its file. @param {unknown} position */
const isExplicit = (position) =>
  (Number.isSafeInteger(position) || typeof position === "bigint") && Number(position) >= 0;

/** Returns the offset of a completed write, or NaN, and advances the file's position.
 * @param {number} fd @param {OpenFile} file @param {number} count @param {unknown} position */
function locateWrite(fd, file, count, position) {
  if (isExplicit(position)) {
    // With O_APPEND, Linux ignores the position, but macOS does not.
    return file.flags & O_APPEND ? NaN : Number(position);
  }
  file.position = file.flags & O_APPEND ? fstatSync(fd).size : file.position + count;
  return file.position - count;
}

/** @param {string} name @param {number} positionIndex */
function reportWrites(name, positionIndex) {
  hook(native, name, (write, ...args) => {
    const file = openFiles.get(args[0]);
    if (!file) {
      if (args[0] === 0 && !channel.isTransferring()) throw fileError("EBADF", "write");
      return write(...args);
    }

    beginWrite(file, "write");
    const count = write(...args);
    if (hasFailed(args) || count === 0) return count;

    const offset = locateWrite(args[0], file, count, args[positionIndex]);
    const isDurable = Number((file.flags & (O_SYNC | O_DSYNC)) !== 0);
    times.touch(file.inode);
    channel.call(`written ${file.inode} ${count} ${offset >= 0 ? offset : -1} ${isDurable}`);
    return count;
  });
}

function reportTruncation() {
  hook(native, "ftruncate", (truncate, ...args) => {
    const file = openFiles.get(args[0]);
    if (file) beginWrite(file, "ftruncate");
    truncate(...args);
    if (!file) return;

    times.touch(file.inode);
    channel.call(`written ${file.inode} 0 -1 0`);
  });
}

/** Follows the position of a file, and presents the channel as an empty standard input.
 * @param {string} name @param {number} positionIndex */
function trackReads(name, positionIndex) {
  hook(native, name, (read, ...args) => {
    if (args[0] === 0 && !channel.isTransferring()) return 0;
    const count = read(...args);
    const file = openFiles.get(args[0]);
    if (file && !isExplicit(args[positionIndex])) file.position += count;
    return count;
  });
}

/** Splits the functions that open, use and close a file in one native call. */
function splitWholeFileOperations() {
  /** @template T @param {any} file a path or a descriptor @param {number} flags
   * @param {number | undefined} mode @param {(fd: number) => T} use */
  function withDescriptor(file, flags, mode, use) {
    if (typeof file === "number") return use(file);
    const fd = openSync(file, flags, mode);
    try {
      return use(fd);
    } finally {
      closeSync(fd);
    }
  }

  hook(native, "writeFileUtf8", (writeAll, file, text, flags, mode) => {
    if (typeof file === "number" && file < 0) return writeAll(file, text, flags, mode);
    const bytes = Buffer.from(text);
    return withDescriptor(file, flags, mode, (fd) => {
      for (let written = 0; written < bytes.length; ) written += writeSync(fd, bytes, written);
    });
  });

  hook(native, "readFileUtf8", (read, file, flags) => {
    if (file === 0) return "";
    return withDescriptor(file, flags, undefined, (fd) => {
      const openFile = openFiles.get(fd);
      if (openFile) openFile.position = NaN;
      return read(fd, flags);
    });
  });
}

/** Begins a sync. Each call of the result returns a delay in µs, or 0 once the sync is complete.
 * @param {number} fd @param {string} syscall @returns {() => number} */
function beginSync(fd, syscall) {
  let inode = openFiles.get(fd)?.inode;
  try {
    inode ??= fstatSync(fd, { bigint: true }).ino;
  } catch {
    // The real function reports an invalid descriptor.
    real[syscall].call(native, fd);
  }
  if (fd <= STANDARD_ERROR) return () => 0;

  let isRepeated = 0;
  return () => {
    const { status, values } = channel.call(`sync ${inode} ${isRepeated}`);
    if (status !== "ok") throw fileError(status, syscall);
    isRepeated = 1;
    return Number(values[0] ?? 0);
  };
}

function install() {
  times.install();
  reportOpening();
  reportRenames();
  reportTruncation();
  for (const name of ["mkdir", "rmdir", "unlink"]) reportPathChanges(name, 0);
  for (const name of ["link", "symlink"]) reportPathChanges(name, 1);
  for (const name of ["copyFile", "cpSyncOverrideFile"]) reportPathChanges(name, 1, "copyfile");
  reportWrites("writeBuffer", 4);
  reportWrites("writeBuffers", 2);
  reportWrites("writeString", 2);
  trackReads("read", 4);
  trackReads("readBuffers", 2);
  splitWholeFileOperations();

  for (const name of ["fsync", "fdatasync"]) {
    hook(native, name, (_real, fd) => {
      const advance = beginSync(fd, name);
      for (let delay = advance(); delay > 0; delay = advance()) scheduler.block(delay);
    });
  }
}

module.exports = { beginSync, install, real };

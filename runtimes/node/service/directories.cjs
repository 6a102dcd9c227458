// Splits the native operations on directory trees into the system calls that `files.cjs` reports,
// and replaces those whose results depend on the real machine.
"use strict";

const { randomInt } = require("node:crypto");
const fs = require("node:fs");
const { join } = require("node:path");
const { promisify } = require("node:util");

const { binding, hook } = require("../patches.cjs");
const { fileError, throwIfInvalid } = require("./errors.cjs");
const loop = require("./loop.cjs");

const NAME_CHARACTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const RANDOM_NAME_LENGTH = 6;

const { O_CREAT, O_EXCL, O_RDWR } = fs.constants;
const { existsSync, lstatSync, mkdirSync, opendirSync, openSync, readdirSync } = fs;
const { rmdirSync, statSync, unlinkSync } = fs;
const native = binding("fs");

/** @param {typeof lstatSync} stat @param {fs.PathLike} path */
function isDirectory(stat, path) {
  try {
    return stat(path).isDirectory();
  } catch {
    return false;
  }
}

/** @param {string} path */
function removeTree(path) {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (!status) return;
  if (!status.isDirectory()) return unlinkSync(path);
  for (const name of readdirSync(path)) removeTree(join(path, name));
  rmdirSync(path);
}

/** Creates an entry whose name follows from the seed. Returns its path and the result of `create`.
 * @template T @param {Function} real the native function @param {string | Buffer} prefix
 * @param {BufferEncoding | "buffer"} encoding @param {(path: Buffer) => T} create
 * @returns {[string | Buffer, T]} */
function createTemporary(real, prefix, encoding, create) {
  const draw = () => NAME_CHARACTERS[randomInt(NAME_CHARACTERS.length)];
  for (;;) {
    const name = Array.from({ length: RANDOM_NAME_LENGTH }, draw).join("");
    const path = Buffer.concat([Buffer.from(prefix), Buffer.from(name)]);
    if (existsSync(path)) continue;

    // The real function reports a directory that cannot be used.
    if (!isDirectory(statSync, join(path.toString(), ".."))) real(prefix, encoding);
    return [encoding === "buffer" ? path : path.toString(encoding || "utf8"), create(path)];
  }
}

/** Replaces the native handle of `fs.Dir`, which has the order of the real file system.
 * @param {fs.PathLike} path @param {any} [options] */
function openDirectory(path, options) {
  // The real function checks the arguments, and reports a directory that cannot be read.
  opendirSync(path, options).closeSync();

  const settings = typeof options === "string" ? { encoding: options } : options;
  const entries = readdirSync(path, { encoding: settings?.encoding, withFileTypes: true });
  /** @param {any} entry */
  const nameAndType = (entry) => [entry.name, entry[Object.getOwnPropertySymbols(entry)[0]]];

  /** @template T @param {any} request @param {T} result */
  function finish(request, result) {
    if (request) loop.complete(() => request.oncomplete(null, result));
    return result;
  }

  const handle = {
    /** @param {unknown} _encoding @param {number} count @param {unknown} [request] */
    read: (_encoding, count, request) =>
      finish(request, entries.length > 0 ? entries.splice(0, count).flatMap(nameAndType) : null),
    /** @param {unknown} [request] */
    close: (request) => finish(request, undefined),
  };
  return Reflect.construct(fs.Dir, [handle, path, settings]);
}

function replaceOpendir() {
  hook(fs, "opendirSync", (_real, path, options) => openDirectory(path, options));

  hook(fs, "opendir", (real, ...args) => {
    const [path, options, callback] = typeof args[1] === "function" ? [args[0], {}, args[1]] : args;
    if (typeof callback !== "function") return real(...args);
    throwIfInvalid(() => opendirSync(path, options).closeSync());

    return loop.complete(() => {
      let directory;
      try {
        directory = openDirectory(path, options);
      } catch (error) {
        // Only the asynchronous form names the path.
        return callback(fileError(Object(error).code, "opendir", String(path)));
      }
      callback(null, directory);
    });
  });
  fs.promises.opendir = promisify(fs.opendir);
}

/** With a filter, Node.js copies a tree in JavaScript, one file at a time. */
function splitCopies() {
  for (const [owner, name] of /** @type {const} */ ([
    [fs, "cp"],
    [fs, "cpSync"],
    [fs.promises, "cp"],
  ])) {
    hook(owner, name, (copy, source, target, ...rest) => {
      const isOmitted = typeof rest[0] === "function" && owner === fs && name === "cp";
      const [options = {}, ...others] = isOmitted ? [undefined, ...rest] : rest;
      const isValid = typeof options === "object" && options !== null && !Array.isArray(options);
      if (!isValid || options.filter !== undefined) return copy(source, target, ...rest);
      return copy(source, target, { ...options, filter: () => true }, ...others);
    });
  }
}

function install() {
  // Most programs make sure that their directory exists at each start, which changes nothing.
  hook(native, "mkdir", (mkdir, ...args) => {
    const [path, , isRecursive] = args;
    return isRecursive && isDirectory(statSync, path) ? undefined : mkdir(...args);
  });
  hook(native, "rmSync", (remove, ...args) => {
    const [path, , isRecursive] = args;
    if (isDirectory(lstatSync, path) && !isRecursive) return remove(...args);
    return removeTree(Buffer.from(path).toString());
  });

  hook(native, "mkdtemp", (real, prefix, encoding) => {
    return createTemporary(real, prefix, encoding, (path) => mkdirSync(path, 0o700))[0];
  });
  hook(native, "mkstemp", (real, prefix, encoding) => {
    const flags = O_RDWR | O_CREAT | O_EXCL;
    return createTemporary(real, prefix, encoding, (path) => openSync(path, flags, 0o600));
  });
  replaceOpendir();
  splitCopies();
}

module.exports = { install };

// Splits the native operations on directory trees into the system calls that `files.cjs` reports,
// and replaces those whose results depend on the real machine.
"use strict";

const { randomInt } = require("node:crypto");
const fs = require("node:fs");
const { dirname, join } = require("node:path");

const { binding, wrap } = require("./bindings.cjs");
const { absolute } = require("./files.cjs");
const loop = require("./loop.cjs");

const NAME_CHARACTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const RANDOM_NAME_LENGTH = 6;

const { existsSync, lstatSync, mkdirSync, readdirSync, rmdirSync, statSync, unlinkSync } = fs;
const native = binding("fs");

/** Returns the first directory that it has created. @param {string} path @param {number} mode
 * @returns {string | undefined} */
function createTree(path, mode) {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory()) return undefined;
  const first = existsSync(dirname(path)) ? undefined : createTree(dirname(path), mode);
  mkdirSync(path, mode);
  return first ?? path;
}

/** @param {string} path */
function removeTree(path) {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (!status) return;
  if (!status.isDirectory()) return unlinkSync(path);
  for (const name of readdirSync(path)) removeTree(join(path, name));
  rmdirSync(path);
}

/** @param {string | Buffer} prefix @param {string} [encoding] */
function createTemporary(prefix, encoding) {
  const draw = () => NAME_CHARACTERS[randomInt(NAME_CHARACTERS.length)];
  for (;;) {
    const path = String(prefix) + Array.from({ length: RANDOM_NAME_LENGTH }, draw).join("");
    if (existsSync(path)) continue;
    mkdirSync(path, 0o700);
    return encoding === "buffer" ? Buffer.from(path) : path;
  }
}

/** Replaces the native handle of `fs.Dir`, which has the order of the real file system.
 * @param {fs.PathLike} path @param {any} [options] */
function openDirectory(path, options) {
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
  /** @param {fs.PathLike} path @param {unknown} [options] */
  const opendir = async (path, options) => {
    await new Promise((resolve) => loop.complete(() => resolve(undefined)));
    return openDirectory(path, options);
  };
  Object.assign(fs.promises, { opendir });
  Object.assign(fs, { opendir: require("node:util").callbackify(opendir) });
  Object.assign(fs, { opendirSync: openDirectory });
}

/** With a filter, Node.js copies a tree in JavaScript, one file at a time. */
function splitCopies() {
  for (const [owner, name] of /** @type {const} */ ([
    [fs, "cp"],
    [fs, "cpSync"],
    [fs.promises, "cp"],
  ])) {
    wrap(owner, name, (copy) => (source, target, ...rest) => {
      const options = typeof rest[0] === "function" ? {} : rest.shift();
      return copy(source, target, { ...options, filter: options?.filter ?? (() => true) }, ...rest);
    });
  }
}

function install() {
  wrap(native, "mkdir", (mkdir) => (...args) => {
    const [path, mode, isRecursive] = args;
    return isRecursive ? createTree(absolute(path), mode) : mkdir(...args);
  });
  wrap(native, "rmSync", (remove) => (path, retries, isRecursive, delay) => {
    const isDirectory = lstatSync(path, { throwIfNoEntry: false })?.isDirectory();
    if (isDirectory && !isRecursive) return remove.call(native, path, retries, isRecursive, delay);
    return removeTree(absolute(path));
  });
  native.mkdtemp = createTemporary;
  replaceOpendir();
  splitCopies();
}

module.exports = { install };

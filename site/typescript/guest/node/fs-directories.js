// Operations on names and metadata. They are synchronous, and squall's hooks do not see them.

import { callHost, unsupported } from "../internals.js";
import { constants, toFd, toPath } from "./fs-descriptors.js";

/** The methods that `Stats` and `Dirent` share. */
class Entry {
  #type;

  /** @param {number} mode */
  constructor(mode) {
    this.#type = mode & constants.S_IFMT;
  }

  isFile() {
    return this.#type === constants.S_IFREG;
  }

  isDirectory() {
    return this.#type === constants.S_IFDIR;
  }

  /** A program cannot create links here. */
  isSymbolicLink() {
    return false;
  }
}

/** @param {Record<string, number>} fields @param {boolean} isBigint */
function toStats(fields, isBigint) {
  const stats = new Entry(fields.mode);
  for (const [name, value] of Object.entries(fields)) {
    Reflect.set(stats, name, isBigint ? BigInt(value) : value);
  }
  return Object.assign(stats, { mtime: new Date(fields.mtimeMs), ctime: new Date(fields.ctimeMs) });
}

/** @param {unknown} path */
export function exists(path) {
  const isPath = typeof path === "string" || path instanceof Uint8Array;
  return isPath && callHost("exists", toPath(path));
}

/** @param {number} fd */
export function fstat(fd, { bigint = false } = {}) {
  return toStats(callHost("fstat", toFd(fd)), bigint);
}

/** @param {unknown} path */
function stat(path, { bigint = false, throwIfNoEntry = true } = {}) {
  if (!throwIfNoEntry && !exists(path)) return undefined;
  return toStats(callHost("stat", toPath(path)), bigint);
}

/** @param {unknown} path */
function readdir(path, { withFileTypes = false, recursive = false } = {}) {
  if (recursive) unsupported("fs.readdir with the option recursive");

  const parentPath = toPath(path);
  const names = callHost("scandir", parentPath);
  if (!withFileTypes) return names;

  return names.map((name) => {
    const { mode } = callHost("stat", `${parentPath}/${name}`);
    return Object.assign(new Entry(mode), { name, parentPath });
  });
}

/** With `recursive`, returns the first directory that it has created.
 * @param {unknown} directory @returns {string | undefined} */
function mkdir(directory, { recursive = false } = {}) {
  const path = toPath(directory);
  if (!recursive) return void callHost("mkdir", path);
  if (exists(path) && stat(path)?.isDirectory()) return undefined;

  const parent = path.replace(/\/*[^/]*\/*$/, "");
  const first = parent ? mkdir(parent, { recursive }) : undefined;
  callHost("mkdir", path);
  return first ?? path;
}

/** @param {unknown} target */
function rm(target, { recursive = false, force = false } = {}) {
  const path = toPath(target);
  if (force && !exists(path)) return;
  if (!recursive || !stat(path)?.isDirectory()) return callHost("unlink", path);

  for (const name of callHost("scandir", path)) rm(`${path}/${name}`, { recursive });
  callHost("rmdir", path);
}

export const directoryOperations = {
  stat,
  lstat: stat,
  readdir,
  mkdir,
  rm,
  /** @param {unknown} path */
  access: (path) => void stat(path),
  /** @param {unknown} path */
  realpath: (path) => callHost("realpath", toPath(path)),
  /** @param {unknown} source @param {unknown} target */
  rename: (source, target) => callHost("rename", toPath(source), toPath(target)),
  /** @param {unknown} path */
  rmdir: (path) => callHost("rmdir", toPath(path)),
  /** @param {unknown} path */
  unlink: (path) => callHost("unlink", toPath(path)),
};

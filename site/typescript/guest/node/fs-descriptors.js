// Operations on open files. They are synchronous, and squall's hooks see only `binding`.

import {
  asBuffer,
  callHost,
  invalidArgument,
  isUtf8,
  print,
  STDERR,
  STDIN,
  STDOUT,
  toData,
  unsupported,
} from "../internals.js";

/** @import { Dynamic } from "../types.d.ts" */
/** @typedef {{ encoding?: BufferEncoding, flag?: string | number, flush?: boolean }} Options */

/** Linux and Emscripten have the same values. */
export const constants = {
  F_OK: 0,
  X_OK: 1,
  W_OK: 2,
  R_OK: 4,
  COPYFILE_EXCL: 1,
  O_RDONLY: 0,
  O_WRONLY: 1,
  O_RDWR: 2,
  O_CREAT: 0o100,
  O_EXCL: 0o200,
  O_TRUNC: 0o1000,
  O_APPEND: 0o2000,
  O_DSYNC: 0o10000,
  O_DIRECTORY: 0o200000,
  O_SYNC: 0o4010000,
  S_IFMT: 0o170000,
  S_IFDIR: 0o40000,
  S_IFREG: 0o100000,
};

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = constants;
/** @type {Record<string, number>} */
const ACCESS_FLAGS = {
  r: O_RDONLY,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  a: O_WRONLY | O_CREAT | O_APPEND,
};
/** The index of each is its descriptor. */
const STANDARD_PATHS = ["/dev/stdin", "/dev/stdout", "/dev/stderr"];

/** The native functions of Node.js that squall's hooks wrap. */
export const binding = {
  kUsePromises: Symbol("promises"),
  /** @param {string} path @param {number} flags @returns {number} */
  open: (path, flags) => callHost("open", path, flags),
  /** @param {number} fd */
  fsync: (fd) => callHost("fsync", fd),
  /** @param {number} fd @param {number} length */
  ftruncate: (fd, length) => callHost("ftruncate", fd, length),
  /** @param {string | number} file @param {string} text @param {number} flag */
  writeFileUtf8: (file, text, flag) => writeFile(file, text, { flag }),
};

/** @param {unknown} path */
export function toPath(path) {
  if (typeof path === "string") return path;
  if (path instanceof Uint8Array) return callHost("decode", path);
  throw invalidArgument("path", "a string or a Buffer", path);
}

/** @param {Options | BufferEncoding} [options] @returns {Options} */
export function toOptions(options) {
  return typeof options === "string" ? { encoding: options } : (options ?? {});
}

/** @param {unknown} fd */
export function toFd(fd) {
  if (typeof fd !== "number") throw invalidArgument("fd", "a number", fd);
  return fd;
}

/** @param {string | number} flags */
export function parseFlags(flags) {
  if (typeof flags === "number") return flags;
  if (!/^(rs?|wx?|a[xs]?)\+?$/.test(flags)) {
    throw new TypeError(`The argument 'flags' is invalid. Received '${flags}'`);
  }

  const extra = (flags.includes("x") ? O_EXCL : 0) | (flags.includes("s") ? O_SYNC : 0);
  const bits = ACCESS_FLAGS[flags[0]] | extra;
  return flags.includes("+") ? (bits & ~O_WRONLY) | O_RDWR : bits;
}

/** Returns `undefined` for the current position. @param {unknown} position */
function toPosition(position) {
  const number = Number(position ?? -1);
  return number >= 0 ? number : undefined;
}

/** @param {unknown} path @param {string | number} [flags] */
export function open(path, flags) {
  const standardFd = STANDARD_PATHS.indexOf(toPath(path));
  return standardFd >= 0 ? standardFd : binding.open(toPath(path), parseFlags(flags ?? "r"));
}

/** @param {number} fd */
export function close(fd) {
  if (!STANDARD_PATHS[fd]) callHost("close", toFd(fd));
}

/** @param {number} fd */
export function fsync(fd) {
  binding.fsync(toFd(fd));
}

/** @param {number} fd */
export function ftruncate(fd, length = 0) {
  if (!Number.isInteger(length)) throw invalidArgument("len", "an integer", length);
  binding.ftruncate(toFd(fd), Math.max(length, 0));
}

/**
 * Returns the part of a buffer that a read or a write uses, and the position in the file.
 * @param {unknown} buffer @param {Dynamic[]} args offset, length and position, or an object of them
 */
function parseRange(buffer, args) {
  const bytes = /** @type {Uint8Array} */ (toData(buffer));
  const isObject = args[0] instanceof Object;
  const range = isObject ? args[0] : { offset: args[0], length: args[1], position: args[2] };

  const start = range.offset ?? 0;
  const end = start + (range.length ?? bytes.length - start);
  if (start < 0 || end < start || end > bytes.length) {
    throw new RangeError('The value of "offset" or "length" is out of range');
  }
  return { bytes: bytes.subarray(start, end), position: toPosition(range.position) };
}

/** @param {number} fd @param {number} length @param {number} [position] */
function readBytes(fd, length, position) {
  if (fd === STDIN) unsupported("Reading standard input with node:fs, rather than node:readline,");
  return callHost("read", toFd(fd), length, position);
}

/** @param {number} fd @param {unknown} buffer @param {unknown[]} args */
export function read(fd, buffer, ...args) {
  const { bytes, position } = parseRange(buffer, args);
  const result = readBytes(fd, bytes.length, position);
  bytes.set(result);
  return result.length;
}

/** @param {number} fd @param {unknown} data @param {unknown[]} args */
export function write(fd, data, ...args) {
  const { bytes, position } =
    typeof data === "string"
      ? { bytes: toData(data, args[1]), position: toPosition(args[0]) }
      : parseRange(data, args);
  if (fd !== STDOUT && fd !== STDERR) return callHost("write", toFd(fd), bytes, position);

  print(fd, bytes);
  return Buffer.byteLength(bytes);
}

/** @param {number} fd @param {Uint8Array[]} buffers @param {number} [position] */
export function writev(fd, buffers, position) {
  return write(fd, Buffer.concat(buffers), { position });
}

/** The steps of an operation on a whole file. A caller may pass hooked ones instead. */
const UNHOOKED = { openSync: open, writeSync: write, fsyncSync: fsync, ftruncateSync: ftruncate };

/**
 * @template T
 * @param {unknown} file a path or a descriptor
 * @param {string | number} flags @param {typeof UNHOOKED} steps @param {(fd: number) => T} use
 */
function withFile(file, flags, steps, use) {
  if (typeof file === "number") return use(file);

  const fd = steps.openSync(file, flags);
  try {
    return use(fd);
  } finally {
    close(fd);
  }
}

/** @param {unknown} file @param {Options} [options] */
export function readFile(file, options, steps = UNHOOKED) {
  const { encoding, flag = "r" } = toOptions(options);
  const bytes = withFile(file, flag, steps, (fd) => readBytes(fd, Infinity));

  if (isUtf8(encoding)) return callHost("decode", bytes);
  return encoding ? asBuffer(bytes).toString(encoding) : asBuffer(bytes);
}

/** @param {unknown} file @param {unknown} value @param {Options} [options] */
export function writeFile(file, value, options, steps = UNHOOKED) {
  const { encoding, flag = "w", flush } = toOptions(options);
  const data = toData(value, encoding);

  withFile(file, flag, steps, (fd) => {
    if (data.length > 0) steps.writeSync(fd, data);
    if (flush) steps.fsyncSync(fd);
  });
}

/** @param {unknown} file @param {unknown} data @param {Options} [options] */
export function appendFile(file, data, options, steps = UNHOOKED) {
  writeFile(file, data, { flag: "a", ...toOptions(options) }, steps);
}

/** @param {unknown} path */
export function truncate(path, length = 0, steps = UNHOOKED) {
  withFile(toPath(path), "r+", steps, (fd) => steps.ftruncateSync(fd, length));
}

/** @param {unknown} source @param {unknown} target */
export function copyFile(source, target, mode = 0) {
  const bytes = withFile(toPath(source), "r", UNHOOKED, (fd) => readBytes(fd, Infinity));
  writeFile(toPath(target), bytes, { flag: mode & constants.COPYFILE_EXCL ? "wx" : "w" });
}

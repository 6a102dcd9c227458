// Shared functions of the guest. Each bundle has its own copy of this file, so it holds no state.

import { unavailable } from "../messages.js";

/** @type {import("./types.d.ts").Internals} */
export const internals = Reflect.get(globalThis, Symbol.for("squall.internals"));
export const { callHost } = internals;

/** The key under which `node:fs` has its binding. */
export const BINDING = Symbol.for("squall.binding");

export const STDIN = 0;
export const STDOUT = 1;
export const STDERR = 2;

/** @param {number} fd @param {string | Uint8Array} data */
export function print(fd, data) {
  internals.recorder?.observeOutput(fd, typeof data === "string" ? data : callHost("decode", data));
  callHost("print", fd, data);
}

/** Exits without running any of the program's handlers. @param {number} code @returns {never} */
export function terminate(code) {
  internals.recorder?.flush();
  return callHost("exit", code);
}

/** Prints an error and exits, without running any of the program's handlers.
 * @param {Error} error @returns {never} */
export function abort(error) {
  internals.recorder?.observeUncaught(error);
  print(STDERR, `${error.stack}\n`);
  return terminate(1);
}

/** Ends the program. An exception could be caught, which would hide the difference from Node.js.
 * @param {string} feature @returns {never} */
export function unsupported(feature) {
  return abort(new Error(unavailable(feature)));
}

/**
 * Adds functions or classes that only explain their absence.
 * @template {object} T
 * @param {T} owner @param {string} prefix @param {string} names separated by white space
 */
export function addUnsupported(owner, prefix, names) {
  for (const name of names.split(/\s+/)) {
    Reflect.set(owner, name, function stub() {
      unsupported(prefix + name);
    });
  }
  return owner;
}

/** @param {string} name @param {string} expected @param {unknown} value */
export function invalidArgument(name, expected, value) {
  const received = value === undefined || value === null ? value : `type ${typeof value}`;
  const error = new TypeError(`The "${name}" argument must be ${expected}. Received ${received}`);
  return Object.assign(error, { code: "ERR_INVALID_ARG_TYPE" });
}

/** @param {unknown} callback */
export function checkCallback(callback) {
  if (typeof callback !== "function") throw invalidArgument("callback", "a function", callback);
}

/** Returns bytes, or a string that stands for its UTF-8 encoding.
 * @param {unknown} data @param {unknown} [encoding] */
export function toData(data, encoding) {
  if (typeof data === "string") {
    if (typeof encoding !== "string" || isUtf8(encoding)) return data;
    return Buffer.from(data, /** @type {BufferEncoding} */ (encoding));
  }
  if (!ArrayBuffer.isView(data)) throw invalidArgument("data", "a string or a Buffer", data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

/** Turns a new array into a `Buffer`. @param {Uint8Array} bytes @returns {Buffer} */
export function asBuffer(bytes) {
  return Object.setPrototypeOf(bytes, Buffer.prototype);
}

/** @param {unknown} encoding */
export function isUtf8(encoding) {
  return encoding === "utf8" || encoding === "utf-8";
}

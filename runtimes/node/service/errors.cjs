// Converts the statuses of the channel into the errors of Node.js.
"use strict";

const { getSystemErrorMap } = require("node:util");

/** The number and description of each error, by name. Numbers are negative, as in libuv. */
const errors = new Map(
  Array.from(getSystemErrorMap(), ([errno, [code, text]]) => [code, { errno, text }]),
);

/** Returns libuv's number for a status of the channel, which is 0 for `ok`.
 * @param {string} status @returns {number} */
const errorNumber = (status) =>
  status === "ok" ? 0 : (errors.get(status)?.errno ?? errorNumber("UNKNOWN"));

/** Returns the error of a failed file operation.
 * @param {string} code @param {string} syscall @param {string} [path] */
function fileError(code, syscall, path) {
  const operation = path === undefined ? syscall : `${syscall} '${path}'`;
  const error = new Error(`${code}: ${errors.get(code)?.text}, ${operation}`);
  const details = path === undefined ? {} : { path };
  return Object.assign(error, { errno: errorNumber(code), code, syscall }, details);
}

/** Performs a harmless operation, and throws its error unless that is the operating system's. An
 * asynchronous function reports invalid arguments at once. @param {() => unknown} operation */
function throwIfInvalid(operation) {
  try {
    operation();
  } catch (error) {
    if (Object(error).syscall === undefined) throw error;
  }
}

module.exports = { errorNumber, fileError, throwIfInvalid };

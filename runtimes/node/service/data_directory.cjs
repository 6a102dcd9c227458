// The machine's data directory, whose real path differs between runs.
"use strict";

const { lstatSync, readdirSync } = require("node:fs");

/** The path that the system-call layer shows. */
const STABLE_PATH = "/squall-data";

/** @type {string | undefined} */
let path;

function begin() {
  path = /^(.+)\.tmp$/.exec(process.env.TMPDIR ?? "")?.[1];
}

/** Returns the inode numbers of a file and everything below it. @returns {number[]} */
function listInodes(root = path) {
  const status = root && lstatSync(root, { throwIfNoEntry: false });
  if (!status) return [];
  const names = status.isDirectory() ? readdirSync(root) : [];
  return [status.ino, ...names.flatMap((name) => listInodes(`${root}/${name}`))];
}

/** Removes the real path from an error, because frameworks put errors into responses.
 * @param {any} error */
function hideRealPath(error) {
  for (const field of path ? ["stack", "message"] : []) {
    if (error?.[field]?.includes(path)) error[field] = error[field].replaceAll(path, STABLE_PATH);
  }
  return error;
}

module.exports = { begin, hideRealPath, listInodes };

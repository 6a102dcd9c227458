// Adds checkpoints for a program whose writes bypass the file hooks, such as those of SQLite.
//
// A copy after each message shows what a kill at that moment would leave, whoever writes the files.
// A copy before each SQL statement also separates two commits that have no message between them.
"use strict";

const { COPIES_MAX, checkpoint } = require("./checkpoints.cjs");
const { hook } = require("../patches.cjs");

// Later statements of a step get no copy, which leaves the remaining copies to its messages.
const STATEMENT_COPIES_MAX = COPIES_MAX / 2;

let unfinishedLine = "";

/** @param {string | Uint8Array} data */
function afterOutput(data) {
  const lines = (unfinishedLine + Buffer.from(data).toString("latin1")).split("\n");
  unfinishedLine = lines.pop() ?? "";

  // A line to `timer` may end the turn, after which squall removes the copies.
  if (lines.at(-1)?.includes('"timer"') === false) checkpoint(false);
}

/** @param {object} owner @param {string} name */
function watchStatements(owner, name) {
  hook(owner, name, (real, ...args) => {
    checkpoint(false, STATEMENT_COPIES_MAX);
    return real(...args);
  });
}

function hookSqlite() {
  let sqlite;
  try {
    sqlite = require("node:sqlite");
  } catch {
    // This runtime was built without SQLite.
    return;
  }
  watchStatements(sqlite.DatabaseSync.prototype, "exec");
  watchStatements(sqlite.StatementSync.prototype, "run");
}

/** @param {boolean} hasShim */
function install(hasShim) {
  // A shim and a launcher replace the standard output, and call this function themselves.
  Reflect.set(process, Symbol.for("squall.afterOutput"), afterOutput);
  if (!hasShim) {
    hook(process.stdout, "write", (real, data, ...rest) => {
      const result = real(data, ...rest);
      afterOutput(data);
      return result;
    });
  }
  hookSqlite();
}

module.exports = { install };

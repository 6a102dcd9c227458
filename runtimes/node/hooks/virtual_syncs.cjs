// Leaves out real syncs. In virtual time, a power loss follows the log of `syncs.cjs`.
//
// An asynchronous sync becomes an `access`, which takes the same way through the thread pool, so
// callbacks keep their order.
"use strict";

const { constants, fstatSync } = require("node:fs");

const { binding, hook } = require("../patches.cjs");

/** Returns false if the real call would fail, which it then must do. @param {number} fd */
function canSkip(fd) {
  try {
    const status = fstatSync(fd);
    return status.isFile() || status.isDirectory();
  } catch {
    return false;
  }
}

function install() {
  const native = binding("fs");
  for (const name of ["fsync", "fdatasync"]) {
    hook(native, name, (real, ...args) => {
      const [fd, request] = args;
      if (!canSkip(fd)) return real(...args);
      return request && native.access("/", constants.F_OK, request);
    });
  }
}

module.exports = { install };

// Leaves out real syncs. In virtual time, a power loss follows the log of `syncs.cjs`.
//
// Each sync becomes an `fstat`. That rejects a closed file too, and takes the same way through the
// thread pool, so callbacks keep their order.
"use strict";

const fs = require("node:fs");

const { hook } = require("./hook.cjs");

const { fstat, fstatSync } = fs;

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
  for (const name of ["fsync", "fdatasync"]) {
    hook(fs, `${name}Sync`, (real, fd) => (canSkip(fd) ? undefined : real(fd)));
    hook(fs, name, (real, fd, callback) => {
      if (!canSkip(fd) || typeof callback !== "function") return real(fd, callback);
      fstat(fd, (error) => callback(error));
    });
  }

  hook(fs.promises, "open", async (real, ...args) => {
    const handle = await real(...args);
    for (const name of ["sync", "datasync"]) {
      hook(handle, name, async (sync) => {
        await (canSkip(handle.fd) ? handle.stat() : sync());
      });
    }
    return handle;
  });
}

module.exports = { install };

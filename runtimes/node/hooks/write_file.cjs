// In later releases of Node.js 26, `fs.writeFile` opens, writes and closes a file in one native
// job, which the other hooks would not see. This file restores the separate calls of 26.1.
"use strict";

const fs = require("node:fs");

const { hook } = require("./hook.cjs");

/** @typedef {(error: unknown) => void} Callback */

function install() {
  if (!String(fs.writeFile).includes("WriteFileJob")) return;

  hook(fs, "writeFile", (real, path, data, ...rest) => {
    const [options, callback] = typeof rest[0] === "function" ? [undefined, rest[0]] : rest;
    // Node.js must reject invalid arguments before the file is truncated.
    const isData = typeof data === "string" || ArrayBuffer.isView(data);
    const isValid = isData && typeof callback === "function" && !options?.signal?.aborted;
    if (typeof path === "number" || !isValid) return real(path, data, ...rest);

    fs.open(path, options?.flag || "w", options?.mode, (openError, fd) => {
      if (openError) return callback(openError);
      /** @type {Callback} */
      const close = (error) => fs.close(fd, (closeError) => callback(error ?? closeError));
      real(fd, data, options, close);
    });
  });
}

module.exports = { install };

// The built-in modules of which only a few lines are needed.

import { addUnsupported, internals } from "../internals.js";

const UNSUPPORTED_OS = `arch availableParallelism cpus freemem homedir hostname loadavg
  networkInterfaces release totalmem type uptime userInfo`;

const os = { EOL: "\n", endianness: () => "LE", platform: () => "linux", tmpdir: () => "/tmp" };

const url = {
  URL,
  URLSearchParams,
  /** @param {string} fileUrl */
  fileURLToPath: (fileUrl) => decodeURIComponent(fileUrl.replace(/^file:\/\//, "")),
};

const timerPromises = {
  /** @param {unknown} value */
  setImmediate: (value) => new Promise((resolve) => setImmediate(resolve, value)),
  /** @param {number} ms */
  setTimeout: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
};

export default {
  console,
  process,
  events: addUnsupported(internals.EventEmitter, "events.", "getEventListeners on setMaxListeners"),
  // The hooks run before any ES module reads the exports, so there is nothing to synchronize.
  module: addUnsupported({ syncBuiltinESMExports() {} }, "module.", "createRequire register"),
  os: addUnsupported(os, "os.", UNSUPPORTED_OS),
  perfHooks: { performance },
  url: addUnsupported(url, "url.", "format parse pathToFileURL"),
  timers: {
    clearImmediate,
    clearInterval,
    clearTimeout,
    setImmediate,
    setInterval,
    setTimeout,
    promises: addUnsupported(timerPromises, "timers/promises.", "setInterval"),
  },
};

// Keeps stack traces as they are without the recorder. A program may send one in a message.
"use strict";

const { fileURLToPath } = require("node:url");

const { files } = require("./loading.cjs");

/** @import { Dynamic } from "./types.d.ts" */

/** V8 captures this many additional frames, which make up for those of the recorder. The sum
 * is unusual, so that a limit of the program's own can be told from it. */
const HIDDEN_FRAMES_MAX = 77;

function restoreStackTraces() {
  const format = Error.prepareStackTrace;
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit += HIDDEN_FRAMES_MAX;

  /** @param {Error} error @param {NodeJS.CallSite[]} sites */
  const value = (error, sites) => {
    const visible = sites.filter((site) => !site.getFileName()?.startsWith(`${__dirname}/`));
    const hasOwnLimit = Error.stackTraceLimit !== limit + HIDDEN_FRAMES_MAX;
    return format(error, (hasOwnLimit ? visible : visible.slice(0, limit)).map(restoreColumn));
  };
  Object.defineProperty(Error, "prepareStackTrace", { value, writable: true, configurable: true });
}

/** @param {NodeJS.CallSite} site @returns {NodeJS.CallSite} */
function restoreColumn(site) {
  const name = site.getFileName() ?? "";
  const edits = files.get(name.startsWith("file:///") ? fileURLToPath(name) : name)?.edits;
  if (!edits) return site;

  const column = edits.originalColumn(Number(site.getLineNumber()), Number(site.getColumnNumber()));
  return new Proxy(/** @type {Dynamic} */ ({}), {
    get(_, method) {
      if (method === "getColumnNumber") return () => column;
      if (method === "toString") return () => String(site).replace(/\d+(?=\)?$)/, String(column));
      return Reflect.get(site, method)?.bind(site);
    },
  });
}

module.exports = { restoreStackTraces };

// The guest's entry point, which the host calls to start a program and to give it input.

import { EventEmitter } from "events";
import { CONTINUE_LOCALLY } from "../messages.js";
import { installGlobals } from "./globals.js";
import { abort, callHost, internals, print, STDERR } from "./internals.js";
import { guard, queueFileOperation, runUntilIdle, trackRejection } from "./loop.js";
import { process, reportUncaught } from "./process.js";
import { improveMessage, installStackTraces } from "./stack.js";
import { stdin } from "./streams.js";
import { rejectPendingTimers } from "./timers.js";

/** @import { Dynamic } from "./types.d.ts" */

const UNSETTLED_AWAIT_EXIT_CODE = 13;
const RECURSION_FRAMES_MAX = 8;
const MISSING_EXPORT = /^Could not find export '(.*)' in module '(.*)'/;

/** @type {Map<string, unknown>} */
const modules = new Map();
let hasMainFinished = false;

/** @param {string} specifier @param {string} parent */
function resolveRelative(specifier, parent) {
  const joined = parent.slice(0, parent.lastIndexOf("/") + 1) + specifier;
  return joined.replace("/./", "/").replace(/[^/]+\/\.\.\//, "");
}

/** Loads a built-in module or one of squall's hooks. @param {string} specifier */
function requireModule(specifier, parent = "") {
  const path = specifier.startsWith(".") ? resolveRelative(specifier, parent) : specifier;
  const id = /^(\/|node:)/.test(path) ? path : `node:${path}`;

  if (!modules.has(id)) {
    /** @type {{ exports: Dynamic }} */
    const loaded = { exports: {} };
    const requireChild = (/** @type {string} */ child) => requireModule(child, id);
    callHost("compileScript", id)(loaded, loaded.exports, requireChild);
    modules.set(id, loaded.exports.default ?? loaded.exports);
  }
  return /** @type {Dynamic} */ (modules.get(id));
}

/** @param {string} id */
function listExports(id) {
  callHost("reportExports", ...Object.keys(requireModule(id)));
}

/** @param {string} spec a `ProgramSpec` as JSON */
function start(spec) {
  const { program, args, cwd, env } = JSON.parse(spec);
  Object.assign(process.env, env);
  process.argv.push(program, ...args);
  process.cwd = () => cwd;
  process.pid = 2 + Math.floor(Math.random() * 2 ** 22);

  // The loader's recorder needs the real Node.js, so a built-in module takes its place.
  if (env.SQUALL_RECORD) {
    Object.assign(process.env, { SQUALL_PARTS: env.SQUALL_PARTS?.replace("recorder", "") });
    internals.recorder = requireModule("internal/recorder").install();
  }
  for (const [, path] of env.NODE_OPTIONS?.matchAll(/--require ("[^"]*")/g) ?? []) {
    requireModule(JSON.parse(path));
  }

  runMain(`file://${program}`);
  runUntilIdle();
}

/** @param {string} url */
async function runMain(url) {
  try {
    await import(url);
  } catch (error) {
    if (error instanceof SyntaxError) explainMissingExport(error);
    reportUncaught(error);
  }
  hasMainFinished = true;
}

/** Adds advice and a place, which QuickJS does not record. @param {Error} error */
function explainMissingExport(error) {
  const [, name, url] = error.message.match(MISSING_EXPORT) ?? [];
  if (!name) return;

  error.message += '. If it is a type, use "import type".';
  if (url.startsWith("node:")) error.message += ` If only Node.js has it, ${CONTINUE_LOCALLY}.`;
  error.stack = `${error}\n    at ${callHost("locateImport", name)}`;
}

/** @param {string} input */
function turn(input) {
  guard(() => stdin.receive(input));
  runUntilIdle();
  rejectPendingTimers();
  // A program without the library sends no `turn` message.
  internals.recorder?.finishTurn();
  if (stdin.isReading()) return;

  // Nothing can wake the program up any more.
  guard(() => process.emit("beforeExit", process.exitCode ?? 0));
  runUntilIdle();
  if (!hasMainFinished) {
    print(STDERR, "Warning: Detected unsettled top-level await\n");
    process.exitCode ??= UNSETTLED_AWAIT_EXIT_CODE;
  }
  guard(process.exit);
}

function abortRecursion() {
  // squall shows only the last lines of a log, and they must include the message.
  Error.stackTraceLimit = RECURSION_FRAMES_MAX;
  const advice = `If the recursion is finite, use a loop, or ${CONTINUE_LOCALLY}.`;
  abort(new RangeError(`Maximum call stack size exceeded. ${advice}`));
}

/** @type {Record<string, Function>} */
const ENTRY_POINTS = {
  start,
  turn,
  abortRecursion,
  trackRejection,
  listExports,
  require: requireModule,
};

/** @param {string} name @param {unknown[]} args */
export function dispatch(name, ...args) {
  ENTRY_POINTS[name](...args);
}

Object.assign(internals, {
  require: requireModule,
  queueFileOperation,
  EventEmitter,
  improveMessage,
});
installStackTraces();
installGlobals();

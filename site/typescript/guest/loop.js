// The event loop, in Node.js's order: ticks, microtasks, unhandled rejections, immediates.

import { callHost, checkCallback, internals } from "./internals.js";
import { process, reportUncaught } from "./process.js";

/** @type {(() => void)[]} */
const ticks = [];
/** @type {Immediate[]} */
const immediates = [];
/** The reason of each rejected promise that has no handler yet. @type {Map<unknown, unknown>} */
const rejections = new Map();
let fileOperations = 0;

class Immediate {
  /** @param {(() => void) | undefined} callback */
  constructor(callback) {
    this.callback = callback;
  }

  ref() {
    return this;
  }

  unref() {
    return this;
  }
}

/** @param {Function} callback @param {unknown[]} args */
export function nextTick(callback, ...args) {
  checkCallback(callback);
  ticks.push(() => callback(...args));
}

/** @param {Function} callback @param {unknown[]} args */
export function setImmediate(callback, ...args) {
  checkCallback(callback);
  const immediate = new Immediate(() => callback(...args));
  immediates.push(immediate);
  return immediate;
}

/** @param {unknown} immediate */
export function clearImmediate(immediate) {
  if (immediate instanceof Immediate) immediate.callback = undefined;
}

/** @param {() => void} operation */
export function queueFileOperation(operation) {
  fileOperations += 1;
  setImmediate(() => {
    fileOperations -= 1;
    operation();
  });
}

/** The library does not end a turn while this lists a file operation. */
export function getActiveResourcesInfo() {
  return fileOperations > 0 ? ["FSReqCallback"] : [];
}

/** @param {unknown} promise @param {unknown} reason @param {boolean} isHandled */
export function trackRejection(promise, reason, isHandled) {
  if (isHandled) rejections.delete(promise);
  else rejections.set(promise, reason);
}

/** Calls the program's code. Returns false if that threw. @param {() => unknown} callback */
export function guard(callback) {
  try {
    callback();
    return true;
  } catch (error) {
    reportUncaught(error);
    return false;
  }
}

export function runUntilIdle() {
  settle();
  while (immediates.length > 0) {
    const callback = immediates.shift()?.callback;
    if (callback) guard(callback);
    settle();
  }
}

const runMicrotasks = () => callHost("runMicrotasks");

function settle() {
  for (;;) {
    while (ticks.length > 0) ticks.splice(0).forEach(guard);
    if (!guard(runMicrotasks) || ticks.length > 0) continue;
    if (rejections.size === 0) return;

    const [[promise, reason]] = rejections;
    rejections.delete(promise);
    guard(() => reportRejection(promise, reason));
  }
}

/** @param {unknown} promise @param {unknown} reason */
function reportRejection(promise, reason) {
  if (process.emit("unhandledRejection", reason, promise)) return;
  if (reason instanceof Error) throw reason;

  const shown = internals.require("internal/inspect").inspect(reason);
  const error = new Error(`A promise was rejected with the reason ${shown}, and has no handler.`);
  throw Object.assign(error, { code: "ERR_UNHANDLED_REJECTION" });
}

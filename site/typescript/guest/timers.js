// Timers need real time, which never passes here. A program may still set one and clear it within
// a turn, as the library does.

import { CONTINUE_LOCALLY } from "../messages.js";
import { abort, checkCallback } from "./internals.js";

/** @type {Set<Timeout>} */
const pending = new Set();

class Timeout {
  /** @param {string} creator @param {unknown} callback */
  constructor(creator, callback) {
    checkCallback(callback);
    // The error is created now, so that its stack has the program's line.
    this.error = new Error(
      `${creator} needs real time, which is not available in the browser. ` +
        `Use node.after or node.every, or ${CONTINUE_LOCALLY}.`,
    );
    pending.add(this);
  }

  ref() {
    return this;
  }

  unref() {
    return this;
  }

  refresh() {
    return this;
  }
}

export const timers = {
  /** @param {unknown} callback */
  setTimeout: (callback) => new Timeout("setTimeout", callback),
  /** @param {unknown} callback */
  setInterval: (callback) => new Timeout("setInterval", callback),
  /** @param {Timeout} timer */
  clearTimeout: (timer) => void pending.delete(timer),
  /** @param {Timeout} timer */
  clearInterval: (timer) => void pending.delete(timer),
};

export function rejectPendingTimers() {
  if (pending.size > 0) abort([...pending][0].error);
}

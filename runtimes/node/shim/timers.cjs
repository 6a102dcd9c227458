// Fires the timers of Node.js in virtual time.
//
// `setTimeout`, `timers/promises`, `AbortSignal.timeout`, the timeouts of sockets and all others
// stay as they are, and create real `Timeout` objects. Accessors on that class notice when one is
// started or cleared. To the real event loop, each seems to be unreferenced and never due.
"use strict";

const { AsyncResource } = require("node:async_hooks");
const timers = require("node:timers");
const promises = require("node:timers/promises");
const { promisify } = require("node:util");

const { findSymbol, hook, replace } = require("../patches.cjs");
const scheduler = require("./scheduler.cjs");

/** The start that the real event loop sees, in ms. */
const NEVER = 2 ** 50;
// The number of polls that one pass through the event loop counts as.
const YIELD_SPINS = 20;
const SCHEDULE = Symbol("schedule");

/** @typedef {{setImmediate: Function, clearImmediate: Function}} Immediates */

const real = {
  setTimeout: timers.setTimeout,
  clearTimeout: timers.clearTimeout,
  setImmediate: timers.setImmediate,
  clearImmediate: timers.clearImmediate,
};
/** @type {Immediates} */
let immediates = real;
/** The timers that have been converted to numbers. @type {Map<number, NodeJS.Timeout>} */
const numbered = new Map();
let lastId = 0;
/** @type {Schedule} */
let latest;

/** The scheduler's side of a `Timeout`. */
class Schedule {
  id = ++lastId;
  due = 0;
  isReferenced = false;
  isDestroyed = false;
  /** An object that must not be collected before the timer fires. @type {unknown} */
  retained;
  #resource = new AsyncResource("Timeout");
  #timeout;

  /** @param {any} timeout */
  constructor(timeout) {
    this.#timeout = timeout;
  }

  start() {
    this.due = scheduler.clock.now + Math.trunc(this.#timeout._idleTimeout) * 1000;
    scheduler.arm(this);
  }

  hasRef() {
    return this.isReferenced;
  }

  fire() {
    const timeout = this.#timeout;
    const { _onTimeout: callback, _timerArgs: args = [] } = timeout;
    if (callback && timeout._repeat) this.start();
    try {
      if (callback) this.#resource.runInAsyncScope(callback, timeout, ...args);
    } finally {
      if (!this.isDestroyed && !scheduler.isPending(this)) this.#finish();
    }
  }

  /** Removes the timer from the real list. Unlike a cleared one, it can be refreshed. */
  #finish() {
    const { _idleTimeout, _onTimeout, _timerArgs } = this.#timeout;
    this.discard();
    Object.assign(this.#timeout, { _idleTimeout, _onTimeout, _timerArgs });
  }

  discard() {
    // `clearTimeout` ignores a timer without a callback.
    this.#timeout._onTimeout ??= () => {};
    real.clearTimeout(this.#timeout);
  }
}

/** @param {any} timeout @returns {Schedule} */
function scheduleOf(timeout) {
  if (!timeout[SCHEDULE]) {
    latest = new Schedule(timeout);
    Object.defineProperty(timeout, SCHEDULE, { value: latest });
  }
  return timeout[SCHEDULE];
}

/** @param {object} prototype that of `Timeout` */
function observeFields(prototype) {
  Object.defineProperties(prototype, {
    // The constructor assigns null, and each start assigns the real time.
    _idleStart: {
      get: () => NEVER,
      set(time) {
        if (time !== null) scheduleOf(this).start();
      },
    },
    _destroyed: {
      get() {
        return this[SCHEDULE]?.isDestroyed;
      },
      set(isDestroyed) {
        const schedule = scheduleOf(this);
        schedule.isDestroyed = isDestroyed;
        if (!isDestroyed) return;
        scheduler.cancel(schedule);
        numbered.delete(schedule.id);
      },
    },
  });
}

/** @param {any} prototype that of `Timeout` @param {symbol} field whether a timer is referenced */
function takeOverReferences(prototype, field) {
  const { unref } = prototype;
  Object.defineProperty(prototype, field, {
    get: () => false,
    // Only the constructor assigns true. It has counted a real reference, which `unref` removes.
    set(isReferenced) {
      if (!isReferenced) return;
      scheduleOf(this).isReferenced = true;
      unref.call({ [field]: true });
    },
  });

  for (const [name, isReferenced] of Object.entries({ ref: true, unref: false })) {
    hook(prototype, name, function () {
      scheduleOf(this).isReferenced = isReferenced;
      return this;
    });
  }
  hook(prototype, "hasRef", function () {
    return scheduleOf(this).isReferenced;
  });
}

/** A real id counts all asynchronous resources, including those of a launcher's earlier copies.
 * @param {any} prototype that of `Timeout` */
function numberTimers(prototype) {
  prototype[Symbol.toPrimitive] = function () {
    const { id } = scheduleOf(this);
    numbered.set(id, this);
    return id;
  };
  for (const name of ["clearTimeout", "clearInterval"]) {
    hook(timers, name, (clear, timer) => {
      const isId = typeof timer === "number" || typeof timer === "string";
      clear(isId ? numbered.get(Number(timer)) : timer);
    });
  }
}

/** @param {(...args: unknown[]) => void} callback @param {unknown[]} args */
function setImmediate(callback, ...args) {
  if (typeof callback !== "function") return real.setImmediate(callback);
  if (scheduler.spin(YIELD_SPINS)) return real.setTimeout(callback, 1, ...args);
  return immediates.setImmediate(callback, ...args);
}

/** @param {any} immediate */
function clearImmediate(immediate) {
  // In a busy loop, `setImmediate` returns a timer.
  if (immediate?.[SCHEDULE]) real.clearTimeout(immediate);
  else immediates.clearImmediate(immediate);
}

function replaceImmediates() {
  /** @param {unknown} [value] */
  const yieldOnce = (value) => new Promise((resolve) => setImmediate(resolve, value));
  hook(promises, "setImmediate", (wait, value, options) =>
    options === undefined ? yieldOnce(value) : wait(value, options).then(yieldOnce),
  );
  replace(promises.scheduler, "yield", () => yieldOnce());

  Object.assign(setImmediate, { [promisify.custom]: promises.setImmediate });
  Object.assign(timers, { setImmediate, clearImmediate });
}

/** Node.js would clear the timer of a signal that has been collected, at any time. */
function retainSignals() {
  hook(AbortSignal, "timeout", (timeout, ...args) => {
    const signal = timeout(...args);
    latest.retained = signal;
    return signal;
  });
}

function install() {
  const sample = real.setTimeout(() => {}, 1).close();
  const prototype = Object.getPrototypeOf(sample);
  observeFields(prototype);
  takeOverReferences(prototype, findSymbol(sample, "refed"));
  numberTimers(prototype);
  retainSignals();
  replaceImmediates();

  const { clearTimeout, clearInterval } = timers;
  Object.assign(globalThis, { clearTimeout, clearInterval, setImmediate, clearImmediate });
}

/** Forgets the numbers of an earlier program's timers. */
function restart() {
  numbered.clear();
  lastId = 0;
}

/** @param {typeof globalThis} realm */
function begin(realm) {
  restart();

  // Without workers, nothing can end the wait early, so programs use this only to sleep.
  hook(realm.Atomics, "wait", (wait, array, index, value, timeout) => {
    const result = wait(array, index, value, 0);
    const ms = +timeout;
    if (result === "timed-out") scheduler.block(Number.isNaN(ms) ? Infinity : ms * 1000);
    return result;
  });
}

/** Replaces the real event loop's queue of immediates. @param {Immediates} replacement */
function useImmediates(replacement) {
  immediates = replacement;
}

module.exports = { begin, install, restart, useImmediates };

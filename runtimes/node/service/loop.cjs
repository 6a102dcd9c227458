// The virtual event loop. It has the phases of libuv's: timers, I/O, immediates and closing.
//
// A phase runs only when the real loop is idle, which Node.js signals with `beforeExit`. Work that
// remains real, such as that of `zlib` and `crypto`, has then completed. The thread pool has one
// thread, so its callbacks run in the order of their requests, and never race with virtual ones.
"use strict";

const { AsyncResource } = require("node:async_hooks");

const scheduler = require("../shim/scheduler.cjs");
const channel = require("./channel.cjs");

/** @typedef {() => void} Task */
/** @typedef {{poll: Task}} Pollable */

const { clock, settings } = scheduler;
const realSetImmediate = globalThis.setImmediate;

/** The handles that are ready for an operation that they wait for. @type {Set<Pollable>} */
const ready = new Set();
/** The handles that keep the process alive. @type {Set<object>} */
const referenced = new Set();
/** @type {Task[]} */
const completions = [];
/** @type {Set<Immediate>} */
const immediates = new Set();
/** @type {Task[]} */
const closings = [];

/** The time at which this iteration began. Later timers wait, so they cannot starve sockets. */
let iterationTime = 0;
/** The time until which sockets are not polled. */
let stalledUntil = 0;
let phase = 0;
/** @type {Task | undefined} */
let beforeFirstWait;
/** @type {Task} */
let handleStop = () => channel.exit(0);

class Immediate {
  #hasRef = true;
  #resource = new AsyncResource("Immediate");
  #callback;
  #args;

  /** @param {(...args: unknown[]) => void} callback @param {unknown[]} args */
  constructor(callback, args) {
    this.#callback = callback;
    this.#args = args;
    immediates.add(this);
  }

  run() {
    if (!immediates.delete(this)) return;
    this.#resource.runInAsyncScope(this.#callback, this, ...this.#args);
  }

  ref() {
    this.#hasRef = true;
    return this;
  }

  unref() {
    this.#hasRef = false;
    return this;
  }

  hasRef() {
    return this.#hasRef;
  }

  [Symbol.dispose]() {
    immediates.delete(this);
  }
}

/** Returns at most one timer, because its callback may cancel the next. @returns {Task[]} */
function takeTimer() {
  const timer = scheduler.nextTimer();
  if (!timer || timer.due > iterationTime) return [];
  scheduler.cancel(timer);
  return [() => timer.fire()];
}

/** @returns {Task[]} */
function takeEvents() {
  const tasks = clock.now < stalledUntil ? [] : Array.from(ready, (handle) => handle.poll);
  return tasks.concat(completions.splice(0));
}

/** Each function returns the tasks of one phase. @type {(() => Task[])[]} */
const PHASES = [
  takeTimer,
  takeEvents,
  () => Array.from(immediates, (immediate) => () => immediate.run()),
  () => closings.splice(0),
];

function isAlive() {
  if (referenced.size + completions.length + closings.length > 0) return true;
  return [...immediates].some((immediate) => immediate.hasRef()) || scheduler.hasReferencedTimer();
}

/** Ends the turn, unless a task is ready. */
function awaitWork() {
  const timerDue = scheduler.nextTimer()?.due ?? Infinity;
  const wake = Math.min(timerDue, ready.size > 0 ? stalledUntil : Infinity);
  if (wake <= clock.now || completions.length + immediates.size + closings.length > 0) {
    // A loop that always has work must still let time pass.
    if (scheduler.spin(1)) scheduler.block(1000);
    return;
  }

  beforeFirstWait?.();
  beforeFirstWait = undefined;
  const wasReady = ready.size > 0;
  scheduler.endTurn(wake);

  // A busy process finds several sockets ready at once, and their handlers then overlap.
  const mayStall = !wasReady && ready.size > 0 && settings.stallOneIn > 0;
  if (mayStall && scheduler.choose() * settings.stallOneIn < 1) {
    stalledUntil = clock.now + Math.ceil(scheduler.choose() * settings.stallMaxMs) * 1000;
  }
}

/** Starts the tasks of the next phase that has any. Returns false if the program has ended. */
function step() {
  for (;;) {
    if (phase === PHASES.length) {
      if (!isAlive()) return false;
      if (!channel.waitOrStop(awaitWork)) return stop();
      iterationTime = clock.now;
      phase = 0;
    }

    const tasks = PHASES[phase]();
    if (PHASES[phase] !== takeTimer || tasks.length === 0) phase += 1;

    // Node.js runs the microtasks and handles uncaught exceptions after each real immediate.
    for (const task of tasks) realSetImmediate(task);
    if (tasks.length > 0) return true;
  }
}

/** Discards all pending work of a server that squall has stopped. */
function stop() {
  for (const tasks of [ready, referenced, immediates]) tasks.clear();
  completions.length = closings.length = iterationTime = stalledUntil = phase = 0;
  realSetImmediate(handleStop);
  return true;
}

/** @param {Task} onStarted runs before the loop first waits */
function install(onStarted) {
  beforeFirstWait = onStarted;
  /** @type {Function} */
  const emit = process.emit;
  Object.assign(process, {
    /** @param {string} event @param {unknown[]} args */
    emit(event, ...args) {
      if (event !== "beforeExit") return emit.call(process, event, ...args);
      if (step()) return true;

      // The program's own listeners may schedule more work, also in a microtask.
      const hasListeners = emit.call(process, event, ...args);
      if (hasListeners) queueMicrotask(() => isAlive() && realSetImmediate(() => {}));
      return hasListeners;
    },
  });
}

/** Binds a task to the current `AsyncLocalStorage` context. @param {Task} task @returns {Task} */
function inContext(task) {
  const resource = new AsyncResource("Request");
  return () => resource.runInAsyncScope(task);
}

module.exports = {
  /** Runs a task in the next I/O phase. @param {Task} task */
  complete: (task) => void completions.push(inContext(task)),
  /** Runs a task in the next closing phase. @param {Task} task */
  afterClose: (task) => void closings.push(inContext(task)),
  /** Runs a task after a delay in µs. @param {number} delay @param {Task} task */
  after: (delay, task) =>
    scheduler.arm({ due: clock.now + delay, hasRef: () => true, fire: inContext(task) }),
  /** @param {(...args: unknown[]) => void} callback @param {unknown[]} args */
  setImmediate: (callback, ...args) => new Immediate(callback, args),
  /** @param {Immediate} immediate */
  clearImmediate: (immediate) => void immediates.delete(immediate),
  install,
  /** Sets the task that runs after squall has stopped the server. @param {Task} task */
  onStop(task) {
    handleStop = task;
  },
  ready,
  referenced,
};

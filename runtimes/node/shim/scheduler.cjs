// Decides what runs next: a timer, the delivery of input, or the end of the turn. Times are in µs.
"use strict";

const nodeChannel = require("./channel.cjs");

// After this many polls in one turn, the program must let a millisecond pass.
const SPINS_MAX = 1000;
// A program that polls through this many consecutive turns would be slower than in real time.
const SPINNING_TURNS_MAX = 500;
// Fewer canceled timers than this are not worth a pass over the queue.
const CANCELED_MIN = 64;

const realSetImmediate = setImmediate;
/** @type {Pick<typeof nodeChannel, "endTurn" | "reportEscape">} */
let channel = nodeChannel;
const settings = { seed: 0, stallOneIn: 1, stallMaxMs: 1 };
let state = 0;
let handleStop = () => {};

/** Returns the next number in [0, 1) from a SplitMix32 generator. */
function choose() {
  state = (state + 0x9e3779b9) | 0;
  let z = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
  z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
  return ((z ^ (z >>> 15)) >>> 0) / 2 ** 32;
}

/** `discard` runs if a launcher stops the program first.
 * @typedef {{due: number, hasRef(): boolean, fire(): void, discard?(): void}} Timer */

const clock = { now: 0, wallOffset: 0, hasReadWallClock: false };
const stdin = {
  unread: "",
  /** The time until which delivery is stalled. */
  heldUntil: 0,
  /** Set while the program waits for input. @type {((text: string) => void) | null} */
  reader: null,
};
/** The pending timers, with the next one last. Canceled ones may stay until they come up.
 * @type {{due: number, timer: Timer}[]} */
let queue = [];
/** The current entry of each pending timer. @type {Map<Timer, object>} */
const pending = new Map();
let [spins, spinningTurns] = [0, 0];

/** Arms or rearms a timer. Those with equal due times fire in order. @param {Timer} timer */
function arm(timer) {
  if (queue.length > 2 * pending.size + CANCELED_MIN) dropCanceled();
  let [low, high] = [0, queue.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    [low, high] = queue[middle].due > timer.due ? [middle + 1, high] : [low, middle];
  }
  const entry = { due: timer.due, timer };
  queue.splice(low, 0, entry);
  pending.set(timer, entry);
}

/** A server restarts long timeouts with each request, and their entries would slow down `arm`. */
function dropCanceled() {
  queue = queue.filter((entry) => pending.get(entry.timer) === entry);
}

/** @param {Timer} timer */
const cancel = (timer) => void pending.delete(timer);

/** @param {Timer} timer */
const isPending = (timer) => pending.has(timer);

const hasReferencedTimer = () => [...pending.keys()].some((timer) => timer.hasRef());

function nextTimer() {
  for (let entry; (entry = queue.at(-1)); queue.pop()) {
    if (pending.get(entry.timer) === entry) return entry.timer;
  }
}

/** Blocks the process until the next line arrives. Returns false if the program is to stop.
 * @param {number} wake */
function awaitLine(wake) {
  spinningTurns = spins > SPINS_MAX ? spinningTurns + 1 : 0;
  if (spinningTurns > SPINNING_TURNS_MAX) reportEscape("polls in a busy loop");
  const line = channel.endTurn(wake < Infinity ? Math.ceil(wake) : -1);
  if (!line) return false;
  [clock.now, clock.wallOffset, spins] = [Math.max(clock.now, line.monotonic), line.wallOffset, 0];
  // A busy process reads several messages at once, and their handlers then overlap at each `await`.
  if (line.message && !stdin.unread && choose() * settings.stallOneIn < 1) {
    stdin.heldUntil = clock.now + Math.ceil(choose() * settings.stallMaxMs) * 1000;
  }
  stdin.unread += line.message;
  return true;
}

/** Like `awaitLine`, for a program that is on the stack. It can stop only with its process.
 * @param {number} wake */
function endTurn(wake) {
  if (!awaitLine(wake)) process.exit(0);
}

/** Blocks the process, as a synchronous wait does. @param {number} microseconds */
function block(microseconds) {
  for (const end = clock.now + microseconds; clock.now < end; ) endTurn(end);
}

/** Counts operations that a polling loop repeats. Returns whether time must now pass.
 * @param {number} count */
const spin = (count) => (spins += count) > SPINS_MAX;

/** Runs one callback, after as many turns as that takes. */
function step() {
  for (;;) {
    const timer = nextTimer();
    const { reader, unread } = stdin;
    const inputDue = reader && unread ? stdin.heldUntil : Infinity;
    if (timer && timer.due <= clock.now) {
      cancel(timer);
      return timer.fire();
    } else if (reader && inputDue <= clock.now) {
      [stdin.reader, stdin.unread] = [null, ""];
      return reader(unread);
    }
    if (!awaitLine(Math.min(timer?.due ?? Infinity, inputDue))) return handleStop();
  }
}

function install() {
  /** @type {Function} */
  const emit = process.emit;
  const isWaiting = () => stdin.reader || hasReferencedTimer();
  Object.assign(process, {
    /** @param {string} event @param {unknown[]} args */
    emit(event, ...args) {
      if (event === "beforeExit" && isWaiting()) return Boolean(realSetImmediate(step));
      const hasListeners = emit.call(process, event, ...args);
      if (event === "exit") nodeChannel.send("");
      return hasListeners;
    },
  });
}

function begin() {
  reset(String(process.env.SQUALL_SHIM).split(" ").map(Number));
}

/** @param {number[]} numbers the seed and the policy, in the order of `SQUALL_SHIM` */
function reseed([seed, stallOneIn, stallMaxMs]) {
  Object.assign(settings, { seed, stallOneIn, stallMaxMs });
  state = seed % 2 ** 32;
}

/** @param {number[]} numbers the clocks, the seed and the policy, in the order of `SQUALL_SHIM` */
function reset([startTime, wallOffset, ...policy]) {
  reseed(policy);
  [spins, spinningTurns, queue.length] = [0, 0, 0];
  for (const timer of pending.keys()) timer.discard?.();
  pending.clear();
  // Nodes that seed a generator with the time must not all get the same numbers.
  Object.assign(clock, { now: startTime + choose() * 20, wallOffset });
  Object.assign(stdin, { unread: "", heldUntil: 0, reader: null });
}

/** Sets the function that runs when a launcher's program has stopped. @param {() => void} handler */
function onStop(handler) {
  handleStop = handler;
}

/** @param {string} reason such as "starts a subprocess" @returns {never} */
function reportEscape(reason) {
  return channel.reportEscape(reason);
}

/** Replaces the nodes' channel with that of a server. @param {typeof channel} replacement */
function useChannel(replacement) {
  channel = replacement;
}

module.exports = {
  arm,
  begin,
  block,
  cancel,
  choose,
  clock,
  endTurn,
  hasReferencedTimer,
  install,
  isPending,
  nextTimer,
  onStop,
  reportEscape,
  reseed,
  reset,
  settings,
  spin,
  stdin,
  useChannel,
};

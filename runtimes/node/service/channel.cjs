// The calls to squall, over the real standard input. Times are in µs.
"use strict";

const { readSync, writeSync } = require("node:fs");

const scheduler = require("../shim/scheduler.cjs");

const NEWLINE = 10;
const BUFFER_BYTES = 1 << 17;
/** A response lists this socket if squall has delayed it. */
const CLOCK_SOCKET = 0;
const EMPTY = Buffer.alloc(0);
/** The first word of the lines that start and stop a server in a reusable process. */
const CONTROL = "#squall";
/** It is thrown to the event loop, if squall stops a server that is waiting there. */
const STOPPED = Symbol("stopped");

/** @typedef {{status: string, values: string[], payload: Buffer}} Response */

const { clock } = scheduler;
const realPid = process.pid;
/** Ends the process without running the program's handlers. @type {(code: number) => never} */
const exit = Reflect.get(process, "reallyExit").bind(process);
const output = Buffer.allocUnsafeSlow(BUFFER_BYTES);
let input = Buffer.allocUnsafeSlow(BUFFER_BYTES);
let isTransferring = false;
let mayStop = false;
/** The part of the next control line that has arrived with `stop`. */
let earlyInput = EMPTY;

/** @type {(line: string) => string | Buffer | undefined} */
let takeRecord = () => undefined;
/** @type {(socket: number, events: number) => void} */
let handleReadiness = () => {};
let handleSeed = () => {};

/** Reads or writes at least one byte, and exits if squall has closed the channel.
 * @param {Function} operation @param {Buffer} buffer @param {number} start @param {number} end
 * @returns {number} */
function transfer(operation, buffer, start, end) {
  isTransferring = true;
  for (;;) {
    try {
      const count = operation(0, buffer, start, end - start, null) || exit(0);
      isTransferring = false;
      return count;
    } catch (error) {
      const { code } = /** @type {NodeJS.ErrnoException} */ (error);
      if (code === "EAGAIN" || code === "EINTR") continue;

      // After a stack overflow, the channel may be in the middle of a call.
      if (!code) console.error(error);
      exit(code ? 0 : 1);
    }
  }
}

/** @param {string} line @param {Buffer} payload */
function send(line, payload) {
  const head = `${payload.length} ${line}\n`;
  const events = takeRecord(line);
  let bytes = output;
  let length = head.length + payload.length;

  if (events?.length || length > output.length) {
    const prefix = events?.length ? [`${Buffer.byteLength(events)} record\n`, events] : [];
    bytes = Buffer.concat([...prefix, head, payload].map((part) => Buffer.from(part)));
    length = bytes.length;
  } else {
    output.set(payload, output.write(head, "latin1"));
  }

  for (let sent = 0; sent < length; ) sent += transfer(writeSync, bytes, sent, length);
}

/** Makes the call `record`, which has no response. @param {string} events */
function record(events) {
  const bytes = Buffer.from(`${Buffer.byteLength(events)} record\n${events}`);
  for (let sent = 0; sent < bytes.length; ) sent += transfer(writeSync, bytes, sent, bytes.length);
}

/** Returns the words of a response, and a payload with an `ArrayBuffer` of its own. */
function receive() {
  let filled = 0;
  let lineEnd = -1;
  while (lineEnd < 0 || lineEnd >= filled) {
    if (filled === input.length) input = Buffer.concat([input], 2 * filled);
    filled += transfer(readSync, input, filled, input.length);
    lineEnd = input.indexOf(NEWLINE);
  }

  const words = input.toString("latin1", 0, lineEnd).split(" ");
  if (words[0] === CONTROL) {
    earlyInput = Buffer.from(input.subarray(lineEnd + 1, filled));
    throw mayStop ? STOPPED : exit(0);
  }

  const length = Number(words[0]);
  if (length === 0) return { words, payload: EMPTY };

  const payload = Buffer.allocUnsafeSlow(length);
  let copied = input.copy(payload, 0, lineEnd + 1, filled);
  while (copied < length) copied += transfer(readSync, payload, copied, length);
  return { words, payload };
}

/** Makes a call, and applies the changes of readiness and time in its response.
 * @param {string} line the name and the arguments @param {string | Buffer} payload
 * @returns {Response} */
function call(line, payload = EMPTY) {
  send(line, typeof payload === "string" ? Buffer.from(payload) : payload);
  const { words, payload: result } = receive();

  const statusIndex = 2 + 2 * Number(words[1]);
  let wasDelayed = false;
  for (let index = 2; index < statusIndex; index += 2) {
    const socket = Number(words[index]);
    if (socket === CLOCK_SOCKET) wasDelayed = true;
    else handleReadiness(socket, Number(words[index + 1]));
  }

  if (wasDelayed) {
    const [now, wallOffset] = call("clock").values.map(Number);
    Object.assign(clock, { now: Math.max(clock.now, now), wallOffset });
  }
  return { status: words[statusIndex], values: words.slice(statusIndex + 1), payload: result };
}

/** A seed has 64 bits, and rounding it to a number would lose the low ones.
 * @param {string[]} words */
const parsePolicy = ([seed, ...stalls]) => [BigInt(seed) % 2n ** 53n, ...stalls].map(Number);

/** Ends the turn, for the scheduler. @param {number} wake a time, or -1 */
function endTurn(wake) {
  const { values } = call(`wait ${wake} ${Number(clock.hasReadWallClock)}`);
  clock.hasReadWallClock = false;
  if (values.length > 2) {
    scheduler.reseed(parsePolicy(values.slice(2)));
    handleSeed();
  }
  return { monotonic: Number(values[0]), wallOffset: Number(values[1]), message: "" };
}

/** Reports an operation that cannot be simulated.
 * @param {string} reason such as "starts a subprocess" @returns {never} */
function reportEscape(reason) {
  call("escape", reason);
  return exit(1);
}

/** Makes the first call, and connects the scheduler. Returns the host name.
 * @param {() => void} onSeed runs whenever the scheduler has received a new seed */
function start(onSeed) {
  const { values, payload } = call(`start ${realPid}`);
  scheduler.reset([Number(values[0]), Number(values[1]), ...parsePolicy(values.slice(2))]);
  scheduler.useChannel({ endTurn, reportEscape });
  handleSeed = onSeed;
  return payload.toString();
}

/** Waits while none of the program's code is running. Returns false if squall has stopped it.
 * @param {() => void} wait */
function waitOrStop(wait) {
  mayStop = true;
  try {
    wait();
    return true;
  } catch (error) {
    if (error === STOPPED) return false;
    throw error;
  } finally {
    mayStop = false;
  }
}

/** Waits for the request to start another server, and returns its arguments. */
function acceptStart() {
  let line = earlyInput;
  while (line.at(-1) !== NEWLINE) {
    line = Buffer.concat([line, input.subarray(0, transfer(readSync, input, 0, input.length))]);
  }
  const response = Buffer.from(`${CONTROL} started\n`);
  transfer(writeSync, response, 0, response.length);
  return JSON.parse(line.toString().slice(`${CONTROL} start `.length));
}

/** Sets the function that runs before each call. Unless its result is empty, that is sent in the
 * same write, as the payload of a `record` call. @param {typeof takeRecord} handler */
function onCall(handler) {
  takeRecord = handler;
}

/** Sets the function that receives each change of readiness.
 * @param {typeof handleReadiness} handler */
function onReadiness(handler) {
  handleReadiness = handler;
}

module.exports = {
  acceptStart,
  call,
  exit,
  /** Returns whether the current file operation is the channel's own. */
  isTransferring: () => isTransferring,
  onCall,
  onReadiness,
  realPid,
  record,
  reportEscape,
  start,
  waitOrStop,
};

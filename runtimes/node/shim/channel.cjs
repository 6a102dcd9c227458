// The real standard input and output, which connect the process to the simulator.
"use strict";

const { readSync, writeSync } = require("node:fs");

const NEWLINE = 10;
const STOP = "#squall stop";
const CHUNK_BYTES = 1 << 16;
const chunk = Buffer.alloc(CHUNK_BYTES);
let received = Buffer.alloc(0);
/** @type {Buffer[]} */
let unsent = [];
let unsentBytes = 0;
let linesRead = 0;
let handleTurnEnd = () => {};
let isTransferring = false;

/** Uses a real standard stream, which `streams.cjs` would otherwise divert.
 * @param {() => number} operation */
function transfer(operation) {
  isTransferring = true;
  try {
    return operation();
  } finally {
    isTransferring = false;
  }
}

/** Writes all of `bytes` to a real descriptor. @param {number} descriptor @param {Buffer} bytes */
function writeAll(descriptor, bytes) {
  for (let sent = 0; sent < bytes.length; ) {
    try {
      sent += transfer(() => writeSync(descriptor, bytes, sent));
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== "EAGAIN") return;
    }
  }
}

/** Queues the program's output until the end of the turn. @param {Buffer} bytes */
function write(bytes) {
  unsent.push(bytes);
  unsentBytes += bytes.length;
  if (unsentBytes > CHUNK_BYTES && bytes.at(-1) === NEWLINE) send("");
  Reflect.get(process, Symbol.for("squall.afterOutput"))?.(bytes);
}

/** Writes the program's complete lines, and then `text`. @param {string} text */
function send(text) {
  const all = Buffer.concat(unsent);
  const end = all.lastIndexOf(NEWLINE) + 1;
  [unsent, unsentBytes] = [[all.subarray(end)], all.length - end];
  writeAll(1, Buffer.concat([all.subarray(0, end), Buffer.from(text)]));
}

function readLine() {
  const parts = [received];
  while (!parts[parts.length - 1].includes(NEWLINE)) {
    const count = transfer(() => readSync(0, chunk)) || process.exit(0);
    parts.push(Buffer.from(chunk.subarray(0, count)));
  }
  const all = Buffer.concat(parts);
  const end = all.indexOf(NEWLINE);
  received = all.subarray(end + 1);
  return all.toString("utf8", 0, end);
}

/** Waits for the next line. Times are in µs. Returns null if a launcher is to stop the program.
 * @param {number} wake */
function endTurn(wake) {
  handleTurnEnd();
  send(`{"src":"","dest":"timer","body":{"type":"turn","read":${linesRead++},"wake":${wake}}}\n`);
  const line = readLine();
  if (line === STOP) {
    [unsent, unsentBytes, linesRead] = [[], 0, 0];
    return null;
  }
  /** @type {number[]} */
  const [monotonic, wallOffset, isWakeUp] = JSON.parse(line.slice(line.lastIndexOf("["), -1));
  const message = isWakeUp ? "" : `${line.slice(0, line.lastIndexOf(',"now":'))}}\n`;
  return { monotonic, wallOffset, message };
}

/** Reports an operation that cannot be simulated.
 * @param {string} reason such as "starts a subprocess" @returns {never} */
function reportEscape(reason) {
  const body = { type: "turn", read: 0, wake: -1, own: `it ${reason}` };
  send(`${JSON.stringify({ src: "", dest: "timer", body })}\n`);
  for (;;) readLine();
}

/** Sets the function that runs before each `turn` message. @param {() => void} handler */
function onTurnEnd(handler) {
  handleTurnEnd = handler;
}

module.exports = {
  endTurn,
  /** Returns whether the current file operation is the channel's own. */
  isTransferring: () => isTransferring,
  onTurnEnd,
  readLine,
  reportEscape,
  send,
  write,
  writeAll,
};

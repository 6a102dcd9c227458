// The functions that squall's module imports; see `src/imports.rs`.

/** @import { Program, Runtime } from "./runtime.d.ts" */

const [REQUEST, STDOUT, STDERR] = [0, 1, 2];
const STATUS_CODES = { waiting: -1, "timed out": -2 };
const EMPTY = new Uint8Array();
/** How often the page is told that programs still finish their turns. */
const HEARTBEAT_MS = 1000;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class Host {
  buffers = [EMPTY, EMPTY, EMPTY];
  /** @type {Runtime | undefined} */
  runtime;
  /** @type {Map<number, Program>} */
  #programs = new Map();
  #lastId = 0;
  #heartbeatAt = 0;

  /** @param {object} request */
  setRequest(request) {
    this.buffers[REQUEST] = encoder.encode(JSON.stringify(request));
  }

  /** @param {Uint8Array} event */
  emit(event) {
    postMessage(JSON.parse(decoder.decode(event)));
  }

  /** @param {Uint8Array} spec */
  start(spec) {
    if (!this.runtime) throw new Error("no interpreter is loaded");
    this.#programs.set(++this.#lastId, this.runtime.start(JSON.parse(decoder.decode(spec))));
    return this.#lastId;
  }

  /** @param {number} id @param {Uint8Array} input */
  turn(id, input) {
    if (Date.now() - this.#heartbeatAt > HEARTBEAT_MS) {
      this.#heartbeatAt = Date.now();
      postMessage({ type: "heartbeat" });
    }

    const program = /** @type {Program} */ (this.#programs.get(id));
    const { status, stdout, stderr } = program.turn(decoder.decode(input));
    this.buffers[STDOUT] = encoder.encode(stdout);
    this.buffers[STDERR] = stderr ? encoder.encode(stderr) : EMPTY;
    return typeof status === "number" ? status & 0xff : STATUS_CODES[status];
  }

  /** @param {number} id */
  stop(id) {
    this.#programs.get(id)?.stop();
    this.#programs.delete(id);
  }
}

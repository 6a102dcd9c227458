// The state that an operating system would keep for one incarnation.

import { Deadline, OUTPUT_MAX, TURN_MS } from "../worker/limits.js";

/** @import { FileSystem, Turn } from "../worker/runtime.d.ts" */

/** Emscripten's error numbers. */
export const ERRNO = { EDEADLK: 16, EINTR: 27, EIO: 29, EMFILE: 33, ENOMEM: 48 };
export const MEGABYTE = 1 << 20;
/** Files are kept in memory. A program that adds more bytes to them is killed. */
const STORED_BYTES_MAX = 64 * MEGABYTE;
/** The log of a program's last turn is cut here, so that the reason for the kill is shown. */
const LAST_LOG_MAX = 8 << 10;

const UNSUPPORTED_READ =
  "NotSupportedError: the browser cannot wait for input at this point. Call node.run(), or use " +
  "`for line in sys.stdin`, at the top level of node.py, or continue with an installed squall.";
const FLOOD =
  `LimitError: the program printed more than ${OUTPUT_MAX / MEGABYTE} MB without waiting for ` +
  "input. Look for a loop that prints without end.";
const FULL_DISK =
  `LimitError: the program's files take more than ${STORED_BYTES_MAX / MEGABYTE} MB. ` +
  "Look for a loop that writes without end.";

const encoder = new TextEncoder();

/** Emscripten recognizes the errors of system calls by this name. @param {number} errno */
export function systemError(errno) {
  return { name: "ErrnoError", errno };
}

/** The text that a turn writes to one stream. A write may end within a character. */
class Output {
  #decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  #text = "";

  /** @param {Int8Array} bytes */
  append(bytes) {
    this.#text += this.#decoder.decode(bytes, { stream: true });
  }

  take() {
    const text = this.#text;
    this.#text = "";
    return text;
  }
}

/** Python uses the members that `squall_host/process.py` declares. */
export class Process {
  /** The differences from an installed Python that this turn has met. @type {string[]} */
  warnings = [];
  /** The streams of descriptors 0 to 2. @type {FileSystem[]} */
  standardStreams = [];
  /** Its other descriptors. @type {Set<number>} */
  descriptors = new Set();
  /** Set once the process has ended. It then has no effects. @type {Turn["status"] | undefined} */
  status;
  /** The place at which it was killed. */
  traceback = "";
  /** When to interrupt Python; `null` means at once. @type {Deadline | null} */
  deadline = new Deadline(Infinity);
  /** Whether the current read is repeated if it finds no input. */
  canRetryRead = false;
  hasRead = false;
  isInputClosed = false;

  /** @type {Uint8Array[]} */
  #input = [];
  #outputs = { stdout: new Output(), stderr: new Output() };
  #outputBytes = 0;
  #storedBytes = 0;
  #reason = "";

  /** @param {string} cwd */
  constructor(cwd) {
    this.cwd = cwd;
  }

  /** @param {string} input */
  beginTurn(input) {
    if (input) this.#input.push(encoder.encode(input));
    else this.isInputClosed = true;

    this.#outputBytes = 0;
    this.deadline = new Deadline(TURN_MS);
  }

  /** @returns {Turn} */
  endTurn() {
    let stderr = this.#outputs.stderr.take();
    if (this.#reason) {
      if (stderr.length > LAST_LOG_MAX) stderr = `${stderr.slice(0, LAST_LOG_MAX)} [truncated]`;
      if (stderr && !stderr.endsWith("\n")) stderr += "\n";

      // With the heading, squall would report the exception instead of the missing response.
      if (this.status !== "waiting") stderr += "Traceback (most recent call last):\n";
      stderr += `${this.traceback}${this.#reason}\n`;
    }
    return { status: this.status ?? "waiting", stdout: this.#outputs.stdout.take(), stderr };
  }

  /** Only the first call has an effect. @param {Turn["status"]} status */
  end(status, reason = "") {
    if (this.status !== undefined) return;
    this.status = status;
    this.#reason = reason;
  }

  /** Ends the process, and interrupts its code as soon as possible. @param {string} reason */
  kill(reason) {
    if (this.status === undefined) this.deadline = null;
    this.end(1, reason);
  }

  isReadable() {
    return this.#input.length > 0 || this.isInputClosed;
  }

  /** @param {string} text */
  warn(text) {
    this.warnings.push(text);
  }

  /** Reads from stdin, and returns the number of bytes. @param {Int8Array} buffer */
  read(buffer) {
    this.checkAlive();
    this.hasRead = true;
    if (!this.isReadable()) {
      if (this.canRetryRead) throw systemError(ERRNO.EDEADLK);
      this.#killInSystemCall(UNSUPPORTED_READ);
    }

    const chunk = this.#input.shift();
    if (!chunk) return 0;
    if (chunk.length > buffer.length) this.#input.unshift(chunk.subarray(buffer.length));
    buffer.set(chunk.subarray(0, buffer.length));
    return Math.min(chunk.length, buffer.length);
  }

  /** @param {"stdout" | "stderr"} stream @param {Int8Array} bytes */
  write(stream, bytes) {
    this.checkAlive();
    this.#outputBytes += bytes.length;
    if (this.#outputBytes > OUTPUT_MAX) this.#killInSystemCall(FLOOD);

    this.#outputs[stream].append(bytes);
    return bytes.length;
  }

  /** Permits a change to files that adds `bytes`, or frees them if negative.
   * @param {number} bytes */
  store(bytes) {
    this.checkAlive();
    this.#storedBytes += bytes;
    if (this.#storedBytes > STORED_BYTES_MAX) this.#killInSystemCall(FULL_DISK);
  }

  checkAlive() {
    if (this.status !== undefined) throw systemError(ERRNO.EIO);
  }

  /** Python handles signals right after EINTR, so the traceback shows the line of the call.
   * @param {string} reason */
  #killInSystemCall(reason) {
    this.kill(reason);
    throw systemError(ERRNO.EINTR);
  }
}

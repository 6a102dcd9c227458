// Gives each process its own descriptors and working directory, and limits its time and memory.
// This relies on internals of the pinned version of Pyodide.

import { Deadline, TURN_MS } from "../worker/limits.js";
import { ERRNO, MEGABYTE, Process, systemError } from "./process.js";
import { createStackCheck } from "./stack.js";

/** @import { PyodideAPI } from "pyodide" */
/** @import { FileSystem } from "../worker/runtime.d.ts" */

const STANDARD_STREAMS = /** @type {const} */ (["stdin", "stdout", "stderr"]);
/** A device number that Emscripten and Pyodide do not use. */
const DEVICE_MAJOR = 200;
/** A process that opens more files gets EMFILE. */
const DESCRIPTORS_MAX = 1 << 16;
/** The memory of all processes together. The one that asks for more is killed. */
const MEMORY_BYTES_MAX = 256 * MEGABYTE;
const PAGE_BYTES = 1 << 16;
/** The signal that `squall_host/main.py` handles. */
const SIGXCPU = 24;
/** Python polls for signals every few microseconds, which is too often to read the clock. */
const POLLS_PER_CLOCK_READ = 16;
/** The signal is repeated, because Python ignores an exception in a finalizer. */
const SIGNAL_INTERVAL_MS = 1000;

const TIMEOUT =
  `LimitError: the program was still busy after ${TURN_MS / 1000} s. ` +
  "Look for a loop that never ends.";
const STACK_OVERFLOW =
  "RecursionError: the calls are nested too deeply for the browser. Look for a function that " +
  "calls itself without end, or continue with an installed squall.";
const OUT_OF_MEMORY =
  `MemoryError: the nodes need more than ${MEMORY_BYTES_MAX / MEGABYTE} MB of memory. ` +
  "Look for data that grows without a limit.";

export class Kernel {
  /** The process whose code runs, or ran last. */
  current = new Process("/");
  /** @type {FileSystem} */
  #FS;

  /** @param {PyodideAPI} pyodide */
  constructor(pyodide) {
    this.#FS = pyodide.FS;
    this.#createDevices();
    this.#trackDescriptors();
    this.#limitTimeAndStack(pyodide);
    this.#limitMemory(Reflect.get(pyodide, "_module").memory);
  }

  /** @param {string} cwd */
  createProcess(cwd) {
    const process = new Process(cwd);
    this.switchTo(process);

    for (const [descriptor, name] of STANDARD_STREAMS.entries()) {
      const stream = this.#FS.open(`/dev/${name}`, name === "stdin" ? "r" : "w");
      this.#FS.dupStream(stream, descriptor).seekable = false;
      this.#FS.close(stream);
    }
    return process;
  }

  /** @param {Process} process */
  switchTo(process) {
    const FS = this.#FS;
    for (const descriptor of STANDARD_STREAMS.keys()) {
      this.current.standardStreams[descriptor] = FS.streams[descriptor];
      FS.streams[descriptor] = process.standardStreams[descriptor];
    }

    this.current.cwd = FS.currentPath;
    FS.currentPath = process.cwd;
    this.current = process;
  }

  /** Closes the files that the current process has left open. */
  closeDescriptors() {
    for (const descriptor of this.current.descriptors) this.#FS.closeStream(descriptor);
  }

  #createDevices() {
    const FS = this.#FS;
    for (const [minor, name] of STANDARD_STREAMS.entries()) {
      /** @type {(stream: unknown, heap: Int8Array, offset: number, length: number) => number} */
      const transfer = (_, heap, offset, length) => {
        const bytes = heap.subarray(offset, offset + length);
        return name === "stdin" ? this.current.read(bytes) : this.current.write(name, bytes);
      };

      const device = FS.makedev(DEVICE_MAJOR, minor);
      FS.registerDevice(device, name === "stdin" ? { read: transfer } : { write: transfer });
      FS.unlink(`/dev/${name}`);
      FS.mkdev(`/dev/${name}`, device);
    }
  }

  /** No number is used twice, or a dead program's finalizer could close a live one's file. */
  #trackDescriptors() {
    const FS = this.#FS;
    let next = FS.streams.length;
    FS.streams = { ...FS.streams };
    FS.MAX_OPEN_FDS = Infinity;

    FS.nextfd = () => {
      if (this.current.descriptors.size >= DESCRIPTORS_MAX) throw systemError(ERRNO.EMFILE);
      while (FS.streams[next]) next++;
      this.current.descriptors.add(next);
      return next++;
    };
    FS.closeStream = (/** @type {number} */ descriptor) => {
      this.current.descriptors.delete(descriptor);
      delete FS.streams[descriptor];
    };
  }

  /** Python polls its interrupt buffer, so a getter can send a signal without another thread.
   * @param {PyodideAPI} pyodide */
  #limitTimeAndStack(pyodide) {
    const isStackFull = createStackCheck(pyodide);
    let polls = 0;
    const pendingSignal = () => {
      const process = this.current;
      if (isStackFull()) process.kill(STACK_OVERFLOW);

      polls = (polls + 1) % POLLS_PER_CLOCK_READ;
      if (process.deadline && (polls > 0 || !process.deadline.hasPassed())) return 0;

      process.end("timed out", TIMEOUT);
      process.deadline = new Deadline(SIGNAL_INTERVAL_MS);
      return SIGXCPU;
    };

    const buffer = Object.defineProperty({}, 0, { get: pendingSignal, set() {} });
    pyodide.setInterruptBuffer(/** @type {Int32Array} */ (buffer));
  }

  /** @param {WebAssembly.Memory} memory */
  #limitMemory(memory) {
    const grow = memory.grow.bind(memory);
    memory.grow = (pages) => {
      if (memory.buffer.byteLength + pages * PAGE_BYTES <= MEMORY_BYTES_MAX) return grow(pages);

      // Emscripten turns the exception into a failed allocation.
      this.current.kill(OUT_OF_MEMORY);
      throw new RangeError(OUT_OF_MEMORY);
    };
  }
}

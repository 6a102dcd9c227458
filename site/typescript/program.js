// One incarnation of a program: its output, its limits and its end.

import { Deadline, OUTPUT_MAX, TURN_MS } from "../worker/limits.js";
import { Termination } from "./errors.js";
import { createFileServices } from "./files.js";
import { MEMORY_BYTES_MAX } from "./machine.js";
import { SERVICES } from "./services.js";

/** @import { FileSystem, ProgramSpec, Turn } from "../worker/runtime.d.ts" */
/** @import { Launcher } from "./launcher.js" */
/** @import { Machine } from "./machine.js" */

const STDOUT = 1;
/** The characters that are kept of a flood, so that a log has space for the explanation. */
const FLOOD_KEPT = 4096;

export class NodeProgram {
  #FS;
  #launcher;
  #spec;
  /** @type {Machine | undefined} */
  #machine;
  #deadline = new Deadline(TURN_MS);
  #stdout = "";
  #stderr = "";

  /** @param {FileSystem} FS @param {Launcher} launcher @param {ProgramSpec} spec */
  constructor(FS, launcher, spec) {
    this.#FS = FS;
    this.#launcher = launcher;
    this.#spec = spec;
  }

  /** @param {string} input @returns {Turn} */
  turn(input) {
    /** @type {Turn["status"]} */
    let status = "waiting";
    try {
      const machine = this.#machine ?? this.#start();
      this.#deadline = new Deadline(TURN_MS);
      machine.call("turn", input);
    } catch (error) {
      const end = error instanceof Termination ? error : new Termination(1, explainCrash(error));
      if (end.message) this.#stderr += `${end.message}\n`;
      status = end.status;
      this.stop();
    }

    const turn = { status, stdout: this.#stdout, stderr: this.#stderr };
    this.#stdout = "";
    this.#stderr = "";
    return turn;
  }

  stop() {
    if (!this.#machine) return;

    // The services hold the open files, which an idle machine must not keep alive.
    this.#machine.services = {};
    this.#launcher.release(this.#machine);
    this.#machine = undefined;
  }

  #start() {
    const machine = this.#launcher.acquire(this.#spec.program, this.#spec.env.SQUALL_RECORD);
    this.#machine = machine;
    machine.poll = () => {
      if (this.#deadline.hasPassed()) throw new Termination("timed out");
    };
    machine.services = {
      ...SERVICES,
      ...this.#launcher.services,
      ...createFileServices(this.#FS, this.#spec.cwd),
      print: this.#print.bind(this),
      exit(/** @type {number} */ code) {
        throw new Termination(code);
      },
    };

    this.#deadline = new Deadline(TURN_MS);
    machine.call("start", JSON.stringify(this.#spec));
    return machine;
  }

  /** @param {number} fd @param {string | Uint8Array} data */
  #print(fd, data) {
    const text = typeof data === "string" ? data : SERVICES.decode(data);
    if (fd === STDOUT) this.#stdout += text;
    else this.#stderr += text;
    if (this.#stdout.length + this.#stderr.length <= OUTPUT_MAX) return;

    this.#stdout = firstLines(this.#stdout);
    this.#stderr = firstLines(this.#stderr);
    const what = `The program printed more than ${OUTPUT_MAX >> 20} MB in one step.`;
    throw new Termination(1, `${what} Does it print in an endless loop?`);
  }
}

/** @param {string} text */
function firstLines(text) {
  return text.slice(0, text.lastIndexOf("\n", FLOOD_KEPT) + 1);
}

/** Describes an error that the guest could not handle. @param {unknown} error */
function explainCrash(error) {
  if (/out of memory/i.test(String(error))) {
    const limit = `a node may use up to ${MEMORY_BYTES_MAX >> 20} MB in the browser`;
    return `The program ran out of memory: ${limit}. Does a list or a map grow without end?`;
  }
  return `The program crashed: ${error}`;
}

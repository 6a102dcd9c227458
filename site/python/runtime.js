// Runs all Python programs in one Pyodide. `kernel.js` separates what an operating system would,
// and the package `squall_host` separates the state of the interpreter.

import { ENVIRONMENT } from "../worker/files.js";
import { Deadline, TURN_MS } from "../worker/limits.js";
import { loadInterpreter } from "./interpreter.js";
import { Kernel } from "./kernel.js";
import { mountSharedFiles } from "./mount.js";
import { PACKAGE_FILES } from "./package.js";

/** @import { PyodideAPI } from "pyodide" */
/** @import { FileSystem, Program, ProgramSpec, Runtime, Turn } from "../worker/runtime.d.ts" */
/** @import { Process } from "./process.js" */

/**
 * @typedef {object} Host The functions of `squall_host/main.py`.
 * @property {(id: number, spec: string, process: Process) => void} start
 * @property {(id: number) => void} turn
 * @property {(id: number) => void} stop
 */

/** @param {FileSystem} FS @returns {Promise<Runtime>} */
export async function loadRuntime(FS) {
  const pyodide = await loadInterpreter();
  const host = installHost(pyodide);
  const kernel = new Kernel(pyodide);
  mountSharedFiles(pyodide, FS, kernel);

  return { start: (spec) => new PythonProgram(host, kernel, spec) };
}

/** @param {PyodideAPI} pyodide @returns {Host} */
function installHost(pyodide) {
  const dir = `${pyodide.runPython("import site; site.getsitepackages()[0]")}/squall_host`;
  pyodide.FS.mkdirTree(dir);
  for (const [name, text] of Object.entries(PACKAGE_FILES)) {
    pyodide.FS.writeFile(`${dir}/${name}`, text);
  }

  const main = pyodide.pyimport("squall_host.main");
  main.install();
  return { start: main.start.copy(), turn: main.turn.copy(), stop: main.stop.copy() };
}

/** @implements {Program} */
class PythonProgram {
  static #lastId = 0;
  #id = ++PythonProgram.#lastId;
  #isStopped = false;
  #host;
  #kernel;
  #process;

  /** @param {Host} host @param {Kernel} kernel @param {ProgramSpec} spec */
  constructor(host, kernel, spec) {
    this.#host = host;
    this.#kernel = kernel;
    this.#process = kernel.createProcess(spec.cwd);

    const env = { ...ENVIRONMENT, ...spec.env };
    host.start(this.#id, JSON.stringify({ ...spec, env }), this.#process);
  }

  /** @param {string} input @returns {Turn} */
  turn(input) {
    // Only a program that was stopped in a sleep gets further turns.
    if (this.#isStopped) return { status: "waiting", stdout: "", stderr: "" };

    const process = this.#process;
    this.#kernel.switchTo(process);
    process.beginTurn(input);
    try {
      this.#host.turn(this.#id);
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "PythonError") {
        // The interpreter is destroyed, so the page must replace the worker.
        this.#host.stop = () => {};
        throw error;
      }
      process.end(1, error.message);
    }

    // Other programs may need its memory before squall stops it.
    if (process.status !== undefined) this.stop();
    return { ...process.endTurn(), warnings: process.warnings.splice(0) };
  }

  stop() {
    if (this.#isStopped) return;
    this.#isStopped = true;

    this.#kernel.switchTo(this.#process);
    this.#process.end(1);
    this.#process.deadline = new Deadline(TURN_MS);
    this.#host.stop(this.#id);
    this.#kernel.closeDescriptors();
  }
}

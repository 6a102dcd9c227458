// The web worker that holds squall and the interpreters. It handles one job at a time.

import {
  DownloadError,
  download,
  explainFailure,
  fileUrl,
  importFile,
  enterSandbox,
} from "./download.js";
import { clearCourse, createSystemFiles, ENVIRONMENT, writeLesson } from "./files.js";
import { Host } from "./host.js";

/** @import { FileSystem, Job, Runtime } from "./runtime.d.ts" */

/** @type {Record<string, () => Promise<{ loadRuntime(FS: FileSystem): Promise<Runtime> }>>} */
const INTERPRETERS = {
  python: () => import("../python/runtime.js"),
  typescript: () => import("../typescript/runtime.js"),
};

const NEWLINE = 10;
const CRASH_ADVICE =
  "Does your program use memory or recurse without a limit? If not, the browser may be at fault: " +
  "try again, or use another one.";

const host = new Host();
/** @type {Record<string, Runtime>} */
const runtimes = {};
/** @type {{ FS: FileSystem, _handle_request(): void } | undefined} */
let squall;

/** @returns {Promise<NonNullable<typeof squall>>} */
async function loadSquall() {
  const [wasmBinary] = await download("squall", ["squall.wasm"]);
  const { default: instantiate } = await explainFailure("squall", importFile("squall.js"));

  // With its default streams, Emscripten would claim to be a terminal.
  const streams = { stdin: () => null, stdout: createLineWriter(), stderr: createLineWriter() };
  const preRun = [(/** @type {{ ENV: object }} */ { ENV }) => Object.assign(ENV, ENVIRONMENT)];
  const module = await instantiate({ host, wasmBinary, locateFile: fileUrl, preRun, ...streams });
  createSystemFiles(module.FS);
  return module;
}

/** Returns a function that takes bytes, and sends each complete line to the page. */
function createLineWriter() {
  /** @type {number[]} */
  const line = [];
  return (/** @type {number} */ byte) => {
    if (byte !== NEWLINE) return void line.push(byte);
    const text = new TextDecoder().decode(Uint8Array.from(line.splice(0)));
    postMessage({ type: "output", text });
  };
}

/** @param {Job} job */
async function handle(job) {
  if (job.engineFiles) await enterSandbox(job.engineFiles);
  squall ??= await loadSquall();
  if (job.language) {
    const { loadRuntime } = await explainFailure("the interpreter", INTERPRETERS[job.language]());
    runtimes[job.language] ??= await loadRuntime(squall.FS);
    host.runtime = runtimes[job.language];
  }

  writeLesson(squall.FS, job);
  host.setJob(job);
  squall._handle_request();
  if (job.turnsMax) clearCourse(squall.FS);
}

/** @param {unknown} error */
function reportCrash(error) {
  console.error(error);
  const message =
    error instanceof DownloadError ? error.message : `The run crashed (${error}). ${CRASH_ADVICE}`;
  postMessage({ type: "crash", message });
}

let queue = Promise.resolve();
addEventListener("message", ({ data }) => {
  queue = queue.then(() => handle(data)).catch(reportCrash);
});

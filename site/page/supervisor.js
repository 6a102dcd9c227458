// Runs one job at a time in the worker, and replaces a worker that crashes, hangs or is stopped.

import { fetchCurrent } from "./network.js";

/** @import { DoneEvent, EngineEvent } from "../../course/learn/ui/protocol.d.ts" */
/** @import { Crash, Job } from "../worker/runtime.d.ts" */

/** Time is counted in ticks, so a suspended computer or a throttled tab only delays a timeout. */
const TICK_MS = 1000;
/** Well above the limit of a turn, which the interpreters cannot enforce inside their C code. */
const SILENT_TICKS_MAX = 30;
/** A slow device compiles WebAssembly for a long time without reporting progress. */
const LOADING_TICKS_MAX = 180;
/** A stopped poll gets about as long to finish as loading an interpreter again would take. */
const STOPPED_TICKS_MAX = 3;

const MESSAGES = {
  silent:
    `The run was stopped after ${SILENT_TICKS_MAX} seconds without progress. Does your program ` +
    "have an endless loop, or a built-in call that takes very long, such as a regular expression?",
  unavailable: "Cannot load squall or its interpreter. Check your connection, and try again.",
  outdated: "This site has been updated since the page was opened. Reload the page.",
};

/** @typedef {Pick<Worker, "onmessage" | "onerror" | "terminate">
 *   & { postMessage(job: Job): void }} EngineWorker */

/**
 * @typedef {object} ActiveJob
 * @property {AbortSignal} signal
 * @property {(event: EngineEvent) => void} onEvent
 * @property {(done: DoneEvent) => void} resolve
 * @property {(error: Error) => void} reject
 * @property {boolean} isPoll
 * @property {boolean} isLoading
 * @property {boolean} runsProgram
 * @property {number} ticks The time since the last message, or since the job was stopped.
 */

export class Supervisor {
  /** The language of the worker's latest run, unless that had only built-in nodes.
   * @type {string | undefined} */
  runLanguage;
  #url;
  #createWorker;
  /** @type {EngineWorker | undefined} */
  #worker;
  /** @type {ActiveJob | undefined} */
  #active;

  /** @param {URL} url @param {() => EngineWorker} createWorker */
  constructor(url, createWorker = () => new Worker(url, { type: "module" })) {
    this.#url = url;
    this.#createWorker = createWorker;
  }

  /**
   * Settles when the next job can start, which may be some time after `signal` is aborted.
   * @param {Job} job @param {AbortSignal} signal @param {(event: EngineEvent) => void} onEvent
   * @returns {Promise<DoneEvent>}
   */
  async run(job, signal, onEvent) {
    signal.throwIfAborted();
    const isPoll = ["rows", "act", "debug"].includes(job.request.type);
    const isLoading = !this.#worker || Boolean(job.language && job.language !== this.runLanguage);
    const runsProgram = Boolean(isPoll ? this.runLanguage : job.language);

    this.#worker ??= this.#startWorker();
    this.#worker.postMessage(job);
    if (job.files) this.runLanguage = job.language;

    const timer = setInterval(() => this.#tick(), TICK_MS);
    const stop = () => this.#stop();
    signal.addEventListener("abort", stop);
    try {
      return await new Promise((resolve, reject) => {
        this.#active = {
          signal,
          onEvent,
          resolve,
          reject,
          isPoll,
          isLoading,
          runsProgram,
          ticks: 0,
        };
      });
    } finally {
      clearInterval(timer);
      signal.removeEventListener("abort", stop);
    }
  }

  #startWorker() {
    const worker = this.#createWorker();
    worker.onmessage = ({ data }) => {
      if (worker === this.#worker) this.#receive(data);
    };
    worker.onerror = (event) => {
      event.preventDefault();
      if (worker !== this.#worker) return;

      // The event has no message if the script could not be fetched.
      const { message } = event;
      this.#crash(message ? `The run crashed (${message}). Try again.` : MESSAGES.unavailable);
    };
    return worker;
  }

  /** @param {EngineEvent | Crash | { type: "heartbeat" }} event */
  #receive(event) {
    if (event.type === "crash") return void this.#crash(event.message);
    const active = this.#active;
    if (!active) return;

    active.isLoading = event.type === "loading";
    if (!active.signal.aborted) active.ticks = 0;

    if (event.type === "done") this.#endJob()?.resolve(event);
    else if (event.type === "error") this.#endJob()?.reject(new Error(event.message));
    else if (event.type !== "heartbeat") active.onEvent(event);
  }

  #stop() {
    const active = this.#active;
    if (!active) return;

    // An open cluster nearly always has a poll in progress.
    if (active.isPoll) active.ticks = 0;
    else this.#terminate()?.reject(active.signal.reason);
  }

  #tick() {
    const active = this.#active;
    if (!active) return;

    const ticks = ++active.ticks;
    if (active.signal.aborted) {
      if (ticks > STOPPED_TICKS_MAX) this.#terminate()?.reject(active.signal.reason);
    } else if (active.isLoading) {
      if (ticks > LOADING_TICKS_MAX) this.#terminate()?.reject(new Error(MESSAGES.unavailable));
    } else if (active.runsProgram && ticks > SILENT_TICKS_MAX) {
      this.#terminate()?.reject(new Error(MESSAGES.silent));
    }
  }

  /** @param {string} message */
  async #crash(message) {
    const active = this.#terminate();
    const cause = active?.isLoading ? await this.#diagnoseLoading() : null;
    active?.reject(new Error(cause ?? message));
  }

  /** Returns why the worker's files cannot be fetched, or `null` if they can. */
  async #diagnoseLoading() {
    try {
      return (await fetchCurrent(this.#url)) ? null : MESSAGES.outdated;
    } catch {
      return MESSAGES.unavailable;
    }
  }

  /** Discards the worker, and returns its job for the caller to settle. */
  #terminate() {
    this.#worker?.terminate();
    this.#worker = undefined;
    this.runLanguage = undefined;
    return this.#endJob();
  }

  #endJob() {
    const active = this.#active;
    this.#active = undefined;
    return active;
  }
}

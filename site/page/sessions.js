// Turns a page's requests into jobs for the worker, in order, and saves the stars that they earn.

/** @import { EngineEvent, Request, Session } from "../../course/learn/ui/protocol.d.ts" */
/** @import { Job } from "../worker/runtime.d.ts" */
/** @import { Preparation } from "./preparation.js" */
/** @import { Starters } from "./starters.js" */
/** @import { Supervisor } from "./supervisor.js" */
/** @import { Work } from "./work.js" */

/** A lesson's text calls the program ./node.py in every language. */
const PROGRAM_COMMAND = /\.\/node\.py\b|\bsquall learn\b/;
const REPLAY_COMMAND = /\bsquall replay\b/;

export class Sessions {
  #supervisor;
  #work;
  #starters;
  #preparation;
  /** @type {Session | undefined} */
  #current;
  /** Resolves when the last job of any session has ended. @type {Promise<unknown>} */
  #queue = Promise.resolve();

  /** @param {Supervisor} supervisor @param {Work} work @param {Starters} starters
   * @param {Preparation} [preparation] It uses the same worker. */
  constructor(supervisor, work, starters, preparation) {
    this.#supervisor = supervisor;
    this.#work = work;
    this.#starters = starters;
    this.#preparation = preparation;
  }

  /** Resolves when the jobs so far have ended. */
  waitUntilIdle() {
    return this.#queue;
  }

  /** @param {string} language @returns {Session} */
  connect(language) {
    this.#current?.stop();

    const controller = new AbortController();
    const { signal } = controller;
    this.#current = {
      request: (request, onEvent) => {
        const result = this.#queue.then(() => this.#run(request, language, signal, onEvent));
        this.#queue = result.catch(() => {});
        return rejectOnAbort(result, signal);
      },
      stop: () => controller.abort(new DOMException("The run was stopped.", "AbortError")),
    };
    return this.#current;
  }

  /**
   * @param {Request} request @param {string} language @param {AbortSignal} signal
   * @param {(event: EngineEvent) => void} [onEvent]
   */
  async #run(request, language, signal, onEvent) {
    signal.throwIfAborted();
    const job = await rejectOnAbort(this.#createJob(request, language), signal);
    await this.#preparation?.yieldTo(job, (event) => {
      if (!signal.aborted) onEvent?.(event);
    });

    return this.#supervisor.run(job, signal, (event) => {
      if (event.type === "stars") {
        this.#work.addStars(event.lesson, event);
        // The worker has no record of earlier results.
        Object.assign(event, this.#work.progress()[event.lesson]);
      }
      if (!signal.aborted) onEvent?.(event);
    });
  }

  /** @param {Request} request @param {string} language @returns {Promise<Job>} */
  async #createJob(request, language) {
    const { type } = request;
    // A print replays the program, with the files that the worker already has.
    if (type === "debug") return { request, language };
    if (type !== "check" && type !== "retry" && type !== "play" && type !== "command") {
      return { request };
    }

    const starter = await this.#starters.load(request.lesson, language);
    const files = this.#work.files(request.lesson, language, starter);
    const job = { request, files, starter: starter[0]?.text };
    if (request.type === "command" && REPLAY_COMMAND.test(request.line)) {
      return { ...job, language: this.#supervisor.runLanguage };
    }

    const runsProgram = request.type !== "command" || PROGRAM_COMMAND.test(request.line);
    return runsProgram && files.length > 0 ? { ...job, language } : job;
  }
}

/** @template T @param {Promise<T>} promise @param {AbortSignal} signal @returns {Promise<T>} */
function rejectOnAbort(promise, signal) {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort);
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
    if (signal.aborted) abort();
  });
}

// Runs one job at a time: a check, a command or a cluster. A new job ends the previous one.

/** @import { CodePanel } from "./code.js" */
/** @import { Progress } from "./progress.js" */
/** @import { DoneEvent, Engine, EngineEvent, Request, Session } from "./protocol.js" */

/**
 * @typedef {object} Job A request that has succeeded.
 * @property {DoneEvent} done
 * @property {Session} session The session that has its run.
 * @property {AbortSignal} signal Aborted once that run is no longer available.
 */

/** A lesson without a program loads no interpreter, so any language will do. */
const DEFAULT_LANGUAGE = "python";

export class Runner {
  /** The learner's program, if the lesson has one. @type {CodePanel | null} */
  code = null;
  #engine;
  #progress;
  /** @type {Session | null} */
  #session = null;
  #job = new AbortController();

  /** @param {Engine} engine @param {Progress} progress */
  constructor(engine, progress) {
    this.#engine = engine;
    this.#progress = progress;
    addEventListener("pagehide", () => this.stop());
  }

  /** Rejects with an AbortError if the job is stopped or replaced.
   * @param {Request} request
   * @param {{ usesProgram?: boolean, isCheck?: boolean,
   *   onEvent?: (event: EngineEvent) => void }} options
   * @returns {Promise<Job>} */
  async run(request, { usesProgram = false, isCheck = false, onEvent } = {}) {
    this.stop();
    this.#job = new AbortController();
    const { signal } = this.#job;

    try {
      if (usesProgram) await this.code?.files.prepareToRun();
      if (isCheck) this.code?.keepCheckedVersion();
      signal.throwIfAborted();

      const session = this.#engine.connect(this.code?.files.language ?? DEFAULT_LANGUAGE);
      this.#session = session;
      const done = await session.request(request, (event) => {
        if (event.type === "stars") this.#progress.refresh();
        if (!signal.aborted) onEvent?.(event);
      });
      signal.throwIfAborted();
      return { done, session, signal };
    } catch (error) {
      signal.throwIfAborted();
      this.stop();
      throw error;
    }
  }

  stop() {
    this.#job.abort();
    this.#session?.stop();
    this.#session = null;
  }
}

/** @param {unknown} error */
export function isStopped(error) {
  return error instanceof Error && error.name === "AbortError";
}

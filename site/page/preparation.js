// Loads and warms up the interpreter while the learner reads, so that the first check is fast.
//
// The worker rehearses a check of the lesson's starter, never of the learner's code, and its events
// are discarded. It cannot be interrupted, so each step is cut short. The first real job ends the
// preparation for good, because a step would replace that job's files and saved run.

/** @import { EngineEvent } from "../../course/learn/ui/protocol.d.ts" */
/** @import { Job } from "../worker/runtime.d.ts" */
/** @import { Starters } from "./starters.js" */
/** @import { Supervisor } from "./supervisor.js" */

/** A visitor who only passes through a page costs nothing, and its first figure starts alone. */
const DELAY_MS = 3000;
/** The turns of each program in each step. The first step loads the interpreter, and compiles the
 * library and the recorder. The others make the browser optimize the code that they run. */
export const STEP_TURNS = [3, 30, 100, 300, 300];
/** After a step this slow, a longer one could noticeably delay a check, and would save little of a
 * check's time. The first step is exempt. */
export const SLOW_STEP_MS = 1000;

export class Preparation {
  #supervisor;
  #starters;
  #waitForOthers;
  #isOver = false;
  /** The language that the editor shows. */
  #language = "";
  /** Resolves when the steps for the languages so far have ended. @type {Promise<unknown>} */
  #queue = Promise.resolve();
  /** @type {{ language: string, ended: Promise<unknown>, controller: AbortController,
   *   onLoading?: (event: EngineEvent) => void } | undefined} */
  #step;

  /** @param {Supervisor} supervisor @param {Starters} starters
   * @param {() => Promise<unknown>} waitForOthers Resolves when no more urgent work remains. */
  constructor(supervisor, starters, waitForOthers) {
    this.#supervisor = supervisor;
    this.#starters = starters;
    this.#waitForOthers = waitForOthers;
  }

  /** @param {string} lesson @param {string} language */
  start(lesson, language) {
    if (Reflect.get(navigator, "connection")?.saveData) return;

    this.#language = language;
    // A check meets the same problem, and reports it.
    this.#queue = this.#queue.then(() => this.#runSteps(lesson, language)).catch(() => {});
  }

  /** Ends the preparation, and resolves when the worker is free for `job`.
   * @param {Job} job @param {(event: EngineEvent) => void} onLoading */
  async yieldTo(job, onLoading) {
    this.#isOver = true;
    const step = this.#step;
    if (!step) return;

    // A job in the same language would have to repeat the loading, which takes longer than a step.
    if (job.language === step.language) step.onLoading = onLoading;
    else step.controller.abort();
    await step.ended.catch(() => {});
  }

  /** @param {string} lesson @param {string} language */
  async #runSteps(lesson, language) {
    await new Promise((resolve) => setTimeout(resolve, DELAY_MS));
    const files = await this.#starters.load(lesson, language);
    const starter = files[0].text;

    for (const turnsMax of STEP_TURNS) {
      await waitUntilVisible();
      await this.#waitForOthers();
      if (this.#isOver || language !== this.#language) return;

      /** @type {Job} */
      const job = { request: { type: "check", lesson }, language, files, starter, turnsMax };
      const start = performance.now();
      const controller = new AbortController();
      const ended = this.#supervisor.run(job, controller.signal, (event) => {
        if (event.type === "loading") this.#step?.onLoading?.(event);
      });
      this.#step = { language, ended, controller };
      await ended.finally(() => (this.#step = undefined));

      if (turnsMax > STEP_TURNS[0] && performance.now() - start > SLOW_STEP_MS) return;
    }
  }
}

/** Lessons that were opened in background tabs must not each take an interpreter's memory. */
async function waitUntilVisible() {
  while (document.hidden) {
    await new Promise((resolve) => {
      document.addEventListener("visibilitychange", resolve, { once: true });
    });
  }
}

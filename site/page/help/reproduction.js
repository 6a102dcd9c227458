// Repeats a link's check in the sandbox. A check has fixed seeds, so its failure repeats too.

import { Supervisor } from "../supervisor.js";
import { downloadEngine, SandboxedWorker } from "./sandbox.js";

/** @import { Question } from "../../../course/learn/ui/debugger.d.ts" */
/** @import { Failure, HelpRequest } from "../../../course/learn/ui/help-link.js" */
/** @import { EngineEvent, Request } from "../../../course/learn/ui/protocol.d.ts" */
/** @import { SourceFile, StarEvent } from "../../../course/learn/ui/protocol.d.ts" */
/** @import { EngineFiles } from "./sandbox.js" */

/** Further output is dropped. It is shown only for a failure that the debugger cannot open. */
const OUTPUT_CHARS_MAX = 64 << 10;

export class Reproduction {
  /** @type {EngineFiles | undefined} */
  #engineFiles;
  #supervisor = new Supervisor(
    new URL(`${ENGINE_DIR}/worker.js`, import.meta.url),
    () => new SandboxedWorker(this.#engineFiles ?? new Map()),
  );
  #controller = new AbortController();
  #program;
  #showProgress;

  /** @param {HelpRequest} request @param {SourceFile[]} starter
   * @param {(text: string) => void} showProgress */
  constructor(request, starter, showProgress) {
    this.request = request;
    this.#showProgress = showProgress;

    const isReplaced = (/** @type {SourceFile} */ { name }) =>
      request.files.some((file) => file.name === name);
    const files = [...request.files, ...starter.filter((file) => !isReplaced(file))];
    this.#program = { files, starter: starter[0]?.text };
  }

  /** Returns the result of the last star that was tried, and the terminal's text. */
  async run() {
    const { lesson, language, line } = this.request;
    this.#controller = new AbortController();
    const { signal } = this.#controller;

    /** @type {{ result?: StarEvent, output: string }} */
    const outcome = { output: "" };
    const onEvent = (/** @type {EngineEvent} */ event) => {
      if (event.type === "star") outcome.result = event;
      else if (event.type === "step") this.#showProgress(`Checking star ${event.star}…`);
      else if (event.type === "loading") this.#showProgress("Loading squall…");
      else if (event.type === "output" && outcome.output.length < OUTPUT_CHARS_MAX) {
        outcome.output += `${event.text}\n`;
      }
    };
    this.#engineFiles ??= await downloadEngine(new URL(".", import.meta.url), language, onEvent);

    /** @type {Request} */
    const request = line ? { type: "command", lesson, line } : { type: "check", lesson };
    await this.#supervisor.run({ request, language, ...this.#program }, signal, onEvent);
    return outcome;
  }

  stop() {
    this.#controller.abort(new DOMException("Stopped.", "AbortError"));
  }

  /** Asks about the failure of the last run. @param {Question} question */
  async ask(question) {
    const { lesson, language } = this.request;
    /** @type {Request} */
    const request = { type: "debug", lesson, question };
    const done = await this.#supervisor.run(
      { request, language },
      this.#controller.signal,
      () => {},
    );
    return JSON.parse(done.text);
  }
}

/** Says whether a check has repeated the link's failure.
 * @param {Failure} expected @param {StarEvent | undefined} result */
export function describeDifference(expected, result) {
  const keys = /** @type {const} */ (["star", "verdict", "rule", "why", "hash"]);
  if (result && keys.every((key) => result[key] === expected[key])) {
    const hash = result.hash ? ` The run's hash is ${result.hash}.` : "";
    return `This is the same failure as in the link.${hash}`;
  }

  const outcome = result?.verdict === "held" ? "passes here" : "fails differently here";
  return `The program ${outcome}. The site may have changed since the link was made.`;
}

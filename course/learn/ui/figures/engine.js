// The engine session that all figures of a page share.

/** @import { Engine, Request, Session } from "../protocol.js" */
/** @import { Controls, Figure, FigureRun } from "./protocol.js" */

/** Dispatches "progress" while the site downloads the simulator. */
export class FigureEngine extends EventTarget {
  /** The fraction of the download in progress. @type {number | null} */
  downloaded = null;
  /** A classic script cannot import the engine, so `workspace.js` sends it in an event.
   * @type {Promise<Engine | null>} */
  #engine = new Promise((resolve) => {
    addEventListener("squall-engine", (event) => {
      if (event instanceof CustomEvent) resolve(event.detail.catch(() => null));
    });
    addEventListener("load", () => resolve(null));
  });
  /** @type {Session | null} */
  #session = null;
  /** Resolves when the last request has ended. @type {Promise<unknown> | null} */
  #queue = null;

  constructor() {
    super();
    addEventListener("pagehide", () => this.#disconnect());
  }

  /** Starts the engine ahead of the first press, which reports any error.
   * @param {Figure} figure @param {Controls} controls */
  warmUp(figure, controls) {
    if (!this.#queue) this.replay(figure, controls);
  }

  /** @param {Figure} figure @param {Controls} controls @returns {Promise<FigureRun>} */
  replay({ source }, controls) {
    const previous = this.#queue ?? Promise.resolve();
    const result = previous.then(() => this.#send({ type: "figure", source, controls }));
    this.#queue = result.catch(() => {});
    return result;
  }

  /** @param {Request} request */
  async #send(request) {
    const engine = await this.#engine;
    if (!engine) throw new Error("The simulator did not load. Try reloading the page.");

    try {
      this.#session ??= engine.connectFigures();
      const done = await this.#session.request(request, (event) => {
        if (event.type !== "loading") return;
        this.downloaded = event.loaded / event.total;
        this.dispatchEvent(new Event("progress"));
      });
      return JSON.parse(done.text);
    } catch (error) {
      // A request carries the figure's whole state, so the next one can use a new session.
      this.#disconnect();
      throw error;
    } finally {
      this.downloaded = null;
    }
  }

  #disconnect() {
    this.#session?.stop();
    this.#session = null;
  }
}

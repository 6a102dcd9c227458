// `node:readline`, for input that is not a terminal.

import { addUnsupported, internals } from "../internals.js";
import { iterateEvents } from "../iterate.js";

class Interface extends internals.EventEmitter {
  closed = false;
  #partialLine = "";

  /** @param {NodeJS.ReadableStream} input */
  constructor(input) {
    super();
    this.input = input;
    input.on("data", (chunk) => this.#receive(String(chunk)));
    input.on("end", () => {
      if (this.#partialLine) this.#receive("\n");
      this.close();
    });
    input.resume();
  }

  pause() {
    this.input.pause();
    return this;
  }

  resume() {
    this.input.resume();
    return this;
  }

  close() {
    if (this.closed) return;
    this.closed = true;
    this.pause();
    this.emit("close");
  }

  [Symbol.asyncIterator]() {
    return iterateEvents(this, "line", "close", () => this.close());
  }

  /** @param {string} text */
  #receive(text) {
    if (this.closed) return;

    const lines = (this.#partialLine + text).split("\n");
    this.#partialLine = lines.pop() ?? "";
    for (const line of lines) this.emit("line", line.endsWith("\r") ? line.slice(0, -1) : line);
  }
}
addUnsupported(Interface.prototype, "readline's ", "prompt question setPrompt write");

/** @param {NodeJS.ReadableStream | { input: NodeJS.ReadableStream }} source */
function createInterface(source) {
  return new Interface("input" in source ? source.input : source);
}

export default addUnsupported(
  { createInterface, Interface },
  "readline.",
  "clearLine clearScreenDown cursorTo emitKeypressEvents moveCursor",
);

// The limits that both interpreters enforce.

/** A turn that takes longer times out, as it does natively. */
export const TURN_MS = 5000;
/** A program that writes more characters in one turn exits with a message. */
export const OUTPUT_MAX = 32 << 20;

/** A time limit that ignores the longest gap between two polls, because the laptop may have slept
 * or the browser may have frozen the tab. */
export class Deadline {
  #polledAt = performance.now();
  #longestGap = 0;
  #end;

  /** @param {number} ms */
  constructor(ms) {
    this.#end = this.#polledAt + ms;
  }

  hasPassed() {
    const now = performance.now();
    this.#longestGap = Math.max(this.#longestGap, now - this.#polledAt);
    this.#polledAt = now;
    return now - this.#longestGap > this.#end;
  }
}

// The row of a lesson's stars: the best result so far, or the state of the current check.

/** @import { Earned } from "./progress.js" */

import { element, fill } from "./dom.js";

const STATES = {
  open: { mark: "☆", note: "Not earned yet" },
  unchecked: { mark: "☆", note: "Not checked" },
  running: { mark: "☆", note: "Checking…" },
  earned: { mark: "★", note: "Earned" },
  provisional: { mark: "✧", note: "Provisional" },
  failed: { mark: "✗", note: "Failed" },
};

export class StarRow {
  #titles;
  #items;

  /** @param {string[]} titles */
  constructor(titles) {
    this.#titles = titles;
    this.#items = titles.map(() => element("li"));
    this.root = element("ol", { class: "star-row", "aria-label": "Stars" }, ...this.#items);
    this.showBest({ stars: 0, full: 0 });
  }

  /** @param {number} star counts from 1 @param {keyof typeof STATES} state */
  set(star, state, note = "") {
    const item = this.#items[star - 1];
    item.dataset.state = state;
    fill(
      item,
      element("span", { "aria-hidden": "true" }, STATES[state].mark),
      element("b", {}, this.#titles[star - 1]),
      element("small", { title: note }, note || STATES[state].note),
    );
  }

  /** @param {Earned} earned */
  showBest({ stars, full }) {
    for (let star = 1; star <= this.#items.length; star++) {
      if (star > stars) this.set(star, "open");
      else this.set(star, star > full ? "provisional" : "earned");
    }
  }

  /** Marks the stars as unchecked. @param {keyof typeof STATES} [state] only those in this state */
  clear(state) {
    for (const [index, item] of this.#items.entries()) {
      if (!state || item.dataset.state === state) this.set(index + 1, "unchecked");
    }
  }
}

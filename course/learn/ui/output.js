// Shows the text and the progress of a job. Places in the learner's code become links.

/** @import { CodePanel } from "./code.js" */
/** @import { Child } from "./dom.js" */
/** @import { EngineEvent } from "./protocol.js" */

import { button, element, fill, setText } from "./dom.js";

/** A terminal keeps this many lines from the start, and as many from the end. */
const KEPT_LINES = 250;
/** A longer line is truncated. */
const LINE_CHARS_MAX = 1_000;
/** Further places in one text stay plain, since each link is a stop for the Tab key. */
const LINKS_MAX = 20;
/** A flood of output is drawn only this often. */
const DRAW_MS = 100;
/** Matches `FILE:LINE`, Python's `FILE", line LINE` and TypeScript's `FILE(LINE,COLUMN)`. */
const PLACE = /(?<![\w./-])([\w./-]+\.\w+)(?::(\d+)(?::\d+)?|", line (\d+)|\((\d+),\d+\))/g;
/** A file in one of these directories is not the learner's, even if it has the same name. */
const INSTALLED = /\/(node_modules|site-packages|lib\/python[^/]*)\//;

/** @param {string} text @param {CodePanel | null} code @returns {Child[]} */
export function linkPlaces(text, code) {
  if (!code) return [text];

  const parts = [];
  let end = 0;
  for (const match of text.matchAll(PLACE)) {
    const [place, path, ...numbers] = match;
    if (!findFile(code, path)) continue;

    const line = Number(numbers.find(Boolean));
    const link = button(place, () => code.focus(findFile(code, path), line), "place");
    parts.push([text.slice(end, match.index), link]);
    end = match.index + place.length;
    if (parts.length === LINKS_MAX) break;
  }
  return [...parts.flat(), text.slice(end)];
}

/** @param {CodePanel} code @param {string} path absolute, relative, or only a file's name */
export function findFile({ files }, path) {
  if (INSTALLED.test(path)) return undefined;
  return (
    files.all.find(({ name }) => `/${path}`.endsWith(`/${name}`)) ??
    files.all.find(({ name }) => name.endsWith(`/${path}`))
  );
}

/** Renders preformatted text that the keyboard can scroll.
 * @param {string} label @param {Child[]} children */
export function renderText(label, ...children) {
  const attributes = { class: "output", tabindex: "0", role: "group", "aria-label": label };
  return element("pre", attributes, ...children);
}

/** The text that a terminal would show. */
export class Terminal {
  root = renderText("Terminal output");
  /** @type {string[]} */
  #lines = [];
  #omittedCount = 0;
  #timer = 0;
  #code;

  /** @param {CodePanel | null} code */
  constructor(code) {
    this.#code = code;
  }

  get text() {
    const gap = this.#omittedCount ? [`… ${this.#omittedCount} lines omitted …`] : [];
    return this.#lines
      .toSpliced(KEPT_LINES, 0, ...gap)
      .join("\n")
      .trimEnd();
  }

  /** @param {string} text */
  write(text) {
    for (const line of text.split("\n")) {
      this.#lines.push(line.length > LINE_CHARS_MAX ? `${line.slice(0, LINE_CHARS_MAX)}…` : line);
    }
    const excess = Math.max(0, this.#lines.length - 2 * KEPT_LINES);
    this.#omittedCount += this.#lines.splice(KEPT_LINES, excess).length;
    this.#timer ||= setTimeout(() => this.draw(), DRAW_MS);
  }

  draw() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    // The variation selector prevents a double-width emoji, which would misalign timelines.
    fill(this.root, ...linkPlaces(this.text.replaceAll("⚡", "⚡\uFE0E"), this.#code));
  }
}

/** A line about a job. Its detail changes too often to be announced by a screen reader. */
export class StatusLine {
  #text = element("span", { role: "status" });
  #detail = element("span");
  root = element("div", { class: "status-line" }, this.#text, this.#detail);

  /** @param {string} text */
  show(text) {
    setText(this.#text, text);
    fill(this.#detail);
  }

  /** @param {EngineEvent} event */
  showProgress(event) {
    if (event.type !== "loading") return;
    const { name, loaded, total } = event;
    if (total > 0 && loaded >= total) {
      fill(this.#detail);
      return;
    }

    const bar = element("progress", { "aria-label": `Loading ${name}` });
    if (total > 0) bar.value = loaded / total;
    fill(this.#detail, `Loading ${name} `, bar);
  }
}

// The details of one check: notes on its stars, its failure, the prints and the terminal's text.

/** @import { CodePanel } from "./code.js" */
/** @import { Child } from "./dom.js" */
/** @import { StarEvent } from "./protocol.js" */

import { button, capitalize, element, fill } from "./dom.js";
import { renderExchange } from "./exchange.js";
import { linkPlaces, renderText, Terminal } from "./output.js";

/** Matches the place where a terminal's user finds the prints, and the name of one node. */
export const LOGS_PATH = /`?store\/latest\/node-logs(?:\/(?:([\w-]+)\.log)?)?`?/g;
const FIXED_NOTE = "✓ The failed test passes now. Check again to run all tests.";

export class Report {
  /** The place for the button that opens the last run. */
  actions = element("div", { class: "buttons" });
  #findings = element("div");
  #prints = element("div");
  #fixed = element("p", { class: "good", hidden: "" }, FIXED_NOTE);
  #transcript;
  #code;

  /** @param {CodePanel | null} code */
  constructor(code) {
    this.#code = code;
    this.terminal = new Terminal(code);
    this.#transcript = renderSection("Terminal output", this.terminal.root);
    this.#transcript.className = "transcript";
    const parts = [this.#fixed, this.#findings, this.#prints, this.#transcript, this.actions];
    this.root = element("div", {}, ...parts);
  }

  /** @param {StarEvent} result @param {string} title */
  addResult(result, title) {
    if (result.verdict !== "held") this.#showFailure(result, title);
    else if (result.exception) this.#findings.append(this.#renderException(result.exception));

    for (const note of result.skipped) this.#addParagraph(`✧ ${title} is provisional:`, note);
    for (const warning of result.warnings) this.#addParagraph(`Warning in ${title}:`, warning);
    if (result.logs.length > 0) this.#showPrints(result.logs, title);
  }

  /** @param {string} message */
  showError(message) {
    // The message may refer to a compiler's errors above it, which are in the terminal's text.
    this.openTerminal();
    const attributes = { class: "failure exception", role: "alert" };
    this.root.append(element("p", attributes, ...linkPlaces(message, this.#code)));
  }

  /** Hides the failure while a fix passes its test. @param {boolean} isFixed */
  showFixed(isFixed) {
    this.#fixed.hidden = !isFixed;
    this.#findings.hidden = isFixed;

    // The debugger's button stays available, and gets the focus when the debugger closes.
    if (isFixed) this.#fixed.after(this.actions);
    else this.#findings.querySelector(".heading")?.append(this.actions);
  }

  openTerminal() {
    this.#transcript.open = true;
  }

  /** @param {StarEvent} result @param {string} title */
  #showFailure({ verdict, rule, why, exception, hint, steps, canDebug }, title) {
    const heading = element("h2", {}, `✗ ${title}: ${describeVerdict(verdict)}`);
    const failure = element(
      "div",
      { class: "failure" },
      element("div", { class: "heading" }, heading, this.actions),
      exception && this.#renderException(exception),
      rule && element("p", {}, element("b", {}, "Rule: "), rule),
      why && element("p", { class: "why" }, ...linkPlaces(capitalize(why.trim()), this.#code)),
      hint &&
        element("p", { class: "hint" }, element("b", {}, "Hint: "), ...this.#linkPrints(hint)),
      !canDebug && steps.length > 0 && renderExchange(steps),
    );
    this.#findings.prepend(failure);
    if (canDebug) fill(this.actions, element("span", { class: "meta" }, "Recording the failure…"));
    if (!why && !exception) this.openTerminal();
  }

  /** @param {string} hint */
  #linkPrints(hint) {
    // The pattern's group puts a node's name, or `undefined`, at each odd index.
    return hint.split(LOGS_PATH).map((part, index) => {
      if (index % 2 === 0) return part;
      return button("the output below", () => this.#openPrints(part), "place");
    });
  }

  /** @param {string | undefined} node */
  #openPrints(node) {
    const sections = [...this.#prints.querySelectorAll("details"), this.#transcript];
    const section = (node && sections.find((it) => it.dataset.node === node)) || sections[0];
    section.open = true;
    section.querySelector("pre")?.focus();
  }

  /** @param {{ error: string, place: string }} exception */
  #renderException({ error, place }) {
    return element("p", { class: "exception" }, ...linkPlaces(place, this.#code), " ", error);
  }

  /** @param {string} label @param {string} text */
  #addParagraph(label, text) {
    const parts = linkPlaces(text, this.#code);
    this.#findings.append(element("p", {}, element("b", {}, label), " ", ...parts));
  }

  /** @param {StarEvent["logs"]} logs @param {string} title */
  #showPrints(logs, title) {
    const sections = logs.map(({ node, text, isTruncated }) => {
      const label = `Prints of ${node}`;
      const parts = linkPlaces(text.trimEnd(), this.#code);
      const log = renderText(label, ...parts, isTruncated && "\n… the rest is omitted");
      const section = renderSection(`${label} (${title})`, log);
      section.dataset.node = node;
      return section;
    });
    sections[0].open = true;
    fill(this.#prints, ...sections);
  }
}

/** @param {string} verdict */
export function describeVerdict(verdict) {
  return verdict.replaceAll("-", " ");
}

/** @param {string} title @param {Child} content */
function renderSection(title, content) {
  return element("details", {}, element("summary", {}, title), content);
}

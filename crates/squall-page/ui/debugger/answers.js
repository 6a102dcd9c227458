// The answer to the latest question, and the way back through the earlier ones.

/** @import { Answer } from "./protocol.js" */
/** @import { Actions, Inquiry, Position } from "./types.js" */
/**
 * @typedef {object} Asked
 * @property {Inquiry} question
 * @property {string} title
 * @property {string} [name] The name of the value in question.
 * @property {Answer} answer
 * @property {Position} origin The position at which it was asked.
 */

import { button, element, fill } from "./elements.js";
import { formatPlace, formatSeconds, renderEffects, renderPrompt } from "./values.js";

/** Older questions are forgotten. */
const QUESTIONS_MAX = 100;

export class AnswerTrail {
  root = element("div", {
    class: "answer-trail",
    tabindex: "-1",
    role: "group",
    "aria-label": "Answer",
  });
  /** @type {Asked[]} */
  #trail = [];
  #actions;
  #introduction;

  /** @param {Actions} actions @param {HTMLElement[]} introduction shown before any question */
  constructor(actions, introduction) {
    this.#actions = actions;
    this.#introduction = introduction;
    this.#render();
  }

  /** @param {Asked} asked */
  push(asked) {
    // Every click in the code asks when a line ran, which must not bury the earlier questions.
    const isRepeated = asked.question.ask === "when" && this.#trail.at(-1)?.question.ask === "when";
    const replaced = isRepeated ? this.#trail.pop() : undefined;

    this.#trail.push({ ...asked, origin: replaced?.origin ?? asked.origin });
    if (this.#trail.length > QUESTIONS_MAX) this.#trail.shift();
    this.#render();
  }

  /** Forgets the latest question, and returns the position at which it was asked. */
  pop() {
    const asked = this.#trail.pop();
    this.#render();
    return asked?.origin;
  }

  /** Highlights the cause that the view shows. @param {Position} position */
  select({ detail, line }) {
    const causes = this.#trail.at(-1)?.answer.causes ?? [];
    let current = causes.findIndex((it) => line && it.line?.at === line.at);
    if (current < 0) current = causes.findIndex((it) => !it.line && it.step === detail.step.id);

    for (const [index, row] of this.root.querySelectorAll(".cause").entries()) {
      row.ariaCurrent = String(index === current);
    }
  }

  #render() {
    const asked = this.#trail.at(-1);
    this.root.scrollTop = 0;
    if (!asked) {
      fill(this.root, ...this.#introduction);
      return;
    }

    const { title, causes, omitted, isUnknown } = asked.answer;
    const rows = causes.map((cause) => this.#renderCause(cause, asked.question));
    if (isUnknown) rows.at(-1)?.classList.add("is-unknown");

    const previous = this.#trail.at(-2);
    const label = previous ? `← Back to “${previous.title}”` : "← Back";
    fill(
      this.root,
      button(label, () => this.#actions.back(), "text-button"),
      element("h3", {}, asked.title),
      // The heading already has the question.
      !title.endsWith("?") && element("p", {}, title.replace(/^(Why .*\?|Experiments:) /, "")),
      ...this.#renderWhyNot(asked),
      element("ol", {}, ...rows),
      omitted > 0 && element("p", { class: "aside" }, `And ${omitted} more.`),
    );
  }

  /** @param {Asked} asked */
  #renderWhyNot({ question, name }) {
    if (question.ask !== "why") return [];

    const opener = element("button", { class: "text-button" }, "Why not another value?");
    const prompt = { label: "Expected value (optional)", action: "Ask", opener };
    const form = renderPrompt(prompt, (text) => {
      const title = `Why is ${name} not ${text || "different"}?`;
      this.#actions.inquire(
        { ask: "whyNot", value: question.value, wanted: text || undefined },
        title,
      );
    });
    return [opener, form];
  }

  /** @param {Answer["causes"][number]} cause @param {Inquiry} question */
  #renderCause({ text, step, line }, { ask }) {
    const row = button(text, () => this.#actions.select(step, line), "cause");
    if (!line) return element("li", {}, row);

    // These answers list the same line many times.
    const hasCode = ask !== "when" && ask !== "print";
    fill(
      row,
      ask === "experiments"
        ? element("span", {}, ...renderSentence(`${text}.`))
        : element("span", {}, element("b", {}, line.node), ` ${text}`),
      element("small", {}, `${formatPlace(line)} at ${formatSeconds(line.t)}`),
      hasCode && element("code", {}, line.code),
      ask === "print" && element("code", {}, line.prints.join("; ")),
    );
    return element("li", {}, row, ask !== "print" && renderEffects(line, this.#actions));
  }
}

/** Shows the parts between backquotes as code. @param {string} text */
function renderSentence(text) {
  return text.split("`").map((part, index) => (index % 2 ? element("samp", {}, part) : part));
}

/** @param {() => void} start */
export function renderExperimentOffer(start) {
  const explanation = " to find single changes that make this run pass.";
  return element("p", {}, button("Run experiments", start, "text-button"), explanation);
}

/** @param {boolean} isSaved */
export function renderIntroduction(isSaved) {
  const advice = isSaved
    ? "To ask about any value, open this run with squall view."
    : "Click a value that looks wrong to see where it came from, or a line to see when it ran.";
  const keys = [
    "← and → step by line.",
    "Shift+← and Shift+→ move between steps, as do ↑ and ↓ in their list.",
    "Alt+Enter in the code selects the cursor's line.",
  ];

  const opener = button(
    "Keys",
    () => {
      list.hidden = !list.hidden;
      opener.ariaExpanded = String(!list.hidden);
    },
    "text-button",
  );
  const list = element(
    "ul",
    { class: "aside", hidden: "" },
    ...keys.map((it) => element("li", {}, it)),
  );
  opener.ariaExpanded = "false";
  return [
    element("p", {}, `The blue lines ran in this step, one call at a time. ${advice} `, opener),
    list,
  ];
}

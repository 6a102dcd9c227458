// The call stack of the selected line, and the other calls of its function.

/** @import { Line, StepDetail } from "./protocol.js" */
/** @import { Actions, Host, Position } from "./types.js" */

import { findCalls } from "./calls.js";
import { button, element, fill } from "./elements.js";
import { formatPlace } from "./values.js";

/** A deeper stack shows only its innermost lines. The outermost of those leads to the others. */
const STACK_LINES_MAX = 6;

/** Returns a line and its callers, the innermost first.
 * @param {Line | null} line @param {StepDetail} detail @param {Host} host */
export async function loadStack(line, { lines }, host) {
  /** @type {Line[]} */
  const stack = [];
  for (let next = line ?? undefined; next && stack.length < STACK_LINES_MAX;) {
    stack.push(next);
    const { caller } = next;
    next = lines.find(({ at }) => at === caller);

    // The caller ran in another step, or is among the lines that a long step omits.
    if (!next && caller !== null && !host.isSaved) {
      stack.push(...(await host.ask({ ask: "stack", at: caller })));
    }
  }
  return stack.slice(0, STACK_LINES_MAX);
}

/** @param {Position} position @param {Actions} actions */
export function renderStack({ detail, line: selected, stack }, actions) {
  if (!selected) return [];

  const rows = stack.map((line) => {
    const row = button("", () => actions.selectCaller(line), "frame");
    row.ariaCurrent = String(line.at === selected.at);
    row.title = line.code;
    fill(row, element("code", {}, line.function), " ", element("small", {}, formatPlace(line)));
    return element("li", {}, row);
  });
  const omitted = stack[stack.length - 1].depth;
  return [
    element("h3", {}, "Call stack"),
    element("ol", {}, ...rows, omitted > 0 && element("li", { class: "aside" }, `${omitted} more`)),
    renderCallStepper(selected, detail, actions),
  ];
}

/** @param {Line} selected @param {StepDetail} detail @param {Actions} actions */
function renderCallStepper(selected, { step, lines }, actions) {
  const calls = findCalls(selected, lines);
  const index = calls.findIndex(([first]) => first.call === selected.call);
  if (calls.length < 2 || index < 0) return null;

  /** @param {string} arrow @param {string} label @param {Line[] | undefined} call */
  function renderButton(arrow, label, call) {
    // Calls are easiest to compare at the same line.
    const target = call?.find(({ line }) => line === selected.line) ?? call?.[0];
    const control = button(arrow, () => target && actions.select(step.id, target), "text-button");
    control.ariaLabel = control.title = label;
    control.ariaDisabled = String(!target);
    return control;
  }
  return element(
    "div",
    { class: "call-stepper" },
    renderButton("←", "Previous call", calls[index - 1]),
    `Call ${index + 1} of ${calls.length}`,
    renderButton("→", "Next call", calls[index + 1]),
  );
}

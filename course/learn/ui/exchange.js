// Draws the exchange in which a service broke a rule.

/** @import { SequenceStep } from "./debugger.js" */
/** @import { ScriptedStep } from "./protocol.js" */

import { renderSequence } from "./debugger.js";

/** The other end of a scripted connection. */
const SERVER = "your server";

/** @param {ScriptedStep[]} scripted */
export function renderExchange(scripted) {
  /** @type {SequenceStep[]} */
  const steps = [];
  for (const { time, parties, text, isHighlighted, repetitions, omitted } of scripted) {
    if (omitted) steps.push({ t: null, kind: "log", actors: "", text: `… ${omitted} omitted` });
    steps.push({
      t: time.secs * 1e6 + time.nanos / 1e3,
      kind: isHighlighted ? "finding" : "message",
      actors: parties.replace(/ →$/, ` → ${SERVER}`).replace(/^(.*) ←$/, `${SERVER} → $1`),
      text: repetitions ? `${text} (${repetitions + 1} times)` : text,
    });
  }
  return renderSequence(steps);
}

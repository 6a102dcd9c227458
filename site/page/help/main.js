// The page of a link that asks for help. It shows the link's code, and runs it only on request.
// It neither reads nor writes the visitor's storage.

import { decodeHelpRequest } from "../../../course/learn/ui/help-link.js";
import {
  button,
  capitalize,
  describeError,
  element,
  fill,
} from "../../../crates/squall-page/ui/debugger/elements.js";
import { Debugger, Listing } from "../../../crates/squall-page/ui/debugger/main.js";
import { Starters } from "../starters.js";
import { describeDifference, Reproduction } from "./reproduction.js";

/** @import { HelpRequest } from "../../../course/learn/ui/help-link.js" */
/** @import { SourceFile, StarEvent } from "../../../course/learn/ui/protocol.d.ts" */

const RUN_LABEL = "Run it and debug the failure";
const SANDBOX_NOTE =
  "Nothing has run yet. The code will run in a sandbox in this browser, without access to the " +
  "network or to your own work.";

const main = /** @type {HTMLElement} */ (document.querySelector("main"));

async function start() {
  const request = await decodeHelpRequest(location.hash.slice(1));
  const { lesson, language } = request;
  if (!LESSON_NAMES.includes(lesson)) {
    throw new Error("This link is for a lesson that this site cannot run.");
  }

  const code = await new Starters(import.meta.url).find(lesson);
  if (!code || !Object.hasOwn(code, language)) {
    throw new Error("This link is for a language that this site cannot run.");
  }
  showRequest(request, code[language].starter, await fetchTitle(lesson));
}

/** Falls back to the lesson's name. @param {string} lesson */
async function fetchTitle(lesson) {
  try {
    const html = await (await fetch(`${lesson}.html`)).text();
    const page = new DOMParser().parseFromString(html, "text/html");
    return page.querySelector("h1")?.textContent ?? lesson;
  } catch {
    return lesson;
  }
}

/** @param {HelpRequest} request @param {SourceFile[]} starter @param {string} title */
function showRequest(request, starter, title) {
  const { lesson, files, failure } = request;
  const status = element("p", { role: "status" }, SANDBOX_NOTE);
  const reproduction = new Reproduction(request, starter, (text) => fill(status, text));
  const run = button(RUN_LABEL, () => reproduce(reproduction, { run, stop, status }), "primary");
  const stop = button("Stop", () => reproduction.stop());
  stop.hidden = true;

  const lessonLink = element("a", { href: `${lesson}.html` }, title);
  main.append(
    element("p", {}, "Somebody's program for the lesson ", lessonLink, " fails. The link says:"),
    element(
      "blockquote",
      {},
      failure.rule && element("p", {}, element("b", {}, "Rule: "), failure.rule),
      element("p", {}, capitalize(failure.why?.trim() ?? failure.verdict)),
    ),
    element("div", { class: "buttons" }, run, stop),
    status,
    ...files.flatMap(({ name, text }) => [element("h2", {}, name), renderText(name, text)]),
  );
}

/** @param {Reproduction} reproduction
 * @param {{ run: HTMLElement, stop: HTMLElement, status: HTMLElement }} controls */
async function reproduce(reproduction, { run, stop, status }) {
  if (run.ariaDisabled) return;
  run.ariaDisabled = "true";
  stop.hidden = false;

  try {
    const { result, output } = await reproduction.run();
    const comparison = describeDifference(reproduction.request.failure, result);
    fill(status, comparison);

    main.querySelector(".transcript")?.remove();
    if (result?.canDebug) openDebugger(reproduction, { result, comparison, opener: run });
    else status.after(element("div", { class: "transcript" }, renderText("Output", output)));
  } catch (error) {
    fill(status, describeError(error));
  }

  if (document.activeElement === stop) run.focus();
  stop.hidden = true;
  run.ariaDisabled = null;
}

/** @param {Reproduction} reproduction
 * @param {{ result: StarEvent, comparison: string, opener: HTMLElement }} options */
function openDebugger(reproduction, { result, comparison, opener }) {
  const view = new Debugger({
    ask: (question) => reproduction.ask(question),
    createCodeView: (files, onPick) => new Listing(files, onPick),
    hint: result.hint ?? undefined,
    buttons: [button("Close", close)],
  });
  const note = element("p", { class: "notice" }, comparison);
  const root = element("section", { id: "debugger", "aria-label": "Debugger" }, note, view.root);

  function close() {
    root.remove();
    main.classList.remove("is-covered");
    opener.focus();
  }

  main.classList.add("is-covered");
  main.append(root);
  view.open();
}

/** @param {string} label @param {string} text */
function renderText(label, text) {
  return element("pre", { tabindex: "0", role: "group", "aria-label": label }, text);
}

// A second link to this page differs only in its fragment, so the browser would not load it.
addEventListener("hashchange", () => location.reload());
start().catch((error) => {
  main.append(element("p", { class: "notice", role: "alert" }, describeError(error)));
});

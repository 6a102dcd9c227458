// The main button of the front page and of a path's page, for a learner who has already begun.

/** @import { Progress } from "./progress.js" */

import { element } from "./dom.js";

/** @param {Element} entry */
export function lessonName(entry) {
  return entry.getAttribute("data-name") ?? "";
}

/** @param {Progress} progress */
export function offerNextLesson(progress) {
  const button = document.querySelector("#next-lesson");
  if (!button) return;

  const { lastOpened } = document.body.dataset;
  const entries = listedEntries(lastOpened);
  const isDone = (/** @type {Element} */ entry) => progress.isComplete(lessonName(entry));
  const opened = entries.findIndex((entry) => lessonName(entry) === lastOpened);
  const reached = Math.max(opened, entries.findLastIndex(isDone));
  if (reached < 0) return;

  // As in the terminal, skipped lessons come last.
  const isDue = (/** @type {Element} */ entry) =>
    !isDone(entry) && (!entry.hasAttribute("data-optional") || entry === entries[opened]);
  const next = [...entries.slice(reached), ...entries].find(isDue);
  const href = next?.getAttribute("href");
  const title = next?.querySelector(".name")?.textContent;
  const mark = next?.querySelector(".needs-install")?.cloneNode(true);
  const { id } = button;
  button.replaceWith(
    href
      ? element("a", { id, class: "go", href }, `Continue: ${title} →`, mark && " ", mark)
      : element("strong", { id, class: "good" }, "✓ You have completed your path."),
  );
}

/** Returns the links to the lessons of this page's path, or else of the learner's.
 * @param {string | undefined} lastOpened */
function listedEntries(lastOpened) {
  const own = [...document.querySelectorAll("main .entry")];
  if (own.length > 0) return own;

  // Without a chosen path, the list lacks the stops of the tour, so the paths are searched too.
  const templates = document.querySelectorAll("template");
  const paths = "hasPath" in document.body.dataset ? [] : [...templates].map((it) => it.content);
  const lists = [document, ...paths].map((root) => [...root.querySelectorAll(".entry[data-name]")]);
  return lists.find((list) => list.map(lessonName).includes(lastOpened ?? "")) ?? lists[0];
}

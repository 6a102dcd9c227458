// The viewer, which covers the workspace. It shows the debugging view, or the cluster page in a
// frame, whose requests it passes to the session that has the run.

/** @import { Context } from "./lesson.js" */
/** @import { Request } from "./protocol.js" */
/** @import { Job } from "./runner.js" */
/** @import { SequenceStep as Step } from "./debugger.js" */

import { renderSequence } from "./debugger.js";
import { button, describeError, element } from "./dom.js";
import { labelViewer, showView } from "./layout.js";
import { renderText } from "./output.js";

/** In a response, the rows come last. They are many, and only the frame needs them. */
const ROWS_START = '"rows":[';

/** Closes the viewer, if one is open. @type {(() => void) | null} */
let closeViewer = null;

/** Returns a button for the run that a job has saved. It disappears when the next job begins.
 * @param {Context} context @param {Job} job @param {string} label */
export function createReplayButton(context, job, label) {
  const opener = button(label, () => openReplay(context, job, opener), "off-tour");
  job.signal.addEventListener("abort", () => opener.remove());
  return opener;
}

/** @param {Context} context @param {Job} job @param {HTMLElement} opener
 * @param {HTMLElement} [back] a button that returns to the debugging view */
export function openReplay({ lesson }, job, opener, back) {
  const loaded = job.session.request({ type: "view", lesson: lesson.name });
  const viewer = openFrame({ title: "Replay", job, opener, loaded, back });
  loaded.catch((error) => {
    const message = element("p", { class: "notice", role: "alert" }, describeError(error));
    viewer.querySelector("iframe")?.replaceWith(message);
  });
}

/** Shows the cluster that a job has started. Closing it ends the job.
 * @param {Context} context @param {Job} job @param {HTMLElement} opener
 * @param {string} output what the job has printed, which includes the addresses of servers */
export function openCluster({ runner }, job, opener, output) {
  const viewer = openFrame({ title: "Play", job, opener, onClose: () => runner.stop() });
  if (/127\.0\.0\.1:\d|localhost:\d/.test(output)) {
    viewer.firstElementChild?.after(renderText("Addresses", output));
  }
}

/** Replaces any open viewer, and returns the function that closes the new one.
 * @param {HTMLElement} root
 * @param {{ label: string, job: Job, opener: HTMLElement, onRemove?: () => void }} options */
export function showViewer(root, { label, job, opener, onRemove }) {
  function close() {
    closeViewer = null;
    job.signal.removeEventListener("abort", close);
    keepReadingPosition(() => root.remove());
    onRemove?.();
    if (document.body.dataset.view !== "cluster") return;
    showView(opener.closest("#workspace") ? "code" : "lesson");
  }

  closeViewer?.();
  closeViewer = close;
  job.signal.addEventListener("abort", close);

  keepReadingPosition(() => document.body.append(root));
  labelViewer(label);
  showView("cluster");
  return close;
}

/** @param {{ title: string, job: Job, opener: HTMLElement, loaded?: Promise<unknown>,
 *   back?: HTMLElement, onClose?: () => void }} options
 *   `loaded` resolves when a saved run has been opened */
function openFrame({ title, job, opener, loaded, back, onClose }) {
  // On the site, the query is its version, which keeps a cache from supplying an older page.
  const src = new URL(`cluster.html${new URL(import.meta.url).search}`, import.meta.url).href;
  const frame = element("iframe", { title: "Cluster", src });
  const closer = button(onClose ? "Stop and close" : "Close", leave);
  const root = element(
    "section",
    { id: "viewer", "aria-label": title },
    element("div", { class: "bar" }, element("h2", {}, title), back, closer),
    element("div", { class: "panes" }, frame),
  );

  function leave() {
    close();
    onClose?.();
    opener.focus();
  }

  /** @param {Request} request */
  async function askLesson(request) {
    try {
      await loaded;
      const { text } = await job.session.request({ ...request });
      if (loaded && !back && !frame.previousSibling) showSteps(frame, text);
      return text;
    } catch (error) {
      // The frame recognizes only instances of its own `Error`.
      const realm = /** @type {typeof window} */ (frame.contentWindow ?? window);
      throw new realm.Error(describeError(error));
    }
  }

  Object.assign(frame, { askLesson });
  // Escape does not close a live cluster, whose state would be lost.
  if (loaded) handleEscape(root, frame, leave);

  const close = showViewer(root, { label: "Cluster", job, opener });
  (back ?? closer).focus();
  return root;
}

/** Adds the sequence diagram of a run that has one.
 * @param {HTMLIFrameElement} frame @param {string} response */
function showSteps(frame, response) {
  const head = JSON.parse(`${response.slice(0, response.indexOf(ROWS_START))}${ROWS_START}]}`);
  /** @type {{ steps?: Step[], lanes?: string[] }} */
  const { steps = [], lanes } = head.verdict?.sequence ?? {};
  // The cluster page itself draws the diagram of servers, which comes with lanes.
  if (steps.length === 0 || lanes) return;

  const title = "Steps to the failure";
  const attributes = { class: "steps", tabindex: "0", role: "group", "aria-label": title };
  frame.before(element("div", attributes, element("h3", {}, title), renderSequence(steps)));
}

/** @param {HTMLElement} root @param {HTMLIFrameElement} frame @param {() => void} leave */
function handleEscape(root, frame, leave) {
  /** @param {KeyboardEvent} event */
  const listener = ({ key }) => {
    const hasMenu = frame.contentDocument?.querySelector(":popover-open, dialog[open]");
    if (key === "Escape" && !hasMenu) leave();
  };
  root.addEventListener("keydown", listener);
  frame.addEventListener("load", () => frame.contentWindow?.addEventListener("keydown", listener));
}

/** Browsers do not anchor the scroll position when the text's width changes.
 * @param {() => void} change */
function keepReadingPosition(change) {
  const topOf = (/** @type {Element} */ block) => block.getBoundingClientRect().top;
  const blocks = [...document.querySelectorAll("main > :not(.contents)")];
  const anchor = blocks.find((block) => topOf(block) > innerHeight / 3);
  const before = anchor ? topOf(anchor) : 0;
  change();
  if (anchor && scrollY > 0) scrollBy(0, topOf(anchor) - before);
}

// Opens the debugging view for a job's failure, and tries the learner's fix on the same run.

/** @import { OnPick, Overview, Question } from "./debugger.js" */
/** @import { Context } from "./lesson.js" */
/** @import { Job } from "./runner.js" */
/**
 * @typedef {object} Options
 * @property {boolean} [isRule]
 * @property {string | null} [hint]
 * @property {() => void} [check] Runs the full check.
 * @property {(isFixed: boolean) => void} [showFixed] Updates the report of the failure.
 */

import { Debugger, Listing } from "./debugger.js";
import { button, describeError, element } from "./dom.js";
import { MarkedCode } from "./marked-code.js";
import { findFile, linkPlaces, Terminal } from "./output.js";
import { LOGS_PATH } from "./report.js";
import { languageMenu } from "./start.js";
import { openReplay, showViewer } from "./viewer.js";

const DEBUG_LABEL = "Debug the failure";
const FIXED_HEADLINE = "The steps below show the run before your fix";

/** Returns a button that disappears when the next job begins.
 * @param {Context} context @param {Job} job @param {Options} options */
export function createDebugButton(context, job, options = {}) {
  const { runner } = context;
  const { opener } = new LessonDebugger(context, job, options);
  job.signal.addEventListener("abort", () => opener.remove());

  // On the site, each language has its own program.
  const files = runner.code?.files;
  const stopIfReplaced = () => {
    if (runner.code?.files !== files) runner.stop();
  };
  languageMenu.addEventListener("change", stopIfReplaced, { signal: job.signal });
  return opener;
}

/** Keeps its step and its questions while it is closed, so that the learner can read the lesson. */
class LessonDebugger {
  opener = button(DEBUG_LABEL, () => this.#open());
  #tryFix = button("Try my fix", () => this.#queueRetry(), "primary");
  #root = element("section", { id: "viewer", "aria-label": "Debugger" });
  /** @type {MarkedCode | null} */
  #marked = null;
  #close = () => {};
  /** The failure's headline, while a passing fix hides it. @type {string | null} */
  #hiddenHeadline = null;
  #context;
  #job;
  #check;
  #showFixed;
  #view;

  /** @param {Context} context @param {Job} job @param {Options} options */
  constructor(context, job, { isRule, hint, check, showFixed }) {
    this.#context = context;
    this.#job = job;
    this.#check = check;
    this.#showFixed = showFixed;
    this.#tryFix.id = "try-fix";
    this.#tryFix.title = "Repeat this test with your edited code (Ctrl+Enter)";

    const back = button(DEBUG_LABEL, () => this.#open());
    const openPanels = () => openReplay(context, job, this.opener, back);
    const panels = button("Other panels", openPanels, "off-tour");
    this.#view = new Debugger({
      ask: (question) => this.#ask(question),
      createCodeView: (files, onPick) => this.#createCodeView(files, onPick),
      hint: hint?.replace(LOGS_PATH, "the prints"),
      buttons: [this.#tryFix, !isRule && panels, button("Close", () => this.#leave())],
    });
    this.#root.append(this.#view.root);

    this.#root.addEventListener("keydown", ({ key }) => {
      // In the editor, Escape releases the Tab key.
      if (key === "Escape" && !document.activeElement?.closest(".editors, form")) this.#leave();
    });
  }

  #open() {
    this.#close = showViewer(this.#root, {
      label: "Debugger",
      job: this.#job,
      opener: this.opener,
      onRemove: () => this.#marked?.returnEditor(),
    });
    this.#marked?.borrowEditor();
    this.#view.open();
  }

  #leave() {
    this.#close();
    this.opener.focus();
  }

  /** @param {Question} question */
  async #ask(question) {
    const lesson = this.#context.lesson.name;
    const { text } = await this.#job.session.request({ type: "debug", lesson, question });
    return JSON.parse(text);
  }

  /** @param {Overview["files"]} files @param {OnPick} onPick */
  #createCodeView(files, onPick) {
    const { code } = this.#context.runner;
    // A lesson's command may run another program than the learner's.
    if (!code || (files.length > 0 && !files.some(({ path }) => findFile(code, path)))) {
      this.#tryFix.remove();
      return new Listing(files, onPick);
    }

    this.#marked = new MarkedCode(code, files, onPick);
    if (this.#root.isConnected) this.#marked.borrowEditor();
    return this.#marked;
  }

  async #queueRetry() {
    if (this.#tryFix.ariaDisabled) return;
    this.#tryFix.ariaDisabled = "true";
    await this.#view.enqueue(() => this.#retry());
    this.#tryFix.ariaDisabled = null;
  }

  async #retry() {
    const { lesson, runner } = this.#context;
    const { layout } = this.#view;
    const terminal = new Terminal(runner.code);
    this.#setFixed(false);
    layout.showStatus("busy", "Repeating the same test with your code…");

    try {
      await runner.code?.files.prepareToRun();
      runner.code?.keepCheckedVersion();
      const done = await this.#job.session.request({ type: "retry", lesson: lesson.name }, (it) => {
        if (it.type === "output") terminal.write(it.text);
      });

      if (done.exit === 0) {
        this.#setFixed(true);
        this.#offerCheck();
      } else if (done.canDebug) {
        await this.#view.load();
        layout.showStatus("failed", "The test still fails. The view shows the new run.");
      } else {
        const reason = linkPlaces(done.text, runner.code);
        layout.showStatus(
          "failed",
          "The steps below are still those of your earlier code. ",
          "The test now fails with:\n",
          ...reason,
        );
      }
    } catch (error) {
      // A compiler's errors are in the terminal's text.
      terminal.draw();
      layout.showStatus("failed", ...linkPlaces(describeError(error), runner.code), terminal.root);
    }
  }

  /** @param {boolean} isFixed */
  #setFixed(isFixed) {
    const { headline, hint } = this.#view.layout;
    const failure = this.#hiddenHeadline ?? headline.textContent;
    this.#hiddenHeadline = isFixed ? failure : null;
    headline.textContent = isFixed ? FIXED_HEADLINE : failure;
    hint.hidden = isFixed;
    this.#showFixed?.(isFixed);
  }

  #offerCheck() {
    const check = this.#check && button("Run the full check", this.#check, "primary");
    this.#view.layout.showStatus("passed", "✓ This test passes now.", check);
    check?.focus();
  }
}

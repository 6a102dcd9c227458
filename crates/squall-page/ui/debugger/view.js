// The debugging view. It keeps the selected step and line, and asks the host for everything else.

/** @import { Asked } from "./answers.js" */
/** @import { Line, Overview, Print } from "./protocol.js" */
/** @import { Actions, Host, Place, Position } from "./types.js" */

import { AnswerTrail, renderExperimentOffer, renderIntroduction } from "./answers.js";
import { drawCluster } from "./cluster.js";
import { capitalize, describeError, fill, refill } from "./elements.js";
import { DebuggerLayout } from "./layout.js";
import { renderPrints, renderSelectedLine, whenQuestion } from "./line.js";
import { findExecution, markLines } from "./marks.js";
import { loadStack, renderStack } from "./stack.js";
import { renderCaption, StepList } from "./steps.js";
import { renderWrongValues } from "./values.js";
import { VariableTrees } from "./variables.js";

/** Further input is ignored, so that a held key does not keep stepping long after its release. */
const PENDING_TASKS_MAX = 8;

export class Debugger {
  /** @type {RecordingView | null} */
  #recording = null;
  #queue = Promise.resolve();
  #pendingCount = 0;

  /** @param {Host} host */
  constructor(host) {
    this.host = host;
    this.layout = new DebuggerLayout(host, (unit, direction) => {
      this.enqueue(async () => this.#recording?.move(unit, direction));
    });
    this.root = this.layout.root;

    // Lines wrap differently at another width. A change of height may be a phone's keyboard.
    let width = 0;
    new ResizeObserver(([{ contentRect }]) => {
      if (contentRect.width !== width) this.#recording?.reveal();
      width = contentRect.width;
    }).observe(this.root);
  }

  /** Must be called whenever the view becomes visible. */
  open() {
    this.root.focus();
    this.enqueue(async () => (this.#recording ? this.#recording.reveal() : this.load()));
  }

  /** Shows the host's current failure at its decisive step. Must be called from a task. */
  async load() {
    const { host, layout } = this;
    const overview = await host.ask({ ask: "open" }).catch((error) => {
      fill(layout.headline, "The recording could not be opened.");
      throw error;
    });

    fill(layout.headline, capitalize(overview.headline));
    fill(layout.notice, overview.notice);
    layout.body.hidden = false;
    this.root.classList.toggle("has-no-lines", overview.files.length === 0);

    this.#recording = new RecordingView(this, overview);
    if (overview.stepCount > 0) await this.#recording.select(overview.decisive);
  }

  /** Runs tasks one at a time, so that a slow answer never replaces a later one.
   * @param {() => Promise<void>} task */
  enqueue(task) {
    if (this.#pendingCount === PENDING_TASKS_MAX) return this.#queue;
    this.#pendingCount += 1;
    this.root.ariaBusy = "true";
    this.#queue = this.#queue.then(() => this.#run(task));
    return this.#queue;
  }

  /** @param {() => Promise<void>} task */
  async #run(task) {
    try {
      this.layout.clearStatus();
      await task();
    } catch (error) {
      this.layout.showStatus("error", describeError(error));
    }

    // The task may have opened the view, or replaced the control that started it.
    const focused = document.activeElement;
    if (focused === document.body || focused === this.root)
      this.layout.line.focus({ preventScroll: true });
    this.#pendingCount -= 1;
    this.root.ariaBusy = String(this.#pendingCount > 0);
  }
}

/** The contents of the panes for one recording. */
class RecordingView {
  /** @type {Position | null} */
  #position = null;
  #host;
  #layout;
  #overview;
  #prints;
  #actions;
  #steps;
  #code;
  #answers;
  #variables;

  /** @param {Debugger} view @param {Overview} overview */
  constructor(view, overview) {
    const { host, layout } = view;
    this.#host = host;
    this.#layout = layout;
    this.#overview = overview;
    this.#prints = overview.prints;
    this.#actions = this.#createActions((task) => view.enqueue(task));

    this.#steps = new StepList(overview, host.ask, this.#actions);
    this.#variables = new VariableTrees(host, this.#actions);
    const introduction = renderIntroduction(Boolean(host.isSaved));
    if (overview.canExperiment) {
      introduction.push(renderExperimentOffer(() => view.enqueue(() => this.#experiment())));
    }
    this.#answers = new AnswerTrail(this.#actions, introduction);
    this.#code = host.createCodeView(overview.files, (place, movesFocus) => {
      view.enqueue(() => this.#pick(place, movesFocus));
    });

    for (const pane of layout.body.querySelectorAll(":scope > * > :not(.steppers)")) fill(pane);
    fill(layout.wrong, ...renderWrongValues(overview.wrong, this.#actions));
    fill(layout.answer, this.#answers.root);
    fill(layout.code, this.#code.root);
  }

  /** @param {number} step @param {Line | "first" | "last" | null} [wanted] */
  async select(step, wanted) {
    const detail = await this.#loadDetail(step, typeof wanted === "object" ? wanted : null);
    const { lines } = detail;
    const focus = detail.step.lines.find((it) => it.exception)?.at ?? detail.focus;

    // The lines of a handler that has waited include those of other steps. A very long step does
    // not list all of its lines.
    const last = Math.max(step, ...detail.step.lines.map((line) => line.step));
    const own = lines.filter((line) => step <= line.step && line.step <= last);
    const line =
      typeof wanted === "string"
        ? own.at(wanted === "first" ? 0 : -1)
        : (lines.find((it) => it.at === (wanted?.at ?? focus)) ?? wanted ?? lines.at(-1));
    await this.#show({ detail, place: line ?? null, line: line ?? null });
    this.reveal();
  }

  /** @param {"step" | "line"} unit @param {number} direction */
  async move(unit, direction) {
    if (!this.#position) return;
    const { detail, line } = this.#position;

    const next =
      direction > 0
        ? detail.lines.find((it) => !line || it.at > line.at)
        : detail.lines.findLast((it) => !line || it.at < line.at);
    if (unit === "line" && next) {
      await this.#show({ detail, place: next, line: next });
      this.reveal();
      return;
    }

    const step = this.#steps.neighbor(detail.step.id, direction);
    const edge = direction > 0 ? "first" : "last";
    if (step !== undefined) await this.select(step, unit === "line" ? edge : null);
  }

  reveal() {
    this.#steps.reveal();
    if (this.#position?.place) this.#code.reveal(this.#position.place);
  }

  /** Returns the story's step that shows a step, perhaps as a later part of its handling.
   * @param {number} step */
  #findInStory(step) {
    const shown = this.#overview.story.findLast(({ id }) => id <= step);
    return shown?.id === step || shown?.lines.some((line) => line.step >= step) ? shown : undefined;
  }

  /** Prefers the story's step, if it lists the line.
   * @param {number} step @param {Line | null} line */
  async #loadDetail(step, line) {
    const shown = line && this.#findInStory(step);
    if (shown && shown.id !== step) {
      const detail = await this.#host.ask({ ask: "step", step: shown.id });
      if (detail.lines.some(({ at }) => at === line.at)) return detail;
    }
    return this.#host.ask({ ask: "step", step });
  }

  /** @param {Actions["enqueue"]} enqueue @returns {Actions} */
  #createActions(enqueue) {
    return {
      enqueue,
      select: (step, line) => enqueue(() => this.#visit(step, line)),
      selectCaller: (line) => enqueue(() => this.#selectCaller(line)),
      inquire: (question, title, name) => enqueue(() => this.#inquire({ question, title, name })),
      back: () => enqueue(() => this.#back()),
      addPrint: (print) => enqueue(() => this.#setPrints([...this.#prints, print])),
      removePrint: (print) =>
        enqueue(() => this.#setPrints(this.#prints.filter((it) => it !== print))),
    };
  }

  /** @param {number} step @param {Line | null} [line] */
  async #visit(step, line) {
    await this.select(step, line);
    // In a narrow window, the steps and the answers are far below the code.
    this.#layout.caption.scrollIntoView({ block: "nearest" });
  }

  /** @param {Line} line */
  async #selectCaller(line) {
    if (!this.#position) return;
    const { detail, stack } = this.#position;

    // The outermost line of a shortened stack is the way to its callers.
    const isEdge = line === stack.at(-1) && line.caller !== null;
    await this.#show({ detail, place: line, line }, isEdge ? undefined : stack);
    this.reveal();
  }

  /** @param {Omit<Position, "stack">} selection @param {Line[]} [keptStack] */
  async #show(selection, keptStack) {
    const layout = this.#layout;
    const actions = this.#actions;
    const { detail, line } = selection;

    // All answers arrive first, so that the panes never show different positions.
    const stack = keptStack ?? (await loadStack(line, detail, this.#host));
    const position = { ...selection, stack };
    const variables = await this.#variables.render(position);
    await this.#steps.select(detail.step);
    this.#position = position;

    if (!layout.steps.firstChild) fill(layout.steps, this.#steps.root);
    fill(layout.cluster, drawCluster(this.#overview.nodes, detail));
    fill(layout.caption, ...renderCaption(detail, actions));
    refill(layout.stack, ...renderStack(position, actions));
    fill(layout.line, ...renderSelectedLine(position, actions));
    fill(layout.prints, ...renderPrints(detail, this.#prints, actions));
    fill(layout.variables, ...variables);

    this.#code.mark(markLines(position, actions));
    this.#answers.select(position);
    layout.showPosition(position, this.#overview.story.length, {
      hasPrevious: this.#steps.neighbor(detail.step.id, -1) !== undefined,
      hasNext: this.#steps.neighbor(detail.step.id, 1) !== undefined,
    });
  }

  /** @param {Omit<Asked, "answer" | "origin">} asked */
  async #answer(asked) {
    const origin = this.#position;
    if (!origin) return null;

    const answer = await this.#host.ask(asked.question);
    this.#answers.push({ ...asked, answer, origin });
    this.#answers.select(origin);
    this.#layout.answer.parentElement?.scrollTo(0, 0);
    return answer;
  }

  /** @param {Omit<Asked, "answer" | "origin">} asked */
  async #inquire(asked) {
    const cause = (await this.#answer(asked))?.causes[0];
    const isElsewhere = cause && (cause.line || cause.step !== this.#position?.detail.step.id);
    // An exported page has only the steps of the story.
    const isAvailable = !this.#host.isSaved || (cause && this.#findInStory(cause.step));
    if (isElsewhere && isAvailable && asked.question.ask !== "when") {
      await this.select(cause.step, cause.line);
    }
    this.#answers.root.focus();
  }

  async #experiment() {
    this.#layout.showStatus("busy", "Replaying the run with one line changed at a time…");
    await this.#inquire({ question: { ask: "experiments" }, title: "Experiments" });
    this.#layout.clearStatus();
  }

  async #back() {
    const origin = this.#answers.pop();
    if (origin) await this.select(origin.detail.step.id, origin.line);
    this.#answers.root.focus();
  }

  /** Selects a line without scrolling, since the user may be about to edit it.
   * @param {Place} place @param {boolean} movesFocus */
  async #pick(place, movesFocus) {
    if (!this.#position) return;
    const { detail } = this.#position;
    const line = findExecution(this.#position, place);

    if (!this.#host.isSaved) await this.#answer(whenQuestion(line ?? place, detail));
    await this.#show({ detail, place: line ?? place, line });
    if (movesFocus) this.#layout.line.focus();
  }

  /** @param {Print[]} prints */
  async #setPrints(prints) {
    if (!this.#position) return;
    const { detail, line } = this.#position;

    this.#layout.showStatus("busy", "Replaying the same run…");
    await this.#answer({ question: { ask: "print", prints }, title: "Added prints" });
    this.#prints = prints;
    this.#layout.clearStatus();

    await this.select(detail.step.id, line);
    this.#answers.root.focus();
  }
}

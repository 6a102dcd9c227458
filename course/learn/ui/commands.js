// The Run buttons of the commands in a lesson's text.

/** @import { CheckPanel } from "./check.js" */
/** @import { Context } from "./lesson.js" */
/** @import { EngineEvent } from "./protocol.js" */

import { createDebugButton } from "./debugging.js";
import { button, describeError, element, fill } from "./dom.js";
import { StatusLine, Terminal } from "./output.js";
import { isStopped } from "./runner.js";
import { createReplayButton, openCluster } from "./viewer.js";

const START_NOTE = "On this page, the editor has the starter code. In a terminal:";

/** @param {Context} context @param {CheckPanel | null} panel */
export function addRunButtons(context, panel) {
  for (const place of document.querySelectorAll("div.run")) {
    if (place instanceof HTMLElement) fillPlaceholder(context, panel, place);
  }

  for (const block of panel ? document.querySelectorAll("main > :is(.terminal, .code)") : []) {
    if (/squall learn start [\w-]+ --lang/.test(block.textContent ?? "")) {
      block.before(element("p", { class: "meta" }, START_NOTE));
    }
  }

  for (const block of panel ? findCheckCommands(context) : []) {
    if (block.nextElementSibling?.matches(".run")) continue;
    block.after(element("div", { class: "run" }, renderRow(button("Check", () => panel?.check()))));
  }
}

/** Returns the transcripts of `squall learn check` with this lesson's name.
 * @param {Context} context */
export function findCheckCommands({ lesson }) {
  const line = `squall learn check ${lesson.label}`;
  const blocks = [...document.querySelectorAll("main .terminal")];
  return blocks.filter((block) => block.querySelector(".command")?.textContent?.trim() === line);
}

/** @param {Context} context @param {CheckPanel | null} panel @param {HTMLElement} place */
function fillPlaceholder(context, panel, place) {
  const { line = "", command } = place.dataset;
  if (command === "check") {
    fill(place, renderRow(button("Check", () => panel?.check(line))));
  } else {
    const usesProgram = "usesProgram" in place.dataset || line.includes("squall learn ");
    const label = usesProgram ? "Run with your code" : "Run";
    fill(place, ...renderCommand(context, { label, lines: [line], usesProgram }));
  }
  place.hidden = false;

  const run = /** @type {HTMLButtonElement} */ (place.querySelector("button"));
  run.title = line;
  // A block with several commands has a row for each.
  if (place.matches(".run + .run, :has(+ .run)")) run.after(element("code", {}, line));

  const action = place.previousElementSibling?.querySelector(".terminal > .action");
  if (action) run.after(action);
  if (action instanceof HTMLFormElement) {
    // The form needs no key but leaves the page, so it serves until the engine has responded.
    run.hidden = true;
    context.progress.addEventListener("change", () => {
      run.hidden = false;
      action.remove();
    });
  }
}

/** @param {HTMLElement[]} controls */
function renderRow(...controls) {
  return element("div", { class: "buttons" }, ...controls);
}

/** Renders a button that runs command lines in order, and the place for the last one's output.
 * @param {Context} context
 * @param {{ label: string, lines: string[], usesProgram?: boolean }} command */
export function renderCommand(context, { label, lines, usesProgram }) {
  const { lesson, runner } = context;
  const status = new StatusLine();
  const output = element("div");
  let isRunning = false;
  const control = button(label, () => (isRunning ? runner.stop() : runAll()));

  async function runAll() {
    isRunning = true;
    control.textContent = "Stop";
    try {
      for (const line of lines) await runLine(line);
    } catch (error) {
      status.show(isStopped(error) ? "Stopped." : describeError(error));
    }
    isRunning = false;
    control.textContent = label;
  }

  /** @param {string} line */
  async function runLine(line) {
    const terminal = new Terminal(runner.code);
    fill(output, terminal.root);
    status.show("Running…");

    /** @param {EngineEvent} event */
    const onEvent = (event) => {
      status.showProgress(event);
      if (event.type === "output") terminal.write(event.text);
    };

    const job = await runner.run(
      { type: "command", lesson: lesson.name, line },
      { usesProgram, onEvent },
    );
    terminal.draw();
    status.show(job.done.isOpen ? "" : "Done.");
    if (job.done.isOpen) openCluster(context, job, control, terminal.text);
    else if (job.done.canDebug) status.root.before(createDebugButton(context, job));
    else if (job.done.hash) status.root.before(createReplayButton(context, job, "Watch this run"));
  }

  return [renderRow(control, status.root), output];
}

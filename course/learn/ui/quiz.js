// Checked questions: the quiz of a lesson without a program, and the diagnosis of a post-mortem.

/** @import { Context, DiagnosisQuestion, Question } from "./lesson.js" */

import { findCheckCommands, renderCommand } from "./commands.js";
import { button, describeError, element, fill, find } from "./dom.js";
import { StatusLine } from "./output.js";
import { renderCompletion } from "./progress.js";

/** @param {Context} context */
export function addQuiz(context) {
  const { lesson, progress, runner } = context;
  const answers = lesson.questions.map(() => "");
  const status = new StatusLine();
  const outcome = element("div", { role: "status" });

  function showOutcome() {
    fill(outcome, progress.isComplete(lesson.name) && renderCompletion());
  }

  async function submitIfCorrect() {
    const correct = lesson.questions.filter(({ answer }, index) => answer === answers[index]);
    status.show(`${correct.length} of ${answers.length} correct.`);
    if (correct.length < answers.length) return;

    try {
      const onEvent = status.showProgress.bind(status);
      await runner.run({ type: "quiz", lesson: lesson.name, answers }, { onEvent });
      showOutcome();
    } catch (error) {
      status.show(`Your result is not saved. ${describeError(error)}`);
      fill(outcome, button("Save it again", submitIfCorrect));
    }
  }

  const forms = lesson.questions.map((_, index) =>
    renderQuestion(context, index, (answer) => {
      answers[index] = answer;
      submitIfCorrect();
    }),
  );
  progress.addEventListener("change", showOutcome);

  // The quiz replaces the command that asks its questions in a terminal.
  const quiz = element(
    "section",
    { id: "quiz", "aria-label": "Quiz" },
    ...forms,
    status.root,
    outcome,
  );
  const command = findCheckCommands(context).at(-1);
  if (command) command.replaceWith(quiz);
  else find("nav.on").before(quiz);
}

/** @param {Context} context @param {number} index @param {(answer: string) => void} onAnswer */
function renderQuestion(context, index, onAnswer) {
  const { questions } = context.lesson;
  const question = questions[index];
  const { ask, choices, wrong } = question;
  const proof = renderProof(context, question, questions[index - 1]);

  const form = renderForm({ ask, choices, index, count: questions.length }, (answer) => {
    proof.hidden = false;
    onAnswer(answer);
    const correct = answer === question.answer;
    return { correct, explanation: correct ? "" : wrong };
  });
  form.append(proof);
  return form;
}

/** Replaces the command that asks for a diagnosis in a terminal. A question may give away the
 * answers to the earlier ones, so each appears only when it is due. @param {Context} context */
export function addDiagnosis({ lesson }) {
  const line = `squall learn ${lesson.label} --diagnose`;
  const blocks = [...document.querySelectorAll("main > .code")];
  const command = blocks.find((block) => block.querySelector("code")?.textContent?.trim() === line);
  if (!command) return;

  const section = element("section", { id: "quiz", "aria-label": "Diagnosis", class: "diagnosis" });
  const count = lesson.diagnosis.length;

  /** @param {string} label @param {number} index */
  function offerQuestion(label, index) {
    const offer = button(label, () => {
      const form = renderDiagnosisQuestion(lesson.diagnosis, index, () => {
        if (index + 1 < count) offerQuestion("Next question", index + 1);
        else section.append(element("p", { class: "good" }, "Your diagnosis is complete."));
      });
      offer.replaceWith(form);
      form.querySelector("input")?.focus();
    });
    section.append(offer);
  }

  offerQuestion("Check my diagnosis", 0);
  command.replaceWith(section);
}

/** @param {DiagnosisQuestion[]} questions @param {number} index
 * @param {() => void} onSolved Called after the first correct answer. */
function renderDiagnosisQuestion(questions, index, onSolved) {
  const { ask, options } = questions[index];
  const choices = options.map(({ text }) => text);
  let isSolved = false;

  return renderForm({ ask, choices, index, count: questions.length }, (answer) => {
    const option = options[choices.indexOf(answer)];
    if (option.correct && !isSolved) onSolved();
    isSolved ||= option.correct;
    return option;
  });
}

/** @param {{ ask: string, choices: string[], index: number, count: number }} question
 * @param {(answer: string) => { correct: boolean, explanation: string }} judge */
function renderForm({ ask, choices, index, count }, judge) {
  const labels = choices.map((value) => {
    const input = element("input", { type: "radio", name: "answer", value, required: "" });
    return element("label", {}, input, value);
  });
  const number = element("small", {}, `Question ${index + 1} of ${count} `);
  const fields = element(
    "fieldset",
    {},
    element("legend", {}, number, ask),
    element("div", { class: "pills" }, ...labels, element("button", {}, "Answer")),
  );
  const feedback = element("p", { role: "status" });
  const form = element("form", { class: "card" }, fields, feedback);

  form.addEventListener("change", () => fill(feedback));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const { correct, explanation } = judge(String(new FormData(form).get("answer")));
    const verdict = correct
      ? element("b", { class: "good" }, "✓ Correct.")
      : element("b", { class: "bad" }, "✗ Not quite.");
    fill(feedback, verdict, explanation && ` ${explanation}`);
  });
  return form;
}

/** @param {Context} context @param {Question} question @param {Question | undefined} previous */
function renderProof(context, { command }, previous) {
  // In a question, `latest` is the run of the previous question.
  const needsPrevious = previous && command.split(" ").includes("latest");
  const lines = needsPrevious ? [previous.command, command] : [command];
  const controls = renderCommand(context, { label: "Run the proof", lines });
  return element("div", { class: "proof", hidden: "" }, element("code", {}, command), ...controls);
}

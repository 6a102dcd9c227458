// The questions that complete a lesson without a program.

/** @import { Context, Question } from "./lesson.js" */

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
  const choices = question.choices.map((value) => {
    const input = element("input", { type: "radio", name: "answer", value, required: "" });
    return element("label", {}, input, value);
  });
  const number = element("small", {}, `Question ${index + 1} of ${questions.length} `);
  const fields = element(
    "fieldset",
    {},
    element("legend", {}, number, question.ask),
    element("div", { class: "pills" }, ...choices, element("button", {}, "Answer")),
  );
  const feedback = element("p", { role: "status" });
  const proof = renderProof(context, question, questions[index - 1]);
  const form = element("form", { class: "card" }, fields, feedback, proof);

  form.addEventListener("change", () => fill(feedback));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const answer = String(new FormData(form).get("answer"));
    if (answer === question.answer) fill(feedback, element("b", { class: "good" }, "✓ Correct."));
    else fill(feedback, element("b", { class: "bad" }, "✗ Not quite. "), question.wrong);
    proof.hidden = false;
    onAnswer(answer);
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

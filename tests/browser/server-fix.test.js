// From a server's broken rule to its fix, without leaving the page.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { readLessonFile, serveCourse } from "./course.js";
import { assertText, waitForAnswers } from "./debugger.js";
import { BINARY, close, open, skip } from "./squall.js";

const LESSON = "36-key-value-server";
const FILES = ["framing.py", "log.py", "server.py", "store.py"];
const RIGHT = "if not self.buffer.startswith(CRLF, end):";
const WRONG = "if False:";
const STEP_MS = 300_000;

after(close);

const readSample = (name) => readLessonFile(`projects/kv/${LESSON}/solution/python/${name}`);

async function replaceFile(page, name, text) {
  await page.click(`#viewer button:text-is("${name}")`);
  await page.focus(".editor:not([hidden]) .cm-content");
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.insertText(text);
}

async function tryFix(page) {
  await page.click("#try-fix");
  await page.waitForSelector("#try-fix:not([aria-disabled])");
}

test("Try my fix repeats a server's broken rule with the edited code", { skip }, async (t) => {
  const course = await serveCourse(t);
  execFileSync(BINARY, ["learn", "start", LESSON, "--lang", "python"], { cwd: course.home });
  const project = join(course.home, "my-kv");
  for (const name of FILES) {
    writeFileSync(join(project, name), readSample(name).replace(RIGHT, WRONG));
  }

  const page = await open(t, course.urlOf(LESSON), {}, "h1");
  page.setDefaultTimeout(STEP_MS);
  await page.waitForSelector(".cm-content");
  await page.click(".check-panel .primary");
  await page.click('button:text-is("Debug the failure")');
  await waitForAnswers(page);

  await tryFix(page);
  await assertText(page, ".debugger-status", "still fails");

  await replaceFile(page, "framing.py", readSample("framing.py"));
  await tryFix(page);
  await assertText(page, ".debugger-status", "passes now");
  assert.ok(readFileSync(join(project, "framing.py"), "utf8").includes(RIGHT));
  assert.deepEqual(page.troubles, []);
});

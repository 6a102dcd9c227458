// The storage and the download of an earlier site open whole. That site's own code wrote the
// fixtures, so they must never be regenerated.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { call, code, ECHO, openTab, problem, stored, upload } from "./tabs.js";

const readFixture = (name) => readFileSync(new URL(`fixtures/${name}`, import.meta.url));
const STORAGE = JSON.parse(readFixture("storage-c3b1260.json"));
const seedStorage = (items) => void Object.assign(localStorage, items);

async function assertWhole(tab) {
  const python = { "node.py": "import lib.greeting\n", "lib/greeting.py": "# Grüße ☃\n" };
  assert.deepEqual(await code(tab), python);
  assert.deepEqual(await code(tab, "typescript"), { "node.ts": "// second language\n" });
  assert.equal((await call(tab, "open", "04-clocks", "python")).files[0].text, "");

  const stars = { [ECHO]: { stars: 3, full: 2 }, "04-clocks": { stars: 1, full: 1 } };
  assert.deepEqual(await call(tab, "progress"), stars);
  assert.equal(await problem(tab), null);
}

test("the storage of c3b1260 opens whole, and is not rewritten", async (t) => {
  const tab = await openTab(t, seedStorage, STORAGE);
  await assertWhole(tab);
  assert.deepEqual(await stored(tab), STORAGE);
});

test("an unsaved draft of c3b1260 opens, and both sides of its conflict are kept", async (t) => {
  const tab = await openTab(t, seedStorage, STORAGE);
  await tab.goto(new URL("05-unique-ids.html", tab.url()).href);
  await tab.waitForSelector('.cm-line:has-text("# draft")');

  await tab.click('button:text-is("Versions")');
  await tab.waitForSelector('#version-list li:has-text("# other tab")');
  await tab.waitForSelector('#version-list li:has-text("Same as your code")');
});

test("a download of c3b1260 is restored whole", async (t) => {
  const tab = await openTab(t);
  const summary = await upload(tab, readFixture("download-c3b1260.zip"));
  assert.match(summary, /^Restored 3 programs and the stars of 2 lessons\./);
  await assertWhole(tab);
});

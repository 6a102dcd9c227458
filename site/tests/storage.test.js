// Code and stars survive reloads, other tabs, new versions of the site and failing storage.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  call,
  code,
  downloadedText,
  ECHO,
  edit,
  load,
  openSecondTab,
  openTab,
  problem,
  stored,
  upload,
  zip,
} from "./tabs.js";

const KEY = "squall-work/code/01-echo/python/node.py";

const save = (tab, text, base) =>
  call(tab, "save", ECHO, "python", { name: "node.py", text, base });
const addStars = (tab, lines) => upload(tab, zip({ "squall-progress.txt": lines }));

function seedStorage(items) {
  Object.assign(localStorage, items);
}

function fillStorage() {
  for (let size = 1 << 23; size > 0; size >>= 1) {
    try {
      localStorage.setItem(`filler-${size}`, "x".repeat(size));
    } catch {
      // The next, smaller value may still fit.
    }
  }
}

test("only changed files are stored, even while the page closes", async (t) => {
  const tab = await openTab(t);
  const starter = (await code(tab))["node.py"];
  assert.deepEqual(await stored(tab), {});

  await tab.evaluate((base) => {
    addEventListener("pagehide", () => {
      engine.save("01-echo", "python", { name: "node.py", text: "mine", base });
      sessionStorage.countAfterSave = localStorage.length;
    });
  }, starter);
  assert.deepEqual(await code(await load(tab)), { "node.py": "mine" });
  assert.equal(await tab.evaluate(() => sessionStorage.countAfterSave), "1");

  await edit(tab, "");
  assert.deepEqual(await code(await load(tab)), { "node.py": "" });
  await edit(tab, starter);
  assert.deepEqual(await stored(tab), {});
});

test("a second tab is notified, and overwrites neither code nor stars", async (t) => {
  const first = await openTab(t);
  const second = await openSecondTab(first);
  const starter = (await code(second))["node.py"];

  await edit(first, "first");
  await second.waitForFunction(() => notifications > 0);
  assert.deepEqual(await save(second, "second", starter), { isSaved: false, current: "first" });
  assert.deepEqual(await save(second, "second", "first"), { isSaved: true });

  await Promise.all([addStars(first, "01-echo 3 partial"), addStars(second, "01-echo 2")]);
  await addStars(first, "01-echo 1");
  assert.deepEqual(await call(await load(first), "progress"), { [ECHO]: { stars: 3, full: 2 } });
});

test("data of version 1 is combined with a new site's starter and library", async (t) => {
  const fixture = JSON.parse(readFileSync(new URL("fixtures/storage-v1.json", import.meta.url)));
  const tab = await openTab(t, seedStorage, fixture);
  const library = { name: "squall.py", text: "new library", isLibrary: true };
  const starter = [{ name: "node.py", text: "new starter", isLibrary: false }, library];
  await tab.route("**/code.json", (route) => route.fulfill({ json: { python: { starter } } }));

  assert.deepEqual((await call(tab, "open", ECHO, "python")).files, [
    { name: "node.py", text: "import lib.greeting\n", isLibrary: false },
    { name: "lib/greeting.py", text: "# Grüße\n", isLibrary: false },
    library,
  ]);
  assert.deepEqual(await call(tab, "progress"), { [ECHO]: { stars: 3, full: 2 } });
  assert.equal(await problem(tab), null);
});

test("newer or damaged data is reported and never overwritten", async (t) => {
  const tab = await openTab(t);
  for (const [value, message] of [
    ['{"version":2,"lines":[]}', /newer version/],
    ['{"version":1,"text":"trunc', /damaged/],
    ['{"version":1,"text":7}', /damaged/],
    ["null", /damaged/],
  ]) {
    await load(tab, seedStorage, { [KEY]: value });
    assert.match(await problem(tab), message);
    await assert.rejects(edit(tab, "mine"), message);
    assert.deepEqual(await edit(tab, value, "typescript"), { isSaved: true });

    assert.equal((await stored(tab))[KEY], value);
    assert.deepEqual(await code(tab), { "node.py": "mine" });
    assert.equal(JSON.parse(await downloadedText(tab, "unreadable-data.json"))[KEY], value);
  }
});

test("work continues in memory if storage is denied", async (t) => {
  const tab = await openTab(t, () => {
    Object.defineProperty(window, "localStorage", {
      get() {
        throw new DOMException("Access is denied", "SecurityError");
      },
    });
  });
  assert.match(await problem(tab), /denies access/);
  await assert.rejects(edit(tab, "mine"), /denies access/);
  assert.match(await addStars(tab, "01-echo 2"), /^Restored.*not saved/);

  assert.equal(await downloadedText(tab, "01-echo/node.py"), "mine");
  assert.match(await downloadedText(tab, "squall-progress.txt"), /^01-echo 2$/m);
});

test("work that did not fit is stored once there is room", async (t) => {
  const tab = await openTab(t, fillStorage);
  await assert.rejects(edit(tab, "draft"), /storage is full/);
  await assert.rejects(edit(tab, "mine"), /storage is full/);
  assert.match(await problem(tab), /storage is full/);
  assert.equal(await tab.evaluate(() => notifications), 2);
  assert.equal(await downloadedText(tab, "01-echo/node.py"), "mine");

  await tab.evaluate(() => localStorage.clear());
  await addStars(tab, "01-echo 1");
  assert.equal(await problem(tab), null);
  assert.deepEqual(await code(await load(tab)), { "node.py": "mine" });
});

test("work that did not fit does not overwrite a later change in another tab", async (t) => {
  const first = await openTab(t);
  await edit(first, "original");
  await first.evaluate(fillStorage);
  const long = "long".repeat(100);
  await assert.rejects(edit(first, long), /storage is full/);

  await edit(await openSecondTab(first), "short");
  await first.waitForFunction(() => engine.storage.problem().includes("Another tab"));
  assert.deepEqual(await code(first), { "node.py": long });
  assert.deepEqual(await save(first, "next", long), { isSaved: false, current: "short" });
});

test("persistent storage is requested only for the first star", async (t) => {
  const tab = await openTab(t, () => {
    window.requestCount = 0;
    navigator.storage.persist = async () => window.requestCount++;
  });
  await edit(tab, "mine");
  assert.equal(await tab.evaluate(() => requestCount), 0);

  await addStars(tab, "01-echo 1\n04-clocks 2");
  assert.equal(await tab.evaluate(() => requestCount), 1);
});

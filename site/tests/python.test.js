// Tests the Python runtime with programs that differ from the lessons' solutions.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { parse } from "smol-toml";
import { runNatively, solutionJob, startBrowserEngine } from "./engines.js";

const ECHO = "01-echo";
const IDS = "05-unique-ids";
const STORE = "14-a-store-that-survives";

const read = (path) => readFileSync(new URL(path, import.meta.url), "utf8");
const programs = parse(read("../python/test-programs.toml"));
const command = (line) => ({ type: "command", line: `squall ${line}` });
const checkStar = (star) => command(`learn check --json --star ${star}`);

const engine = await startBrowserEngine();
after(engine.close);

const echoJob = (code) => solutionJob(ECHO, "python", () => programs.echo + code, checkStar(1));

/** Returns a job in which `code` replaces the last line of a solution that uses the library. */
function libraryJob(code, request = checkStar(1)) {
  return solutionJob(IDS, "python", (text) => text.replace("node.run()", code), request);
}

/** Returns a job for an entry of a lesson's `mistakes.toml`. */
function variantJob(lesson, name, request) {
  const { mistake, correct = [] } = parse(read(`../../lessons/${lesson}/mistakes.toml`));
  const { program, changes } = [...mistake, ...correct].find((it) => it.name === name);
  const edit = program
    ? () => read(`../../lessons/${lesson}/${program}`)
    : (solution) => changes.reduce((text, change) => text.replaceAll(...change), solution);
  return solutionJob(lesson, "python", edit, request);
}

/** Removes directories, squall's own notes, and markers that depend on Python's version. */
function comparableLog(text = "") {
  return text
    .replace(/"\/.*\//g, '"')
    .replace(/^squall: .*/ms, "")
    .replace(/^ +[~^]+\n/gm, "");
}

async function starOf(job) {
  const result = await engine.run(job);
  assert.equal(result.stars.length, 1, JSON.stringify(result));
  return result.stars[0];
}

async function assertHeld(job) {
  const star = await starOf(job);
  const { verdict, skipped, exception } = star;
  assert.deepEqual([verdict, skipped, exception], ["held", [], null], JSON.stringify(star));
  return star;
}

test("loading fetches each file once, and only from the site", async () => {
  const urls = [];
  engine.page.context().on("request", (request) => urls.push(request.url()));
  await assertHeld(echoJob(programs.readers["a loop"]));

  const site = new URL(".", engine.page.url()).href;
  assert.ok(urls.some((url) => url.endsWith("python_stdlib.zip")));
  assert.deepEqual(urls, [...new Set(urls.filter((url) => url.startsWith(site)))]);
});

test("a program with -u need not flush", () => {
  const edit = (text) => text.replace("env python3", "python3 -u").replace(", flush=True", "");
  return assertHeld(solutionJob(ECHO, "python", edit, checkStar(1)));
});

for (const [name, code] of Object.entries(programs.readers)) {
  test(`stdin can be read with ${name}`, () => assertHeld(echoJob(code)));
}

for (const [name, code] of Object.entries(programs.late)) {
  test(`a program that ${name} replies only at the end of its input`, async () => {
    const star = await starOf(echoJob(code));
    assert.equal(star.hintKey, "SQ02", JSON.stringify(star));
  });
}

for (const [name, code] of Object.entries(programs.exits)) {
  test(`${name} has the native log and exit code`, async () => {
    const summarize = ({ why, exception, logs }) => ({
      status: why.match(/exit status \d+/)[0],
      exception,
      log: comparableLog(logs[0]?.text),
    });
    const job = echoJob(code);
    const [browser, native] = await Promise.all([starOf(job), runNatively(job)]);
    assert.deepEqual(summarize(browser), summarize(native.stars[0]));
  });
}

for (const [lesson, flags] of [
  ["22-election", "-w election --node-count 3 --nemesis partition,kill"],
  [STORE, "-w store --node-count 1 --nemesis torn-write,kill-between-writes"],
]) {
  test(`a run of ${lesson} with faults has the native hash`, async () => {
    const line = `test ${flags} --bin ./node.py --seed 1 --time-limit 6 --nemesis-interval 1`;
    const job = solutionJob(lesson, "python", undefined, command(line));
    const [browser, native] = await Promise.all([engine.run(job), runNatively(job)]);
    assert.ok(native.last.hash, JSON.stringify(native));
    assert.deepEqual(browser.last, native.last);
  });
}

for (const [lesson, name, star, hint] of [
  [IDS, "writes-to-disk-at-exit", 2, "duplicate-id after kill"],
  ["07-partitions", "sleeps", 1, "SQ03"],
  ["11-work-queue", "sleeps", 1, "SQ07"],
  [STORE, "never-syncs", 2, "rule"],
  ["17-where-keys-live", "uses-the-built-in-hash", 2, "rule"],
]) {
  test(`the mistake ${name} of ${lesson} gets its hint`, async () => {
    const result = await starOf(variantJob(lesson, name, checkStar(star)));
    assert.equal(result.hintKey, hint, JSON.stringify(result));
  });
}

test("SQLite makes its own star provisional, but not that of the next program", async () => {
  const star = await starOf(variantJob(STORE, "sqlite", checkStar(2)));
  assert.equal(star.verdict, "held", JSON.stringify(star));
  assert.match(star.skipped.join(), /cannot see whether/);

  await assertHeld(variantJob(STORE, "opens-with-o-dsync", checkStar(2)));
});

for (const [name, code] of Object.entries(programs.restarts)) {
  test(name, () => assertHeld(libraryJob(code, checkStar(2))));
}

test("each node has its own copy of the latest version of a module", async () => {
  for (const version of ["old", "new"]) {
    const job = libraryJob("import helper\nhelper.count()\nnode.run()");
    job.files.push({ name: "helper.py", text: programs.module.replace("VERSION", version) });
    const { logs } = await assertHeld(job);
    assert.deepEqual(
      logs.map(({ text }) => text.trim()),
      Array(3).fill(`${version} 1`),
    );
  }
});

test("starts leave no memory behind", async () => {
  const flags = "--node-count 5 --seeds 0..10 --time-limit 1 --nemesis kill-between-writes";
  const starts = command(`test -w unique-ids --bin ./node.py ${flags}`);
  const objectsAfterStarts = async () => {
    assert.equal((await engine.run(libraryJob(programs.objects, starts))).last.type, "done");
    return Number((await assertHeld(libraryJob(programs.objects))).logs[0].text);
  };

  const before = await objectsAfterStarts();
  const growth = (await objectsAfterStarts()) - before;
  assert.ok(growth < 50, `50 starts left ${growth} objects`);
});

for (const [name, { code, error }] of Object.entries(programs.bad)) {
  test(`${name} gets a message, and the next check works`, async () => {
    const star = await starOf(echoJob(code));
    assert.notEqual(star.verdict, "held");
    assert.ok(star.exception?.error.includes(error), JSON.stringify(star).slice(0, 3000));
    assert.match(star.exception.place, /^node\.py:\d+$/);

    await assertHeld(echoJob(programs.readers["a loop"]));
  });
}

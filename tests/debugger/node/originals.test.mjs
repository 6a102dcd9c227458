// Checks that the output of tsc is shown as its original. It needs the packages of tests/browser.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { assertUnchanged, root } from "./running.mjs";

const tsc = fileURLToPath(new URL("../../browser/node_modules/.bin/tsc", import.meta.url));

const ORIGINAL = `interface Entry {
  term: number;
}

export async function append(log: Entry[], term: number): Promise<void> {
  if (term > 0) {

    log.push({
      term,
    });
  }
  console.error("appended");
}
append([], 7);
`;

/** Returns the files of a project. The output is written last, so it is the newest. */
function compile(directory, options) {
  const cwd = join(root, directory);
  fs.mkdirSync(cwd);
  fs.writeFileSync(join(cwd, "main.ts"), ORIGINAL);

  const compilerOptions = { module: "commonjs", target: "es2022", noCheck: true, ...options };
  fs.writeFileSync(join(cwd, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  execFileSync(tsc, { cwd });

  const output = fs.readdirSync(cwd).filter((name) => name.startsWith("main.js")).sort();
  return Object.fromEntries(
    output.map((name) => [`${directory}/${name}`, fs.readFileSync(join(cwd, name), "utf8")]),
  );
}

for (const [name, options] of Object.entries({
  beside: { sourceMap: true },
  inline: { inlineSourceMap: true, inlineSources: true },
  helpers: { sourceMap: true, target: "es2015" },
})) {
  test(`a source map gives the original's lines: ${name}`, async () => {
    const prints = [{ file: `${name}/main.ts`, line: 9, expression: "term" }];
    const { sources, notes } = await assertUnchanged(compile(name, options), { prints });
    const { path, text, functions, statements } = sources.get(0);

    assert.deepEqual([path, text], [`${name}/main.ts`, ORIGINAL]);
    assert.deepEqual([functions[1].name, functions[1].line], ["append", 5]);
    assert.deepEqual(
      notes.map((note) => note.replace(/ .*:/, " ")),
      ["probe 8 7", "print 12 appended"],
    );
    const push = statements.find(({ calls }) => calls?.includes("push"));
    assert.deepEqual([push.line, push.end, statements[push.parent].line], [8, 10, 6]);
  });
}

const later = new Date(Date.now() + 3_600_000);
for (const [name, [options, spoil]] of Object.entries({
  edited: [{ inlineSources: true }, (file) => fs.appendFileSync(file, "// more")],
  newer: [{}, (file) => fs.utimesSync(file, later, later)],
  missing: [{ inlineSources: true }, fs.rmSync],
})) {
  test(`the JavaScript is shown if the original is ${name}`, async () => {
    const files = compile(name, { sourceMap: true, ...options });
    spoil(join(root, name, "main.ts"));
    assert.equal((await assertUnchanged(files)).sources.get(0).path, `${name}/main.js`);
  });
}

test("the JavaScript is shown if the map is malformed", async () => {
  const files = { ...compile("broken", { sourceMap: true }), "broken/main.js.map": "{" };
  assert.equal((await assertUnchanged(files)).sources.get(0).path, "broken/main.js");
});

test("an original outside the program's directory is found, and has a short path", async () => {
  const files = compile("src", { sourceMap: true, sourceRoot: "../src" });
  const moved = {
    "dist/main.js": files["src/main.js"],
    "dist/main.js.map": files["src/main.js.map"],
  };
  const prints = [{ file: "src/main.ts", line: 8, expression: "term" }];
  const { sources, notes } = await assertUnchanged(moved, { project: "dist", prints });
  assert.deepEqual([sources.get(0).path, notes[0]], ["src/main.ts", "probe append:8 7"]);
});

// Adds the engine to an exported course: node build.js MODULE_DIR SITE_DIR PAD_CALLS
// `cargo xtask site` runs this after it has compiled squall's module and webkit/pad-calls.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { build, transform } from "esbuild";
import { bundleAsText, COMMON, sharedElements } from "./bundling.js";
import { SERVICE_WORKER_FILE } from "./offline/names.js";
import { writeHelpPage } from "./page/help/build.js";
import { SANDBOX_WORKER_FILE } from "./page/help/frame.js";

const [moduleDir, siteDir, padCalls] = process.argv.slice(2);
const here = import.meta.dirname;
const PACKAGE_FILES = [
  "pyodide/pyodide.mjs",
  "pyodide/pyodide.asm.mjs",
  "pyodide/pyodide.asm.wasm",
  "pyodide/pyodide-lock.json",
  "pyodide/python_stdlib.zip",
  "quickjs-wasi/quickjs.wasm",
  "@swc/wasm-typescript-esm/wasm_bg.wasm",
];

/** @type {Map<string, Uint8Array>} */
const files = new Map();
files.set("squall.js", readFileSync(join(moduleDir, "squall-site.js")));
files.set("squall.wasm", readFileSync(join(moduleDir, "squall_site.wasm")));
for (const path of PACKAGE_FILES) {
  files.set(basename(path), readFileSync(join(here, "node_modules", path)));
}

// Without the padding, WebKit passes some exceptions to the wrong handler.
for (const [name, input] of files) {
  if (name.endsWith(".wasm"))
    files.set(name, execFileSync(padCalls, { input, maxBuffer: Infinity }));
}

const sizes = Object.fromEntries([...files].map(([name, bytes]) => [name, bytes.length]));
const bundleWorker = (/** @type {{ splitting: boolean }} */ { splitting }) =>
  build({
    ...COMMON,
    entryPoints: ["worker/worker.js"],
    splitting,
    outdir: "unused",
    write: false,
    loader: { ".py": "text" },
    plugins: [bundleAsText],
    define: { FILE_SIZES: JSON.stringify(sizes) },
  });
const worker = await bundleWorker({ splitting: true });
for (const { path, contents } of worker.outputFiles) files.set(basename(path), contents);
files.set(SANDBOX_WORKER_FILE, (await bundleWorker({ splitting: false })).outputFiles[0].contents);

// The directory is named after its contents, so that a cache never mixes two versions.
const hash = createHash("sha256");
for (const bytes of files.values()) hash.update(bytes);
const engineDir = `engine-${hash.digest("hex").slice(0, 12)}`;

mkdirSync(siteDir, { recursive: true });
for (const name of readdirSync(siteDir).filter((name) => /^engine-[0-9a-f]{12}$/.test(name))) {
  rmSync(join(siteDir, name), { recursive: true });
}
mkdirSync(join(siteDir, engineDir));
for (const [name, bytes] of files) writeFileSync(join(siteDir, engineDir, name), bytes);

/** Returns the notices of the packages in a lock file. @param {string} dir */
function licenseNotices(dir) {
  const { packages } = JSON.parse(readFileSync(join(dir, "package-lock.json"), "utf8"));
  return Object.entries(packages).flatMap(([path, { version, license, dev, optional }]) => {
    if (!path || dev || optional) return [];
    const name = path.split("node_modules/").at(-1);
    const notices = readdirSync(join(dir, path)).filter((file) => /^licen[sc]e/i.test(file));
    return [
      `${name} ${version} (${license}); source: https://www.npmjs.com/package/${name}`,
      ...notices.map((file) => readFileSync(join(dir, path, file), "utf8")),
    ];
  });
}

const notices = [here, join(here, "../course/learn/editor")].flatMap(licenseNotices);
writeFileSync(join(siteDir, "licenses.txt"), notices.join("\n\n"));

// squall exports its scripts and style sheets as they are written.
for (const loader of /** @type {const} */ (["js", "css"])) {
  for (const name of readdirSync(siteDir).filter((name) => name.endsWith(`.${loader}`))) {
    const path = join(siteDir, name);
    const { code } = await transform(readFileSync(path, "utf8"), { loader, minify: true });
    writeFileSync(path, code);
  }
}

const lessons = readdirSync(siteDir).filter((name) => existsSync(join(siteDir, name, "code.json")));
const page = await build({
  ...COMMON,
  entryPoints: ["page/site.js"],
  write: false,
  plugins: [sharedElements],
  define: { ENGINE_DIR: JSON.stringify(engineDir), LESSON_NAMES: JSON.stringify(lessons) },
});
writeFileSync(join(siteDir, "site.js"), page.outputFiles[0].contents);
await writeHelpPage(siteDir, engineDir, lessons);

const serviceWorker = await build({
  ...COMMON,
  entryPoints: ["offline/service-worker.js"],
  // Not every browser accepts a module as a service worker.
  format: "iife",
  write: false,
});
writeFileSync(join(siteDir, SERVICE_WORKER_FILE), serviceWorker.outputFiles[0].contents);

// Runs TypeScript programs in QuickJS. The code in `guest/` runs inside it and imitates Node.js.

import initTypeStripper from "@swc/wasm-typescript-esm";
import { download } from "../worker/download.js";
import { Launcher } from "./launcher.js";
import { NodeProgram } from "./program.js";

/** @import { FileSystem, Runtime } from "../worker/runtime.d.ts" */

/** @param {FileSystem} FS @returns {Promise<Runtime>} */
export async function loadRuntime(FS) {
  const [quickjs, swc] = await download("TypeScript", ["quickjs.wasm", "wasm_bg.wasm"]);
  const [module] = await Promise.all([
    WebAssembly.compile(quickjs),
    initTypeStripper({ module_or_path: swc }),
  ]);

  const launcher = new Launcher(FS, module);
  return { start: (spec) => new NodeProgram(FS, launcher, spec) };
}

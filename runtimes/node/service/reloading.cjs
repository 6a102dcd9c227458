// Evaluates all modules of a program again, without compiling its CommonJS modules again.
"use strict";

/** @type {any} */
const Module = require("node:module");
const vm = require("node:vm");

const { hook } = require("../patches.cjs");

const PARAMETERS = ["exports", "require", "module", "__filename", "__dirname"];

/** The source of each file that may be CommonJS, or its function once that has been needed.
 * @type {Map<string, string | Function>} */
const compiled = new Map();
/** The path for each directory and specifier. @type {Map<string, string>} */
const resolved = new Map();
/** An `import` also puts modules into the cache that have not begun to run. */
const started = new WeakSet();
/** @type {Set<string>} */
let ownModules = new Set();
let generation = 0;

/** Returns the function that evaluates a file, if it is CommonJS. @param {string} filename */
function functionOf(filename) {
  const known = compiled.get(filename);
  if (typeof known !== "string") return known;

  compiled.delete(filename);
  const importModuleDynamically = vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
  try {
    const options = { filename, importModuleDynamically };
    compiled.set(filename, vm.compileFunction(known, PARAMETERS, options));
  } catch {
    // Node.js has recognized an ES module by its syntax.
  }
  return /** @type {Function | undefined} */ (compiled.get(filename));
}

/** Replaces `require`. @this {any} @param {Function} load @param {string} specifier */
function requireAgain(load, specifier) {
  if (generation === 0 || Module.isBuiltin(specifier)) return load(specifier);
  const key = `${this.path}\0${specifier}`;
  const filename = resolved.get(key) ?? Module._resolveFilename(specifier, this);
  resolved.set(key, filename);
  const evaluate = functionOf(filename);
  if (!evaluate) return load(specifier);

  const module = (Module._cache[filename] ??= new Module(filename, this));
  if (module.loaded || started.has(module)) return module.exports;
  started.add(module);
  const require = Module.createRequire(filename);
  Object.assign(module, { filename, paths: Module._nodeModulePaths(module.path) });
  try {
    evaluate.call(module.exports, module.exports, require, module, filename, module.path);
  } catch (error) {
    delete Module._cache[filename];
    throw error;
  }
  module.loaded = true;
  return module.exports;
}

/** @param {(name: string) => void} onBuiltin runs before the program gets a built-in module */
function install(onBuiltin) {
  ownModules = new Set(Object.keys(Module._cache));
  hook(Module.prototype, "require", requireAgain);
  hook(Module.prototype, "_compile", function (compile, source, filename, format) {
    started.add(this);
    const isScript = (format ?? "commonjs") === "commonjs";
    if (isScript && !compiled.has(filename)) compiled.set(filename, source);
    return compile(source, filename, format);
  });

  Module.registerHooks({
    /** @param {string} specifier @param {object} context @param {Function} next */
    resolve(specifier, context, next) {
      const found = next(specifier, context);
      if (found.url.startsWith("node:")) onBuiltin(found.url);
      // The cache of ES modules cannot be cleared, but it keeps each URL apart.
      else if (generation > 0) return { ...found, url: `${found.url}#${generation}` };
      return found;
    },
  });
}

/** Forgets the modules that have run, and runs a script as the main module. @param {string} path */
function runMain(path) {
  generation += 1;
  for (const name of Object.keys(Module._cache)) {
    if (!ownModules.has(name)) delete Module._cache[name];
  }
  Module.runMain(path);
}

module.exports = { install, runMain };

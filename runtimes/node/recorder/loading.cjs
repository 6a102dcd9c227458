// Rewrites the program's files while Node.js loads them, with its own parser and type stripper.
"use strict";

const fs = require("node:fs");
const { fileURLToPath } = require("node:url");
const { compileFunction } = require("node:vm");

const { findGetters } = require("./getters.cjs");
const { findOriginal } = require("./originals.cjs");
const { isRecorded, rewrite } = require("./rewriter/index.cjs");
const { muted } = require("./runtime/frames.cjs");
const { stop } = require("./runtime/index.cjs");

/** @import { Input, Rewritten } from "./rewriter/index.cjs" */
/** @import { Dynamic, Parse, Settings } from "./types.d.ts" */

/** Some of its loading functions are undocumented. @type {Dynamic} */
const Module = require("node:module");

const BUNDLED_ACORN = "internal/deps/acorn/acorn/dist/acorn";
/** Debian and its derivatives ship the bundled parser as a file. */
const SHARED_ACORN = "/usr/share/nodejs/acorn/dist/acorn.js";

/** The rewritten files, by path. @type {Map<string, Rewritten>} */
const files = new Map();

class Loader {
  #settings;
  #parse = loadParser();
  #main = findMainFile();

  /** @param {Settings} settings */
  constructor(settings) {
    // Node.js resolves symbolic links in the paths of modules.
    const root = fs.existsSync(settings.root) ? fs.realpathSync(settings.root) : settings.root;
    this.#settings = { ...settings, root };
  }

  install() {
    // The output of the program's own child processes does not go to squall.
    if (this.#main) delete process.env.SQUALL_RECORD;

    this.#interceptRequire();
    this.#interceptImport();
  }

  #interceptRequire() {
    const loader = this;
    const compile = Module.prototype._compile;
    // Stack traces name an anonymous function after the property that holds it, which changes here.
    if (!compile.name) Object.defineProperty(compile, "name", { value: "_compile" });
    /** @param {string} text @param {string} file @param {unknown} format */
    Module.prototype._compile = function (text, file, format) {
      const code = loader.#transform(file, text, String(format), file);
      // The format is kept, so that Node.js names the file in stack traces as its version does.
      return compile.call(this, code ?? text, file, format);
    };
  }

  #interceptImport() {
    /** @param {string} url @param {object} context @param {Function} next */
    const load = (url, context, next) => {
      const loaded = next(url, context);
      const { format, source } = loaded;
      if (!url.startsWith("file:") || !source || !/^(module|commonjs)/.test(format)) return loaded;

      const code = this.#transform(fileURLToPath(url), decode(source), format, url);
      if (!code) return loaded;

      // Stripping the types again would take time, but a CommonJS format also selects the loader.
      return { ...loaded, format: format.startsWith("module") ? "module" : format, source: code };
    };
    Module.registerHooks({ load });
  }

  /** Returns the code to run instead of `text`, if the file is recorded.
   * @param {string} file @param {string} text @param {string} format
   * @param {string} name the file's name in stack traces */
  #transform(file, text, format, name) {
    if (file !== this.#main && !isRecorded(file, text, this.#settings)) return undefined;
    // A file can pass through both of Node.js's loaders.
    if (files.has(file) && text.includes("$squall.module(")) return undefined;

    // The rewriter parses and encodes JSON too.
    return muted(() => this.#instrument(file, text, format, name));
  }

  /** @param {string} file @param {string} text @param {string} format @param {string} name */
  #instrument(file, text, format, name) {
    try {
      const hasTypes = format.endsWith("typescript");
      const original = hasTypes ? undefined : findOriginal(file, text, this.#settings);
      // Another compiler's output does not have the lines of the file.
      if (!hasTypes && !original && /\.[cm]?tsx?$/.test(file)) {
        throw new Error("Node.js did not strip its types; run it with node itself");
      }

      const code = hasTypes ? withoutWarnings(() => Module.stripTypeScriptTypes(text)) : text;
      const getters = this.#settings.isServer ? findGetters(file, text) : undefined;
      const input = { file, text, code, original, getters };
      const rewritten = this.#rewrite(input, format.startsWith("module"));
      files.set(file, rewritten);
      return hasTypes ? `${rewritten.code}\n\n//# sourceURL=${name}` : rewritten.code;
    } catch (error) {
      stop(`cannot record ${file}: ${/** @type {Error} */ (error).message}`);
      return undefined;
    }
  }

  /** @param {Omit<Input, "sourceType">} input @param {boolean} isModule */
  #rewrite(input, isModule) {
    try {
      if (!isModule) {
        return rewrite({ ...input, sourceType: "script" }, this.#settings, this.#parse);
      }
    } catch (error) {
      // Like Node.js, try a file of unknown format as a module next.
      if (!(error instanceof SyntaxError)) throw error;
    }
    return rewrite({ ...input, sourceType: "module" }, this.#settings, this.#parse);
  }
}

/** @returns {Parse} */
function loadParser() {
  const natives = withoutWarnings(() => Reflect.get(process, "binding")?.("natives"));
  const source = natives?.[BUNDLED_ACORN];
  if (source) {
    /** @type {Dynamic} */
    const acorn = {};
    compileFunction(source, ["exports", "module"])(acorn, {});
    return acorn.parse;
  }
  if (fs.existsSync(SHARED_ACORN)) return require(SHARED_ACORN).parse;

  return () => {
    throw new Error(`Node.js ${process.version} hides its parser; try a build from nodejs.org`);
  };
}

/** Returns nothing for an installed wrapper, such as npm. */
function findMainFile() {
  try {
    const file = require.resolve(process.argv[1]);
    return /\/(node_modules|share\/nodejs)\//.test(file) ? undefined : file;
  } catch {
    // The program is given with --eval, or Node.js is about to report that it is missing.
    return undefined;
  }
}

/** @param {string | Uint8Array} source */
function decode(source) {
  return typeof source === "string" ? source : new TextDecoder().decode(source);
}

/** @template T @param {() => T} action */
function withoutWarnings(action) {
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return action();
  } finally {
    process.emitWarning = emitWarning;
  }
}

module.exports = { Loader, files };

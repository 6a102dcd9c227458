// Starts copies of a script in new JavaScript contexts: context_server.cjs SCRIPT [ARG...].
//
// Node.js cannot fork, and a worker thread costs half as much as a process. A context has its own
// globals, prototypes and module instances, and shares only compiled code and the functions of
// Node.js itself. launcher.rs describes the protocol.
//
// A shim, if there is one, has replaced those functions and owns the real standard streams.
"use strict";

const { Console } = require("node:console");
const { EventEmitter } = require("node:events");
const fs = require("node:fs");
const nodeModule = require("node:module");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const vm = require("node:vm");

const START = "#squall start ";
const STARTED = "#squall started 0\n";
const STOP = "#squall stop\n";
const ENDED = "#squall ended\n";
const HELD_OUTPUT_MAX = 4096;
/** @type {{begin(realm: any): void, readLine(): string, send(text: string): void,
 *   onStop(handler: () => void): void} | undefined} */
const shim = Reflect.get(globalThis, Symbol.for("squall.shim"));
const script = fs.realpathSync(process.argv[2]);
const standardGlobals = new Set(vm.runInNewContext("Object.getOwnPropertyNames(globalThis)"));
const nodeGlobals = Object.getOwnPropertyNames(globalThis).filter((it) => !standardGlobals.has(it));

/** @type {Map<string, {source: string, commonJs?: vm.Script, cachedData?: Buffer}>} */
const compiled = new Map();
/** @type {Map<string, string>} */
const resolved = new Map();

/** Reads a file once. It is an ES module if it does not compile as CommonJS.
 * @param {string} filename */
function compile(filename) {
  let file = compiled.get(filename);
  if (file) return file;
  let source = fs.readFileSync(filename, "utf8").replace(/^#!.*/, "");
  if (/\.[cm]?ts$/.test(filename)) source = nodeModule.stripTypeScriptTypes(source);
  if (filename.endsWith(".json")) source = `module.exports = ${source}`;
  file = { source };
  try {
    const wrapped = `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
    file.commonJs = new vm.Script(wrapped, { filename });
  } catch {
    // A real syntax error is reported when the file is compiled as a module.
  }
  compiled.set(filename, file);
  return file;
}

/** @param {string} specifier @param {string} parent */
function resolve(specifier, parent) {
  const key = `${parent}\n${specifier}`;
  if (!resolved.has(key)) resolved.set(key, nodeModule.createRequire(parent).resolve(specifier));
  return /** @type {string} */ (resolved.get(key));
}

let heldOutput = "";

/** Each write to the pipe costs two context switches. @param {string} text */
function writeAtEndOfTurn(text) {
  heldOutput += text;
  const endsTurn = heldOutput.includes('"turn"');
  if (heldOutput.endsWith("\n") && (endsTurn || heldOutput.length > HELD_OUTPUT_MAX)) {
    process.stdout.write(heldOutput);
    heldOutput = "";
  }
  return true;
}

/** One run of the script. */
class Copy {
  /** @param {string} request a line that begins with START */
  constructor(request) {
    const { cwd, env } = JSON.parse(request.slice(START.length));
    if (cwd) process.chdir(cwd);
    Object.assign(process.env, env);
    this.stdin = Object.assign(new EventEmitter(), { setEncoding() {} });
    const stdout = { write: writeAtEndOfTurn, on() {} };
    const own = {
      env: { ...process.env },
      argv: [process.argv[0], ...process.argv.slice(2)],
      ...(shim ? {} : { stdin: this.stdin, stdout }),
      on: () => this.process,
      once: () => this.process,
      listenerCount: () => 0,
    };
    this.process = Object.create(process, Object.getOwnPropertyDescriptors(own));
    const globals = {
      process: this.process,
      console: new Console(shim ? process.stdout : process.stderr, process.stderr),
      performance: shim ? performance : { now: () => performance.now() },
    };
    for (const name of nodeGlobals.filter((it) => !(it in globals) && it !== "global")) {
      // Node.js loads many of its globals on first use.
      const set = (/** @type {unknown} */ value) =>
        Object.defineProperty(globals, name, { value, writable: true });
      const get = () => Reflect.get(globalThis, name);
      Object.defineProperty(globals, name, { get, set, configurable: true });
    }
    this.context = vm.createContext(globals);
    const realm = vm.runInContext("globalThis", this.context);
    Object.assign(globals, { global: realm });
    shim?.begin(realm);
    /** @type {Map<string, {exports: any}>} */
    this.commonJs = new Map();
    /** @type {Map<string, vm.Module>} */
    this.modules = new Map();
  }

  async run() {
    if (compile(script).commonJs) return void this.require(script);
    const main = this.module(script);
    await main.link((specifier, parent) => this.module(resolve(specifier, parent.identifier)));
    await main.evaluate();
  }

  /** Returns the exports of a CommonJS or built-in module. @param {string} name */
  require(name) {
    const known = this.commonJs.get(name);
    if (known) return known.exports;
    const module = { exports: {} };
    this.commonJs.set(name, module);
    if (nodeModule.isBuiltin(name)) {
      // The script may replace the members of a module, so it gets a shallow copy.
      const shared = name.replace("node:", "") === "process" ? this.process : require(name);
      const isCopied = typeof shared === "object" && shared !== this.process;
      module.exports = isCopied ? { ...shared } : shared;
      return module.exports;
    }
    const load = (/** @type {string} */ specifier) => this.require(resolve(specifier, name));
    load.main = this.commonJs.get(script);
    const wrapper = compile(name).commonJs?.runInContext(this.context);
    wrapper.call(module.exports, module.exports, load, module, name, path.dirname(name));
    return module.exports;
  }

  /** Returns any module as an ES module. @param {string} identifier */
  module(identifier) {
    const known = this.modules.get(identifier);
    if (known) return known;
    const options = { context: this.context, identifier };
    const file = nodeModule.isBuiltin(identifier) ? null : compile(identifier);
    let module;
    if (file && !file.commonJs) {
      const initializeImportMeta = (/** @type {object} */ meta) =>
        Object.assign(meta, {
          url: pathToFileURL(identifier).href,
          filename: identifier,
          dirname: path.dirname(identifier),
        });
      const { source, cachedData } = file;
      module = new vm.SourceTextModule(source, { ...options, cachedData, initializeImportMeta });
      // @ts-expect-error: the type definitions lack this method.
      file.cachedData ??= module.createCachedData();
    } else {
      const exports = this.require(identifier);
      const named = Object.entries({ ...exports, default: exports });
      const define = () => {
        for (const [name, value] of named) synthetic.setExport(name, value);
      };
      const synthetic = new vm.SyntheticModule(named.map(([name]) => name), define, options);
      module = synthetic;
    }
    this.modules.set(identifier, module);
    return module;
  }
}

function serve() {
  /** @type {Copy | null} */
  let copy = null;
  let request = "";
  process.stdin.setEncoding("utf8");
  process.stdin.on("end", () => process.exit());
  // squall sends a control line only while it is not waiting for a turn, so chunks are never mixed.
  process.stdin.on("data", async (/** @type {string} */ chunk) => {
    if (chunk === STOP) {
      copy = null;
      heldOutput = "";
      process.stdout.write(ENDED);
    } else if (copy) {
      copy.stdin.emit("data", chunk);
    } else if ((request += chunk).endsWith("\n")) {
      [copy, request] = [new Copy(request), ""];
      await copy.run();
      process.stdout.write(STARTED);
    }
  });
}

if (shim) {
  const start = () => {
    const copy = new Copy(shim.readLine());
    // The script may block in a read before its top level ends.
    shim.send(STARTED);
    copy.run();
  };
  shim.onStop(() => {
    shim.send(ENDED);
    start();
  });
  start();
} else {
  serve();
}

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
const { StringDecoder } = require("node:string_decoder");
const { pathToFileURL } = require("node:url");
const vm = require("node:vm");

const sharedState = require("./shared_state.cjs");

const START = "#squall start ";
const STARTED = "#squall started 0\n";
const STOP = "#squall stop\n";
const ENDED = "#squall ended\n";
const END_OF_TURN = '"dest":"timer","body":{"type":"turn"';
const HELD_OUTPUT_MAX = 1 << 16;
const READ_BYTES = 1 << 16;
// The classes whose instances Node.js creates for a script, such as the errors of `fs`.
/** @type {Function[]} */
const SHARED_CLASSES = [Array, ArrayBuffer, Date, Error, Function, Map, Object, Promise];
SHARED_CLASSES.push(RangeError, RegExp, Set, SyntaxError, TypeError, Uint8Array);
// Code that could notice that those instances have the launcher's prototypes.
const PROTOTYPE_USE =
  /\.constructor\s*[=!]=|==\s*\S+\.constructor\b|PrototypeOf|__proto__|[dD]eep(Strict)?Equal/;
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
/** @type {Set<string>} The identifiers in the files that have been read. */
const words = new Set();
let usesPrototypes = false;

/** squall then uses ordinary processes. A hunt cannot afford them, and relies on its trial run. */
function exitIfUnsuitable() {
  if (usesPrototypes && !process.env.SQUALL_HUNT) process.exit(1);
}

/** Loading the TypeScript parser costs several times as much as starting Node.js, so the launchers
 * of a pool share its results. @param {string} filename @param {string} source */
function stripTypes(filename, source) {
  const { dev, ino, size, mtimeNs } = fs.statSync(filename, { bigint: true });
  const cached = path.join(__dirname, `${dev}-${ino}-${size}-${mtimeNs}.js`);
  if (fs.existsSync(cached)) return fs.readFileSync(cached, "utf8");

  const stripped = nodeModule.stripTypeScriptTypes(source);
  const partial = path.join(fs.mkdtempSync(cached), "partial");
  fs.writeFileSync(partial, stripped);
  fs.renameSync(partial, cached);
  return stripped;
}

/** Reads a file once. It is an ES module if it does not compile as CommonJS.
 * @param {string} filename */
function compile(filename) {
  let file = compiled.get(filename);
  if (file) return file;
  let source = fs.readFileSync(filename, "utf8").replace(/^#!.*/, "");
  if (/\.[cm]?ts$/.test(filename)) source = stripTypes(filename, source);
  if (filename.endsWith(".json")) source = `module.exports = ${source}`;
  for (const word of source.match(/[\w$]+/g) ?? []) words.add(word);
  file = { source };
  usesPrototypes ||= path.basename(filename) !== "squall.js" && PROTOTYPE_USE.test(source);
  exitIfUnsuitable();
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

/** @type {Copy | null} */
let current = null;
let heldOutput = "";
let isStarting = false;
const input = Buffer.alloc(READ_BYTES);
const decoder = new StringDecoder();

// Without a shim, the pipes are used directly: a stream would cost more than a typical turn.

/** @param {string} text */
function write(text) {
  const written = fs.writeSync(1, text);
  if (written < Buffer.byteLength(text)) fs.writeFileSync(1, Buffer.from(text).subarray(written));
}

function readLines() {
  let text = "";
  while (!text.endsWith("\n")) {
    const length = fs.readSync(0, input, 0, READ_BYTES, null);
    if (length === 0) process.exit();
    text += decoder.write(input.subarray(0, length));
  }
  return text;
}

function flush() {
  if (heldOutput) write(heldOutput);
  heldOutput = "";
}

/** Each write to the pipe costs two context switches. @param {string} text */
function writeAtEndOfTurn(text) {
  heldOutput += text;
  const endsTurn = text.includes(END_OF_TURN);
  if (endsTurn || heldOutput.length > HELD_OUTPUT_MAX) flush();
  Reflect.get(process, Symbol.for("squall.afterOutput"))?.(text);
  if (endsTurn && !isStarting) process.nextTick(serveTurn);
  return true;
}

/** Makes `instanceof` in a context accept the objects that Node.js creates. @param {any} realm */
function acceptSharedInstances(realm) {
  const hasInstance = Function.prototype[Symbol.hasInstance];
  for (const shared of SHARED_CLASSES) {
    const own = realm[shared.name];
    Object.defineProperty(own, Symbol.hasInstance, {
      /** @param {unknown} object */
      value(object) {
        return hasInstance.call(this, object) || (this === own && object instanceof shared);
      },
    });
  }
}

/** One run of the script. */
class Copy {
  /** @param {string} request a line that begins with START */
  constructor(request) {
    const { cwd, env } = JSON.parse(request.slice(START.length));
    process.chdir(cwd);
    for (const [name, value] of Object.entries(env)) {
      if (value === null) delete process.env[name];
      else process.env[name] = value;
    }
    exitIfUnsuitable();
    Reflect.get(process, Symbol.for("squall.syncs"))?.begin(env.SQUALL_SYNC_LOG);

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
    for (const name of ["config", "execArgv", "release", "versions"]) {
      sharedState.watch(Reflect.get(process, name), words);
    }

    // Otherwise, each access to a global would pass through an interceptor.
    const globals = vm.createContext(vm.constants.DONT_CONTEXTIFY);
    const realm = vm.runInContext("globalThis", globals);
    const streams = { stdout: this.process.stdout, stderr: process.stderr, ignoreErrors: false };
    const replaced = {
      global: realm,
      process: this.process,
      console: new Console(streams),
      performance: shim ? performance : { now: () => performance.now() },
    };
    Object.assign(globals, replaced);
    for (const name of nodeGlobals.filter((it) => !(it in replaced))) {
      // Node.js loads many of its globals on first use.
      const set = (/** @type {unknown} */ value) =>
        Object.defineProperty(globals, name, { value, writable: true });
      const get = () => {
        const value = Reflect.get(globalThis, name);
        sharedState.watch(value, words);
        return value;
      };
      Object.defineProperty(globals, name, { get, set, configurable: true });
    }
    this.context = globals;
    acceptSharedInstances(realm);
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
      if (shared !== this.process) sharedState.watch(shared, words);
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

/** squall replaces a launcher that exits instead of reporting the end of its copy. */
function exitIfStateIsLeft() {
  if (sharedState.hasChanged()) process.exit();
}

async function startCopy() {
  isStarting = true;
  current = new Copy(readLines());
  await current.run();

  // As in a process of its own, the script's pending promises settle before it gets any input.
  setImmediate(() => {
    isStarting = false;
    write(STARTED);
    serveTurn();
  });
}

/** squall sends a control line only while it is not waiting for a turn. */
function serveTurn() {
  const lines = readLines();
  if (lines !== STOP) return void current?.stdin.emit("data", lines);

  heldOutput = "";
  exitIfStateIsLeft();
  write(ENDED);
  startCopy();
}

if (shim) {
  const start = () => {
    const copy = new Copy(shim.readLine());
    // The script may block in a read before its top level ends.
    shim.send(STARTED);
    copy.run();
  };
  shim.onStop(() => {
    exitIfStateIsLeft();
    shim.send(ENDED);
    start();
  });
  start();
} else {
  // The file hooks write to the pipe too.
  Reflect.set(process, Symbol.for("squall.flush"), flush);
  startCopy();
}

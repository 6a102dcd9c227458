// Gives stack traces V8's form, which the library and squall read.

import { callHost, internals } from "./internals.js";

/** As many as V8 keeps. */
const VISIBLE_FRAMES_MAX = 10;
/** The others make up for the hidden ones. */
const FRAMES_MAX = 32;
/** Frames of this imitation, of squall's hooks, of built-in functions and of parsed JSON. */
const HIDDEN_FRAME = /[ (](node:|native\)|<input>)|\.cjs:/;
const POSITION = /(file:.*):(\d+):(\d+)/;

const descriptor = Object.getOwnPropertyDescriptor(Error.prototype, "stack");
const readFrames = /** @type {() => string | undefined} */ (descriptor?.get);

export function installStackTraces() {
  // QuickJS cannot call `prepareStackTrace` after a stack overflow, so this formats on access.
  Object.defineProperty(Error.prototype, "stack", {
    get() {
      return formatStack(this, readFrames.call(this));
    },
    set(stack) {
      setStack(this, stack);
    },
  });

  Error.stackTraceLimit = FRAMES_MAX;
  Error.captureStackTrace = (target) => {
    setStack(target, formatStack(target, readFrames.call(new Error())));
  };

  const original = Error.prototype.toString;
  Error.prototype.toString = function () {
    const message = improveMessage(this);
    return message ? `${this.name}: ${message}` : original.call(this);
  };
}

/** Adds the callee to "not a function", as V8 does. @param {object} error */
export function improveMessage(error) {
  const message = Object.getOwnPropertyDescriptor(error, "message")?.value;
  if (message !== "not a function") return undefined;

  // If a built-in function has thrown, the error is about its argument.
  const [innermost] = (readFrames.call(error) ?? "").split("\n");
  const [, url, line, column] = visibleFrames(innermost)[0]?.match(POSITION) ?? [];
  const names = url ? callHost("listCallees", url, Number(line), Number(column)) : [];
  return names.length > 0 ? `${names.join(" or ")} is ${message}` : undefined;
}

/** @param {object} error @param {unknown} value */
function setStack(error, value) {
  Object.defineProperty(error, "stack", { value, writable: true, configurable: true });
}

/** @param {string} text */
function visibleFrames(text) {
  const frames = text.split("\n").filter((frame) => frame && !HIDDEN_FRAME.test(frame));
  if (!internals.recorder) return frames;

  /** @type {(...match: string[]) => string} */
  const restore = (_, url, line, column) =>
    callHost("originalPosition", url, Number(line), Number(column));
  return frames.map((frame) => frame.replace(POSITION, restore));
}

/** @param {object} error */
function formatStack(error, text = "") {
  const frames = visibleFrames(text);

  // V8 leaves out the constructors of the error itself.
  const classes = new Set();
  for (let type = error.constructor; type?.name; type = Object.getPrototypeOf(type)) {
    classes.add(type.name);
  }
  while (classes.has(frames[0]?.trim().split(" ")[1])) frames.shift();
  if (Error.stackTraceLimit === FRAMES_MAX) frames.splice(VISIBLE_FRAMES_MAX);

  // QuickJS places `new Error(text)` at the last name in its arguments, even on a later line.
  /** @type {(...match: string[]) => string} */
  const locate = (_, url, line, column) =>
    callHost("locateConstruction", url, Number(line), Number(column), String([...classes][0]));
  if (frames.length > 0) frames[0] = frames[0].replace(POSITION, locate);

  const lines = frames.map((frame) => frame.replace(/at (async )?<\w+> \((.*)\)$/, "at $1$2"));
  return [Error.prototype.toString.call(error), ...lines].join("\n");
}

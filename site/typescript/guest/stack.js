// Gives stack traces V8's form, which the library and squall read.

/** V8 keeps 10 frames. The others make up for the hidden ones. */
const FRAMES_MAX = 16;
/** Frames of this imitation, of squall's hooks, of built-in functions and of parsed JSON. */
const HIDDEN_FRAME = /[ (](node:|native\)|<input>)|\.cjs:/;

export function installStackTraces() {
  const descriptor = Object.getOwnPropertyDescriptor(Error.prototype, "stack");
  const readFrames = /** @type {() => string | undefined} */ (descriptor?.get);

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
}

/** @param {object} error @param {unknown} value */
function setStack(error, value) {
  Object.defineProperty(error, "stack", { value, writable: true, configurable: true });
}

/** @param {object} error */
function formatStack(error, text = "") {
  const frames = text.split("\n").filter((frame) => frame && !HIDDEN_FRAME.test(frame));

  // V8 leaves out the constructors of the error itself.
  const classes = new Set();
  for (let type = error.constructor; type?.name; type = Object.getPrototypeOf(type)) {
    classes.add(type.name);
  }
  while (classes.has(frames[0]?.trim().split(" ")[1])) frames.shift();

  const lines = frames.map((frame) => frame.replace(/at <\w+> \((.*)\)$/, "at $1"));
  return [Error.prototype.toString.call(error), ...lines].join("\n");
}

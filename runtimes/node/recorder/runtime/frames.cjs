// Frames, whose methods the rewritten code calls.
//
// Each call names its frame, so the current frame is known after `await` without any promise hook.
"use strict";

const { addRoot, checkPath } = require("./checks.cjs");
const { emit, give, host, state } = require("./events.cjs");
const { numberOf } = require("./exceptions.cjs");
const { encode, mirrors, privateFields } = require("./heap.cjs");
const { outcomes, tokenOf } = require("./outcomes.cjs");
const { ABSENT, cut, describeError, isObject } = require("./values.cjs");

/** @import { Checks, Dynamic, Path } from "../types.d.ts" */
/** @typedef {{ id: number, variables: Record<string, unknown> }} Holder a frame or an iteration */
/**
 * @typedef {object} File
 * @property {number} number
 * @property {string} name
 * @property {Checks[]} checks
 * @property {{ name: string }[]} functions
 */

/** From this depth on, a call first makes sure that the stack has space for the recorder. */
const UNCHECKED_DEPTH_MAX = 100;
/** That space, in calls of a small function. */
const RESERVED_CALLS = 16;
/** V8 needs another 40 KiB to compile a function. These arguments take 64 KiB. */
const RESERVED_ARGUMENTS = Array(8192).fill(0);
/** A print is one line, and abbreviates objects beyond this depth. */
const PRINT_FORMAT = { depth: 4, breakLength: Infinity, compact: true };

const { create, is } = Object;

/** @type {Frame | undefined} */
let current;
let isMuted = false;
/** The tokens of the callback that is about to begin. @type {(number | undefined)[] | undefined} */
let startingTokens;
/** The frame that is about to start an asynchronous generator, and that function's name.
 * @type {{ frame: Frame, name: string } | undefined} */
let starter;
/** The exception that is propagating, which is reported only once. @type {unknown} */
let lastThrown = ABSENT;

class Frame {
  /** @param {number} id 0 for code that is not recorded
   * @param {File} file @param {Frame} [outer] */
  constructor(id, file, outer) {
    this.id = id;
    this.file = file;
    this.outer = outer;
    /** @type {Record<string, unknown>} */
    this.variables = create(null);
    /** @type {Map<string, { holder: Holder, key: string }> | undefined} */
    this.bindings = undefined;
    /** The frame that becomes current when this one ends or is suspended.
     * @type {Frame | undefined} */
    this.caller = undefined;
    /** The position on the stack, or 0 while it is not running. */
    this.depth = 0;
    /** The paths to compare when its statement ends or waits. @type {Path[] | undefined} */
    this.unchecked = undefined;
    /** @type {unknown} */
    this.result = undefined;
    /** The index of the current statement. */
    this.statement = -1;
    /** Whether the current statement is a loop that has begun an iteration. */
    this.hasIterated = false;
    /** The name of its function. */
    this.name = "";
    /** The latest frame that the current statement has called. @type {Frame | undefined} */
    this.callee = undefined;
    /** The promise that it waits for. @type {unknown} */
    this.awaited = undefined;
    /** Describes the promise of an asynchronous function, once it is awaited.
     * @type {import("./outcomes.cjs").Outcome | undefined} */
    this.outcome = undefined;
    /** The token of the value that a generator has just yielded to it.
     * @type {number | undefined} */
    this.yielded = undefined;
    /** That generator's frame. @type {Frame | undefined} */
    this.generator = undefined;
    /** The statements that are loops over generators. @type {Set<number> | undefined} */
    this.consumers = undefined;
    /** The frame that loops over this asynchronous generator. @type {Frame | undefined} */
    this.consumer = undefined;
  }

  /** Begins a call of a function that was defined in this frame. @param {number} index */
  enter(index) {
    if (isMuted || this.id === 0 || !state.isRecording) return detached;

    if (!current) addRoot(this);
    else if (current.depth > UNCHECKED_DEPTH_MAX) reserveStack(RESERVED_CALLS);

    const frame = new Frame(++state.lastId, this.file, this);
    frame.name = this.file.functions[index].name;
    if (starter?.name === frame.name) frame.consumer = starter.frame;
    const caller = frame.consumer?.id ?? currentId();
    emit(["call", frame.id, this.file.number, index, caller, this.id]);
    if (current) current.callee = frame;
    else for (const token of startingTokens ?? []) frame.#take(token);
    startingTokens = undefined;
    starter = undefined;

    frame.resume();
    return frame;
  }

  /** Begins a statement. Returns whether that is recorded. @param {number} index */
  line(index) {
    if (this.id === 0 || !state.isRecording) return false;
    if (current !== this) this.resume();
    if (this.unchecked) this.checkOperands();

    const { before, after } = this.file.checks[index];
    for (let at = 0; at < before.length; at++) checkPath(this, before[at], 0);
    this.unchecked = after.length > 0 ? after : undefined;
    this.statement = index;
    this.hasIterated = false;
    this.callee = undefined;
    this.yielded = undefined;
    starter = undefined;
    emit(["line", this.id, index]);
    return true;
  }

  /** Begins an iteration over a collection. The first one continues the execution that evaluated
   * the collection, so the loop has one `line` event for each. @param {number} index */
  repeat(index) {
    if (this.id === 0) return false;

    const { yielded } = this;
    const isFirst = this.statement === index && !this.hasIterated;
    if (isFirst) this.resume();
    const hasBegun = !isFirst && this.line(index);
    this.hasIterated = true;

    // In a loop over anything else, only the body can have received a generator's value.
    if (isFirst && yielded) this.consumers = (this.consumers ?? new Set()).add(index);
    else if (isFirst) this.consumers?.delete(index);
    if (this.consumers?.has(index)) this.#take(yielded);
    this.yielded = undefined;
    return hasBegun;
  }

  /** Notes the function's result. @param {unknown} value */
  keep(value) {
    this.result = value;
    return value;
  }

  /** @param {unknown} [value] */
  exit(value = this.result) {
    const { id } = this;
    if (id === 0) return;

    // A generator that has ended has no pending value.
    const consumer = this.consumer ?? this.caller;
    if (consumer?.generator === this) consumer.yielded = undefined;
    if (this.outcome) this.outcome.source = value;
    this.result = value;
    this.callee = undefined;

    this.suspend();
    emit(value === undefined ? ["return", id] : ["return", id, encode(value, id)]);
  }

  /** Suspends the frame at `await`.
   * @param {Dynamic} operand @param {string} [name] the function whose result that is */
  wait(operand, name) {
    // The promise of an asynchronous function gets the value of a promise that it returns.
    const { callee } = this;
    const isAsynchronous = callee && callee.name === name && callee.result !== operand;
    if (isAsynchronous && isObject(operand) && !outcomes.has(operand)) {
      callee.outcome = { source: callee.result };
      outcomes.set(operand, callee.outcome);
    }
    if (this.id !== 0) this.awaited = operand;
    return this.suspend(operand);
  }

  /** Suspends the frame at `yield`. @param {unknown} [operand] */
  yield(operand) {
    const token = give(this.id && this.resume(), "value");
    const consumer = this.consumer ?? this.caller;
    if (consumer) {
      consumer.yielded = token;
      consumer.generator = this;
    }
    return this.suspend(operand);
  }

  /** Suspends the frame at the start of `for await`.
   * @param {unknown} operand @param {string} [name] the function whose result that is */
  pull(operand, name) {
    if (name && this.id !== 0) starter = { frame: this, name };
    return this.suspend(operand);
  }

  /** Follows a call of a method named `next`. */
  receive() {
    this.#take(this.yielded);
    this.yielded = undefined;
  }

  /** @param {unknown} [operand] */
  suspend(operand) {
    if (this.unchecked) this.checkOperands();
    if (this.depth > 0) current = this.caller;
    this.caller = undefined;
    this.depth = 0;
    return operand;
  }

  /** Makes this frame current, and returns the id to which changes are attributed. */
  resume() {
    if (this.id === 0) return currentId();

    if (this.depth === 0) {
      this.caller = current;
      this.depth = (current?.depth ?? 0) + 1;
    }
    current = this;

    if (this.awaited !== undefined) {
      this.#take(tokenOf(this.awaited));
      this.awaited = undefined;
    }
    return this.id;
  }

  /** @param {unknown} error */
  thrown(error) {
    if (isMuted) return;

    this.awaited = undefined;
    const cause = this.resume();
    if (!is(error, lastThrown)) emit(["throw", cause, describeError(error), numberOf(error)]);
    lastThrown = error;
  }

  /** @param {unknown} error absent if the `catch` clause destructures it */
  caught(error = lastThrown === ABSENT ? "an exception" : lastThrown) {
    this.thrown(error);
    lastThrown = ABSENT;
  }

  /** @param {Holder | undefined} holder @param {string} key @param {unknown} value */
  set(holder, key, value) {
    if (!holder?.id || !state.isRecording) return;

    const cause = current === this ? this.id : this.resume();
    holder.variables[key] = value;
    emit(["set", cause, holder.id, key, encode(value, cause)]);
  }

  /** Like `set`, after an assignment that may have been skipped.
   * @param {Holder | undefined} holder @param {string} key @param {unknown} value */
  update(holder, key, value) {
    if (!is(holder?.variables[key], value)) this.set(holder, key, value);
  }

  /** @param {Dynamic} object @param {unknown} key @param {boolean} wasAssigned */
  setMember(object, key, wasAssigned) {
    const mirror = state.isRecording && mirrors.get(object);
    // The properties of a map are not its entries.
    if (!mirror || mirror.shape.kind === "map" || mirror.shape.kind === "set") return;

    // Converting an object to a key could run the program's code.
    if (isObject(key)) mirror.compareAll(this.resume());
    else mirror.compareMember(this.resume(), key, wasAssigned);
  }

  /** @param {object | undefined} object @param {string} key @param {unknown} value
   * @param {boolean} wasAssigned */
  setPrivate(object, key, value, wasAssigned) {
    if (!object) return;

    privateFields.set(object, (privateFields.get(object) ?? new Map()).set(key, value));
    this.setMember(object, key, wasAssigned);
  }

  /** Creates the object for the captured variables of one iteration.
   * @param {string[]} keys @param {Holder} [previous] @returns {Holder} */
  iterate(keys, previous) {
    if (this.id === 0) return detached;

    const holder = { id: ++state.lastId, variables: create(null) };
    emit(["new", holder.id, "object", "", []]);
    for (const key of keys) {
      this.bind(holder, key);
      if (previous && key in previous.variables) this.set(holder, key, previous.variables[key]);
    }
    return holder;
  }

  /** @param {Holder} holder @param {string} key */
  bind(holder, key, name = key) {
    if (this.id === 0 || holder.id === 0) return;

    this.bindings ??= new Map();
    this.bindings.set(name, { holder, key });
    emit(["bind", this.id, name, holder.id, key]);
  }

  /** @param {string} name @returns {Dynamic} */
  lookUp(name) {
    const binding = this.bindings?.get(name);
    if (binding) return binding.holder.variables[binding.key];
    return name in this.variables ? this.variables[name] : this.outer?.lookUp(name);
  }

  /** @param {number} index @param {() => unknown} evaluate */
  probe(index, evaluate) {
    if (this.id === 0 || !state.isRecording) return;

    let text;
    try {
      text = muted(() => cut(host.inspect(evaluate(), PRINT_FORMAT)));
    } catch (error) {
      text = describeError(error);
    }
    emit(["probe", this.id, index, text]);
  }

  checkOperands() {
    for (const path of this.unchecked ?? []) checkPath(this, path, this.id);
  }

  /** @param {number | undefined} token */
  #take(token) {
    if (token !== undefined) emit(["take", this.id, token]);
  }
}

/** Stands in for a frame where there is none. Its changes are attributed to the current frame. */
const detached = new Frame(0, { number: 0, name: "", checks: [], functions: [] });

function currentId() {
  return current === undefined || isMuted ? 0 : current.id;
}

/** Returns whether the running code is the program's, and its effects are reported. */
function isObserving() {
  return state.isRecording && !isMuted;
}

/** Reports the changes that the current statement has made so far. */
function catchUp() {
  if (isObserving()) current?.checkOperands();
}

/** Replaces the references to a collection whose mirror has ended, as far as the current frame
 * leads to them. @param {object} collection */
function replaceReferences(collection) {
  /** @type {Set<Dynamic>} */
  const reached = new Set();
  const frames = new Set([current]);
  for (const frame of frames) {
    if (!frame) continue;

    frames.add(frame.outer).add(frame.caller);
    for (const [key, value] of Object.entries(frame.variables)) {
      if (value === collection) emit(["set", 0, frame.id, key, encode(value, 0)]);
      else reached.add(value);
    }
  }

  for (const object of reached) {
    const mirror = mirrors.get(object);
    for (const [key, value] of mirror?.entries ?? []) {
      if (value === collection) mirror?.compare(0, key, true);
      else if (isObject(value)) reached.add(value);
    }
  }
}

/** Sets the tokens that the next frame takes. @param {(number | undefined)[] | undefined} tokens */
function setStartingTokens(tokens) {
  startingTokens = tokens;
}

/** Returns whether the current statement has a flow that describes how a list's items move. */
function describesMoves() {
  return Boolean(current?.file.checks[current.statement]?.replaces);
}

/** Runs the program's code without recording its calls and lines.
 * @template T @param {() => T} action */
function muted(action) {
  const wasMuted = isMuted;
  isMuted = true;
  try {
    return action();
  } finally {
    isMuted = wasMuted;
  }
}

/** Lets endless recursion fail at the start of a function, and not halfway through an event.
 * @param {number} calls @returns {number} */
function reserveStack(calls) {
  return calls > 0 ? reserveStack(calls - 1) + 1 : Math.max(...RESERVED_ARGUMENTS);
}

module.exports.Frame = Frame;
module.exports.catchUp = catchUp;
module.exports.currentId = currentId;
module.exports.describesMoves = describesMoves;
module.exports.detached = detached;
module.exports.isObserving = isObserving;
module.exports.muted = muted;
module.exports.replaceReferences = replaceReferences;
module.exports.setStartingTokens = setStartingTokens;

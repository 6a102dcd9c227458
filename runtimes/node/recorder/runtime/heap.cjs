// The mirror of the heap: a shallow copy of each object, as the events so far describe it.
"use strict";

const { emit, host, reportLimit, state } = require("./events.cjs");
const { announcePart } = require("./parsing.cjs");
const values = require("./values.cjs");

const { ABSENT, encodePrimitive, groupDigits, isObject, ownValue } = values;

/** @import { Dynamic } from "../types.d.ts" */
/** @import { Shape } from "./values.cjs" */

/** Entries beyond about this size follow their `new` event as `set` events, to keep lines short. */
const NEW_CHARACTERS_MAX = 96 << 10;
/** The estimated size of a value other than a string. */
const VALUE_CHARACTERS = 12;
/** A collection that is larger when it is first seen is summarized. */
const ENTRIES_MAX = 100_000;
/** A mirror ends if this many new entries at once take it past that limit. */
const GROWTH_MAX = 10_000;
/** When the collections that one value leads to have this many entries, the rest is summarized. */
const ANNOUNCED_ENTRIES_MAX = 2 * ENTRIES_MAX;
const SIZE_LIMIT = `does not follow collections of more than ${groupDigits(ENTRIES_MAX)} entries`;
const TOTAL_LIMIT = `follows only ${groupDigits(ANNOUNCED_ENTRIES_MAX)} entries within one value`;

const { getOwnPropertyNames, getPrototypeOf, is, keys: enumerableKeys } = Object;
const { get: mapGet, has: mapHas, keys: mapKeys, set: mapSet } = Map.prototype;
const { has: setHas, keys: setKeys } = Set.prototype;
const { get: reflectGet } = Reflect;
const mapPrototype = Map.prototype;
const setPrototype = Set.prototype;

/** @type {WeakMap<object, Mirror>} */
const mirrors = new WeakMap();
/** The encodings of the objects that have no mirror. @type {WeakMap<object, unknown>} */
const substitutes = new WeakMap();
/** The collections that are too large to mirror, with their sizes at that time.
 * @type {WeakMap<object, { shape: Shape, size: number }>} */
const summarized = new WeakMap();
/** @type {WeakMap<object, Map<string, unknown>>} */
const privateFields = new WeakMap();
/** @type {WeakMap<object, { text: string }>} */
const objectKeys = new WeakMap();
/** The mirrors without a `new` event. A queue keeps long chains off the stack. @type {Mirror[]} */
const unannounced = [];
const listeners = {
  onLibraryNode: (/** @type {Mirror} */ _) => {},
  onMirrorEnd: (/** @type {object} */ _) => {},
};
let objectKeyCount = 0;
let unannouncedEntries = 0;

class Mirror {
  /** @param {Dynamic} target @param {Shape} shape */
  constructor(target, shape) {
    this.id = ++state.lastId;
    this.target = target;
    this.shape = shape;
    /** @type {Map<Dynamic, unknown>} */
    this.entries = new Map();
  }

  /** Returns the real object's entry, or `ABSENT`. @param {Dynamic} key */
  read(key) {
    const { target, shape } = this;
    switch (shape.kind) {
      case "object": {
        if (shape.hidden?.test(key)) return ABSENT;
        const fields = key[0] === "#" ? privateFields.get(target) : undefined;
        return fields?.has(key) ? fields.get(key) : ownValue(target, key);
      }
      case "list":
        return key < target.length ? target[key] : ABSENT;
      case "map":
        return mapHas.call(target, key) ? mapGet.call(target, key) : ABSENT;
      default:
        return setHas.call(target, key) || ABSENT;
    }
  }

  /** Returns the real object's keys. @returns {unknown[]} */
  keys() {
    const { target, shape } = this;
    if (shape.kind === "list") return [...Array(target.length).keys()];
    if (shape.kind === "map") return [...mapKeys.call(target)];
    if (shape.kind === "set") return [...setKeys.call(target)];

    const names = enumerableKeys(target);
    if (shape.type === "") return names;

    // The message of an error is not enumerable.
    const hasMessage =
      !names.includes("message") && getOwnPropertyNames(target).includes("message");
    if (hasMessage) names.push("message");
    return [...names, ...(privateFields.get(target)?.keys() ?? [])];
  }

  /** Reports one entry if it has changed or was assigned, and returns its value.
   * @param {number} cause a frame's id @param {unknown} key */
  compare(cause, key, wasAssigned = false) {
    const { entries } = this;
    const value = this.read(key);
    if (value === ABSENT) {
      if (entries.delete(key)) emit(["del", cause, this.id, encodeKey(key)]);
    } else if (wasAssigned || !is(entries.get(key), value) || !entries.has(key)) {
      mapSet.call(entries, key, value);
      emit(["set", cause, this.id, encodeKey(key), encode(value, cause)]);
    }
    return value;
  }

  /** Compares a list's length, and its items from `start` on. A list never has gaps.
   * @param {number} cause @param {number} start */
  compareTail(cause, start, wereAssigned = false) {
    if (this.endIfHuge(cause)) return;

    const { length } = this.target;
    const known = this.entries.size;
    for (let index = known - 1; index >= length; index--) this.compare(cause, index);
    for (let index = Math.min(start, known); index < length && state.isRecording; index++) {
      this.compare(cause, index, wereAssigned);
    }
  }

  /** Like `compare`, for a key as the program wrote it.
   * @param {number} cause @param {unknown} key a primitive, unless the object is a map or a set */
  compareMember(cause, key, wasAssigned = false) {
    const { kind } = this.shape;
    if (kind === "map" || kind === "set") return this.compare(cause, key, wasAssigned);
    if (typeof key === "symbol") return ABSENT;
    if (kind === "object") return this.compare(cause, `${key}`, wasAssigned);

    const known = this.entries.size;
    const index = Number(`${key}`);
    if (known !== this.target.length) this.compareTail(cause, known);
    if (!this.entries.has(index)) return ABSENT;
    return this.compare(cause, index, wasAssigned && index < known);
  }

  /** @param {number} cause */
  compareAll(cause) {
    if (this.shape.kind === "list") {
      this.compareTail(cause, 0);
      return;
    }

    if (this.endIfHuge(cause)) return;

    for (const key of this.entries.keys()) this.compare(cause, key);
    for (const key of this.keys()) if (!this.entries.has(key)) this.compare(cause, key);
  }

  /** Ends the mirror of a collection that has jumped past the limit, and returns whether it has
   * ended. Its entries are removed, since they would go out of date. @param {number} cause */
  endIfHuge(cause) {
    const { target, shape, entries } = this;
    if (summarized.has(target)) return true;

    const size = sizeOf(target, shape);
    if (size <= ENTRIES_MAX || size - entries.size <= GROWTH_MAX) return false;

    mirrors.delete(target);
    summarized.set(target, { shape, size });
    reportLimit(SIZE_LIMIT);
    for (const key of [...entries.keys()].reverse()) emit(["del", cause, this.id, encodeKey(key)]);
    entries.clear();
    listeners.onMirrorEnd(target);
    return true;
  }

  /** @param {number} cause */
  announce(cause) {
    const { id, entries, shape } = this;
    const listed = [];
    const remaining = [];
    let size = 0;
    for (const key of this.keys()) {
      const value = this.read(key);
      if (value === ABSENT) continue;

      mapSet.call(entries, key, value);
      size += typeof key === "string" ? key.length : 0;
      size += VALUE_CHARACTERS + (typeof value === "string" ? value.length : 0);
      if (size > NEW_CHARACTERS_MAX) {
        remaining.push(["set", cause, id, encodeKey(key), refer(value)]);
        continue;
      }
      if (shape.kind !== "list") listed[listed.length] = encodeKey(key);
      listed[listed.length] = refer(value);
    }

    emit(["new", id, shape.kind, shape.type, listed]);
    announcePart(id, this.target, Boolean(shape.isForeign), isUnannounced);
    if (shape.library) listeners.onLibraryNode(this);
    return remaining;
  }
}

/** Returns a value's form in events, after announcing the new objects that it leads to.
 * @param {unknown} value @param {number} cause */
function encode(value, cause) {
  const encoded = refer(value);
  if (unannounced.length === 0) return encoded;

  const remaining = [];
  for (const mirror of unannounced) {
    for (const event of mirror.announce(cause)) remaining.push(event);
  }
  unannounced.length = 0;
  unannouncedEntries = 0;
  remaining.forEach(emit);
  return encoded;
}

/** Returns whether an object is among those that are being announced. @param {object} object */
function isUnannounced(object) {
  return (mirrors.get(object)?.id ?? 0) >= unannounced[0].id;
}

/** @param {unknown} value */
function refer(value) {
  if (!isObject(value)) return encodePrimitive(value);

  const known = mirrors.get(value);
  if (known) return [known.id];
  if (substitutes.has(value) || !state.isRecording) return substitutes.get(value);

  const summary = summarized.get(value);
  const shape = summary?.shape ?? shapeOf(value);
  if (shape.kind === "date") return values.encodeDate(value);
  if (shape.kind === "opaque") return { opaque: shape.type };

  // Counting an object's properties again would take long.
  const size = summary && shape.kind === "object" ? summary.size : sizeOf(value, shape);
  const isHuge = size > ENTRIES_MAX || Boolean(summary);
  if (isHuge || unannouncedEntries + size > ANNOUNCED_ENTRIES_MAX) {
    if (isHuge) summarized.set(value, { shape, size });
    reportLimit(isHuge ? SIZE_LIMIT : TOTAL_LIMIT);
    return values.summarize(shape.kind, size);
  }
  unannouncedEntries += size;

  const mirror = new Mirror(value, shape);
  mirrors.set(value, mirror);
  unannounced[unannounced.length] = mirror;
  return [mirror.id];
}

/** @param {Dynamic} object @returns {Shape} */
function shapeOf(object) {
  if (host.isProxy(object)) return { kind: "opaque", type: "Proxy" };
  if (typeof object === "function") {
    const hasStatics = privateFields.has(object) || enumerableKeys(object).length > 0;
    if (!hasStatics || !values.isRewritten(object)) return { kind: "opaque", type: "function" };
    return { kind: "object", type: `class ${values.textProperty(object, "name")}` };
  }

  const prototype = getPrototypeOf(object);
  if (prototype === null && ownValue(object, Symbol.toStringTag) === "Module") {
    return { kind: "opaque", type: "module" };
  }
  const general = values.shapeFor(prototype);
  const shape = host.reshape?.(object, general) ?? general;
  if (shape.kind === "object" || isReadable(object, shape)) return shape;
  return { kind: "opaque", type: shape.type || shape.kind };
}

/** An object can inherit from a collection without being one.
 * @param {Dynamic} object @param {Shape} shape */
function isReadable(object, { kind }) {
  if (kind === "list") return Array.isArray(object) || ArrayBuffer.isView(object);
  try {
    if (kind === "map") mapHas.call(object, null);
    if (kind === "set") setHas.call(object, null);
    return true;
  } catch {
    return false;
  }
}

/** @param {Dynamic} object @param {Shape} shape @returns {number} */
function sizeOf(object, { kind }) {
  if (kind === "list") return object.length;
  if (kind === "object") return enumerableKeys(object).length;
  // A subclass may have its own getter.
  return reflectGet(kind === "map" ? mapPrototype : setPrototype, "size", object);
}

/** @param {unknown} key */
function encodeKey(key) {
  if (!isObject(key)) return encodePrimitive(key);

  if (!objectKeys.has(key)) objectKeys.set(key, { text: `<object ${++objectKeyCount}>` });
  return objectKeys.get(key);
}

/** Keeps a module's contents out of the recording. @param {unknown} object */
function hide(object) {
  if (isObject(object)) substitutes.set(object, { opaque: "module" });
}

module.exports.Mirror = Mirror;
module.exports.encode = encode;
module.exports.hide = hide;
module.exports.listeners = listeners;
module.exports.mirrors = mirrors;
module.exports.privateFields = privateFields;
module.exports.substitutes = substitutes;

// Detects the state that a program leaves in the objects of Node.js itself, which the next program
// in this process would see.
"use strict";

const { isArrayBufferView, isMap, isSet } = require("node:util").types;

// An object is examined to this depth, as in `fs.promises.constants` or `Buffer.prototype`.
const DEPTH_MAX = 2;

/** @type {Map<object, unknown[]>} The keys and values of each object, before any copy had it. */
const initial = new Map();

/** @type {WeakSet<object>} */
const ignored = new WeakSet();
/** @type {Map<object, PropertyKey[]>} */
const ignoredKeys = new Map();
/** @type {WeakSet<object>} */
const withAccessors = new WeakSet();
let hasCalledSetter = false;

/** Returns keys and values in turn, without calling a getter. @param {object} object */
function contentsOf(object) {
  /** @type {unknown[]} */
  const contents = [Reflect.getPrototypeOf(object), Reflect.isExtensible(object)];
  const skipped = ignoredKeys.get(object);
  for (const key of Reflect.ownKeys(object)) {
    if (skipped?.includes(key)) continue;
    const descriptor = Reflect.getOwnPropertyDescriptor(object, key);
    contents.push(key, descriptor?.get ?? descriptor?.value);
  }
  if (isMap(object) || isSet(object)) contents.push(...[...object.entries()].flat());
  return contents;
}

/** Makes the accessors of an object reveal what they hide, such as a class that is loaded on first
 * use. @param {object} owner */
function watchAccessors(owner) {
  for (const key of Reflect.ownKeys(owner)) {
    const { get, set, configurable } = Reflect.getOwnPropertyDescriptor(owner, key) ?? {};
    if (!get || !configurable || ignoredKeys.get(owner)?.includes(key)) continue;

    const accessors = {
      get() {
        const value = get.call(this);
        // The real getter may have replaced itself.
        if (Reflect.getOwnPropertyDescriptor(owner, key)?.configurable) {
          Reflect.defineProperty(owner, key, accessors);
        }
        watchDeeply(value, false);
        return value;
      },
      /** @param {unknown} value */
      set(value) {
        hasCalledSetter = true;
        set?.call(this, value);
      },
    };
    Reflect.defineProperty(owner, key, set ? accessors : { get: accessors.get });
  }
}

/** Records everything that can be reached from a value. @param {any} root */
function watchDeeply(root, hasAccessors = true) {
  if (hasAccessors && !withAccessors.has(root)) {
    const isUnchanged = !initial.has(root) || !differs(root);
    withAccessors.add(root);
    watchAccessors(root);
    if (isUnchanged) initial.delete(root);
  }

  const pending = [root];
  for (const value of pending) {
    const isKnown = Object(value) !== value || initial.has(value) || ignored.has(value);
    if (isKnown || isArrayBufferView(value)) continue;
    const contents = contentsOf(value);
    initial.set(value, contents);
    pending.push(...contents);
  }
}

/** Leaves out an object that the caller resets, or that is only a cache. @param {object} object */
const ignore = (object) => void ignored.add(object);

/** Leaves out properties that the caller resets.
 * @param {object} owner @param {PropertyKey[]} keys */
function ignoreKeys(owner, keys) {
  ignoredKeys.set(owner, [...(ignoredKeys.get(owner) ?? []), ...keys]);
}

/** Records a value that a copy is about to get, and its members that the script names.
 * @param {any} value @param {Set<string>} words the identifiers in the script's files */
function watch(value, words, depth = 0) {
  if (Object(value) !== value || initial.has(value)) return;
  initial.set(value, []);
  for (const key of depth < DEPTH_MAX ? Object.getOwnPropertyNames(value) : []) {
    try {
      if (words.has(key)) watch(value[key], words, depth + 1);
    } catch {
      // The getters of a prototype work only on its instances.
    }
  }
  initial.set(value, contentsOf(value));
}

/** @param {object} object one that is being watched */
function differs(object) {
  const [before = [], now] = [initial.get(object), contentsOf(object)];
  return now.length !== before.length || now.some((it, index) => !Object.is(it, before[index]));
}

const hasChanged = () => hasCalledSetter || initial.keys().some(differs);

module.exports = { hasChanged, ignore, ignoreKeys, watch, watchDeeply };

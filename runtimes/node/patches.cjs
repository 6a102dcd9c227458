// Replaces functions of Node.js, and gives access to its native bindings.
"use strict";

/** The properties that belong to a function's kind, and cannot be copied to another function. */
const OWN_PROPERTIES = ["prototype", "arguments", "caller"];

/** Returns the object that the built-in modules use. @param {string} name @returns {any} */
function binding(name) {
  // With --pending-deprecation, this function prints a warning.
  return withoutWarnings(() => Reflect.get(process, "binding")(name));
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

/** Replaces a method, if this version of Node.js has it. The replacement gets the real function,
 * bound to the receiver, before the arguments. It keeps the properties that `util.promisify` reads.
 * @param {any} owner @param {string} name
 * @param {(this: any, real: Function, ...args: any[]) => unknown} call */
function hook(owner, name, call) {
  const real = owner[name];
  if (!real) return;

  const { hooked } = {
    /** @param {unknown[]} args */
    hooked(...args) {
      return call.call(this, real.bind(this), ...args);
    },
  };
  const properties = Object.getOwnPropertyDescriptors(real);
  for (const key of OWN_PROPERTIES) delete properties[key];
  replace(owner, name, Object.defineProperties(hooked, properties));
}

/** Also replaces a property that Node.js loads on first use.
 * @param {object} owner @param {string} name @param {unknown} value */
function replace(owner, name, value) {
  Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}

/** Replaces the result of a function. The real one still checks the receiver and the arguments.
 * @param {object} owner @param {string} name
 * @param {(result: any, ...args: any[]) => unknown} compute gets the real result first */
function replaceResult(owner, name, compute) {
  hook(owner, name, (real, ...args) => compute(real(...args), ...args));
}

/** Returns the internal symbol with this description among an object's keys.
 * @param {object} owner @param {string} description */
function findSymbol(owner, description) {
  const symbol = Object.getOwnPropertySymbols(owner).find((key) => key.description === description);
  if (!symbol) throw new Error(`squall does not support Node.js ${process.version}`);
  return symbol;
}

module.exports = { binding, findSymbol, hook, replace, replaceResult, withoutWarnings };

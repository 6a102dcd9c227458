// Replaces the event loop's own clock, which `util.throttle` reads.
//
// No public function exposes that binding. The inspector finds it among the variables that a
// built-in function has captured, which takes several milliseconds, so it is done on first use.
"use strict";

const util = require("node:util");

const { replace } = require("../patches.cjs");
const { clock, reportEscape } = require("./scheduler.cjs");

const CARRIER = "squall.closure";

/** Returns a variable of the scope around a function.
 * @param {Function} closure @param {string} name */
function readCaptured(closure, name) {
  const session = new (require("node:inspector").Session)();
  session.connect();
  /** Within one thread, a session responds at once. @param {string} method @param {object} args */
  const call = (method, args) => {
    /** @type {any} */
    let response;
    session.post(method, args, (_error, result) => {
      response = result;
    });
    return response;
  };
  /** @param {{objectId: string}} object */
  const inspect = ({ objectId }) => call("Runtime.getProperties", { objectId });
  /** @param {{name: string, value: any}[]} properties @param {string} wanted */
  const find = (properties, wanted) => properties.find((it) => it.name === wanted)?.value;

  const carrier = `globalThis[Symbol.for("${CARRIER}")]`;
  Reflect.set(globalThis, Symbol.for(CARRIER), closure);
  try {
    const remote = call("Runtime.evaluate", { expression: carrier }).result;
    const scopes = find(inspect(remote).internalProperties, "[[Scopes]]");
    const { objectId } = find(inspect(find(inspect(scopes).result, "0")).result, name);
    const functionDeclaration = `function () { ${carrier} = this; }`;
    call("Runtime.callFunctionOn", { objectId, functionDeclaration });
    return Reflect.get(globalThis, Symbol.for(CARRIER));
  } finally {
    Reflect.deleteProperty(globalThis, Symbol.for(CARRIER));
    session.disconnect();
  }
}

function install() {
  const load = Object.getOwnPropertyDescriptor(util, "throttle");
  if (!load) return;

  /** @type {Function | undefined} */
  let real;
  /** @param {unknown[]} args */
  function throttle(...args) {
    if (!real) {
      real = /** @type {Function} */ (load?.value ?? load?.get?.call({}));
      try {
        readCaptured(real, "timersBinding").getLibuvNow = () => Math.floor(clock.now / 1000);
      } catch {
        reportEscape("calls util.throttle, whose clock cannot be replaced without the inspector");
      }
      replace(util, "throttle", throttle);
    }
    return real(...args);
  }
  replace(util, "throttle", throttle);
}

module.exports = { install };

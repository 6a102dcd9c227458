// Node.js's own code for formatting values.

import { format, formatWithOptions, inspect } from "node-inspect-extracted";

/** Without V8's internals, the package would show these as empty or pending.
 * @type {[object, string][]} */
const OPAQUE_TYPES = [
  [new Map().keys(), "[Map Iterator] { <print [...iterator] to see the items> }"],
  [new Set().keys(), "[Set Iterator] { <print [...iterator] to see the items> }"],
  [Promise.resolve(), "Promise { <await it to see the value> }"],
];

for (const [example, text] of OPAQUE_TYPES) {
  const custom = Symbol.for("nodejs.util.inspect.custom");
  Object.defineProperty(Object.getPrototypeOf(example), custom, { value: () => text });
}

export default { format, formatWithOptions, inspect };

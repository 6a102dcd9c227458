// `structuredClone`. The package's default export would look for the global that this provides.

import { deserialize, serialize } from "@ungap/structured-clone";

export default {
  /** @param {unknown} value */
  structuredClone: (value) => deserialize(serialize(value)),
};

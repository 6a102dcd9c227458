// `node:util`.

import { parseArgs } from "@pkgjs/parseargs";
import { isDeepStrictEqual } from "assert/build/internal/util/comparisons.js";
import { callbackify, deprecate, inherits, promisify, types } from "util";
import { addUnsupported, internals } from "../internals.js";

const UNSUPPORTED = `aborted debuglog diff getCallSites getSystemErrorName parseEnv
  stripVTControlCharacters styleText`;

const util = {
  ...internals.require("internal/inspect"),
  ...internals.require("internal/encoding"),
  callbackify,
  deprecate,
  inherits,
  isDeepStrictEqual,
  parseArgs,
  promisify,
  types,
};

export default addUnsupported(util, "util.", UNSUPPORTED);

// Types for the packages that have none.

declare module "@pkgjs/parseargs" {
  export { parseArgs } from "node:util";
}

declare module "@ungap/structured-clone" {
  export function serialize(value: unknown): unknown[];
  export function deserialize(records: unknown[]): unknown;
}

declare module "path-browserify" {
  export { posix as default } from "node:path";
}

declare module "assert/build/internal/util/comparisons.js" {
  export { isDeepStrictEqual } from "node:util";
}

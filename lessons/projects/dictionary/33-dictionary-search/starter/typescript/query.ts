// A search request and its results.

const MODES = ["exact", "prefix", "fuzzy"] as const;
const TEXT_LENGTH_MAX = 100; // WordNet's longest entry has 71 characters.
const LIMIT_MAX = 20;
const LIMIT_DEFAULT = 10;

export type Query = {
  text: string; // Trimmed, and in lower case.
  mode: (typeof MODES)[number];
  limit: number;
};

export type Match = {
  word: string;
  distance: number; // The edit distance from the query in fuzzy mode; otherwise 0.
  definitions: string[];
};

/** The request is invalid. The client receives status 400. */
export class BadQuery extends Error {}

export function parseQuery(parameters: Record<string, unknown>): Query {
  const first = (name: string) => [parameters[name]].flat()[0]?.toString();
  const text = (first("q") ?? "").trim().toLowerCase();
  const mode = MODES.find((mode) => mode === (first("mode") ?? "prefix"));
  const limit = first("limit") ?? String(LIMIT_DEFAULT);
  if (text.length < 1 || text.length > TEXT_LENGTH_MAX) {
    throw new BadQuery(`q must have 1 to ${TEXT_LENGTH_MAX} characters`);
  }
  if (!mode) throw new BadQuery(`mode must be one of ${MODES.join(", ")}`);
  if (!/^[0-9]{1,9}$/.test(limit) || Number(limit) < 1 || Number(limit) > LIMIT_MAX) {
    throw new BadQuery(`limit must be an integer from 1 to ${LIMIT_MAX}`);
  }
  return { text, mode, limit: Number(limit) };
}

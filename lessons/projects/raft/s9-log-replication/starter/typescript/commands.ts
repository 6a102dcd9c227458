// The commands of the database, their results and the ways in which they can fail.

import { isObject } from "./messages.ts";

// How long a client's request waits for its entry to be committed, in milliseconds.
export const COMMIT_TIMEOUT = 1000;

/** Values are any JSON except null. */
export type Command =
  | { type: "GET"; key: string }
  | { type: "SET"; key: string; value: unknown }
  | { type: "DELETE"; key: string }
  | { type: "CAS"; key: string; from: unknown; to: unknown };

export interface Result {
  /** The key's value after the command, or null if it has none. */
  value: unknown;
  /** False only for a compare-and-set that found a different value. */
  ok: boolean;
}

/** The command was not appended to the log, so it can safely be sent to another node. */
export class NotLeader extends Error {}

/** Another entry was committed in place of the command, which will never take effect. */
export class LostLeadership extends Error {}

/** The command is in a log, and may or may not be committed later. */
export class OutcomeUnknown extends Error {}

export class NotImplemented extends Error {}

export interface Store {
  execute(command: Command): Promise<Result>;
  /** Returns this node's own copy of the data, for debugging. */
  contents(): Map<string, unknown>;
}

const FIELDS = new Map<unknown, string[]>([
  ["GET", []],
  ["SET", ["value"]],
  ["DELETE", []],
  ["CAS", ["from", "to"]],
]);

export function isCommand(body: unknown): body is Command {
  if (!isObject(body) || typeof body.key !== "string" || body.key === "") return false;
  return FIELDS.get(body.type)?.every((field) => (body[field] ?? null) !== null) ?? false;
}

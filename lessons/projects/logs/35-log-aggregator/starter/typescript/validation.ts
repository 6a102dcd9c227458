// Checks requests. Every failure is a BadRequest that names its cause.

import type { Batch, Position } from "./batch.ts";
import { LIMIT_MAX, type Query } from "./query.ts";
import { parseTime, TIME_MAX } from "./timestamps.ts";

export const NAME_LENGTH_MAX = 255; // Of a host name or a file ID.
const TEXT_LENGTH_MAX = 1024; // Of the text to search for.
const INTEGER_MAX = Number.MAX_SAFE_INTEGER;
const LIMIT_DEFAULT = 100;

export class BadRequest extends Error {}

export function readBatch(data: string): [string, Batch] {
  let body: unknown;
  try {
    body = JSON.parse(data);
  } catch {
    body = null;
  }
  if (!isObject(body)) throw new BadRequest("the body must be a JSON object");
  const { lines } = body;
  if (!Array.isArray(lines) || !lines.length || !lines.every((it) => typeof it === "string")) {
    throw new BadRequest("lines must be a non-empty list of strings");
  }
  const start = (body.start ?? null) === null ? null : position(body.start, "start");
  return [name(body.host, "host"), { start, end: position(body.end, "end"), lines }];
}

/** An empty parameter counts as absent. */
export function readQuery(parameters: URLSearchParams): Query {
  const host = parameters.get("host");
  const text = parameters.get("text") ?? "";
  if (text.length > TEXT_LENGTH_MAX) {
    throw new BadRequest(`text must have at most ${TEXT_LENGTH_MAX} characters`);
  }
  return {
    host: host ? name(host, "host") : null,
    text,
    since: time(parameters.get("since"), "since", 0),
    until: time(parameters.get("until"), "until", TIME_MAX + 1),
    limit: integer(parameters.get("limit") || String(LIMIT_DEFAULT), "limit", 1, LIMIT_MAX),
    after: integer(parameters.get("after") || "0", "after", 0, INTEGER_MAX),
  };
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function name(value: unknown, field: string): string {
  if (typeof value !== "string" || !value || value.length > NAME_LENGTH_MAX) {
    throw new BadRequest(`${field} must be a string of 1 to ${NAME_LENGTH_MAX} characters`);
  }
  return value;
}

function position(value: unknown, field: string): Position {
  if (!isObject(value) || !Number.isInteger(value.offset)) {
    throw new BadRequest(`${field} must be an object with a file and an integer offset`);
  }
  const offset = integer(String(value.offset), `${field}.offset`, 0, INTEGER_MAX);
  return { file: name(value.file, `${field}.file`), offset };
}

function integer(text: string, field: string, minimum: number, maximum: number): number {
  if (!/^\d{1,16}$/.test(text) || Number(text) < minimum || Number(text) > maximum) {
    throw new BadRequest(`${field} must be an integer from ${minimum} to ${maximum}`);
  }
  return Number(text);
}

function time(text: string | null, field: string, fallback: number): number {
  const ms = text ? parseTime(text) : fallback;
  if (ms === null) {
    throw new BadRequest(`${field} must be an RFC 3339 time from 1970 on: 2026-01-01T12:00:00Z`);
  }
  return ms;
}

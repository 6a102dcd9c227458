// Reads and validates request bodies.

import type { Request } from "express";

export type Body = Record<string, unknown>;

export class HttpError extends Error {
  status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function readBody(request: Request): Body {
  try {
    const body = JSON.parse(request.body || "{}");
    JSON.stringify(body); // Throws if the body is nested too deeply to be sent to a worker.
    if (typeof body === "object" && body !== null && !Array.isArray(body)) return body;
  } catch {
    // Reported below.
  }
  throw new HttpError(400, "Invalid JSON");
}

export function integer(body: Body, name: string, fallback: number, minimum = 0): number {
  const value = name in body ? body[name] : fallback;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= minimum) return value;
  throw new HttpError(400, `${name} must be an integer of at least ${minimum}`);
}

export function string(body: Body, name: string, fallback: string): string {
  const value = name in body ? body[name] : fallback;
  if (typeof value === "string") return value;
  throw new HttpError(400, `${name} must be a string`);
}

export function strings(body: Body, name: string): string[] | null {
  const value = body[name] ?? null;
  if (value === null) return null;
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  throw new HttpError(400, `${name} must be a list of strings`);
}

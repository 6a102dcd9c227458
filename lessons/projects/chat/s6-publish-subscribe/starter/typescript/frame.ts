// Parses and validates the frames that clients send.

import { randomUUID } from "node:crypto";
import type { Connection } from "./connection.ts";

const ROOM_NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/;

/** Throw this in a handler to send the client an `error` frame. */
export class FrameError extends Error {
  readonly code: string;

  constructor(message: string, code = "invalid") {
    super(message);
    this.code = code;
  }
}

/** A client's request. Reading an invalid field throws `FrameError`. */
export class Frame {
  readonly fields: Record<string, unknown>;

  constructor(text: string) {
    let fields: unknown;
    try {
      fields = JSON.parse(text);
    } catch {
      throw new FrameError("Invalid JSON");
    }
    if (!isObject(fields)) throw new FrameError("A frame must be a JSON object");
    // A `message` frame nests its fields under `data`; the other frames do not.
    this.fields = isObject(fields.data) ? { ...fields.data, ...fields } : fields;
  }

  get room(): string {
    const name = this.fields.room;
    if (typeof name === "string" && ROOM_NAME.test(name)) return name;
    throw new FrameError("Invalid room name");
  }

  get content(): string {
    return this.text("content", 4000);
  }

  get clientMsgId(): string {
    // A message without an ID gets a unique one, so it is never treated as a retry.
    this.fields.clientMsgId ??= randomUUID();
    return this.text("clientMsgId", 128);
  }

  get since(): number | undefined {
    const { since } = this.fields;
    return since === undefined || since === null ? undefined : this.integer("since");
  }

  text(name: string, maxLength: number): string {
    const value = this.fields[name];
    if (typeof value === "string" && value.length >= 1 && value.length <= maxLength) return value;
    throw new FrameError(`${name} must be a string of 1 to ${maxLength} characters`);
  }

  integer(name: string): number {
    const value = this.fields[name];
    if (typeof value === "number" && Number.isInteger(value) && value >= 0) return value;
    throw new FrameError(`${name} must be a non-negative integer`);
  }
}

export type Handler = (connection: Connection, frame: Frame) => void;

/** Runs a frame's handler. Handlers are synchronous, so two of them never interleave. */
export function dispatch(
  handlers: Record<string, Handler>,
  connection: Connection,
  text: string,
): void {
  let clientMsgId: string | null = null;
  try {
    const frame = new Frame(text);
    if (typeof frame.fields.clientMsgId === "string") clientMsgId = frame.fields.clientMsgId;
    const type = frame.text("type", 32);
    if (!Object.hasOwn(handlers, type)) throw new FrameError(`Unsupported frame type: ${type}`);
    handlers[type](connection, frame);
  } catch (error) {
    if (!(error instanceof FrameError)) throw error;
    connection.send("error", { message: error.message, code: error.code, clientMsgId });
  }
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

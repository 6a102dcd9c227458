#!/usr/bin/env node
// Translates squall's lin-kv requests into calls to a real server.
//
// squall starts one adapter per node and exchanges JSON lines with it on stdin and stdout, so log
// with console.error only. An adapter must follow three rules:
//
// - Serve different clients concurrently. squall sends one request at a time per client.
// - Never retry a write, and disable retries in client libraries: it could take effect twice.
// - When in doubt, report error 0 (outcome unknown). Any exception but RequestError does so.

import { once } from "node:events";
import * as http from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";

// Replace read, write, cas and call with code for your server.

// Returns the value, or null if the key does not exist.
async function read(key: number): Promise<number | null> {
  try {
    return (await call("GET", `/kv/${key}`)).value;
  } catch (error) {
    if (error instanceof RequestError && error.code === KEY_MISSING) return null;
    throw error;
  }
}

async function write(key: number, value: number): Promise<void> {
  await call("PUT", `/kv/${key}`, { value });
}

// Sets the key to `to` if it equals `from`. Fails with KEY_MISSING or CAS_MISMATCH.
async function cas(key: number, from: number, to: number): Promise<void> {
  await call("POST", `/kv/${key}/cas`, { from, to });
}

// Sends one request on a new connection, and returns the body of a successful response.
async function call(method: string, path: string, body?: object): Promise<any> {
  const request = http.request(`http://${config.address}${path}`, {
    method,
    headers: { "Content-Type": "application/json" },
    agent: false, // No connection pool and no proxy.
    signal: AbortSignal.timeout(config.timeout_ms),
  });
  request.end(body && JSON.stringify(body));
  const [response] = await once(request, "response").catch((error: NodeJS.ErrnoException) => {
    throw error.code === "ECONNREFUSED" ? new RequestError(NOT_EXECUTED, String(error)) : error;
  });
  const status: number = response.statusCode;
  const payload = await text(response);
  if (status === 200) return JSON.parse(payload);
  // Any other status is an unknown outcome: even after a 503, a write may take effect.
  const codes: Record<number, number> = { 404: KEY_MISSING, 409: CAS_MISMATCH };
  throw new RequestError(codes[status] ?? UNKNOWN, `HTTP ${status}: ${payload}`);
}

// The rest of this file implements squall's protocol and needs no changes.

const UNKNOWN = 0; // The request may have taken effect, or may do so later.
const UNSUPPORTED = 10;
const NOT_EXECUTED = 11; // The request definitely had no effect.
const KEY_MISSING = 20;
const CAS_MISMATCH = 22;

interface Config {
  node_id: string;
  node_ids: string[];
  address: string; // This node's server, as host:port.
  addresses: Record<string, string>;
  timeout_ms: number;
}

interface Message {
  src: string;
  dest: string;
  body: { type: string; msg_id: number; [field: string]: any };
}

class RequestError extends Error {
  code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

let config: Config;

async function execute(request: Message["body"]): Promise<object> {
  switch (request.type) {
    case "init":
      config = request as Message["body"] & Config;
      return { type: "init_ok", functions: ["read", "write", "cas"] };
    case "read":
      return { type: "read_ok", value: await read(request.key) };
    case "write":
      await write(request.key, request.value);
      return { type: "write_ok" };
    case "cas":
      await cas(request.key, request.from, request.to);
      return { type: "cas_ok" };
    default:
      throw new RequestError(UNSUPPORTED, `unsupported request type: ${request.type}`);
  }
}

async function respond({ src, dest, body: request }: Message): Promise<void> {
  const result = await execute(request).catch((error: unknown) =>
    error instanceof RequestError
      ? { type: "error", code: error.code, text: error.message }
      : { type: "error", code: UNKNOWN, text: String(error) },
  );
  const body = { ...result, in_reply_to: request.msg_id };
  console.log(JSON.stringify({ src: dest, dest: src, body }));
}

const pending = new Set<Promise<void>>();
for await (const line of createInterface({ input: process.stdin })) {
  const task: Promise<void> = respond(JSON.parse(line)).finally(() => pending.delete(task));
  pending.add(task);
}
await Promise.all(pending);
// Exit explicitly, because a client library's open connections would keep the process alive.
process.stdout.write("", () => process.exit());

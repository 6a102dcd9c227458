// The HTTP routes. They validate each request and pass it to the store.

import express, { type NextFunction, type Request, type Response } from "express";
import type { Store } from "./base.ts";
import { HOST, log, MEMBERS, NODE_ID, PORT } from "./config.ts";
import { handlers } from "./peers.ts";
import { Ring } from "./ring.ts";

const MAX_BODY = 1024 * 1024;
// A message between servers wraps a value, and escaping can make that value longer.
const MAX_MESSAGE = 8 * MAX_BODY;
const MAX_SERVERS = 100;
const MAX_RINGS = 8;

class BadRequest extends Error {}

export async function serve(store: Store): Promise<void> {
  async function keyRoute(request: Request<{ key?: string }>, response: Response): Promise<void> {
    const { key } = request.params;
    const method = request.method === "HEAD" ? "GET" : request.method;
    const consistency = request.query.consistency ?? "eventual";
    if (!key) throw new BadRequest("Invalid key");
    if (consistency !== "eventual" && consistency !== "strong") {
      throw new BadRequest("Invalid consistency");
    }
    const value = method === "PUT" ? parseJson(request.body) : null;
    const reply = await store.handle({ method, key, value, consistency });
    response.status(reply.status).json(reply.body);
  }

  function statusRoute(request: Request, response: Response): void {
    const keys = store.localKeys();
    const status = request.path === "/status" ? { nodeId: NODE_ID, ...store.status() } : {};
    response.json({ ...status, totalKeys: keys.length, keys });
  }

  const app = express();
  const body = (limit: number) => express.text({ type: () => true, limit });
  app.route("/key/{:key}").get(keyRoute).put(body(MAX_BODY), keyRoute).delete(keyRoute);
  app.get(["/keys", "/status"], statusRoute);
  app.route("/partition/:key").get(partitionRoute).post(body(MAX_BODY), partitionRoute);
  app.post("/internal/:name", body(MAX_MESSAGE), async (request, response, next) => {
    const handler = handlers.get(request.params.name);
    if (handler) response.json(await handler(parseJson(request.body) as never));
    else next();
  });
  app.use((_request, response) => response.status(404).json({ error: "Not found" }));
  app.use(jsonErrors);

  await store.start();
  const server = app.listen(PORT, HOST, (error) => {
    if (error) throw error;
    log(`listening on ${HOST}:${PORT}`);
  });
  // Clients should close idle connections first, or a request can race with the close.
  server.keepAliveTimeout = 75_000;
}

/** Looks up a key's owner in this cluster (GET), or in a given list of servers (POST). */
function partitionRoute(request: Request<{ key: string }>, response: Response): void {
  const { key } = request.params;
  const servers = request.method === "POST" ? parseJson(request.body) : [...MEMBERS.keys()];
  const isList = Array.isArray(servers) && servers.length > 0 && servers.length <= MAX_SERVERS;
  if (!isList || !servers.every((server) => typeof server === "string")) {
    throw new BadRequest("Invalid server list");
  }
  response.json({ key, owner: ringOf(servers).owner(key) });
}

const rings = new Map<string, Ring>();

function ringOf(servers: string[]): Ring {
  const id = JSON.stringify(servers);
  const ring = rings.get(id) ?? new Ring(servers);
  if (rings.size >= MAX_RINGS) rings.clear();
  rings.set(id, ring);
  return ring;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new BadRequest("Invalid JSON");
  }
}

// Express recognizes an error handler by its four parameters.
function jsonErrors(error: Error, _request: Request, response: Response, _next: NextFunction) {
  const status = "status" in error ? Number(error.status) : 500;
  if (error instanceof BadRequest) {
    response.status(400).json({ error: error.message });
  } else if (status < 500) {
    response.status(status).json({ error: status === 413 ? "Body too large" : "Invalid request" });
  } else {
    console.error(error);
    response.status(500).json({ error: "Internal error" });
  }
}

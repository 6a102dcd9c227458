// The HTTP routes. The server keeps no state, so it can restart at any time.

import express, { type Express, type NextFunction, type Request, type Response } from "express";
import type { Frontier } from "./frontier.ts";
import type { Graph } from "./graph.ts";
import { Unavailable } from "./retry.ts";
import { MAX_URL_LENGTH, normalize } from "./urls.ts";
import type { WorkQueue } from "./work_queue.ts";

const MAX_REQUEST_BYTES = 16 * 1024;

export function createApp(queue: WorkQueue, frontier: Frontier, graph: Graph): Express {
  const app = express();
  // Accept any content type, so that `curl -d` works without a header.
  app.use(express.json({ type: () => true, limit: MAX_REQUEST_BYTES, strict: false }));

  app.get("/", (_, response) => response.sendFile("index.html", { root: "." }));

  app.post("/crawl", async (request, response) => {
    // Otherwise any site that is open in the user's browser could start a crawl.
    if ((request.get("Sec-Fetch-Site") ?? "same-origin") !== "same-origin") {
      return error(response, 403, "requests from other sites are not allowed");
    }
    const link = request.body?.url;
    const url = typeof link === "string" ? normalize(link) : null;
    if (!url) {
      const message = `url must be an http:// URL of at most ${MAX_URL_LENGTH} characters`;
      return error(response, 400, message);
    }
    await frontier.add([url]);
    response.status(202).json({ url });
  });

  app.get("/status", async (_, response) => {
    const stats = await queue.stats();
    response.json({
      words: await graph.size(),
      waiting: stats.pending,
      active: stats.processing,
      done: stats.completed,
      failed: stats.failed,
    });
  });

  app.get("/synonyms", async (request, response) => {
    const { word } = request.query;
    if (typeof word !== "string" || !word) {
      return error(response, 400, "the query parameter word is required");
    }
    const synonyms = await graph.synonyms(word);
    if (!synonyms) return error(response, 404, `no entry for ${word}`);
    response.json({ word, synonyms });
  });

  app.get("/graph", async (_, response) => {
    response.json({ graph: Object.fromEntries(await graph.entries()) });
  });

  app.use((_, response) => error(response, 404, "Not Found"));
  app.use(reportErrors);
  return app;
}

function reportErrors(cause: Error, _: Request, response: Response, next: NextFunction): void {
  // Express's body parser gives its errors a `type`.
  if (cause instanceof Unavailable) error(response, 503, cause.message);
  else if (!("type" in cause)) next(cause);
  else if (cause.type !== "entity.too.large") error(response, 400, "the body is not valid JSON");
  else error(response, 400, `the body is larger than ${MAX_REQUEST_BYTES} bytes`);
}

function error(response: Response, status: number, message: string): void {
  response.status(status).json({ error: message });
}

// The HTTP routes.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import express, { type Express, type NextFunction, type Request, type Response } from "express";
import { Unavailable } from "./archive.ts";
import { Ingest } from "./ingest.ts";
import { LIMIT_MAX } from "./query.ts";
import { search } from "./search.ts";
import type { Line } from "./segment.ts";
import type { Store } from "./store.ts";
import { formatTime } from "./timestamps.ts";
import { BadRequest, readBatch, readQuery } from "./validation.ts";

const BODY_BYTES_MAX = 2 * 1024 * 1024; // Enough for a full batch in which JSON escapes every byte.
const TAILS_MAX = 64; // Further ones get status 503.
const TAIL_POLL_MS = 200;

export function createApp(store: Store): Express {
  const app = express().disable("etag");
  const ingest = new Ingest(store);
  let tails = 0;
  // Accept any content type, so that `curl -d` works without a header.
  app.use(express.text({ type: () => true, limit: BODY_BYTES_MAX }));

  app.get("/", (_request, response) => {
    response.sendFile("index.html", { root: "." });
  });

  app.post("/batch", (request, response) => {
    response.json({ position: ingest.accept(...readBatch(request.body ?? "")) });
  });

  app.get("/search", async (request, response) => {
    const page = await search(store, readQuery(parameters(request)));
    response.json({ lines: page.lines.map(toJson), next: page.next?.toString() ?? null });
  });

  // A live tail is a search that never ends. A slow reader only falls behind, so nothing is
  // buffered for it. A browser that reconnects sends the ID of the last event that it received.
  app.get("/tail", async (request, response) => {
    const given = parameters(request);
    const after = request.get("Last-Event-ID") || given.get("after");
    given.set("after", after || String(store.active.last));
    const query = { ...readQuery(given), limit: LIMIT_MAX };
    if (tails >= TAILS_MAX) throw new Unavailable(`${TAILS_MAX} live tails are already open`);
    const closed = new AbortController();
    const { signal } = closed;
    response.on("close", () => closed.abort());
    response.type("text/event-stream").write(`id: ${query.after}\n\n`);
    tails += 1;
    try {
      while (!signal.aborted) {
        let end = Math.max(query.after, store.active.last);
        const page = await search(store, query);
        for (const line of page.lines) {
          const event = `id: ${line.number}\ndata: ${JSON.stringify(toJson(line))}\n\n`;
          if (!response.write(event)) await once(response, "drain", { signal });
          end = Math.max(end, line.number);
        }
        query.after = page.next ?? end;
        await sleep(page.next === null ? TAIL_POLL_MS : 0);
      }
    } catch (error) {
      if (!signal.aborted && !(error instanceof Unavailable)) console.error(error);
    } finally {
      tails -= 1;
      response.end();
    }
  });

  app.get("/stats", (_request, response) => {
    const waiting = store.waiting.length;
    response.json({ lines: store.active.last, archived: store.sealed.length - waiting, waiting });
  });

  app.use((_request, response) => {
    response.status(404).json({ error: "Not Found" });
  });
  app.use(errorsAsJson);
  return app;
}

function parameters(request: Request): URLSearchParams {
  return new URL(request.url, "http://localhost").searchParams;
}

function toJson({ host, time, text }: Line) {
  return { host, time: formatTime(time), text };
}

function errorsAsJson(
  error: Error & { status?: number },
  _request: Request,
  response: Response,
  _next: NextFunction,
): void {
  let status = error.status ?? 500;
  if (error instanceof BadRequest) status = 400;
  if (error instanceof Unavailable) status = 503;
  if (status === 500) console.error(error);
  const message = status === 413 ? `the body exceeds ${BODY_BYTES_MAX} bytes` : error.message;
  response.status(status).json({ error: message });
}

// The HTTP routes: the page and /search for users, and /shards for the other servers.

import express, { type Express, type NextFunction, type Request, type Response } from "express";
import { search } from "./coordinator.ts";
import type { Index } from "./index.ts";
import { type Peers, Unavailable } from "./peers.ts";
import { BadQuery, parseQuery } from "./query.ts";

export function createApp(index: Index, peers: Peers): Express {
  const app = express();

  app.get("/search", async (request, response) => {
    response.json({ server: peers.me, results: await search(peers, parseQuery(request.query)) });
  });

  app.get("/shards/:shard/search", (request, response) => {
    const shard = Number(request.params.shard);
    if (index.holds(shard)) {
      response.json({ server: peers.me, results: index.search(shard, parseQuery(request.query)) });
    } else {
      response.status(404).json({ error: "This server does not hold that shard" });
    }
  });

  app.get("/health", (_request, response) => {
    response.json({
      server: peers.me,
      shards: [...index.shards.keys()],
      words: index.wordCount,
      shardSearches: index.searchCount,
    });
  });

  app.use(express.static("page"));
  app.use((_request, response) => {
    response.status(404).json({ error: "Not Found" });
  });
  app.use(errorsAsJson);
  return app;
}

function errorsAsJson(error: Error, _request: Request, response: Response, next: NextFunction) {
  if (error instanceof BadQuery || error instanceof URIError) {
    response.status(400).json({ error: error.message });
  } else if (error instanceof Unavailable) {
    console.log(`refused a search: ${error.message}`);
    response.status(503).json({ error: error.message });
  } else {
    next(error);
  }
}

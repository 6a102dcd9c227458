// The HTTP server, with the routes for Raft's RPCs and for the node's status.

import express, { type ErrorRequestHandler, type Router } from "express";
import { HOST, MEMBERS, PORT } from "./config.ts";
import { isAppendRequest, isVoteRequest } from "./messages.ts";
import type { Node } from "./node.ts";

// An AppendEntries request carries a batch of entries, so it can be much larger than one value.
const BODY_BYTES_MAX = 8 * 1024 * 1024;

/** Runs the node until the process ends. */
export function serve(node: Node, routes?: Router): void {
  const app = express();
  app.set("etag", false);
  // Parse every body as JSON, so that curl needs no Content-Type header.
  app.use(express.json({ type: () => true, limit: BODY_BYTES_MAX }));

  app.get("/status", (_request, response) => {
    response.json({ id: node.id, state: node.state, term: node.term, leader: node.leader });
  });

  app.post("/raft/request-vote", ({ body }, response) => {
    if (!isVoteRequest(body) || !MEMBERS.has(body.candidateId)) {
      response.status(400).json({ error: "Invalid request" });
      return;
    }
    response.json(node.receiveVoteRequest(body));
  });

  app.post("/raft/append-entries", ({ body }, response) => {
    if (!isAppendRequest(body) || !MEMBERS.has(body.leaderId)) {
      response.status(400).json({ error: "Invalid request" });
      return;
    }
    response.json(node.receiveAppendRequest(body));
  });

  if (routes) app.use(routes);
  app.use((_request, response) => {
    response.status(404).json({ error: "Not found" });
  });
  app.use(jsonErrors);
  app.listen(PORT, HOST, (error) => {
    if (error) throw error;
    console.log(`${node.id} listens on ${HOST}:${PORT} in term ${node.term}`);
    node.start();
  });
}

const jsonErrors: ErrorRequestHandler = (error, _request, response, _next) => {
  if (error.type === "entity.too.large") {
    response.status(413).json({ error: "Body too large" });
  } else if (error.status >= 400 && error.status < 500) {
    response.status(400).json({ error: error.type ? "Invalid JSON" : "Invalid request" });
  } else {
    console.error(error);
    response.status(500).json({ error: "Internal error" });
  }
};

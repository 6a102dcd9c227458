// The routes for clients. A follower forwards the commands that it cannot execute to the leader.

import { type Response, Router } from "express";
import {
  COMMIT_TIMEOUT,
  type Command,
  isCommand,
  LostLeadership,
  NotImplemented,
  NotLeader,
  OutcomeUnknown,
  type Store,
} from "./commands.ts";
import type { LogNode } from "./log_node.ts";
import { post } from "./rpc.ts";

type Reply = [status: number, body: unknown];

// Slightly longer than the leader's own timeout, so that its response can still arrive.
const FORWARD_TIMEOUT = COMMIT_TIMEOUT + 200;
// A full batch of the largest commands must fit into one AppendEntries request.
const COMMAND_BYTES_MAX = 64 * 1024;
const UNKNOWN: Reply = [504, { error: "Not committed in time", outcome: "unknown" }];

export function kvRoutes(node: LogNode, store: Store): Router {
  async function execute(command: Command, mayForward: boolean): Promise<Reply> {
    try {
      const { ok, value = null } = await store.execute(command);
      if (!ok && value === null) return [404, { error: "Key not found" }];
      if (!ok) return [412, { error: "Value differs", value }];
      if (command.type === "DELETE") return [200, { key: command.key, deleted: true }];
      return [200, { key: command.key, value }];
    } catch (error) {
      if (error instanceof LostLeadership) return [409, { error: "Lost leadership" }];
      if (error instanceof OutcomeUnknown) return UNKNOWN;
      if (error instanceof NotImplemented) return [501, { error: "Not implemented" }];
      if (!(error instanceof NotLeader)) throw error;
      if (!mayForward || !node.leader) return [503, { error: "No leader; try again" }];
      // Never retry here: without a response, the leader may still execute the command.
      return (await post(node.leader, "/raft/forward", command, FORWARD_TIMEOUT)) ?? UNKNOWN;
    }
  }

  async function respond(response: Response, command: unknown, mayForward = true): Promise<void> {
    if (!isCommand(command)) {
      response.status(400).json({ error: "Invalid key or value" });
      return;
    }
    const text = JSON.stringify(command);
    if (Buffer.byteLength(text) > COMMAND_BYTES_MAX) {
      response.status(413).json({ error: "Body too large" });
      return;
    }
    // Execute exactly what the followers will receive: JSON changes some values, such as -0.
    const [status, body] = await execute(JSON.parse(text), mayForward);
    response.status(status).json(body);
  }

  const routes = Router();
  routes.post("/kv", ({ body }, response) =>
    respond(response, { type: "SET", key: body?.key, value: body?.value }),
  );
  routes.post("/kv/cas", ({ body }, response) =>
    respond(response, { type: "CAS", key: body?.key, from: body?.from, to: body?.to }),
  );
  routes.get("/kv/:key", ({ params }, response) =>
    respond(response, { type: "GET", key: params.key }),
  );
  routes.delete("/kv/:key", ({ params }, response) =>
    respond(response, { type: "DELETE", key: params.key }),
  );
  // One hop at most, or two nodes that each name the other as the leader would loop.
  routes.post("/raft/forward", ({ body }, response) => respond(response, body, false));
  routes.get("/debug", (_request, response) => {
    response.json({
      nodeId: node.id,
      state: node.state,
      term: node.term,
      leaderId: node.leader,
      logLength: node.log.lastIndex,
      commitIndex: node.commitIndex,
      stateMachine: Object.fromEntries(store.contents()),
    });
  });
  return routes;
}

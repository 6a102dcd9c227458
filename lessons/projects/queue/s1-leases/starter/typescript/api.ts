// The HTTP routes. Each one validates a request, calls the queue and builds the response.

import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import express, { type Express, type NextFunction, type Request, type Response } from "express";
import { StaleLease, type Task } from "./task.ts";
import type { TaskQueue } from "./task_queue.ts";
import { HttpError, integer, readBody, string, strings } from "./validation.ts";

const LEASE_MS = 30_000; // For workers that do not request a duration.
const WAIT_MAX_MS = 60_000;
const POLL_MS = 100;

export function createApp(queue: TaskQueue): Express {
  const app = express();
  // Accept any content type, so that `curl -d` works without a header.
  app.use(express.text({ type: () => true, limit: "1mb" }));

  function stats() {
    const counts = { pending: 0, processing: 0, completed: 0, failed: 0 };
    for (const task of queue.tasks.values()) counts[task.status] += 1;
    return counts;
  }

  function findTask(request: Request): Task {
    const task = queue.tasks.get(String(request.params.id));
    if (!task) throw new HttpError(404, "Task not found");
    return task;
  }

  function readReport(request: Request) {
    const body = readBody(request);
    const task = findTask(request);
    if (!("lease" in body)) throw new HttpError(428, "Lease required");
    return { task, token: integer(body, "lease", 0), body };
  }

  app.post("/task", (request, response) => {
    const body = readBody(request);
    const type = string(body, "type", "");
    const payload = body.payload ?? null;
    if (!type || payload === null) throw new HttpError(400, "type and payload required");
    const task = queue.enqueue({
      id: `task-${Date.now()}-${randomBytes(4).toString("hex")}`,
      type,
      payload,
      createdAt: Date.now(),
      priority: integer(body, "priority", 1),
      maxRetries: integer(body, "maxRetries", 3, 1),
      idempotencyKey: request.get("Idempotency-Key") || null,
      status: "pending",
      retries: 0,
      lease: null,
      result: null,
      error: null,
    });
    response.status(202).json({ taskId: task.id, message: "Task enqueued", stats: stats() });
  });

  async function dequeue(request: Request, response: Response) {
    const body = readBody(request);
    const workerId = string(body, "workerId", "anonymous");
    const leaseMs = integer(body, "leaseMs", LEASE_MS, 1);
    const types = strings(body, "types");
    const deadline = Date.now() + Math.min(integer(body, "waitMs", 0), WAIT_MAX_MS);
    // Long polling: hold the request open, so that idle workers do not flood the network.
    // A worker that has disconnected must not be given a task.
    while (!request.socket.destroyed) {
      const task = queue.dequeue(workerId, leaseMs, types);
      if (task) return void response.json(task);
      if (Date.now() >= deadline) return void response.status(204).end();
      await sleep(POLL_MS);
    }
  }
  app.route("/dequeue").head(notFound).get(dequeue).post(dequeue);

  app.post("/heartbeat/:id", (request, response) => {
    const { task, token } = readReport(request);
    queue.heartbeat(task, token);
    response.json({ expiresAt: task.lease?.expiresAt });
  });

  app.post("/complete/:id", (request, response) => {
    const { task, token, body } = readReport(request);
    queue.complete(task, token, body.result ?? null);
    response.json({ status: task.status });
  });

  app.post("/fail/:id", (request, response) => {
    const { task, token, body } = readReport(request);
    queue.fail(task, token, string(body, "error", "unknown error"));
    response.json({ status: task.status, retries: task.retries });
  });

  app.get("/task/:id", (request, response) => {
    response.json(findTask(request));
  });

  app.get("/stats", (_request, response) => {
    response.json(stats());
  });

  app.get("/dlq", (_request, response) => {
    const tasks = [...queue.tasks.values()].filter((task) => task.status === "failed");
    response.json({ total: tasks.length, tasks });
  });

  app.use(notFound);
  app.use(errorsAsJson);
  return app;
}

function notFound(): never {
  throw new HttpError(404, "Not found");
}

function errorsAsJson(error: HttpError, _request: Request, response: Response, next: NextFunction) {
  if (error.status === 413) response.status(413).json({ error: "Body too large" });
  else if (error.status) response.status(error.status).json({ error: error.message });
  else if (error instanceof StaleLease) response.status(409).json({ error: "Stale lease" });
  else next(error);
}

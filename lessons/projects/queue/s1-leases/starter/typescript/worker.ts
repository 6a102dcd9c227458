// A worker: takes one task at a time from the queue, runs it and reports the outcome.

import { post, Unavailable } from "./client.ts";
import { retry, sleepMs } from "./retry.ts";
import type { Task } from "./task.ts";

const WORKER_ID = process.env.WORKER_ID ?? "worker-1";
const TASK_TYPES = (process.env.TASK_TYPES ?? "email,image,report").split(",");

const LEASE_MS = 3_000;
const WAIT_MS = 10_000;
const TIMEOUT_MS = 2_000;

/** Simulates a slow and unreliable job. Put real work here. */
async function work(task: Task): Promise<unknown> {
  const payload = task.payload as { ms?: number; failureRate?: number; to?: string; url?: string };
  await sleepMs(payload.ms ?? 1000 + 2000 * Math.random());
  if (Math.random() < (payload.failureRate ?? 0.2)) throw new Error("simulated failure");
  const results: Record<string, unknown> = {
    email: { sent: true, to: payload.to },
    image: { processed: true, url: payload.url },
    report: { generated: true, format: "pdf" },
  };
  return results[task.type] ?? { result: "processed" };
}

function sendHeartbeats(taskId: string, token: number | undefined): NodeJS.Timeout {
  // With three heartbeats per lease, one can be lost without consequences.
  return setInterval(() => {
    post(`/heartbeat/${taskId}`, { lease: token }, Math.floor(LEASE_MS / 3)).catch(() => {});
  }, LEASE_MS / 3);
}

async function processTask(task: Task): Promise<void> {
  const token = task.lease?.token;
  log(`${task.id} started with token ${token}`);
  const heartbeats = sendHeartbeats(task.id, token);
  const { route, report } = await work(task).then(
    (result) => ({ route: "complete", report: { lease: token, result } }),
    (error) => ({ route: "fail", report: { lease: token, error: String(error) } }),
  );
  try {
    const path = `/${route}/${task.id}`;
    const { status, body } = await retry(() => post<{ status: string }>(path, report, TIMEOUT_MS));
    log(status === 200 ? `${task.id} is ${body.status}` : `${task.id}: ${body.error}`);
  } finally {
    clearInterval(heartbeats);
  }
}

async function main(): Promise<void> {
  const request = { workerId: WORKER_ID, types: TASK_TYPES, leaseMs: LEASE_MS, waitMs: WAIT_MS };
  const timeoutMs = WAIT_MS + TIMEOUT_MS;
  log("waiting for tasks");
  while (true) {
    try {
      const { status, body } = await retry(() => post<Task>("/dequeue", request, timeoutMs));
      if (status === 200) await processTask(body);
      else if (status !== 204) throw new Error(`the queue rejected a dequeue: ${body.error}`);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      log(`the queue is unavailable: ${error.message}`);
      await sleepMs(1000);
    }
  }
}

function log(message: string): void {
  console.log(`${WORKER_ID}: ${message}`);
}

await main();

// The queue's state and rules. No method awaits, so requests never interleave inside one.

import { type Lease, StaleLease, type Task } from "./task.ts";

export class TaskQueue {
  tasks = new Map<string, Task>(); // By ID, oldest first.
  lastToken = 0;

  /** Stores a new task, and returns the stored task. */
  enqueue(task: Task): Task {
    this.tasks.set(task.id, task);
    return task;
  }

  /** Leases the next pending task to a worker. Returns null if there is none. */
  dequeue(workerId: string, leaseMs: number, types: string[] | null): Task | null {
    this.reclaimExpired();
    const pending = this.pending(types);
    if (pending.length === 0) return null;
    // Among equal priorities, this keeps the first task, which is the oldest.
    const task = pending.reduce((best, next) => (next.priority < best.priority ? next : best));
    task.status = "processing";
    this.lastToken += 1;
    const expiresAt = Date.now() + leaseMs;
    task.lease = { token: this.lastToken, workerId, durationMs: leaseMs, expiresAt };
    return task;
  }

  /** Renews the lease for its full duration, starting now. */
  heartbeat(task: Task, token: number): void {
    const lease = this.checkLease(task, token);
    lease.expiresAt = Date.now() + lease.durationMs;
  }

  /** Records that the worker has finished the task. */
  complete(task: Task, token: number, result: unknown): void {
    this.checkLease(task, token);
    task.status = "completed";
    task.result = result;
  }

  /** Records that the worker could not finish the task. */
  fail(task: Task, token: number, error: string): void {
    this.checkLease(task, token);
    this.release(task, error);
  }

  /** Returns the task's current lease, or throws StaleLease if `token` does not hold it. */
  checkLease(task: Task, token: number): Lease {
    if (task.status !== "processing" || task.lease?.token !== token) throw new StaleLease();
    return task.lease;
  }

  /** Releases every task whose worker has let its lease expire. */
  reclaimExpired(): void {
    const now = Date.now();
    for (const task of this.tasks.values()) {
      if (task.status === "processing" && task.lease && task.lease.expiresAt <= now) {
        this.release(task, "lease expired");
      }
    }
  }

  /** Ends a failed attempt. The task is pending again, unless that was its last attempt. */
  release(task: Task, error: string): void {
    task.retries += 1;
    task.error = error;
    task.status = task.retries < task.maxRetries ? "pending" : "failed";
    console.log(`${task.id} is ${task.status} after attempt ${task.retries}: ${error}`);
  }

  /** Returns the pending tasks of these types (null means all types), oldest first. */
  pending(types: string[] | null): Task[] {
    const tasks = [...this.tasks.values()].filter((task) => task.status === "pending");
    return tasks.filter((task) => types === null || types.includes(task.type));
  }
}

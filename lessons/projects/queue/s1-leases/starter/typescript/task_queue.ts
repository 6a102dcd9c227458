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
    const task = pending[0]; // Exercise (step 7, optional): prefer urgent tasks.
    task.status = "processing";
    // Exercise (step 1): give each lease a new token and a real expiry time.
    task.lease = { token: 1, workerId, durationMs: leaseMs, expiresAt: 0 };
    return task;
  }

  /** Renews the lease for its full duration, starting now. */
  heartbeat(task: Task, token: number): void {
    // Exercise (step 5)
  }

  /** Records that the worker has finished the task. */
  complete(task: Task, token: number, result: unknown): void {
    this.checkLease(task, token);
    task.status = "completed";
    task.result = result;
  }

  /** Records that the worker could not finish the task. */
  fail(task: Task, token: number, error: string): void {
    // Exercise (step 6)
  }

  /** Returns the task's current lease, or throws StaleLease if `token` does not hold it. */
  checkLease(task: Task, token: number): Lease {
    // Exercise (step 4): this accepts any token, even for a task that nobody holds any longer.
    if (task.lease === null) throw new StaleLease();
    return task.lease;
  }

  /** Releases every task whose worker has let its lease expire. */
  reclaimExpired(): void {
    // Exercise (step 3)
  }

  /** Ends a failed attempt. The task is pending again, unless that was its last attempt. */
  release(task: Task, error: string): void {
    // Exercise (step 2): count the attempt, store the error and set the status.
    console.log(`${task.id} is ${task.status} after attempt ${task.retries}: ${error}`);
  }

  /** Returns the pending tasks of these types (null means all types), oldest first. */
  pending(types: string[] | null): Task[] {
    const tasks = [...this.tasks.values()].filter((task) => task.status === "pending");
    return tasks.filter((task) => types === null || types.includes(task.type));
  }
}

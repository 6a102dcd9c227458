"""The queue's state and rules. No method awaits, so requests never interleave inside one."""

from typing import Any, Optional

from journal import Journal
from task import Lease, StaleLease, Task, now_ms


class TaskQueue:
    def __init__(self) -> None:
        self.tasks: dict[str, Task] = {}  # By ID, oldest first.
        self.last_token = 0
        self.by_key: dict[str, Task] = {}
        self.journal = Journal()
        for task in self.journal.read():
            self.remember(task)
            if task.lease:
                self.last_token = max(self.last_token, task.lease.token)
        print(f"recovered {len(self.tasks)} tasks", flush=True)

    def enqueue(self, task: Task) -> Task:
        """Stores and returns a new task. If its key is known, returns the original instead."""
        if task.idempotency_key in self.by_key:
            return self.by_key[task.idempotency_key]
        self.journal.append(task)
        self.remember(task)
        return task

    def dequeue(self, worker_id: str, lease_ms: int, types: Optional[list[str]]) -> Optional[Task]:
        """Leases the next pending task to a worker. Returns None if there is none."""
        self.reclaim_expired()
        pending = self.pending(types)
        if not pending:
            return None
        # Among equal priorities, min returns the first task, which is the oldest.
        task = min(pending, key=lambda task: task.priority)
        task.status = "processing"
        self.last_token += 1
        task.lease = Lease(self.last_token, worker_id, lease_ms, expires_at=now_ms() + lease_ms)
        self.journal.append(task)
        return task

    def heartbeat(self, task: Task, token: int) -> None:
        """Renews the lease for its full duration, starting now."""
        lease = self.check_lease(task, token)
        lease.expires_at = now_ms() + lease.duration_ms
        self.journal.append(task)

    def complete(self, task: Task, token: int, result: Any) -> None:
        """Records that the worker has finished the task."""
        self.check_lease(task, token)
        task.status = "completed"
        task.result = result
        self.journal.append(task)

    def fail(self, task: Task, token: int, error: str) -> None:
        """Records that the worker could not finish the task."""
        self.check_lease(task, token)
        self.release(task, error)

    def check_lease(self, task: Task, token: int) -> Lease:
        """Returns the task's current lease, or raises StaleLease if `token` does not hold it."""
        if task.status != "processing" or task.lease is None or task.lease.token != token:
            raise StaleLease
        return task.lease

    def reclaim_expired(self) -> None:
        """Releases every task whose worker has let its lease expire."""
        now = now_ms()
        for task in self.tasks.values():
            if task.status == "processing" and task.lease and task.lease.expires_at <= now:
                self.release(task, "lease expired")

    def release(self, task: Task, error: str) -> None:
        """Ends a failed attempt. The task is pending again, unless that was its last attempt."""
        task.retries += 1
        task.error = error
        task.status = "pending" if task.retries < task.max_retries else "failed"
        self.journal.append(task)
        print(f"{task.id} is {task.status} after attempt {task.retries}: {error!r}", flush=True)

    def remember(self, task: Task) -> None:
        """Indexes a task. A newer version replaces the older one, and keeps its position."""
        self.tasks[task.id] = task
        if task.idempotency_key is not None:
            self.by_key[task.idempotency_key] = task

    def pending(self, types: Optional[list[str]]) -> list[Task]:
        """Returns the pending tasks of these types (None means all types), oldest first."""
        tasks = (task for task in self.tasks.values() if task.status == "pending")
        return [task for task in tasks if types is None or task.type in types]

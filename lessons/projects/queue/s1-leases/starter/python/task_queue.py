"""The queue's state and rules. No method awaits, so requests never interleave inside one."""

from typing import Any, Optional

from task import Lease, StaleLease, Task, now_ms  # noqa: F401 (the exercise needs now_ms)


class TaskQueue:
    def __init__(self) -> None:
        self.tasks: dict[str, Task] = {}  # By ID, oldest first.
        self.last_token = 0

    def enqueue(self, task: Task) -> Task:
        """Stores a new task, and returns the stored task."""
        self.tasks[task.id] = task
        return task

    def dequeue(self, worker_id: str, lease_ms: int, types: Optional[list[str]]) -> Optional[Task]:
        """Leases the next pending task to a worker. Returns None if there is none."""
        self.reclaim_expired()
        pending = self.pending(types)
        if not pending:
            return None
        task = pending[0]  # Exercise (step 7, optional): prefer urgent tasks.
        task.status = "processing"
        # Exercise (step 1): give each lease a new token and a real expiry time.
        task.lease = Lease(token=1, worker_id=worker_id, duration_ms=lease_ms, expires_at=0)
        return task

    def heartbeat(self, task: Task, token: int) -> None:
        """Renews the lease for its full duration, starting now."""
        # Exercise (step 5)

    def complete(self, task: Task, token: int, result: Any) -> None:
        """Records that the worker has finished the task."""
        self.check_lease(task, token)
        task.status = "completed"
        task.result = result

    def fail(self, task: Task, token: int, error: str) -> None:
        """Records that the worker could not finish the task."""
        # Exercise (step 6)

    def check_lease(self, task: Task, token: int) -> Lease:
        """Returns the task's current lease, or raises StaleLease if `token` does not hold it."""
        # Exercise (step 4): this accepts any token, even for a task that nobody holds any longer.
        if task.lease is None:
            raise StaleLease
        return task.lease

    def reclaim_expired(self) -> None:
        """Releases every task whose worker has let its lease expire."""
        # Exercise (step 3)

    def release(self, task: Task, error: str) -> None:
        """Ends a failed attempt. The task is pending again, unless that was its last attempt."""
        # Exercise (step 2): count the attempt, store the error and set the status.
        print(f"{task.id} is {task.status} after attempt {task.retries}: {error!r}", flush=True)

    def pending(self, types: Optional[list[str]]) -> list[Task]:
        """Returns the pending tasks of these types (None means all types), oldest first."""
        tasks = (task for task in self.tasks.values() if task.status == "pending")
        return [task for task in tasks if types is None or task.type in types]

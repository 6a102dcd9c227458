"""The keys that this server stores."""

from base import Operation, Reply, not_found, success
from disk import DurableMap


class Shard:
    def __init__(self) -> None:
        self.values = DurableMap("shard")

    async def execute(self, operation: Operation) -> Reply:
        key = operation["key"]
        if operation["method"] == "PUT":
            self.values.set(key, operation["value"])
            return success(success=True, key=key, value=operation["value"])
        if key not in self.values.items:
            return not_found(key)
        if operation["method"] == "DELETE":
            self.values.delete(key)
            return success(success=True, key=key)
        return success(key=key, value=self.values.items[key])

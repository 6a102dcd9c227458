"""The documented differences between the replicated systems."""

from collections.abc import Callable
from dataclasses import dataclass

from consumers import QueueJobs, RedisJobs
from http_items import ChatItems, FileItems, QueueItems
from items import RedisItems
from protocols import ChatClient, FilesClient, QueueClient, RedisClient, restore_redundancy
from timers import Delay, Expiry, IdleTime, Lease


@dataclass(frozen=True)
class System:
    client: type
    items: type
    # The number of failures that five members tolerate.
    tolerated_failures: int = 2
    # The largest cluster in which every member has all the data, or `None` for any size.
    full_copy_members_max: "int | None" = None
    # Waits for background work that the failure tolerance depends on.
    await_redundancy: Callable = lambda cluster: None
    # A removal that would leave fewer members is refused.
    members_min: int = 1
    # The number of Raft groups.
    groups: int = 1
    # The number of voters per group, or `None` if all members vote.
    voters_max: "int | None" = None
    # Whether the client port serves `/_squall/status`.
    has_shards: bool = False
    # The kinds of timer that run on the group's clock.
    timers: tuple = ()
    # The jobs that a request can wait for, if there are any.
    jobs: "type | None" = None
    # Whether the client port has Redis's transactions, scripts and streams.
    is_redis: bool = False
    # The number of addresses that `--listen` takes.
    protocols: int = 1


_REDIS = {"timers": (Expiry, IdleTime), "jobs": RedisJobs, "is_redis": True, "protocols": 2}
SYSTEMS = {
    "raft-kv": System(RedisClient, RedisItems, **_REDIS),
    "store": System(
        RedisClient,
        RedisItems,
        tolerated_failures=1,
        full_copy_members_max=3,
        members_min=3,
        groups=12,
        voters_max=3,
        **_REDIS,
    ),
    "queue": System(QueueClient, QueueItems, timers=(Delay, Lease), jobs=QueueJobs, protocols=2),
    "chat": System(ChatClient, ChatItems),
    "files": System(
        FilesClient,
        FileItems,
        full_copy_members_max=0,
        await_redundancy=restore_redundancy,
        has_shards=True,
    ),
}

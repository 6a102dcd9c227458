"""The documented differences between the replicated systems."""

from collections.abc import Callable
from dataclasses import dataclass

from protocols import ChatClient, FilesClient, QueueClient, RedisClient, restore_redundancy


@dataclass(frozen=True)
class System:
    client: type
    # Whether commit e95267b has the system.
    is_in_e95267b: bool = True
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


SYSTEMS = {
    "raft-kv": System(RedisClient),
    "store": System(
        RedisClient,
        tolerated_failures=1,
        full_copy_members_max=3,
        members_min=3,
        groups=12,
        voters_max=3,
    ),
    "queue": System(QueueClient),
    "chat": System(ChatClient),
    "files": System(
        FilesClient,
        is_in_e95267b=False,
        full_copy_members_max=0,
        await_redundancy=restore_redundancy,
        has_shards=True,
    ),
}

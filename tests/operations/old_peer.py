"""Checks that a member rejects a peer below the lowest feature level, with the upgrade step.

The peer's hello is that of a real member, with another level in its notice.
"""

from __future__ import annotations

import argparse
import re
import socket
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.checks import DEADLINE_SECONDS, Failure, require
from harness.cluster import Cluster, Member
from harness.ports import HOST
from harness.processes import init_script, log_tails, program

OLD_LEVEL = 3
# A frame's length, which includes the checksum, and that checksum (contributing/formats.md).
FRAME_HEADER = struct.Struct("<II")
CRC32C_POLYNOMIAL = 0x82F63B78


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (CRC32C_POLYNOMIAL if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def receive_frame(connection: socket.socket) -> bytes:
    connection.settimeout(DEADLINE_SECONDS)
    with connection.makefile("rb") as stream:
        length, _ = FRAME_HEADER.unpack(stream.read(FRAME_HEADER.size))
        return stream.read(length - 4)


def endpoint(member: Member) -> tuple[str, int]:
    return HOST, int(member.address.rpartition(":")[2])


def capture_hello(cluster: Cluster, sender: Member, recipient: Member) -> bytes:
    with socket.create_server(endpoint(recipient)) as listener:
        listener.settimeout(DEADLINE_SECONDS)
        cluster.start(sender)
        with listener.accept()[0] as connection:
            hello = receive_frame(connection)
        sender.kill()
    return hello


def send_hello(cluster: Cluster, hello: bytes, recipient: Member) -> bytes:
    """Returns the response."""

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(endpoint(recipient)) == 0

    cluster.until(f"{recipient.name} to listen", is_listening)
    with socket.create_connection(endpoint(recipient)) as connection:
        connection.sendall(FRAME_HEADER.pack(len(hello) + 4, crc32c(hello)) + hello)
        return receive_frame(connection)


def check_rejection(cluster: Cluster) -> None:
    new, old = cluster.members.values()
    hello = capture_hello(cluster, old, new)
    hello, count = re.subn(rb'\{"level":\d,', b'{"level":%d,' % OLD_LEVEL, hello)
    require(count == 1, f"the hello has no feature level: {hello!r}")

    cluster.start(new)
    response = send_hello(cluster, hello, new)
    reason = f"feature level {OLD_LEVEL} is too old"
    require(response.startswith(f"squallno{reason}".encode()), f"the response is {response!r}")
    require(b"Stop all members" in response, f"the response has no upgrade step: {response!r}")
    line = f"{old.name} was rejected: {reason}"
    cluster.until(f"{line!r} in the log", lambda: line in new.log.read_text())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=program, metavar="SQUALL")
    binary = parser.parse_args().binary
    init_script()
    with tempfile.TemporaryDirectory(prefix="old-peer-") as directory:
        try:
            with Cluster(binary, "raft-kv", Path(directory, "data"), ["n1", "n2"]) as cluster:
                check_rejection(cluster)
        except (Failure, OSError) as failure:
            sys.exit(f"{failure}\n{log_tails(Path(directory))}")


if __name__ == "__main__":
    main()

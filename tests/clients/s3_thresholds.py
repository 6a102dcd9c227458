"""Reads back files with sizes around each threshold. Usage: s3_thresholds.py SQUALL"""

import hashlib
import random

from s3_cluster import FilesCluster, until

RANDOM = random.Random(1)
CACHED_BYTES_MAX = 16 << 10
SMALL_BYTES = 128 << 10
CHUNK_BYTES = 256 << 10
EXTENT_BYTES = 2 << 20
READ_AHEAD_EXTENTS = 3
UPLOAD_WINDOW = 4
INLINE_LAYOUTS = 8
THRESHOLDS = [1, CACHED_BYTES_MAX, SMALL_BYTES, CHUNK_BYTES, EXTENT_BYTES]
THRESHOLDS += [
    count * EXTENT_BYTES for count in (READ_AHEAD_EXTENTS, UPLOAD_WINDOW, INLINE_LAYOUTS)
]
SIZES = [threshold + offset for threshold in THRESHOLDS for offset in (-1, 0, 1)]


def request(
    cluster: FilesCluster, method: str, path: str, body: bytes = b"", span: str = ""
) -> bytes:
    """Retries while the cluster is unavailable. Writes go to another member than reads."""
    headers = {"Range": f"bytes={span}"} if span else {}
    member = 0 if method == "GET" else 1
    responses = []

    def is_answered() -> bool:
        responses.append(cluster.send(method, path, body, headers, key="admin", at=member))
        return responses[-1].status < 500

    until(f"{method} {path}", is_answered)
    response = responses[-1]
    assert response.status in (200, 206), (method, path, response.code)
    if body:
        assert response.headers["ETag"] == f'"{hashlib.md5(body).hexdigest()}"', path
    return response.body


def check_reads(cluster: FilesCluster, path: str, contents: bytes) -> None:
    assert request(cluster, "GET", path) == contents, path

    for length in (1, SMALL_BYTES - 1, SMALL_BYTES, SMALL_BYTES + 1):
        if length <= len(contents):
            start = RANDOM.randrange(len(contents) - length + 1)
            span = f"{start}-{start + length - 1}"
            part = request(cluster, "GET", path, span=span)
            assert part == contents[start : start + length], (path, span)

    # This read may come from the cache, which the ranges must not have changed.
    if len(contents) <= SMALL_BYTES:
        assert request(cluster, "GET", path) == contents, path


with FilesCluster(3) as running:
    running.start_serving().create_bucket(Bucket="mine")
    files = {}
    for size in SIZES:
        name = f"/mine/{size}"
        # A small file is replaced while it is cached.
        for _ in range(2 if size <= SMALL_BYTES else 1):
            files[name] = RANDOM.randbytes(size)
            request(running, "PUT", name, files[name])
            check_reads(running, name, files[name])

    # Without a member, reads must use another copy or reconstruct a shard.
    running.kill(2)
    for name, expected in files.items():
        check_reads(running, name, expected)

"""Keeps sealed segments in an S3 bucket, compressed. Every method blocks."""

import gzip
import io
from urllib.parse import urlsplit

import urllib3
from minio import Minio
from minio.error import MinioException

TIMEOUT_S = 5
FAILURES = (MinioException, urllib3.exceptions.HTTPError)


class Unavailable(Exception):
    """The request may succeed later."""


class Archive:
    def __init__(self, url: str, bucket: str, access_key: str, secret_key: str) -> None:
        address = urlsplit(url)
        self.bucket = bucket
        self.has_bucket = False
        self.s3 = Minio(
            endpoint=address.netloc,
            secure=address.scheme == "https",
            access_key=access_key,
            secret_key=secret_key,
            region="us-east-1",
            # The library's defaults wait for minutes.
            http_client=urllib3.PoolManager(timeout=TIMEOUT_S, retries=1, maxsize=8),
        )

    def put(self, key: str, data: bytes) -> None:
        body = gzip.compress(data, compresslevel=1)
        try:
            if not self.has_bucket and not self.s3.bucket_exists(self.bucket):
                self.s3.make_bucket(self.bucket)
            self.has_bucket = True
            self.s3.put_object(self.bucket, key, io.BytesIO(body), len(body))
        except FAILURES as error:
            raise Unavailable(f"cannot upload {key}: {error}") from error

    def get(self, key: str) -> bytes:
        try:
            # Reading the whole body returns the connection to the pool.
            return gzip.decompress(self.s3.get_object(self.bucket, key).read())
        except FAILURES as error:
            raise Unavailable(f"cannot download {key}: {error}") from error

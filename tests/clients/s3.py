"""Tests a fresh file store with unmodified boto3. Usage: s3.py URL [CA_FILE]"""

import base64
import hashlib
import http.client
import io
import os
import random
import ssl
import sys
import urllib.error
import urllib.parse
import urllib.request
import zlib

import boto3
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

URL, CA_FILE = sys.argv[1], (sys.argv[2:] or [None])[0]
TLS = ssl.create_default_context(cafile=CA_FILE)
KEY, SECRET = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
MIB = 1 << 20
RANDOM = random.Random(1)
B = {"Bucket": "test"}


def client(secret=SECRET, **config):
    config = Config(retries={"total_max_attempts": 1}, **config)
    credentials = {"aws_access_key_id": KEY, "aws_secret_access_key": secret}
    place = {"endpoint_url": URL, "region_name": "us-east-1", "verify": CA_FILE}
    return boto3.client("s3", config=config, **credentials, **place)


s3 = client()


def fails(code, call, **arguments):
    try:
        call(**{**B, **arguments})
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, error
    else:
        raise AssertionError(f"expected {code}")


def read(key, **arguments):
    return s3.get_object(**B, Key=key, **arguments)["Body"].read()


def test_buckets():
    fails("NoSuchBucket", s3.put_object, Key="x", Body=b"x")
    s3.create_bucket(**B)
    fails("BucketAlreadyOwnedByYou", s3.create_bucket)
    fails("InvalidBucketName", s3.create_bucket, Bucket="Upper")
    s3.create_bucket(Bucket="test-2")
    s3.put_object(Bucket="test-2", Key="x")
    fails("BucketNotEmpty", s3.delete_bucket, Bucket="test-2")
    s3.delete_object(Bucket="test-2", Key="x")
    s3.delete_bucket(Bucket="test-2")
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["test"]
    assert s3.get_bucket_location(**B)["LocationConstraint"] is None


def test_sizes_and_ranges():
    for size in [0, 1, 131_071, 131_073, 2 * MIB, 4 * MIB + 1]:
        data = RANDOM.randbytes(size)
        etag = s3.put_object(**B, Key="sized", Body=data)["ETag"]
        assert etag == f'"{hashlib.md5(data).hexdigest()}"' and read("sized") == data
        for _ in range(5 if size else 0):
            first, last = sorted(RANDOM.randrange(size) for _ in range(2))
            assert read("sized", Range=f"bytes={first}-{last}") == data[first : last + 1]
    assert read("sized", Range="bytes=-3") == data[-3:]
    fails("InvalidRange", s3.get_object, Key="sized", Range=f"bytes={size}-")
    fails("NoSuchKey", s3.get_object, Key="absent")


def test_keys_are_only_names():
    keys = [
        "../x",
        "a//b",
        "/a",
        "a/",
        "a b+c%20",
        "ü/東京",
        "<&>\"'",
        "a\nb\x01",
        "?#",
        "k" * 1024,
    ]
    s3.create_bucket(Bucket="names")
    for key in keys:
        s3.put_object(Bucket="names", Key=key, Body=key)
        assert s3.get_object(Bucket="names", Key=key)["Body"].read().decode() == key
    listed = [file["Key"] for file in s3.list_objects_v2(Bucket="names")["Contents"]]
    assert listed == sorted(keys, key=str.encode)
    fails("KeyTooLongError", s3.put_object, Key="k" * 1025)


def test_listings_in_pages():
    keys = sorted({"".join(RANDOM.choices("ab/-", k=RANDOM.randint(1, 5))) for _ in range(50)})
    for key in keys:
        s3.put_object(**B, Key=f"l/{key}")
    for version in ["list_objects", "list_objects_v2"]:
        for prefix, delimiter in [("", ""), ("", "/"), ("a", "/"), ("a/", "-"), ("", "b/")]:
            rests = [key[len(prefix) :].partition(delimiter or "!") for key in keys]
            inside = [key.startswith(prefix) for key in keys]
            expected = {f"l/{prefix}{a}{b}" for (a, b, _), ok in zip(rests, inside) if ok}
            pages = s3.get_paginator(version).paginate(
                **B, Prefix=f"l/{prefix}", Delimiter=delimiter, PaginationConfig={"PageSize": 3}
            )
            found = pages.search("[Contents[].Key, CommonPrefixes[].Prefix][]")
            assert sorted(filter(None, found)) == sorted(expected), (version, prefix, delimiter)
    s3.delete_objects(**B, Delete={"Objects": [{"Key": f"l/{key}"} for key in keys]})
    assert s3.list_objects_v2(**B, Prefix="l/")["KeyCount"] == 0


def test_conditions():
    fails("NoSuchKey", s3.put_object, Key="lock", IfMatch='"1"')
    etag = s3.put_object(**B, Key="lock", Body=b"1", IfNoneMatch="*")["ETag"]
    fails("PreconditionFailed", s3.put_object, Key="lock", Body=b"1", IfNoneMatch="*")
    fails("304", s3.get_object, Key="lock", IfNoneMatch=etag)
    s3.put_object(**B, Key="lock", Body=b"2", IfMatch=etag)
    for call in [s3.put_object, s3.get_object, s3.delete_object]:
        fails("PreconditionFailed", call, Key="lock", IfMatch=etag)
    modified = s3.head_object(**B, Key="lock")["LastModified"]
    fails("304", s3.get_object, Key="lock", IfModifiedSince=modified)
    assert read("lock", IfUnmodifiedSince=modified) == b"2"


def test_metadata_and_copies():
    data, stored = RANDOM.randbytes(3 * MIB), {"ContentType": "a/b", "Metadata": {"by": "A  b"}}
    s3.put_object(**B, Key="a b", Body=data, **stored)
    s3.copy_object(**B, Key="copy", CopySource={**B, "Key": "a b"})
    s3.delete_object(**B, Key="a b")
    head = s3.head_object(**B, Key="copy")
    assert {name: head[name] for name in stored} == stored and read("copy") == data
    assert "ContentEncoding" not in head
    fails("MetadataTooLarge", s3.put_object, Key="x", Metadata={"a": "b" * 3000})


def test_multipart():
    data = RANDOM.randbytes(17 * MIB)
    s3.upload_fileobj(io.BytesIO(data), "test", "big")
    s3.copy({**B, "Key": "big"}, "test", "big-copy")
    assert read("big-copy") == data and read("big", PartNumber=3) == data[16 * MIB :]
    assert s3.head_object(**B, Key="big")["ETag"].endswith('-3"')

    ids = [s3.create_multipart_upload(**B, Key="parts")["UploadId"] for _ in range(2)]
    pages = s3.get_paginator("list_multipart_uploads").paginate(**B, MaxUploads=1)
    assert list(pages.search("Uploads[].UploadId")) == ids
    upload = {**B, "Key": "parts", "UploadId": ids[0]}
    parts = [
        {"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=body)["ETag"]}
        for n, body in [(1, b"old"), (1, b"new"), (2, b"last")]
    ]
    assert [part["Size"] for part in s3.list_parts(**upload)["Parts"]] == [3, 4]
    complete = s3.complete_multipart_upload
    for code, chosen in [
        ("InvalidPart", parts[:1]),
        ("EntityTooSmall", parts[1:]),
        ("InvalidPartOrder", parts[:0:-1]),
    ]:
        fails(code, complete, **upload, MultipartUpload={"Parts": chosen})
    for _retry in range(2):
        complete(**upload, MultipartUpload={"Parts": parts[1:2]}, IfNoneMatch="*")
    assert read("parts") == b"new"
    s3.abort_multipart_upload(**B, Key="parts", UploadId=ids[1])
    fails("NoSuchUpload", s3.upload_part, Key="parts", UploadId=ids[1], PartNumber=1)


def test_multipart_checksums():
    bodies = [RANDOM.randbytes(5 * MIB), b"last"]
    whole = base64.b64encode(zlib.crc32(b"".join(bodies)).to_bytes(4, "big")).decode()
    upload = {**B, "Key": "summed"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = []
    for number, body in enumerate(bodies, 1):
        put = s3.upload_part(**upload, PartNumber=number, Body=body, ChecksumAlgorithm="CRC32")
        parts.append({"PartNumber": number, **{key: put[key] for key in ["ETag", "ChecksumCRC32"]}})
    complete = s3.complete_multipart_upload
    for wrong in [{"ChecksumCRC32": whole}, {"ChecksumSHA1": "A" * 27 + "="}]:
        chosen = {"Parts": [parts[0], {**parts[1], **wrong}]}
        fails("InvalidPart", complete, **upload, MultipartUpload=chosen)
    upload.update(MultipartUpload={"Parts": parts}, ChecksumType="FULL_OBJECT")
    fails("BadDigest", complete, **upload, ChecksumCRC32=parts[0]["ChecksumCRC32"])
    complete(**upload, ChecksumCRC32=whole)
    assert read("summed") == b"".join(bodies)


def test_checksums():
    for name in ["CRC32", "SHA1", "SHA256"]:
        put = s3.put_object(**B, Key="sum", Body=b"123456789", ChecksumAlgorithm=name)
        got = s3.get_object(**B, Key="sum", ChecksumMode="ENABLED")
        assert got[f"Checksum{name}"] == put[f"Checksum{name}"] and got["Body"].read()
    # These are the published check values of the two algorithms.
    for name, value in [("CRC32C", "e3069283"), ("CRC64NVME", "ae8b14860a799888")]:
        checksum = {f"Checksum{name}": base64.b64encode(bytes.fromhex(value)).decode()}
        s3.put_object(**B, Key="sum", Body=b"123456789", **checksum)
        fails("BadDigest", s3.put_object, Key="bad", Body=b"other", **checksum)
    fails("BadDigest", s3.put_object, Key="bad", Body=b"x", ContentMD5="A" * 22 + "==")


def status(url):
    try:
        return urllib.request.urlopen(url, context=TLS).status
    except urllib.error.HTTPError as error:
        return error.code


def test_presigned_urls():
    s3.put_object(**B, Key="a b/ü+", Body=b"signed")
    for signer in [s3, client(signature_version="s3v4")]:
        file = {**B, "Key": "a b/ü+", "ResponseContentDisposition": "attachment; filename=a b"}
        url = signer.generate_presigned_url("get_object", file)
        assert [status(it) for it in [url, url.replace("a%20b/", "c/")]] == [200, 403]
        assert status(signer.generate_presigned_url("get_object", file, ExpiresIn=-5)) >= 400
    assert status(f"{URL}/test/sum") == 403


def upload(url, *headers):
    """Returns the status of a PUT, whose headers may repeat."""
    parts = urllib.parse.urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc)
    if CA_FILE:
        connection = http.client.HTTPSConnection(parts.netloc, context=TLS)
    connection.putrequest("PUT", f"{parts.path}?{parts.query}")
    for name, value in [("Content-Length", "4"), *headers]:
        connection.putheader(name, value)
    connection.endheaders(b"body")
    return connection.getresponse().status


def presign(query):
    request = AWSRequest("PUT", f"{URL}/test/signed", params=query)
    S3SigV4QueryAuth(Credentials(KEY, SECRET), "s3", "us-east-1").add_auth(request)
    return request.url


def test_a_signed_header_may_move_into_the_query():
    album = {"x-amz-meta-album": "summer"}
    request = AWSRequest("PUT", f"{URL}/test/signed", headers=album, params=album)
    S3SigV4QueryAuth(Credentials(KEY, SECRET), "s3", "us-east-1").add_auth(request)
    assert upload(request.url.replace("summer", "winter")) == 403
    assert upload(request.url, ("x-amz-meta-album", "winter")) == 403
    assert upload(request.url) == 200
    assert s3.head_object(**B, Key="signed")["Metadata"] == {"album": "summer"}


def test_presigned_uploads_store_what_is_signed():
    file, png = {**B, "Key": "signed"}, ("Content-Type", "image/png")
    html, owner = ("Content-Type", "text/html"), ("x-amz-meta-owner", "ann")
    url = s3.generate_presigned_url(
        "put_object", {**file, "ContentType": png[1], "Metadata": {"owner": "ann"}}
    )
    assert upload(url, png, html) == 400
    assert upload(url, png, owner, (owner[0], "bob")) == 403
    assert upload(url.replace("owner=ann", "owner=bob"), png, owner) == 403
    assert upload(f"{url}&X-Amz-Copy-Source=test/sum", png) == 403
    assert upload(f"{url}&Cache-Control=public", png, owner) == 200
    assert "CacheControl" not in s3.head_object(**file)

    assert upload(presign({"Content-Type": "image/png", "Cache-Control": "no-cache"}), html) == 200
    stored = s3.head_object(**file)
    assert (stored["ContentType"], stored["CacheControl"]) == ("image/png", "no-cache")
    empty = {"x-amz-checksum-crc32": "AAAAAA=="}
    assert upload(presign(empty)) == upload(presign({"Content-MD5": "A" * 22 + "=="})) == 400
    assert upload(presign({**empty, "x-amz-sdk-checksum-algorithm": "CRC32"})) == 200
    assert upload(presign({"X-Amz-Copy-Source": "test/sum"})) == 200
    assert read("signed") == read("sum")


class Signer(S3SigV4Auth):
    def payload(self, request):
        return request.context["payload"]


def raw(method, path, payload, body, headers=()):
    """Signs a request with botocore, and sends body(signer, request). Returns the error's code."""
    request = AWSRequest(method, URL + path, dict(headers))
    request.context["payload"] = payload
    signer = Signer(Credentials(KEY, SECRET), "s3", "us-east-1")
    signer.add_auth(request)
    address = urllib.parse.urlsplit(URL).netloc
    connection = http.client.HTTPConnection(address)
    if CA_FILE:
        connection = http.client.HTTPSConnection(address, context=TLS)
    sent = body(signer, request) if callable(body) else body
    connection.request(method, path, sent, dict(request.headers))
    return connection.getresponse().read().decode().partition("<Code>")[2].partition("<")[0]


def signed_chunks(signer, request):
    previous, body = request.headers["Authorization"][-64:], b""
    for chunk in [b"a" * 9000, b"b", b""]:
        hashes = [hashlib.sha256(part).hexdigest() for part in [b"", chunk]]
        scope = [request.context["timestamp"], signer.credential_scope(request)]
        text = "\n".join(["AWS4-HMAC-SHA256-PAYLOAD", *scope, previous, *hashes])
        previous = signer.signature(text, request)
        body += b"%x;chunk-signature=%b\r\n%b\r\n" % (len(chunk), previous.encode(), chunk)
    return body


def test_signed_chunks():
    mode, length = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", {"x-amz-decoded-content-length": "9001"}
    assert raw("PUT", "/test/chunks", mode, signed_chunks, length) == ""
    assert read("chunks") == b"a" * 9000 + b"b"
    for code, edit in [
        ("SignatureDoesNotMatch", lambda body: body.replace(b"aaaaaaaa", b"aaaaaaab", 1)),
        ("IncompleteBody", lambda body: body[:5000]),
        ("InvalidRequest", lambda body: b"z" + body),
    ]:
        got = raw("PUT", "/test/bad", mode, lambda *it, e=edit: e(signed_chunks(*it)), length)
        assert got == code, got


def test_bad_input_commits_nothing():
    fails("SignatureDoesNotMatch", client("wrong").put_object, Key="bad")
    assert raw("PUT", "/test/bad", "0" * 64, b"x") == "XAmzContentSHA256Mismatch"
    unsigned = "UNSIGNED-PAYLOAD"
    huge = {"Content-Length": str(6 << 30)}
    assert raw("PUT", "/test/bad", unsigned, b"", huge) == "EntityTooLarge"
    assert raw("POST", "/test?delete", unsigned, b"", huge) == "MaxMessageLengthExceeded"
    entity = b'<!DOCTYPE d [<!ENTITY e "sum">]><Delete><Object><Key>&e;</Key></Object></Delete>'
    for xml in [b"", b"<Delete>" * 100_000, entity]:
        assert raw("POST", "/test?delete", unsigned, xml) == "MalformedXML"
    fails("NotImplemented", s3.put_object_acl, Key="sum", ACL="private")
    fails("NotImplemented", s3.put_object, Key="bad", ServerSideEncryption="AES256")
    fails("NoSuchKey", s3.get_object, Key="bad")
    assert read("sum") == b"123456789"


def test_extreme_numbers():
    upload = s3.create_multipart_upload(**B, Key="sum")["UploadId"]
    for n in ["", "-1", "0", "65536", "1e9", str(2**63), str(2**64 - 1), str(2**64)]:
        copy = {"x-amz-copy-source": "test/sum", "x-amz-copy-source-range": f"bytes={n}-{n}"}
        for method, path, headers in [
            ("GET", f"/test?max-keys={n}", {}),
            ("GET", f"/test?continuation-token={n}&list-type=2", {}),
            ("GET", f"/test?max-uploads={n}&upload-id-marker={n}&uploads=", {}),
            ("GET", f"/test/sum?max-parts={n}&part-number-marker={n}&uploadId={upload}", {}),
            ("GET", f"/test/sum?partNumber={n}", {}),
            ("GET", "/test/sum", {"Range": f"bytes={n}-{n}"}),
            ("GET", "/test/sum", {"Range": f"bytes=-{n}"}),
            ("PUT", f"/test/sum?partNumber={n}&uploadId={upload}", {}),
            ("PUT", f"/test/sum?partNumber=1&uploadId={upload}", copy),
            ("DELETE", f"/test/sum?uploadId={n}", {}),
        ]:
            code = raw(method, path, "UNSIGNED-PAYLOAD", b"", headers)
            assert code not in ["InternalError", "SignatureDoesNotMatch"], (path, headers, code)


def is_ready():
    try:
        return s3.list_buckets()
    except ClientError:
        return False


# A request fails after a few seconds without a leader.
assert any(is_ready() for _attempt in range(20))
for name, test in list(globals().items()):
    if name.startswith("test_"):
        test()

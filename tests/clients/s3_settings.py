"""Tests CORS, bucket policies, lifecycle rules and versions. Usage: s3_settings.py SQUALL"""

import json
import random
import subprocess

from s3_cluster import SQUALL, FilesCluster, error_of, policy_of, public_statement, run_tests

RANDOM = random.Random(1)
B = {"Bucket": "mine"}
ORIGIN = "https://app.example"
CORS = [
    {
        "ID": "uploads",
        "AllowedOrigins": [ORIGIN, "https://*.preview.example"],
        "AllowedMethods": ["PUT", "POST"],
        "AllowedHeaders": ["Content-Type", "x-amz-*"],
        "ExposeHeaders": ["ETag"],
        "MaxAgeSeconds": 600,
    },
    {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]},
]
ABORT = {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}
LIFECYCLE = [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, **ABORT}]
STATEMENT = public_statement("mine", "public/*")
POLICY = policy_of(STATEMENT, public_statement("mine", "logo.png"))
MISSING = ["NoSuchCORSConfiguration", "NoSuchBucketPolicy", "NoSuchLifecycleConfiguration"]


def configure(s3, bucket="mine"):
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": CORS})
    s3.put_bucket_policy(Bucket=bucket, Policy=POLICY.replace("mine", bucket))
    s3.put_bucket_lifecycle_configuration(
        Bucket=bucket, LifecycleConfiguration={"Rules": LIFECYCLE}
    )


def assert_configured(s3):
    assert s3.get_bucket_cors(**B)["CORSRules"] == CORS
    assert s3.get_bucket_policy(**B)["Policy"] == POLICY
    assert s3.get_bucket_lifecycle_configuration(**B)["Rules"] == LIFECYCLE


def errors(s3, bucket):
    calls = [s3.get_bucket_cors, s3.get_bucket_policy, s3.get_bucket_lifecycle_configuration]
    return [error_of(call, Bucket=bucket) for call in calls]


def cors_headers(response):
    headers = {name.lower(): value for name, value in response.headers.items()}
    prefix = "access-control-"
    return {name[len(prefix) :]: it for name, it in headers.items() if name.startswith(prefix)}


def preflight(cluster, origin=ORIGIN, method="PUT", names="", target="/mine/a"):
    headers = {"Origin": origin, "Access-Control-Request-Method": method}
    headers["Access-Control-Request-Headers"] = names
    return cluster.send("OPTIONS", target, headers=headers, at=1)


def test_preflights(cluster, s3):
    response = preflight(cluster, names="content-type, X-Amz-Meta-User")
    assert response.status == 200 and "Origin" in response.headers["Vary"]
    assert cors_headers(response) == {
        "allow-origin": ORIGIN,
        "allow-credentials": "true",
        "allow-methods": "PUT, POST",
        "allow-headers": "content-type, x-amz-meta-user",
        "expose-headers": "ETag",
        "max-age": "600",
    }
    assert preflight(cluster, "https://a.preview.example").status == 200
    anyone = preflight(cluster, "https://other.example", "GET")
    assert cors_headers(anyone) == {"allow-origin": "*", "allow-methods": "GET"}
    for refused in [
        preflight(cluster, ORIGIN + ".other.example"),
        preflight(cluster, "https://preview.example"),
        preflight(cluster, method="DELETE"),
        preflight(cluster, names="content-type, authorization"),
        preflight(cluster, target="/missing/a"),
        preflight(cluster, target="/_squall/status", method="GET"),
    ]:
        assert (refused.code, cors_headers(refused)) == ("AccessForbidden", {})
    assert cluster.send("OPTIONS", "/mine/a").status == 400
    assert preflight(cluster, names="a b").status == 400
    assert preflight(cluster, names="x-amz-a," * 101).status == 400


def test_responses_and_errors_have_cors_headers(cluster, s3):
    for method, target, key, status in [
        ("PUT", "/mine/a", "app", 200),
        ("PUT", "/mine/a", None, 403),
        ("PUT", "/mine/a", "unknown", 403),
        ("PUT", "/mine/" + "a" * 1025, "app", 400),
        ("PUT", "/mine/a?acl=", "app", 501),
        ("POST", "/mine", None, 400),
    ]:
        response = cluster.send(method, target, b"a", {"Origin": ORIGIN}, key)
        assert (response.status, cors_headers(response)["allow-origin"]) == (status, ORIGIN)
    for headers in [{}, {"Origin": "https://other.example"}]:
        response = cluster.send("PUT", "/mine/a", b"a", headers, "app")
        assert (response.status, cors_headers(response)) == (200, {})
        assert "Origin" in response.headers["Vary"]


def test_public_reads(cluster, s3):
    for key in ["public/a", "logo.png", "logo.png.bak", "public", "private"]:
        s3.put_object(**B, Key=key, Body=b"picture", ContentType="image/png")
    for target, status in [
        ("/mine/public/a", 200),
        ("/mine/logo.png?v=2", 200),
        ("/mine/logo.png?1735689600", 200),
        ("/mine/public/missing", 404),
        ("/mine/public/../private", 404),
        ("/mine/public/a?response-content-type=text/html", 400),
        *((f"/mine/public/a?{it}", 403) for it in ["acl", "tagging", "uploadId=1", "policy"]),
        *((f"/mine/{key}", 403) for key in ["logo.png.bak", "public", "private", "missing", ""]),
        ("/mine?prefix=public/", 403),
        ("/mine%3Fpolicy", 403),
        ("/missing/public/a", 403),
    ]:
        assert cluster.send("GET", target, at=2).status == status, target
    response = cluster.send("GET", "/mine/public/a", headers={"Range": "bytes=0-2"})
    assert (response.body, response.headers["Content-Type"]) == (b"pic", "image/png")
    assert cluster.send("GET", "/mine/public/a", key="unknown").code == "InvalidAccessKeyId"
    s3.delete_bucket_policy(**B)
    assert cluster.send("GET", "/mine/public/a", at=2).status == 403
    statement = {**STATEMENT, "Sid": "a", "Principal": {"AWS": ["*"]}, "Action": ["s3:getobject"]}
    s3.put_bucket_policy(**B, Policy=json.dumps({"Statement": statement}, indent=2))
    assert cluster.send("GET", "/mine/public/a", at=2).status == 200
    configure(s3)


def test_policies_that_would_not_be_enforced_exactly(cluster, s3):
    junk = [None, True, 1, "", [], {}, [[]], ["*", 1]]
    resources = ["mine", "mine/", "mine*", "*", "other/*", "mine/*.png", "mine/a?", "mine/${a}/*"]
    changes = [(name, value) for name in STATEMENT for value in junk]
    changes += [("Resource", f"arn:aws:s3:::{name}") for name in resources]
    changes += [("Action", it) for it in ["*", "s3:*", "s3:Get*", ["s3:GetObject", "s3:PutObject"]]]
    changes += [("Principal", it) for it in ["app", {"AWS": "app"}, {"AWS": "*", "Service": "a"}]]
    changes += [("Effect", "Deny"), ("Condition", {"Bool": {"aws:SecureTransport": "true"}})]
    changes += [(name, "*") for name in ["NotAction", "NotResource", "NotPrincipal", "Resource"]]
    policies = [policy_of(STATEMENT, {**STATEMENT, name: value}) for name, value in changes]
    policies += [policy_of({it: STATEMENT[it] for it in STATEMENT if it != n}) for n in STATEMENT]
    policies += [*map(json.dumps, junk), *map(policy_of, junk), policy_of(), "[" * 20_000]
    policies += [POLICY[:end] for end in range(len(POLICY))]
    policies += [POLICY.replace('"Effect"', '"Effect": "Deny", "Effect"')]
    policies += [POLICY.replace("2012", "2013"), policy_of(["", *STATEMENT.values()])]
    for policy in policies:
        response = cluster.send("PUT", "/mine?policy=", policy.encode(), key="app")
        assert response.code == "MalformedPolicy", (policy, response)
    assert error_of(s3.put_bucket_policy, **B, Policy=POLICY + " " * 20_480).startswith(
        "MaxMessage"
    )
    assert_configured(s3)


def test_invalid_rules(cluster, s3):
    for code, rules in [
        ("MalformedXML", []),
        ("MalformedXML", CORS * 51),
        ("MalformedXML", [{**CORS[0], "AllowedOrigins": []}]),
        ("MalformedXML", [{**CORS[0], "MaxAgeSeconds": -1}]),
        ("InvalidRequest", [{**CORS[0], "AllowedMethods": ["PATCH"]}]),
        ("InvalidRequest", [{**CORS[0], "AllowedOrigins": ["*.*"]}]),
        ("InvalidRequest", [{**CORS[0], "ExposeHeaders": ["a\nb"]}]),
        ("MaxMessageLengthExceeded", [{**CORS[0], "AllowedOrigins": [ORIGIN] * 2000}]),
    ]:
        assert error_of(s3.put_bucket_cors, **B, CORSConfiguration={"CORSRules": rules}) == code
    for code, change in [
        ("NotImplemented", {"Expiration": {"Days": 1}}),
        ("NotImplemented", {"Filter": {"Tag": {"Key": "a", "Value": "b"}}}),
        ("MalformedXML", {"Status": "On"}),
        ("MalformedXML", {"Prefix": "a"}),
        ("InvalidArgument", {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 0}}),
    ]:
        rules = {"LifecycleConfiguration": {"Rules": [{**LIFECYCLE[0], **change}]}}
        assert error_of(s3.put_bucket_lifecycle_configuration, **B, **rules) == code
    for target in ["/mine?cors=", "/mine?lifecycle="]:
        text = cluster.send("GET", target, key="app").body
        tags = [at for at, byte in enumerate(text) if byte == ord("<") and at > 0]
        documents = [text[:end] for end in RANDOM.sample(range(len(text)), 100)]
        documents += [text[:at] + it + text[at:] for at in tags for it in [b"<X/>", b"\xff"]]
        documents.append(b"<a><?x </ </ ?>" * 4000)
        for document in documents:
            assert cluster.send("PUT", target, document, key="app").code == "MalformedXML", document
    assert_configured(s3)


def test_a_rejected_body_does_not_fail_the_next_request(cluster, s3):
    rules = {"CORSRules": [{**CORS[0], "AllowedOrigins": [ORIGIN] * 2000}]}
    for _ in range(20):
        try:
            s3.put_bucket_cors(**B, CORSConfiguration=rules)
        except s3.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPHeaders"]["connection"] == "close"
        assert_configured(s3)


def test_settings_vanish_with_their_bucket(cluster, s3):
    assert errors(s3, "brief") == ["NoSuchBucket"] * 3
    assert error_of(configure, s3=s3, bucket="brief") == "NoSuchBucket"
    s3.create_bucket(Bucket="brief")
    configure(s3, "brief")
    assert "Contents" not in s3.list_objects_v2(Bucket="brief")
    assert cluster.send("DELETE", "/brief%3Fcors/a", key="admin").code == "NoSuchBucket"
    assert errors(s3, "brief") == [None] * 3
    s3.delete_bucket(Bucket="brief")
    s3.create_bucket(Bucket="brief")
    assert errors(s3, "brief") == MISSING
    assert_configured(s3)


def test_versions(cluster, s3):
    s3.create_bucket(Bucket="versions")
    keys = ["a", "b/1", "b/2", "c &ü", "d"]
    for key in keys:
        s3.put_object(Bucket="versions", Key=key, Body=b"abc")
    paginator, size = s3.get_paginator("list_object_versions"), {"PageSize": 2}
    found = list(paginator.paginate(Bucket="versions", PaginationConfig=size).search("Versions"))
    summary = [(it["Key"], it["VersionId"], it["IsLatest"], it["Size"]) for it in found]
    assert summary == [(key, "null", True, 3) for key in keys]
    pages = paginator.paginate(Bucket="versions", Delimiter="/", PaginationConfig=size)
    grouped = pages.build_full_result()
    assert (len(grouped["Versions"]), grouped["CommonPrefixes"]) == (3, [{"Prefix": "b/"}])
    marker = {"KeyMarker": "a", "VersionIdMarker": "7"}
    assert error_of(s3.list_object_versions, Bucket="versions", **marker) == "InvalidArgument"
    objects = [{"Key": it["Key"], "VersionId": it["VersionId"]} for it in found]
    s3.delete_objects(Bucket="versions", Delete={"Objects": objects})
    s3.delete_bucket(Bucket="versions")


def test_settings_survive_restarts_and_backups(cluster, s3):
    cluster.kill(0, 1, 2)
    assert_configured(cluster.start_serving())
    backup = cluster.root / "backup"
    source = ["--at", cluster.member(0).address, "--passwords", cluster.root / "keys"]
    subprocess.run([SQUALL, "backup", backup, *source], check=True)
    # A restored member starts from a snapshot.
    with FilesCluster(1) as restored:
        place = ["--data", restored.directory, "--members", f"n0={restored.member(0).address}"]
        subprocess.run([SQUALL, "restore", backup, *place], check=True, stdout=subprocess.DEVNULL)
        assert_configured(restored.start_serving())
        assert restored.send("GET", "/mine/public/a").body == b"picture"


def test_a_page_can_read_the_error_without_a_majority(cluster, s3):
    cluster.kill(1, 2)
    response = cluster.send("GET", "/mine/public/a", headers={"Origin": ORIGIN})
    assert (response.status, cors_headers(response)["allow-origin"]) == (503, "*")


with FilesCluster(3) as running:
    admin = running.start_serving()
    admin.create_bucket(**B)
    configure(admin)
    run_tests(globals(), running, admin)

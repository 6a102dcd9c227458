"""Signature Version 4, by default with the default credentials of `squall run files`."""

import hashlib
import hmac
import time

ACCESS_KEY, SECRET = "squall", "squall-secret"
ALGORITHM, PAYLOAD = "AWS4-HMAC-SHA256", "UNSIGNED-PAYLOAD"


def signed_headers(host, method, path, key=ACCESS_KEY, secret=SECRET):
    """Returns the headers for a request whose path has no query and needs no escaping."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    # In alphabetical order, as the canonical request requires.
    headers = {"host": host, "x-amz-content-sha256": PAYLOAD, "x-amz-date": now}
    names, lines = ";".join(headers), [f"{name}:{value}" for name, value in headers.items()]
    canonical = "\n".join([method, path, "", *lines, "", names, PAYLOAD])
    text = "\n".join([ALGORITHM, now, scope, hashlib.sha256(canonical.encode()).hexdigest()])
    digest = f"AWS4{secret}".encode()
    for part in (*scope.split("/"), text):
        digest = hmac.digest(digest, part.encode(), "sha256")
    fields = f"Credential={key}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    return {**headers, "authorization": f"{ALGORITHM} {fields}"}

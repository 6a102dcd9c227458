// Signature Version 4 with the default credentials of `squall run files`.

import { createHash, createHmac } from "node:crypto";

export const TIME = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
export const SCOPE = `${TIME.slice(0, 8)}/us-east-1/s3/aws4_request`;
export const signingKey = SCOPE.split("/").reduce(
  (key, part) => createHmac("sha256", key).update(part).digest(),
  Buffer.from("AWS4squall-secret"),
);

/**
 * Returns a presigned URL that is valid for an hour.
 * @param {string} method
 * @param {string} address
 * @returns {string}
 */
export function presign(method, address) {
  const url = new URL(address);
  const query = url.searchParams;
  query.set("X-Amz-Algorithm", "AWS4-HMAC-SHA256");
  query.set("X-Amz-Credential", `squall/${SCOPE}`);
  query.set("X-Amz-Date", TIME);
  query.set("X-Amz-Expires", "3600");
  query.set("X-Amz-SignedHeaders", "host");
  query.sort();
  const request = [method, url.pathname, query, `host:${url.host}\n`, "host", "UNSIGNED-PAYLOAD"];
  const hash = createHash("sha256").update(request.join("\n")).digest("hex");
  const text = ["AWS4-HMAC-SHA256", TIME, SCOPE, hash].join("\n");
  query.set("X-Amz-Signature", createHmac("sha256", signingKey).update(text).digest("hex"));
  return url.href;
}

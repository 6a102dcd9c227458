// A web application on another origin uses `squall run files`.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { presign, SCOPE, signingKey, TIME } from "./sigv4.js";
import { close, doors, open, scratch, serve, skip } from "./squall.js";

after(close);

/** Serves an empty page, and returns its origin. */
async function application(t) {
  const server = createServer((_, response) => {
    response.setHeader("content-type", "text/html");
    response.end("<!doctype html><h1>Photos</h1>");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** Starts a cluster with the bucket `photos`, and returns the bucket's URL. */
async function bucketFor(t, origin) {
  await serve(t, "run", "files", "--port", "0", "--data", join(scratch, "files"));
  const bucket = `${(await doors())[0]}/photos`;
  const put = (query, body) => fetch(presign("PUT", bucket + query), { method: "PUT", body });
  // Each attempt waits a few seconds for a leader.
  for (let attempt = 0; attempt < 20 && (await put("")).status === 503; attempt++);
  const methods = ["PUT", "POST"].map((method) => `<AllowedMethod>${method}</AllowedMethod>`);
  const cors = `<CORSConfiguration><CORSRule>
    <AllowedOrigin>${origin}</AllowedOrigin>${methods.join("")}
    <AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader>
  </CORSRule></CORSConfiguration>`;
  assert.equal((await put("?cors", cors)).status, 200);
  const Resource = "arn:aws:s3:::photos/public/*";
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource }];
  assert.equal((await put("?policy", JSON.stringify({ Statement }))).status, 204);
  return bucket;
}

/** Returns the fields of a form for pictures of at most 10 kB. */
function presignForm(extra = {}) {
  const fields = {
    "Content-Type": "image/png",
    "x-amz-algorithm": "AWS4-HMAC-SHA256",
    "x-amz-credential": `squall/${SCOPE}`,
    "x-amz-date": TIME,
    ...extra,
  };
  const conditions = [
    { bucket: "photos" },
    ["starts-with", "$key", "public/"],
    ["content-length-range", 1, 10_000],
    ...Object.entries(fields).map(([name, value]) => ({ [name]: value })),
  ];
  const policy = btoa(JSON.stringify({ expiration: new Date(Date.now() + 3_600_000), conditions }));
  const signature = createHmac("sha256", signingKey).update(policy).digest("hex");
  return { key: `public/\${filename}`, ...fields, policy, "x-amz-signature": signature };
}

/** Runs in the page: uploads a picture, by POST if there are fields and by PUT otherwise. */
async function upload({ url, fields, padding = 0 }) {
  const canvas = Object.assign(document.createElement("canvas"), { width: 40, height: 30 });
  const picture = await new Promise((resolve) => canvas.toBlob(resolve));
  const form = new FormData();
  for (const [name, value] of Object.entries(fields ?? {})) form.append(name, value);
  form.append("file", new File([picture, new Uint8Array(padding)], "posted ü.png"));
  const request = fields ? { method: "POST", body: form } : { method: "PUT", body: picture };
  const response = await fetch(url, request);
  const code = /<Code>(\w+)/.exec(await response.text())?.[1] ?? null;
  return [response.status, response.headers.has("etag"), code];
}

/** Runs in the page: shows an image, and returns its width, which is 0 if it does not load. */
async function show(src) {
  const image = document.body.appendChild(Object.assign(new Image(), { src }));
  await image.decode().catch(() => {});
  return image.naturalWidth;
}

test("a page on another origin uploads files and shows a public image", { skip }, async (t) => {
  const origin = await application(t);
  const bucket = await bucketFor(t, origin);
  const page = await open(t, origin, {}, "h1");

  for (const key of ["public/put.png", "private.png"]) {
    const url = presign("PUT", `${bucket}/${key}`);
    assert.deepEqual(await page.evaluate(upload, { url }), [200, true, null]);
  }
  const form = { url: bucket, fields: presignForm() };
  assert.deepEqual(await page.evaluate(upload, form), [204, true, null]);
  assert.equal(await page.evaluate(show, `${bucket}/public/put.png`), 40);
  assert.equal(await page.evaluate(show, `${bucket}/public/posted ü.png`), 40);
  assert.deepEqual(page.troubles, []);

  assert.equal(await page.evaluate(show, `${bucket}/private.png`), 0);
  const tooLarge = await page.evaluate(upload, { ...form, padding: 3_000_000 });
  assert.deepEqual(tooLarge, [400, false, "EntityTooLarge"]);
  const unsigned = await page.evaluate(upload, { url: `${bucket}/public/unsigned.png` });
  assert.deepEqual(unsigned, [403, false, "AccessDenied"]);

  const stranger = await open(t, await application(t), {}, "h1");
  const url = presign("PUT", `${bucket}/public/stranger.png`);
  await assert.rejects(stranger.evaluate(upload, { url }), /Failed to fetch/);
  assert.equal((await fetch(`${bucket}/public/stranger.png`)).status, 404);

  const inputs = Object.entries(presignForm({ success_action_redirect: `${origin}/done` })).map(
    ([name, value]) => `<input type="hidden" name="${name}" value="${value}">`,
  );
  await page.setContent(`<form action="${bucket}" method="post" enctype="multipart/form-data">
    ${inputs.join("")}<input type="file" name="file"><input type="submit" name="submit"></form>`);
  const file = { name: "plain.png", mimeType: "image/png", buffer: Buffer.from("picture") };
  await page.setInputFiles("[name=file]", file);
  await page.click("[name=submit]");
  await page.waitForURL(/\/done\?bucket=photos&key=public%2Fplain\.png&etag=/);
  assert.equal(await (await fetch(`${bucket}/public/plain.png`)).text(), "picture");
});

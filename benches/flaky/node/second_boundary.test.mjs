// A token's timestamps come from two clock readings, which can fall in different seconds.
// With FIXED=1, both timestamps come from one reading.
//
// Modeled on https://github.com/keycloak/keycloak/issues/16232

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { promisify } from "node:util";

const FIXED = process.env.FIXED === "1";

function unixSeconds() {
  return Math.floor(Date.now() / 1000);
}

async function issueToken(subject, lifetimeSeconds) {
  const issuedAt = unixSeconds();
  const nonce = await promisify(randomBytes)(16);
  const expiresAt = (FIXED ? issuedAt : unixSeconds()) + lifetimeSeconds;
  const claims = { subject, nonce: nonce.toString("hex"), issuedAt, expiresAt };
  return Buffer.from(JSON.stringify(claims)).toString("base64url");
}

function decodeToken(token) {
  return JSON.parse(Buffer.from(token, "base64url").toString());
}

test("a token has the requested lifetime", async () => {
  const claims = decodeToken(await issueToken("alice", 3600));
  assert.equal(claims.subject, "alice");
  assert.equal(claims.expiresAt - claims.issuedAt, 3600);
});

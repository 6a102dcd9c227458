// An HTTP client for messages between servers. It needs far less CPU time than fetch does.

import type { LookupAddress } from "node:dns";
import dns from "node:dns/promises";
import http from "node:http";
import type { LookupFunction } from "node:net";
import { json } from "node:stream/consumers";

const IDLE_TIMEOUT_MS = 4000;

// Looking up a stopped container can take seconds, and Node runs only two lookups at a time.
// Requests to one host therefore share a lookup, so that they do not block those to other hosts.
const lookups = new Map<string, Promise<LookupAddress>>();

const lookup: LookupFunction = (host, _options, callback) => {
  const pending = lookups.get(host) ?? dns.lookup(host, 4).finally(() => lookups.delete(host));
  lookups.set(host, pending);
  pending.then(
    ({ address, family }) => callback(null, address, family),
    (error) => callback(error, ""),
  );
};

const agent = new http.Agent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS, family: 4, lookup });

/** Returns the response's status and body. Throws if the connection fails or `timeoutMs` passes. */
export async function postJson(
  url: string,
  body: unknown,
  timeoutMs: number,
): Promise<[number, unknown]> {
  const headers = { "Content-Type": "application/json" };
  const options = { method: "POST", headers, agent, signal: AbortSignal.timeout(timeoutMs) };
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    http.request(url, options, resolve).on("error", reject).end(JSON.stringify(body));
  });
  return [Number(response.statusCode), await json(response)];
}

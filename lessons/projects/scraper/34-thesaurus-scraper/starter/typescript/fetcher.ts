// Sends requests to the web, through WEB_PROXY if it is set.

import http from "node:http";
import { normalize } from "./urls.ts";

const WEB_PROXY = process.env.WEB_PROXY;
export const USER_AGENT = "thesaurus-scraper";

export const FETCH_TIMEOUT_MS = Number(process.env.FETCH_TIMEOUT_MS ?? 2_000);
// The rest of a longer body is ignored.
const MAX_BODY_BYTES = 1024 * 1024;
const REDIRECTS = [301, 302, 303, 307, 308];

/** The request failed, but may succeed later. */
export class FetchError extends Error {}

export type Response = {
  status: number;
  /** The normalized target, if this is a redirect to an http URL. */
  location: string | null;
  isHtml: boolean;
  text: string;
};

/**
 * Sends one request, and ends within FETCH_TIMEOUT_MS. It does not follow redirects.
 * Throws FetchError if there is no response, or its status is 429 or 5xx.
 */
export async function fetchUrl(url: string): Promise<Response> {
  try {
    const reply = await send(url);
    const text = await readBody(reply);
    const status = reply.statusCode ?? 500;
    if (status === 429 || status >= 500) throw new Error(`status ${status}`);
    const target = REDIRECTS.includes(status) && reply.headers.location;
    const isHtml = /^text\/html\b/i.test(reply.headers["content-type"] ?? "");
    return { status, location: target ? normalize(target, url) : null, isHtml, text };
  } catch (error) {
    throw new FetchError((error as Error).message);
  }
}

// Node's global fetch has no option for a proxy.
function send(url: string): Promise<http.IncomingMessage> {
  const options = {
    // A proxy expects the whole URL in place of the path.
    ...(WEB_PROXY ? { path: url } : {}),
    headers: { Host: new URL(url).host, "User-Agent": USER_AGENT },
    signal: AbortSignal.timeout(FETCH_TIMEOUT_MS),
    agent: false,
  };
  return new Promise((resolve, reject) => {
    http.get(WEB_PROXY || url, options, resolve).on("error", reject);
  });
}

async function readBody(reply: http.IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of reply) {
    chunks.push(chunk);
    size += chunk.length;
    if (size >= MAX_BODY_BYTES) break;
  }
  return new TextDecoder().decode(Buffer.concat(chunks).subarray(0, MAX_BODY_BYTES));
}

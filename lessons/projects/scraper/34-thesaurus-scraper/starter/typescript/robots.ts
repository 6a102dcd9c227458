// Downloads and caches each site's robots.txt, as RFC 9309 describes.

import parseRobots from "robots-parser";
import { fetchUrl, USER_AGENT } from "./fetcher.ts";

const DEFAULT_DELAY_MS = 100;
// A site that asks for a longer delay is not crawled at all.
const MAX_DELAY_MS = 60_000;
const MAX_REDIRECTS = 5;
const CACHE_MS = 3_600_000;
// Beyond this, the oldest entry is evicted.
const MAX_CACHED_SITES = 1_000;

type Robots = ReturnType<typeof parseRobots>;

// Caching the download itself lets concurrent callers share one request.
const cache = new Map<string, { expires: number; pending: Promise<Robots> }>();

export type Rule = { allowed: boolean; delayMs: number };

/** Returns the site's rule for this URL. Throws FetchError if robots.txt is unavailable. */
export async function ruleFor(url: string): Promise<Rule> {
  const site = new URL(url).origin;
  let entry = cache.get(site);
  if (!entry || entry.expires < performance.now()) {
    entry = { expires: performance.now() + CACHE_MS, pending: download(site) };
    cache.set(site, entry);
  }
  if (cache.size > MAX_CACHED_SITES) cache.delete([...cache.keys()][0]);
  const robots = await entry.pending.catch((error) => {
    cache.delete(site);
    throw error;
  });
  const seconds = robots.getCrawlDelay(USER_AGENT);
  const delayMs = seconds === undefined ? DEFAULT_DELAY_MS : seconds * 1000;
  if (!(delayMs >= 0 && delayMs <= MAX_DELAY_MS)) return { allowed: false, delayMs: MAX_DELAY_MS };
  return { allowed: robots.isAllowed(url, USER_AGENT) === true, delayMs: Math.round(delayMs) };
}

async function download(site: string): Promise<Robots> {
  const url = `${site}/robots.txt`;
  let response = await fetchUrl(url);
  for (let count = 0; response.location && count < MAX_REDIRECTS; count++) {
    response = await fetchUrl(response.location);
  }
  // A site without the file allows everything.
  return parseRobots(url, response.status === 200 ? response.text : "");
}

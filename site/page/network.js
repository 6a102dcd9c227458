// Distinguishes a file that the site does not have from a failure of the network or the host.

/** The files are small, so a request that takes longer has stalled. */
const TIMEOUT_MS = 30_000;
/** Object stores report a missing file as forbidden. */
const MISSING_STATUSES = [403, 404, 410];

/** Fetches the current version of a script or data file. Returns `null` if there is none.
 * @param {URL} url */
export async function fetchCurrent(url) {
  const response = await fetch(url, { cache: "no-cache", signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (MISSING_STATUSES.includes(response.status)) return null;
  if (!response.ok) throw new Error(`${url}: status ${response.status}`);

  // Some hosts answer a request for a missing file with their front page.
  return response.headers.get("Content-Type")?.startsWith("text/html") ? null : response;
}

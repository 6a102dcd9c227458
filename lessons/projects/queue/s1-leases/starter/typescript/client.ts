// Sends requests to the queue.

const QUEUE_URL = process.env.QUEUE_URL ?? "http://127.0.0.1:3000";

/** There was no usable response. The request may or may not have taken effect. */
export class Unavailable extends Error {}

/** Returns the response's status and JSON body, or throws Unavailable. */
export async function post<T>(path: string, body: object, timeoutMs: number) {
  const request = {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
    // Without a timeout, a lost response would block the caller for minutes.
    signal: AbortSignal.timeout(timeoutMs),
  };
  try {
    const reply = await fetch(QUEUE_URL + path, request);
    const text = await reply.text();
    if (reply.status >= 500) throw new Error(`status ${reply.status}`);
    return { status: reply.status, body: JSON.parse(text || "null") as T & { error?: string } };
  } catch (error) {
    throw new Unavailable(String((error as Error).cause ?? error));
  }
}

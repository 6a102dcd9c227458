// Messages between servers. Each is a request to POST /internal/NAME with a JSON body.

import { MEMBERS } from "./config.ts";
import { postJson } from "./http_client.ts";

/** The function that handles each type of incoming message. Its result is the response. */
export const handlers = new Map<string, (message: never) => Promise<object>>();

/** The call failed. The other server may or may not have handled the message. */
export class NoResponse extends Error {}

/**
 * Runs the handler `name` on another server and returns its result. Never retries.
 * Throws NoResponse if the connection fails or `timeoutMs` passes.
 */
export async function call<T>(
  server: string,
  name: string,
  message: object,
  timeoutMs: number,
): Promise<T> {
  try {
    const url = `http://${MEMBERS.get(server)}/internal/${name}`;
    const [status, body] = await postJson(url, message, timeoutMs);
    if (status !== 200) throw new Error(`status ${status}`);
    return body as T;
  } catch (cause) {
    throw new NoResponse(`no response from ${server}`, { cause });
  }
}

// The engine of `squall learn --web`: the installed binary and the learner's real files.

/** @import { DoneEvent, Engine, EngineEvent, Session } from "./protocol.js" */

import { readStored, writeStored } from "./stored.js";

const KEY_ENTRY = "squall-key";
/** The longest time until a visible page notices a change by another editor. */
const POLL_MS = 1_000;
/** A suspended server accepts connections, but never responds. */
const TIMEOUT_MS = 15_000;
/** Browsers finish a request after its page has closed only if it has less than 64 KiB. */
const KEEPALIVE_BYTES_MAX = 60_000;

const NO_KEY = "To edit and run code, open the full URL that squall learn --web printed.";
const NO_SERVER =
  "squall is not responding. Run squall learn --web again, and open the URL that it prints.";

/** The key, if the browser has refused to store it. @type {string | null} */
let unstoredKey = null;

/** @returns {Engine} */
export function createEngine() {
  takeKey();
  addEventListener("hashchange", takeKey);

  return {
    open: (lesson) => fetchJson(`files/${lesson}`),
    save(lesson, _language, change) {
      const body = new Blob([JSON.stringify(change)], { type: "application/json" });
      const keepalive = document.hidden && body.size < KEEPALIVE_BYTES_MAX;
      return fetchJson(`files/${lesson}`, { method: "PUT", body, keepalive });
    },
    versions: (lesson) => ({
      read: () => fetchJson(`versions/${lesson}`),
      change(change) {
        const body = new Blob([JSON.stringify(change)], { type: "application/json" });
        return fetchJson(`versions/${lesson}`, { method: "POST", body });
      },
    }),
    progress: () => fetchJson("progress"),
    watch(listener) {
      const poll = () => {
        if (!document.hidden) listener();
      };
      setInterval(poll, POLL_MS);
      document.addEventListener("visibilitychange", poll);
    },
    connect: connector(),
    connectFigures: connector(),
  };
}

/** Removes the key from the address, so that a copied link does not contain it. */
function takeKey() {
  const key = /^#key=([\w-]+)$/.exec(location.hash)?.[1];
  if (!key) return;
  unstoredKey = writeStored(KEY_ENTRY, key) ? null : key;
  history.replaceState(null, "", location.pathname + location.search);
}

/** Reads the key each time, since another tab may have stored that of a restarted server.
 * @param {string} path */
function apiUrl(path) {
  const key = unstoredKey ?? readStored(KEY_ENTRY);
  if (!key) throw new Error(NO_KEY);
  return new URL(`api/${path}?key=${key}`, import.meta.url).href;
}

/** @param {string} path @param {RequestInit} [options] */
async function fetchJson(path, options) {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch(apiUrl(path), { ...options, signal }).catch(() => null);
  if (!response) throw new Error(NO_SERVER);
  if (!response.ok) throw new Error((await response.text()) || response.statusText);
  return response.json();
}

/** Returns a function that replaces the previous session with a new one. */
function connector() {
  /** @type {Session | undefined} */
  let session;
  return () => {
    session?.stop();
    session = new SocketSession();
    return session;
  };
}

/** The server runs a process for as long as the socket is open. @implements {Session} */
class SocketSession {
  #socket = new WebSocket(apiUrl("engine").replace(/^http/, "ws"));
  #opened = new Promise((resolve) => this.#socket.addEventListener("open", resolve));
  /** The unanswered requests, oldest first.
   * @type {{ resolve(done: DoneEvent): void, reject(error: unknown): void,
   *   onEvent?(event: EngineEvent): void }[]} */
  #pending = [];
  /** The reason why the session has ended. @type {unknown} */
  #error = null;

  constructor() {
    this.#socket.addEventListener("message", ({ data }) => this.#receive(JSON.parse(data)));
    this.#socket.addEventListener("close", () => {
      if (this.#error) return;
      // A WebSocket does not reveal why it was refused, but an ordinary request does.
      fetchJson("progress").then(
        () => this.#end(new Error("squall exited unexpectedly. Try again.")),
        (error) => this.#end(error),
      );
    });
  }

  /** @type {Session["request"]} */
  request(request, onEvent) {
    if (this.#error) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#pending.push({ resolve, reject, onEvent });
      this.#opened.then(() => this.#socket.send(JSON.stringify(request)));
    });
  }

  stop() {
    this.#end(new DOMException("Stopped.", "AbortError"));
    this.#socket.close();
  }

  /** @param {EngineEvent} event */
  #receive(event) {
    if (event.type === "done") this.#pending.shift()?.resolve(event);
    else if (event.type === "error") this.#pending.shift()?.reject(new Error(event.message));
    else this.#pending[0]?.onEvent?.(event);
  }

  /** @param {unknown} error */
  #end(error) {
    this.#error ??= error;
    for (const { reject } of this.#pending.splice(0)) reject(this.#error);
  }
}

// Runs the engine for code that somebody else wrote.
//
// A program can reach JavaScript from its interpreter, so the worker as a whole is untrusted. It
// starts from a sandboxed frame, whose origin has no storage, and it inherits the frame's content
// security policy, which allows no connection. The page therefore supplies the engine's files.

import { MANIFEST_FILE } from "../../offline/names.js";
import { fetchCurrent } from "../network.js";
import { FRAME_HTML, SANDBOX_WORKER_FILE } from "./frame.js";

/** @import { EngineEvent } from "../../../course/learn/ui/protocol.d.ts" */
/** @import { Manifest } from "../../offline/names.js" */
/** @typedef {Map<string, ArrayBuffer>} EngineFiles */

const UNAVAILABLE = "Cannot load squall or its interpreter. Check your connection, and try again.";

/** Downloads the engine and one interpreter.
 * @param {URL} siteUrl @param {string} language @param {(event: EngineEvent) => void} onEvent
 * @returns {Promise<EngineFiles>} */
export async function downloadEngine(siteUrl, language, onEvent) {
  try {
    /** @type {Manifest} */
    const manifest = await (await fetchCurrent(new URL(MANIFEST_FILE, siteUrl)))?.json();
    const files = manifest.engine.filter((file) => !file.language || file.language === language);
    const total = files.reduce((sum, { size = 0 }) => sum + size, 0);
    let loaded = 0;
    onEvent({ type: "loading", name: "squall", loaded, total });

    const downloads = files.map(async ({ path, size }) => {
      const bytes = await (await fetch(new URL(path, siteUrl))).arrayBuffer();
      if (bytes.byteLength !== size) throw new Error(`${path} has the wrong size`);

      loaded += size;
      onEvent({ type: "loading", name: "squall", loaded, total });
      return /** @type {const} */ ([path.slice(path.lastIndexOf("/") + 1), bytes]);
    });
    return new Map(await Promise.all(downloads));
  } catch (cause) {
    throw new Error(UNAVAILABLE, { cause });
  }
}

/** The part of a `Worker` that a `Supervisor` uses. */
export class SandboxedWorker {
  /** @type {Worker["onmessage"]} */
  onmessage = null;
  /** The frame reports errors as messages. @type {Worker["onerror"]} */
  onerror = null;
  #frame = document.createElement("iframe");
  #channel = new MessageChannel();
  /** The first job carries these files. @type {EngineFiles | undefined} */
  #files;

  /** @param {EngineFiles} files */
  constructor(files) {
    this.#files = files;
    const { port1, port2 } = this.#channel;
    port1.onmessage = (event) => this.onmessage?.call(/** @type {never} */ (this), event);

    // Without `allow-same-origin`, the frame has an opaque origin, which only "*" matches.
    const source = new TextDecoder().decode(files.get(SANDBOX_WORKER_FILE));
    const start = () => this.#frame.contentWindow?.postMessage(source, "*", [port2]);
    this.#frame.setAttribute("sandbox", "allow-scripts");
    this.#frame.hidden = true;
    this.#frame.srcdoc = FRAME_HTML;
    this.#frame.addEventListener("load", start, { once: true });
    document.body.append(this.#frame);
  }

  /** The port keeps the job until the frame has loaded. @param {object} job */
  postMessage(job) {
    this.#channel.port1.postMessage({ ...job, engineFiles: this.#files });
    this.#files = undefined;
  }

  /** A worker ends with the document that owns it. */
  terminate() {
    this.#channel.port1.close();
    this.#frame.remove();
  }
}

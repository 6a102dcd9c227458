// The format of a link that asks for help. Its fragment is the format's version, a dot, and a
// `HelpRequest` as JSON, compressed with gzip and encoded with base64url. Links are kept in chats
// and forums, so every version must remain readable.

/**
 * @typedef {object} Failure
 * @property {number | null} star
 * @property {string} verdict
 * @property {string | null} rule
 * @property {string | null} why
 * @property {string | null} hash
 *
 * @typedef {object} HelpRequest
 * @property {string} lesson
 * @property {string} language
 * @property {string | null} line The lesson's command, or `null` for a plain check.
 * @property {{ name: string, text: string }[]} files The learner's files, without the library.
 * @property {Failure} failure
 */

const VERSION = 1;
/** Browsers and most forums accept this length. The longest sample solution needs a fifth of it. */
export const FRAGMENT_CHARS_MAX = 32_000;
/** A short fragment could otherwise expand to 24 MB. */
export const REQUEST_BYTES_MAX = 256 << 10;
const FILES_MAX = 100;
/** A relative path in which no component starts with a dot. */
const FILE_NAME = /^[^./\\\p{Cc}][^/\\\p{Cc}]*(\/[^./\\\p{Cc}][^/\\\p{Cc}]*)*$/u;

const MESSAGES = {
  empty: "This link has no code. Copy the whole link, including everything after the #.",
  damaged:
    "This link is incomplete or damaged. Some chat programs cut long links, so ask the sender " +
    "to send it in a file.",
  newer: "A newer version of this site made this link. Reload the page, or try again later.",
  large: "The code is too large for a link. Download it from Your work, and send that file.",
};

/** @param {HelpRequest} request */
export async function encodeHelpRequest(request) {
  const json = new Blob([JSON.stringify(request)]);
  if (json.size > REQUEST_BYTES_MAX || request.files.length > FILES_MAX) {
    throw new Error(MESSAGES.large);
  }

  const bytes = await readBounded(json.stream().pipeThrough(new CompressionStream("gzip")));
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  const encoded = base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  const fragment = `${VERSION}.${encoded}`;
  if (fragment.length > FRAGMENT_CHARS_MAX) throw new Error(MESSAGES.large);
  return fragment;
}

/** @param {string} fragment without the `#` @returns {Promise<HelpRequest>} */
export async function decodeHelpRequest(fragment) {
  // Mail programs wrap and quote long lines, and the end of a sentence may join the link.
  const text = fragment.replace(/%(09|0A|0D|20|22|3E)|[\s>"]/gi, "").replace(/[.,;:!?')\]]+$/, "");
  if (!text) throw new Error(MESSAGES.empty);
  if (text.length > FRAGMENT_CHARS_MAX) throw new Error(MESSAGES.large);

  const [, version, encoded] = text.match(/^(\d+)\.(.*)$/) ?? [];
  if (Number(version) > VERSION) throw new Error(MESSAGES.newer);

  const request = await decodeJson(encoded ?? "").catch((cause) => {
    throw new Error(cause instanceof RangeError ? MESSAGES.large : MESSAGES.damaged, { cause });
  });
  if (!isHelpRequest(request)) throw new Error(MESSAGES.damaged);
  return request;
}

/** gzip's checksum detects a link that was cut or changed. @param {string} encoded */
async function decodeJson(encoded) {
  const binary = atob(encoded.replaceAll("-", "+").replaceAll("_", "/"));
  const compressed = new Blob([Uint8Array.from(binary, (char) => char.charCodeAt(0))]);
  const bytes = await readBounded(compressed.stream().pipeThrough(new DecompressionStream("gzip")));
  return JSON.parse(new TextDecoder().decode(bytes));
}

/** @param {ReadableStream<Uint8Array<ArrayBuffer>>} stream */
async function readBounded(stream) {
  const reader = stream.getReader();
  const chunks = [];
  let size = 0;
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    size += read.value.length;
    if (size > REQUEST_BYTES_MAX) throw new RangeError("the data exceeds its limit");
    chunks.push(read.value);
  }
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}

/** @param {HelpRequest | null} request is not yet known to have that type */
function isHelpRequest(request) {
  if (!request?.failure || !Array.isArray(request.files)) return false;
  const { lesson, language, line, files, failure } = request;
  const isText = (/** @type {unknown} */ value) => typeof value === "string";

  // A second file of one name would run in place of the one that the reader sees.
  const names = new Set(files.map((file) => file?.name));
  const hasFiles = files.length > 0 && files.length <= FILES_MAX && names.size === files.length;
  return (
    hasFiles &&
    files.every((file) => isText(file?.name) && isText(file.text) && FILE_NAME.test(file.name)) &&
    [lesson, language, failure.verdict].every(isText) &&
    [line, failure.rule, failure.why, failure.hash].every(
      (text) => text === null || isText(text),
    ) &&
    (failure.star === null || Number.isInteger(failure.star))
  );
}

// `TextEncoder` and `TextDecoder`, for UTF-8.

import { addUnsupported, callHost, isUtf8, toData, unsupported } from "../internals.js";

const SEQUENCE_BYTES_MAX = 4;

class TextEncoder {
  encoding = "utf-8";

  encode(text = "") {
    return callHost("encode", String(text));
  }
}
addUnsupported(TextEncoder.prototype, "TextEncoder.", "encodeInto");

class TextDecoder {
  encoding = "utf-8";
  /** The start of a character whose other bytes are in the next chunk. */
  #pending = new Uint8Array();
  #isAtStart = true;

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    if (!isUtf8(label.toLowerCase())) unsupported(`TextDecoder for ${label}`);
    this.fatal = fatal;
    this.ignoreBOM = ignoreBOM;
  }

  /** @param {ArrayBuffer | ArrayBufferView} input */
  decode(input = new Uint8Array(), { stream = false } = {}) {
    const chunk = input instanceof ArrayBuffer ? new Uint8Array(input) : toData(input);
    const all = Buffer.concat([this.#pending, /** @type {Uint8Array} */ (chunk)]);
    const bytes = stream ? all.subarray(0, completeLength(all)) : all;
    this.#pending = all.subarray(bytes.length);

    const text = callHost("decode", bytes);
    if (this.fatal && !Buffer.from(text).equals(bytes)) {
      throw new TypeError("The encoded data was not valid for encoding utf-8");
    }

    const dropsMark = this.#isAtStart && !this.ignoreBOM;
    this.#isAtStart = !stream || (this.#isAtStart && text === "");
    return dropsMark ? text.replace(/^\uFEFF/, "") : text;
  }
}

/** Returns the length without an incomplete last character. @param {Uint8Array} bytes */
function completeLength(bytes) {
  for (let tail = 1; tail < SEQUENCE_BYTES_MAX && tail <= bytes.length; tail++) {
    // A continuation byte has one leading 1 bit. A first byte has one for each byte.
    const leadingOnes = Math.clz32(~(bytes[bytes.length - tail] << 24));
    if (leadingOnes !== 1) return leadingOnes > tail ? bytes.length - tail : bytes.length;
  }
  return bytes.length;
}

export default { TextEncoder, TextDecoder };

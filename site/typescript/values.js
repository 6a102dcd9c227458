// Copies values between the worker and a QuickJS instance. A handle is the address of a value.

/** @typedef {ReturnType<import("quickjs-wasi").QuickJS["_getExports"]>} Exports */

const WORD_BYTES = 4;
/** The most words that a call passes or returns through memory. */
const SCRATCH_WORDS = 4;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export class Values {
  #api;
  #memory = new Uint8Array();
  #words = new Uint32Array();
  /** The address of a buffer for argument lists and output parameters. */
  #scratch;

  /** @param {Exports} api a new instance, so that all instances get the same scratch address */
  constructor(api) {
    this.#api = api;
    this.#scratch = api.wasm_malloc(SCRATCH_WORDS * WORD_BYTES);
  }

  get memory() {
    // A view becomes empty when the memory grows.
    if (this.#memory.length === 0) this.#memory = new Uint8Array(this.#api.memory.buffer);
    return this.#memory;
  }

  get #memoryWords() {
    if (this.#words.length === 0) this.#words = new Uint32Array(this.#api.memory.buffer);
    return this.#words;
  }

  /** @param {number} address */
  readWord(address, index = 0) {
    return this.#memoryWords[address / WORD_BYTES + index];
  }

  /** Returns the address. @param {number[]} words */
  writeWords(words, address = this.#scratch) {
    this.#memoryWords.set(words, address / WORD_BYTES);
    return address;
  }

  /** @param {number} address */
  readText(address, length = this.memory.indexOf(0, address) - address) {
    return decoder.decode(this.memory.subarray(address, address + length));
  }

  /** Returns a NUL-terminated copy, which the caller must free.
   * @param {string | Uint8Array} data */
  allocate(data) {
    const bytes = typeof data === "string" ? encoder.encode(data) : data;
    const address = this.#api.wasm_malloc(bytes.length + 1);
    if (address === 0) throw new Error("out of memory");

    this.memory.set(bytes, address);
    this.memory[address + bytes.length] = 0;
    return { address, length: bytes.length };
  }

  /**
   * Calls `use` with a temporary copy of `data`.
   * @template T
   * @param {string | Uint8Array} data @param {(address: number, length: number) => T} use
   */
  withCopy(data, use) {
    const { address, length } = this.allocate(data);
    const result = use(address, length);
    this.#api.wasm_free(address);
    return result;
  }

  /** Returns a new handle. @param {unknown} value @returns {number} */
  toGuest(value) {
    const api = this.#api;
    if (value === undefined) return api.qjs_get_undefined();
    if (typeof value === "string") return this.withCopy(value, api.qjs_new_string);
    if (typeof value === "number") return api.qjs_new_number(value);
    if (typeof value === "boolean") return value ? api.qjs_get_true() : api.qjs_get_false();
    if (value instanceof Uint8Array) return this.withCopy(value, api.qjs_new_uint8_array);

    const object = Array.isArray(value) ? api.qjs_new_array() : api.qjs_new_object();
    return this.assign(object, Object(value));
  }

  /** Sets properties, and returns `object`. @param {number} object @param {object} properties */
  assign(object, properties) {
    for (const [name, value] of Object.entries(properties)) {
      const handle = this.toGuest(value);
      this.withCopy(name, (key) => this.#api.qjs_set_prop_string(object, key, handle));
      this.#api.qjs_free_value(handle);
    }
    return object;
  }

  /** Converts a number, a string or bytes. Other values are `undefined`. @param {number} handle */
  toHost(handle) {
    const api = this.#api;
    if (api.qjs_is_number(handle)) return api.qjs_get_float64(handle);
    if (api.qjs_is_string(handle)) return this.stringify(handle);
    if (!api.qjs_is_object(handle)) return undefined;

    const address = api.qjs_get_bytes(handle, this.#scratch, this.#scratch + WORD_BYTES);
    const hasFailed = this.readWord(this.#scratch, 1) !== 0;
    if (hasFailed) return undefined;
    return this.memory.slice(address, address + this.readWord(this.#scratch));
  }

  /** @param {number} handle */
  stringify(handle) {
    const address = this.#api.qjs_get_string_len(handle, this.#scratch);
    if (address === 0) throw new Error("out of memory");

    const text = this.readText(address, this.readWord(this.#scratch));
    this.#api.qjs_free_cstring(address);
    return text;
  }
}

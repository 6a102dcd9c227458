// Inserts text into a source file, and maps the resulting columns back.
"use strict";

/** @typedef {{ offset: number, text: string }} Insertion */

class Edits {
  /** @type {Insertion[]} */
  #insertions = [];
  #lineStarts = [0];
  #code;

  /** @param {string} code */
  constructor(code) {
    this.#code = code;
    for (const match of code.matchAll(/\r\n|[\r\n\u2028\u2029]/g)) {
      this.#lineStarts.push(match.index + match[0].length);
    }
  }

  /** Adds text without line breaks, after any earlier insertion at the same offset. The caller may
   * change the text until `apply`. @param {number} offset */
  insert(offset, text = "") {
    const insertion = { offset, text };
    this.#insertions.push(insertion);
    return insertion;
  }

  apply() {
    this.#insertions = this.#insertions.filter(({ text }) => text);
    this.#insertions.sort((left, right) => left.offset - right.offset);

    let result = "";
    let copied = 0;
    for (const { offset, text } of this.#insertions) {
      result += this.#code.slice(copied, offset) + text;
      copied = offset;
    }
    return result + this.#code.slice(copied);
  }

  /** Converts a column of the result of `apply`. Lines and columns start at 1.
   * @param {number} line @param {number} column */
  originalColumn(line, column) {
    const start = this.#lineStarts[line - 1] ?? this.#code.length;
    let position = start + column - 1;
    for (const { offset, text } of this.#insertions) {
      if (offset > position) break;
      if (offset >= start) position = Math.max(offset, position - text.length);
    }
    return position - start + 1;
  }
}

module.exports.Edits = Edits;

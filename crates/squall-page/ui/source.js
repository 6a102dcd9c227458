// Where the run comes from: the server, the lesson around this page, or the data in this very file.

import { $ } from './dom.js';

/**
 * @typedef {{ kind: string, workload: string, cluster?: string, seed?: string, clock?: string,
 *   command?: string, can?: string[], functions?: string[], addresses?: string[],
 *   table?: string, keyed?: boolean, hint?: string, panel?: string, intro?: Intro,
 *   opening?: number | null, resume?: number | null,
 *   sources?: import('./debugger/types.js').ServerStory['sources'] | null,
 *   debugger?: boolean | import('./debugger/types.js').SavedAnswers }} About
 * @typedef {{ title?: string, premise?: string, conclusion?: string,
 *   links?: { label: string, href: string }[], back?: string }} Intro
 * @typedef {{ word?: string, text?: string, class?: string, meaning?: string, advice?: string,
 *   promise?: string, node?: string, code?: string, ops?: number[],
 *   promises?: { name: string, verdict: string }[],
 *   needed?: { all: string[], kept: number[] }, counts?: Record<string, number>,
 *   sequence?: { steps: import('./sequence.js').SequenceStep[], lanes?: string[] },
 *   changed?: boolean,
 *   hunted?: boolean, stale?: boolean,
 *   load?: number, finished?: { word: string, text: string } }} Verdict
 * @typedef {{ about?: About, branch: number, keep: number, end: number, over: boolean,
 *   verdict: Verdict | null }} Head
 */

/** Letters of rows that are read at once: what is read is forgotten before it costs anything. */
const PIECE = 1 << 20;

const key = new URLSearchParams(location.search).get('key');
/** A lesson puts this function on its frame, which is visible only within the same origin.
 * @type {((request: object) => Promise<string>) | undefined} */
const askLesson = /** @type {any} */ (window.frameElement)?.askLesson;
export const isEmbedded = askLesson !== undefined;
/** Whether this page may do something to the cluster. */
export const mayAct = key !== null || isEmbedded;

/** What has happened, as it arrives. Each row is a line, and the rows come last. */
export class Look {
  /** @param {ReadableStream} bytes */
  constructor(bytes) {
    this.reader = bytes.pipeThrough(new TextDecoderStream()).getReader();
    this.text = '';
    this.hasArrived = false;
    this.head = /** @type {Head} */ ({});
  }

  /** Waits for this many letters that end some row, or for the end. @param {number} letters */
  async arrive(letters = PIECE) {
    const parts = [this.text];
    let { length } = this.text;
    while (!this.hasArrived && (length < letters || !parts[parts.length - 1].includes('\n'))) {
      const { done, value = '' } = await this.reader.read();
      parts.push(value);
      length += value.length;
      this.hasArrived = done;
    }
    this.text = parts.join('');
  }

  /** Reads what stands before the rows. */
  async begin() {
    await this.arrive();
    const end = this.text.indexOf('"rows":[') + 8;
    this.head = JSON.parse(`${this.text.slice(0, end)}]}`);
    this.text = this.text.slice(end);
    return this;
  }

  /** Whether there are more rows. */
  get isMore() {
    return !this.hasArrived || this.text.length > 2;
  }

  /** The next rows. @returns {any[][]} */
  next() {
    const { text } = this;
    let end = text.indexOf('\n', PIECE);
    if (end < 0 && !this.hasArrived) end = text.lastIndexOf('\n');
    this.text = end < 0 ? '' : text.slice(end);
    // A piece ends with a comma, the last one with all that is open.
    return JSON.parse(`[${end < 0 ? text.slice(0, -1) : `${text.slice(0, end - 1)}]`}`);
  }
}

/** @param {string} text */
function unpack(text) {
  const letters = atob(text);
  // A function for each letter would take longer than all the rest.
  const bytes = new Uint8Array(letters.length);
  for (let i = 0; i < letters.length; i++) bytes[i] = letters.charCodeAt(i);
  return new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate-raw'));
}

/** What has happened since the page has last asked.
 * @param {number} branch @param {number} rows how many it has
 * @param {number} until the moment that it shows soon, µs */
export async function ask(branch, rows, until) {
  const kept = $('#kept');
  if (kept) return new Look(unpack(kept.textContent)).begin();
  if (askLesson) {
    const text = await askLesson({ type: 'rows', branch, rows, until: Math.ceil(until) });
    return new Look(new Blob([text]).stream()).begin();
  }
  const query = `branch=${branch}&rows=${rows}&until=${Math.ceil(until)}`;
  const answer = await fetch(`rows?${query}`, { headers: { 'x-squall-key': key ?? '' } });
  if (!answer.ok || !answer.body) throw new Error(await answer.text());
  return new Look(answer.body).begin();
}

/** Does what these words say, at this time of the run (µs; `null`: now). Returns a sentence.
 * @param {string} words @param {number | null} at @returns {Promise<string>} */
export async function post(words, at) {
  const action = { at: at === null ? null : Math.round(at), words };
  if (askLesson) return (await askLesson({ type: 'act', ...action })).trim();
  const answer = await fetch('/act', {
    method: 'POST',
    headers: { 'x-squall-key': key ?? '' },
    body: JSON.stringify(action),
  });
  const text = (await answer.text()).trim();
  if (!answer.ok) throw new Error(text);
  return text;
}

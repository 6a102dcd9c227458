// Time: who led, which faults were in force, where it broke.

import { $, html, icon, set, changed, seconds, cut, sizeOf } from './dom.js';
import { currentSpeed, isPast, page } from './moment.js';
import { placeAt, timeOf } from './run.js';
import { faultText } from './words.js';

export const slider = $('#slider');
const track = $('#track');
const BAND = 18;
/** What finds no place in so many rows is drawn over the last one, without its text. */
const ROWS_MAX = 4;
const ROWS_NARROW = 2;
/** The style sheet's breakpoint for short windows, in pixels. */
const SHORT_WINDOW = 896;
const SPANS_MAX = 300;
/** Of real members, the last minutes are shown. */
const LIVE_US = 120e6;
const STEPS = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600];

/** @typedef {{ kind: string, text?: any, title?: string, from: number, to?: number, row?: number
 * }} Span */

/** Puts spans into rows so that none hides another one's text.
 * @param {Span[]} spans @param {number} scale µs for a pixel @param {number} most rows */
function pack(spans, scale, most) {
  /** @type {number[]} */
  const ends = [];
  const packed = spans.map((span) => {
    const free = ends.findIndex((end) => end <= span.from);
    const isFull = free < 0 && ends.length === most;
    const row = isFull ? most - 1 : free < 0 ? ends.length : free;
    ends[row] = Math.max(
      span.to ?? 0,
      isFull ? ends[row] : span.from + (span.text.length * 7 + 10) * scale,
    );
    return { ...span, row, text: isFull ? '' : span.text };
  });
  return { packed, count: ends.length };
}

/** Returns the number of rows for leaders, and for faults. A short window must leave room for the
 * counterexample. @param {number} width */
function rowsMax(width) {
  const { broken } = page;
  if (width < 500) return ROWS_NARROW;
  if (!broken || innerHeight > SHORT_WINDOW) return ROWS_MAX;
  return broken.ops.length > 4 ? ROWS_NARROW : ROWS_MAX - 1;
}

export function showTime() {
  const { run, t, head, end, playing, kept, about, broken } = page;
  const isView = about.kind === 'view';
  const width = sizeOf(track).width;
  const isWhole = isView || page.isOld || page.tour?.run === run;
  const length = isWhole ? end : Math.max(3e6, Math.ceil(head / 1e6 + 0.7) * 1e6);
  const begin = about.kind === 'run' ? Math.max(0, length - LIVE_US) : 0;
  const seen = Math.round(head / Math.max(1e4, (length - begin) / 400));
  if (changed(slider, run, seen, length, width, rowsMax(width), page.version, broken))
    drawSpans(begin, length, width);
  slider.value = t;
  const event = run.events[placeAt(run.events, t, timeOf)];
  if (!playing) set(slider, { 'aria-valuetext': `${seconds(run.clock(t))}. ${event?.text ?? ''}` });
  $('#now').textContent = seconds(run.clock(t));
  const speed = currentSpeed();
  if (changed(currentSpeed, speed)) {
    const factor = speed > 1 ? `${Math.round(speed)}×` : `1/${Math.round(1 / speed)}`;
    const text = speed > 2 / 3 && speed < 1.5 ? ['real', ' time'] : [factor, ' speed'];
    $('#speed').replaceChildren(text[0], html('span.wide', text[1]));
  }
  if (changed(track, playing)) {
    set($('[data-do=play]'), { 'aria-label': playing ? 'Pause' : 'Play' });
    set($('[data-do=play] use'), { href: playing ? '#pause' : '#play' });
  }
  $('[data-do=latest]').hidden = isView || (t > head - 1 && (page.isOver || !isPast()));
  $('[data-do=return]').hidden = !kept;
  $('[data-do=return]').textContent = page.isOld
    ? 'Back to the new timeline'
    : 'Back to the old timeline';
}

/** @param {number} begin @param {number} end @param {number} width */
function drawSpans(begin, end, width) {
  const { run, head, broken } = page;
  const length = Math.max(1, end - begin);
  set(slider, { min: begin, max: end, step: 1 });
  const isSeen = (/** @type {{ from: number, to: number }} */ span) =>
    span.from <= head && span.to > begin;
  const leads = run.leads
    .filter(isSeen)
    .slice(-SPANS_MAX)
    .map(({ node, term, from, to }) => {
      const name = run.actors[node].name;
      const title = `${name} leads in term ${term}`;
      return { kind: 'leads', text: `${name} · term ${term}`, title, from, to };
    });
  const faults = run.faults
    .filter(isSeen)
    .slice(-SPANS_MAX)
    .map((fault) => ({
      kind: 'fault',
      text: cut(faultText(fault), 36),
      title: `${fault.what} ${fault.whom}`,
      from: fault.from,
      to: fault.to,
    }));
  /** @type {Span[]} */
  const marks = [{ kind: 'unseen', from: head }];
  const step =
    STEPS.find(
      (seconds) =>
        run.shown(run.clock(begin) + seconds * 1e6) - begin > (length / width) * 55 &&
        (run.clock(end) - run.clock(begin)) / seconds / 1e6 < width / 60,
    ) ?? 7200;
  let last = -Infinity;
  for (let i = Math.ceil(run.clock(begin) / step / 1e6); i * step * 1e6 < run.clock(end); i++) {
    const from = run.shown(i * step * 1e6);
    if (from - last < (length / width) * 45 || end - from < (length / width) * 30) continue;
    last = from;
    marks.push({ kind: 'tick', text: `${Number((i * step).toFixed(1))} s`, from });
  }
  let top = 0;
  for (const band of [leads, faults]) {
    const { packed, count } = pack(
      // What began before the part that is seen has its text at the left end of that.
      band
        .map((span) => ({ ...span, from: Math.max(begin, span.from) }))
        .sort((a, b) => a.from - b.from),
      length / width,
      rowsMax(width),
    );
    for (const span of packed) marks.push({ ...span, row: span.row + top });
    top += count;
  }
  if (broken && broken.t <= head)
    marks.push({ kind: 'breaks', text: icon('broken'), from: broken.t });
  $('#spans').replaceChildren(
    ...marks.map(({ kind, text = '', title, from, to = from, row }) => {
      const span = html(`span.${kind}`, text);
      const [left, right] = [Math.max(begin, from), Math.min(to, head)];
      if (title) span.title = title;
      span.style.left = `${((left - begin) / length) * 100}%`;
      if (to > from) span.style.width = `${(Math.max(0, right - left) / length) * 100}%`;
      if (row !== undefined) span.style.top = `${row * BAND}px`;
      return span;
    }),
  );
  // What is disturbed by hand needs room: the page should not move under the pointer.
  const isFixed = page.about.kind === 'view' || page.tour?.run === run;
  const reserved = isFixed ? Math.min(1, run.faults.length + run.leads.length) : 3;
  track.style.height = `${Math.max(reserved, top) * BAND + 20}px`;
}

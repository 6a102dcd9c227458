// Space and time: a lane for each node, a slanted line for each message. Only what is in sight is
// looked at; where lines would cover each other, their density is drawn instead.

import { $, changed, cut, set, sizeOf } from './dom.js';
import { currentSpeed, page, go, seenBroken, tourPace } from './moment.js';
import { placeAt, timeOf } from './run.js';
import { CLIENTS, REPLY, askedText, clientOf, requestText } from './words.js';

export const space = $('#space');
const context = space.getContext('2d');
/** Set as rarely as possible: the browser computes all styles for it. */
const FONT = '12px system-ui, sans-serif';
const GUTTER = 56;
const REQUEST_ROWS = 3;
const REQUEST_HEIGHT = 18;
const TOP = REQUEST_ROWS * REQUEST_HEIGHT + 6;
/** The row of requests that find no place. */
const HIDDEN = 255;
/** More messages in sight than these are drawn as density. */
const LINES_MAX = 4_000;
/** Lines of more messages than these are thin. */
const THIN_FROM = 500;
/** Of more messages than these, every second, third … is counted. */
const COUNTED_MAX = 200_000;
/** Pixels that share a density. */
const BUCKET = 3;
/** During a tour, the diagram spans this much screen time, and at least this much of the run. */
const TOUR_SPAN_US = 6_000_000;
const TOUR_SPAN_MIN_US = 400_000;

/** Colours by the names of the style sheet. @type {Record<string, string>} */
let colours = {};
/** Rows of the requests, by their numbers. */
let rowsOf = new Uint8Array(0);

const COLOURS = 'ink soft mid line card blue red green orange pink fault'.split(' ');
const OF_KIND = ['pink', 'blue', 'orange', 'mid'];
const OF_RESULT = /** @type {Record<string, string>} */ ({
  ok: 'green',
  fail: 'pink',
  info: 'orange',
  open: 'orange',
});

/** Reads the colours again: light or dark. */
export function readColours() {
  const probe = $('#probe');
  colours = Object.fromEntries(
    COLOURS.map((name) => {
      probe.style.color = `var(--${name})`;
      return [name, getComputedStyle(probe).color];
    }),
  );
  changed(space);
}

export function showLanes() {
  const { run, t, head, playing, version } = page;
  const width = sizeOf(space).width - GUTTER;
  const { height } = sizeOf(space);
  const tourSpeed = tourPace() && currentSpeed();
  if (changed(tourPace, tourSpeed) && tourSpeed) {
    // A fixed span would flicker while a tour fast-forwards.
    page.span = Math.max(TOUR_SPAN_MIN_US, tourSpeed * TOUR_SPAN_US);
    page.left = t - page.span * 0.3;
  }
  const at = (t - page.left) / page.span;
  const hasMoved = changed(readColours, t, run);
  if (hasMoved && (at < 0.02 || at > (playing ? 0.72 : 0.98)))
    page.left = t - page.span * (playing ? 0.3 : 0.7);
  if (!changed(space, run, t, head, version, page.left, page.span, width, height, page.broken))
    return;
  const ratio = devicePixelRatio;
  if (changed(context, width, height, ratio)) {
    set(space, { width: (width + GUTTER) * ratio, height: height * ratio });
    context.font = FONT;
  }
  context.setTransform(ratio, 0, 0, ratio, 0, 0);
  context.clearRect(0, 0, width + GUTTER, height);
  const length = lengthOf(run.clock(page.left + page.span) - run.clock(page.left));
  if (changed(lengthOf, length)) $('#lanes small').textContent = length;
  const scale = width / page.span;
  const lanes = laneHeights(height);
  context.save();
  context.beginPath();
  context.rect(GUTTER, 0, width, height);
  context.clip();
  const x = (/** @type {number} */ moment) => GUTTER + (moment - page.left) * scale;
  drawFaults(lanes, x);
  drawStates(lanes, x);
  drawMessages(lanes, x, width);
  context.fillStyle = colours.card;
  context.fillRect(x(head) + 1, 0, width, height);
  drawRequests(lanes, x, scale);
  context.fillStyle = colours.ink;
  context.fillRect(x(t) - 1, 0, 2, height);
  context.restore();
  drawNames(lanes);
}

/** @param {number} us */
const lengthOf = (us) =>
  us < 1e6 ? `${Math.max(1, Math.round(us / 1000))} ms` : `${(us / 1e6).toFixed(1)} s`;

/** Where the lane of each node is. @param {number} height @returns {Map<number, number>} */
function laneHeights(height) {
  const numbers = page.run.actors.flatMap((actor, i) =>
    actor.isUsed && actor.role !== 'client' ? [i] : [],
  );
  const lane = Math.min(24, (height - TOP - 4) / Math.max(1, numbers.length));
  return new Map(numbers.map((number, i) => [number, TOP + (i + 0.5) * lane]));
}

/** @typedef {(moment: number) => number} Scale */

/** @param {Map<number, number>} lanes @param {Scale} x */
function drawFaults(lanes, x) {
  const { run, left, span, head } = page;
  const half = laneHalf(lanes);
  context.fillStyle = colours.fault;
  context.globalAlpha = 0.6;
  for (const fault of run.faults) {
    if (fault.to < left || fault.from > left + span) continue;
    for (const name of minority(fault.whom)) {
      const y = lanes.get(run.actors.findIndex((actor) => actor.name === name));
      const [from, to] = [x(Math.max(left, fault.from)), x(Math.min(fault.to, head))];
      if (y) context.fillRect(from, y - half, to - from, half * 2);
    }
  }
  context.globalAlpha = 1;
}

/** @param {Map<number, number>} lanes */
function laneHalf(lanes) {
  const [first, second] = lanes.values();
  return second ? (second - first) / 2 : 10;
}

/** The nodes that a fault strikes: of a partition, all but its largest group.
 * @param {string} whom */
function minority(whom) {
  const groups = whom.split(' | ').map((group) => group.split(/[ ,]+/));
  if (groups.length === 1) return whom.includes(' hear ') ? [] : groups[0];
  const largest = Math.max(...groups.map((group) => group.length));
  const rest = groups.filter((group) => group.length < largest);
  return (rest.length ? rest : groups.slice(1)).flat();
}

/** @param {Map<number, number>} lanes @param {Scale} x */
function drawStates(lanes, x) {
  const { run, left, span, end } = page;
  for (const [number, y] of lanes) {
    const { states } = run.actors[number];
    let [from, look] = [left, ''];
    const draw = (/** @type {number} */ to) => {
      if (look !== 'down' && to > from) {
        context.strokeStyle =
          look === 'leader' ? colours.blue : look === 'candidate' ? colours.orange : colours.line;
        context.lineWidth = Math.min(look === 'leader' ? 3 : 2, laneHalf(lanes));
        context.setLineDash(look === 'paused' ? [2, 5] : []);
        context.beginPath();
        context.moveTo(x(from), y);
        context.lineTo(x(to), y);
        context.stroke();
      }
      from = to;
    };
    for (
      let i = Math.max(0, placeAt(states, left, timeOf));
      i < states.length && states[i].t < left + span;
      i++
    ) {
      const { t, life, fields } = states[i];
      const next = life === 'up' ? (fields.role ?? 'up') : life;
      if (next === look) continue;
      draw(Math.max(left, t));
      look = next;
    }
    draw(Math.min(left + span, Math.max(end, left)));
  }
  context.setLineDash([]);
}

/** @param {Map<number, number>} lanes @param {Scale} x @param {number} width */
function drawMessages(lanes, x, width) {
  const { run, left, span, end } = page;
  const [first, last] = run.around(left, left + span);
  if (last - first > LINES_MAX) return drawDensity(lanes, first, last, width);
  /** Lines of one look are one path. @type {Map<number, number[]>} */
  const lines = new Map();
  for (let i = first; i <= last; i++) {
    const look = run.look.data[i];
    if (look & CLIENTS) continue;
    const isLost = run.lost.has(i);
    const key = (look & 7) | (isLost ? 32 : 0);
    const line = lines.get(key) ?? [];
    lines.set(key, line);
    line.push(i);
  }
  for (const [key, messages] of lines) {
    const isLost = (key & 32) > 0;
    context.beginPath();
    for (const i of messages) {
      const [from, to] = [lanes.get(run.from.data[i]), lanes.get(run.to.data[i])];
      if (from === undefined || to === undefined) continue;
      const sent = run.sent.data[i];
      const arrival = Math.min(run.arrival(i), end);
      const part = isLost ? 0.8 : 1;
      const [right, bottom] = [x(sent + (arrival - sent) * part), from + (to - from) * part];
      context.moveTo(x(sent), from);
      context.lineTo(right, bottom);
      if (isLost && key !== 35) {
        context.moveTo(right - 3, bottom - 3);
        context.lineTo(right + 3, bottom + 3);
        context.moveTo(right + 3, bottom - 3);
        context.lineTo(right - 3, bottom + 3);
      }
    }
    context.strokeStyle = isLost ? colours.red : colours[OF_KIND[key & 7]];
    const isDense = last - first > THIN_FROM;
    context.lineWidth = isDense ? 0.7 : 1.2;
    context.globalAlpha = isDense ? 0.4 : (key & 7) === 3 ? 0.5 : 0.85;
    context.setLineDash(isLost ? [3, 3] : []);
    context.stroke();
  }
  context.setLineDash([]);
  context.globalAlpha = 1;
}

/** How much each node sends, in columns. @param {Map<number, number>} lanes
 * @param {number} first @param {number} last @param {number} width */
function drawDensity(lanes, first, last, width) {
  const { run, left, span } = page;
  const columns = Math.ceil(width / BUCKET);
  const counts = new Float64Array(run.actors.length * columns);
  const stride = Math.ceil((last - first) / COUNTED_MAX);
  let most = 1;
  for (let i = first; i <= last; i += stride) {
    const column = Math.floor(((run.sent.data[i] - left) / span) * columns);
    if (column < 0 || column >= columns) continue;
    const isAnswer = run.look.data[i] & REPLY && run.look.data[i] & CLIENTS;
    const count = ++counts[
      run[isAnswer || !(run.look.data[i] & CLIENTS) ? 'from' : 'to'].data[i] * columns + column
    ];
    if (count > most) most = count;
  }
  const half = laneHalf(lanes);
  context.fillStyle = colours.blue;
  for (const [number, y] of lanes) {
    for (let column = 0; column < columns; column++) {
      const count = counts[number * columns + column];
      if (!count) continue;
      const size = Math.max(1, half * Math.sqrt(count / most));
      context.fillRect(GUTTER + column * BUCKET, y - size, BUCKET, size * 2);
    }
  }
}

/** Puts each request in a row where nothing covers its text.
 * @param {number} scale pixels for a µs */
function packRequests(scale) {
  const { ops } = page.run;
  const ends = new Float64Array(REQUEST_ROWS);
  rowsOf = new Uint8Array(ops.length);
  for (const op of ops) {
    const row = ends.findIndex((end) => end <= op.from);
    rowsOf[op.number] = row < 0 ? HIDDEN : row;
    // 24 letters are usual.
    if (row >= 0) ends[row] = Math.max(op.to === Infinity ? op.from : op.to, op.from + 165 / scale);
  }
  const accused = seenBroken()?.ops ?? [];
  accused.forEach((op, i) => (rowsOf[op.number] = i % REQUEST_ROWS));
}

/** @param {Map<number, number>} lanes @param {Scale} x @param {number} scale */
function drawRequests(lanes, x, scale) {
  const { run, left, span, head, end } = page;
  const broken = seenBroken();
  if (changed(packRequests, run, run.ops.length, scale, broken)) packRequests(scale);
  const last = placeAt(run.ops, Math.min(left + span, head), (op) => op.from);
  const accused = new Set(broken?.ops);
  const boxes = new Float64Array(REQUEST_ROWS).fill(GUTTER);
  for (let i = Math.max(0, last - LINES_MAX); i <= last; i++) {
    const op = run.ops[i];
    const isAccused = accused.has(op);
    const row = rowsOf[op.number];
    if (op.to < left) continue;
    const [from, to, y] = [x(op.from), x(Math.min(op.to, end, head)), row * REQUEST_HEIGHT];
    if (row === HIDDEN) {
      // Requests without a place for their text are a strip below the others.
      context.fillStyle = colours[OF_RESULT[op.result]];
      context.fillRect(from, TOP - 4, Math.max(1.5, to - from), 3);
      continue;
    }
    const isHidden =
      !isAccused &&
      [...accused].some(
        (other) =>
          rowsOf[other.number] === row && from < x(other.from) + 165 && from + 165 > x(other.from),
      );
    if (isHidden) continue;
    context.fillStyle = isAccused ? colours.red : colours[OF_RESULT[op.result]];
    context.fillRect(from, y + 14, Math.max(3, to - from), 3);
    const lane = lanes.get(op.node);
    if (lane) {
      context.globalAlpha = isAccused ? 1 : 0.5;
      for (let dot = y + 19; dot < lane - 2; dot += 5) context.fillRect(from, dot, 1, 1.5);
      context.globalAlpha = 1;
    }
    if (from < boxes[row] - 1) continue;
    context.fillStyle = colours.ink;
    if (isAccused) context.font = `bold ${FONT}`;
    const text = isAccused
      ? cut(`${clientOf(op.process)}: ${requestText(op)}`, 60)
      : askedText(op);
    // The counterexample ends near the right edge, which must not cut off its last label.
    const isKeptWhole = isAccused && from < x(left + span);
    const limit = isKeptWhole ? x(left + span) - context.measureText(text).width : from;
    context.fillText(text, Math.min(from, limit), y + 11);
    if (isAccused) context.font = FONT;
    boxes[row] = from + text.length * 6.4;
  }
}

/** @param {Map<number, number>} lanes */
function drawNames(lanes) {
  context.fillStyle = colours.soft;
  context.fillText('clients', 0, 11);
  context.fillStyle = colours.ink;
  const every = Math.ceil(11.5 / (laneHalf(lanes) * 2));
  [...lanes].forEach(([number, y], i) => {
    if (i % every === 0) context.fillText(page.run.actors[number].name, 0, y + 4, GUTTER - 6);
  });
}

/** Shows more or less time around the middle, or around this part of it. @param {number} factor */
export function zoom(factor, part = 0.5) {
  const span = Math.min(Math.max(1_000, page.end * 1.2), Math.max(200, page.span * factor));
  page.left += (page.span - span) * part;
  page.span = span;
}

/** @param {PointerEvent} event */
const place = ({ clientX }) =>
  (clientX - space.getBoundingClientRect().left - GUTTER) / (sizeOf(space).width - GUTTER);

space.onpointerdown = space.onpointermove = (/** @type {PointerEvent} */ event) => {
  if (event.buttons & 1) go(Math.min(page.head, page.left + place(event) * page.span));
};
space.addEventListener(
  'wheel',
  (/** @type {WheelEvent} */ event) => {
    const { deltaX, deltaY, ctrlKey, shiftKey } = event;
    const pan = shiftKey && !deltaX ? deltaY : deltaX;
    if (!ctrlKey && !pan) return;
    event.preventDefault();
    if (ctrlKey) zoom(2 ** (deltaY / 200), place(/** @type {any} */ (event)));
    else page.left += (pan / sizeOf(space).width) * page.span;
    showLanes();
  },
  { passive: false },
);

matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
  readColours();
  showLanes();
});

// The page: one moment of one run. Every part draws itself from these few values.

import { placeAt, timeOf, Run } from './run.js';

/**
 * @typedef {{ run: Run, t: number, head: number, end: number, isOver: boolean,
 *   verdict: import('./source.js').Verdict }} Future
 */
/** @typedef {{ t: number, ops: import('./run.js').Operation[], from: number, isFailure: boolean
 * }} Contradiction */
/**
 * A tour plays a stretch of a run and pauses at the verdict. With a pace, it sets its own speed:
 * `slow` during the scenes, which are intervals, and `fast` between them.
 * @typedef {{ run: Run, from: number, to: number, isDone: boolean, pace: Pace | null }} Tour
 * @typedef {{ scenes: number[][], slow: number, fast: number }} Pace
 */

/** Times than the clock: slower first. */
export const SPEEDS = [1 / 200, 1 / 100, 1 / 50, 1 / 20, 1 / 10, 1 / 5, 1 / 2, 1];

export const page = {
  run: new Run(1),
  about: /** @type {import('./source.js').About} */ ({ kind: 'view', workload: '' }),
  verdict: /** @type {import('./source.js').Verdict} */ ({}),
  /** Counts the answers that have brought something. */
  version: 0,
  isOver: false,
  /** The moment that is shown, µs. */
  t: 0,
  /** The last moment that anybody has seen; nothing after it is told. */
  head: 0,
  /** The last moment that is known. */
  end: 0,
  playing: false,
  speed: 2,
  /** Until when time passes at full speed (µs of the run), and how it goes on after that. */
  wait: /** @type {{ clock: number, speed: number, playing: boolean } | null} */ (null),
  /** Whether the pointer is on a message: then time stands still. */
  isHeld: false,
  /** The first moment of the lanes, and how long they are. */
  left: 0,
  span: 400_000,
  /** Where a promise breaks, or a node fails. */
  broken: /** @type {Contradiction | null} */ (null),
  /** The future that an act in the past has replaced. */
  kept: /** @type {Future | null} */ (null),
  /** Whether the old future is shown: nothing can be done to it. */
  isOld: false,
  tour: /** @type {Tour | null} */ (null),
};

/** A page that plays is at most this far behind a cluster in real time, µs. */
const PRESENT_US = 3_000_000;

/** Whether the page is paused or has fallen behind a cluster in real time. */
export const isPast = () =>
  page.about.kind !== 'view' &&
  page.about.clock === 'wall' &&
  (!page.playing || page.t < page.end - PRESENT_US);

export const isStill = matchMedia('(prefers-reduced-motion: reduce)');

/** The contradiction, once it has happened: before that, nothing is wrong with its requests. */
export const seenBroken = () =>
  page.broken && page.broken.t <= page.head ? page.broken : null;

/** The icon of a request in the counterexample. A read of a key that completes the violation gets
 * a cross. The others get a neutral icon, since each may be correct by itself.
 * @param {import('./run.js').Operation} op */
export function accusedIcon({ f, hasKey, to }) {
  const isWrong = f === 'read' && hasKey && to === page.broken?.t;
  return isWrong && isVerdictReached() ? 'broken' : 'request';
}

/** Whether the run has a tour that has yet to reach its verdict. */
export const isTouring = () => page.tour?.run === page.run && !page.tour.isDone;

/** The moment before which requests are left out. Those that precede a tour's first write only
 * find that there is no data yet. */
export function requestsSince() {
  const { tour, about, run, t } = page;
  return about.intro?.premise && tour?.run === run && t >= tour.from ? tour.from : 0;
}

/** Whether the verdict applies to the current moment. Until then, every guarantee holds so far.
 * A finding on servers always shows its verdict, above the diagram of its steps. */
export const isVerdictReached = () =>
  Boolean(page.verdict.sequence?.lanes) ||
  (page.broken ? page.broken.t <= page.t + 1 : page.isOver && !isTouring() && isEndReached());

/** A saved run opens at its beginning, with the verdict of the whole run. */
const isEndReached = () => page.about.kind === 'view' || page.t >= page.end - 1;

/** The tour's pace while it controls the speed, or `null`. */
export const tourPace = () => (isTouring() && !page.wait ? (page.tour?.pace ?? null) : null);

/** The playback speed at the current moment, as a multiple of real time. */
export function currentSpeed() {
  const pace = tourPace();
  if (!pace) return SPEEDS[page.speed];
  return pace.scenes.some(([from, to]) => from <= page.t && page.t <= to) ? pace.slow : pace.fast;
}

/** The parts of the page, in the order in which they are drawn. @type {(() => void)[]} */
export const parts = [];

export function show() {
  page.head = Math.max(page.head, page.t);
  for (const part of parts) part();
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let naming;

/** The address of the moment that is shown: seconds of the run, to the microsecond where that is
 * needed. `+` adds the µs for which the clock has stood still, so that no event is left behind. */
export function addressOf() {
  const { run, t } = page;
  // Sums of µs can be a little too small.
  const clock = Math.floor(run.clock(t) + 0.001);
  const still = Math.ceil(t - run.shown(clock) - 0.001);
  const isStanding = still > 0 && run.clock(t) <= clock;
  return `#${(clock / 1e6).toFixed(clock % 1e3 ? 6 : 3)}${isStanding ? `+${still}` : ''}`;
}

/** The moment of an address, or `null`. @param {string} address */
export function momentOf(address) {
  const [clock, still = 0] = address.slice(1).split('+').map(Number);
  return clock ? page.run.shown(Math.round(clock * 1e6)) + (still || 0) : null;
}

/** Shows a moment. It has an address, unless time goes on. @param {number} t */
export function go(t, playing = false) {
  const last = page.about.kind === 'view' || page.isOld ? page.end : Infinity;
  if (page.wait) Object.assign(page, { speed: page.wait.speed, wait: null });
  Object.assign(page, { t: Math.min(Math.max(0, t), last), playing });
  const { broken } = page;
  if (broken && Math.abs(page.t - broken.t) < 1) {
    // The lanes show all that contradicts itself.
    page.t = broken.t;
    const length = Math.max(broken.t - broken.from, page.run.hop * 4);
    page.left = broken.from - length * 0.12;
    page.span = length * 1.35;
  }
  show();
  nameMoment(!playing);
}

/** Puts the moment into the address, or removes an earlier one. @param {boolean} isNamed */
export function nameMoment(isNamed) {
  clearTimeout(naming);
  // An address that is not true any more would lead into the past.
  if (location.hash) history.replaceState(null, '', '#');
  if (isNamed) naming = setTimeout(() => history.replaceState(null, '', addressOf()), 300);
}

/** Plays on to a moment of the run, as fast as the clock. @param {number} clock µs */
export function waitUntil(clock) {
  const playing = page.wait?.playing ?? page.playing;
  go(page.t, true);
  page.wait = { clock, speed: page.speed, playing };
  page.speed = SPEEDS.length - 1;
}

/** Goes to the next or previous sentence, or to anything that happened.
 * @param {number} direction 1 or -1 */
export function step(direction, isSentence = false) {
  const { run, t } = page;
  const { events } = run;
  const sentence =
    direction > 0
      ? events[placeAt(events, t + 0.5, timeOf) + 1]
      : events[placeAt(events, t - 0.6, timeOf)];
  const next = isSentence ? (sentence?.t ?? Infinity) : run.next(t, direction);
  if (Math.abs(next) < Infinity) go(next);
  // Nothing more is known yet: a simulated run goes on from there.
  else if (direction > 0 && t < page.end) go(page.end);
}

/** Messages are shown one by one only if the eye can follow them. */
export const isTooFast = () =>
  page.playing && Math.max(page.run.usual, page.run.hop) / currentSpeed() < 90_000;

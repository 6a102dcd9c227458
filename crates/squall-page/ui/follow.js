// Follows the run: asks for rows a little ahead of the moment that is shown.

import { $ } from './dom.js';
import { ask } from './source.js';
import { currentSpeed, momentOf, page, show, SPEEDS, tourPace } from './moment.js';
import { recordReport } from './reports.js';
import { Run } from './run.js';
import { findContradiction, opsOf } from './verdict.js';

/** A message is seen at least so long, µs: in a run that is slowed down, and in one that passes
 * in real time. */
const HOP_US = 10_000;
const HOP_LIVE_US = 300_000;
/** A simulated run is known so far ahead. */
const AHEAD_US = 1_000_000;
/** How long a message should be on its way on the screen, µs. */
const FLIGHT_US = 600_000;
/** Rows are read for so long before the page is drawn again, ms. */
const READ_MS = 50;

let branch = 0;
let count = 0;
/** Rows of a run that can be changed in its past. @type {any[][]} */
let rows = [];
/** @type {Promise<void> | null} */
let asking = null;
let askedAt = 0;
let isSpeedChosen = false;
/** Questions without an answer, one after the other. */
let failures = 0;
const FAILURES_MAX = 3;
const CUT_SHORT = 'squall exited before the whole run was loaded.';
const GONE = 'squall has exited. You can still play back the run.';

/** @param {string} what */
export const can = (what) => page.about.can?.includes(what) ?? false;
/** Whether time passes by itself. */
export const isLive = () =>
  page.about.kind === 'run' || (page.about.kind === 'play' && page.about.clock === 'wall');

/** Fetches the new rows. A simulated run advances to `until`, in µs. */
export function look(until = page.run.clock(page.t) + AHEAD_US) {
  asking ??= ask(branch, count, until)
    .then(receive)
    .finally(() => {
      asking = null;
      askedAt = performance.now();
    });
  return asking;
}

/** Asks again if it is time: ten times a second while the page plays, else now and then.
 * @param {number} now */
export function follow(now) {
  const isGone = failures >= FAILURES_MAX;
  if (page.about.kind === 'view' || page.isOld || asking || isGone) return;
  const isShort = !page.isOver && page.run.clock(page.end) < page.run.clock(page.t) + AHEAD_US / 2;
  const every = page.playing && (isLive() || isShort) ? 100 : 1_000;
  if (now - askedAt <= every) return;
  // While time stands still, others may act, and verdicts come.
  look().then(
    () => {
      failures = 0;
      if (!page.playing) show();
    },
    () => {
      failures += 1;
      if (failures === FAILURES_MAX) $('#source').textContent = GONE;
    },
  );
}

/** @param {import('./source.js').Look} answer */
async function receive(answer) {
  const { about = page.about, branch: now, keep } = answer.head;
  // Nobody should see half of what has changed.
  if (about.kind !== 'view') await answer.arrive(Infinity);
  page.about = about;
  if (count === 0 || now !== branch || keep < count) beginBranch(keep);
  branch = now;
  count = keep;
  while (answer.isMore && !isOpeningRead(answer.head)) await readPiece(answer);
  settle(answer);
  if (!isSpeedChosen && !page.wait) chooseSpeed();
  if (answer.isMore)
    readRest(answer).catch(() => {
      $('#source').textContent = CUT_SHORT;
    });
}

/** Adds the next rows. @param {import('./source.js').Look} answer */
async function readPiece(answer) {
  await answer.arrive();
  const piece = answer.next();
  page.run.add(piece);
  count += piece.length;
  if (page.about.kind === 'play') for (const row of piece) rows.push(row);
}

/** Whether the moment at which a kept run opens is known: that of the address, the contradiction,
 * or the first request. Any other run is read whole, as is one that may get a tour.
 * @param {import('./source.js').Head} head */
function isOpeningRead({ verdict }) {
  const { run, about } = page;
  const isRead = (momentOf(location.hash) ?? 0) < run.start;
  if (about.kind !== 'view' || about.intro || !isRead || !run.done.length) return false;
  if (verdict?.word !== 'broken') return verdict?.word === 'held';
  const last = Math.max(...(verdict.ops?.length ? verdict.ops : [Infinity]));
  if (Math.max(run.ops[run.ops.length - 1].index, run.done[run.done.length - 1].end) < last)
    return false;
  return opsOf(verdict).every((op) => op.to < Infinity);
}

/** Reads on while people look at the opening of a long run.
 * @param {import('./source.js').Look} answer */
async function readRest(answer) {
  while (answer.isMore) {
    await new Promise((drawn) => setTimeout(drawn));
    const until = performance.now() + READ_MS;
    while (answer.isMore && performance.now() < until) await readPiece(answer);
    settle(answer);
    show();
  }
}

/** Tells the page what is known now. @param {import('./source.js').Look} answer */
function settle({ head, isMore }) {
  const { run } = page;
  // Messages without latency make the last instant longer, and a violation may lie within it.
  page.end = Math.max(run.shown(head.end), head.over ? run.start + run.depth * run.hop : 0);
  page.isOver = head.over;
  page.verdict = head.verdict ?? {};
  if (page.about.kind === 'view') page.head = isMore ? page.run.start : page.end;
  if (page.about.kind === 'run') recordReport();
  findContradiction();
  page.version += 1;
  $('#track').ariaBusy = String(isMore);
}

/** An act in the past begins a new future; the old one is kept. @param {number} keep */
function beginBranch(keep) {
  const { run, t, head, end, isOver, verdict } = page;
  if (count && can('back') && head > t + 1) page.kept = { run, t, head, end, isOver, verdict };
  page.run = new Run(isLive() ? HOP_LIVE_US : HOP_US);
  rows.length = Math.min(rows.length, keep);
  page.run.add(rows);
  page.head = t;
}

function chooseSpeed() {
  const { hop, usual } = page.run;
  const wanted = isLive() ? 1 : Math.max(hop, usual) / FLIGHT_US;
  page.speed = SPEEDS.findLastIndex((speed) => speed <= wanted * 1.3);
  page.speed = Math.max(0, page.speed);
}

/** @param {number} direction */
export function changeSpeed(direction) {
  isSpeedChosen = true;
  if (page.tour && tourPace()) {
    page.speed = Math.max(0, SPEEDS.findLastIndex((speed) => speed <= currentSpeed() * 1.3));
    page.tour.pace = null;
  }
  page.speed = Math.min(SPEEDS.length - 1, Math.max(0, page.speed + direction));
  if (page.wait) page.wait.speed = page.speed;
}

/** Goes to the old future, or back to the new one. */
export function changeFuture() {
  const { run, t, head, end, isOver, verdict, kept, isOld } = page;
  if (!kept) return;
  Object.assign(page, kept, { kept: { run, t, head, end, isOver, verdict }, isOld: !isOld });
  findContradiction();
  page.version += 1;
}

// Presents a run for a demo or a lesson: its introduction, its tour and the link back.

import { $, html, changed } from './dom.js';
import { isLive, look } from './follow.js';
import { go, isStill, isTouring, isVerdictReached, page } from './moment.js';

const query = new URLSearchParams(location.search);
/** The port of the course's server, the lesson's name and the number of its command. With `from`
 * instead of `lesson`, the run starts at its beginning. */
const origin = /^(\d{1,5})\/([\w-]+)\/(\d+)$/.exec(query.get('lesson') ?? query.get('from') ?? '');
/** How long to wait for the verdict, ms. After that, the run opens at its beginning. */
const VERDICT_TIMEOUT_MS = 10_000;
const DAY_US = 86_400_000_000;
/** The run opens at most this many message latencies before its failure. */
const LEAD_HOPS = 8;
/** Screen time of a tour's scenes and of the gaps between them, µs. Short gaps leave more of it
 * to the scenes. */
const SCENES_US = 8_500_000;
const GAPS_US = 3_500_000;
/** Requests become scenes until the scenes last this many message latencies. */
const SCENES_HOPS = 18;
/** A scene follows a request for at most this many message latencies. */
const REQUEST_HOPS = 6;
/** The conclusion's heading, by verdict. @type {Record<string, string>} */
const HEADINGS = { broken: 'Why it broke', held: 'Why it held' };

/** The run whose verdict has been shown. An action starts another run, to which the conclusion may
 * not apply. @type {import('./run.js').Run | null} */
let concluded = null;

/** Returns whether a link is relative or leads to a server on this machine. @param {string} href */
function isLocalLink(href) {
  if (URL.canParse(href)) return /^http:\/\/127\.0\.0\.1(:\d+)?\//.test(new URL(href).href);
  const base = 'https://relative.invalid';
  return URL.canParse(href, base) && new URL(href, base).origin === base;
}

/** Fills in the introduction and the link back to the lesson. */
export function buildIntro() {
  const { premise = '', conclusion = '', links = [], back } = page.about.intro ?? {};
  const anchors = links
    .filter(({ href }) => isLocalLink(href))
    .map(({ label, href }) => html('a', { href }, String(label)));
  // A broken run leads to its fix, which comes first, and any other run to the next topic.
  anchors.at(page.broken ? 0 : -1)?.classList.add('primary');
  $('#premise').textContent = premise;
  $('#conclusion h2').textContent = HEADINGS[page.verdict.word ?? ''] ?? 'Conclusion';
  $('#conclusion p').textContent = conclusion;
  $('#links').replaceChildren(...anchors);
  $('#premise').hidden = !premise;
  $('#links').hidden = !anchors.length;
  $('#intro').hidden = !premise && !anchors.length;
  document.body.classList.toggle('has-premise', Boolean(premise));
  const [, port, name, command] = origin ?? [];
  const href = back || (origin && `http://127.0.0.1:${port}/${name}#command-${command}`);
  if (href && isLocalLink(href))
    $('header button').before(html('a', { id: 'lesson', href }, '← Back to the lesson'));
}

/** Simulates the run of a demo or a lesson to its end, and plans its tour if it has one. Returns
 * the moment at which the run opens, or `null` for the usual one. */
export async function prepareOpening() {
  const { premise, back } = page.about.intro ?? {};
  if (!query.has('lesson') && (isLive() || !(premise || back))) return null;
  const deadline = performance.now() + VERDICT_TIMEOUT_MS;
  while (!page.isOver && performance.now() < deadline) await look(DAY_US);
  const { broken, run } = page;
  const failure = beforeFailure();
  if (premise && page.isOver) page.tour = planTour();
  else if (back && broken && failure !== null)
    page.tour = { run, from: failure, to: broken.t, isDone: false, pace: null };
  if (!page.tour) return failure;
  page.head = 0;
  return page.tour.from;
}

/** Returns the moment just before the run's failure, or `null`. */
function beforeFailure() {
  const { broken, run } = page;
  if (!broken) return null;
  // The request that exposes the failure is the one that began last.
  const last = Math.max(0, ...broken.ops.map((op) => op.from));
  const hop = Math.max(run.hop, run.usual);
  return Math.max(0, Math.min(last - hop, broken.t - 2 * hop), broken.t - LEAD_HOPS * hop);
}

/** Plans a tour from the first write to the verdict. A few requests, preferably those of the
 * counterexample, are its scenes, which play slowly enough to follow each message.
 * @returns {import('./moment.js').Tour} */
function planTour() {
  const { run, broken } = page;
  const hop = Math.max(run.hop, run.usual);
  const to = broken?.t ?? page.end;
  const write = run.ops.find((op) => op.result === 'ok' && !/^(read|peek|get)$/.test(op.f));
  const first = Math.min((write ?? run.ops[0])?.from ?? 0, broken?.from ?? to);
  const from = Math.max(0, first - hop);
  /** @param {import('./run.js').Operation} op */
  const sceneOf = (op) => [op.from - hop, Math.min(op.to + 2 * hop, op.from + REQUEST_HOPS * hop)];
  const requests = run.ops.filter((op) => op.from >= first && op.from < to);
  const accused = broken?.ops ?? [];
  const essential = [...requests.slice(0, 1), ...accused.slice(-1)].map(sceneOf);
  let scenes = mergeScenes([...essential, [to - hop, to]], from, to);
  const length = () => scenes.reduce((sum, [begin, end]) => sum + end - begin, 0);
  for (const op of [...accused, ...requests]) {
    if (length() >= SCENES_HOPS * hop) break;
    scenes = mergeScenes([...scenes, sceneOf(op)], from, to);
  }
  const even = Math.max(to - from, hop) / (SCENES_US + GAPS_US);
  const slow = Math.min(even, Math.max(length(), hop) / SCENES_US);
  const fast = Math.max(slow, (to - from - length()) / GAPS_US);
  return { run, from, to, isDone: false, pace: { scenes, slow, fast } };
}

/** Returns the union of these intervals between `from` and `to`, in order.
 * @param {number[][]} scenes @param {number} from @param {number} to */
function mergeScenes(scenes, from, to) {
  /** @type {number[][]} */
  const merged = [];
  for (const scene of scenes.toSorted((a, b) => a[0] - b[0])) {
    const [begin, end] = scene.map((t) => Math.min(to, Math.max(from, t)));
    const last = merged.at(-1);
    if (last && begin <= last[1]) last[1] = Math.max(last[1], end);
    else merged.push([begin, end]);
  }
  return merged;
}

/** Returns the moment that a tour reaches after some screen time.
 * @param {import('./moment.js').Pace} pace @param {number} passed µs on the screen */
export function advanceTour({ scenes, slow, fast }, passed) {
  let { t } = page;
  let left = passed;
  for (const [begin, end] of scenes) {
    for (const [until, speed] of [
      [begin, fast],
      [end, slow],
    ]) {
      if (t >= until) continue;
      if (t + left * speed < until) return t + left * speed;
      left -= (until - t) / speed;
      t = until;
    }
  }
  return t;
}

export function replayTour() {
  const { tour } = page;
  if (tour?.run !== page.run) return;
  tour.isDone = false;
  concluded = null;
  page.head = tour.from;
  go(tour.from, true);
}

/** Ends the tour at its verdict, and shows the conclusion from then on. */
export function showIntro() {
  const { run, t, tour, about } = page;
  const hasArrived = tour !== null && isTouring() && t >= tour.to - 1;
  if (hasArrived) {
    tour.isDone = true;
    if (about.kind === 'view') page.head = page.end;
    // There is no counterexample for the space-time diagram to frame, so it shows the whole tour.
    if (!page.broken) Object.assign(page, { left: tour.from, span: (t - tour.from) * 1.25 + 1 });
  }
  $('[data-do=skip]').hidden = !isTouring();
  $('[data-do=replay]').hidden = tour?.run !== run || !tour.isDone;
  if (isVerdictReached() && (!tour || tour.run === run)) concluded ??= run;
  if (!about.intro || !changed(showIntro, concluded === run)) return;
  $('#conclusion').hidden = concluded !== run || !about.intro.conclusion;
  $('#links').classList.toggle('emphasized', concluded === run);
  if (hasArrived && about.intro.premise) requestAnimationFrame(revealVerdict);
}

/** Scrolls a narrow window down until the time controls no longer cover the tour's result. */
function revealVerdict() {
  const box = (/** @type {string} */ part) => $(part).getBoundingClientRect();
  const bottom = Math.max(...['#verdict', '#conclusion', '#links'].map((it) => box(it).bottom));
  const covered = bottom + 8 - Math.min(innerHeight, box('#time').top);
  const top = Math.min(covered, box('#verdict').top - 8);
  if (top > 0) scrollBy({ top, behavior: isStill.matches ? 'instant' : 'smooth' });
}

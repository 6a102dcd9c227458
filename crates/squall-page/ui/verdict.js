// The verdict, for the moment that is shown, and what it rests on.

import { $, html, icon, changed, jump, seconds, capital } from './dom.js';
import { accusedIcon, isTouring, isVerdictReached, page } from './moment.js';
import { panelVerdict } from './panel.js';
import { firstViolation, shownVerdict } from './reports.js';
import { clientOf, requestText } from './words.js';

/** More requests than these are no story: the last ones are told. */
const STORY_MAX = 7;
const FAULTS_MAX = 3;
/** If more faults than this were unnecessary, they are omitted rather than struck out. */
const UNNEEDED_MAX = 4;

/** Finds where a promise breaks: at the end of the last request that contradicts others. A node
 * fails where the story says so. */
export function findContradiction() {
  const { run, verdict, isOver } = page;
  page.broken = null;
  if (verdict.word !== 'broken') {
    const failure = failureOf(verdict);
    const isFailure = verdict.word === 'node error' || (!isOver && failure !== undefined);
    const t = (failure ?? run.events.find(({ kind }) => kind === 'broken'))?.t ?? page.end;
    if (isFailure) page.broken = { t, ops: [], from: t, isFailure };
    return;
  }
  const ops = opsOf(verdict);
  const ends = ops.map((op) => op.to).filter((t) => t < Infinity);
  const said = run.events.findLast((event) => event.kind === 'broken')?.t;
  const t = ends.length ? Math.max(...ends) : Math.min(said ?? page.end, firstViolation());
  page.broken = { t, ops, from: Math.min(t, ...ops.map((op) => op.from)), isFailure: false };
}

/** The requests that contradict each other. @param {import('./source.js').Verdict} verdict */
export function opsOf(verdict) {
  const indexes = new Set(verdict.ops);
  return page.run.ops.filter((op) => indexes.has(op.index) || indexes.has(op.end));
}

/** The sentence that tells what is wrong with a node.
 * @param {import('./source.js').Verdict} verdict */
const failureOf = ({ node, code }) =>
  node === undefined
    ? undefined
    : page.run.events.find(
        ({ kind, text }) => kind === 'broken' && text.startsWith(`${node} reported (${code})`),
      );

/** Requests by hand have negative numbers, and are yours.
 * @param {import('./source.js').Verdict} verdict */
function textOf({ text = '', node }) {
  // Some sentences begin with the node, whose name is never changed. Details are in the story.
  const [what] = text.split('; ');
  if (node) return what.startsWith(node) ? what : `${node}: ${what}`;
  return capital(text.replace(/\bclient -\d+/gi, 'you'));
}

/** The faults nearest to these requests, in order of their begin, as the terminal tells them. What
 * a node has lost may have been lost long before somebody misses it.
 * @param {import('./moment.js').Contradiction} broken */
function faultsNear({ t, from, ops }) {
  const spans = ops.length ? ops : [{ from, to: t }];
  const gap = (/** @type {import('./run.js').Fault} */ fault) =>
    Math.min(...spans.map((op) => Math.max(op.from - fault.to, fault.from - op.to, 0)));
  return page.run.faults
    .filter((fault) => fault.from <= t)
    .sort((a, b) => gap(a) - gap(b) || a.from - b.from)
    .slice(0, FAULTS_MAX);
}

const FAILED = 'A node failed';
const COUNTS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine'];
/** @param {number} number */
const inWords = (number) => COUNTS[number] ?? String(number);

const SIGNS = /** @type {Record<string, string>} */ ({
  held: 'ok',
  broken: 'broken',
});

/** Lists the guarantees of a finished run as of the current moment, like the banner. Only the
 * first violation has a known moment, so the results of all guarantees appear with it. */
function showGuarantees() {
  const { verdict, isOver, version } = page;
  const isJudged = isVerdictReached();
  if (!changed(showGuarantees, isJudged, version)) return;
  const items = (isOver ? (verdict.promises ?? []) : []).map(({ name, verdict }) => {
    const title = isJudged ? verdict : 'no violations so far';
    return html('li', { title }, icon(isJudged ? (SIGNS[verdict] ?? 'unknown') : 'ok'), name);
  });
  $('#promises').replaceChildren(...items);
}

/** The headline for real members at the displayed moment, unless it is the usual one. */
function liveHeadline() {
  const verdict = shownVerdict();
  const unchecked = (/** @type {string} */ text) => ({ word: 'not exercised', text });
  if (!verdict) return unchecked('Not recorded: this page was closed or hidden at this time');
  const own = verdict.finished ?? panelVerdict();
  if (own) return own;
  if (verdict.word === 'unknown') return { word: 'unknown', text: 'The check is incomplete' };
  if (verdict.word !== 'not exercised') return undefined;
  const mayCheck = page.about.can?.includes('load');
  return unchecked(mayCheck ? 'Nothing has been checked yet' : 'Nothing is checked in this run');
}

export function showVerdict() {
  showGuarantees();
  const { run, t, head, verdict, broken, version } = page;
  const place = $('#verdict');
  const isJudged = isVerdictReached();
  const isBroken = broken !== null && isJudged;
  const done = run.doneAt(t);
  const live = page.about.kind === 'run' ? liveHeadline() : undefined;
  const isSeen = broken && broken.t <= head;
  if (!changed(place, isJudged, isBroken || done, isSeen, version, live?.text)) return;
  if (isBroken) return showBroken(place);
  const isPending = broken || isTouring() || page.about.kind === 'run';
  const finished = live ?? (isPending ? undefined : verdict.finished);
  const word = finished?.word ?? (isJudged ? verdict.word : 'held');
  const sign = SIGNS[word ?? ''] ?? 'unknown';
  const judged =
    verdict.word === 'held'
      ? 'All guarantees held'
      : textOf(verdict) || capital(verdict.word || 'Not checked');
  const title = finished?.text ?? (isJudged ? judged : 'No violations so far');
  // The banner must not put its own sign on a guarantee that has another one in the list.
  const named = verdict.promises?.find(
    (it) => !isJudged || (SIGNS[it.verdict] ?? 'unknown') === sign,
  );
  const requests = done === 1 ? 'request' : 'requests';
  const isAll = isJudged && done === run.done.length;
  const soFar = done && `${done.toLocaleString('en')} ${requests}${isAll ? '' : ' so far'}`;
  const flaw = isJudged && verdict.word === 'held' && verdict.node ? `${textOf(verdict)}.` : '';
  place.className = live?.word === 'not exercised' ? 'unchecked' : sign;
  place.ariaLive = 'off';
  place.replaceChildren(
    html('span.mark', icon(sign)),
    html('strong', title),
    html('span.soft', live ? '' : [soFar, named?.name].filter(Boolean).join(': ')),
    html('span', flaw),
  );
  if (broken && broken.t <= head) {
    const what = broken.isFailure ? 'Node failure' : 'Violation';
    place.append(jump(broken.t, `${what} at ${seconds(run.clock(broken.t))}`));
  }
}

/** @param {any} place */
function showBroken(place) {
  const { run, verdict, broken } = page;
  if (!broken) return;
  const { ops, from, t, isFailure } = broken;
  const share = 100 / Math.max(1, t - from);
  const extent = (/** @type {number} */ begin, /** @type {number} */ end) => {
    const bar = html('i');
    const [left, right] = [Math.max(begin, from), Math.min(end, t)];
    bar.style.left = `${(left - from) * share}%`;
    bar.style.width = `${(right - left) * share}%`;
    return html('span.extent', bar);
  };
  const faults = faultsNear(broken).map((fault) => ({
      from: fault.from,
      line: html(
        'li.fault',
        jump(fault.from, seconds(run.clock(fault.from))),
        icon('fault'),
        html(
          'span',
          html('mark', `${fault.what} ${fault.whom}`),
          fault.to < Infinity ? ` until ${seconds(run.clock(fault.to))}` : '',
        ),
        extent(fault.from, fault.to),
      ),
    }));
  const story = ops.slice(-STORY_MAX).map((op) => ({
    from: op.from,
    line: html(
      'li',
      jump(op.to < Infinity ? op.to : op.from, seconds(run.clock(op.from))),
      icon(op.result === 'open' ? 'unknown' : accusedIcon(op)),
      html(
        'span',
        html('b', capital(clientOf(op.process))),
        ` → ${run.actors[op.node]?.name ?? 'a node'}  ${requestText(op)}`,
      ),
      extent(op.from, op.to),
    ),
  }));
  const lines = [...faults, ...story].sort((a, b) => a.from - b.from).map(({ line }) => line);
  const why = verdict.needed && !isFailure ? needed(verdict.needed) : meaning();
  place.className = isFailure ? 'unknown' : 'broken';
  place.ariaLive = 'polite';
  place.replaceChildren(
    html('span.mark', icon(isFailure ? 'unknown' : 'broken')),
    html('strong', `${textOf(verdict) || (isFailure ? FAILED : 'A guarantee was violated')}.`),
    html('ol', ...lines),
    html('div.needed', ...why, html('p', verdict.advice ? `${capital(verdict.advice)}.` : '')),
  );
}

/** What the checker knows about such a contradiction. */
function meaning() {
  const { meaning = '', promise } = page.verdict;
  const title = promise ? `Violated: ${promise}` : 'A guarantee was violated';
  return [html('b', page.broken?.isFailure ? FAILED : title), html('p', meaning)];
}

/** The faults without which nothing breaks. @param {{ all: string[], kept: number[] }} needed */
function needed({ all, kept }) {
  const isLess = kept.length < all.length;
  const [left, whole] = [inWords(kept.length), inWords(all.length)];
  const isView = page.about.kind === 'view';
  const name = (isView ? 'fault' : 'action') + (all.length > 1 ? 's' : '');
  const title = !kept.length
    ? `No ${isView ? 'fault' : 'action'} was needed`
    : isLess
      ? `${left} of ${isView ? '' : 'your '}${whole} ${name} ` +
        `${kept.length === 1 ? 'was' : 'were'} enough`
      : `It took ${all.length > 1 ? `these ${whole}` : 'this one'} ${name} to cause the violation`;
  const words = all
    .map((act, i) => html(kept.includes(i) ? 'mark' : 's', act))
    .filter((_, i) => kept.includes(i) || all.length - kept.length <= UNNEEDED_MAX);
  return [html('b', capital(title)), html('p', ...words.flatMap((word) => [word, ' ']))];
}

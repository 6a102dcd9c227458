// What people do: by click, by key, or in words. All of it is said in words in the end.

import { $, html, capital, seconds } from './dom.js';
import { page, go, show, waitUntil } from './moment.js';
import { can, changeFuture, isLive, look } from './follow.js';
import { isLocked, showControls } from './controls.js';
import { mayAct, post } from './source.js';
import { placeAt, timeOf } from './run.js';
import { clientOf, requestText } from './words.js';
import { factsOf, seats } from './cluster.js';
import { describeState } from './state.js';
import { lastAsked } from './system.js';

/** What follows an act so soon is shown with it, µs. */
const SOON_US = 1_000;
const menu = $('#menu');
const said = $('#answer');

/** Whether something can be done to this cluster. */
export const isOpen = () => mayAct && page.about.kind !== 'view' && !page.isOld;

/** @param {string} text */
function tell(text, isWrong = false) {
  said.textContent = text;
  said.className = isWrong ? 'wrong' : 'soft';
}

/** Shows the old future, or the new one again. */
export function returnToFuture() {
  const hasOther = page.kept !== null;
  changeFuture();
  tell(hasOther ? '' : 'There is no other timeline. Rewind and change something.', !hasOther);
  show();
  return hasOther;
}

/** The number of actions that the question about undoing them names. */
const UNDONE_LISTED_MAX = 8;

/**
 * What a command would do, as squall's parser has read it.
 * @typedef {{ back?: number, wait?: number, return?: boolean, finish?: boolean,
 *   undoes?: string[], latest?: number }} Preview
 */

/** Words that change only which moment is shown. Returns whether they could be obeyed, or `null`
 * for all other words.
 * @param {Preview} preview */
function move(preview) {
  if (preview.return) return returnToFuture();
  const time = preview.back ?? preview.wait;
  if (time === undefined) return null;
  const { run, t } = page;
  if (preview.back !== undefined) {
    go(run.shown(Math.max(0, run.clock(t) - time)), page.playing);
    tell(`The time is ${seconds(run.clock(page.t))}.`);
    return true;
  }
  const isEnd = (page.isOver || page.isOld) && t >= page.end - 1;
  if (!isEnd) waitUntil(run.clock(t) + time);
  tell(isEnd ? 'This run is over.' : `Running until ${seconds(run.clock(t) + time)}.`, isEnd);
  return !isEnd;
}

/** Asks whether a command may undo later actions.
 * @param {string} words @param {string[]} undone */
function mayUndo(words, undone) {
  const more = undone.length - UNDONE_LISTED_MAX;
  const lines = [...undone.slice(0, UNDONE_LISTED_MAX), ...(more > 0 ? [`and ${more} more`] : [])];
  const what = undone.length === 1 ? 'this later action' : `these ${undone.length} later actions`;
  return confirm(`"${words}" at this time undoes ${what}:\n\n${lines.join('\n')}\n\nContinue?`);
}

/** @param {unknown} error */
function tellError(error) {
  tell(capital(error instanceof Error ? error.message : String(error)), true);
  return false;
}

/** Does what these words say, at the moment that is shown if this run is played.
 * @param {string} words @param {boolean} goesOn whether time passes after that in any case */
export async function act(words, goesOn = false) {
  // The action is scheduled just after the displayed moment. External programs cannot rewind, but
  // the timestamp tells the server that the request comes from a page, which does not wait.
  const at = page.about.kind === 'play' ? Math.floor(page.run.clock(page.t)) + 1 : null;
  /** @type {Preview} */
  let preview = {};
  try {
    if (mayAct && can('back')) preview = JSON.parse(await post(`preview ${words}`, at));
  } catch (error) {
    return tellError(error);
  }
  const hasMoved = move(preview);
  if (hasMoved !== null) return hasMoved;
  if (!isOpen()) {
    tell(
      page.isOld
        ? 'This timeline is read-only. Return to the new one to make changes.'
        : 'This page is read-only. Open the URL shown in the terminal.',
      true,
    );
    return false;
  }
  if (preview.undoes?.length && !mayUndo(words, preview.undoes)) {
    tell('Nothing was changed. Click Latest to act after your other actions.');
    // Those may come from another tab.
    page.head = Math.max(page.head, page.run.shown(preview.latest ?? 0));
    show();
    return false;
  }
  // A run ends after all that has been seen of it.
  if (preview.finish) go(page.head);
  let text = '';
  try {
    text = await post(words, at);
    // What happened is in the list; only a status takes more than a line.
    tell(words === 'status' ? text : (text.split('\n').at(-1) ?? ''));
  } catch (error) {
    return tellError(error);
  }
  // A question that was asked before the act knows nothing of it.
  await look().catch(() => undefined);
  await look().catch(() => undefined);
  if (isLive()) go(Math.max(page.t, page.end - 300_000), true);
  else if (preview.finish) go(page.broken?.t ?? page.end);
  else if (words === 'reset') go(page.run.shown(page.about.opening ?? 0));
  else go(effectOf(at ?? 0), page.playing || goesOn);
  const asked = lastAsked();
  const isNew = asked && at !== null && page.run.clock(asked.from) >= at;
  if (isNew && asked.to > page.t && !page.playing) tell(`${text} Paused: press play.`);
  return true;
}

/** Runs a saved run to its end without a message of its story. @param {string} number */
export async function tryWithout(number) {
  if (await act(`drop ${number}`)) await act('finish');
}

/** The moment at which an act is seen: at once, or when the clients begin. @param {number} at */
function effectOf(at) {
  const { run, t } = page;
  const moment = Math.max(t, run.shown(at));
  const next = run.events[placeAt(run.events, moment, timeOf) + 1];
  return next && next.t - moment < SOON_US ? next.t : moment;
}

/** What the menu was opened for. @type {any} */
let opener;

/** The node that the menu describes, and its state at the time.
 * @type {{number: number, status: string, state: object} | undefined} */
let described;

/** @param {number} number */
function statusOf(number) {
  const { life, fields } = page.run.stateOf(number, page.t);
  return `${life} ${fields.role} ${fields.term}`;
}

/** Updates an open node menu: its values, and its actions when the node's life or role changes. */
export function showMenu() {
  if (!described || !menu.matches(':popover-open')) return;
  const state = page.run.stateOf(described.number, page.t);
  if (state !== described.state)
    menu.querySelector('.fields')?.replaceChildren(...describeState(described.number));
  described.state = state;
  if (described.status === statusOf(described.number)) return;
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  const { act } = focused.dataset;
  openNode(described.number);
  // A key press that is already under way must not trigger a different action.
  const same = [...menu.querySelectorAll('button')].find((it) => act && it.dataset.act === act);
  (focused.isConnected ? focused : (same ?? menu)).focus();
}

/** Opens beside what was chosen. Each act shows the words that do the same in a terminal.
 * @param {Element} anchor @param {string} title @param {string} facts
 * @param {[string, string][]} acts names and words @param {...any} more */
function openMenu(anchor, title, facts, acts, ...more) {
  const buttons = isOpen()
    ? acts.map(([name, words]) => html('button', { 'data-act': words }, name, html('code', words)))
    : [];
  opener = anchor.closest('[tabindex]');
  described = undefined;
  menu.replaceChildren(html('b', title), html('p.soft', facts), ...buttons, ...more);
  showControls();
  menu.showPopover();
  const { left, right, top } = anchor.getBoundingClientRect();
  const { offsetWidth, offsetHeight } = menu;
  const hasRoom = right + offsetWidth + 20 < innerWidth;
  menu.style.left = `${hasRoom ? right + 12 : Math.max(8, left - offsetWidth - 12)}px`;
  menu.style.top = `${Math.max(8, Math.min(top, innerHeight - offsetHeight - 8))}px`;
  (menu.querySelector('button') ?? menu).focus();
}

/** Whoever uses keys is where they were before. */
export function closeMenu() {
  const hadFocus = menu.contains(document.activeElement);
  if (menu.matches(':popover-open')) menu.hidePopover();
  if (hadFocus) opener?.focus();
}

/** @param {number} number */
export function openNode(number) {
  const seat = seats.get(number);
  if (!seat) return;
  const { run, t } = page;
  const { name } = run.actors[number];
  const { life, fields: known } = run.stateOf(number, t);
  // A node that is down has no role, and nothing in memory.
  const fields = life === 'down' ? {} : known;
  const last = run.ops.findLast((op) => op.node === number && op.from <= t);
  const facts = [
    life === 'up' ? '' : life,
    last ? `${clientOf(last.process)}: ${requestText(last)}` : '',
  ];
  const more = [html('dl.fields', ...describeState(number))];
  if (seat.isService) return openMenu(seat.drawn, name, 'a service used by nodes', [], ...more);
  const isCut = [...run.cutsAt(t)].some(
    (link) => link >> 16 === number || (link & 65_535) === number,
  );
  /** @type {[string, string][]} */
  const acts =
    life === 'down'
      ? [['Start', `start ${name}`]]
      : [
          ['Kill', `kill ${name}`],
          life === 'paused' ? ['Resume', `resume ${name}`] : ['Pause', `pause ${name}`],
          ['Restart', `restart ${name}`],
        ];
  if (can('power') && life !== 'down') acts.push(['Cut its power', `power ${name}`]);
  acts.push(isCut ? ['Heal its links', `heal ${name}`] : ['Isolate', `isolate ${name}`]);
  if (isOpen()) {
    const peers = [...seats.values()].filter((other) => !other.isService && other !== seat);
    const buttons = peers
      .map((other) => run.actors[other.number].name)
      .map((peer) =>
        html(
          'button',
          {
            'data-act': `cut ${name} ${peer}`,
            'aria-label': `Cut the link from ${name} to ${peer}`,
          },
          peer,
        ),
      );
    if (buttons.length) more.unshift(html('p.peers', 'Cut its link to ', ...buttons));
    if (page.about.functions?.length)
      more.unshift(html('button', { 'data-ask': name }, 'Send a request …'));
  }
  openMenu(
    seat.drawn.firstChild,
    name,
    facts.filter(Boolean).join(' · ') ||
      (fields.role ? `${fields.role}, term ${fields.term ?? 0}` : factsOf(fields)),
    acts,
    ...more,
  );
  described = { number, status: statusOf(number), state: run.stateOf(number, t) };
}

/** @param {Element} element @param {number} i */
export function openMessage(element, i) {
  go(page.t);
  const { run, t } = page;
  const [from, to] = [run.actors[run.from.data[i]].name, run.actors[run.to.data[i]].name];
  const name = run.names[run.name.data[i]];
  const key = `${from} ${to} ${name} ${run.link.data[i]}`;
  const isLate = run.planned(i) < t || (run.held.get(i) ?? Infinity) <= t;
  /** @type {[string, string][]} */
  const acts = can('message')
    ? [
        ['Drop', `drop ${key}`],
        isLate ? ['Deliver', `deliver ${key}`] : ['Hold', `hold ${key}`],
        ['Duplicate', `double ${key}`],
      ]
    : [];
  const lost = run.lost.get(i);
  const fate = lost ? `; it will be lost: ${FATES[lost] ?? lost}` : '';
  openMenu(
    element,
    name,
    `${from} → ${to}, sent at ${seconds(run.sentClock.data[i])}${fate}`,
    acts,
    html('pre', pretty(run.bodies[i] ?? '')),
  );
}

const FATES = /** @type {Record<string, string>} */ ({
  cut: 'the link is cut',
  down: 'its receiver is down',
  drop: 'the network drops it',
  queue: 'the queue is full',
  end: 'the run ends first',
  nowhere: 'there is no such node',
});

/** @param {string} body */
function pretty(body) {
  try {
    return JSON.stringify(JSON.parse(body), null, 1)
      .replace(/\n\s*/g, '\n  ')
      .replace(/\n {2}\}$/, '\n}');
  } catch {
    return body;
  }
}

/** @param {string} link two names */
export function strikeLink(link) {
  const [a, b] = link.split(' ');
  const isCut = $(`[data-link="${CSS.escape(a)} ${CSS.escape(b)}"]`)?.matches('.cut, .half');
  if (isOpen() && !isLocked()) act(`${isCut ? 'heal' : 'cut'} ${link}`);
}

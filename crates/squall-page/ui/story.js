// What happened: a sentence an event. Only those in sight are in the document, so that a run of a
// million messages scrolls like a short one. What is later than the moment is pale.

import { $, html, icon, changed, seconds, sizeOf } from './dom.js';
import { currentFilter, passes } from './filter.js';
import { page, accusedIcon, go, requestsSince, seenBroken } from './moment.js';
import { placeAt } from './run.js';

export const list = $('#events');
const sheet = list.firstElementChild;
const ROW = 25;
/** What clients did, which can be left out. What somebody asked by hand stays. */
const REQUESTS = ['ok', 'refused', 'unknown'];

/** Places of the sentences that are listed. @type {number[]} */
let listed = [];
let read = 0;
let hasRequests = true;
/** The place in `listed` of the last sentence that is true at the moment. */
let now = -1;
/** How far the list is scrolled: to ask the browser means to lay out the page. */
let scrolled = 0;

/** @param {boolean} isWanted */
export function listRequests(isWanted) {
  hasRequests = isWanted;
  [listed, read] = [[], 0];
  changed(list);
  showStory();
}

export function showStory() {
  const { run, t, head } = page;
  const { events } = run;
  const since = requestsSince();
  const filter = currentFilter();
  if (changed(sheet, run, since, ...Object.values(filter))) [listed, read] = [[], 0];
  for (; read < events.length; read++) {
    const { kind, text, op } = events[read];
    if (!passes(filter, kind, text)) continue;
    const isOfLoad = op !== null && op.process >= 0 && REQUESTS.includes(kind);
    if (!isOfLoad || (hasRequests && op.from >= since)) listed.push(read);
  }
  const count = placeAt(listed, head, (place) => events[place].t) + 1;
  now = placeAt(listed, t, (place) => events[place].t);
  const isMoved = changed(list, run, now, sizeOf(list).height);
  if (changed(sheet.style, count)) sheet.style.height = `${count * ROW + 4}px`;
  if (isMoved) {
    const end = Math.max(0, count * ROW + 4 - sizeOf(list).height);
    scrolled = Math.min(end, Math.max(0, (now + 1) * ROW - sizeOf(list).height * 0.72));
    list.scrollTop = scrolled;
  }
  draw(count, seenBroken());
}

/** @param {number} count @param {import('./moment.js').Contradiction | null} broken */
function draw(count, broken) {
  const first = Math.max(0, Math.floor(scrolled / ROW) - 4);
  const last = Math.min(count, first + Math.ceil(sizeOf(list).height / ROW) + 8);
  if (!changed(draw, listed, first, last, now, broken, hasRequests)) return;
  const focused = sheet.contains(document.activeElement);
  const items = [];
  for (let place = first; place < last; place++) {
    const { t, kind, text, op } = page.run.events[listed[place]];
    const sign = op && broken?.ops.includes(op) ? 'broken' : kind;
    const look = place > now ? '.later' : place === now ? '.now' : '';
    const item = html(
      `li.${sign}${look}`,
      { 'aria-posinset': place + 1, 'aria-setsize': count },
      html(
        'button',
        { 'data-go': t, tabindex: place === now || (now < 0 && place === 0) ? 0 : -1, title: text },
        html('time', seconds(page.run.clock(t)).slice(0, -2)),
        icon(op && sign !== kind ? accusedIcon(op) : kind),
        html('span', text),
      ),
    );
    item.style.top = `${place * ROW}px`;
    items.push(item);
  }
  sheet.replaceChildren(...items);
  if (focused) focusNow();
}

export const focusNow = () => sheet.querySelector('.now button')?.focus({ preventScroll: true });

/** Goes to the next or previous sentence of the list. @param {number} direction */
export function stepStory(direction) {
  const { events } = page.run;
  const { t } = page;
  for (let place = now + direction; place >= 0 && place < listed.length; place += direction) {
    const moment = events[listed[place]].t;
    if (Math.abs(moment - t) > 0.5) return go(moment);
  }
}

list.onscroll = () => {
  scrolled = list.scrollTop;
  showStory();
};

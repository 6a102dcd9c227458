// Loads and shows the panel that a system supplies for its real members.

import { $, html, set, svg } from './dom.js';
import { isPast, page } from './moment.js';
import { earlierReports, shownVerdict } from './reports.js';
import { mayAct } from './source.js';
import { quoted } from './words.js';

/**
 * `members` describes the displayed moment. `isStale` is set if no member could provide the data,
 * which is then older. `earlier` yields the data up to that moment, the newest first, with their
 * times in µs. `quoted` makes any text one argument of a command.
 * @typedef {{ name: string, life: string, cutCount: number }} MemberState
 * @typedef {{ root: any, buttons: any, mayAct: boolean, html: typeof html, svg: typeof svg,
 *   set: typeof set, quoted: typeof quoted, members: MemberState[], isStale: boolean,
 *   earlier: () => Iterable<{ t: number, data: any }> }} Tools
 * @typedef {{ word: string, text: string, lost?: number }} PanelVerdict
 */

/** A panel that checks its own data exports `verdict`, which returns the page's headline.
 * @type {{ title: string, show: (data: any, tools: Tools) => void,
 *   verdict?: (data: any, tools: Tools) => PanelVerdict } | undefined} */
let ownPanel;

export async function loadPanel() {
  if (!page.about.panel) return;
  document.head.append(html('link', { rel: 'stylesheet', href: '/panel.css' }));
  const address = '/panel.js';
  ownPanel = await import(address);
}

/** @param {any} verdict */
const panelData = (verdict) => verdict?.[page.about.panel ?? ''];

function* earlierPanelData() {
  for (const { from, verdict } of earlierReports()) {
    const data = panelData(verdict);
    if (data !== undefined) yield { t: from, data };
  }
}

/** @returns {Tools} */
function panelTools() {
  // The picture lags a little, but the data of the present are the newest.
  const { run } = page;
  const t = isPast() ? page.t : page.end;
  const cuts = [...run.cutsAt(t)];
  const members = run.actors.flatMap(({ name, role }, node) => {
    const cutCount = cuts.filter((link) => link >> 16 === node || (link & 65_535) === node).length;
    return role === 'node' ? [{ name, life: run.stateOf(node, t).life, cutCount }] : [];
  });
  const places = { root: $('#panel'), buttons: $('#system .tools') };
  const state = { members, isStale: shownVerdict()?.stale === true, earlier: earlierPanelData };
  return { ...places, ...state, mayAct, html, svg, set, quoted };
}

/** The verdict of a panel that checks its own data. */
export function panelVerdict() {
  const data = panelData(shownVerdict());
  return data === undefined ? undefined : ownPanel?.verdict?.(data, panelTools());
}

/** Returns the panel's title, if there is one to show. */
export function showPanel() {
  if (!ownPanel) return undefined;
  const verdict = shownVerdict();
  const data = panelData(verdict);

  // A panel without data keeps its space, so that nothing moves during a rewind.
  const note = !verdict ? 'not recorded' : verdict.stale ? 'unreachable' : '';
  const root = $('#panel');
  root.hidden = data === undefined && !note && !root.hasChildNodes();
  root.classList.toggle('stale', Boolean(note));
  root.classList.toggle('blank', data === undefined);

  if (data !== undefined) ownPanel.show(data, panelTools());
  return root.hidden ? undefined : [ownPanel.title, note].filter(Boolean).join(' · ');
}

// Loads and shows the panel that a system supplies for its real members.

import { $, html, set, svg } from './dom.js';
import { page } from './moment.js';
import { mayAct } from './source.js';

/**
 * @typedef {{ root: any, buttons: any, mayAct: boolean, html: typeof html, svg: typeof svg,
 *   set: typeof set }} Tools
 */

/** @type {{ title: string, show: (data: any, tools: Tools) => void } | undefined} */
let ownPanel;

export async function loadPanel() {
  if (!page.about.panel) return;
  document.head.append(html('link', { rel: 'stylesheet', href: '/panel.css' }));
  const address = '/panel.js';
  ownPanel = await import(address);
}

/** Returns the panel's title, if there is one to show. */
export function showPanel() {
  const data = /** @type {any} */ (page.verdict)[page.about.panel ?? ''];
  const root = $('#panel');
  root.hidden = !ownPanel || data === undefined;
  if (root.hidden) return undefined;
  ownPanel?.show(data, { root, buttons: $('#system .tools'), mayAct, html, svg, set });
  return ownPanel?.title;
}

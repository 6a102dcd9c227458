// The story of a violation on servers, as a sequence diagram of the clients and the services.

import { $, html, changed, jump, seconds } from './dom.js';
import { page } from './moment.js';

/** @typedef {import('./sequence.js').SequenceStep & { context?: string }} Step */

/** The colors that tell concurrent requests apart. Each step also names its request. */
const COLORS = ['blue', 'pink', 'green', 'orange'];

/** An arrow between two lanes, or a dot on one. @param {Step} step @param {string[]} lanes */
function drawing({ actors }, lanes) {
  const cell = html('div.lifelines', { role: 'img', 'aria-label': actors || 'the network' });
  if (!actors) return cell;
  const [from, to = from] = actors.split(/ [→↛] /).map((name) => lanes.indexOf(name));
  const mark = html(from === to ? 'i.point' : from < to ? 'i.rightward' : 'i.leftward');
  mark.style.setProperty('--first', Math.min(from, to));
  mark.style.setProperty('--span', Math.abs(to - from));
  cell.append(mark);
  return cell;
}

/** @param {Step} step @param {string[]} lanes @param {string[]} contexts */
function row(step, lanes, contexts) {
  const prefix = { log: 'log: ', lost: 'never arrives: ' }[step.kind] ?? '';
  const item = html(
    `li.is-${step.kind}`,
    jump(page.run.shown(step.t), seconds(step.t).slice(0, -2)),
    drawing(step, lanes),
    html('span', step.context ? html('b', step.context) : '', prefix + step.text),
  );
  const color = COLORS[contexts.indexOf(step.context ?? '') % COLORS.length];
  if (color) item.style.setProperty('--stroke', `var(--${color})`);
  return item;
}

export function showDiagram() {
  /** @type {{ steps?: Step[], lanes?: string[] }} */
  const { steps = [], lanes = [] } = page.verdict.sequence ?? {};
  const section = $('#diagram');
  if (!changed(section, page.run, steps.length)) return;
  section.hidden = lanes.length === 0;
  if (section.hidden) return;
  section.style.setProperty('--lanes', lanes.length);
  const contexts = [...new Set(steps.flatMap((step) => step.context ?? []))];
  const names = html('div.names', ...lanes.map((name) => html('b', { title: name }, name)));
  $('#diagram ol').replaceChildren(
    html('li', html('small', 'time'), names, html('h2', 'Steps to the violation')),
    ...steps.map((step) => row(step, lanes, contexts)),
  );
}

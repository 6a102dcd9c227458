// Where a store has its keys: a square for each group of them, at every member that has a copy.

import { $, changed, html } from './dom.js';
import { page } from './moment.js';

/** What the letters of a member say; any other one: nothing is there. */
const LOOKS = /** @type {Record<string, string>} */ ({ L: 'leads', c: 'copy' });
/** Maximum dots in a square; beyond it, a dot stands for several keys. */
const KEY_DOTS = 9;

const panel = $('#groups');

/** Returns the heading, if there are groups. */
export function showGroups() {
  const { run, t } = page;
  const members = run.actors.flatMap(({ role, name }, i) => {
    const { life, fields } = run.stateOf(i, t);
    const keys = `${fields.keys_by_group ?? 0}`.split(' ').map(Number);
    return role === 'node' ? [{ name, life, keys, places: `${fields.places ?? ''}` }] : [];
  });
  const count = Math.max(...members.map(({ places }) => places.length));
  panel.hidden = !(count > 0);
  if (panel.hidden) return undefined;
  const scale = Math.ceil(Math.max(1, ...members.flatMap(({ keys }) => keys)) / KEY_DOTS);
  const title = `${count} key groups; each dot is ${scale > 1 ? `${scale} keys` : 'one key'}`;
  if (!changed(panel, run, JSON.stringify(members))) return title;
  panel.replaceChildren(
    ...members.map(({ name, life, keys, places }) => {
      const squares = [...places.padEnd(count, '-')].map((letter, group) => {
        const dots = Array.from({ length: Math.ceil(keys[group] / scale) }, () => html('u'));
        return html(`i.${LOOKS[letter] ?? 'none'}`, ...dots);
      });
      const [copies, led] = [/[Lc]/g, /L/g].map((it) => places.match(it)?.length ?? 0);
      return html(
        'li',
        html('b', name),
        html('span.places', { 'aria-hidden': 'true' }, ...squares),
        html('span.soft', life === 'down' ? 'down' : `stores ${copies}, leads ${led}`),
      );
    }),
  );
  return title;
}

// The system's own panel: what clients were told by each node. It needs nothing from the nodes
// but their answers.

import { $, html, icon, changed, cut, cutName, seconds, sizeOf } from './dom.js';
import { page } from './moment.js';
import { can } from './follow.js';
import { mayAct } from './source.js';
import { clientOf, quoted, requestText, short } from './words.js';
import { showGroups } from './groups.js';
import { panelVerdict, showPanel } from './panel.js';
import { shownVerdict } from './reports.js';

/** @typedef {import('./run.js').Operation} Operation */
/** @typedef {{ title: string, head: string[], rows: any[][] }} Panel */

/** Answers before these are not looked at. */
const ANSWERS_MAX = 3_000;
const KEYS_MAX = 6;
const VALUES_MAX = 16;
/** A longer key or value is cut in the table, and whole in its tooltip. */
const CELL_LETTERS_MAX = 40;
/** The number of rows that are visible in any window. Further rows may need scrolling. */
const ROWS_RESERVED_MIN = 3;
const ROWS_RESERVED_MAX = 5;

const kindOf = () => /** @type {'keys' | 'values' | 'sums'} */ (page.about.table);

const nodes = () => page.run.actors.flatMap((actor, i) => (actor.role === 'node' ? [i] : []));
const nameOf = (/** @type {number} */ node) => page.run.actors[node].name;

/** Successful requests, the newest first. @param {number} count how many have ended */
function* answers(count) {
  for (let i = count - 1; i >= 0 && i >= count - ANSWERS_MAX; i--) {
    if (page.run.done[i].result === 'ok') yield page.run.done[i];
  }
}

/** @param {Operation} op */
const keyOf = (op) => short(op.value?.[0]);
/** What a key had after this request. @param {Operation} op */
const valueOf = ({ f, value }) => (f === 'cas' ? value?.[1]?.[1] : value?.[1]);

/** Keys and nodes, with the last value that each node has answered. @param {number} count
 * @returns {Panel} */
function showKeys(count) {
  /** @type {Map<string, { writes: Operation[], seen: Map<number, Operation> }>} */
  const keys = new Map();
  // Keys asked by hand come first.
  const mine = new Set();
  for (const op of answers(count)) {
    const key = keyOf(op);
    if (op.process < 0) mine.add(key);
    else if (!keys.has(key) && keys.size >= KEYS_MAX) continue;
    /** @type {{ writes: Operation[], seen: Map<number, Operation> }} */
    const known = keys.get(key) ?? { writes: [], seen: new Map() };
    keys.set(key, known);
    if (!['read', 'peek'].includes(op.f)) known.writes.push(op);
    if (!known.seen.has(op.node)) known.seen.set(op.node, op);
  }
  const order = [...keys].sort(
    ([a], [b]) => +mine.has(b) - +mine.has(a) || a.localeCompare(b, 'en', { numeric: true }),
  );
  /** @param {string} tag @param {unknown} value @param {...any} more */
  const cell = (tag, value = null, ...more) =>
    value === null
      ? html(tag, '–', ...more)
      : html(tag, { title: short(value) }, cut(short(value), CELL_LETTERS_MAX), ...more);
  const rows = order.map(([key, { writes, seen }]) => [
    html('th', { scope: 'row', title: key }, cutName(key, mine.has(key) ? CELL_LETTERS_MAX : 8)),
    cell('td', writes.length ? valueOf(writes[0]) : null),
    ...nodes().map((node) => {
      const op = seen.get(node);
      if (!op) return html('td.later', '·');
      const [value, newest] = [valueOf(op), writes[0]];
      if (!newest || short(valueOf(newest)) === short(value)) return cell('td', value);
      const written = writes.find((write) => short(valueOf(write)) === short(value));
      const isOld =
        op.from >= newest.to &&
        (value === null || (written !== undefined && written.to < newest.from));
      return isOld ? cell('td.old', value, html('small', ' stale')) : cell('td.later', value);
    }),
  ]);
  return {
    title: 'Last value read or written at each node',
    head: ['key', 'newest', ...nodes().map(nameOf)],
    rows,
  };
}

/** Values and nodes: which one has not shown which. @param {number} count @returns {Panel} */
function showValues(count) {
  /** @type {Map<number, Operation>} */ const reads = new Map();
  /** Who has added each value, the newest first. @type {Map<string, Operation[]>} */
  const adds = new Map();
  for (const op of answers(count)) {
    if (op.f === 'read') {
      if (!reads.has(op.node)) reads.set(op.node, op);
      continue;
    }
    const value = short(op.value);
    const known = adds.get(value);
    if (known) known.push(op);
    else adds.set(value, [op]);
  }
  const added = [...adds.keys()];
  const letters = Math.max(
    ...added.slice(0, VALUES_MAX).map((value) => Math.min(5, value.length)),
    2,
  );
  const room = Math.floor((sizeOf($('#system')).width - 165) / (letters * 7 + 13));
  const newest = added.slice(0, Math.max(3, Math.min(VALUES_MAX, room))).reverse();
  const rows = nodes().map((node) => {
    const read = reads.get(node);
    const shown = new Set(Array.isArray(read?.value) ? read?.value.map(short) : []);
    const isBefore = (/** @type {Operation} */ op) => read !== undefined && op.to < read.from;
    const missing = new Set(
      added.filter((value) => !shown.has(value) && adds.get(value)?.some(isBefore)),
    );
    const chips = newest.map((value) => {
      // What a node has taken since its last read is there, too.
      const isOwn = adds.get(value)?.some((op) => op.node === node);
      const look = missing.has(value) ? 'misses' : shown.has(value) || isOwn ? 'has' : 'unasked';
      return html(
        `span.chip.${look}`,
        { title: `${nameOf(node)} ${SAYS[look]} ${value}` },
        cut(value, 5),
      );
    });
    const text = !read
      ? 'no requests'
      : missing.size
        ? `${missing.size.toLocaleString('en')} missing`
        : `${shown.size.toLocaleString('en')} returned`;
    return [
      html('th', { scope: 'row' }, nameOf(node)),
      html(missing.size ? 'td.old' : 'td', text),
      html('td.chips', ...chips),
    ];
  });
  return { title: 'Values seen on each node', head: ['node', 'last read', 'newest values'], rows };
}

const SAYS = { has: 'has', misses: 'did not return', unasked: 'has not been read since' };

/** @param {number} count @returns {Panel} */
function showSums(count) {
  /** @type {Map<number, Operation>} */ const reads = new Map();
  let [sum, last] = [0, 0];
  for (let i = 0; i < count; i++) {
    const op = page.run.done[i];
    if (op.result !== 'ok') continue;
    if (op.f === 'read') reads.set(op.node, op);
    else [sum, last] = [sum + Number(op.value), op.to];
  }
  const rows = nodes().map((node) => {
    const read = reads.get(node);
    if (!read)
      return [
        html('th', { scope: 'row' }, nameOf(node)),
        html('td.later', 'no requests'),
        html('td'),
      ];
    const isOld = read.from > last && read.value !== sum;
    return [
      html('th', { scope: 'row' }, nameOf(node)),
      html(isOld ? 'td.old' : 'td', short(read.value), isOld ? html('small', ` not ${sum}`) : ''),
      html('td.later', seconds(page.run.clock(read.to))),
    ];
  });
  return {
    title: `Total added: ${sum.toLocaleString('en')}`,
    head: ['node', 'last sum', 'read at'],
    rows,
  };
}

/** @param {number} count @returns {Panel} */
function showAnswers(count) {
  /** @type {Map<number, Operation>} */ const last = new Map();
  for (const op of answers(count)) if (!last.has(op.node)) last.set(op.node, op);
  const rows = nodes().map((node) => {
    const op = last.get(node);
    return [
      html('th', { scope: 'row' }, nameOf(node)),
      html('td.later', op ? clientOf(op.process) : ''),
      html('td.text', { title: op ? requestText(op) : '' }, op ? requestText(op) : 'no requests'),
    ];
  });
  return { title: 'Last responses', head: ['node', 'client', 'response'], rows };
}

/** Whether real members serve a chat. */
const isRealChat = () => page.about.table === 'rooms';

/** Who is connected to each member, and how many messages it has delivered.
 * @param {number} t @returns {Panel} */
function showChat(t) {
  const rows = nodes().map((node, at) => {
    const { life, fields } = page.run.stateOf(node, t);
    const href = `http://${page.about.addresses?.[at]}`;
    const link = html('a', { href, target: '_blank', rel: 'noopener' }, nameOf(node));
    const isDown = life === 'down';
    const clients = isDown ? 'down' : fields.clients || 'nobody';
    return [
      html('th', { scope: 'row' }, link),
      html('td.text', { title: clients }, clients),
      html('td', isDown ? '' : (fields.messages ?? 0).toLocaleString('en')),
    ];
  });
  return { title: 'Users on each server', head: ['page', 'people', 'messages'], rows };
}

/** Whether nobody can ask these members by the page. */
const isMute = () => page.about.kind === 'run' && !page.about.functions?.length;

/** Where programs reach each member. @returns {Panel} */
function showAddresses() {
  const rows = nodes().map((node, at) => [
    html('th', { scope: 'row' }, nameOf(node)),
    html('td.text', `http://${page.about.addresses?.[at]}`),
  ]);
  return { title: 'Client addresses', head: ['node', 'address'], rows };
}

const PANELS = { keys: showKeys, values: showValues, sums: showSums };

export function showSystem() {
  const { run, t, version } = page;
  const count = run.doneAt(t);
  const table = $('#values');
  showWaiting();
  showCounts(count);
  const ownTitle = showPanel();
  const places = showGroups();
  $('#system .scroll').hidden = !!ownTitle;
  const chat = isRealChat() ? showChat(t) : undefined;
  const said = chat?.rows.flat().map((cell) => cell.textContent).join();
  const state = chat ? said : page.about.kind === 'run' && version;
  if (!changed(table, run, count, ownTitle ?? places, state)) return;
  const own = chat ?? (isMute() ? showAddresses() : undefined);
  const { title, head, rows } = own ?? PANELS[kindOf()]?.(count) ?? showAnswers(count);
  $('#system h2').textContent = ownTitle ?? places ?? title;
  // A table has either a row for each node or a growing number of keys.
  const reserved = kindOf() === 'keys' ? 0 : Math.min(rows.length, ROWS_RESERVED_MAX);
  table.parentElement.style.setProperty('--rows', Math.max(ROWS_RESERVED_MIN, reserved));
  table.className = kindOf() in PANELS ? kindOf() : 'answers';
  table.style.minWidth = kindOf() === 'keys' ? `${head.length * 3.9 + 2}rem` : '';
  // Each heading stands as what is below it.
  const kindAt = (/** @type {number} */ at) =>
    ['text', 'chips'].find((kind) => rows[0]?.[at]?.classList.contains(kind)) ?? '';
  table.tHead.replaceChildren(
    html('tr', ...head.map((name, at) => html('th', { scope: 'col', class: kindAt(at) }, name))),
  );
  const none = [html('td.later', { colspan: head.length }, 'No values yet.')];
  table.tBodies[0].replaceChildren(
    ...(rows.length ? rows : [none]).map((cells) => html('tr', ...cells)),
  );
}

/** The load and its outcomes. @param {number} count how many requests have ended */
function showCounts(count) {
  const { run, about } = page;
  const verdict = shownVerdict();
  const lost = panelVerdict()?.lost;
  if (!changed(showCounts, run, count, verdict, lost)) return;
  const acknowledged = count ? run.acknowledged.data[count - 1] : 0;
  const refused = count ? run.refused.data[count - 1] : 0;
  const rate = $('#rate');
  // A system's own rate, or one that was typed, may not be among the choices.
  if (verdict?.load && ![...rate.options].some(({ value }) => value === `${verdict.load}`))
    rate.append(html('option', { value: verdict.load }, `${verdict.load} per second`));
  if (rate !== document.activeElement) rate.value = verdict?.load || 'off';
  // Of real members, only the load's requests are counted and checked.
  const own = lost === undefined ? {} : { lost };
  const loaded = verdict?.counts ?? Object.fromEntries(Object.keys(COUNTERS).map((name) => [name]));
  const simulated = { acknowledged, refused, unknown: count - acknowledged - refused };
  /** @type {Record<string, number | undefined>} */
  const counts = about.kind !== 'run' ? simulated : can('load') ? loaded : own;
  $('#load dl').replaceChildren(
    ...Object.entries(COUNTERS)
      .filter(([name]) => name in counts)
      .map(([name, sign]) => {
        const number = counts[name]?.toLocaleString('en') ?? '–';
        return html('div', html('dt', icon(sign), name), html('dd', number));
      }),
  );
}

const COUNTERS = { acknowledged: 'ok', refused: 'refused', unknown: 'unknown', lost: 'broken' };

// The form to ask a node.

const form = $('#ask');
const NEEDS_VALUE = 'write set append add broadcast echo send enqueue say'.split(' ');
/** What the switch makes of a request. */
const ANYWAY = /** @type {Record<string, string>} */ ({ set: 'poke', get: 'peek' });

/** Makes the fields that this system's requests need. */
export function buildForm() {
  // A system's own panel replaces the form, and `cas` is typed.
  const known = page.about.panel ? [] : (page.about.functions ?? []);
  const hasSwitch = known.includes('poke');
  const functions = hasSwitch ? Object.keys(ANYWAY) : known.filter((name) => name !== 'cas');
  form.anyway.parentElement.hidden = !hasSwitch;
  form.hidden = !mayAct || !functions.length;
  $('#load label').hidden = !mayAct || !can('load');
  const hasRooms = functions.includes('say');
  form.key.parentElement.hidden = form.key.disabled = !hasRooms && !page.about.keyed;
  if (hasRooms) {
    for (const [field, label, example] of [
      [form.key, 'Room ', 'lobby'],
      [form.value, 'Text ', 'hello'],
    ]) {
      field.previousSibling.data = label;
      [field.value, field.size] = [example, 8];
    }
  }
  form.value.parentElement.hidden = form.value.disabled = !functions.some((name) =>
    NEEDS_VALUE.includes(name),
  );
  form.member.replaceChildren(...nodes().map((node) => html('option', nameOf(node))));
  const title = (/** @type {string} */ name) =>
    name === 'peek' ? 'read the local value, which may be stale' : '';
  const button = (/** @type {string} */ name) =>
    html('button', { value: name, title: title(name) }, name);
  $('#verbs').replaceChildren(...functions.map(button));
}

/** What the form says, as words. @param {string} f */
export function wordsOf(f) {
  const parts = [form.anyway.value ? ANYWAY[f] : f];
  if (!form.key.disabled) parts.push(quoted(form.key.value));
  if (NEEDS_VALUE.includes(f)) parts.push(quoted(form.value.value));
  return [...parts, 'at', form.member.value].join(' ');
}

/** The last request by hand. */
export const lastAsked = () =>
  page.run.ops.findLast((op) => op.process < 0 && op.from <= page.t);

function showWaiting() {
  const { t } = page;
  const mine = lastAsked();
  const text = !mine
    ? ''
    : mine.to > t
      ? `Waiting for ${nameOf(mine.node)} …`
      : (mine.event?.text ?? '');
  if (changed(form, text)) $('#ask output').textContent = text;
}

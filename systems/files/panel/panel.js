// Shows each file's shards on the members, with buttons to damage, download and repair them.

/**
 * `needed` is the number of intact shards from which the file can be read. `lost` lists the files
 * that the members know to be lost, including those that are not shown.
 * @typedef {{ member: number, role: string, state: string, needed: number }} Shard
 * @typedef {{ path: string, size: number, shards: Shard[] }} StoredFile
 * @typedef {{ members: string[], files: StoredFile[], lost: string[] }} Shards
 * @typedef {import('../../../crates/squall-page/ui/panel.js').Tools} Tools
 */

export const title = 'Files and their shards';

/** @type {Record<string, string>} */
const SIGNS = { intact: '', corrupt: '✕ ', missing: '✕ ', unreachable: '' };
/** The number of lost files that the verdict names. */
const NAMED_MAX = 3;

/** The panel is rebuilt only when it changes, so that a button stays while it is clicked. */
let shown = '';

/** @param {string} label @param {string} command @param {Tools} tools @param {string} [kind] */
function button(label, command, { html, mayAct }, kind = '') {
  const made = html('button', { 'data-act': command, title: command, class: kind }, label);
  made.disabled = !mayAct;
  return made;
}

/** Members report only the first few files by name, so a later name sorts before earlier ones. */
function newName() {
  const countdown = 36 ** 7 - Math.floor(Date.now() / 100);
  return countdown.toString(36).padStart(7, '0');
}

/** @param {string} member @param {Tools} tools */
const isRunning = (member, { members }) =>
  members.some(({ name, life }) => name === member && life === 'up');

/** Returns the files with the state of each, and of each shard.
 * @param {Shards} data @param {Tools} tools */
function assess({ members, files, lost }, tools) {
  return files.map(({ path, shards: reported }) => {
    // A report does not show what has become of a shard since.
    const shards = reported.map((shard) => {
      const isKnown = !tools.isStale && isRunning(members[shard.member], tools);
      return isKnown ? shard : { ...shard, state: 'unreachable' };
    });

    const count = (/** @type {Shard[]} */ among, /** @type {string[]} */ ...states) =>
      among.filter((shard) => states.includes(shard.state)).length;
    const needed = shards[0]?.needed ?? 0;
    const intact = count(shards, 'intact');
    let state = intact === shards.length ? 'intact' : 'degraded';
    if (intact < needed) state = 'unreachable';
    if (count(reported, 'intact', 'unreachable') < needed || lost.includes(path)) state = 'lost';
    return { path, shards, state };
  });
}

/** The page's headline. @param {Shards} data @param {Tools} tools */
export function verdict(data, tools) {
  const files = assess(data, tools);
  const paths = (/** @type {string} */ state) =>
    files.filter((file) => file.state === state).map((file) => file.path);
  const subject = (/** @type {string[]} */ { length }) =>
    length === 1 ? '1 file is' : `${length} files are`;

  const lost = [...new Set([...paths('lost'), ...data.lost])];
  if (lost.length) {
    const names = lost.slice(0, NAMED_MAX).join(', ') + (lost.length > NAMED_MAX ? ', …' : '');
    return { word: 'broken', text: `${subject(lost)} lost: ${names}`, lost: lost.length };
  }

  if (tools.isStale) return { word: 'unknown', text: 'The files are unreachable' };
  for (const state of ['unreachable', 'degraded']) {
    if (paths(state).length) return { word: 'unknown', text: `${subject(paths(state))} ${state}` };
  }
  if (!files.length) return { word: 'not exercised', text: 'There are no files to check yet' };
  return { word: 'held', text: 'The shards shown are intact' };
}

/** Returns the running member that is most likely to reach a majority, if any runs.
 * @param {Tools} tools */
const bestMember = ({ members }) =>
  members.filter(({ life }) => life === 'up').sort((a, b) => a.cutCount - b.cutCount)[0]?.name;

/** @param {ReturnType<typeof assess>[number]} file @param {string[]} members
 * @param {string | undefined} via @param {Tools} tools */
function row({ path, shards, state }, members, via, tools) {
  const { html } = tools;
  const name = tools.quoted(path);
  const cells = members.map((member, at) => {
    const shard = shards.find((candidate) => candidate.member === at);
    if (!shard) return html('td');
    const label = SIGNS[shard.state] + (shard.state === 'intact' ? shard.role : shard.state);
    const flip = button(label, `flip ${name} at ${member}`, tools, shard.state);
    flip.disabled ||= !isRunning(member, tools);
    return html('td', flip);
  });

  const download = button('Download', `download ${name} at ${via}`, tools);
  download.disabled ||= !via;
  const last = state === 'lost' ? html('td.lost', '✕ lost') : html('td', download);
  return html('tr', html('th', { scope: 'row', title: path }, path), ...cells, last);
}

/** @param {Shards} data @param {Tools} tools */
export function show(data, tools) {
  const { root, buttons, html } = tools;
  const source = JSON.stringify([data, tools.members, tools.isStale]);
  if (shown === source) return;
  shown = source;

  const via = bestMember(tools);
  if (!buttons.firstChild) buttons.append(button('Upload a file', 'upload', tools));
  const upload = buttons.firstChild;
  upload.disabled = !tools.mayAct || !via;
  // This runs before the page's own handler, which sends the command.
  upload.onclick = () => upload.setAttribute('data-act', `upload ${newName()} at ${via}`);

  const { members } = data;
  const files = assess(data, tools);
  if (!files.length) return root.replaceChildren(html('p.soft', 'There are no files yet.'));

  /** @param {string} heading @param {string} label @param {string} verb */
  const actions = (heading, label, verb) => {
    const cells = members.map((member) => {
      const action = button(label, `${verb} at ${member}`, tools);
      action.disabled ||= !isRunning(member, tools);
      return html('td', action);
    });
    return html('tr', html('th', { scope: 'row' }, heading), ...cells, html('td'));
  };
  const head = members.map((member) => html('th', { scope: 'col' }, member));
  const table = html(
    'table.shards',
    html('thead', html('tr', html('td'), ...head, html('td'))),
    html('tbody', actions('Destroy', 'Wipe', 'wipe'), actions('Repair', 'Scrub', 'scrub')),
    html('tbody', ...files.map((file) => row(file, members, via, tools))),
  );
  root.replaceChildren(html('p.soft', 'Click a shard to flip a bit in it.'), table);
}

// Shows each back end's state and its share of the recent requests.

/**
 * @typedef {{ name: string, state: string, in_flight: number, requests: number,
 *   delay_ms: number | null }} Backend
 * @typedef {import('../../../crates/squall-page/ui/panel.js').Tools} Tools
 */

export const title = 'Back ends';

const WINDOW_US = 4_000_000;
const [FAST_MS, SLOW_MS] = [20, 1000];

/** Rows are created once, so that a button stays in place while it is clicked.
 * @type {Map<string, Record<string, any>>} */
const rows = new Map();

/** @param {string} name @param {Tools} tools */
function row(name, { root, html }) {
  if (!root.firstChild) root.append(html('ul.backends'));
  if (!rows.has(name)) {
    const [share, facts] = [html('meter', { 'aria-label': `share of ${name}` }), html('span')];
    const [slow, kill] = [html('button'), html('button')];
    root.firstChild.append(html('li', html('b', name), share, slow, kill, facts));
    rows.set(name, { share, facts, slow, kill });
  }
  return rows.get(name) ?? {};
}

/** @param {Backend[]} backends @param {Tools} tools */
function shares(backends, { earlier }) {
  let before = backends;
  let end = null;
  for (const { t, data } of earlier()) {
    end ??= t;
    if (t < end - WINDOW_US) break;
    before = data;
  }
  const recent = backends.map((backend, at) => Math.max(0, backend.requests - before[at].requests));
  const total = recent.reduce((sum, count) => sum + count, 0);
  return recent.map((count) => count / (total || 1));
}

/** @param {Backend[]} backends @param {Tools} tools */
export function show(backends, tools) {
  const recent = shares(backends, tools);
  backends.forEach(({ name, state, in_flight, delay_ms }, at) => {
    const { share, facts, slow, kill } = row(name, tools);
    const [isSilent, isSlow] = [delay_ms === null, (delay_ms ?? 0) > FAST_MS];
    share.value = recent[at];
    const percent = Math.round(recent[at] * 100);
    facts.textContent = `${state} · ${percent} % of requests · ${in_flight} in flight`;
    facts.className = state;
    slow.textContent = isSlow ? 'Speed up' : 'Slow down';
    slow.disabled = isSilent;
    tools.set(slow, { 'data-act': `slow ${isSlow ? FAST_MS : SLOW_MS} at ${name}` });
    kill.textContent = isSilent ? 'Restart' : 'Kill';
    tools.set(kill, { 'data-act': `${isSilent ? 'restart' : 'kill'} ${name}` });
    slow.hidden = kill.hidden = !tools.mayAct;
  });
}

// What a queue is doing: where its tasks are, and which worker has which.

/**
 * @typedef {{ waiting: number, running: number, done: number, failed: number,
 *   held: { id: string, worker: string, attempt: number }[],
 *   workers: { name: string, life: 'up' | 'paused' | 'down' }[] }} Tasks
 * @typedef {import('../../../crates/squall-page/ui/panel.js').Tools} Tools
 */

export const title = 'Tasks';

const PLACES = /** @type {const} */ (['waiting', 'running', 'done', 'failed']);
const DOTS_MAX = 100;
const COLUMNS = 20;

/** How many were done when the queue was last idle: only later ones are drawn.
 * @param {Tools} tools */
function doneBefore({ earlier }) {
  let done = 0;
  let wasBusy = false;
  for (const { data } of earlier()) {
    const isBusy = data.waiting + data.running > 0;
    if (isBusy || wasBusy) done = data.done;
    if (wasBusy && !isBusy) break;
    wasBusy ||= isBusy;
  }
  return done;
}

/** A square for each task. @param {number} count */
function dots(count) {
  const at = (/** @type {number} */ i) =>
    `M${i % COLUMNS} ${Math.floor(i / COLUMNS)}h.75v.75h-.75z`;
  return Array.from({ length: Math.min(count, DOTS_MAX) }, (_, i) => at(i)).join('');
}

/** A part of the panel for each place or worker. It stays as long as the page does: whoever is
 * about to click must find it there.
 * @type {Map<string, any>} */
const taskParts = new Map();

/** @param {string} name @param {() => any} make */
function taskPart(name, make) {
  if (!taskParts.has(name)) taskParts.set(name, make());
  return taskParts.get(name);
}

/** @param {string} name @param {Tools} tools */
const makePlace = (name, { root, html, svg }) => {
  const path = svg('path');
  const viewBox = `0 0 ${COLUMNS} ${DOTS_MAX / COLUMNS}`;
  const figure = svg('svg', { viewBox, 'aria-hidden': 'true' }, path);
  const count = html('dd');
  root.querySelector('dl').append(html(`div.${name}`, html('dt', name), count, figure));
  return { count, path };
};

/** @param {string} name @param {Tools} tools */
const makeWorker = (name, { root, html }) => {
  const [has, act] = [html('span'), html('button')];
  root.querySelector('ul').append(html('li', html('b', name), has, act));
  return { has, act };
};

/** @param {Tasks} tasks @param {Tools} tools */
function showWorkers({ workers = [], held, running }, tools) {
  const { mayAct, set, isStale } = tools;
  // The list of running tasks may be old or incomplete.
  const idle = isStale || held.length < running ? 'unknown' : 'idle';
  const names = new Set([...workers.map(({ name }) => name), ...held.map((task) => task.worker)]);
  for (const name of [...names].filter(Boolean)) {
    const { has, act } = taskPart(name, () => makeWorker(name, tools));
    const life = workers.find((worker) => worker.name === name)?.life;
    const tasks = held.filter((task) => task.worker === name);
    const text = tasks.map(({ id, attempt }) => (attempt > 1 ? `${id}, attempt ${attempt}` : id));
    const state = life === 'up' || !life ? [] : [life];
    has.textContent = [...state, ...text].join(' · ') || idle;
    has.className = life === 'down' ? 'down' : '';
    act.hidden = !mayAct || !life;
    act.textContent = life === 'down' ? 'Start' : 'Kill';
    set(act, {
      'data-act': `${life === 'down' ? 'start' : 'kill'} ${name}`,
      'aria-label': `${act.textContent} ${name}`,
    });
  }
  // Somebody else's worker that has nothing is not known any more.
  for (const [name, { has }] of taskParts) if (has && !names.has(name)) has.textContent = idle;
}

/** @param {Tasks} tasks @param {Tools} tools */
export function show(tasks, tools) {
  const { root, buttons, html, set, mayAct } = tools;
  if (!root.hasChildNodes()) {
    root.append(html('div', { id: 'tasks' }, html('dl'), html('ul')));
    const put = html('button', { id: 'put', 'data-act': 'put 100' }, 'Add 100 tasks');
    if (mayAct) buttons.append(put);
  }
  for (const name of PLACES) {
    const { count, path } = taskPart(`place ${name}`, () => makePlace(name, tools));
    count.textContent = tasks[name].toLocaleString('en');
    set(path, { d: dots(tasks[name] - (name === 'done' ? doneBefore(tools) : 0)) });
  }
  showWorkers(tasks, tools);
}

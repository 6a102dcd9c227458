// Begins, lets time pass, and hears what people do.

import { $, html, capital } from './dom.js';
import { SPEEDS, addressOf, go, isStill, isTooFast, isTouring, momentOf } from './moment.js';
import { advanceTour, buildIntro, prepareOpening, replayTour, showIntro } from './lesson.js';
import { loadPanel } from './panel.js';
import { page, parts, show, step, tourPace } from './moment.js';
import { changeSpeed, can, follow, isLive, look } from './follow.js';
import { showDiagram } from './diagram.js';
import { showSequence } from './sequence.js';
import { showVerdict } from './verdict.js';
import { seats, showCluster } from './cluster.js';
import { focusNow, list, listRequests, showStory, stepStory } from './story.js';
import { showTime, slider } from './time.js';
import { readColours, showLanes, zoom } from './lanes.js';
import { buildForm, showSystem, wordsOf } from './system.js';
import { act, closeMenu, isOpen, returnToFuture, showMenu } from './acts.js';
import { openMessage, openNode, strikeLink, tryWithout } from './acts.js';
import { showControls } from './controls.js';
import { addDebugger, isDebugging } from './failure.js';
import { showFilter } from './filter.js';
import { isEmbedded } from './source.js';
import { showLogs } from './state.js';

/** The time between pictures with reduced motion. */
const STILL_FRAME_MS = 900;

parts.push(showIntro, showVerdict, showLogs, showCluster, showFilter, showStory, showSystem);
parts.push(showTime, showLanes, showMenu, showSequence, showDiagram, showControls);

function togglePlay() {
  const isAtEnd = !page.playing && page.t >= page.end - 1;
  if (isAtEnd && page.tour?.run === page.run) replayTour();
  else go(isAtEnd && page.about.kind === 'view' ? 0 : page.t, !page.playing);
}

const deeds = /** @type {Record<string, () => unknown>} */ ({
  play: togglePlay,
  skip: () => go(page.tour?.to ?? page.t),
  replay: replayTour,
  back: () => step(-1),
  forth: () => step(1),
  latest: () => go(isLive() || page.about.kind === 'view' ? page.end : page.head, isLive()),
  slower: () => changeSpeed(-1),
  faster: () => changeSpeed(1),
  wider: () => zoom(2),
  closer: () => zoom(0.5),
  return: returnToFuture,
  help: () => $('#help').showModal(),
});

/** @param {MouseEvent} event */
document.onclick = ({ target }) => {
  const chosen = /** @type {any} */ (target).closest(
    '[data-do], [data-act], [data-go], [data-ask], [data-node], [data-link], [data-message], .drop',
  );
  if (!chosen) return;
  const { dataset } = chosen;
  if (dataset.node) return openNode(Number(dataset.node));
  if (dataset.message) return openMessage(chosen, Number(dataset.message));
  closeMenu();
  if (dataset.do) deeds[dataset.do]();
  if (dataset.go) go(Number(dataset.go));
  if (dataset.link) strikeLink(dataset.link);
  if (dataset.act) act(dataset.act);
  if (dataset.drop) tryWithout(dataset.drop);
  if (dataset.ask) {
    $('#ask').member.value = dataset.ask;
    $('#ask [name]:not([hidden] *)').focus();
  }
  show();
};

document.onkeydown = (event) => {
  const { key, shiftKey } = event;
  const target = /** @type {any} */ (event.target);
  if (
    event.ctrlKey ||
    event.metaKey ||
    event.altKey ||
    target.matches('input:not([type=range], [type=checkbox]), select')
  )
    return;
  if ($('#help').open || isDebugging()) return;
  const isList = list.contains(target);
  const isMenu = $('#menu').contains(target);
  const sentence = (/** @type {number} */ direction) => () =>
    shiftKey || isList ? stepStory(direction) : step(direction);
  const keys = /** @type {Record<string, (() => unknown) | undefined>} */ ({
    ArrowLeft: sentence(-1),
    ArrowRight: sentence(1),
    End: deeds.latest,
    Home: () => go(0),
    '-': deeds.slower,
    '+': deeds.faster,
    '?': deeds.help,
    b: () => page.broken && (page.broken.t <= page.head || isTouring()) && go(page.broken.t),
    m: () => {
      const first = $('.message');
      if (first) openMessage(first, Number(first.dataset.message));
    },
    '/': () => isOpen() && $('#words').focus(),
  });
  if (isMenu)
    Object.assign(keys, {
      ArrowUp: () => target.previousElementSibling?.focus(),
      ArrowDown: () => target.nextElementSibling?.focus(),
    });
  if (isList) Object.assign(keys, { ArrowUp: keys.ArrowLeft, ArrowDown: keys.ArrowRight });
  if (!target.closest('button, input, summary')) keys[' '] = deeds.play;
  if (target.dataset.node) keys.Enter = keys[' '] = () => openNode(Number(target.dataset.node));
  const nodes = [...seats.values()].filter((seat) => !seat.isService);
  const node = nodes[Number(key) - 1];
  if (node && !isMenu) keys[key] = () => openNode(node.number);
  const deed = keys[key];
  if (!deed) return;
  event.preventDefault();
  deed();
  show();
  if (isList) focusNow();
};

slider.oninput = () => go(Number(slider.value));
$('#rate').onchange = (/** @type {any} */ { target }) => act(`load ${target.value}`);
$('#requests').onchange = (/** @type {any} */ { target }) => listRequests(target.checked);
$('#filter').oninput = show;
$('#filter').onsubmit = () => false;
$('#prompt').onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  const input = $('#words');
  const words = input.value;
  // What was typed since then is another act.
  act(words.trim()).then((isDone) => {
    if (isDone && input.value === words) input.value = '';
  });
};
$('#ask').onsubmit = (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  act(wordsOf(/** @type {any} */ (event.submitter).value), !isStill.matches);
};
// Whoever reaches for a message finds that time stands still.
document.onpointermove = ({ target, pointerType }) => {
  page.isHeld =
    pointerType === 'mouse' && target instanceof Element && target.closest('.message') !== null;
};

/** Whether nothing is known to come: then nobody would see what a faster clock uses up.
 * @param {number} next */
const isIdle = (next) =>
  next === Infinity && can('back') && !page.verdict.load && !page.isOver && !page.isOld;

/** Lets time pass. It passes faster until the next thing happens.
 * @param {number} passed µs on the screen */
function pass(passed) {
  const { run, t, end, wait } = page;
  const stop = page.tour && isTouring() && !wait ? page.tour.to : Infinity;
  const pace = tourPace();
  if (pace) {
    page.t = advanceTour(pace, isStill.matches ? STILL_FRAME_MS * 1_000 : passed);
    return page.t >= stop ? go(stop) : show();
  }
  if (isStill.matches && !wait) {
    if (isLive()) return go(end, true);
    step(1, true);
    return stop < Infinity ? go(Math.min(page.t, stop), page.t < stop) : undefined;
  }
  const speed = SPEEDS[page.speed];
  const usual = passed * speed;
  let next = t + usual;
  if (isLive() && speed === 1) {
    // What is seen must not fall behind.
    next += usual * Math.max(0, (end - t - 700_000) / 500_000);
  } else if (isTooFast()) {
    next = run.shown(run.clock(t) + usual);
  } else if (!run.flying(t, 1).length) {
    const coming = run.next(t, 1);
    const quiet = isIdle(coming) ? 0 : Math.min(coming, end) - t - 300_000 * speed;
    if (quiet > 0) next = t + Math.max(usual, Math.min(Math.max(usual * 12, quiet / 8), quiet));
  }
  if (wait) next = Math.min(isStill.matches ? Infinity : next, run.shown(wait.clock));
  if (next >= stop) return go(stop);
  page.t = Math.min(next, end);
  const isEnd = page.t >= end && (page.about.kind === 'view' || page.isOld || page.isOver);
  const isWaited = wait !== null && run.clock(page.t) >= wait.clock - 0.5;
  if (isEnd || isWaited) return go(page.t, !isEnd && wait?.playing);
  return show();
}

let drawnAt = 0;

/** At most 30 pictures a second, and 15 of real members, who need the processor themselves; with
 * reduced motion, one sentence after the other.
 * @param {number} now */
function frame(now) {
  requestAnimationFrame(frame);
  follow(now);
  const passed = now - drawnAt;
  if (passed < (isStill.matches ? STILL_FRAME_MS : page.about.kind === 'run' ? 65 : 32)) return;
  drawnAt = now;
  if (page.playing && !page.isHeld) pass(Math.min(passed, 100) * 1_000);
}

const SOURCES = /** @type {Record<string, string>} */ ({
  view: 'saved run',
  play: 'simulated',
  run: 'live',
});

function introduce() {
  const { kind, workload, cluster, seed, clock, command, intro } = page.about;
  const name = intro?.title || workload || 'cluster';
  document.title = `${name} · squall`;
  document.body.className = kind;
  $('h1').textContent = name;
  const isReal = kind === 'play' && clock === 'wall';
  const facts = [
    isReal ? 'processes in real time' : SOURCES[kind],
    cluster,
    seed && `seed ${seed}`,
  ];
  $('#source').textContent = facts.filter(Boolean).join(' · ');
  // One click selects it whole, even if the header has no room for all of it.
  const title = `Reproduce this run with: ${command}`;
  if (command) $('#source').after(html('code.command', { title }, command));
  if (kind === 'run') $('#try span').textContent = page.about.hint;
  $('#patience').hidden = kind === 'run';
  for (const act of ['split', 'finish']) $(`[data-act=${act}]`).hidden = !isOpen() || !can(act);
  for (const part of ['[data-act=heal]', '#prompt', '#try']) $(part).hidden = !isOpen();
}

const keepsMoment = () => page.about.kind === 'play' && !isEmbedded && !isLive();

window.onpagehide = () => {
  if (keepsMoment()) sessionStorage.setItem(location.search, addressOf());
};

async function begin() {
  document.documentElement.classList.toggle('embedded', isEmbedded);
  readColours();
  let opening = null;
  let resumed = null;
  try {
    await look();
    opening = await prepareOpening();
    // A lesson's run opens where its script begins.
    const resume = opening === null && !isEmbedded ? page.about.resume : null;
    const saved = page.about.opening;
    if (saved != null) {
      // The moments of all steps of the story must be known, so that they can be jumped to.
      await look(Math.max(saved, page.verdict.sequence?.steps.at(-1)?.t ?? 0) + 1_000);
      opening = page.run.shown(saved);
    }
    if (resume != null) resumed = page.isOver ? page.end : page.run.shown(resume);
    await loadPanel();
  } catch (error) {
    $('#verdict').textContent = capital(
      error instanceof Error ? error.message : 'the run cannot be read',
    );
    return;
  }
  introduce();
  buildIntro();
  buildForm();
  const { run, broken, about } = page;
  const isView = about.kind === 'view';
  // Whoever loads the page of a simulated run again finds it where it was.
  const left = keepsMoment() ? sessionStorage.getItem(location.search) : null;
  const named = momentOf(location.hash) ?? momentOf(left ?? '');
  const first = isView ? (run.ops[0]?.from ?? 0) : isLive() ? page.end : (run.events[0]?.t ?? 0);
  // A check on servers fails long after the events that made it fail.
  const story = page.verdict.sequence;
  if (story?.lanes) opening = run.shown(story.steps.at(-1)?.t ?? 0);
  if (resumed !== null) {
    page.head = resumed;
    opening = (page.isOver && broken?.t) || resumed;
  }
  const start = named ?? opening ?? ((isView && broken?.t) || first);
  if (isLive()) page.span = 8e6;
  // The story of a run that was not shrunk says less than its events.
  $('#summarize input').checked = about.opening != null || page.verdict.hunted === true;
  // A steady load would hide who leads.
  $('#requests').checked = about.kind !== 'run';
  listRequests(about.kind !== 'run');
  new ResizeObserver(() => requestAnimationFrame(show)).observe($('#picture'));
  const isAtFailure = !page.tour && (opening !== null || (isView && broken !== null));
  go(start, named === null && (isLive() || !isStill.matches) && !isAtFailure);
  // A link to a moment refers to the panels.
  addDebugger(named === null);
  requestAnimationFrame(frame);
  // Real members get something to do while somebody looks.
  const counts = Object.values(page.verdict.counts ?? {});
  if (about.kind === 'run' && isOpen() && !counts.some(Boolean)) act('load while watched');
}

begin();

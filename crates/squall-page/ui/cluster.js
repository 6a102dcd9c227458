// The cluster: nodes on a circle, services in the middle, messages on their way, cut links.

import { $, html, svg, set, changed, cut, sizeOf } from './dom.js';
import { page, accusedIcon, isStill, isTooFast, requestsSince, seenBroken } from './moment.js';
import { placeAt, way } from './run.js';
import { logExtent } from './state.js';
import { KINDS, REPLY, askedText, brief, requestText, short } from './words.js';

/**
 * @typedef {{ number: number, isService: boolean, x: number, y: number, size: number, side: number,
 *   isAbove: boolean, drawn: any, label: any, box: number[] }} Seat
 * @typedef {{ a: number, b: number, drawn: any, hit: any, wire: any, pulse: any, gap: any }} Link
 * @typedef {{ drawn: any, text: any, isLeft: boolean, width: number }} Flyer
 */

const picture = $('#picture');
const CELLS = 10;
/** Beyond so many nodes only names are beside them, and only links that carry something are
 * drawn. */
const LABELLED_MAX = 9;
const FLYING_MAX = 250;
const TEXTS_MAX = 16;
/** A field with this prefix holds a node's value of a key. */
const KEY_PREFIX = 'key ';
/** The number of characters that fit beside a node, even on a phone. */
const VALUES_WIDTH = 18;
const SHAPES = [
  'M-6-5 6 0-6 5z',
  'M-5.5-5.5h11v11h-11z',
  'M0-7 7 0 0 7-7 0z',
  'M-3 0a3 3 0 1 0 6 0 3 3 0 1 0-6 0',
];
const BOTH_WAYS = 'm-4.5-4.5 9 9m0-9-9 9';
const ONE_WAY = 'M-12 0h14m-5-5 5 5-5 5M7-7v14';

/** @type {Map<number, Seat>} */
export const seats = new Map();
/** @type {Link[]} */
let links = [];
/** @type {Map<number, Flyer>} */
const flyers = new Map();
const wires = svg('g');
const flying = svg('g');
const places = svg('g');
picture.append(wires, flying, places);
/** Replaces the legend about leaders and terms in single-decree Paxos, which has neither. */
const ballotLegend = html(
  'p',
  'A ',
  html('b', 'proposer'),
  ' picks a numbered ',
  html('b', 'ballot'),
  ' and asks every acceptor to ',
  html('b', 'promise'),
  ' to reject lower ones. A value is chosen once a majority accepts it in the same ballot.',
);
ballotLegend.hidden = true;
$('#terms').after(ballotLegend);

const nodeSeats = () => [...seats.values()].filter((seat) => !seat.isService);

// Nodes and links are made once; their looks follow from the moment.

function build() {
  const { run } = page;
  const isMany = run.actors.filter((actor) => actor.role === 'node').length > LABELLED_MAX;
  seats.clear();
  flyers.clear();
  for (const group of [wires, flying, places]) group.replaceChildren();
  run.actors.forEach((actor, number) => {
    if (actor.role === 'client' || !actor.isUsed) return;
    const isService = actor.role === 'service';
    const { name } = actor;
    const drawing = isService ? drawService(number, name) : drawNode(number, name, isMany);
    const place = { x: 0, y: 0, size: 1, side: 0, isAbove: false, box: [] };
    seats.set(number, { number, isService, ...place, ...drawing });
    places.append(drawing.drawn);
  });
  links = [];
  const numbers = [...seats.keys()];
  for (const a of numbers) {
    for (const b of numbers) {
      const isAlways = !isMany && !seats.get(a)?.isService && !seats.get(b)?.isService;
      if (a < b && (isAlways || run.ways.has(way(a, b)))) links.push(drawLink(a, b));
    }
  }
  wires.append(...links.map((link) => link.drawn));
  wires.setAttribute('class', links.length > 60 ? 'dense' : '');
}

/** @param {number} a @param {number} b @returns {Link} */
function drawLink(a, b) {
  const names = `${page.run.actors[a].name} ${page.run.actors[b].name}`;
  const [hit, wire, pulse] = [svg('line.hit'), svg('line.wire'), svg('line.pulse')];
  const gap = svg('g.gap', svg('circle', { r: 9 }), svg('path', { d: BOTH_WAYS }));
  const drawn = svg('g.link', { 'data-link': names }, hit, wire, pulse, gap);
  return { a, b, hit, wire, pulse, gap, drawn };
}

/** The texts are the name of the button, so there are spaces between them.
 * @param {number} number @param {string} name @param {boolean} isMany */
function drawNode(number, name, isMany) {
  const cells = Array.from({ length: CELLS }, (_, i) =>
    svg('rect', { x: i * 8, width: 6, height: 9, rx: 1 }),
  );
  const log = svg('g.log', ...cells, svg('text', { x: CELLS * 8 + 3, y: 9 }));
  const asked = svg('g.asked', svg('use', { x: 0, y: -10, width: 12, height: 12 }), svg('text'));
  const label = isMany
    ? svg('g', svg('text'), svg('g'), asked)
    : svg('g', svg('text.role'), ' ', log, ' ', asked);
  const drawn = svg(
    'g',
    { 'data-node': number, tabindex: 0, role: 'button' },
    svg('circle.disc', { r: 25 }),
    svg('circle.ring', { r: 31, pathLength: 100, transform: 'rotate(-90)' }),
    svg('use.crown', { href: '#leader', x: -9, y: -46, width: 18, height: 18 }),
    drawNodeName(name),
    ' ',
    label,
    svg('path.asker', { d: SHAPES[0] }),
  );
  return { drawn, label };
}

/** The second copy of a Byzantine node has its suffix on a line of its own.
 * @param {string} name */
function drawNodeName(name) {
  const base = name.replace(/-twin$/, '');
  const shown = base.length > 6 ? `${base.slice(0, 5)}…` : base;
  if (base === name) return svg('text.name', { y: 5 }, shown);
  const suffix = svg('tspan', { x: 0, dy: 13, 'font-size': 11 }, 'twin');
  return svg('text.name', { y: 0 }, shown, suffix);
}

/** @param {number} number @param {string} name */
function drawService(number, name) {
  const width = Math.max(64, name.length * 8 + 20);
  const drawn = svg(
    'g.service',
    { 'data-node': number, tabindex: 0, role: 'button' },
    svg('rect.disc', { x: -width / 2, y: -17, width, height: 34, rx: 5 }),
    svg('text.name', { y: 5 }, name),
  );
  return { drawn, label: null };
}

/** Labels are outside the circle: beside it, or above and below where there is no room. */
function arrange() {
  const { width, height } = sizeOf(picture);
  const round = nodeSeats();
  const count = round.length;
  const isMany = count > LABELLED_MAX;
  const isNarrow = width < 560;
  const size = isNarrow ? 0.95 : Math.max(0.9, Math.min(1.25, width / 660, height / 340));
  const start = -Math.PI / 2 - (count % 2 ? 0 : Math.PI / count);
  const angles = round.map((_, i) => start + (i / count) * 2 * Math.PI);
  const heights = angles.map(Math.sin);
  const [highest, lowest] = [Math.min(...heights), Math.max(...heights)];
  const isPlain = !hasRoles();
  // The topmost node needs room for a crown, and its label must clear the buttons.
  const headroom = isPlain && page.about.kind === 'view' ? 42 : 56;
  const [above, below] = isMany
    ? [44, 44]
    : isNarrow
      ? [isPlain ? 84 : 104, isPlain ? 70 : 88]
      : [headroom * size, (height < 300 ? 40 : 56) * size];
  const isFlat = lowest - highest < 0.1;
  const y = (height - above - below) / (isFlat ? 2 : lowest - highest);
  const room = isMany ? 40 : isNarrow ? 56 : 212 * size;
  const x = Math.min(width / 2 - room, isMany ? width : Math.max(y * 1.7, 190));
  const middle = [width / 2, isFlat ? height / 2 : above - highest * y];
  // Neighbours are nearest at the sides of the ellipse.
  const nearest = Math.min(x, y) * 2 * Math.sin(Math.PI / Math.max(2, count));
  round.forEach((seat, i) => {
    const [cos, sin] = [Math.cos(angles[i]), Math.sin(angles[i])];
    seat.size = isMany ? Math.min(1, nearest / 56) : size;
    seat.x = middle[0] + (count === 1 ? 0 : x * cos);
    seat.y = middle[1] + (isFlat ? 0 : y * sin);
    seat.side = isNarrow ? 0 : cos < -0.01 ? -1 : 1;
    const isLow = sin > 0.3;
    seat.isAbove = isNarrow && !isLow;
    const shift = Math.max(66 - seat.x, 0) + Math.min(width - 66 - seat.x, 0);
    const top = isNarrow ? (isLow ? 45 : isPlain ? -52 : -74) : -8;
    set(seat.drawn, { transform: `translate(${seat.x} ${seat.y}) scale(${seat.size})` });
    set(seat.label, {
      class: ['left', 'middle', 'right'][seat.side + 1],
      transform: `translate(${isNarrow ? shift / size : seat.side * 40} ${top})`,
    });
    const left = isNarrow ? seat.x - 52 : seat.side > 0 ? seat.x + 38 : seat.x - 150 * size;
    seat.box = isMany
      ? []
      : [
          left,
          seat.y + (top - 12) * size,
          left + (isNarrow ? 104 : 112 * size),
          seat.y + (top + 20) * size,
        ];
  });
  const services = [...seats.values()].filter((seat) => seat.isService);
  services.forEach((seat, i) => {
    seat.x = middle[0] + (i - (services.length - 1) / 2) * 120 + (count === 1 ? 190 : 0);
    seat.y = count === 1 ? height / 2 : isFlat ? height * 0.72 : middle[1];
    set(seat.drawn, { transform: `translate(${seat.x} ${seat.y})` });
  });
  for (const { a, b, hit, wire, pulse } of links) {
    const [from, to] = [seatOf(a), seatOf(b)];
    for (const line of [hit, wire, pulse])
      set(line, { x1: from.x, y1: from.y, x2: to.x, y2: to.y });
  }
}

const latestRoles = () =>
  nodeSeats().map((seat) => page.run.actors[seat.number].states.at(-1)?.fields.role);
const hasRoles = () => latestRoles().some((role) => role !== undefined);
const hasProposers = () => latestRoles().some((role) => role === 'proposer' || role === 'acceptor');

/** @param {number} number */
const seatOf = (number) => /** @type {Seat} */ (seats.get(number));

/** @param {Seat} from @param {Seat} to @param {number} part */
const between = (from, to, part) => [
  from.x + (to.x - from.x) * part,
  from.y + (to.y - from.y) * part,
];

/** How many cut ways end at each node. @type {Map<number, number>} */
const cutEnds = new Map();

/** A cut is drawn near the node that has most of them, so that an isolated one has a fence.
 * @param {number} from @param {number} to */
const gapOf = (from, to) =>
  0.5 + 0.17 * Math.sign((cutEnds.get(to) ?? 0) - (cutEnds.get(from) ?? 0));

export function showCluster() {
  const { run, t } = page;
  const { width, height } = sizeOf(picture);
  const isNew = changed(
    seats,
    run,
    run.actors.filter((actor) => actor.isUsed).length,
    nodeSeats().length > LABELLED_MAX && run.ways.size,
  );
  if (isNew) build();
  if (changed(picture, width, height, hasRoles()) || isNew) {
    arrange();
    const hasLeader = hasRoles() && !hasProposers();
    $('#terms').hidden = !hasLeader;
    ballotLegend.hidden = !hasProposers();
    const whom = document.querySelector('#whom');
    if (whom && hasLeader) whom.textContent = 'the leader';
  }
  const broken = run.cutsAt(t);
  if (changed(cutEnds, broken)) {
    cutEnds.clear();
    for (const link of broken) {
      for (const end of [link >> 16, link & 65_535]) cutEnds.set(end, (cutEnds.get(end) ?? 0) + 1);
    }
  }
  const traffic = isTooFast() || run.traffic.length ? trafficAt(t) : null;
  for (const link of links) showLink(link, broken, traffic);
  showNodes();
  const messages = isTooFast() ? [] : run.flying(t, FLYING_MAX);
  // What somebody holds is seen at any speed, and in any crowd.
  const isHidden = isTooFast() || messages.length > FLYING_MAX;
  showMessages(isHidden ? run.waiting(t) : messages);
}

/** @param {Link} link @param {Set<number>} broken @param {Map<number, number> | null} traffic */
function showLink({ a, b, drawn, wire, pulse, gap }, broken, traffic) {
  const there = broken.has(way(a, b));
  const back = broken.has(way(b, a));
  const [from, to] = [seatOf(a), seatOf(b)];
  if (changed(gap, there, back, broken, from.x, from.y, to.x, to.y)) {
    const isOneWay = there !== back;
    const angle = (Math.atan2(to.y - from.y, to.x - from.x) * 180) / Math.PI + (back ? 180 : 0);
    drawn.setAttribute('class', there && back ? 'link cut' : isOneWay ? 'link half' : 'link');
    set(gap.lastChild, { d: isOneWay ? ONE_WAY : BOTH_WAYS });
    const size = Math.min(1, from.size);
    const place = between(from, to, gapOf(a, b));
    set(gap, {
      transform: `translate(${place}) rotate(${isOneWay ? angle : 0}) scale(${size})`,
    });
  }
  const [forth, other] = [traffic?.get(way(a, b)) ?? 0, traffic?.get(way(b, a)) ?? 0];
  const busy = forth + other;
  const width = Math.min(8, Math.log2(1 + busy));
  if (changed(wire, width)) {
    wire.style.strokeWidth = busy ? `${1.5 + width}px` : '';
    pulse.style.display = busy ? '' : 'none';
  }
  // Dots go the way that more messages go.
  if (busy && !isStill.matches)
    pulse.style.strokeDashoffset = `${((page.t / 16_000) % 400) * (forth >= other ? -1 : 1)}px`;
}

/** How many messages went each way just before a moment. @param {number} t */
function trafficAt(t) {
  const { run } = page;
  /** @type {Map<number, number>} */
  const sums = new Map();
  const add = (/** @type {number} */ link, /** @type {number} */ count) =>
    sums.set(link, (sums.get(link) ?? 0) + count);
  if (run.traffic.length) {
    for (
      let i = placeAt(run.traffic, t, (row) => row.t);
      i >= 0 && run.traffic[i].t > t - 250_000;
      i--
    ) {
      add(run.traffic[i].way, run.traffic[i].count);
    }
    return sums;
  }
  const [, last] = run.around(t, t);
  for (let i = last; i > last - 2_000 && i >= 0 && run.sent.data[i] > t - 60_000; i--) {
    add(way(run.from.data[i], run.to.data[i]), 1);
  }
  return sums;
}

// Nodes.

function showNodes() {
  const { run, t } = page;
  const broken = seenBroken();
  const views = nodeSeats().map((seat) => ({ seat, state: run.stateOf(seat.number, t) }));
  const terms = views.map(({ state }) => (state.fields.role === 'leader' ? state.fields.term : 0));
  const term = Math.max(0, ...terms);
  const first = Math.max(
    0,
    Math.max(0, ...views.map(({ state }) => logExtent(state.fields).last)) - CELLS,
  );
  const asked = lastRequests();
  for (const { seat, state } of views) {
    const words = describe(state, term);
    seat.drawn.setAttribute('class', `node ${words.look}`);
    seat.label.children[0].textContent = nodeSeats().length > LABELLED_MAX ? '' : words.text;
    const left = run.patienceOf(seat.number, t);
    const ring = seat.drawn.children[1];
    if (changed(ring, Math.round(left * 200))) {
      const look = left < 0.3 ? 'ring late' : 'ring';
      set(ring, { class: look, 'stroke-dasharray': `${left * 100} 100` });
    }
    showLog(seat, state, first);
    const op = asked.get(seat.number);
    showRequest(seat, op, op && broken?.ops.includes(op));
  }
  const isLate = broken && t > broken.t + page.run.hop * 8;
  if (broken && t >= broken.from && !isLate) {
    for (const op of broken.ops) {
      const seat = seats.get(op.node);
      if (seat && op.from <= t && !(t < op.to && op.to === Infinity)) showRequest(seat, op, true);
    }
  }
}

/** @param {import('./run.js').State} state @param {number} newest the newest leader's term */
function describe({ life, fields }, newest) {
  const { role, term } = fields;
  if (life === 'down') return { look: 'down', text: 'down' };
  const isReplaced = role === 'leader' && term < newest;
  const look = [
    role && `is-${KNOWN_ROLES.includes(role) ? role : 'other'}`,
    isReplaced && 'replaced',
    life === 'paused' && 'paused',
  ];
  const facts =
    role === undefined
      ? factsOf(fields)
      : (fields.label ??
        [isReplaced ? 'old leader' : role, termOf(fields)].filter(Boolean).join(' · '));
  return {
    look: look.filter(Boolean).join(' '),
    text: life === 'paused' ? ['paused', termOf(fields)].filter(Boolean).join(' · ') : facts,
  };
}

/** A node's own `detail`, such as its ballot, or else its term once there has been an election.
 * @param {Record<string, any>} fields */
const termOf = ({ term, detail }) => detail ?? (term ? `term ${term}` : '');

const KNOWN_ROLES = ['leader', 'candidate', 'pre-candidate', 'follower'];

/** A node's values, such as `x = 1`. The violation's key comes first, then keys that the user has
 * named, then the newest of the clients' numbered keys. @param {Record<string, any>} fields */
function valuesOf(fields) {
  const violated = seenBroken()?.ops.find((op) => op.hasKey)?.value?.[0];
  const isNumber = (/** @type {string} */ key) => /^\d+$/.test(key);
  const rank = (/** @type {string} */ key) => (key === `${violated}` ? 0 : isNumber(key) ? 2 : 1);
  const values = Object.keys(fields)
    .filter((name) => name.startsWith(KEY_PREFIX) && fields[name] !== null)
    .map((name) => name.slice(KEY_PREFIX.length))
    .sort((a, b) => rank(a) - rank(b) || Number(b) - Number(a) || a.localeCompare(b))
    .slice(0, 2)
    .map((key) => {
      const name = KEY_PREFIX + key;
      return `${isNumber(key) ? name : cut(key, 10)} = ${short(fields[name])}`;
    });
  const both = values.join(' · ');
  return both.length <= VALUES_WIDTH ? both : cut(values[0], VALUES_WIDTH);
}

/** What a node shows of itself, as far as it is short. @param {Record<string, any>} fields */
export function factsOf(fields) {
  // A member of a sharded system has a role in each group.
  if (fields.places && fields.leads) return `leads ${fields.leads} groups`;
  const values = valuesOf(fields);
  if (values) return values;
  const isBrief = (/** @type {any} */ value) =>
    typeof value === 'number' || (typeof value === 'string' && value.length < 13);
  const facts = Object.entries(fields).filter(([name, it]) => isBrief(it) && !name.endsWith(']'));
  return facts
    .slice(0, 2)
    .map(([name, value]) => `${name} ${value}`)
    .join(' · ');
}

/** @param {Seat} seat @param {import('./run.js').State} state
 * @param {number} first the entry before the cells of every log */
function showLog({ label, side }, { life, fields }, first) {
  const { last, commit } = logExtent(fields);
  const log = label.children[1];
  if (!log.firstChild || !changed(log, last, commit, first, life, side)) return;
  const isShown = last > 0 && life !== 'down';
  log.style.display = isShown ? '' : 'none';
  if (!isShown) return;
  for (let i = 0; i < CELLS; i++) {
    set(log.children[i], {
      class: first + i < commit ? 'committed' : first + i < last ? 'stored' : 'none',
    });
  }
  log.lastChild.textContent = `${last} stored`;
  const width = CELLS * 8 + 45 + String(last).length * 8;
  set(log, { transform: `translate(${[-width, -width / 2, 0][side + 1]} 6)` });
}

/** How long a request is read beside its node. */
const dwell = () => Math.max(page.run.hop, page.run.usual) * 3;

/** The newest request at each node. */
function lastRequests() {
  const { run, t } = page;
  /** @type {Map<number, import('./run.js').Operation>} */
  const found = new Map();
  const last = placeAt(run.ops, t, (op) => op.from);
  for (let i = last; i >= 0 && i > last - 300 && found.size < seats.size; i--) {
    const op = run.ops[i];
    if (op.from < requestsSince()) break;
    if (!found.has(op.node)) found.set(op.node, op);
  }
  return found;
}

const RESULTS = /** @type {Record<string, string>} */ ({
  ok: 'ok',
  fail: 'refused',
  info: 'unknown',
  open: 'request',
});

/** Puts a request below what its node shows of itself, or above, and inside of the picture.
 * @param {Seat} seat @param {string} words */
function placeRequest(seat, words) {
  const hasFacts = seat.label.children[0].textContent !== '';
  const y = seat.isAbove ? -16 * Number(hasFacts) : hasRoles() ? 31 : hasFacts ? 18 : 12;
  const half = (words.length * 3.6 + 10) * seat.size;
  const room = sizeOf(picture).width - 4;
  const shift = seat.side ? 0 : Math.max(half + 4 - seat.x, 0) + Math.min(room - half - seat.x, 0);
  const labels = seat.side ? 0 : Math.max(66 - seat.x, 0) + Math.min(room - 62 - seat.x, 0);
  set(seat.label.children[2], { transform: `translate(${(shift - labels) / seat.size} ${y})` });
}

/** @param {Seat} seat @param {import('./run.js').Operation | undefined} op */
function showRequest(seat, op, isAccused = false) {
  const { t } = page;
  const [sign, text] = seat.label.children[2].children;
  const asker = seat.drawn.lastChild;
  const isOpen = op !== undefined && op.to > t;
  const isRecent = op !== undefined && t < Math.max(op.to, op.from) + dwell();
  const isShown = op && (isAccused || isRecent || (!isOpen && !hasRoles()));
  seat.label.children[2].setAttribute(
    'class',
    `asked ${isAccused ? 'accused' : isRecent ? '' : 'past'}`,
  );
  asker.style.display = 'none';
  if (!isShown || (nodeSeats().length > LABELLED_MAX && !isAccused)) {
    sign.style.display = 'none';
    text.textContent = '';
    return;
  }
  const result = isAccused ? accusedIcon(op) : RESULTS[isOpen ? 'open' : op.result];
  const current = { ...op, result: isOpen ? 'open' : op.result };
  // In a narrow picture, the clients' names would make neighboring labels overlap.
  const words = seat.side ? askedText(current) : cut(requestText(current, 7), 20);
  const facts = seat.label.children[0].textContent;
  if (changed(text, words, seat.x, seat.y, facts)) placeRequest(seat, words);
  sign.style.display = '';
  if (changed(sign, result)) set(sign, { href: `#${result}`, class: result });
  if (text.textContent !== words) text.textContent = words;
  set(text, { x: seat.side * 16 || 8 });
  set(sign, { x: seat.side > 0 ? 0 : seat.side < 0 ? -12 : -words.length * 3.1 - 8 });
  // A client's request goes in, and its answer comes out.
  const length = Math.max(page.run.hop, page.run.usual) / 2;
  const goes = (t - op.from) / length;
  const comes = (t - Math.max(op.to, op.from + length)) / length;
  const part = goes < 1 ? 1 - goes : comes >= 0 && comes < 1 ? comes : -1;
  if (part < 0 || !page.playing || isStill.matches || seat.side === 0) return;
  asker.style.display = '';
  const x = seat.side * (24 + 16 * part);
  const isRight = seat.side > 0 === comes >= 0;
  set(asker, {
    class: comes >= 0 ? 'asker reply' : 'asker',
    transform: `translate(${x} ${12 + 8 * part}) rotate(${isRight ? 25 : 205}) scale(0.8)`,
  });
}

// Messages.

/** @param {number[]} messages */
function showMessages(messages) {
  const { run, t } = page;
  const gone = new Set(flyers.keys());
  const taken = nodeSeats().flatMap(({ x, y, size, box }) => [
    [x - 30 * size, y - 30 * size, x + 30 * size, y + 30 * size],
    box,
  ]);
  const isTexted = messages.length <= TEXTS_MAX;
  for (const i of messages) {
    const [from, to] = [seats.get(run.from.data[i]), seats.get(run.to.data[i])];
    // A message from a node to itself has no link to travel along.
    if (!from || !to || from === to) continue;
    gone.delete(i);
    const moved = run.progress(i, t);
    const isLost = run.lost.has(i);
    const limit = isLost ? (run.lost.get(i) === 'down' ? 0.9 : gapOf(from.number, to.number)) : 1;
    const fallen = Math.min(1, Math.max(0, (moved - limit) / Math.min(0.3, 1.01 - limit)));
    const edge = 30 / Math.hypot(to.x - from.x, to.y - from.y);
    const [x, y] = between(
      from,
      to,
      edge * from.size +
        (1 - edge * (from.size + to.size)) * Math.min(isStill.matches ? 0.75 : moved, limit),
    );
    const flyer = flyers.get(i) ?? launch(i, to.x > from.x + 9);
    const size = Math.max(0.7, Math.min(1, from.size));
    set(flyer.drawn, {
      transform: `translate(${x} ${y + 50 * fallen ** 2}) rotate(${50 * fallen}) scale(${size})`,
    });
    flyer.drawn.style.opacity = String(1 - fallen ** 2);
    if (changed(flyer, (run.held.get(i) ?? Infinity) <= t))
      flyer.drawn.classList.toggle('held', run.held.has(i));
    if (!flyer.text) continue;
    const left = flyer.isLeft ? x - 12 - flyer.width : x + 12;
    const box = [left, y - 8, left + flyer.width, y + 8];
    const isFree =
      isTexted &&
      !taken.some(
        (other) => box[0] < other[2] && other[0] < box[2] && box[1] < other[3] && other[1] < box[3],
      );
    if (isFree) taken.push(box);
    if (changed(flyer.text, isFree)) flyer.text.style.opacity = isFree ? '1' : '0';
  }
  for (const i of gone) {
    flyers.get(i)?.drawn.remove();
    flyers.delete(i);
  }
}

/** The label of a Paxos message, which names its ballot. Returns null for any other message.
 * @param {string} name @param {string | undefined} body */
function ballotText(name, body) {
  if (!body?.includes('"ballot"') && !body?.includes('"promised"')) return null;
  try {
    const { ballot, promised, value, vote } = JSON.parse(body);
    const number = ballot ?? vote?.ballot ?? promised;
    if (typeof number !== 'number') return null;
    const action = value === undefined ? name : `${name} ${short(value).slice(0, 12)}`;
    return `${action} · ${number === promised ? 'promised' : 'ballot'} ${number}`;
  } catch {
    return null;
  }
}

/** @param {number} i a message @param {boolean} isLeft whether its text is on its left */
function launch(i, isLeft) {
  const { run } = page;
  const look = run.look.data[i];
  const kind = look & 7;
  const drawn = svg(
    `g.message.${KINDS[kind]}`,
    { 'data-message': i },
    svg('circle.hit', { r: 12 }),
    svg('path', { d: SHAPES[kind] }),
  );
  if (look & REPLY) drawn.classList.add('reply');
  const name = run.names[run.name.data[i]];
  const words = ballotText(name, run.bodies[i]) ?? brief(name, run.bodies[i]);
  const hasText = kind !== 3 && (kind === 2 || !(look & REPLY));
  const text = hasText
    ? svg('text', { x: isLeft ? -12 : 12, y: 4, 'text-anchor': isLeft ? 'end' : 'start' }, words)
    : null;
  if (text) drawn.append(text);
  flying.append(drawn);
  const flyer = { drawn, text, isLeft, width: words.length * 6.6 };
  flyers.set(i, flyer);
  return flyer;
}

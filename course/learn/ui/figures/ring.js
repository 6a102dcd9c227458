// The `ring` view: each key at its hash, and in its server's row. Keys move between the rows.

import { clamp, ease, pointBetween, seriesColor, svg, svgLine, svgText } from "./svg.js";

/** @import { RunModel } from "./model.js" */
/** @import { Drawing, Frame, Point } from "./view.js" */

/**
 * The responses for one list of servers.
 * @typedef {object} RingPlacement
 * @property {string[]} servers
 * @property {Map<string, string>} owners Each key's server.
 * @property {{ server: string, position: number }[]} points Clockwise. Modulo hashing has none.
 */
/** @typedef {{ before: RingPlacement, after: RingPlacement, progress: number }} RingChange */
/** @typedef {{ position: number, from: string, to: string, moved: number }} RingKey */
/** @typedef {Point & { radius: number }} RingCircle */
/** @typedef {Point & { width: number, rowHeight: number }} RingTable */

/** Positions have 16 bits. */
export const RING_SIZE = 2 ** 16;
const RING_SERVERS_MAX = 5;
/** From this width on, the table is beside the ring. */
const RING_WIDE = 620;
/** A shorter arc has no room for its server's name. */
const RING_LABELED_ARC_MIN = 11;
/** Keys with similar hashes are stacked inward. Beyond this many lanes, they overlap. */
const RING_KEY_LANES = 4;
const RING_KEY_SPACING = 9;

/** @param {Frame} frame @returns {Drawing} */
export function drawRing(frame) {
  const { height, circle, table } = ringLayout(frame.width);
  const change = ringChange(frame);
  const keys = ringKeys(frame.model, change);
  const movedCount = keys.filter((key) => key.moved > 0).length;

  const { before, after } = change;
  const isFirst = before === after;
  const count = isFirst ? `${keys.length} keys` : `${movedCount} of ${keys.length}`;
  const caption = isFirst ? `on ${after.servers.length} servers` : "keys moved";
  const servers = `${before.servers.length} → ${after.servers.length} servers`;
  const tone = frame.marked.length > 0 ? "bad" : "";
  const share = (/** @type {string} */ server) =>
    `${server} has ${keys.filter((key) => key.to === server).length}`;

  return {
    height,
    description: `${count} ${caption}: ${after.servers.map(share).join(", ")}.`,
    shapes: [
      ringArcs(circle, after),
      ringKeysAtHashes(circle, keys),
      !isFirst && svgText(circle.x, circle.y - 27, servers, "small soft"),
      svgText(circle.x, circle.y - 3, count, `headline strong ${tone}`),
      svgText(circle.x, circle.y + 19, caption, tone),
      ringTable(table, change, keys),
      ringLegend(table),
    ],
  };
}

/** @param {number} width */
function ringLayout(width) {
  if (width >= RING_WIDE) {
    const table = { x: 325, y: 58, width: width - 330, rowHeight: 38 };
    return { height: 310, circle: { x: 155, y: 155, radius: 128 }, table };
  }

  const tableWidth = Math.min(width - 8, 340);
  const table = { x: (width - tableWidth) / 2, y: 266, width: tableWidth, rowHeight: 21 };
  return { height: 382, circle: { x: width / 2, y: 128, radius: 105 }, table };
}

/** Returns the latest change of the servers. @param {Frame} frame @returns {RingChange} */
export function ringChange({ model, step, since, progress }) {
  /** @type {RingPlacement[]} */
  const placements = [];
  let changedAt = -1;
  for (const { node, output, result, end } of model.operationsAt(model.steps[step].end)) {
    if (!node || result !== "ok") continue;

    /** @type {string[]} */
    const servers = output.servers;
    if (placements.at(-1)?.servers.join() !== servers.join()) {
      const { fields } = model.stateAt(node, end);
      const points = servers.flatMap((server) => {
        const positions = String(fields[`points ${server}`] ?? "").match(/\d+/g) ?? [];
        return positions.map((position) => ({ server, position: Number(position) }));
      });
      points.sort((a, b) => a.position - b.position);
      placements.push({ servers, points, owners: new Map() });
      changedAt = end;
    }
    placements.at(-1)?.owners.set(output.key, output.server);
  }

  const after = placements.at(-1) ?? { servers: [], points: [], owners: new Map() };
  return { before: placements.at(-2) ?? after, after, progress: changedAt >= since ? progress : 1 };
}

/** Returns the keys clockwise. `moved` is the fraction of the way to a key's new server.
 * @param {RunModel} model @param {RingChange} change @returns {RingKey[]} */
export function ringKeys(model, { before, after, progress }) {
  const states = model.nodes.flatMap((node) => node.states);
  const positions = new Map(states.map(({ fields }) => [fields.key, fields.position]));

  const keys = [...after.owners].map(([name, to]) => {
    const position = positions.get(name) ?? 0;
    const from = before.owners.get(name) ?? to;
    // The keys leave one after another during the first half of the animation.
    const moved = from === to ? 0 : ease(2 * progress - position / RING_SIZE);
    return { position, from, to, moved };
  });
  return keys.sort((a, b) => a.position - b.position);
}

/** Draws each point, and the arc that leads up to it.
 * @param {RingCircle} circle @param {RingPlacement} placement */
function ringArcs(circle, { servers, points }) {
  const { x, y, radius } = circle;
  if (points.length === 0) {
    return [
      svg("circle", { cx: x, cy: y, r: radius, class: "unowned" }),
      svgText(x, y - radius - 13, `server = hash mod ${servers.length}`, "strong"),
    ];
  }

  const arcs = [];
  const labels = [];
  let start = points[points.length - 1].position - RING_SIZE;
  for (const { server, position } of points) {
    const from = ringPoint(circle, start);
    const to = ringPoint(circle, position);
    const share = (position - start) / RING_SIZE;
    const largeArc = Number(share > 0.5);
    const d = `M${from.x} ${from.y}A${radius} ${radius} 0 ${largeArc} 1 ${to.x} ${to.y}`;
    arcs.push(svg("path", { d, class: "arc", stroke: ringColor(server) }));
    labels.push(svgLine(ringPoint(circle, position, -4), ringPoint(circle, position, 4), "point"));

    if (points.length === servers.length) {
      labels.push(ringBadge(ringPoint(circle, position, 10), server));
    } else if (2 * Math.PI * radius * share >= RING_LABELED_ARC_MIN) {
      const middle = ringPoint(circle, (start + position) / 2, 14);
      labels.push(svgText(middle.x, middle.y, server, "small soft"));
    }
    start = position;
  }
  return [arcs, labels];
}

/** @param {RingCircle} circle @param {RingKey[]} keys */
function ringKeysAtHashes(circle, keys) {
  /** @type {Point[]} */
  const taken = [];
  const isFree = (/** @type {Point} */ { x, y }) =>
    taken.every((other) => Math.hypot(other.x - x, other.y - y) >= RING_KEY_SPACING - 1);

  return keys.map((key) => {
    const lanes = Array.from({ length: RING_KEY_LANES }, (_, lane) =>
      ringPoint(circle, key.position, -12 - lane * RING_KEY_SPACING),
    );
    const center = lanes.find(isFree) ?? lanes[0];
    taken.push(center);
    return ringKeyMark(center, ringColor(key.moved > 0 ? key.to : key.from), key.moved > 0);
  });
}

/** Draws a row for each server: the keys that stayed, those that arrived, and those that left.
 * @param {RingTable} table @param {RingChange} change @param {RingKey[]} keys */
function ringTable({ x, y, width, rowHeight }, { before, after }, keys) {
  const servers = [...new Set([...before.servers, ...after.servers])];
  const rows = servers.map((server) => [
    ...keys.filter((key) => key.from === server && key.to === server),
    ...keys.filter((key) => key.from !== server && key.to === server),
    ...keys.filter((key) => key.from === server && key.to !== server),
  ]);
  const keysLeft = 56;
  const spacing = clamp((width - keysLeft) / Math.max(...rows.map((row) => row.length)), 1, 11);
  const slot = (/** @type {string} */ server, /** @type {RingKey} */ key) => {
    const row = servers.indexOf(server);
    return { x: x + keysLeft + rows[row].indexOf(key) * spacing, y: y + row * rowHeight };
  };

  const headers = servers.map((server, row) => {
    const count = keys.filter((key) => (key.moved > 0 ? key.to : key.from) === server).length;
    return svg(
      "g",
      { class: after.servers.includes(server) ? "" : "removed" },
      ringBadge({ x: x + 10, y: y + row * rowHeight }, server),
      svgText(x + 44, y + row * rowHeight, `${count}`, "end strong"),
    );
  });
  const vacancies = keys.map((key) => key.moved > 0 && ringVacancy(slot(key.from, key)));
  const marks = keys.map((key) => {
    const center = pointBetween(slot(key.from, key), slot(key.to, key), key.moved);
    return ringKeyMark(center, ringColor(key.moved > 0 ? key.to : key.from), key.moved > 0);
  });
  return [headers, vacancies, marks];
}

/** @param {RingTable} table */
function ringLegend({ x, y: top, rowHeight }) {
  const y = top + RING_SERVERS_MAX * rowHeight;
  return [
    ringKeyMark({ x: x + 10, y }, "var(--soft)", false),
    svgText(x + 19, y, "key", "start small soft"),
    ringKeyMark({ x: x + 56, y }, "var(--soft)", true),
    svgText(x + 65, y, "moved in", "start small soft"),
    ringVacancy({ x: x + 137, y }),
    svgText(x + 146, y, "moved out", "start small soft"),
  ];
}

/** @param {Point} center @param {string} fill @param {boolean} hasMoved */
function ringKeyMark({ x, y }, fill, hasMoved) {
  if (!hasMoved) return svg("circle", { cx: x, cy: y, r: 3, fill });
  return svg("path", { d: `M${x} ${y - 5.5}l4.5 5.5l-4.5 5.5l-4.5 -5.5z`, fill, class: "moved" });
}

/** @param {Point} center */
function ringVacancy({ x, y }) {
  return svg("circle", { cx: x, cy: y, r: 2.7, class: "vacancy" });
}

/** @param {Point} center @param {string} server */
function ringBadge({ x, y }, server) {
  return [
    svg("circle", { cx: x, cy: y, r: 10, fill: ringColor(server), class: "server" }),
    svgText(x, y, server, "inverse strong"),
  ];
}

/** Servers are named by letter. @param {string} server */
export function ringColor(server) {
  return seriesColor(server.charCodeAt(0) - "a".charCodeAt(0));
}

/** @param {RingCircle} circle @param {number} position @returns {Point} */
export function ringPoint({ x, y, radius }, position, outset = 0) {
  const angle = (2 * Math.PI * position) / RING_SIZE;
  return { x: x + (radius + outset) * Math.sin(angle), y: y - (radius + outset) * Math.cos(angle) };
}

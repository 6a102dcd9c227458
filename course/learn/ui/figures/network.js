// The nodes, links and messages that the cluster, gossip and quorums views have in common.

/** @import { Actor, Frame, Message, Point, Shapes } from "./view.js" */
/** @typedef {Point & { client?: Point }} Place An actor's center, and that of its clients. */
/** @typedef {Map<Actor, Place>} Places */

import { drawLink, drawLoss, drawNode, POLYGON_NODES_MAX } from "./shapes.js";
import { clamp, classNames, pointBetween, svg, svgLine, svgText, textWidth } from "./svg.js";
import { MIDWAY, shownMessages } from "./timeline.js";

/** In a larger cluster, a link is faint until it has carried a message. */
const MESH_NODES_MAX = 6;
/** If more messages are visible, they have no labels. */
const LABELED_MESSAGES_MAX = 4;
/** A moving message has no label within `clearance` of a node, which would cover it. */
const MESSAGE_LABEL = { size: 12, offset: 18, clearance: 42 };
const MESSAGE_RADIUS = 5;
/** Other parts of the drawing show these faults. */
const DRAWN_FAULTS = ["partition", "kill", "pause"];

/** @param {Frame} frame @param {Places} places */
export function drawLinks({ model, time }, places) {
  const sent = model.messages.filter((message) => message.start <= Math.ceil(time));
  const used = new Set(sent.map(({ from, to }) => linkName(from, to)));
  const count = model.nodes.length;

  const entries = [...places];
  return entries.map(([one, from], index) =>
    entries.slice(index + 1).map(([other, to]) => {
      const isCutForward = model.isCut(one, other, time);
      const isCutBackward = model.isCut(other, one, time);
      const isCut = isCutForward || isCutBackward;

      if (!used.has(linkName(one, other))) {
        if (one.role !== "node" || other.role !== "node" || count > POLYGON_NODES_MAX) return null;
        if (count > MESH_NODES_MAX) return svgLine(from, to, `wire unused ${isCut ? "cut" : ""}`);
      }

      return drawLink(from, to, isCutForward, isCutBackward);
    }),
  );
}

/** Returns the same name for both directions. @param {Actor} one @param {Actor} other */
function linkName(one, other) {
  return [one.name, other.name].sort().join();
}

/** Draws the moving messages, those that wait on a link, and this step's lost ones.
 * @param {Frame} frame @param {Places} places */
export function drawTraffic(frame, places) {
  const marks = [
    ...stoppedMessages(frame).map((mark) => ({ ...mark, fraction: MIDWAY })),
    ...frame.flights.map((flight) => ({ ...flight, fate: "" })),
  ];

  /** @type {(Point & { width: number })[]} */
  const labels = [];
  return marks.map(({ message, fraction, fate }) => {
    const from = locateEnd(places, message.from, message.to);
    const to = locateEnd(places, message.to, message.from);
    if (!from || !to) return null;

    // A request's own label already describes the messages to and from its client.
    const isInternal = places.has(message.from) && places.has(message.to);
    if (fate && !isInternal) return null;

    const point = pointBetween(from, to, fraction);
    const attributes = { cx: point.x, cy: point.y, r: MESSAGE_RADIUS };
    const shape =
      fate === "lost"
        ? drawLoss(point)
        : svg("circle", { ...attributes, class: classNames("packet", fate === "held" && "held") });
    if (!isInternal || (marks.length > LABELED_MESSAGES_MAX && fate !== "held")) return shape;

    const text = `${message.name} ${fate}`.trim();
    const width = textWidth(text, MESSAGE_LABEL.size, 600) + MESSAGE_RADIUS;
    const { x, y } = placeLabel(frame, point, { x: to.x - from.x, y: to.y - from.y }, width);
    const isCovered = labels.some(
      (it) =>
        Math.abs(it.x - x) < (it.width + width) / 2 && Math.abs(it.y - y) < MESSAGE_LABEL.offset,
    );
    const isAtEnd = [from, to].some(
      (end) => Math.hypot(end.x - point.x, end.y - point.y) < MESSAGE_LABEL.clearance,
    );
    if (isCovered || (isAtEnd && !fate)) return shape;

    labels.push({ x, y, width });
    return [shape, svgText(x, y, text, `small halo ${fate === "lost" ? "bad" : "soft"}`)];
  });
}

/** Puts a label on the outer side of a steep link if it fits, and otherwise below its message.
 * @param {Frame} frame @param {Point} point @param {Point} direction @param {number} width */
function placeLabel(frame, point, direction, width) {
  const confine = (/** @type {number} */ x) => clamp(x, width / 2, frame.width - width / 2);
  const side = Math.sign(Math.round(point.x - frame.width / 2));
  const x = point.x + side * (width / 2 + MESSAGE_LABEL.size);

  const isSteep = 2 * Math.abs(direction.y) > Math.abs(direction.x);
  const hasRoom = frame.model.nodes.length <= MESH_NODES_MAX && side !== 0 && confine(x) === x;
  if (isSteep && hasRoom) return { x, y: point.y };
  return { x: confine(point.x), y: point.y + MESSAGE_LABEL.offset };
}

/** Returns at most one message for each link: preferably a held one, and then a lost one.
 * @param {Frame} frame */
function stoppedMessages({ figure, model, time, since, flights }) {
  const moving = new Set(flights.map((flight) => flight.message));
  const sent = shownMessages(figure, model).filter((it) => it.start <= time && !moving.has(it));

  // The last frame of a finished run shows all losses, since they explain its verdict.
  const isFinal = model.outcome.isOver && time === model.steps.at(-1)?.end;
  const after = isFinal ? -1 : since;
  const byFate = {
    "in flight": sent.filter((it) => it.end > time && moving.size === 0),
    lost: sent.filter((it) => it.loss && it.loss !== "end" && it.end > after && it.end <= time),
    held: sent.filter((it) => it.heldAt <= time && it.end > time),
  };

  /** @type {Map<string, { message: Message, fate: string }>} */
  const byLink = new Map();
  for (const [fate, messages] of Object.entries(byFate)) {
    for (const message of messages) {
      byLink.set(linkName(message.from, message.to), { message, fate });
    }
  }
  return [...byLink.values()];
}

/** @param {Places} places @param {Actor} actor @param {Actor} peer */
function locateEnd(places, actor, peer) {
  return actor.role === "client" ? places.get(peer)?.client : places.get(actor);
}

/** Draws a node as a disk, with a badge for any fault that affects it.
 * @param {Frame} frame @param {Actor} node @param {Point} center @param {number} radius
 * @param {Shapes} [content] Replaces the node's name. */
export function drawDisk({ model, time, since, marked }, node, center, radius, content) {
  const { life, fields } = model.stateAt(node, time);
  const fault = model.faults.findLast(
    ({ kind, targets, start, end }) =>
      start <= time && end > time && targets.includes(node.name) && !DRAWN_FAULTS.includes(kind),
  );
  const hasRestarted = model.hasCrashed(node, since, time);
  const badge = life === "up" ? (fault?.kind ?? (hasRestarted && "restarted")) : life;
  const isLeader = life === "up" && fields.role === "leader";
  const isMarked = marked.at(-1)?.node === node;

  const className = classNames(life, isLeader && "leader", isMarked && "marked");
  return drawNode(node.name, center, radius, { className, badge, content });
}
